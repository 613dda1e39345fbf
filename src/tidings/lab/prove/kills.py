"""Kills every component several times, at random times from the seed."""

import asyncio
import random
from collections.abc import Coroutine, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from time import monotonic, time

from tidings.cli.up.stack import Stack

AT_WORK_SECONDS = 1.0
"""Minimum time between a restart and the next kill, so that there is something to lose."""


@dataclass(slots=True)
class Kill:
    """A process that was ended by SIGKILL. `seconds`: time until it worked again; None while it does not."""

    component: str
    at: float
    seconds: float | None = None


class ProcessKiller:
    """Kills each of the `components` that many times, over that many `seconds`.

    The kills are independent of each other, so a worker may die while the broker is down. Only the servers of
    a replicated Valkey take turns, because a failover needs the others.
    """

    def __init__(
        self, stack: Stack, components: Sequence[str], *, times: int, seconds: float, seed: int
    ) -> None:
        self.kills: list[Kill] = []
        self._stack = stack
        self._valkeys = asyncio.Lock()
        self._moments = {
            component: sorted(draw.uniform(0.05, 0.95) * seconds for _ in range(times))
            for component in components
            for draw in [random.Random(f"{seed} {component}")]  # noqa: S311 - the seed repeats it
        }

    @property
    def planned(self) -> int:
        return sum(map(len, self._moments.values()))

    @property
    def down(self) -> list[str]:
        """The components that are down now."""
        return [kill.component for kill in self.kills if kill.seconds is None]

    async def run(self) -> None:
        """Carry out all kills; returns once everything works again."""
        async with asyncio.TaskGroup() as components:
            started = monotonic()
            for component, moments in self._moments.items():
                components.create_task(self._kill_at_moments(component, moments, started))

    async def _kill_at_moments(self, component: str, moments: Sequence[float], started: float) -> None:
        for moment in moments:
            await asyncio.sleep(started + moment - AT_WORK_SECONDS - monotonic())
            async with self._valkeys if component.startswith("valkey") else nullcontext():
                await asyncio.sleep(AT_WORK_SECONDS)
                await self.kill(component)

    def kill(self, component: str) -> Coroutine[None, None, None]:
        """Kill a component immediately. Await the result to wait until it works again."""
        pid = self._stack.kill(component)
        kill = Kill(component, time())
        self.kills.append(kill)
        return self._measure_recovery(kill, pid)

    async def _measure_recovery(self, kill: Kill, pid: int | None) -> None:
        await self._stack.until_replaced(kill.component, pid)
        kill.seconds = time() - kill.at
