"""Compares clocks. Tokens, signatures and schedules only work if all clocks agree."""

from collections.abc import Mapping
from datetime import datetime
from email.utils import parsedate_to_datetime

from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.ids import now

NOTICED = 2.0
HARMFUL = 10.0
"""From this difference in seconds, services reject each other's tokens."""


def clock_in(headers: Mapping[str, str]) -> datetime | None:
    """Parse the HTTP `Date` header (RFC 9110, section 6.6.1); None if it is missing or invalid."""
    header = next((value for name, value in headers.items() if name.lower() == "date"), "")
    try:
        moment = parsedate_to_datetime(header)
    except ValueError:
        return None
    return moment if moment.tzinfo else None


def compare_clock(whose: str, theirs: datetime, asked_at: datetime) -> Finding:
    """Compare another clock with ours. It was read between `asked_at` and now."""
    subject = Subject(Area.CLOCKS, whose)
    ours = now()
    seconds = max((asked_at - theirs).total_seconds(), (theirs - ours).total_seconds(), 0.0)
    if seconds < NOTICED:
        return subject.ok("It shows the same time as this machine")
    message = f"It is {seconds:,.0f} s {'behind' if theirs < asked_at else 'ahead of'} this machine's clock"
    remedy = "Synchronise both clocks with an NTP client such as chrony. `timedatectl` shows whether one runs"
    return (subject.error if seconds >= HARMFUL else subject.warning)(message, remedy)
