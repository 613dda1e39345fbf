"""Limits how much work runs at the same time, and lets much work start without blocking the event loop."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from typing import Final

from tidings.kit.formats.chunks import in_chunks

GROUP_SIZE: Final = 5
"""How many messages start in one iteration of the event loop. More urgent ones can pass in between."""


class ConcurrencyLimit:
    """A semaphore with `limit` slots, whose callers can take several at a time, in the order of arrival.

    `max_wait(wanted, free)` is how many seconds the next caller waits for more free slots. It then gets those
    that there are.
    """

    def __init__(self, limit: int, max_wait: Callable[[int, int], float] = lambda *_: 0.0) -> None:
        self._limit = limit
        self._free = limit
        self._max_wait = max_wait
        self._waiting: deque[tuple[int, asyncio.Future[int]]] = deque()
        self._timer: asyncio.TimerHandle | None = None
        self._due = 0.0

    @property
    def free_slots(self) -> int:
        return self._free

    @property
    def is_crowded(self) -> bool:
        """Whether callers wait for at least half of the slots."""
        return 2 * sum(wanted for wanted, _ in self._waiting) >= self._limit

    async def enter(self, wanted: int = 1, *, ahead: bool = False) -> int:
        """Take from one to `wanted` slots, until `leave`. Returns how many. `ahead` skips other callers."""
        wanted = min(wanted, self._limit)
        if self._free >= wanted and (ahead or not self._waiting) and not self._max_wait(wanted, self._free):
            self._free -= wanted
            return wanted
        waiter: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._waiting.insert(0 if ahead else len(self._waiting), (wanted, waiter))
        self._schedule_admission()
        try:
            return await waiter
        except asyncio.CancelledError:
            with suppress(ValueError):
                self._waiting.remove((wanted, waiter))
            self.leave(0 if waiter.cancelled() else waiter.result())
            raise

    def leave(self, slots: int = 1) -> None:
        """Release slots."""
        self._free += slots
        self._schedule_admission()

    def _schedule_admission(self) -> None:
        """Set the timer after which the first waiting caller gets the free slots."""
        if not (self._waiting and self._free):
            return
        wanted, waiter = self._waiting[0]
        loop = waiter.get_loop()
        seconds = self._max_wait(wanted, self._free)
        due = loop.time() + seconds
        if self._timer is not None:
            if self._due <= due:
                return
            self._timer.cancel()
        self._timer = loop.call_later(seconds, self._admit_waiters)
        self._due = due

    def _admit_waiters(self) -> None:
        """Give the free slots to waiting callers. Only the first may get fewer than it wants."""
        self._timer = None
        is_due = True
        while self._waiting and self._free and (is_due or self._waiting[0][0] <= self._free):
            wanted, waiter = self._waiting.popleft()
            if not waiter.cancelled():
                slots = min(wanted, self._free)
                is_due = False
                self._free -= slots
                waiter.set_result(slots)
        self._schedule_admission()


async def in_small_groups[T](items: Sequence[T]) -> AsyncIterator[Sequence[T]]:
    """Yield the items a few at a time, and let the event loop run after each group.

    Tasks that the caller creates for one group therefore start before it gets the next group.
    """
    for chunk in in_chunks(items, GROUP_SIZE):
        yield chunk
        await asyncio.sleep(0)
