"""Lets all cells wait for the database with one query. A request for each would cost most of the CPU."""

import asyncio
from collections.abc import Awaitable, Callable

from support.timeouts import TIMEOUT


class SharedReading[Read]:
    """Calls `read` after each `pause`, as long as a cell waits."""

    def __init__(self, read: Callable[[], Awaitable[Read]], *, pause: float) -> None:
        self._read, self._pause = read, pause
        self._next: asyncio.Task[Read] | None = None

    async def wait_for(self, condition: Callable[[Read], object]) -> None:
        """Return as soon as the condition is true for a reading."""
        async with asyncio.timeout(TIMEOUT):
            while True:
                if self._next is None or self._next.done():
                    self._next = asyncio.create_task(self._read_after_pause())
                if condition(await asyncio.shield(self._next)):
                    return

    async def _read_after_pause(self) -> Read:
        await asyncio.sleep(self._pause)
        return await self._read()
