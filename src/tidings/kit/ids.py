"""Creates ids, converts ids, and reads the clock."""

import re
from datetime import UTC, datetime, timedelta
from uuid import UUID

import msgspec
from uuid_utils import uuid7

CLOCK_SLACK_MS = 5_000
"""Maximum difference between the time in a new id and the time that is stored beside it."""

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_RANDOM_BITS = 80
_in_our_form = re.compile(r"[0-9a-f]{8}-(?:[0-9a-f]{4}-){3}[0-9a-f]{12}").fullmatch
_is_version_7 = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}").fullmatch


def new_id() -> UUID:
    """Create a UUID version 7 (RFC 9562), which sorts by creation time."""
    # After the clock steps back, the standard library's `uuid7` adds a millisecond for each id. Under load,
    # its ids would soon be further ahead of the clock than `CLOCK_SLACK_MS`.
    return UUID(int=uuid7().int)


def id_text(identifier: UUID) -> str:
    """Format a UUID as `str` does, in a third of the time."""
    text: str = msgspec.to_builtins(identifier)
    return text


def first_id_at(moment: datetime, *, shift_ms: int = 0) -> UUID:
    """The boundary between the ids that `new_id` creates before this time and from this time on.

    It contains only the milliseconds of the time (RFC 9562, section 5.7), or of `shift_ms` later.
    """
    milliseconds = (moment - _EPOCH) // timedelta(milliseconds=1) + shift_ms
    return UUID(int=max(0, milliseconds) << _RANDOM_BITS)


def time_of(identifier: UUID) -> datetime:
    """The time in an id that `new_id` has created."""
    return _EPOCH + timedelta(milliseconds=identifier.int >> _RANDOM_BITS)


def now() -> datetime:
    """The current time in UTC, with its time zone."""
    return datetime.now(UTC)


def spellings_of(user_id: UUID) -> list[str]:
    """The forms in which callers may write a user's id."""
    text = str(user_id)
    return [text, text.upper(), user_id.hex, user_id.hex.upper(), user_id.urn, f"{{{text}}}"]


def stored_forms(text: str) -> list[str]:
    """The spellings under which an id may be stored: normalised, or as given, in builds before 1.0."""
    return list(dict.fromkeys([normalize_id(text), text]))


def normalize_id(text: str) -> str:
    """An id in our form. Callers may use upper case, braces, or no hyphens."""
    if _in_our_form(text):  # this takes a tenth of the time of parsing the id
        return text
    return str(uuid_of(text) or text)


def may_be_ours(text: str) -> bool:
    """Whether `new_id` can have created this id. Callers' own ids can look the same."""
    return bool(_is_version_7(text) or _is_version_7(normalize_id(text)))


def uuid_of(text: str) -> UUID | None:
    """Parse a UUID; None if the text is not one."""
    try:
        return UUID(text)
    except ValueError:
        return None
