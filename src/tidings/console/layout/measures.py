"""The figures of results: their names, how they are written, and when they stand out."""

from dataclasses import dataclass
from typing import Final

from tidings.console.layout.words import DIGESTED, MARKS, percent
from tidings.contracts.codes import Status
from tidings.contracts.results import ComplaintLimits, ResultGroup, ResultPeriod, Results

Counted = Results | ResultGroup | ResultPeriod

SEVERAL: Final = 3
"""Fewer failures are ordinary, whatever their share."""
HIGH_SHARE: Final = 0.05
NOTABLE_SHARE: Final = 0.02


@dataclass(frozen=True, slots=True)
class Reading:
    """A figure as pages show it. `value` is its share, if it has one, and `note` then is its count."""

    name: str
    word: str
    value: str
    note: str = ""
    tone: str = ""


@dataclass(frozen=True, slots=True)
class Measure:
    """A field of the results. `tone` is the colour of its bars. `rare`: it is hidden while it is zero."""

    name: str
    word: str
    tone: str = "open"
    is_share: bool = True
    rare: bool = False

    def count(self, counted: Counted) -> int:
        return int(getattr(counted.counts, self.name))

    def value(self, counted: Counted) -> float | None:
        """The share, or the count if this is not a share. None if there is nothing to divide by."""
        return getattr(counted.shares, self.name) if self.is_share else self.count(counted)

    def applies(self, counted: Counted) -> bool:
        """Whether these notifications can have this figure."""
        return self.value(counted) is not None and (not self.rare or self.count(counted) > 0)

    def written(self, value: float) -> str:
        """A value as text. Spam reports have two decimals, because their goal is 0.1%."""
        return percent(value, 2 if self is COMPLAINED else 1) if self.is_share else f"{round(value):,}"

    def rank(self, counted: Counted) -> tuple[bool, float]:
        """A key for sorting. One bounce of one email ranks below many bounces with a smaller share."""
        return self.count(counted) >= SEVERAL, self.value(counted) or 0

    def read(self, counted: Counted, limits: ComplaintLimits) -> Reading:
        value = self.value(counted)
        count = self.count(counted)
        if value is None or (self is DELIVERED and not count):
            return Reading(self.name, self.word, "–")  # noqa: RUF001 - a dash
        note = f"{count:,}" if self.is_share and count else ""
        return Reading(
            self.name, self.word, self.written(value), note, self._choose_alarm_tone(count, value, limits)
        )

    def _choose_alarm_tone(self, count: int, share: float, limits: ComplaintLimits) -> str:
        if self is COMPLAINED and share >= limits.warning:
            return "bad" if share >= limits.critical and count >= SEVERAL else "late"
        if self in LOST and share >= NOTABLE_SHARE and count >= SEVERAL:
            return "bad" if is_alarming(count, share) else "late"
        return ""


def is_alarming(failures: int, share: float | None) -> bool:
    """Whether these failures need action, so that pages show them in red."""
    return failures >= SEVERAL and (share or 0) >= HIGH_SHARE


def _of_state(status: Status) -> Measure:
    return Measure(status.value, MARKS[status].word, MARKS[status].tone)


TOTAL: Final = Measure("total", "Notifications", is_share=False)
LOST: Final = (_of_state(Status.BOUNCED), _of_state(Status.FAILED))
DELIVERED: Final = Measure("delivered", "With receipt", "good", rare=True)
"""Many providers send no receipts, so a small share does not mean that the others were lost."""
SKIPPED: Final = Measure("skipped", "Skipped", is_share=False, rare=True)
COMPLAINED: Final = Measure("complained", "Spam reports")
_IN_ORDER: Final = (
    TOTAL,
    _of_state(Status.SENT),
    DELIVERED,
    *LOST,
    COMPLAINED,
    Measure("unsubscribed", "Unsubscribed"),
    Measure("waiting", "Delayed", "late", is_share=False, rare=True),
    SKIPPED,
    Measure("digested", MARKS[DIGESTED].word, is_share=False, rare=True),
    Measure("seen", "Seen"),
    Measure("clicked", "Clicked"),
    Measure("parts", "SMS parts", is_share=False, rare=True),
)
MEASURES: Final = {one.name: one for one in _IN_ORDER}


def readings_of(results: Results) -> list[Reading]:
    """The figures that apply to these results."""
    return [one.read(results, results.complaint_limits) for one in _IN_ORDER if one.applies(results)]
