"""Load shedding: refuses the requests of a traffic class that sends more than the gateway can accept."""

from collections import OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from time import monotonic
from typing import Final

from cachetools import TTLCache

from tidings.kit.concurrency.fair_queuing import TrafficClass
from tidings.kit.errors import Overloaded

MAX_REQUESTS: Final = 500
"""How many requests of a traffic class may always be in progress."""
NOTIFICATIONS_PER_REQUEST: Final = 20
"""A batch or a list of recipients counts as one request for so many notifications."""
MAX_WAIT_SECONDS: Final = 1.0
"""More requests are admitted until one has waited so long. So a burst that arrives at once is not refused."""
OVERLOAD_SECONDS: Final = 2.0
"""For so long after a refusal, a traffic class has no bursts. Otherwise a flood would get one every time that
its old requests are done."""
MAX_REQUESTS_IN_OVERLOAD: Final = 100
MAX_OVERLOADED_CLASSES: Final = 1_000


@dataclass(frozen=True, slots=True, eq=False)
class Admission:
    """A request that is in progress. `weight` is the number of requests that it counts as."""

    traffic_class: TrafficClass
    weight: int
    admitted_at: float


@dataclass(slots=True)
class _Backlog:
    """The requests of one traffic class that are in progress, the oldest first, and their total weight."""

    admissions: OrderedDict[Admission, None] = field(default_factory=OrderedDict)
    weight: int = 0

    @property
    def oldest(self) -> Admission:
        return next(iter(self.admissions))


class LoadShedder:
    """Limits the requests that each traffic class has in progress in this process."""

    def __init__(self) -> None:
        self._backlogs: dict[TrafficClass, _Backlog] = {}
        self._overloaded: TTLCache[TrafficClass, None] = TTLCache(MAX_OVERLOADED_CLASSES, OVERLOAD_SECONDS)

    def admit(self, traffic_class: TrafficClass, notifications: int) -> Admission:
        """Count a request for so many `notifications` as in progress, until it is released.

        Raises:
            Overloaded: `busy`.
        """
        backlog = self._backlogs.setdefault(traffic_class, _Backlog())
        if self._is_full(traffic_class, backlog):
            self._overloaded[traffic_class] = None
            message = (
                "Your API key sends more than Tidings can accept, so this request was not accepted. Send it "
                "again after Retry-After, and send fewer requests at a time"
            )
            raise Overloaded(message, code="busy")
        admission = Admission(traffic_class, max(1, notifications // NOTIFICATIONS_PER_REQUEST), monotonic())
        backlog.admissions[admission] = None
        backlog.weight += admission.weight
        return admission

    def release(self, admission: Admission) -> None:
        backlog = self._backlogs[admission.traffic_class]
        del backlog.admissions[admission]
        backlog.weight -= admission.weight
        if not backlog.admissions:
            del self._backlogs[admission.traffic_class]

    @contextmanager
    def admitting(self, traffic_class: TrafficClass, notifications: int) -> Iterator[None]:
        """As `admit`, for the duration of the block."""
        admission = self.admit(traffic_class, notifications)
        try:
            yield
        finally:
            self.release(admission)

    def _is_full(self, traffic_class: TrafficClass, backlog: _Backlog) -> bool:
        if traffic_class in self._overloaded:
            return backlog.weight >= MAX_REQUESTS_IN_OVERLOAD
        return backlog.weight >= MAX_REQUESTS and monotonic() - backlog.oldest.admitted_at > MAX_WAIT_SECONDS
