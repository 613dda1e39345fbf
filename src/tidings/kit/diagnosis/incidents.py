"""Counts things that went wrong in this process, for checks that report them later."""

from collections import deque
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now

KEPT: Final = timedelta(days=1)
MAX_KINDS: Final = 50
MAX_EACH: Final = 1_000
MANY: Final = 5
"""Fewer incidents of a kind can be chance, or the work of a stranger."""
ENDS: Final = "This finding ends after a day, or when the service restarts"


@dataclass(frozen=True, slots=True)
class IncidentCount:
    """The incidents of one kind within a day. `detail` describes the last one."""

    kind: str
    count: int
    last_at: datetime
    detail: str

    @property
    def summary(self) -> str:
        """A phrase with the number of incidents and the time of the last one."""
        more = " or more" if self.count == MAX_EACH else ""
        last_at = format_time(self.last_at.replace(microsecond=0))
        return f"{self.count:,}{more} within a day, the last at {last_at}"


class Incidents:
    """Counts the last day's problems by kind, such as rejected webhooks, for diagnostic checks to report.

    The memory is bounded, because unauthenticated requests can cause such problems.
    """

    def __init__(self) -> None:
        self._kinds: dict[str, tuple[deque[datetime], str]] = {}

    def note(self, kind: str, detail: str = "") -> None:
        """Record one occurrence of a problem of this `kind`, with a `detail` that describes it.

        To bound the memory, the kind that was seen least recently is dropped if there are too many kinds.
        """
        times, _ = self._kinds.pop(kind, (deque[datetime](maxlen=MAX_EACH), ""))
        times.append(now())
        self._kinds[kind] = times, detail
        if len(self._kinds) > MAX_KINDS:
            del self._kinds[next(iter(self._kinds))]

    def recent(self) -> list[IncidentCount]:
        """The kinds with incidents within a day, the most frequent first."""
        since = now() - KEPT
        counts = [
            IncidentCount(kind, sum(at > since for at in times), times[-1], detail)
            for kind, (times, detail) in self._kinds.items()
            if times[-1] > since
        ]
        return sorted(counts, key=lambda one: -one.count)
