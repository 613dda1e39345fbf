"""When the quiet hours of a user end. Workers and digests wait for that time."""

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime, time, timedelta, tzinfo
from typing import Literal

from tidings.contracts.codes import Channel
from tidings.contracts.users import Contact, QuietHours, Weekday, never_end
from tidings.kit.formats.wall_clock import moment_of, zone_named

LONGEST = timedelta(days=8)
"""Adjacent quiet hours end after this time at the latest."""
FALLBACK_LAG = timedelta(minutes=2)
"""How much longer a fallback waits after quiet hours, which may also hold the first notification."""

_DAY = timedelta(days=1)
_WEEKDAYS = tuple(Weekday)


def end_of_quiet(contact: Contact, channel: Channel, at: datetime) -> datetime | Literal["never"] | None:
    """The end of a user's quiet hours on a channel; None if `at` is not in quiet hours."""
    hours = [one for one in contact.preferences.quiet_hours if one.apply_to(channel)]
    end = quiet_until(hours, _resolve_time_zone(contact), at) if hours else None
    return "never" if end and never_end(hours) else end


def quiet_channels(contact: Contact, at: datetime) -> list[Channel]:
    """The channels that a user's quiet hours cover at a time."""
    zone = _resolve_time_zone(contact)
    current = [one for one in contact.preferences.quiet_hours if quiet_until([one], zone, at)]
    return [channel for channel in Channel if any(one.apply_to(channel) for one in current)]


def _resolve_time_zone(contact: Contact) -> tzinfo:
    try:
        return zone_named(contact.time_zone) if contact.time_zone else UTC
    except ValueError:
        return UTC


def quiet_until(hours: Iterable[QuietHours], zone: tzinfo, at: datetime) -> datetime | None:
    """The end of the quiet hours that `at` is in, in UTC; None if `at` is not in quiet hours.

    If in doubt, it is quiet. If the clock skips the start in spring, quiet hours start when the clock jumps;
    if it skips the end, they end then. If the start comes twice in autumn, the first one counts; if the end
    comes twice, the second one counts.
    """
    spans = [span for one in hours for span in _list_quiet_spans(one, zone, at)]
    moment = at
    while (end := max((end for start, end in spans if start <= moment < end), default=None)) is not None:
        moment = end
        if moment - at >= LONGEST:
            break
    return None if moment == at else moment.astimezone(UTC)


def _list_quiet_spans(hours: QuietHours, zone: tzinfo, at: datetime) -> Iterator[tuple[datetime, datetime]]:
    start, end = time.fromisoformat(hours.start), time.fromisoformat(hours.end)
    today = at.astimezone(zone).date()
    for days in range(-1, LONGEST.days + 1):
        begins_on = today + days * _DAY
        if _WEEKDAYS[begins_on.weekday()] in hours.days:
            ends_on = begins_on if end > start else begins_on + _DAY
            begins, ends = datetime.combine(begins_on, start), datetime.combine(ends_on, end)
            yield moment_of(begins, zone), moment_of(ends, zone, fold=1)
