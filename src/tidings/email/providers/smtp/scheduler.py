"""Limits the emails at a server at the same time, and decides which one is next."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from itertools import count
from math import ceil, inf
from time import monotonic
from typing import Final

from tidings.contracts.codes import Priority

RAISED_AFTER_SECONDS: Final = 60.0
"""How long after a rejected connection the limit is raised by one."""
MIN_SLOTS: Final = 3
PER_SECOND: Final = 500
"""More emails than one process can send in a second, because of the cost of the other steps."""
REMEMBERED: Final = 50
LATE_SECONDS: Final = 0.25
LATE_FACTOR: Final = 4


class SlotRequest:
    """An email, or a check of the login, that asks for a slot. It `is_taken` when it leaves the queue."""

    def __init__(self, priority: Priority) -> None:
        self.priority = priority
        self.is_taken = False
        self.number = 0
        self._changed: asyncio.Future[None] | None = None

    async def until_taken(self) -> None:
        while not self.is_taken:
            await self._next_change()

    def wake(self) -> None:
        """Tell the caller about a change. Few requests have one that waits, so they have no `Event`."""
        if self._changed is not None and not self._changed.done():
            self._changed.set_result(None)

    def _next_change(self) -> asyncio.Future[None]:
        self._changed = asyncio.get_running_loop().create_future()
        return self._changed

    def begin(self) -> None:
        """Start to use a free slot, until `SmtpScheduler.leave`. By default, the caller does that."""


class _Lane:
    """The emails of one priority, and how many of them are needed at a time to keep this process busy.

    If the server replies immediately, these are few, and the others wait where their state is certain: if
    this process dies, emails without a final reply may arrive twice. If it takes 30 ms, there are 18.
    """

    def __init__(self) -> None:
        self.taken = 0
        self.late = 0
        self.large = 0
        self.large_left = asyncio.Event()
        self.needed = MIN_SLOTS
        self.late_after = LATE_SECONDS
        self.fastest = inf
        self.waiting: deque[SlotRequest] = deque()
        self.times: deque[float] = deque(maxlen=REMEMBERED)


class SmtpScheduler:
    """Assigns up to `max_slots` connections by priority, and fewer while the server rejects connections.

    Bulk emails can use half of the slots, and bulk and normal ones together three quarters. So a critical
    email does not have to wait for one of them. If the number is too small, all share it, and critical emails
    go first.

    Of each priority, only as many emails get a slot as are needed. One that is late does not count, so a
    server that hangs on some emails does not delay others.
    """

    def __init__(self, max_slots: int, clock: Callable[[], float] = monotonic) -> None:
        self._max_slots = max_slots
        self._clock = clock
        self._raise_at = 0.0
        self._numbers = count()
        self._lanes = {priority: _Lane() for priority in Priority}
        self._critical = self._lanes[Priority.CRITICAL]
        self._bulk = self._lanes[Priority.BULK]
        self.taken = 0
        self.limit = max_slots
        """The current number of slots."""
        self.reductions = 0

    @property
    def waiting(self) -> int:
        """How many emails wait for a slot."""
        return sum(len(lane.waiting) for lane in self._lanes.values())

    def late_after(self, priority: Priority) -> float:
        """Seconds after which a reply is late, compared with the others."""
        return self._lanes[priority].late_after

    @asynccontextmanager
    async def admitting_large(self, priority: Priority) -> AsyncIterator[None]:
        """Wait until a large email may ask for a connection. Those of a priority get a third of them."""
        state = self._lanes[priority]
        while state.large >= max(1, self.limit // 3):
            state.large_left.clear()
            await state.large_left.wait()
        state.large += 1
        try:
            yield
        finally:
            state.large -= 1
            state.large_left.set()

    def add(self, *requests: SlotRequest) -> None:
        """Let requests wait for a slot, in the order of arrival."""
        for request in requests:
            request.number = next(self._numbers)
            self._lanes[request.priority].waiting.append(request)
        self._admit_waiters()

    def put_back(self, request: SlotRequest) -> None:
        """Put a request that has no slot at the head of its queue again."""
        self._lanes[request.priority].waiting.appendleft(request)
        self._admit_waiters()

    def withdraw(self, request: SlotRequest) -> bool:
        """Remove a request from its queue. False if it was not waiting."""
        try:
            self._lanes[request.priority].waiting.remove(request)
        except ValueError:
            return False
        return True

    def successor(self, priority: Priority) -> SlotRequest | None:
        """The request that would get a slot of this priority if it were released. None if that is another's.

        `take` lets it have the slot without a release.
        """
        state = self._lanes[priority]
        if not state.waiting:
            return None
        self._count_slots(state, -1)
        is_next = self._next_lane() is state
        self._count_slots(state, 1)
        return state.waiting[0] if is_next else None

    def take(self, priority: Priority) -> SlotRequest:
        """Remove the first request from its queue."""
        request = self._lanes[priority].waiting.popleft()
        request.is_taken = True
        request.wake()
        return request

    def leave(self, priority: Priority) -> None:
        """Release a slot."""
        self._count_slots(self._lanes[priority], -1)
        self._admit_waiters()

    def record_duration(self, priority: Priority, seconds: float) -> None:
        """Record how long an accepted email had its connection, and adjust the number of slots needed."""
        state = self._lanes[priority]
        forgotten = state.times[0] if len(state.times) == REMEMBERED else inf
        state.times.append(seconds)
        if state.fastest < seconds and state.fastest < forgotten:
            return
        # The fastest recent reply shows the server's own time. The others also waited for this process.
        state.fastest = min(state.times)
        state.late_after = max(LATE_SECONDS, LATE_FACTOR * state.fastest)
        before = state.needed
        state.needed = MIN_SLOTS + ceil(state.fastest * PER_SECOND)
        if state.needed > before:
            self._admit_waiters()

    def count_late(self, priority: Priority, change: int) -> None:
        """Count a reply as late (1), which admits another email, or as arrived (-1)."""
        self._lanes[priority].late += change
        self._admit_waiters()

    def reduce_limit(self, reductions: int) -> bool:
        """Reduce the slots, because the server rejected a connection. False if only one is left.

        `reductions` is their number when the email began. If there was one since then, the email failed for
        the same reason, and changes nothing.
        """
        if reductions != self.reductions:
            return True
        self._raise_at = self._clock() + RAISED_AFTER_SECONDS
        if self.limit == 1:
            return False
        self.reductions += 1
        self.limit -= max(1, self.limit // 4)
        return True

    def _count_slots(self, state: _Lane, slots: int) -> None:
        state.taken += slots
        self.taken += slots

    def _admit_waiters(self) -> None:
        while (state := self._next_lane()) is not None:
            self._count_slots(state, 1)
            self.take(state.waiting[0].priority).begin()

    def _next_lane(self) -> _Lane | None:
        """The queue whose first request can get a slot now: the critical one, or the longest wait."""
        if self.limit < self._max_slots and self._clock() >= self._raise_at:
            self.limit += 1
            self._raise_at = self._clock() + RAISED_AFTER_SECONDS
        first = None
        for state in self._lanes.values():
            if state.waiting and self._has_free_slot(state):
                if state is self._critical:
                    return state
                if first is None or state.waiting[0].number < first.waiting[0].number:
                    first = state
        return first

    def _has_free_slot(self, state: _Lane) -> bool:
        return (
            state.taken - state.late < state.needed
            and self.taken < self.limit
            and (state is self._critical or self.taken - self._critical.taken < self.limit - self.limit // 4)
            and (state is not self._bulk or state.taken < self.limit - self.limit // 2)
        )
