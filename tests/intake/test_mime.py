"""Emails as programs write them: nested parts, charsets, file names, images."""

from contextlib import suppress
from email.message import EmailMessage
from email.policy import SMTP

import pytest

from tidings.intake.mime.charsets import decoded
from tidings.intake.mime.content import Content, content_of
from tidings.intake.mime.parts import UnreadableEmail, read_part

JAPANESE = "請求書 2026年.pdf"


def read(email: EmailMessage | bytes | str) -> Content:
    raw = email.as_bytes() if isinstance(email, EmailMessage) else email
    return content_of(read_part(raw.encode() if isinstance(raw, str) else raw))


def multipart(kind: str, *parts: str) -> str:
    """A multipart with these parts, each with its headers."""
    pieces = "".join(f"--b-{kind}\r\n{part}\r\n" for part in parts)
    return f"Content-Type: multipart/{kind}; boundary=b-{kind}\r\n\r\nopening\r\n{pieces}--b-{kind}--\r\nend"


def part(kind: str, body: str, *headers: str) -> str:
    return "\r\n".join([f"Content-Type: {kind}", *headers, "", body])


PLAIN, HTML, PDF = (
    part("text/plain", "Hi"),
    part("text/html", "<b>Hi</b>"),
    part('application/pdf; name="a.pdf"', "%PDF"),
)

FORWARDED = part("message/rfc822", multipart("signed", PLAIN))
INVITATION = part("text/calendar; method=REQUEST; charset=utf-8", "BEGIN")
WINMAIL = part("application/ms-tnef", "x", "Content-Disposition: attachment; filename=winmail.dat")


@pytest.mark.parametrize(
    ("email", "text", "html", "files"),
    [
        ("Subject: only headers", "", None, []),
        ("\r\nonly a body", "only a body", None, []),
        (PDF, None, None, ["a.pdf"]),
        (multipart("alternative", PLAIN, HTML), "Hi", "<b>Hi</b>", []),
        (multipart("mixed", multipart("alternative", PLAIN, HTML), PDF), "Hi", "<b>Hi</b>", ["a.pdf"]),
        (multipart("alternative", PLAIN, multipart("mixed", HTML, PDF)), "Hi", "<b>Hi</b>", ["a.pdf"]),
        (multipart("mixed", PLAIN, PDF, PLAIN), "Hi\nHi", None, ["a.pdf"]),
        (
            multipart("mixed", HTML, part("text/plain", "a < b")),
            None,
            '<b>Hi</b>\n<div style="white-space: pre-wrap">a &lt; b</div>',
            [],
        ),
        (
            multipart("alternative", PLAIN, part("text/x-amp-html", "<amp>"), HTML),
            "Hi",
            "<b>Hi</b>",
            ["attachment-3.html"],
        ),
        (
            multipart("alternative", PLAIN, HTML, part("text/csv; name=a.csv", "1")),
            "Hi",
            "<b>Hi</b>",
            ["a.csv"],
        ),
        (
            multipart("alternative", part("text/plain", ""), PLAIN, part("text/plain", "Ho")),
            "Hi",
            None,
            ["text.txt"],
        ),
        (multipart("related", PDF, HTML), None, "<b>Hi</b>", ["a.pdf"]),
        (multipart("related", HTML, PLAIN), None, "<b>Hi</b>", ["attachment-3.txt"]),
        (multipart("digest", "\r\nFrom: a@example.com\r\n\r\nHi"), None, None, ["message-2.eml"]),
        (
            multipart("report", PLAIN, part("message/delivery-status", "A: b")),
            "Hi",
            None,
            ["attachment-3.txt"],
        ),
        (
            'Content-Type: multipart/mixed; boundary="a\r\n b"\r\n\r\n--a b\r\n\r\nHi\r\n--a b--',
            "Hi",
            None,
            [],
        ),
        (
            multipart("alternative", PLAIN, INVITATION),
            "Hi",
            None,
            ["invite.ics"],
        ),
        (
            multipart("mixed", PLAIN, part("text/calendar", "A\r\nB"), part("application/ics", "A\r\nB")),
            "Hi",
            None,
            ["invite.ics"],
        ),
        (
            multipart("mixed", multipart("alternative", PLAIN, INVITATION), part("application/ics", "BEGIN")),
            "Hi",
            None,
            ["invite.ics"],
        ),
        (multipart("mixed", PLAIN, FORWARDED), "Hi", None, ["message-3.eml"]),
        (multipart("mixed", PLAIN, WINMAIL), "Hi", None, ["winmail.dat"]),
        ('Content-Type: multipart/mixed; boundary="missing"\r\n\r\nHi', None, None, ["attachment-1.bin"]),
    ],
)
def test_nested_parts(email: str, text: str | None, html: str | None, files: list[str]) -> None:
    """Text, HTML and files are found wherever programs put them."""
    content = read(email)
    assert (content.text, content.html, [file.filename for file in content.files]) == (text, html, files)


@pytest.mark.parametrize(
    ("headers", "body", "text"),
    [
        ("text/plain; charset=iso-2022-jp", "山田太郎".encode("iso-2022-jp"), "山田太郎"),
        ("text/plain; charset=iso-2022-jp", b"\x1b$B-!-j|b\x1b(I1\x1b(B.", "①㈱髙ｱ."),
        ("text/plain; charset=csISO2022JP", b"\x1b$B)!;3;\x1b(Ba", "\ufffd山\ufffda"),
        ("text/plain; charset=iso-2022-jp", "山田".encode(), "山田"),
        ("text/plain; charset=euc-jp", b"\xad\xa1\xad\xea\xfc\xe2\x8e\xb1\x8f\xb0\xa1.", "①㈱髙ｱ丂."),
        ("text/plain; charset=x-euc-jp", b"\xa9\xa1\xbb\xb3\xbba", "\ufffd山\ufffda"),
        ("text/plain; charset=shift_jis", "①髙橋".encode("cp932"), "①髙橋"),
        ("text/plain; charset=cp932", "①髙橋".encode("cp932"), "①髙橋"),
        ("text/plain; charset=utf-7", b"Gr+APwA3w-e", "Grüße"),
        ("text/plain; charset=unicode-1-1-utf-7", b"Gr+APwA3w-e", "Grüße"),
        ("text/plain; charset=iso-2022-kr", "안녕".encode("iso-2022-kr"), "안녕"),
        ("text/plain; charset=big5", "碁€".encode("cp950"), "碁€"),
        ("text/plain; charset=gb2312", "朱镕基".encode("gbk"), "朱镕基"),
        ("text/plain; charset=iso-8859-1", b"\x93caf\xe9\x94", "\u201ccaf\u00e9\u201d"),
        ("text/plain", "Grüße".encode(), "Grüße"),
        ("text/plain; charset=us-ascii", b"caf\xe9", "café"),
        ("text/plain; charset=unknown-8bit", b"caf\xe9", "café"),
        ("text/plain; charset=utf-8", b"\xef\xbb\xbf\xe5\xb1\xb1\xff", "山\ufffd"),
        ("text/plain; charset=idna", b"xn--a", "xn--a"),
    ],
)
def test_charsets(headers: str, body: bytes, text: str) -> None:
    """A text is read in the charset that its program means, even if it names another one."""
    content = read(f"Content-Type: {headers}\r\n\r\n".encode() + body)
    assert content.text == text


@pytest.mark.parametrize(
    ("header", "text"),
    [
        ("=?utf-8?B?5bGx55Sw?= =?utf-8?Q?_=E5=A4=AA?=", "山田 太"),
        ("=?utf-8?B?5bGx5w==?= =?UTF-8?B?lLA=?= & Co", "山田 & Co"),
        ("=?iso-8859-1*de?Q?Gr=FC=DFe?=,\r\n =?utf-8?Q?Ada?=", "Grüße, Ada"),
        ("=?iso-2022-jp?B?GyRCLSEbKEI=?= =?iso-2022-jp?B?GyRCLWobKEI=?=", "①㈱"),
        ("Grüße =?broken", "Grüße =?broken"),
        ("=?utf-8?B?5?=", "=?utf-8?B?5?="),
    ],
)
def test_encoded_words(header: str, text: str) -> None:
    """Headers are readable, even if a program splits a character between two words."""
    assert decoded(header) == text


@pytest.mark.parametrize(
    ("kind", "encoding", "body", "content"),
    [
        ("text/x-patch", "8bit", "ü\r\nb\r\n", "ü\nb\n"),
        ("text/plain", "7bit", "a\r\r\nb\r\n", "a\r\nb\n"),
        ("text/plain", "quoted-printable", "a=\r\nb\r\nc=0D\r\nd=0D=0A", "ab\nc\r\nd\r\n"),
        ("application/x-sh", "7bit", "a\r\n", "a\n"),
        ("text/plain", "base64", "YQ0K\r\n", "a\r\n"),
        ("text/plain", "binary", "a\r\n", "a\r\n"),
        ("image/png", "8bit", "PNG\r\n\x1a\n", "PNG\r\n\x1a\n"),
        ("text/calendar", "7bit", "a\r\n", "a\r\n"),
        ("message/rfc822", "7bit", "To: a\r\n", "To: a\r\n"),
    ],
)
def test_line_ends_of_files(kind: str, encoding: str, body: str, content: str) -> None:
    """A file loses the CR that SMTP has added, and keeps those that belong to it."""
    (file,) = read(part(f"{kind}; name=a", body, f"Content-Transfer-Encoding: {encoding}")).files
    assert file.content == content.encode()


@pytest.mark.parametrize(
    "end",
    [
        "<!-- open",
        "<!-- a > b",
        "<style>",
        "<SCRIPT>'</p>'",
        "<title>",
        "<textarea>",
        "<a",
        '<a href="a>',
        "</p",
        "<template>",
        "<div style='display: none'><div></div>",
    ],
)
def test_texts_after_unfinished_html_become_files(end: str) -> None:
    """A text is never added to HTML that would hide it."""
    html = f"<p>a</p>{end}"
    content = read(multipart("mixed", part("text/html", html), part("text/plain", "SECOND"), HTML))
    assert (content.html, [file.content for file in content.files]) == (html, [b"SECOND", b"<b>Hi</b>"])


def test_text_after_finished_html_stays_in_the_body() -> None:
    """Closed comments and styles, and end tags that HTML lets you leave out, hide nothing."""
    html = "<!doctype html><style>/*<!--*/</style><!-- <title> --><p>1 < 2<img alt='>' class=a><a id=b>c</a>"
    content = read(multipart("mixed", part("text/html", html), part("text/plain", "SECOND")))
    assert ("SECOND" in (content.html or ""), content.files) == (True, ())


def test_damaged_encoding_says_what_to_do() -> None:
    """The reason names the part and the remedy."""
    with pytest.raises(
        UnreadableEmail, match=r"base64 of text/plain is damaged\. Encode the whole part again"
    ):
        read(part("text/plain", "A", "Content-Transfer-Encoding: base64"))


def test_file_names() -> None:
    """A name may be written by RFC 2231, as an encoded word, or as plain UTF-8."""
    email = EmailMessage(policy=SMTP)
    email.set_content("Hi")
    email.add_attachment(b"%PDF", maintype="application", subtype="pdf", filename=JAPANESE)
    assert [(file.filename, file.content) for file in read(email).files] == [(JAPANESE, b"%PDF")]
    word = "=?utf-8?B?6KuL5rGC5pu4IDIwMjblubQucGRm?="
    for name in (word, JAPANESE):
        (file,) = read(
            part("application/pdf", "x", f'Content-Disposition: attachment; filename="{name}"')
        ).files
        assert file.filename == JAPANESE


def test_images() -> None:
    """Images that the HTML shows get a new id. The others are attachments, whatever their id."""
    email = EmailMessage(policy=SMTP)
    email.set_content("<img src='cid:logo%40x'><td background=\"cid:other\">", subtype="html")
    email.add_related(b"PNG", "image", "png", cid="<logo@x>", filename="logo.png")
    email.add_related(b"GIF", "image", "gif", cid="<unused@x>", filename="unused.gif")
    content = read(email)
    assert content.html is not None
    assert content.html.strip() == "<img src='cid:image1'><td background=\"cid:other\">"
    assert [(file.filename, file.content_id) for file in content.files] == [
        ("logo.png", "image1"),
        ("unused.gif", None),
    ]


@pytest.mark.parametrize(
    ("html", "header", "renamed"),
    [
        ('<img src="cid:chart(1).png">', "Content-ID: <chart(1).png>", '<img src="cid:image1">'),
        ("<img src='cid:my logo'>", "Content-ID: <my logo>", "<img src='cid:image1'>"),
        ("<img src=cid:a&amp;b alt=a>", "Content-ID: <a&b>", "<img src=cid:image1 alt=a>"),
        ('<p style="background: url(cid:a)">', "Content-ID: a", '<p style="background: url(cid:image1)">'),
        ('<img src="my%20logo.png">', "Content-Location: my logo.png", '<img src="cid:image1">'),
    ],
)
def test_images_with_any_name(html: str, header: str, renamed: str) -> None:
    """The HTML still shows an image whose id is a file name, or that it names by its location."""
    content = read(multipart("related", part("text/html", html), part("image/png", "PNG", header)))
    assert (content.html, content.files[0].content_id) == (renamed, "image1")


def test_flowed_text() -> None:
    """Lines that only the sender's window has broken are joined. Quotes and signatures keep theirs."""
    text = "A long \r\nline.\r\n> quoted \r\n> text\r\n  indented\r\n-- \r\nAda"
    assert (
        read(part("text/plain; format=flowed", text)).text
        == "A long line.\n> quoted text\n indented\n-- \nAda"
    )
    assert read(part("text/plain; format=flowed; delsp=yes", "山 \r\n田")).text == "山田"


def test_deep_and_damaged_emails() -> None:
    """Too many levels or parts, and damaged base64, are rejected."""
    deep = PLAIN
    for level in range(25):
        deep = (
            f"Content-Type: multipart/mixed; boundary=l{level}x\r\n\r\n--l{level}x\r\n{deep}\r\n--l{level}x--"
        )
    damaged = part("application/pdf", "A", "Content-Transfer-Encoding: base64")
    followed = part("application/pdf", "QQ==\r\n-- \r\nA footer", "Content-Transfer-Encoding: base64")
    elsewhere = part(f"message/external-body; url={'a' * 300}", "")
    for email in (deep, multipart("mixed", *[PLAIN] * 201), damaged, followed, elsewhere):
        with pytest.raises(UnreadableEmail):
            read(email)


def test_file_that_is_named_twice() -> None:
    """The email is rejected, or keeps its file if this Python can read the names."""
    with suppress(UnreadableEmail):
        assert len(read(part("image/png; name*=a; name*0=b", "PNG")).files) == 1
