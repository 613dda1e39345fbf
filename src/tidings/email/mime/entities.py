"""The parts of an email, and how they are nested (RFC 2045, 2046, 2387)."""

import re
from base64 import b64encode
from binascii import b2a_qp
from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from uuid import UUID

from tidings.email.composed_email import AttachedFile, ComposedEmail
from tidings.email.mime.fields import parameter
from tidings.kit.mail.headers import check_content_id, check_content_type

Headers = list[tuple[str, str]]

_SHORT_CHARS = 100_000
_LINE_BYTES = 998
_BASE64_CHARS = 76
_NOT_SEVEN_BIT = re.compile(
    rb"[\0\x80-\xff]|\r(?!\n)|(?<!\r)\n|^[^\r\n]{%d}" % (_LINE_BYTES + 1), re.MULTILINE
)
_READABLE = bytes([9, 10, 13, *range(32, 127)]).replace(b"=", b"")


@dataclass(frozen=True, slots=True)
class Entity:
    """A part with its own headers. Lines of the body end in CRLF."""

    headers: Headers
    body: bytes


def content_entity(notification_id: UUID, letter: ComposedEmail) -> Entity:
    """Text and HTML as alternatives, with images inside the HTML, followed by the other files.

    Without HTML, a file with a content id is a normal attachment.
    """
    # No encoding of a text below can contain `=_`, so a text never contains a boundary.
    boundary = f"=_{notification_id.hex}"
    html = letter.email.html
    shown = [file for file in letter.files if file.content_id and html is not None]
    attached = [file for file in letter.files if not file.content_id or html is None]
    body = None if html is None else text_entity("html", html)
    if body is not None and shown:
        images = [_file_entity(file, "inline", boundary) for file in shown]
        body = _multipart('related; type="text/html"', f"{boundary}r", [body, *images])
    text = letter.email.text
    if text is not None or body is None:
        plain = text_entity("plain", text or "")
        body = plain if body is None else _multipart("alternative", f"{boundary}a", [plain, body])
    if not attached:
        return body
    return _multipart(
        "mixed", f"{boundary}m", [body, *[_file_entity(file, "attachment", boundary) for file in attached]]
    )


def text_entity(kind: str, text: str) -> Entity:
    """A text in any script: unchanged if transport cannot damage it, otherwise in the shorter encoding."""
    return _short_entity(kind, text) if len(text) <= _SHORT_CHARS else _text_entity(kind, text)


@lru_cache(maxsize=32)
def _short_entity(kind: str, text: str) -> Entity:
    """The same for a short text. Cached, because emails of a broadcast often share it."""
    return _text_entity(kind, text)


def _text_entity(kind: str, text: str) -> Entity:
    data = text.replace("\r\n", "\n").replace("\r", "\n").removesuffix("\n").replace("\n", "\r\n").encode()
    data += b"\r\n"
    encoding, body = _encoded(data)
    content_type = f'text/{kind}; charset="{"us-ascii" if encoding == "7bit" else "utf-8"}"'
    return Entity([("Content-Type", content_type), ("Content-Transfer-Encoding", encoding)], body)


def _encoded(data: bytes) -> tuple[str, bytes]:
    if _survives(data):
        return "7bit", data
    escaped = len(data.translate(None, _READABLE))
    if escaped * 6 > len(data):  # quoted-printable turns one byte into three, base64 three into four
        return "base64", _base64(data)
    quoted = b2a_qp(data)
    if quoted.startswith(b"From ") or b"\nFrom " in quoted:
        # Mailbox files would put a > before this word. A soft line break inside it prevents that.
        quoted = (b"\n" + quoted).replace(b"\nFrom ", b"\nF=\r\nrom ")[1:]
    return "quoted-printable", quoted


def _survives(data: bytes) -> bool:
    return (
        data.isascii()
        and b"=_" not in data
        and b"\0" not in data
        and b"From " not in data
        and max(map(len, data.split(b"\r\n"))) <= _LINE_BYTES
    )


def _base64(data: bytes) -> bytes:
    encoded = b64encode(data)
    lines = [encoded[start : start + _BASE64_CHARS] for start in range(0, len(encoded), _BASE64_CHARS)]
    return b"\r\n".join((*lines, b""))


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
    return Entity(headers, file.content if plain else _base64(file.content))


def _needs_no_encoding(content: bytes, boundary: str) -> bool:
    return not _NOT_SEVEN_BIT.search(content) and boundary.encode() not in content


def _content_type(content_type: str) -> str:
    try:
        check_content_type(content_type)
    except ValueError:
        # RFC 2045, section 5.2: programs treat an unknown type like this one
        return "application/octet-stream"
    return content_type.replace(";", ";\r\n ")


def _multipart(kind: str, boundary: str, parts: Sequence[Entity]) -> Entity:
    pieces: list[bytes] = []
    for part in parts:
        head = "".join([f"{name}: {value}\r\n" for name, value in part.headers])
        pieces += (f"--{boundary}\r\n{head}\r\n".encode(), part.body, b"\r\n")
    pieces.append(f"--{boundary}--\r\n".encode())
    return Entity([("Content-Type", f'multipart/{kind};\r\n boundary="{boundary}"')], b"".join(pieces))
