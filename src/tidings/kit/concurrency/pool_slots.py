"""Decides which waiting task gets the next connection of a pool, and when the pool grows."""

import asyncio
from collections.abc import Callable
from itertools import cycle

from tidings.kit.concurrency.fair_queuing import AGING_INTERVAL, TrafficClass
from tidings.kit.concurrency.timeouts import SteadyTimer, steady_timeout

RESERVED_SLOTS = 3
MIN_SHARED = 4
GROW_SECONDS = 0.025
"""A pool grows by one connection each time that callers have waited for this long."""
STUCK_SECONDS = 0.2
"""While the server is full, a pool only asks again after this long without a free slot."""
FULL_SECONDS = 5.0
"""For this long after it has refused a connection, a server counts as full."""
SlotHolder = tuple[TrafficClass, bool]
"""A traffic class, and whether its work may take long. So its long work does not block its short work."""


class PoolSlots:
    """A semaphore for a connection pool, which serves kinds of work by priority, then round robin.

    There is a slot for each connection that the pool has. If callers keep waiting, one of them gets a further
    slot, and opens its connection.

    A kind of work (a holder) is, for example, the short queries of one API key with one priority. Up to three
    connections are reserved for holders that have none. A fair order alone would not be enough: one holder's
    statements could occupy the whole pool while they wait for a lock, until the others time out.
    """

    def __init__(
        self, size: int, count_connections: Callable[[], int], is_server_full: Callable[[], bool]
    ) -> None:
        self._size = size
        self._shared = min(size, max(MIN_SHARED, size - RESERVED_SLOTS))
        self._count_connections = count_connections
        self._is_server_full = is_server_full
        self._picks = cycle(range(1, AGING_INTERVAL + 1))
        self._holders: list[SlotHolder] = []
        self._waiting: dict[SlotHolder, list[asyncio.Future[None]]] = {}
        self._growth: SteadyTimer | None = None

    async def take(self, holder: SlotHolder, seconds: float) -> None:
        """Take a slot until `free`. Raises `TimeoutError` if there is none within `seconds`."""
        if len(self._holders) < self._count_slots() and self._is_within_share(holder):
            self._holders.append(holder)
            return
        waiter = asyncio.Future[None]()
        self._waiting.setdefault(holder, []).append(waiter)
        self._start_growth()
        try:
            async with steady_timeout(seconds):
                await waiter
        except BaseException:
            if not waiter.cancelled():  # a slot came just before the wait was cancelled
                self.free(holder)
            raise

    def free(self, holder: SlotHolder) -> None:
        self._holders.remove(holder)
        if self._waiting:
            if self._is_server_full():
                self._stop_growth()  # the callers are not stuck
            self._assign_slots(self._count_slots())

    def _count_slots(self) -> int:
        """An empty pool connects without a wait, unless the server is full."""
        return self._count_connections() or int(not self._is_server_full())

    def _assign_slots(self, slots: int) -> None:
        while (ready := list(filter(self._is_within_share, self._waiting))) and len(self._holders) < slots:
            first = (
                ready[0] if next(self._picks) == AGING_INTERVAL else min(ready, key=lambda one: one[0].rank)
            )
            queue = self._waiting.pop(first)
            waiter = queue.pop(0)
            if not waiter.cancelled():
                self._holders.append(first)
                waiter.set_result(None)
            if queue:
                self._waiting[first] = queue  # behind the other holders
        if ready:
            self._start_growth()
        else:
            self._stop_growth()

    def _is_within_share(self, holder: SlotHolder) -> bool:
        """Whether this holder may have another slot. Only a holder without a slot gets a reserved one."""
        return len(self._holders) < (self._shared if holder in self._holders else self._size)

    def _start_growth(self) -> None:
        if self._growth is None:
            self._growth = SteadyTimer(STUCK_SECONDS if self._is_server_full() else GROW_SECONDS, self._grow)

    def _stop_growth(self) -> None:
        if self._growth is not None:
            self._growth.cancel()
            self._growth = None

    def _grow(self) -> None:
        self._growth = None
        self._assign_slots(len(self._holders) + 1)
