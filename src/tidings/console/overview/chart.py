"""A bar chart, whose sizes are in percent of its area."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final
from zoneinfo import ZoneInfo

from tidings.console.overview.outcomes import OUTCOMES
from tidings.console.overview.spans import DAY, TimeChoice, day_of
from tidings.contracts.statistics import Interval, Period

LINES: Final = 4
"""The highest number of horizontal lines above the axis."""
GAP: Final = 0.22
MIN_FAILURE_HEIGHT: Final = 0.9
"""A minimum height, so that one failure among ten thousand is still visible."""
MIN_FAILED: Final = 4.0
MAX_TIMES: Final = 8
ROOM_FOR_LABEL: Final = 10
SHARES: Final = (0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0)
"""The scales for the share of failures."""


@dataclass(frozen=True, slots=True)
class Segment:
    """The part of a bar with one tone."""

    tone: str
    y: float
    height: float


@dataclass(frozen=True, slots=True)
class Bar:
    """The bar of an hour or a day.

    `counts` are in the order of the outcomes, and `earlier` is the total to compare with. `failed` is the
    share of failures among the notifications that providers were asked to send, and `failures` its place in
    the strip below.
    """

    since: datetime
    until: datetime
    slot: float
    x: float
    counts: list[int]
    total: int
    segments: list[Segment]
    earlier: int
    failed: float = 0.0
    failures: Segment | None = None


@dataclass(frozen=True, slots=True)
class Label:
    """A label on an axis. `minor`: it is left out if there is little space."""

    at: float
    words: str
    minor: bool = False


@dataclass(frozen=True, slots=True)
class Chart:
    """Bars with their axes. `earlier` is an SVG path in an area of 100 by 100.

    `most_failed` is the scale of the strip with the shares of failures.
    """

    bars: list[Bar]
    slot: float
    width: float
    lines: list[Label]
    times: list[Label]
    earlier: str
    most_failed: float


def failed_share(counts: Sequence[int]) -> float:
    """The share of failures among sent notifications. `counts` are in the order of the outcomes."""
    tones = dict(zip((one.tone for one in OUTCOMES), counts, strict=True))
    return tones["bad"] / max(1, tones["bad"] + tones["good"])


def scale(most: int) -> tuple[int, int]:
    """A round number of at least `most`, and the round distance of the lines up to it."""
    power = 1
    while True:
        for digit in (1, 2, 5):
            step = digit * power
            if step * LINES >= most:
                return max(step, -(-most // step) * step), step
        power *= 10


def draw(periods: Sequence[Period], choice: TimeChoice, zone: ZoneInfo) -> Chart:
    """A chart of the latest periods, compared with earlier ones."""
    shown = periods[-choice.bars :]
    earlier = periods[-choice.bars - choice.shift :][: len(shown)]
    top, step = scale(max(sum(one.counts.values()) for one in (*shown, *earlier)))
    slot = 100 / len(shown)
    bars = [
        _build_bar(one, before, place * slot, slot, top)
        for place, (one, before) in enumerate(zip(shown, earlier, strict=True))
    ]
    most_failed = next(share for share in SHARES if share >= max(bar.failed for bar in bars))
    return Chart(
        bars=[replace(bar, failures=_build_failure_segment(bar.failed / most_failed)) for bar in bars],
        slot=round(slot, 3),
        width=round(slot * (1 - GAP), 3),
        lines=[Label(_scale_to_y(value, top), f"{value:,}") for value in range(0, top + 1, step)],
        times=list(_build_time_labels(bars, choice, zone)),
        earlier=_trace_earlier_totals(bars, slot, top),
        most_failed=most_failed,
    )


def _build_bar(period: Period, earlier: Period, place: float, slot: float, top: int) -> Bar:
    counts = [outcome.count(period.counts) for outcome in OUTCOMES]
    segments = []
    ground = 100.0
    for outcome, count in zip(OUTCOMES, counts, strict=True):
        if count:
            height = max(MIN_FAILURE_HEIGHT if outcome.tone == "bad" else 0, 100 * count / top)
            ground -= height
            segments.append(Segment(outcome.tone, round(ground, 3), round(height, 3)))
    return Bar(
        since=period.since,
        until=period.until,
        slot=round(place, 3),
        x=round(place + slot * GAP / 2, 3),
        counts=counts,
        total=sum(counts),
        segments=segments,
        earlier=sum(earlier.counts.values()),
        failed=failed_share(counts),
    )


def _build_failure_segment(part: float) -> Segment | None:
    """The bar in the strip below, which is this part of its height."""
    height = max(MIN_FAILED, 100 * part) if part else 0
    return Segment("bad", round(100 - height, 3), round(height, 3)) if height else None


def _scale_to_y(value: int, top: int) -> float:
    return round(100 - 100 * value / top, 3)


def _trace_earlier_totals(bars: Sequence[Bar], slot: float, top: int) -> str:
    """A line of steps at the height of each earlier total, starting with the first known one."""
    steps: list[str] = []
    for bar in bars:
        if steps or bar.earlier:
            height = _scale_to_y(bar.earlier, top)
            steps.append(f"{f'V{height}' if steps else f'M{bar.slot} {height}'}H{bar.slot + slot:.3f}")
    return "".join(steps)


def _build_time_labels(bars: Sequence[Bar], choice: TimeChoice, zone: ZoneInfo) -> Iterable[Label]:
    """Labels at Mondays, midnights or some hours, in the reader's time zone."""
    whole = bars[-1].until - bars[0].since
    hours = -(-len(bars) // MAX_TIMES)
    for bar in bars:
        local = bar.since.astimezone(zone)
        if bar.slot > 100 - ROOM_FOR_LABEL:
            return
        if choice.interval is Interval.DAY:
            if (day := day_of(bar.since, zone)).weekday() == 0:
                yield Label(bar.slot, f"{day.day} {day:%b}")
        elif whole > DAY:
            if local.hour == 0:
                yield Label(bar.slot, f"{local:%a} {local.day}")
        elif local.hour % hours == 0:
            yield Label(bar.slot, f"{local:%H:%M}", minor=local.hour % (2 * hours) != 0)
