"""Load shedding: refuses the requests of a traffic class that sends more than the gateway can accept."""

from collections import OrderedDict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from time import monotonic
from typing import Final

from cachetools import TTLCache

from tidings.kit.concurrency.fair_queuing import TrafficClass
from tidings.kit.errors import Overloaded

MAX_REQUESTS: Final = 500
"""How many requests of a traffic class may be in progress, apart from a burst."""
NOTIFICATIONS_PER_REQUEST: Final = 20
"""A batch or a list of recipients counts as one request for so many notifications."""
MAX_WAIT_SECONDS: Final = 1.0
"""More requests are admitted until one has waited so long. So a burst that arrives at once is not refused."""
OVERLOAD_SECONDS: Final = 2.0
"""For so long after a refusal, a traffic class has no bursts. Otherwise a flood would get one every time that
its old requests are done."""
MAX_THROTTLED_REQUESTS: Final = 50
"""The limit after a refusal at `MAX_REQUESTS`. It leaves CPU time for workers and other callers."""
THROTTLE_SECONDS: Final = 10.0
"""How long that limit applies. It ends, because a caller with slow downloads would stay above it."""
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

    def is_full(self, moment: float, throttled_until: float | None) -> bool:
        """Whether a further request is refused. `throttled_until` is None unless there is an overload."""
        if throttled_until is not None:
            return self.weight >= (MAX_THROTTLED_REQUESTS if moment < throttled_until else MAX_REQUESTS)
        if self.weight < MAX_REQUESTS:
            return False
        oldest = next(iter(self.admissions))
        return moment - oldest.admitted_at > MAX_WAIT_SECONDS


class LoadShedder:
    """Limits the requests that each traffic class has in progress in this process."""

    def __init__(self, clock: Callable[[], float] = monotonic) -> None:
        self._clock = clock
        self._backlogs: dict[TrafficClass, _Backlog] = {}
        self._overloaded = TTLCache[TrafficClass, float](MAX_OVERLOADED_CLASSES, OVERLOAD_SECONDS, clock)
        """The traffic classes that were refused just now, and until when each is throttled."""

    def admit(self, traffic_class: TrafficClass, notifications: int) -> Admission:
        """Count a request for so many `notifications` as in progress, until it is released.

        Raises:
            Overloaded: `busy`.
        """
        backlog = self._backlogs.setdefault(traffic_class, _Backlog())
        throttled_until = self._overloaded.get(traffic_class)
        moment = self._clock()
        if backlog.is_full(moment, throttled_until):
            if throttled_until is None or backlog.weight >= MAX_REQUESTS:
                throttled_until = moment + THROTTLE_SECONDS
            self._overloaded[traffic_class] = throttled_until
            message = (
                "Your API key sends more than Tidings can accept, so this request was not accepted. Send it "
                "again after Retry-After, and send fewer requests at a time"
            )
            raise Overloaded(message, code="busy")
        admission = Admission(traffic_class, max(1, notifications // NOTIFICATIONS_PER_REQUEST), moment)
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
