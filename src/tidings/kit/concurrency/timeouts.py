"""Time limits."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress

STEPS = 4


class SteadyTimer:
    """A timer that discounts stalls of the event loop. Unless cancelled, it calls `expire` when it ends.

    The time is measured in steps. If our process was busy during a step, it counts only once, so that a
    response that has arrived meanwhile is read.
    """

    def __init__(self, seconds: float, expire: Callable[[], object]) -> None:
        self._step = seconds / STEPS
        self._expire = expire
        self._count_down(STEPS)

    def cancel(self) -> None:
        self._next.cancel()

    def _count_down(self, left: int) -> None:
        """Schedule the next of the remaining steps, or expire if none is left."""
        if left:
            self._next = asyncio.get_running_loop().call_later(self._step, self._count_down, left - 1)
        else:
            self._expire()


@asynccontextmanager
async def steady_timeout(seconds: float) -> AsyncIterator[asyncio.Timeout]:
    """Like `asyncio.timeout`, but time in which our own event loop was blocked hardly counts."""
    async with asyncio.timeout(None) as timeout:
        timer = SteadyTimer(seconds, lambda: timeout.reschedule(0))
        try:
            yield timeout
        finally:
            timer.cancel()


async def is_set_within(event: asyncio.Event, seconds: float) -> bool:
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()
    return event.is_set()
