"""Decides which waiting task gets the next connection of a pool."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import cycle

from tidings.kit.concurrency.fair_queuing import AGING_INTERVAL, TrafficClass
from tidings.kit.concurrency.timeouts import steady_timeout

RESERVED_SLOTS = 3
MIN_SHARED = 4
SlotHolder = tuple[TrafficClass, bool]
"""A traffic class, and whether its work may take long. So its long work does not block its short work."""


class PoolSlots:
    """A semaphore for a database pool, which serves kinds of work by priority, then round robin.

    A kind of work (a holder) is, for example, the short queries of one API key with one priority. Up to three
    connections are reserved for holders that have none. A fair order alone would not be enough: one holder's
    statements could occupy the whole pool while they wait for a lock, until the others time out.
    """

    def __init__(self, size: int) -> None:
        self._size = size
        self._shared = min(size, max(MIN_SHARED, size - RESERVED_SLOTS))
        self._picks = cycle(range(1, AGING_INTERVAL + 1))
        self._holders: list[SlotHolder] = []
        self._waiting: dict[SlotHolder, list[asyncio.Future[None]]] = {}

    @asynccontextmanager
    async def hold_slot(self, holder: SlotHolder, seconds: float) -> AsyncIterator[None]:
        """Hold a slot while the block runs. Raises `TimeoutError` if none is free within `seconds`."""
        waiter = None
        try:
            if self._has_slot_for(holder):
                self._holders.append(holder)
            else:
                waiter = asyncio.Future[None]()
                self._waiting.setdefault(holder, []).append(waiter)
                async with steady_timeout(seconds):
                    await waiter
            yield
        finally:
            if waiter is None or not waiter.cancelled():  # a slot may come just before the wait is cancelled
                self._holders.remove(holder)
                self._assign_free_slots()

    def _assign_free_slots(self) -> None:
        while ready := list(filter(self._has_slot_for, self._waiting)):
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

    def _has_slot_for(self, holder: SlotHolder) -> bool:
        """Whether a slot is free for this holder. Only a holder without a slot gets a reserved one."""
        return len(self._holders) < (self._shared if holder in self._holders else self._size)
