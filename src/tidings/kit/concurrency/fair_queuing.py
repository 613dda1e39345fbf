"""Fair queuing: waiting work is served by priority, and round robin among sources of equal priority."""

import asyncio
import re
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable
from contextvars import ContextVar
from itertools import cycle
from operator import attrgetter
from time import monotonic
from typing import NamedTuple
from urllib.parse import quote

TIME_SLICE = 0.002
"""In seconds. A request needs about twenty iterations of the event loop, and waits a slice in each."""

URGENT = -1
"""The rank of the highest priority."""
AGING_INTERVAL = 8
"""One in this many picks ignores the ranks. So no class starves, nor does urgent work that waits for it."""
TRAFFIC_CLASS_HEADER = "Tidings-Flow"


class TrafficClass(NamedTuple):
    """The key for fair queuing: a priority and a `source`, such as an API key. A lower `rank` goes first."""

    rank: int = 0
    source: str = ""

    def headers(self) -> dict[str, str]:
        """The HTTP header that gives a call to another service the same priority and source in its queue."""
        return {TRAFFIC_CLASS_HEADER: f"{self.rank} {quote(self.source)}"} if self.source else {}

    @classmethod
    def of_caller(cls, owner: str, header: str) -> TrafficClass:
        """The traffic class in a request's `Tidings-Flow` header, or otherwise the caller's default one."""
        named = re.fullmatch(r"(-?[0-9]) (.+)", header)
        return cls(int(named[1]), f"{owner} for {named[2]}") if named else cls(source=owner)


current_traffic_class: ContextVar[TrafficClass] = ContextVar("current_traffic_class", default=TrafficClass())  # noqa: B039 - a tuple
"""The traffic class that the current task works for."""


class FairQueue[T]:
    """A FIFO queue for each traffic class. The queues are served by priority, then round robin."""

    def __init__(self) -> None:
        self._queues: defaultdict[TrafficClass, list[T]] = defaultdict(list)
        self._picks = cycle(range(1, AGING_INTERVAL + 1))

    def __bool__(self) -> bool:
        return bool(self._queues)

    def add(self, item: T, traffic_class: TrafficClass | None = None) -> None:
        """Add an item to the queue of a traffic class, by default the current one."""
        self._queues[traffic_class or current_traffic_class.get()].append(item)

    def take(self, count: int) -> dict[TrafficClass, list[T]]:
        """Remove up to `count` items, the most urgent class first. Classes of one rank get equal shares."""
        taken: dict[TrafficClass, list[T]] = {}
        while self._queues and count:
            longest_waiting = next(iter(self._queues))
            traffic_class = (
                longest_waiting
                if next(self._picks) == AGING_INTERVAL
                else min(self._queues, key=attrgetter("rank"))
            )
            share = max(1, count // len(self._queues))
            queue = self._queues.pop(traffic_class)
            taken.setdefault(traffic_class, []).extend(queue[:share])
            count -= min(share, len(queue))
            if len(queue) > share:
                self._queues[traffic_class] = queue[share:]  # behind the other classes
        return taken


class FairSemaphore:
    """A semaphore that admits waiting tasks by priority, then round robin among their traffic classes."""

    def __init__(self, slots: int) -> None:
        self._slots = slots
        self._free = slots
        self._waiting: FairQueue[asyncio.Future[None]] = FairQueue()
        self._tasks = Counter[TrafficClass]()

    def has_backlog(self) -> bool:
        """Whether the current traffic class alone holds or awaits all slots."""
        return self._tasks[current_traffic_class.get()] >= self._slots

    async def acquire(self) -> None:
        """Wait for a slot. The same traffic class must `release` it."""
        self._tasks[current_traffic_class.get()] += 1
        if self._free:
            self._free -= 1
            return
        waiter = asyncio.Future[None]()
        self._waiting.add(waiter)
        try:
            await waiter
        except asyncio.CancelledError:
            if waiter.cancelled():
                self._tasks[current_traffic_class.get()] -= 1
            else:  # the slot was given just before
                self.release()
            raise

    def release(self) -> None:
        self._tasks -= Counter([current_traffic_class.get()])  # this also forgets classes without tasks
        while self._waiting:
            ((waiter,),) = self._waiting.take(1).values()
            if not waiter.cancelled():
                waiter.set_result(None)
                return
        self._free += 1

    __aenter__ = acquire

    async def __aexit__(self, *_: object) -> None:
        self.release()


async def time_sliced[T](
    items: AsyncIterator[T], check: Callable[[], None] = lambda: None
) -> AsyncIterator[T]:
    """Yield the items. After each `TIME_SLICE` of work on them, let other tasks run, and call `check`."""
    until = monotonic() + TIME_SLICE
    async for item in items:
        yield item
        if monotonic() > until:
            await asyncio.sleep(0)
            check()
            until = monotonic() + TIME_SLICE
