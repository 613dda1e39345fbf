"""Faults of the receiving servers during a run, chosen at random from the seed."""

import asyncio
import random
from dataclasses import dataclass
from time import monotonic, time

from tidings.lab.prove.receiving import ReceivingEnd

EVERY_SECONDS = 20.0
"""Seconds for each fault. The run is divided into parts of this length."""
EMAILS_PER_SILENCE = 5_000
MIN_SILENCES = 2
"""For the first server of each channel."""
WORDS = {"stop": "away", "refuse": "refuses"}


@dataclass(frozen=True, slots=True)
class InjectedFault:
    """A fault: its kind, its servers, its start and its length.

    A server that stays silent once has no length.
    """

    what: str
    servers: tuple[str, ...]
    at: float
    seconds: float


class InjectedFaults:
    """Creates outages of one or all servers, temporary errors, and missing responses after a body.

    Of the messages without a response, every second one is stored. Sending it again then creates a duplicate,
    and not sending it again would lose the others.
    """

    def __init__(self, end: ReceivingEnd, *, notifications: int, seconds: float, seed: int) -> None:
        self.past: list[InjectedFault] = []
        self._end = end
        self._firsts = list({server.channel: server for server in reversed(end.servers)}.values())[::-1]
        self._seconds = seconds
        self._random = random.Random(f"{seed} mail servers")  # noqa: S311 - the seed repeats it
        self._silences = max(MIN_SILENCES, notifications // EMAILS_PER_SILENCE)

    @property
    def now(self) -> list[str]:
        """The servers that have a fault now."""
        ways = [one for one in self.past if one.at + one.seconds > time()]
        return [f"{name} {one.what}" for one in ways for name in one.servers]

    async def run(self) -> None:
        """Create all faults, and leave all servers working."""
        async with asyncio.TaskGroup() as kinds:
            kinds.create_task(self._create_outages())
            kinds.create_task(self._withhold_responses())

    async def _create_outages(self) -> None:
        count = max(3, round(self._seconds / EVERY_SECONDS))
        part = self._seconds / count
        started = monotonic()
        ways = [("stop", self._firsts[:1]), ("refuse", self._firsts), ("stop", self._end.servers)]
        for number in range(count):
            order, failing = ways[number % len(ways)]
            lasts = self._random.uniform(0.1, 0.25) * part
            begins = (number + self._random.uniform(0.1, 0.6)) * part
            await asyncio.sleep(started + begins - monotonic())
            names = tuple(server.name for server in failing)
            self.past.append(InjectedFault(WORDS[order], names, time(), lasts))
            for server in failing:
                self._end.order(server, order)
            await asyncio.sleep(lasts)
            for server in failing:
                self._end.order(server, "work")

    async def _withhold_responses(self) -> None:
        started = monotonic()
        moments = sorted(self._random.uniform(0.05, 0.9) * self._seconds for _ in range(self._silences))
        for number, moment in enumerate(moments):
            await asyncio.sleep(started + moment - monotonic())
            for server in self._firsts:
                self._end.order(server, "drop" if number % 2 else "keep")
            self.past.append(
                InjectedFault("silent", tuple(server.name for server in self._firsts), time(), 0.0)
            )
