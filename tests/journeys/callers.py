"""Callers that continue during an outage, and repeat each request until it is accepted."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import httpx

from support.stack import Stack

PAUSE_SECONDS = 0.2
"""Delay between two requests of a caller, to limit the load."""
AGAIN_SECONDS = 0.1
SLOWER = 10
"""How many times longer both delays are in the middle of an outage."""
EDGE_SECONDS = 5
"""The start and the end of an outage, which have the full load."""


class Callers:
    """Callers that send requests. They count accepted ones, unanswered ones, and rejected ones by status."""

    def __init__(self, world: Stack) -> None:
        self._world = world
        self._over = False
        self._slowness = 1
        self.taken: list[str] = []
        self.refusals: Counter[int] = Counter()
        self.unanswered = 0

    async def go_on(self) -> None:
        """Act as one of the callers until all are told to stop."""
        while not self._over:
            self.taken.append(await self._until_taken(self._world.request()))
            await asyncio.sleep(PAUSE_SECONDS * self._slowness)

    async def sit_out(self, seconds: float) -> None:
        """Wait for the length of an outage. In its middle, where requests fare alike, there are fewer."""
        await asyncio.sleep(EDGE_SECONDS)
        self._slowness = SLOWER
        await asyncio.sleep(seconds - 2 * EDGE_SECONDS)
        self._slowness = 1
        await asyncio.sleep(EDGE_SECONDS)

    def stop(self) -> None:
        """Let each caller finish its current request."""
        self._over = True

    async def _until_taken(self, body: dict[str, object]) -> str:
        while True:
            try:
                answer = await self._world.http.post(f"{self._world.gateway}/v1/notifications", json=body)
            except httpx.TransportError:  # the only gateway restarts
                self.unanswered += 1
                await asyncio.sleep(AGAIN_SECONDS)
                continue
            if answer.is_success:
                return str(answer.json()["id"])
            self.refusals[answer.status_code] += 1
            await asyncio.sleep(AGAIN_SECONDS * self._slowness)


@asynccontextmanager
async def calling(world: Stack, many: int) -> AsyncIterator[Callers]:
    """Run that many callers while the block runs."""
    callers = Callers(world)
    async with asyncio.TaskGroup() as tasks:
        for _ in range(many):
            tasks.create_task(callers.go_on())
        try:
            yield callers
        finally:
            callers.stop()
