"""Splits an email into its parts (RFC 2046).

The standard library reads each line once for each level of nesting, and keeps a text of the whole email. This
reads only the parameters of headers with it.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from email.message import Message

from tidings.intake.mime.charsets import decoded
from tidings.intake.mime.encodings import decoded_body, is_line_based
from tidings.intake.mime.heads import MAX_HEAD_BYTES, split_head

MAX_DEPTH = 20
MAX_PARTS = 200
_DELIMITER_END = re.compile(rb"(--)?[ \t]*(?:\r?\n|\Z)")
_LINE_FEED = ord("\n")
_WITH_CRLF = ("message/", "text/calendar", "application/ics", "text/vcard", "text/x-vcard")
"""The standards of these formats require CRLF in files too."""
_NOT_LINES = re.compile(rb"\0|\r(?!\n)|(?<!\r)\n")


class UnreadableEmail(ValueError):
    """The email cannot be read. The message is for the program that has sent it."""


class EmailTooLarge(UnreadableEmail):
    """The email exceeds a limit of size."""


@dataclass(frozen=True, slots=True)
class Part:
    """A part with its headers. `body` is what follows the headers, still encoded.

    `charset` is that of unencoded headers, also in the parts inside it.
    """

    headers: "Message[str, str]"
    body: bytes
    charset: str | None = None

    @property
    def kind(self) -> str:
        """The media type, in lower case and without parameters."""
        return self.headers.get_content_type()

    @property
    def filename(self) -> str | None:
        """The name of an attachment. Programs write it by RFC 2231, as an encoded word, or unencoded."""
        name = self.headers.get_filename()
        return decoded(name).strip() or None if name else None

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
            return decoded_body(self.body, encoding)
        except ValueError as error:
            name = self.filename or self.kind
            raise UnreadableEmail(
                f"The {encoding[:40]} of {name[:255]} is damaged. Encode the whole part again, without other "
                "text such as a footer, or correct its Content-Transfer-Encoding"
            ) from error

    def file_content(self) -> bytes:
        """The decoded body as a file: lines that SMTP has ended with CRLF end with LF.

        Files are sent on in base64, so the recipient's program cannot convert them. An encoded CR stays.

        Raises:
            UnreadableEmail: its encoding is damaged.
        """
        if (
            not is_line_based(self.headers.get("Content-Transfer-Encoding", ""))
            or self.kind.startswith(_WITH_CRLF)
            or (b"\0" in self.body if self.kind.startswith("text/") else _NOT_LINES.search(self.body))
        ):
            return self.content()
        return replace(self, body=self.body.replace(b"\r\n", b"\n")).content()

    def children(self) -> Iterator["Part"]:
        """The parts of a multipart. Without its boundary, there are none."""
        boundary = self.headers.get_boundary()
        if self.headers.get_content_maintype() != "multipart" or not boundary:
            return
        for piece in _pieces(self.body, boundary.encode()):
            child = read_part(piece, self.charset)
            if self.kind == "multipart/digest":  # RFC 2046, section 5.1.5
                if "Content-Type" not in child.headers and "From" in child.headers:
                    child = Part(Message(), piece)  # the empty line before the email is missing
                child.headers.set_default_type("message/rfc822")
            yield child


def read_part(raw: bytes, charset: str | None = None) -> Part:
    """A part, or a whole email.

    Raises:
        UnreadableEmail: the headers are too long, or their parameters are damaged.
    """
    try:
        part = Part(*split_head(raw, charset))
    except ValueError as error:
        raise EmailTooLarge(f"The headers of an email can have up to {MAX_HEAD_BYTES // 1024} KiB") from error
    try:
        # The library raises for some parameters in the form of RFC 2231.
        part.headers.get_filename()
        part.headers.get_boundary()
    except (TypeError, ValueError) as error:
        raise UnreadableEmail(
            "A parameter of Content-Type or Content-Disposition is damaged. Write each parameter once, as in "
            'filename="report.pdf"'
        ) from error
    return part


def _pieces(body: bytes, boundary: bytes) -> Iterator[bytes]:
    marker = b"--" + boundary
    start, position = -1, 0
    while (found := body.find(marker, position)) >= 0:
        position = found + len(marker)
        rest = _DELIMITER_END.match(body, position)
        if rest is None or (found and body[found - 1] != _LINE_FEED):
            continue
        if start >= 0:
            yield body[start:found].removesuffix(b"\n").removesuffix(b"\r")
        # Parts can follow the closing delimiter, if a program has used one boundary on two levels.
        position = rest.end()
        start = -1 if rest[1] else position
    if start >= 0:
        yield body[start:]
