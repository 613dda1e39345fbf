"""Decodes the bodies of parts (RFC 2045, section 6)."""

import re
from binascii import a2b_base64, a2b_qp, a2b_uu
from io import BytesIO

_NAME = re.compile(r"[a-z0-9-]+")
_UUENCODE = frozenset({"uuencode", "x-uuencode", "uue", "x-uue"})
_LINE_BASED = frozenset({"", "7bit", "8bit", "quoted-printable"})
_BEGIN = re.compile(rb"^begin [0-7]+ [^\n]*\n", re.MULTILINE)
_PIECE = re.compile(rb"[^=]+")
_NOT_BASE64 = re.compile(rb"[^A-Za-z0-9+/=\s]")


def decoded_body(body: bytes, header: str) -> bytes:
    """The body, decoded as its Content-Transfer-Encoding says. With an unknown one, it stays as it is.

    Raises:
        ValueError: the body is damaged.
    """
    encoding = _parse_encoding_name(header)
    if encoding == "quoted-printable":
        return a2b_qp(body)
    if encoding == "base64":
        return _from_base64(body)
    return _from_uuencode(body) if encoding in _UUENCODE else body


def is_line_based(header: str) -> bool:
    """Whether SMTP has written the line ends of a body with this Content-Transfer-Encoding."""
    return _parse_encoding_name(header) in _LINE_BASED


def _parse_encoding_name(header: str) -> str:
    return found[0] if (found := _NAME.search(header.lower())) else ""


def _from_base64(body: bytes) -> bytes:
    """Programs that encode a file in pieces end each piece with padding."""
    if (padding := body.find(b"=")) >= 0 and _NOT_BASE64.search(body, padding):
        raise ValueError("other text follows the base64")
    content = BytesIO()
    for piece in _PIECE.finditer(body):
        content.write(a2b_base64(piece[0] + b"==="))
    return content.getvalue()


def _from_uuencode(body: bytes) -> bytes:
    begin = _BEGIN.search(body)
    if begin is None:
        return body
    lines = BytesIO(body[begin.end() :])
    content = BytesIO()
    for written in lines:
        line = written.rstrip(b"\r\n")
        if line.strip() == b"end":
            break
        if line:
            # The first character is the number of bytes. Some programs add characters after them.
            size = (line[0] - ord(" ")) % 64
            content.write(a2b_uu(line[: 1 + (size * 4 + 2) // 3]))
    if body[: begin.start()].strip() or lines.read().strip():
        raise ValueError("other text surrounds the file")
    return content.getvalue()
