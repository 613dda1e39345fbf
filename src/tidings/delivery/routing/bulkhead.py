"""Keeps slots free for other providers while one of them is slow or does not respond."""

import asyncio
from collections import deque
from collections.abc import Callable, Collection
from contextvars import ContextVar
from math import inf
from time import monotonic
from typing import Final

from cachetools import LRUCache

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import ProviderAccepted, ProviderResponse

UNRESPONSIVE_SECONDS: Final = 2.0
"""After this time without a response, a provider counts as unresponsive, unless it is often slow."""
SLOWDOWN_FACTOR: Final = 3
"""A response may always take this many times as long as the slowest recent one."""
RECENT_RESPONSES: Final = 20
SLOW_SECONDS: Final = 3.0
"""A provider that keeps its slots for longer than this counts as slow."""
MAX_PARK_SECONDS: Final = 300.0
"""Seconds after which a parked message asks again at the latest, because its provider may have recovered."""
MAX_SOURCES: Final = 1_000
_NO_RESPONSE = frozenset({ErrorOwner.OUTAGE, ErrorOwner.AMBIGUOUS})

current_source: ContextVar[str | None] = ContextVar("current_source", default=None)
"""The source of the message that the current task delivers."""


class ReturnTimes:
    """Staggers the delays of messages that go back to the broker, so that they do not all return together.

    Each combination of API key, template and sender is staggered separately, so that its messages do not wait
    for the backlog of another.
    """

    def __init__(self, clock: Callable[[], float] = monotonic) -> None:
        self._clock = clock
        self._reserved_until: LRUCache[str | None, float] = LRUCache(MAX_SOURCES)

    def reserve(self, interval: float) -> float:
        """Seconds for which to park a message, so that it returns `interval` after the previous one."""
        now = self._clock()
        source = current_source.get()
        reserved = self._reserved_until.get(source, now) - now
        wait = (reserved if 0 < reserved < MAX_PARK_SECONDS else 0) + interval
        self._reserved_until[source] = now + wait
        return wait


class ProviderBulkhead:
    """Limits a provider to `slots` concurrent sends, so that it cannot occupy a whole worker if it hangs.

    While the provider responds, further messages wait for a slot. While it is unresponsive, they are
    rejected. So other providers can use the worker's remaining capacity, long before the calls that hang have
    timed out.
    """

    def __init__(self, slots: int, clock: Callable[[], float] = monotonic) -> None:
        self.slots = slots
        self._free = slots
        self._clock = clock
        self._waiting: deque[asyncio.Future[None]] = deque()
        self._entered_at: deque[float] = deque(maxlen=slots)
        self._return_times = ReturnTimes(clock)
        self._calls = 0
        self._responded_at = 0.0
        self._response_times: deque[float] = deque(maxlen=RECENT_RESPONSES)

    @property
    def is_unresponsive(self) -> bool:
        """Whether the provider is not responding, and has no free slot."""
        return not self._free and self._seconds_until_unresponsive() <= 0

    async def enter(self, *, can_park: bool = False) -> bool:
        """Wait for a slot to call the provider; returns whether one was acquired. Release it with `leave`.

        The wait ends with False if the provider is unresponsive. If the message can wait in the broker
        instead (`can_park`), it also ends if the provider is merely slow.
        """
        if self._free:
            self._take_slot()
            return True
        waiter = asyncio.get_running_loop().create_future()
        self._waiting.append(waiter)
        longest = SLOW_SECONDS if can_park else inf
        try:
            while not waiter.done():
                max_wait = min(self._seconds_until_unresponsive(), longest - self._turnover_seconds())
                if max_wait <= 0:
                    break
                await asyncio.wait([waiter], timeout=max_wait)
        except asyncio.CancelledError:
            if waiter.done():
                self.leave()
            raise
        finally:
            has_slot = waiter.done()
            waiter.cancel()
        return has_slot

    def leave(self) -> None:
        """Release a slot."""
        self._free += 1
        while self._waiting and self._free:
            waiter = self._waiting.popleft()
            if not waiter.done():
                self._take_slot()
                waiter.set_result(None)

    def reserve_return_time(self, interval: float) -> float:
        """Seconds to delay a message in the broker, so that such messages return at the provider's pace.

        `interval` is the least time between two sends that the provider's rate limit allows.
        """
        return self._return_times.reserve(max(interval, self._turnover_seconds() / self.slots))

    def record_call_start(self) -> None:
        """Count a call to the provider as in flight."""
        if not self._calls:
            self._responded_at = self._clock()
        self._calls += 1

    def record_call_end(self) -> None:
        """Count a call as finished, with or without a response."""
        self._calls -= 1

    def record_response(self, response: ProviderResponse, seconds: float) -> None:
        """Record that the provider has responded, and its latency. Outages and timeouts do not count."""
        if isinstance(response, ProviderAccepted) or response.owner not in _NO_RESPONSE:
            self._responded_at = self._clock()
            self._response_times.append(seconds)

    def _take_slot(self) -> None:
        self._free -= 1
        self._entered_at.append(self._clock())

    def _turnover_seconds(self) -> float:
        """Estimate how long a message holds a slot, from the last admissions; 0 if a slot is free."""
        return 0.0 if self._free else self._clock() - self._entered_at[0]

    def _seconds_until_unresponsive(self) -> float:
        """Seconds until the provider counts as unresponsive, if no response arrives."""
        usual = max(UNRESPONSIVE_SECONDS, SLOWDOWN_FACTOR * max(self._response_times, default=0.0))
        return usual - (self._clock() - self._responded_at) if self._calls else usual


def create_bulkheads(providers: Collection[str], slots: int) -> dict[str, ProviderBulkhead]:
    """Create a concurrency limit for each provider. `slots` is the total that the providers share."""
    limit = slots if len(providers) == 1 else max(1, slots * 3 // 4)
    return {provider: ProviderBulkhead(limit) for provider in providers}
