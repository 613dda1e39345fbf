"""Limits the bytes of attachments that a worker holds.

Each priority has one budget for emails with large files, and one for those with small files. Emails without
files need neither. A reservation lasts until its task ends, because each attempt is a task of its own.
"""

import asyncio
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass, field
from time import monotonic
from typing import Final

from tidings.contracts.codes import Priority
from tidings.delivery.routing.routes import SHORTEST_HOLD
from tidings.delivery.routing.shares import ReturnTimes
from tidings.email.composed_email import LARGE_BYTES
from tidings.kit.timeouts import is_set_within

WAIT_SECONDS: Final = 30.0
"""How long an email waits for memory in its worker, before it waits in the broker."""
ASSUMED_SECONDS: Final = 0.1
"""The duration of a reservation, until the first one has ended."""
MAX_ASSUMED_SECONDS: Final = 1.0
"""Otherwise a few slow sends would park a backlog for minutes, while the worker has nothing to do."""
REMEMBERED: Final = 20


class MemoryFull(Exception):
    """The email has to wait in the broker, for about `seconds`."""

    def __init__(self, seconds: float) -> None:
        super().__init__(seconds)
        self.seconds = seconds


@dataclass(slots=True, eq=False)
class Reservation:
    """The bytes of one email in a budget."""

    budget: "ByteBudget"
    size: int
    granted: asyncio.Event = field(default_factory=asyncio.Event)

    def shrink(self, size: int) -> None:
        """Release the bytes beyond `size`."""
        self.size = min(self.size, size)
        self.budget.grant_waiting()


class ByteBudget:
    """Grants up to `size` bytes to up to `max_holders` tasks, in the order of arrival."""

    def __init__(self, size: int, *, max_holders: int, max_waiting: int) -> None:
        self._size = size
        self._max_holders = max_holders
        self._max_waiting = max_waiting
        self._held_since: dict[Reservation, float] = {}
        self._waiting: deque[Reservation] = deque()
        self._durations: deque[float] = deque(maxlen=REMEMBERED)
        self._return_times = ReturnTimes()

    async def reserve(self, size: int) -> Reservation:
        """Wait for so many bytes. They are released when the current task ends.

        Raises:
            MemoryFull: too many tasks are waiting, or this one has waited too long.
        """
        reservation = Reservation(self, min(size, self._size))
        task = asyncio.current_task()
        assert task is not None  # noqa: S101 - a coroutine runs in a task
        task.add_done_callback(lambda _: self._release(reservation))
        self._waiting.append(reservation)
        self.grant_waiting()
        if len(self._waiting) <= self._max_waiting and await is_set_within(reservation.granted, WAIT_SECONDS):
            return reservation
        self._release(reservation)
        raise MemoryFull(SHORTEST_HOLD + self._return_times.book(self._estimate_interval(size)))

    def grant_waiting(self) -> None:
        """Grant the next reservations that fit."""
        free = self._size - sum(one.size for one in self._held_since)
        while self._waiting and self._waiting[0].size <= free and len(self._held_since) < self._max_holders:
            reservation = self._waiting.popleft()
            free -= reservation.size
            self._held_since[reservation] = monotonic()
            reservation.granted.set()

    def _release(self, reservation: Reservation) -> None:
        if reservation in self._held_since:
            self._durations.append(monotonic() - self._held_since.pop(reservation))
        elif reservation in self._waiting:
            self._waiting.remove(reservation)
        self.grant_waiting()

    def _estimate_interval(self, size: int) -> float:
        """The seconds between two emails of this size, at best. One that returns early is parked again."""
        fastest = min(self._durations, default=ASSUMED_SECONDS)
        return min(fastest, MAX_ASSUMED_SECONDS) * max(size / self._size, 1 / self._max_holders)


class FileMemory:
    """The budgets of a worker. For each priority, large files get `size` bytes, and small ones half.

    Emails with large files never have more than three quarters of a priority's `slots`. Further ones are
    parked, so the broker continues to deliver the emails behind them.
    """

    def __init__(self, size: int, slots: Mapping[Priority, int]) -> None:
        self._large = {
            priority: ByteBudget(size, max_holders=max(1, count // 2), max_waiting=count // 4)
            for priority, count in slots.items()
        }
        self._small = {
            priority: ByteBudget(size // 2, max_holders=count, max_waiting=count // 4)
            for priority, count in slots.items()
        }

    async def reserve(self, priority: Priority, size: int) -> Reservation:
        """See `ByteBudget.reserve`."""
        budgets = self._large if size >= LARGE_BYTES else self._small
        return await budgets[priority].reserve(size)
