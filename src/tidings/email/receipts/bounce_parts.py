"""Splits an email to a return path into the mail server's text and the returned email.

The standard library's parser needs more time for each level of nesting. This one reads each part once, and
never parses the returned email.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from email.message import Message
from email.parser import BytesHeaderParser
from email.policy import compat32
from html import unescape
from itertools import islice

from tidings.kit.mail.charsets import codec_for, decode

MAX_PARTS = 20
"""Reports have three to six."""
_MAX_DEPTH = 5
_LONGEST_TYPE = 1_000
_TEXT_CHARS = 16_000
_MARKER_CHARS = 100
_REPORTS = frozenset({"delivery-status", "global-delivery-status", "feedback-report"})
_FOLDED = re.compile(r"\n[ \t]++(?=\S)")
_ONCE = frozenset({"original-recipient", "final-recipient", "action"})
_FIRST_PART = re.compile(rb"^--([^\n]{1,200})\nContent-", re.MULTILINE | re.IGNORECASE)
_TAG = re.compile(r"<[^<>]*>")
_HIDDEN = re.compile(r"</?(?:style|script)\b", re.IGNORECASE)

_HEADER = re.compile(
    r"^(?:received|return-path|message-id|delivered-to|dkim-signature|x-[a-z-]+|mime-version) ?:",
    re.IGNORECASE,
)
_RETURNED = re.compile(
    r"original (?:e-?mail|message|mail)|(?:copy|headers?|text) of (?:the|your)"
    r"|(?:returned|unsent|undelivered) message|message headers?|headers follow",
    re.IGNORECASE,
)

type Part = Message[str, str]
type Fields = defaultdict[str, list[str]]


@dataclass(frozen=True, slots=True)
class BounceMail:
    """An email to a return path. `text` is its text for people, without the returned email."""

    headers: Part
    text: str
    status_blocks: Sequence[Fields]
    """The blocks of a delivery report (RFC 3464)."""
    feedback: Sequence[Fields]
    """The fields of a complaint (RFC 5965)."""
    returned: str

    @property
    def returned_headers(self) -> Fields:
        """The headers of the returned email."""
        headers, _, _ = self.returned.lstrip().partition("\n\n")
        return next(iter(fields_of(headers)), _no_fields())


def parse_bounce_mail(mail: bytes) -> BounceMail:
    """The parts of an email, whatever its line ends, and even if it is cut off."""
    parts = list(islice(_walk_parts(mail.replace(b"\r\n", b"\n").replace(b"\r", b"\n").lstrip()), MAX_PARTS))
    texts: list[tuple[str, str]] = []
    reports: defaultdict[str, list[Fields]] = defaultdict(list)
    returned = ""
    for part in parts:
        kind = part.get_content_maintype()
        subtype = part.get_content_subtype()
        if subtype in _REPORTS:
            reports[subtype.removeprefix("global-")] += fields_of(_text_of(part))
        elif kind == "message" or subtype == "rfc822-headers":
            returned = returned or _text_of(part)
        elif kind == "text" and not returned:
            texts.append((subtype, _text_of(part)))
    if not (texts or reports or returned):
        texts.append(("plain", _text_of(parts[0])))  # a multipart without its boundaries
    plain = [text for subtype, text in texts if subtype != "html" and text.strip()]
    explanation, rest = _split_off_returned_email(
        "\n".join(plain or [_without_tags(text) for _, text in texts])
    )
    status_blocks = reports["delivery-status"]
    feedback = reports["feedback-report"]
    return BounceMail(parts[0], explanation[:_TEXT_CHARS], status_blocks, feedback, returned or rest)


def fields_of(text: str) -> list[Fields]:
    """Blocks of fields, by name in lower case. Each value is on one line, and missing fields are empty."""
    blocks: list[Fields] = [_no_fields()]
    for line in _FOLDED.sub(" ", text).split("\n"):
        name, colon, value = line.partition(":")
        if not line.strip():
            if blocks[-1]:
                blocks.append(_no_fields())
        elif colon and (name := name.strip().lower()).replace("-", "").isalnum():
            if name in _ONCE and name in blocks[-1]:
                blocks.append(_no_fields())  # some servers leave out the blank line between two recipients
            blocks[-1].setdefault(name, []).append(" ".join(value.split()))
    return [block for block in blocks if block]


def _no_fields() -> Fields:
    return defaultdict(lambda: [""])


def _walk_parts(raw: bytes, depth: int = _MAX_DEPTH) -> Iterator[Part]:
    """This part and the parts in it, except those of a returned email."""
    part = BytesHeaderParser(policy=compat32).parsebytes(raw)
    if len(str(part.get("content-type", ""))) > _LONGEST_TYPE:
        del part["content-type"]  # the library's time for parameters grows with the square of their number
    yield part
    if part.get_content_maintype() != "multipart" or not depth:
        return
    _, _, body = raw.partition(b"\n\n")
    boundary = _read_type_parameter(part, "boundary").rstrip()
    pieces = _split_at_boundary(body, boundary.encode("utf-8", "surrogateescape")) if boundary else []
    if not pieces and (first := _FIRST_PART.search(body)):
        pieces = _split_at_boundary(body, first[1])  # gateways may change or remove a boundary in the header
    for piece in pieces:
        if piece.strip():
            yield from _walk_parts(piece.removeprefix(b"\n"), depth - 1)


def _split_at_boundary(body: bytes, boundary: bytes) -> list[bytes]:
    line = re.compile(rb"^--" + re.escape(boundary) + rb"(?:--)?[ \t]*$", re.MULTILINE)
    return line.split(body, maxsplit=MAX_PARTS)[1:]


def _text_of(part: Part) -> str:
    payload = part.get_payload(decode=True)
    raw = payload if isinstance(payload, bytes) else b""
    return text_in(raw, _read_type_parameter(part, "charset"))


def text_in(raw: bytes, charset: str | None) -> str:
    """The text in its charset, or in UTF-8 if that is unknown."""
    return decode(raw, codec_for(charset or "") or "utf_8", "replace")


def _read_type_parameter(part: Part, name: str) -> str:
    """A parameter of the content type; empty if it is missing or damaged."""
    try:
        value = part.get_param(name, "")
    except TypeError, ValueError:  # the library raises for some parameters in the form of RFC 2231
        return ""
    return value if isinstance(value, str) else value[2]


def _without_tags(html: str) -> str:
    shown = " ".join(_HIDDEN.split(html)[::2])
    lines = unescape(_TAG.sub(" ", shown)).split("\n")
    return "\n".join(line for line in lines if line.strip())


def _split_off_returned_email(text: str) -> tuple[str, str]:
    """The server's text, and the returned email in the same text."""
    lines = text.split("\n")
    for number, line in enumerate(lines):
        if _HEADER.match(line) or _opens_returned(line):
            return "\n".join(lines[:number]), "\n".join(lines[number:])
    return text, ""


def _opens_returned(line: str) -> bool:
    """Whether a line such as `--- Original message follows.` announces the returned email."""
    lowered = line.strip().lower()
    if len(lowered) > _MARKER_CHARS or _RETURNED.search(lowered) is None or "was received" in lowered:
        return False
    return lowered[0] in "-=*" or "follow" in lowered or "below" in lowered or lowered.endswith(":")
