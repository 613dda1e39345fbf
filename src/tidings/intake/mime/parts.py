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

from tidings.intake.mime.charsets import decoded, header_text, text_of, unfolded
from tidings.intake.mime.encodings import decoded_body, is_line_based
from tidings.kit.mail.headers import allowed_header

MAX_HEAD_BYTES = 256 * 1024
MAX_DEPTH = 20
MAX_PARTS = 200
MAX_ALL_HEADS_BYTES = 2 * MAX_HEAD_BYTES
_DELIMITER_END = rb"(--)?[ \t]*+(?=(\r?\n|\Z))"
_WITH_CRLF = ("message/", "text/calendar", "application/ics", "text/vcard", "text/x-vcard")
"""The standards of these formats require CRLF in files too."""
_NOT_TEXT = re.compile(rb"\0")
_NOT_LINES = re.compile(rb"\0|\r(?!\n)|(?<!\r)\n")
_LONGEST_NAME = 998
_LONGEST_PARAMETERS = 8_000
_MAX_PARAMETERS = 200
_FIELD = re.compile(rb"([!-9;-~]++)[ \t]*+:(?!//)([^\n]*+(?:\n[ \t][^\n]*+)*)\n?")
_MAILBOX_LINE = re.compile(rb"(?:\xef\xbb\xbf)?(?:>?From \S+ +\w{3},? [^\n]{0,20}\d\d:\d\d[^\n]{0,80}\n)?")
_LINE_END = re.compile(rb"\r?\n")
_CHARSET = re.compile(rb"charset\s{0,9}=\s{0,9}[\"']?([A-Za-z0-9_.:-]{1,40})", re.IGNORECASE)
_USUAL = re.compile(
    rb"from|to|b?cc|subject|date|sender|reply-to|message-id|mime-version|received|return-path|user-agent"
    rb"|idempotency-key|dkim-signature|(?:x|content|list|resent)-.*",
    re.IGNORECASE,
)


class UnreadableEmail(ValueError):
    """The email cannot be read. The message is for the program that has sent it."""


class EmailTooLarge(UnreadableEmail):
    """The email exceeds a limit of size."""


@dataclass(frozen=True, slots=True)
class Part:
    """A part with its headers. `body` is what follows the headers, still encoded, and not a copy.

    `charset` is that of unencoded headers, also in the parts inside it.
    """

    headers: Message[str, str]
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

    def children(self) -> Iterator[Part]:
        """The parts of a multipart. Without its boundary, there are none."""
        boundary = parameter_text(self.headers.get_param("boundary")).rstrip()
        if self.headers.get_content_maintype() != "multipart" or not boundary:
            return
        for piece in _split_at_boundary(self.body, boundary.encode()):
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


def _split_at_boundary(body: memoryview, boundary: bytes) -> Iterator[memoryview]:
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


def split_head(raw: memoryview, charset: str | None) -> tuple[Message[str, str], memoryview, str | None, int]:
    """The headers, the body, the charset of unencoded headers, and the number of bytes read as headers.

    The charset is `charset` if the part names none.

    The first line that is not a header begins the body. Scripts leave out the empty line, or all headers, so
    a line such as `Error: disk full` is a header only if it stands among usual ones.

    Raises:
        ValueError: the headers are too long.
    """
    start = position = found.end() if (found := _MAILBOX_LINE.match(raw)) else 0
    fields = []
    usual = 0
    while position <= MAX_HEAD_BYTES and (
        field := _FIELD.match(raw, position, MAX_HEAD_BYTES + _LONGEST_NAME)
    ):
        position = field.end()
        fields.append(field)
        if _USUAL.fullmatch(field[1]) or allowed_header(field[1].decode()):
            usual = len(fields)
    if usual and position > MAX_HEAD_BYTES:
        raise ValueError("the headers are too long")
    blank = _LINE_END.match(raw, position)
    if blank and (usual or not fields):
        body = raw[blank.end() :]
    else:
        del fields[usual:]
        body = raw[fields[-1].end() if fields else start :]
    named = _CHARSET.search(raw, 0, MAX_HEAD_BYTES)
    charset = named[1].decode() if named else charset
    headers: Message[str, str] = Message()
    for field in fields:
        name = field[1].decode()
        value = unfolded(header_text(field[2], charset))
        if name.lower().startswith("content-"):
            # The library's time for parameters grows with the square of their number.
            value = ";".join(value[:_LONGEST_PARAMETERS].split(";")[:_MAX_PARAMETERS])
        headers[name] = value
    return headers, body, charset, position
