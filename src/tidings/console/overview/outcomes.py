"""The outcomes of notifications, in groups that are easy to tell apart."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from tidings.console.layout.words import DIGESTED, StateLabel
from tidings.contracts.codes import Status


@dataclass(frozen=True, slots=True)
class Outcome(StateLabel):
    """A group of states, with the tone that it has on all pages."""

    statuses: tuple[str, ...]

    def count(self, counts: Mapping[str, int]) -> int:
        """The number of notifications in this group."""
        return sum(counts.get(status, 0) for status in self.statuses)


DELAYED: Final = Outcome("Delayed", "↻", "late", (Status.RETRYING, Status.PARKED))
QUEUED: Final = Outcome("Queued", "○", "open", (Status.ACCEPTED, Status.QUEUED))
"""These have had no attempt, so the statistics and the bars do not contain them."""
OUTCOMES: Final = (
    Outcome("Sent", "✓", "good", (Status.SENT, Status.DELIVERED)),
    Outcome("Digested", "≡", "open", (DIGESTED,)),
    DELAYED,
    Outcome("Skipped", "⊘", "off", (Status.SUPPRESSED, Status.EXPIRED, Status.CANCELLED)),
    Outcome("Bounced or failed", "✕", "bad", (Status.FAILED, Status.BOUNCED, Status.DEAD_LETTERED)),
)
"""The order in a bar, from bottom to top."""

FEW: Final = 50
"""Below this number, twice as many can be chance."""
_ALIKE: Final = 0.2
_TENTH: Final = 0.1
_HALF: Final = 0.5
_TWICE: Final = 2


@dataclass(frozen=True, slots=True)
class CountComparison:
    """Compares a number with an earlier one. `odd`: the difference is large enough to look for a reason."""

    words: str
    odd: bool


def compared(count: int, earlier: int, when: str) -> CountComparison | None:
    """Whether there are far more or fewer than before; None if there is nothing to compare with."""
    if not earlier:
        return None
    ratio = count / earlier
    those = f"the {earlier:,} {when}"
    odd = max(count, earlier) >= FEW and not _HALF < ratio < _TWICE
    if abs(ratio - 1) <= _ALIKE:
        words = f"About as many as {those}"
    elif ratio >= _TWICE:
        words = f"{'Twice' if round(ratio) == _TWICE else f'{ratio:,.0f} times'} as many as {those}"
    elif ratio > 1:
        words = f"{ratio - 1:.0%} more than {those}"
    elif ratio > _HALF:
        words = f"{1 - ratio:.0%} fewer than {those}"
    else:
        words = f"{'Less than a tenth' if ratio < _TENTH else 'Half or less'} of {those}"
    return CountComparison(words, odd)
