"""Splits an email into its parts (RFC 2046).

The standard library reads each line once for each level of nesting, and keeps a text of the whole email. This
reads only the parameters of headers with it.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from email.message import Message
from email.utils import unquote
from itertools import chain

from tidings.intake.mime.charsets import decoded, text_of
from tidings.intake.mime.encodings import decoded_body, is_line_based
from tidings.intake.mime.heads import MAX_HEAD_BYTES, split_head

MAX_DEPTH = 20
MAX_PARTS = 200
MAX_ALL_HEADS_BYTES = 2 * MAX_HEAD_BYTES
_DELIMITER_END = rb"(--)?[ \t]*+(?=(\r?\n|\Z))"
_WITH_CRLF = ("message/", "text/calendar", "application/ics", "text/vcard", "text/x-vcard")
"""The standards of these formats require CRLF in files too."""
_NOT_TEXT = re.compile(rb"\0")
_NOT_LINES = re.compile(rb"\0|\r(?!\n)|(?<!\r)\n")


class UnreadableEmail(ValueError):
    """The email cannot be read. The message is for the program that has sent it."""


class EmailTooLarge(UnreadableEmail):
    """The email exceeds a limit of size."""


@dataclass(frozen=True, slots=True)
class Part:
    """A part with its headers. `body` is what follows the headers, still encoded, and not a copy.

    `charset` is that of unencoded headers, also in the parts inside it.
    """

    headers: "Message[str, str]"
    body: memoryview
    charset: str | None = None
    head_bytes: int = 0

    @property
    def kind(self) -> str:
        """The media type, in lower case and without parameters."""
        return self.headers.get_content_type()

    @property
    def filename(self) -> str | None:
        """The name of an attachment. Programs write it by RFC 2231, as an encoded word, or unencoded."""
        name = self.headers.get_param("filename", header="Content-Disposition")
        written = parameter_text(self.headers.get_param("name") if name is None else name)
        return decoded(written).strip() or None

    @property
    def content_id(self) -> str | None:
        return self.headers.get("Content-ID", "").strip().strip("<>") or None

    @property
    def location(self) -> str | None:
        return decoded(self.headers.get("Content-Location", "")).strip('"') or None

    def parameter(self, name: str) -> str | None:
        """A parameter of the content type."""
        value = self.headers.get_param(name)
        return value if isinstance(value, str) else None

    def content(self) -> bytes:
        """The decoded body.

        Raises:
            UnreadableEmail: its encoding is damaged.
        """
        encoding = self.headers.get("Content-Transfer-Encoding", "")
        try:
            return decoded_body(bytes(self.body), encoding)
        except ValueError as error:
            name = self.filename or self.kind
            raise UnreadableEmail(
                f"The {encoding[:40]} of {name[:255]} is damaged. Encode the whole part again, without other "
                "text such as a footer, or correct its Content-Transfer-Encoding"
            ) from error

    def content_with_lf(self) -> bytes | None:
        """The decoded body with LF where SMTP has ended its lines with CRLF; None if it has no such lines.

        Files are sent on in base64, so the recipient's program cannot convert them. An encoded CR stays.

        Raises:
            UnreadableEmail: its encoding is damaged.
        """
        if (
            not is_line_based(self.headers.get("Content-Transfer-Encoding", ""))
            or self.kind.startswith(_WITH_CRLF)
            or (_NOT_TEXT if self.kind.startswith("text/") else _NOT_LINES).search(self.body)
        ):
            return None
        return replace(self, body=memoryview(bytes(self.body).replace(b"\r\n", b"\n"))).content()

    def children(self) -> Iterator["Part"]:
        """The parts of a multipart. Without its boundary, there are none."""
        boundary = parameter_text(self.headers.get_param("boundary")).rstrip()
        if self.headers.get_content_maintype() != "multipart" or not boundary:
            return
        for piece in _pieces(self.body, boundary.encode()):
            child = read_part(piece, self.charset)
            if self.kind == "multipart/digest":  # RFC 2046, section 5.1.5
                if "Content-Type" not in child.headers and "From" in child.headers:
                    child = replace(child, headers=Message(), body=piece)  # the empty line is missing
                child.headers.set_default_type("message/rfc822")
            yield child


def read_part(raw: bytes | memoryview, charset: str | None = None) -> Part:
    """A part, or a whole email.

    Raises:
        UnreadableEmail: the headers are too long, or their parameters are damaged.
    """
    try:
        part = Part(*split_head(memoryview(raw), charset))
    except ValueError as error:
        raise EmailTooLarge(f"The headers of an email can have up to {MAX_HEAD_BYTES // 1024} KiB") from error
    try:
        # The library raises for some parameters in the form of RFC 2231.
        part.headers.get_params()
        part.headers.get_params(header="Content-Disposition")
    except (TypeError, ValueError) as error:
        raise UnreadableEmail(
            "A parameter of Content-Type or Content-Disposition is damaged. Write each parameter once, as in "
            'filename="report.pdf"'
        ) from error
    return part


def parameter_text(value: str | tuple[str | None, str | None, str] | None) -> str:
    """A parameter as text. In the form of RFC 2231, the library would accept any codec as its charset."""
    if isinstance(value, tuple):
        return text_of(value[2].encode("raw-unicode-escape"), value[0])
    return unquote(value or "")


def _pieces(body: memoryview, boundary: bytes) -> Iterator[memoryview]:
    delimiter = b"--" + re.escape(boundary) + _DELIMITER_END
    first = re.match(delimiter, body)
    start = -1
    for found in chain([first] if first else [], re.finditer(b"\n" + delimiter, body)):
        if start >= 0:
            piece = body[start : found.start()]
            yield piece[:-1] if bytes(piece[-1:]) == b"\r" else piece
        # Parts can follow the closing delimiter, if a program has used one boundary on two levels.
        start = -1 if found[1] else found.end(2)
    if start >= 0:
        yield body[start:]
