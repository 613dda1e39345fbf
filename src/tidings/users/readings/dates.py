"""Reads dates as spreadsheets and databases write them, with or without a time."""

import re
from datetime import UTC, date, datetime
from typing import Final

from tidings.contracts.readings import DateOrder

LAST_SHORT_YEAR: Final = 49
"""A year with two digits is between 1950 and 2049."""

_NAMES = "january february march april may june july august september october november december"
_MONTHS = {name[:end]: place for place, name in enumerate(_NAMES.split(), 1) for end in (3, 4, None)}
_TIME = (
    r"(?:(?:T|,? +)(?P<hour>\d\d?):(?P<minute>\d\d)(?::(?P<second>\d\d)(?:[.,]\d+)?)?\s?(?P<half>[AP]M)?"
    r" ?(?:Z|UTC|GMT)?(?:(?P<offset>[-+]\d\d):?(?P<offset_minutes>[0-5]\d)?)?(?: UTC)?)?"
)
_YEAR = r"(?P<year>\d{4}|\d\d)"
_FORMS = [
    re.compile(form + _TIME, re.IGNORECASE)
    for form in (
        r"(?P<year>\d{4})([-/.])(?P<month>\d\d?)\2(?P<day>\d\d?)",
        rf"(?P<first>\d\d?)([-/])(?P<then>\d\d?)\2{_YEAR}",
        # Dates with points begin with the day. `1.2.10` is a version.
        r"(?P<day>\d\d?)\. ?(?P<month>\d\d?)\. ?(?P<year>\d{4})",
        r"(?P<day>\d\d)\.(?P<month>\d\d)\.(?P<year>\d\d)",
        rf"(?P<day>\d\d?)[- ](?P<month>[a-z]{{3,9}})[- ]{_YEAR}",
        r"(?P<month>[a-z]{3,9})\.? (?P<day>\d\d?),? (?P<year>\d{4})",
    )
]
_SINCE_1970 = re.compile(r"([1-9]\d{8,9})(?:\.\d+)?|(1\d{9})\d{3}", re.ASCII)


def date_of(cell: str, order: DateOrder) -> str | None:
    """The date in a cell in ISO 8601, with its time if it has one; None if it is not a date in this order.

    A time without an offset is in UTC.
    """
    found = next((found for form in _FORMS if (found := form.fullmatch(cell.strip()))), None)
    if found is None:
        return None
    parts = found.groupdict("")
    if "first" in parts:
        pair = parts["first"], parts["then"]
        parts["day"], parts["month"] = pair if order is DateOrder.DAY_FIRST else pair[::-1]
    try:
        return _format_date(parts) + (_format_time(parts) if parts["hour"] else "")
    except ValueError:
        return None


def date_since_1970(cell: str) -> str | None:
    """The time in a cell with Unix seconds or milliseconds, in ISO 8601; None for other cells."""
    found = _SINCE_1970.fullmatch(cell.strip())
    return datetime.fromtimestamp(int(found[1] or found[2]), UTC).isoformat() if found else None


def is_date(cell: str) -> bool:
    """Whether a cell is a date in any order, or a Unix time."""
    return any(date_of(cell, order) for order in DateOrder) or date_since_1970(cell) is not None


def _format_date(parts: dict[str, str]) -> str:
    year = int(parts["year"])
    if len(parts["year"]) < len("2026"):
        year += 2000 if year <= LAST_SHORT_YEAR else 1900
    month = _MONTHS.get(parts["month"].lower()) or int(parts["month"])
    return date(year, month, int(parts["day"])).isoformat()


def _format_time(parts: dict[str, str]) -> str:
    hour = int(parts["hour"])
    if parts["half"]:
        hour = hour % 12 + (12 if parts["half"].upper() == "PM" else 0)
    offset = f"{parts['offset'] or '+00'}:{parts['offset_minutes'] or '00'}"
    written = f"T{hour:02}:{parts['minute']}:{parts['second'] or '00'}{offset}"
    datetime.fromisoformat(f"2000-01-01{written}")
    return written
