"""The periods of statistics. They begin with a whole hour, because counts are stored by the hour."""

from datetime import UTC, datetime, timedelta, tzinfo
from itertools import pairwise
from typing import Final

from tidings.contracts.statistics import Interval
from tidings.kit.errors import invalid_field
from tidings.kit.formats.wall_clock import moment_of

HOUR: Final = timedelta(hours=1)
DAY: Final = timedelta(days=1)
DEFAULT_SPAN: Final = timedelta(days=1)
"""The default length of the time that statistics cover."""
MAX_PERIODS: Final = 1_000

Span = tuple[datetime, datetime]


def span_asked_for(since: datetime | None, until: datetime | None, *, at: datetime) -> Span:
    """The time range of a statistics request, rounded out to whole hours; by default the last 24.

    Raises:
        Unprocessable: the time is out of range.
    """
    try:
        until = _start_of_hour((until or at) + HOUR - timedelta.resolution)
        return _start_of_hour(since or until - DEFAULT_SPAN), until
    except OverflowError:
        raise invalid_field(
            "$.until", "There are no notifications from this time. Choose another one"
        ) from None


def periods_in(span: Span, interval: Interval | None, zone: tzinfo) -> list[Span]:
    """Divide `span` into hours, or into days in `zone`. Without an `interval`, it is one period."""
    if interval is None:
        return [span]
    since, until = span
    if (until - since) / (HOUR if interval is Interval.HOUR else DAY) > MAX_PERIODS:
        message = (
            f"There are more than {MAX_PERIODS:,} periods from `since` to `until`. Choose a shorter time, or "
            "longer periods"
        )
        raise invalid_field("$.by", message)
    edges = [since]
    while edges[-1] < until:
        following = edges[-1] + HOUR if interval is Interval.HOUR else _start_of_next_day(edges[-1], zone)
        edges.append(min(following, until))
    return list(pairwise(edges))


def _start_of_hour(moment: datetime) -> datetime:
    return moment.astimezone(UTC).replace(minute=0, second=0, microsecond=0)


def _start_of_next_day(moment: datetime, zone: tzinfo) -> datetime:
    # In time zones with half an hour, the last hour that begins before midnight belongs to the next day.
    local = (moment + HOUR).astimezone(zone)
    midnight = (local + DAY).replace(tzinfo=None, hour=0, minute=0, second=0, microsecond=0)
    return _start_of_hour(moment_of(midnight, zone))
