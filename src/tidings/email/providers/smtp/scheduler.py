"""Limits the emails at a server at the same time, and decides which one is next."""

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count
from math import ceil
from time import monotonic
from typing import Final, Generic, TypeVar

from tidings.contracts.codes import Priority
from tidings.email.providers.smtp.mail import Mail

RAISED_AFTER_SECONDS: Final = 60.0
"""How long after a rejected connection the limit is raised by one."""
FEWEST: Final = 3
PER_SECOND: Final = 500
"""More emails than one process can send in a second, because of the cost of the other steps."""
REMEMBERED: Final = 50
SLOW_SECONDS: Final = 0.25
LATE_SECONDS: Final = 0.05
LATE_FACTOR: Final = 4

T = TypeVar("T")


@dataclass(slots=True, eq=False)
class Request(Generic[T]):
    """An email that asks for a place.

    The one before it may leave it a connection, on which `mail` is already announced.
    """

    lane: Priority
    mail: Mail | None = None
    connection: T | None = None
    successor: "Request[T] | None" = None
    """The email that waits for the connection of this one."""
    is_late: bool = False
    number: int = 0
    turn: asyncio.Future[None] = field(init=False)
    """Ends the wait. It only exists if there was no free place."""


class _Lane(Generic[T]):
    """The emails of one priority, and how many of them are needed at a time to keep this process busy.

    If the server replies immediately, these are few, and the others wait where their state is certain: if
    this process dies, emails without a final reply may arrive twice. If it takes 30 ms, there are 18.
    """

    def __init__(self) -> None:
        self.taken = 0
        self.late = 0
        self.needed = FEWEST
        self.patience = SLOW_SECONDS
        self.is_quick = False
        """Whether the server replies so soon that an email can wait for the connection of another."""
        self.waiting: deque[Request[T]] = deque()
        self._times: deque[float] = deque(maxlen=REMEMBERED)

    def took(self, seconds: float) -> None:
        """Take note of how long an email had its connection."""
        self._times.append(seconds)
        # The fastest recent reply shows the server's own time. The others also waited for this process.
        servers_time = min(self._times)
        self.needed = FEWEST + ceil(servers_time * PER_SECOND)
        self.is_quick = servers_time < SLOW_SECONDS / 4
        self.patience = max(LATE_SECONDS, LATE_FACTOR * servers_time)


class SmtpScheduler(Generic[T]):
    """At most `most` places, and fewer while the server rejects connections.

    Bulk emails can use half of the places, and bulk and normal ones together three quarters. So a critical
    email does not have to wait for one of them. If the number is too small, all share it.

    Of each priority, only as many emails get a place as are needed. One that is late does not count, so a
    server that hangs on some emails does not delay others.
    """

    def __init__(self, most: int, clock: Callable[[], float] = monotonic) -> None:
        self._most = most
        self._clock = clock
        self._raise_at = 0.0
        self._numbers = count()
        self._lowered = 0
        self._lanes: dict[Priority, _Lane[T]] = {lane: _Lane() for lane in Priority}
        self.taken = 0
        self.limit = most
        """The current number of places."""

    @property
    def waiting(self) -> int:
        """How many emails wait for a place."""
        return sum(not request.turn.done() for lane in self._lanes.values() for request in lane.waiting)

    def is_free(self, lane: Priority) -> bool:
        """Whether an email of this priority can get a place now."""
        self._recover()
        own, ordinary = self._lanes[lane], self.taken - self._lanes[Priority.CRITICAL].taken
        return (
            own.taken - own.late < own.needed
            and self.taken < self.limit
            and (lane is Priority.CRITICAL or ordinary < self.limit - self.limit // 4)
            and (lane is not Priority.BULK or own.taken < self.limit - self.limit // 2)
        )

    def has_room(self, lane: Priority) -> bool:
        """Whether an email of this priority would not have to wait."""
        return not self._lanes[lane].waiting and self.is_free(lane)

    def is_quick(self, lane: Priority) -> bool:
        """Whether the server's recent replies came soon."""
        return self._lanes[lane].is_quick

    def patience(self, lane: Priority) -> float:
        """Seconds after which a reply is late, compared with the others."""
        return self._lanes[lane].patience

    async def enter(self, request: Request[T]) -> int:
        """Take a place, in the order of arrival. Returns a number that `lower` needs."""
        own = self._lanes[request.lane]
        if not own.waiting and self.is_free(request.lane):
            self._take(own, 1)
            return self._lowered
        request.number, request.turn = next(self._numbers), asyncio.get_running_loop().create_future()
        own.waiting.append(request)
        self._let_in()  # those before it may have been cancelled
        try:
            await request.turn
        except asyncio.CancelledError:
            if request.turn.done() and not request.turn.cancelled():
                self.leave(request)
            raise
        return self._lowered

    def leave(self, request: Request[T]) -> None:
        """Release a place."""
        own = self._lanes[request.lane]
        own.late -= request.is_late
        self._take(own, -1)
        self._let_go(request)

    def took(self, request: Request[T], seconds: float) -> None:
        """Take note of how long an accepted email had its connection."""
        self._lanes[request.lane].took(seconds)
        self._let_in()  # a slower server needs more emails at a time

    def be_late(self, request: Request[T]) -> None:
        """Let other emails in, because there is no reply to this one."""
        request.is_late = True
        self._lanes[request.lane].late += 1
        self._let_go(request)

    def successor(self, request: Request[T]) -> Request[T] | None:
        """The one that can wait for the place and the connection of this request, if there is one."""
        own = self._lanes[request.lane]
        if request.is_late or not own.is_quick:
            return None
        self._take(own, -1)
        first = self._first()
        self._take(own, 1)
        return first if first is not None and first.lane is request.lane else None

    def reserve(self, request: Request[T], successor: Request[T]) -> None:
        """Let the successor wait for this request, instead of any place."""
        self._lanes[successor.lane].waiting.remove(successor)
        request.successor = successor

    def hand_over(self, request: Request[T], connection: T) -> None:
        """Give the place and the connection of this request to its successor."""
        successor, request.successor = request.successor, None
        if successor is not None:
            successor.connection = connection
            successor.turn.set_result(None)

    def lower(self, entered: int) -> bool:
        """Reduce the places, because the server rejected a connection. False if only one is left.

        Emails that entered before the last reduction failed for the same reason, and change nothing.
        """
        if entered != self._lowered:
            return True
        self._raise_at = self._clock() + RAISED_AFTER_SECONDS
        if self.limit == 1:
            return False
        self._lowered += 1
        self.limit -= max(1, self.limit // 4)
        return True

    def _recover(self) -> None:
        if self.limit < self._most and self._clock() >= self._raise_at:
            self.limit += 1
            self._raise_at = self._clock() + RAISED_AFTER_SECONDS

    def _take(self, own: _Lane[T], places: int) -> None:
        own.taken += places
        self.taken += places

    def _let_go(self, request: Request[T]) -> None:
        """Put the successor back at the head of the queue, and let in who can get a place now."""
        successor, request.successor = request.successor, None
        if successor is not None:
            self._lanes[successor.lane].waiting.appendleft(successor)
        self._let_in()

    def _let_in(self) -> None:
        while (request := self._first()) is not None:
            own = self._lanes[request.lane]
            own.waiting.popleft()
            self._take(own, 1)
            request.turn.set_result(None)

    def _first(self) -> Request[T] | None:
        """The request that can get a place now, and has waited for the longest time."""
        first = None
        for lane, own in self._lanes.items():
            waiting = own.waiting
            while waiting and waiting[0].turn.done():
                waiting.popleft()
            if waiting and (first is None or waiting[0].number < first.number) and self.is_free(lane):
                first = waiting[0]
        return first
