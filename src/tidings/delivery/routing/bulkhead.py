"""Keeps places free for other providers while one of them is slow or does not respond."""

import asyncio
from collections import deque
from collections.abc import Callable, Collection
from contextvars import ContextVar
from math import inf
from time import monotonic
from typing import Final

from cachetools import LRUCache

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Answer, ProviderAccepted

SILENT_SECONDS: Final = 2.0
"""After this time without a response, a provider counts as silent, unless it is often slow."""
SLOWER: Final = 3
"""A response may always take this many times as long as the slowest recent one."""
REMEMBERED: Final = 20
SLOW_SECONDS: Final = 3.0
"""A provider that keeps its places for longer than this counts as slow."""
LONGEST_TURN: Final = 300.0
"""Seconds after which a parked message asks again at the latest, because its provider may have recovered."""
MAX_SOURCES: Final = 1_000
_NO_RESPONSE = frozenset({ErrorOwner.OUTAGE, ErrorOwner.AMBIGUOUS})

current_source: ContextVar[str | None] = ContextVar("current_source", default=None)
"""The source of the message that the current task delivers."""


class ReturnTimes:
    """Spreads the times at which parked messages return.

    Each source has its own times, so that a message does not wait for another source's backlog.
    """

    def __init__(self, clock: Callable[[], float] = monotonic) -> None:
        self._clock = clock
        self._booked_until: LRUCache[str | None, float] = LRUCache(MAX_SOURCES)

    def book(self, interval: float) -> float:
        """Seconds for which to park a message, so that it returns `interval` after the previous one."""
        now = self._clock()
        source = current_source.get()
        booked = self._booked_until.get(source, now) - now
        wait = (booked if 0 < booked < LONGEST_TURN else 0) + interval
        self._booked_until[source] = now + wait
        return wait


class ProviderShare:
    """The places of a lane that one provider may use: three quarters of them if there are other providers.

    While the provider responds, further messages wait for their turn. While it is silent, they are rejected.
    So the other providers can use the other places, long before the calls that hang have timed out.
    """

    def __init__(self, places: int, clock: Callable[[], float] = monotonic) -> None:
        self.places = self._free = places
        self._clock = clock
        self._waiting: deque[asyncio.Future[None]] = deque()
        self._entered_at: deque[float] = deque(maxlen=places)
        self._return_times = ReturnTimes(clock)
        self._calls = 0
        self._heard_at = 0.0
        self._response_times: deque[float] = deque(maxlen=REMEMBERED)

    @property
    def is_silent(self) -> bool:
        """Whether the provider is not responding, and has no free place."""
        return not self._free and self._patience() <= 0

    async def enter(self, *, gives_way: bool = False) -> bool:
        """Wait for a place, until `leave`. False: the provider is silent, or slow and this `gives_way`."""
        if self._free:
            self._take()
            return True
        turn = asyncio.get_running_loop().create_future()
        self._waiting.append(turn)
        longest = SLOW_SECONDS if gives_way else inf
        try:
            while not turn.done() and (patience := min(self._patience(), longest - self._turnover())) > 0:
                await asyncio.wait([turn], timeout=patience)
        except asyncio.CancelledError:
            if turn.done():
                self.leave()
            raise
        finally:
            was_called = turn.done()
            turn.cancel()
        return was_called

    def leave(self) -> None:
        """Release a place."""
        self._free += 1
        while self._waiting and self._free:
            turn = self._waiting.popleft()
            if not turn.done():
                self._take()
                turn.set_result(None)

    def book_turn(self, interval: float) -> float:
        """Seconds for which to park a message, so that all return at the provider's pace.

        `interval` is the time between two messages in its budget.
        """
        return self._return_times.book(max(interval, self._turnover() / self.places))

    def call_begins(self) -> None:
        """Take note of a request to the provider."""
        if not self._calls:
            self._heard_at = self._clock()
        self._calls += 1

    def call_ends(self) -> None:
        """Take note of its end, with or without a response."""
        self._calls -= 1

    def note_answer(self, answer: Answer, seconds: float) -> None:
        """Take note of the provider's response after this time."""
        if isinstance(answer, ProviderAccepted) or answer.owner not in _NO_RESPONSE:
            self._heard_at = self._clock()
            self._response_times.append(seconds)

    def _take(self) -> None:
        self._free -= 1
        self._entered_at.append(self._clock())

    def _turnover(self) -> float:
        """The seconds in which as many messages have entered as there are places; 0 if one is free."""
        return 0.0 if self._free else self._clock() - self._entered_at[0]

    def _patience(self) -> float:
        """Seconds until the provider counts as silent."""
        usual = max(SILENT_SECONDS, SLOWER * max(self._response_times, default=0.0))
        return usual - (self._clock() - self._heard_at) if self._calls else usual


def shares(providers: Collection[str], places: int) -> dict[str, ProviderShare]:
    """The share of each provider in the places of one lane."""
    most = places if len(providers) == 1 else max(1, places * 3 // 4)
    return {provider: ProviderShare(most) for provider in providers}
