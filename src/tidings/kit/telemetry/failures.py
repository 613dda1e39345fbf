"""Counts failed calls, so that the doctor can also report causes that no check expects."""

from collections import deque
from contextvars import ContextVar
from dataclasses import dataclass
from time import monotonic
from typing import Final

FAILURES_NEEDED: Final = 5
KEPT_SECONDS: Final = 600
OUTAGE_SECONDS: Final = 60

Failures = dict["CallKind", tuple[deque[float], str]]
"""The times of the last failures of each kind, and the last reason."""
current_failures: ContextVar[Failures | None] = ContextVar("current_failures", default=None)
"""The failures of the service that is running. Without it, none are counted."""


@dataclass(frozen=True, slots=True)
class CallKind:
    """A kind of call whose failures are counted, with the texts for `tidings doctor` if it keeps failing."""

    area: str
    subject: str
    effect: str
    remedy: str

    def failed(self, reason: str, *, outage: bool = False) -> None:
        """Count a failed call, so that `tidings doctor` can report repeated failures.

        With `outage` (the dependency is down), at most one failure a minute counts, so that a short restart
        is not reported.
        """
        if (failures := current_failures.get()) is not None:
            times, _ = failures.get(self, (deque[float](maxlen=FAILURES_NEEDED), ""))
            if not (outage and times and monotonic() - times[-1] < OUTAGE_SECONDS):
                times.append(monotonic())
                failures[self] = times, reason

    def succeeded(self) -> None:
        """Forget the failures so far. Call this if only failures in a row are a problem."""
        (current_failures.get() or {}).pop(self, None)


def still_failing(failures: Failures) -> dict[CallKind, str]:
    """The kinds of calls that have failed repeatedly in the last minutes, each with its last error."""
    many = {kind: one for kind, one in failures.items() if len(one[0]) == FAILURES_NEEDED}
    return {kind: reason for kind, (times, reason) in many.items() if monotonic() - times[0] < KEPT_SECONDS}
