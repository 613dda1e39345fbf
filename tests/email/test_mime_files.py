"""Attachments and inline images: their places in the email, and their content."""

from dataclasses import replace
from email import message_from_bytes
from email.message import MIMEPart

import pytest
from hypothesis import given
from hypothesis import strategies as st

from support.letters import letter_parcel, parsed, written
from tidings.contracts.email import RenderedEmail
from tidings.email.composed_email import AttachedFile

PDF = AttachedFile("report.pdf", "application/pdf", b"%PDF-1.7\r\n\x00\xff")
LOGO = AttachedFile("logo.png", "image/png", b"\x89PNG\r\n", content_id="logo")
SHOWING = RenderedEmail(subject="s", text="Text", html='<img src="cid:logo">')

names = st.text(
    st.characters(codec="utf-8", exclude_categories=["C", "Zl", "Zp", "Zs"]) | st.just(" "),
    min_size=1,
    max_size=255,
).filter(str.strip)


def shape(email: MIMEPart) -> object:
    """The content types, in their nesting."""
    if not email.is_multipart():
        return email.get_content_type()
    return {email.get_content_type(): [shape(part) for part in email.iter_parts()]}


@pytest.mark.parametrize(
    ("email", "files", "expected"),
    [
        (
            SHOWING,
            (LOGO,),
            {"multipart/alternative": ["text/plain", {"multipart/related": ["text/html", "image/png"]}]},
        ),
        (
            SHOWING,
            (PDF,),
            {"multipart/mixed": [{"multipart/alternative": ["text/plain", "text/html"]}, "application/pdf"]},
        ),
        (
            SHOWING,
            (PDF, LOGO),
            {
                "multipart/mixed": [
                    {
                        "multipart/alternative": [
                            "text/plain",
                            {"multipart/related": ["text/html", "image/png"]},
                        ]
                    },
                    "application/pdf",
                ]
            },
        ),
        (
            RenderedEmail(subject="s", html="<p>"),
            (LOGO,),
            {"multipart/related": ["text/html", "image/png"]},
        ),
        (RenderedEmail(subject="s", text="x"), (LOGO,), {"multipart/mixed": ["text/plain", "image/png"]}),
    ],
    ids=["shown", "attached", "both", "html only", "text only"],
)
def test_structure_of_email_with_files(
    email: RenderedEmail, files: tuple[AttachedFile, ...], expected: object
) -> None:
    """Images in the HTML are related to it. Other files come after the text and the HTML."""
    assert shape(parsed(written(letter_parcel(email, files=files)))) == expected


@given(name=names, content=st.binary(max_size=2_000), shown=st.booleans())
def test_files_are_read_back(name: str, content: bytes, shown: bool) -> None:
    """Names in any script and all bytes are unchanged."""
    file = AttachedFile(name, "application/x-thing", content, "thing@example.com" if shown else None)
    raw = written(letter_parcel(SHOWING, files=(file,)))
    part = next(part for part in parsed(raw).walk() if part.get_content_type() == "application/x-thing")
    assert part.get_content() == content
    assert part.get_content_disposition() == ("inline" if shown else "attachment")
    assert part["Content-ID"] == ("<thing@example.com>" if shown else None)
    # The older parser reads names in the format of RFC 2231 correctly. The newer one rejects some characters.
    older = next(p for p in message_from_bytes(raw).walk() if p.get_content_type() == "application/x-thing")
    assert (older.get_filename() or "").split() == name.split()
    assert max(len(line) for line in raw.split(b"\r\n")) <= 78


@given(name=st.text(st.characters(codec="utf-8"), max_size=80), content_type=st.text(max_size=80))
def test_no_file_can_add_a_header(name: str, content_type: str) -> None:
    """Whatever its name and type, the part of a file only has our headers."""
    raw = written(letter_parcel(SHOWING, files=(AttachedFile(name, content_type, b"x"),)))
    *_, part = parsed(raw).walk()
    assert part.keys() == ["Content-Type", "Content-Transfer-Encoding", "Content-Disposition"]
    assert raw.isascii()


@pytest.mark.parametrize(
    ("given_type", "written_type"),
    [
        ("image/png", "image/png"),
        ('text/calendar; method=REQUEST; name="a b"', "text/calendar"),
        ("png", "application/octet-stream"),
        ("message/rfc822", "message/rfc822"),
        ("multipart/mixed; boundary=x", "application/octet-stream"),
        ("text/plain\r\nBcc: eve@example.com", "application/octet-stream"),
    ],
)
def test_invalid_type_becomes_octet_stream(given_type: str, written_type: str) -> None:
    """An invalid type is replaced by that for unknown data. Parameters of valid ones are kept."""
    raw = written(letter_parcel(SHOWING, files=(AttachedFile("x", given_type, b"x"),)))
    *_, part = parsed(raw).iter_parts()
    assert part.get_content_type() == written_type
    assert (part.get_param("method") == "REQUEST") == ("method" in given_type)


@pytest.mark.parametrize("content_id", ["a b", "a>\r\nBcc: e@example.com", "<a>", "ä", "a\nb"])
def test_invalid_content_id_is_rejected(content_id: str) -> None:
    """A content id that HTML could not use is rejected."""
    file = AttachedFile("logo.png", "image/png", b"x", content_id)
    with pytest.raises(ValueError, match="content id"):
        written(letter_parcel(SHOWING, files=(file,)))


def test_boundary_in_text_is_harmless() -> None:
    """A text with the email's own boundary arrives unchanged."""
    outbound = letter_parcel(files=(PDF,))
    mark = outbound.message.notification_id.hex
    text = f"--=_{mark}a--\n--=_{mark}m--\n\nx\n"
    letter = replace(outbound.content, email=RenderedEmail(subject="s", text=text, html=text))
    email = parsed(written(replace(outbound, content=letter)))
    body = email.get_body(("plain",))
    assert body is not None
    assert body.get_content().replace("\r\n", "\n") == text
    assert [part.get_content_type() for part in email.iter_parts()] == [
        "multipart/alternative",
        "application/pdf",
    ]


@pytest.mark.parametrize(
    ("content", "is_kept"),
    [
        (b"a" * 998, True),
        (b"a\r\n" + b"a" * 999, False),
        (b"a\nb", False),
        (b"a\rb", False),
        (b"\xe4", False),
    ],
)
def test_forwarded_email_keeps_its_type_only_without_encoding(content: bytes, *, is_kept: bool) -> None:
    """An email that SMTP would damage is attached as unknown data."""
    raw = written(letter_parcel(SHOWING, files=(AttachedFile("a.eml", "message/rfc822", content),)))
    *_, part = parsed(raw).iter_parts()
    assert (part.get_content_type() == "message/rfc822") == is_kept
