"""Headers as programs write them: addresses without quotes, unencoded letters, no empty line."""

import pytest

from tidings.intake.mime.addresses import mailboxes
from tidings.intake.mime.parts import EmailTooLarge, UnreadableEmail
from tidings.intake.requests import read_email

A, B = "a@example.com", "b@example.com"


def read(email, charset="utf-8"):
    return read_email(email.replace("\n", "\r\n").encode(charset)).defaults


@pytest.mark.parametrize(
    ("header", "expected"),
    [
        (f"{A} <{A}>", [(A, A)]),
        (f"Shop [prod] <{A}>", [("Shop [prod]", A)]),
        (f"{A}; {B};", [("", A), ("", B)]),
        (f"{A} {B}", [("", A), ("", B)]),
        (f"Lovelace, Ada <{A}>, Jörg (@joerg) <{B}>", [("Lovelace, Ada", A), ("Jörg (@joerg)", B)]),
        (f'"Ada \\"<A>\\", L." <{A}>, {B} (Bo)', [('Ada "<A>", L.', A), ("Bo", B)]),
        (f"=?utf-8?q?M=C3=BCller,_J?= <{A}>", [("Müller, J", A)]),
        (f"Shop: Sales <{A}>", [("Shop: Sales", A)]),
        (f'27" screens <{A}>, <{B}', [('27" screens', A), ("", B)]),
        (f"Team: Ada <a(work)@example.com>, {B};", [("Ada", A), ("", B)]),
        (f"root, {A}, root@db1", [("", "root"), ("", A), ("", "root@db1")]),
        ("undisclosed-recipients:;", []),
    ],
)
def test_addresses(header, expected):
    """Every address is found, whatever quotes and commas are missing."""
    assert [(one.name, one.address) for one in mailboxes(header)] == expected


def test_repeated_headers_and_private_addresses():
    """Each address stays in the email: in its own header if possible."""
    email = read(
        f"To: {A}, root\nTo: ops@corp.local\nReply-To: {B}\nReply-To: root@db1\nX-Tag: a\nx-tag: b\n\nHi"
    ).email
    assert ([one.address for one in email.shown_to], email.reply_to) == ([A, "ops@corp.local"], [B])
    assert email.headers == {"X-Unusable-Addresses": "To: root, Reply-To: root@db1", "X-Tag": "a, b"}


@pytest.mark.parametrize(
    ("written", "sender", "is_kept"),
    [
        (f"Ann Author <{A}>", None, True),
        (f"Ann <{A}>, Bob <{B}>", "ann", True),
        (f"Ann <{A}>, root", "ann", True),
        ("root (Cron Daemon)", None, True),
        (f"Ann Author <{A}>", "ann", False),
    ],
)
def test_replaced_from_is_kept(written, sender, is_kept):
    """From gets a header of its own, unless the sender has its only address."""
    email = read_email(f"From: {written}\r\nReply-To: {B}\r\n\r\nHi".encode())
    options = email.batch([B], sender).defaults.email
    assert (options.headers, options.reply_to) == ({"X-Submitted-From": written} if is_kept else {}, [B])


def test_several_subjects():
    """The first is the subject. Others are kept in a header, or the email is rejected."""
    sent = read("Subject: One\nSubject: One\nSubject: =?utf-8?q?Zw=C3=B6lf?=\n\nHi")
    assert (sent.content.email.subject, sent.email.headers) == ("One", {"X-Other-Subjects": "Zwölf"})
    with pytest.raises(UnreadableEmail, match="Write only one"):
        read(f"Subject: One\nSubject: {'s' * 2001}\n\nHi")


def test_long_headers():
    """Long lists and subjects are kept, or the email is rejected."""
    many = ", ".join(f"a{number}@example.com" for number in range(150))
    email = read(f"To: {many}\nSubject: {'s' * 2001}\n\nHi").email
    assert (len(email.shown_to), email.attachments[0].content) == (150, b"s" * 2001)
    with pytest.raises(UnreadableEmail, match="Reply-To can have up to 20"):
        read(f"Reply-To: {many}\n\nHi")


@pytest.mark.parametrize("name", ["To", "Cc"])
def test_too_many_addresses_without_commas(name):
    """The limit is the same, however the addresses are written."""
    people = [f"Ann Lee a{number}@example.com" for number in range(4_000)]
    with pytest.raises(UnreadableEmail, match=f"{name} can have up to 1,000"):
        read(f"{name}: {' '.join(people)}\n\nHi")


def test_size_of_headers_is_limited():
    """One long header is not mistaken for the text, and the headers of all parts count together."""
    with pytest.raises(EmailTooLarge, match="256 KiB"):
        read(f"Subject: {'s ' * 140_000}\n\nHi")
    part = f"--b\nX-Note: {'s ' * 100_000}\n\nHi\n"
    assert read(f"Content-Type: multipart/mixed; boundary=b\n\n{part * 2}").content.email.text == "Hi\nHi\n"
    with pytest.raises(EmailTooLarge, match="512 KiB together"):
        read(f"Content-Type: multipart/mixed; boundary=b\n\n{part * 3}")


@pytest.mark.parametrize(
    ("name", "written", "kept"),
    [
        ("List-Id", "=?utf-8?q?Caf=C3=A9?= <cafe.example.com>", "=?utf-8?b?Q2Fmw6k=?= <cafe.example.com>"),
        ("List-Id", '"Café" <cafe.example.com>', "=?utf-8?b?Q2Fmw6k=?= <cafe.example.com>"),
        ("In-Reply-To", "<1@example.com> (Café)", "<1@example.com> ( =?utf-8?b?Q2Fmw6k=?= )"),
    ],
)
def test_accent_in_header_for_programs(name, written, kept):
    """The header is kept in ASCII."""
    email = read_email(f"{name}: {written}\r\n\r\nHi".encode())
    assert email.defaults.email.headers[name] == kept


@pytest.mark.parametrize("charset", ["utf-7", "UTF7", "unicode-1-1-utf-7"])
def test_half_an_emoji_in_utf_7(charset):
    """It is replaced like any bytes that a charset does not have, wherever it stands."""
    sent = read(
        f"Subject: =?{charset}?q?a+2D0-?=\nMessage-ID: <1@a>\nContent-Type: multipart/mixed; boundary=b\n\n"
        f"--b\nContent-Type: text/plain; charset={charset}\n\na+2D0-\n"
        f"--b\nContent-Type: image/png; name*={charset}''a+2D0-\n\nPNG\n--b--"
    )
    texts = sent.content.email.subject, sent.content.email.text, sent.email.attachments[0].filename
    assert texts == ("a\ufffd",) * 3


@pytest.mark.parametrize("charset", ["punycode-", "IDNA", "unicode-escape", "hex", "undefined", "aliases"])
def test_codecs_of_python_are_not_charsets(charset):
    """The text is read as if it named no charset."""
    assert read(f"Content-Type: text/plain; charset={charset}\n\na\\n-b").content.email.text == "a\\n-b"


@pytest.mark.parametrize(
    ("email", "text"),
    [
        ("Subject: RAID\nDisk 2 has failed\n\nMonitoring\n", "Disk 2 has failed\n\nMonitoring\n"),
        ("Subject: RAID\nError: disk 2\nReplace it\n", "Error: disk 2\nReplace it\n"),
        ("Subject: RAID\nhttps://example.com\n\nBye", "https://example.com\n\nBye"),
        ("Warning: disk full\n\nMonitoring", "Warning: disk full\n\nMonitoring"),
        ("From now on\n  it works", "From now on\n  it works"),
        ("From root Fri Dec 25 10:00:00 2026\nSubject : RAID\nUnknown: header\n\nHi", "Hi"),
        ("Subject: Folded\n twice\n\nX-Ray: done\n\nBye", "X-Ray: done\n\nBye"),
        ("Subject: Backup done\n\n", "\n"),
        ("Content-Type: text/html\n\n", "\n"),
    ],
)
def test_text_without_an_empty_line_before_it(email, text):
    """The text begins where the headers end, and may be empty."""
    assert read(email).content.email.text == read_email(email.encode()).defaults.content.email.text == text


@pytest.mark.parametrize(
    ("written", "named", "codec", "subject"),
    [
        ("Größe", "iso-8859-1", "latin-1", "Größe"),
        ("Größe", "iso-8859-1", "utf-8", "Größe"),
        ("Größe", "utf-8", "cp1252", "Größe"),
        ("Привет", "koi8-r", "koi8-r", "Привет"),
        ("สวัสดี", "windows-874", "cp874", "สวัสดี"),
        ("山田", "iso-2022-jp", "iso-2022-jp", "山田"),
        ("=?iso-8859-1?Q?Die_Größe?=", "x-mac-roman", "mac-roman", "Die Größe"),
    ],
)
def test_unencoded_headers(written, named, codec, subject):
    """Unencoded letters are UTF-8, or in the charset that the email names, even in one of its parts."""
    email = read(
        f"Subject: {written}\nTo: {written} <{A}>\nContent-Type: multipart/mixed; boundary=b\n\n"
        f"--b\nContent-Type: text/plain; charset={named}\n\nHi\n"
        f'--b\nContent-Type: image/png; name="{written}"\n\nPNG\n--b--',
        codec,
    )
    names = email.content.email.subject, email.email.shown_to[0].name, email.email.attachments[0].filename
    assert names == (subject,) * 3


def test_names_in_reply_to_do_not_change_the_key():
    """The names are kept. The idempotency key is the one that is stored for an earlier attempt."""
    email = read_email(
        f'Message-ID: <1@x>\r\nReply-To: "Miller, Eve" <{B}>\r\n\r\n{{{{ unsubscribe_url }}}}'.encode()
    )
    batch = email.batch([A], None)
    assert batch.defaults.email.reply_to == [f'"Miller, Eve" <{B}>']
    assert batch.notifications[0]["request_id"] == "<1@x>/b32548d0781f02a39d77c7c2e2e27c1e"
