"""Decides who gets the next connection of a pool."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import cycle

from tidings.kit.concurrency.fair_queuing import ROUND, Flow
from tidings.kit.concurrency.timeouts import steady_timeout

RESERVE = 3
MIN_SHARED = 4
Holder = tuple[Flow, bool]
"""A flow, and whether its work may take long. So a flow's long work does not keep its short work waiting."""


class PoolPlaces:
    """Urgent flows go first, and equal ones take turns. The last places are for holders that have none.

    Turns alone would not help: statements that wait for a lock keep their places longer than others can wait.
    """

    def __init__(self, size: int) -> None:
        self._size, self._shared = size, min(size, max(MIN_SHARED, size - RESERVE))
        self._turns = cycle(range(1, ROUND + 1))
        self._holders: list[Holder] = []
        self._waiting: dict[Holder, list[asyncio.Future[None]]] = {}

    @asynccontextmanager
    async def taken(self, holder: Holder, seconds: float) -> AsyncIterator[None]:
        """A place. Raises a `TimeoutError` if there is none within `seconds`."""
        turn = None
        try:
            if self._has_place(holder):
                self._holders.append(holder)
            else:
                self._waiting.setdefault(holder, []).append(turn := asyncio.Future[None]())
                async with steady_timeout(seconds):
                    await turn
            yield
        finally:
            if turn is None or not turn.cancelled():  # a place may come just before the wait is cancelled
                self._holders.remove(holder)
                self._call_next()

    def _call_next(self) -> None:
        while ready := list(filter(self._has_place, self._waiting)):
            first = ready[0] if next(self._turns) == ROUND else min(ready, key=lambda one: one[0].rank)
            line = self._waiting.pop(first)
            if not (turn := line.pop(0)).cancelled():
                self._holders.append(first)
                turn.set_result(None)
            if line:
                self._waiting[first] = line  # behind the other holders

    def _has_place(self, holder: Holder) -> bool:
        return len(self._holders) < (self._shared if holder in self._holders else self._size)
