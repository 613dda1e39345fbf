"""Load shedding: refuses the requests of a traffic class that sends more than the gateway can accept."""

import asyncio
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from time import monotonic
from typing import Final

from cachetools import TTLCache

from tidings.kit.concurrency.fair_queuing import TrafficClass
from tidings.kit.errors import Overloaded

MAX_REQUESTS: Final = 500
"""How many requests of a traffic class are worked on at a time. The rest of a burst waits."""
NOTIFICATIONS_PER_REQUEST: Final = 20
"""A batch or a list of recipients counts as one request for so many notifications."""
MAX_WAIT_SECONDS: Final = 1.0
"""More requests are admitted until one has waited so long. So a burst that arrives at once is not refused."""
OVERLOAD_SECONDS: Final = 2.0
"""For so long after a refusal, a traffic class has no bursts. Otherwise a flood would get one every time that
its old requests are done."""
MAX_THROTTLED_REQUESTS: Final = 50
"""The limit during an overload. It leaves CPU time for workers and other callers."""
MAX_OVERLOADED_CLASSES: Final = 1_000


@dataclass(slots=True, eq=False)
class Admission:
    """A request that is in progress. `weight` is the number of requests that it counts as."""

    traffic_class: TrafficClass
    weight: int
    admitted_at: float
    has_slot: bool = False


@dataclass(slots=True)
class _Backlog:
    """The requests of one traffic class that are in progress, the oldest first, and their total weight."""

    admissions: OrderedDict[Admission, None] = field(default_factory=OrderedDict)
    slots: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(MAX_REQUESTS))
    weight: int = 0
    highest_weight: int = 0

    def is_out_of_control(self, moment: float) -> bool:
        """Whether it is large, slow and still growing. After a burst, it shrinks despite further requests."""
        if self.weight < max(MAX_REQUESTS, self.highest_weight):
            return False
        oldest = next(iter(self.admissions))
        return moment - oldest.admitted_at > MAX_WAIT_SECONDS


class LoadShedder:
    """Limits the requests that each traffic class has in progress in this process."""

    def __init__(self, clock: Callable[[], float] = monotonic) -> None:
        self._clock = clock
        self._backlogs: dict[TrafficClass, _Backlog] = {}
        self._overloaded = TTLCache[TrafficClass, None](MAX_OVERLOADED_CLASSES, OVERLOAD_SECONDS, clock)
        """The traffic classes that were refused just now."""

    def admit(self, traffic_class: TrafficClass, notifications: int) -> Admission:
        """Count a request for so many `notifications` as in progress, until it is released.

        Raises:
            Overloaded: `busy`.
        """
        backlog = self._backlogs.get(traffic_class) or self._backlogs.setdefault(traffic_class, _Backlog())
        moment = self._clock()
        is_throttled = backlog.weight >= MAX_THROTTLED_REQUESTS and traffic_class in self._overloaded
        if is_throttled or backlog.is_out_of_control(moment):
            self._overloaded[traffic_class] = None
            raise _overload_error()
        admission = Admission(traffic_class, max(1, notifications // NOTIFICATIONS_PER_REQUEST), moment)
        backlog.admissions[admission] = None
        backlog.weight += admission.weight
        backlog.highest_weight = max(backlog.highest_weight, backlog.weight)
        return admission

    async def begin(self, admission: Admission) -> None:
        """Wait until an admitted request can be worked on.

        The beginning of an overload is admitted like a burst. Working all of it off would take seconds.

        Raises:
            Overloaded: `busy`, because the burst has turned out to be an overload.
        """
        backlog = self._backlogs[admission.traffic_class]
        await backlog.slots.acquire()
        admission.has_slot = True
        if backlog.weight > MAX_REQUESTS and admission.traffic_class in self._overloaded:
            raise _overload_error()

    def release(self, admission: Admission) -> None:
        backlog = self._backlogs[admission.traffic_class]
        del backlog.admissions[admission]
        backlog.weight -= admission.weight
        if admission.has_slot:
            backlog.slots.release()
        if not backlog.admissions:
            del self._backlogs[admission.traffic_class]

    @asynccontextmanager
    async def admitting(self, traffic_class: TrafficClass, notifications: int) -> AsyncIterator[None]:
        """As `admit` and `begin`, for the duration of the block."""
        admission = self.admit(traffic_class, notifications)
        try:
            await self.begin(admission)
            yield
        finally:
            self.release(admission)


def _overload_error() -> Overloaded:
    message = (
        "Your API key sends more than Tidings can accept, so this request was not accepted. Send it again "
        "after Retry-After, and send fewer requests at a time"
    )
    return Overloaded(message, code="busy")
