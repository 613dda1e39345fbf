"""Rules for custom headers, file names and content types in emails.

The gateway checks them before it accepts a notification, and the MIME builder before it writes an email. Line
breaks and other control characters are always rejected, so a value cannot start another header.
"""

import re
from collections.abc import Mapping
from typing import Final

MAX_HEADERS: Final = 50
MAX_VALUE_CHARS: Final = 2_000
MAX_WORD_CHARS: Final = 900
"""A line of an email can have 998 characters (RFC 5322, section 2.1.1), and is folded only at spaces."""
MAX_FILENAME_CHARS: Final = 255

CONTROLS: Final = "\x00-\x1f\x7f-\x9f\u2028\u2029"
"""Characters that no header may contain, for a character class: C0, C1, and Unicode's own line breaks."""

_CONTROL = re.compile(f"[{CONTROLS}]")
_CONTROL_RUN = re.compile(f"[{CONTROLS}]+")
_CUSTOM_NAME = re.compile(r"x-[a-z0-9][a-z0-9_-]{0,73}")
_TOKEN = r"[A-Za-z0-9!#$&^_.+-]{1,127}"  # noqa: S105 - a token of RFC 6838, section 4.2
_CONTENT_TYPE = re.compile(
    rf"(?!multipart/){_TOKEN}/{_TOKEN}"
    rf'(?:; ?{_TOKEN}=(?:{_TOKEN}|"[ !#-:<-\[\]-~]{{0,200}}")){{0,8}}',
    re.IGNORECASE,
)
_CONTENT_ID = re.compile(r"[A-Za-z0-9!#$%&'*+/=?^_`{|}~.-]{1,200}(?:@[A-Za-z0-9.-]{1,200})?")

UNSUBSCRIBE_HEADERS: Final = frozenset({"list-unsubscribe", "list-unsubscribe-post"})
"""A caller's are only written if the email has no link of ours."""

# Headers for programs. They are ASCII, and never written as encoded words.
_STRUCTURED = frozenset(
    {
        "archived-at",
        "auto-submitted",
        "feedback-id",
        "importance",
        "in-reply-to",
        "list-archive",
        "list-help",
        "list-id",
        "list-owner",
        "list-post",
        "list-subscribe",
        *UNSUBSCRIBE_HEADERS,
        "precedence",
        "priority",
        "references",
        "sensitivity",
        "thread-index",
    }
)
_FOR_PEOPLE = frozenset({"comments", "keywords", "organization", "thread-topic"})
# These headers give instructions to a relay (add recipients, change the sender, skip filters), or mail
# servers write them.
_RESERVED = (
    "x-amz",
    "x-authentic",
    "x-envelope",
    "x-forwarded",
    "x-google",
    "x-mailgun",
    "x-mailin",
    "x-mc-",
    "x-mj-",
    "x-ms-exchange",
    "x-msys",
    "x-original",
    "x-pm-",
    "x-received",
    "x-sender",
    "x-ses-",
    "x-sg-",
    "x-sib-",
    "x-smtp",
    "x-spam",
    "x-tidings",
)


def on_one_line(text: str) -> str:
    """Text for people, such as a subject. Line breaks and other control characters become spaces."""
    return (text if text.isprintable() else _CONTROL_RUN.sub(" ", text)).strip()


def allowed_header(name: str) -> bool:
    """Whether a caller may set this header: `X-...` and a few more, unless we or a relay act on it."""
    known = name.lower()
    # The Kelvin sign becomes a k in lower case.
    return name.isascii() and (known in _STRUCTURED or known in _FOR_PEOPLE or _is_custom(known))


def is_structured(name: str) -> bool:
    """Whether programs read this header, so that it must be written unchanged."""
    return name.lower() in _STRUCTURED


def check_header(name: str, value: str) -> None:
    """Check whether a caller may set this header to this value.

    Raises:
        ValueError: the message is for the caller.
    """
    if not allowed_header(name):
        raise ValueError(
            f"{name[:80]!r} cannot be set. You can set X-... (except those that mail servers use) and: "
            + ", ".join(sorted(_STRUCTURED | _FOR_PEOPLE))
        )
    if _CONTROL.search(value):
        raise ValueError("A header's value must be one line, without control characters")
    if not value.strip() or len(value) > MAX_VALUE_CHARS:
        raise ValueError(f"A header's value must have 1 to {MAX_VALUE_CHARS} characters")
    if is_structured(name) and not value.isascii():
        raise ValueError(f"The value of {name} can only contain ASCII characters")
    if value.isascii() and max(map(len, value.split())) > MAX_WORD_CHARS:
        raise ValueError(
            f"A header can only be folded at spaces, so no word can have more than {MAX_WORD_CHARS} "
            "characters"
        )


def check_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """The headers that cannot be set, each with a message for the caller."""
    faults: dict[str, str] = {}
    seen: set[str] = set()
    for number, (name, value) in enumerate(headers.items()):
        try:
            check_header(name, value)
        except ValueError as error:
            faults[name] = str(error)
        if name.lower() in seen:
            faults[name] = "The same header appears twice. Upper and lower case make no difference"
        if number >= MAX_HEADERS:
            faults[name] = f"There are more than {MAX_HEADERS} headers"
        seen.add(name.lower())
    return faults


def check_filename(filename: str) -> None:
    """Check the length of an attachment's name, and reject control characters. Any alphabet is allowed.

    Raises:
        ValueError: the message is for the caller.
    """
    if not filename.strip() or len(filename) > MAX_FILENAME_CHARS:
        raise ValueError(f"A file name must have 1 to {MAX_FILENAME_CHARS} characters")
    if _CONTROL.search(filename):
        raise ValueError("A file name cannot contain line breaks or other control characters")


def check_content_type(content_type: str) -> None:
    """Check the media type of a file, with its parameters (RFC 2045, section 5.1).

    Raises:
        ValueError: the message is for the caller.
    """
    if not _CONTENT_TYPE.fullmatch(content_type):
        raise ValueError(
            "Use a content type such as application/pdf or text/calendar; method=REQUEST, but not multipart"
        )


def check_content_id(content_id: str) -> None:
    """Check the id with which HTML shows a file, as `cid:...` (RFC 2392). It has no angle brackets.

    Raises:
        ValueError: the message is for the caller.
    """
    if not _CONTENT_ID.fullmatch(content_id):
        raise ValueError(
            "A content id can only contain ASCII letters, digits and . _ -, as in logo or logo@example.com"
        )


def _is_custom(known: str) -> bool:
    return _CUSTOM_NAME.fullmatch(known) is not None and not known.startswith(_RESERVED)
