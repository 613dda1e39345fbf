"""The period that the overview shows, and the earlier one to compare it with."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Final
from zoneinfo import ZoneInfo

from tidings.contracts.statistics import Interval

HOUR: Final = timedelta(hours=1)
DAY: Final = timedelta(days=1)


@dataclass(frozen=True, slots=True)
class TimeChoice:
    """A period to choose: this many bars of one interval, compared with those `shift` bars earlier.

    The shift is whole weeks, because Mondays are like other Mondays.
    """

    words: str
    before: str
    earlier: str
    interval: Interval
    bars: int
    shift: int


CHOICES: Final[Mapping[str, TimeChoice]] = {
    "6h": TimeChoice("6 hours", "in the same hours a week ago", "A week ago", Interval.HOUR, 6, 7 * 24),
    "12h": TimeChoice("12 hours", "in the same hours a week ago", "A week ago", Interval.HOUR, 12, 7 * 24),
    "day": TimeChoice("24 hours", "in the same hours a week ago", "A week ago", Interval.HOUR, 24, 7 * 24),
    "week": TimeChoice("7 days", "in the 7 days before", "A week before", Interval.HOUR, 7 * 24, 7 * 24),
    "month": TimeChoice("30 days", "four weeks earlier", "Four weeks earlier", Interval.DAY, 30, 28),
}
PERIODS: Final[Mapping[str, TimeChoice]] = {
    **CHOICES,
    # The shares of single hours vary too much to show a trend.
    "week": replace(CHOICES["week"], interval=Interval.DAY, bars=7, shift=7),
}
"""The periods of results."""


@dataclass(frozen=True, slots=True)
class ChartSpan:
    """The period from `since` until `until`. To compare, counts are needed from `earlier` on."""

    earlier: datetime
    since: datetime
    until: datetime


def span_of(choice: TimeChoice, zone: ZoneInfo, at: datetime) -> ChartSpan:
    """The latest hours or days. The one that contains `at` is included in full."""
    if choice.interval is Interval.HOUR:
        length = HOUR
        until = at.replace(minute=0, second=0, microsecond=0) + HOUR
    else:
        length = DAY
        until = day_of(at, zone).replace(hour=0, minute=0, second=0, microsecond=0) + DAY
    since = until - choice.bars * length
    # Counts are stored by UTC hours. An end within an hour would add a bar for the rest of that hour.
    edges = (since - choice.shift * length, since, until)
    return ChartSpan(*(one - timedelta(minutes=one.astimezone(UTC).minute) for one in edges))


def day_of(moment: datetime, zone: ZoneInfo) -> datetime:
    """A time in the day to which this hour belongs. In some time zones, it begins before midnight."""
    return moment.astimezone(UTC).replace(minute=59).astimezone(zone)


def day_name(since: datetime, zone: ZoneInfo) -> str:
    """The day that begins with this hour: "Tue 31 Mar"."""
    return f"{day_of(since, zone):%a %-d %b}"
