"""Small charts of results over time, whose sizes are in percent of their area."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from math import ceil
from typing import Final
from zoneinfo import ZoneInfo

from tidings.console.layout.measures import COMPLAINED, Measure
from tidings.console.overview.chart import GAP, Label, Segment, scale
from tidings.console.overview.spans import day_name, day_of
from tidings.contracts.results import ResultPeriod, Results
from tidings.contracts.statistics import Interval

STEPS: Final = 10_000
"""The scale of a share is a whole number of such parts."""
MIN_SHARE: Final = 0.004
"""The lowest top of a scale. It is above the limits for complaints."""
MIN_HEIGHT: Final = 1.5
WEEK: Final = 7
TIMES: Final = 4


@dataclass(frozen=True, slots=True)
class TrendBar:
    """The bar of an hour or a day. `words` are its values as text."""

    slot: float
    x: float
    words: str
    segments: list[Segment]


@dataclass(frozen=True, slots=True)
class Trend:
    """A chart of one measure, or of several on top of each other. `limits` are those for complaints."""

    measures: Sequence[Measure]
    bars: list[TrendBar]
    slot: float
    width: float
    lines: list[Label]
    times: list[Label]
    limits: list[Label]


def trend_of(results: Results, measures: Sequence[Measure], by: Interval, zone: ZoneInfo) -> Trend:
    """A chart of the periods of the results."""
    first = measures[0]
    slot = 100 / len(results.periods)
    unit = STEPS if first.is_share else 1
    top, step = scale(ceil(highest(results.periods, measures) * unit))
    top = min(top, STEPS) if first.is_share else top

    def line(value: float) -> Label:
        words = f"{100 * value:g}%" if first.is_share else first.written(value)
        return Label(round(100 - 100 * value * unit / top, 2), words)

    limits = results.complaint_limits
    return Trend(
        measures=measures,
        bars=[
            TrendBar(
                slot=round(place * slot, 2),
                x=round((place + GAP / 2) * slot, 2),
                words=f"{_format_period_start(period.since, by, zone, weekday=True)}: "
                f"{_format_readings(results, period, measures)}",
                segments=list(_stack_segments(period, measures, top / unit)),
            )
            for place, period in enumerate(results.periods)
        ],
        slot=round(slot, 2),
        width=round(slot * (1 - GAP), 2),
        lines=[line(value / unit) for value in range(0, top + 1, step)],
        times=list(_build_time_labels(results.periods, by, zone)),
        limits=[line(limits.warning), line(limits.critical)] if first is COMPLAINED else [],
    )


def highest(periods: Iterable[ResultPeriod], measures: Sequence[Measure]) -> float:
    """The height of the highest bar. It is never zero."""
    least = MIN_SHARE if measures[0].is_share else 1
    return max([least, *(_sum_measures(period, measures) for period in periods)])


def sparkline(periods: Sequence[ResultPeriod], measures: Sequence[Measure], top: float) -> str:
    """An SVG path with a bar for each period, in an area of 100 by 100."""
    slot = 100 / max(1, len(periods))
    return "".join(
        f"M{place * slot:.1f} 100v-{max(5, 100 * value / top):.0f}h{slot * (1 - GAP):.1f}V100z"
        for place, period in enumerate(periods)
        if (value := _sum_measures(period, measures))
    )


def _sum_measures(period: ResultPeriod, measures: Sequence[Measure]) -> float:
    return sum(one.value(period) or 0 for one in measures)


def _stack_segments(period: ResultPeriod, measures: Sequence[Measure], top: float) -> Iterable[Segment]:
    ground = 100.0
    for one in measures:
        if value := one.value(period):
            height = max(MIN_HEIGHT, 100 * value / top)
            ground -= height
            yield Segment(one.tone, round(ground, 2), round(height, 2))


def _format_readings(results: Results, period: ResultPeriod, measures: Sequence[Measure]) -> str:
    readings = (one.read(period, results.complaint_limits) for one in measures)
    return ", ".join(f"{one.word} {one.value}{f' ({one.note})' if one.note else ''}" for one in readings)


def _build_time_labels(periods: Sequence[ResultPeriod], by: Interval, zone: ZoneInfo) -> Iterable[Label]:
    """Labels below the middle of bars: of each day of a week, and otherwise of a few bars."""
    week = by is Interval.DAY and len(periods) <= WEEK
    every = 1 if week else ceil(len(periods) / TIMES)
    for place in range(every // 2, len(periods), every):
        since = periods[place].since
        words = f"{day_of(since, zone):%a}" if week else _format_period_start(since, by, zone)
        yield Label(round(100 * (place + 0.5) / len(periods), 2), words)


def _format_period_start(since: datetime, by: Interval, zone: ZoneInfo, *, weekday: bool = False) -> str:
    if by is Interval.HOUR:
        return f"{since.astimezone(zone):%H:%M}"
    return day_name(since, zone) if weekday else f"{day_of(since, zone):%-d %b}"
