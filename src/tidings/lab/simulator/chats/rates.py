"""Counts the messages of each destination, for the rate limits of its service."""

import time
from collections import Counter, deque
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

UNLIMITED: Final = "unlimited"
"""An address that contains this word has no rate limit."""

_MAX_DESTINATIONS: Final = 100_000


class RateLimit(NamedTuple):
    """At most so many messages in any period of so many seconds."""

    messages: int
    seconds: float


class ChatRates:
    """The times of each destination's latest messages, and how many of its messages were over a limit."""

    def __init__(self) -> None:
        self._times: dict[tuple[str, str], deque[float]] = {}
        self._throttled: Counter[tuple[str, str]] = Counter()

    def take(self, provider: str, address: str, limits: Sequence[RateLimit]) -> float:
        """Count a message and return 0. If it is over a limit, return the seconds until there is room."""
        if not limits or UNLIMITED in address:
            return 0
        key = (provider, address)
        moment = time.monotonic()
        times = self._times.pop(key, None) or deque(maxlen=max(limit.messages for limit in limits))
        self._times[key] = times
        if len(self._times) > _MAX_DESTINATIONS:
            idle = next(iter(self._times))
            del self._times[idle], self._throttled[idle]
        waits = [times[-count] + seconds - moment for count, seconds in limits if len(times) >= count]
        if wait := max([0, *waits]):
            self._throttled[key] += 1
        else:
            times.append(moment)
        return wait

    def throttled(self, fits: Callable[[str, str], bool]) -> int:
        """The number of messages that were over a limit, for the providers and addresses that fit."""
        return sum(count for key, count in self._throttled.items() if fits(*key))

    def clear(self) -> None:
        self._times.clear()
        self._throttled.clear()
