"""The parts of an email, and how they are nested (RFC 2045, 2046, 2387)."""

import re
from collections.abc import Sequence
from email import message_from_string
from email.policy import default
from functools import cache
from uuid import UUID

from msgspec import Struct

from tidings.contracts.email import HeaderField
from tidings.email.composed_email import AttachedFile, ComposedEmail
from tidings.email.mime.encodings import LINE_BYTES, Lines, TextKind, encode_text, in_base64
from tidings.email.mime.fields import parameter
from tidings.kit.mail.headers import check_content_id, check_content_type

Headers = Sequence[tuple[str, str]]

_NOT_SEVEN_BIT = re.compile(
    rb"[\0\x80-\xff]|\r(?!\n)|(?<!\r)\n|^[^\r\n]{%d}" % (LINE_BYTES + 1), re.MULTILINE
)


class Entity(Struct, frozen=True):
    """A part with its own headers."""

    headers: Headers
    body: Lines


def content_entity(notification_id: UUID, letter: ComposedEmail) -> Entity:
    """Text and HTML as alternatives, with images inside the HTML, followed by the other files.

    Without HTML, a file with a content id is a normal attachment.
    """
    # No encoding of a text below can contain `=_`, so a text never contains a boundary.
    boundary = f"=_{notification_id.hex}"
    html = letter.email.html
    shown: list[Entity] = []
    attached: list[Entity] = []
    for file in letter.files:
        if file.content_id and html is not None:
            shown.append(_file_entity(file, "inline", boundary))
        else:
            attached.append(_file_entity(file, "attachment", boundary))
    body = None if html is None else _text_entity("html", html)
    if body is not None and shown:
        body = _build_multipart('related; type="text/html"', f"{boundary}r", [body, *shown])
    text = letter.email.text
    if text is not None or body is None:
        plain = _text_entity("plain", text or "")
        body = plain if body is None else _build_multipart("alternative", f"{boundary}a", [plain, body])
    return _build_multipart("mixed", f"{boundary}m", [body, *attached]) if attached else body


def head_of(headers: Headers) -> str:
    """The lines of the headers, and the empty line after them."""
    return "\r\n".join(map(": ".join, headers)) + "\r\n\r\n"


def as_read(headers: Headers) -> list[HeaderField]:
    """The headers of a finished email, decoded and unfolded as mail programs show them."""
    parsed = message_from_string(head_of(headers), policy=default)
    return [HeaderField(name=name, value=str(value)) for name, value in parsed.items()]


def _text_entity(kind: TextKind, text: str) -> Entity:
    encoding, body = encode_text(kind, text)
    return Entity(_text_headers(kind, encoding), body)


@cache
def _text_headers(kind: TextKind, encoding: str) -> Headers:
    content_type = f'text/{kind}; charset="{"us-ascii" if encoding == "7bit" else "utf-8"}"'
    return ("Content-Type", content_type), ("Content-Transfer-Encoding", encoding)


def _file_entity(file: AttachedFile, disposition: str, boundary: str) -> Entity:
    plain = file.is_message and _needs_no_encoding(file.content, boundary)
    headers = [
        ("Content-Type", _content_type(file.content_type if plain else file.base64_type)),
        ("Content-Transfer-Encoding", "7bit" if plain else "base64"),
        ("Content-Disposition", disposition + parameter("filename", file.filename)),
    ]
    if file.content_id:
        check_content_id(file.content_id)
        headers.append(("Content-ID", f"<{file.content_id}>"))
    return Entity(headers, [file.content] if plain else in_base64(file.content))


def _needs_no_encoding(content: bytes, boundary: str) -> bool:
    return not _NOT_SEVEN_BIT.search(content) and boundary.encode() not in content


def _content_type(content_type: str) -> str:
    try:
        check_content_type(content_type)
    except ValueError:
        # RFC 2045, section 5.2: programs treat an unknown type like this one
        return "application/octet-stream"
    return content_type.replace(";", ";\r\n ")


def _build_multipart(kind: str, boundary: str, parts: Sequence[Entity]) -> Entity:
    body: Lines = []
    for part in parts:
        body.append(f"--{boundary}\r\n{head_of(part.headers)}".encode())
        body += part.body
        body[-1] += b"\r\n"  # it belongs to the next boundary, and ends a file's last line
    body.append(f"--{boundary}--\r\n".encode())
    return Entity([("Content-Type", f'multipart/{kind};\r\n boundary="{boundary}"')], body)
