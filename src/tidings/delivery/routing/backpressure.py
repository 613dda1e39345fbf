"""Holds messages back while no provider of the channel can be tried, before any work, attempt or claim.

The broker gives a worker only a limited number of messages. So the rest of the queue waits there, in order.
"""

from collections import Counter
from enum import Enum, auto
from math import inf
from time import monotonic
from typing import Any

from prometheus_client import Gauge

from tidings.contracts.allowances import RANKED
from tidings.contracts.codes import Channel, Priority
from tidings.delivery.routing.routes import Routes

WAITING = Gauge("tidings_gate_waiting", "Messages that wait because no provider is available", ["channel"])


class GateResult(Enum):
    """The result of waiting in `Backpressure.enter` for a provider to become available."""

    OPEN = auto()
    """Continue."""
    PROBING = auto()
    """Continue, with one of the few messages that may pass while a provider is probed. Then call `leave`."""
    HELD = auto()
    """After the time limit, still no provider can be tried."""
    STOPPING = auto()
    """The worker is stopping; the messages were not touched."""


class Backpressure:
    """A gate that holds messages back while the providers are paused.

    All messages pass while a provider works, a few while one is probed, and none while all are paused.
    The highest priority passes first, and never waits for lower ones that have passed.
    """

    def __init__(self, channel: Channel, routes: Routes[Any, Any]) -> None:
        self._routes = routes
        self._waiting = WAITING.labels(channel)
        self._probing: Counter[Priority] = Counter()
        self._callers: Counter[Priority] = Counter()
        self.is_stopping = False

    def is_open(self, priority: Priority) -> bool:
        """Whether all messages of a priority may pass, so that `enter` is not needed."""
        return self._routes.capacity(priority) == inf

    async def enter(self, priority: Priority, timeout: float, messages: int = 1) -> GateResult:
        """Wait for at most `timeout` seconds until a provider can be tried.

        Meanwhile, `messages` is added to the gauge of waiting messages.
        """
        result = self._try_enter(priority)
        if result is not None:
            return result
        self._waiting.inc(messages)
        self._callers[priority] += 1
        try:
            return await self._wait_for_provider(priority, timeout)
        finally:
            self._waiting.dec(messages)
            self._callers[priority] -= 1
            if any(self._callers[lower] for lower in RANKED[RANKED.index(priority) + 1 :]):
                self._routes.wake()

    def leave(self, priority: Priority) -> None:
        """Report that a trial message to a recovering provider has finished, so that another may pass.

        Call this once for each time that `enter` has returned `PROBING`.
        """
        self._probing[priority] -= 1
        self._routes.wake()

    async def stop(self) -> None:
        """Turn away all messages that wait, and all later ones that would have to wait."""
        self.is_stopping = True
        self._routes.wake()

    async def _wait_for_provider(self, priority: Priority, timeout: float) -> GateResult:
        until = monotonic() + timeout
        while (remaining := until - monotonic()) > 0:
            # Read this before the state. Otherwise a pause could end between the two, and the wait would
            # miss it.
            next_pause_end = self._routes.next_pause_end()
            result = self._try_enter(priority)
            if result is not None:
                return result
            await self._routes.wait_for_change(min(remaining, next_pause_end))
        return self._try_enter(priority) or GateResult.HELD

    def _try_enter(self, priority: Priority) -> GateResult | None:
        """Pass the gate without waiting; None if the caller has to wait."""
        if self.is_open(priority):
            return GateResult.OPEN
        if self.is_stopping:
            return GateResult.STOPPING
        higher = RANKED[: RANKED.index(priority)]
        if not self._has_slot(priority) or any(self._callers[one] and self._has_slot(one) for one in higher):
            return None
        self._probing[priority] += 1
        return GateResult.PROBING

    def _has_slot(self, priority: Priority) -> bool:
        """Whether this priority and the higher ones leave a slot for another probe."""
        probing = sum(self._probing[one] for one in RANKED[: RANKED.index(priority) + 1])
        return probing < self._routes.capacity(priority)
