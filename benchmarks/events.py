"""The CPU time of events and digests: `.venv/bin/python benchmarks/events.py`.

An event for 100 followers takes turns with a batch of 100. Then two installations take turns in closing
digests, one of them beside a million events that wait for other people. The exit code is 1 if a goal is
missed.
"""

import argparse
import asyncio
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any
from uuid import uuid4

import aiohttp
import asyncpg
import uvloop
from end_to_end import PEOPLE, cpu_for_each, until_recorded
from engines import Cpu, Engines, running_engines
from gateway_rows import fill
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import RunningTidings, Tidings
from welcome_email import TEMPLATE_ID, variables_for

from support.commands import folder_for_homes
from support.polling import eventually
from tidings.gateway.sending.digests.rescheduling import PROPAGATION_TIME
from tidings.kit.telemetry.logs import configure_logging

FOLLOWERS, REQUESTS, EVENTS_IN_DIGEST, ROUNDS = 100, 20, 5, 8
MAX_SECONDS = 30.0
NOISE = 1.15
"""Two measurements of the same work can differ by this factor. Accepting an event gets no such margin."""
EMAIL = {"channel": "email", "template_id": TEMPLATE_ID, "variables": variables_for()}
TEXTS = {"comment": "{{ text }}", "comments": "{% for one in events %}{{ one.variables.text }}{% endfor %}"}
MAKE_DUE = """
update gateway.notifications set send_at = now(), dispatch_at = now()
where topic = 'all' and status = 'scheduled'
"""
FOLLOWED = "select followed_at >= noted_at + $1 from gateway.digest_periods where category = 'comments'"

Measure = Callable[[], Awaitable[float]]


@dataclass(frozen=True, slots=True)
class Installation:
    """A running installation. Its measurements are microseconds of CPU."""

    system: RunningTidings
    http: aiohttp.ClientSession
    database: asyncpg.Pool
    sink: Sink

    async def prepare(self) -> None:
        """Store a category with a digest, the followers of two topics, and an event that waits."""
        category = {"name": "Comments", "digest": {"template_id": "comments", "every": "1d"}}
        await self._call("/v1/categories/comments", category, "PUT")
        for name, text in TEXTS.items():
            content = {"en": {"email": {"subject": "Comments", "text": text}}}
            await self._call("/v1/templates", {"id": name, "category": "comments", "content": content})
        await self._call("/v1/topics/some/followers", {"add": self.system.people[: FOLLOWERS + 1]})
        await self._call("/v1/topics/all/followers", {"add": self.system.people})
        await self.comment(to="waiting@example.com")

    async def until_followed(self) -> None:
        """Wait until the gateway has stopped rescheduling events, as it does after a category has changed."""

        async def followed() -> bool:
            return bool(await self.database.fetchval(FOLLOWED, PROPAGATION_TIME))

        await eventually(followed)

    async def comment(self, **recipients: object) -> None:
        """Send an event that waits for a digest."""
        event = {"channel": "email", "template_id": "comment", "variables": {"text": "Looks good to me"}}
        await self._call("/v1/notifications", {"request_id": str(uuid4()), **event, **recipients})

    async def send(self, *, batch: bool, later: bool) -> float:
        """The cost of a notification in all processes. With `later`, only its acceptance counts."""
        actor, *people = self.system.people[: FOLLOWERS + 1]
        fields = EMAIL | ({"send_at": (datetime.now(UTC) + timedelta(days=1)).isoformat()} if later else {})
        since, before = self._begin()
        for _ in range(REQUESTS):
            key = str(uuid4())
            if batch:
                items = [{"request_id": f"{key}-{one}", "user_id": one} for one in people]
                sent = await self._call(
                    "/v1/notifications/batch", {"defaults": fields, "notifications": items}
                )
            else:
                event = {
                    "request_id": key,
                    "topic": "some",
                    "to": {"followers": True},
                    "actor": actor,
                    **fields,
                }
                sent = await self._call("/v1/notifications", event)
            if sent["accepted" if batch else "recipients"] != FOLLOWERS:
                raise ValueError(f"The response was {sent}")
        await self._until_sent(0 if later else REQUESTS * FOLLOWERS, since)
        return sum(cpu_for_each(before, self.system.cpu(), REQUESTS * FOLLOWERS).values())

    async def close_digests(self) -> float:
        """The cost of a digest in the gateway and in PostgreSQL, from its due time until it is sent."""
        for _ in range(EVENTS_IN_DIGEST):
            await self.comment(topic="all", to={"followers": True})
        async with self.database.acquire() as connection, connection.transaction():
            await connection.execute(MAKE_DUE)
            since, before = self._begin()
        await self._until_sent(PEOPLE, since)
        used = cpu_for_each(before, self.system.cpu(), PEOPLE)
        return used["gateway"] + used["PostgreSQL"]

    def _begin(self) -> tuple[datetime, Cpu]:
        self.sink.reset()
        return datetime.now(UTC), self.system.cpu()

    async def _until_sent(self, emails: int, since: datetime) -> None:
        async with asyncio.timeout(MAX_SECONDS):
            await until_recorded(self.system, self.sink, emails, since)

    async def _call(self, path: str, body: object, method: str = "POST") -> dict[str, Any]:
        async with self.http.request(method, path, json=body) as response:
            if not response.ok:
                raise ValueError(f"The response to {path} was {await response.text()}")
            return await response.json()


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure the CPU time of events and digests.")
    parser.add_argument("--waiting", type=int, default=1_000_000, help="events that wait for other people")
    waiting = parser.parse_args().waiting
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        ratios = uvloop.run(_measure(waiting, engines, sink, folder))
    sys.exit(ratios[0] > 1 or max(ratios) > NOISE)


async def _measure(waiting: int, engines: Engines, sink: Sink, folder: Path) -> list[float]:
    other = await engines.for_second_installation()
    full, empty = Tidings(engines, sink, folder / "full"), Tidings(other, sink, folder / "empty")
    print_head("CPU for each", "µs", "Compared with", "µs", "Ratio")
    async with _running(full, engines, sink, rabbitmq=True) as one:
        await one.prepare()
        # Until PostgreSQL has its first statistics, it reads a small table of users once for each follower.
        await engines.finish_upkeep()
        ratios = [
            await _compare(
                (f"notification of an event for {FOLLOWERS} followers, {until}", f"a batch of {FOLLOWERS}"),
                *(partial(one.send, batch=batch, later=later) for batch in (False, True)),
            )
            for until, later in (("accepted", True), ("sent", False))
        ]
        await one.comment(to="waiting@example.com")
        await one.until_followed()
    await fill(engines.database, rows=waiting, first=0, held=True)
    async with _running(full, engines, sink) as beside, _running(empty, other, sink) as alone:
        await alone.prepare()
        await alone.until_followed()
        names = (f"digest of {EVENTS_IN_DIGEST} events, while {waiting:,} others wait", "none waiting")
        return [*ratios, await _compare(names, beside.close_digests, alone.close_digests)]


async def _compare(names: tuple[str, str], ours: Measure, other: Measure) -> float:
    """Print the medians of rounds in which the two take turns, after one to warm up; returns their ratio."""
    results: dict[Measure, list[float]] = {ours: [], other: []}
    for number in range(1 + ROUNDS):
        # Whichever comes first also pays for caches that have expired.
        for measure in (ours, other) if number % 2 else (other, ours):
            results[measure].append(await measure())
    first, second = (median(one[1:]) for one in results.values())
    print_row(names[0], f"{first:,.0f}", names[1], f"{second:,.0f}", f"{first / second:.2f}")
    return first / second


@asynccontextmanager
async def _running(
    tidings: Tidings, engines: Engines, sink: Sink, *, rabbitmq: bool = False
) -> AsyncIterator[Installation]:
    async with (
        tidings.running(rabbitmq=rabbitmq) as system,
        aiohttp.ClientSession(system.urls[0], headers={"Authorization": f"Bearer {system.key}"}) as http,
        asyncpg.create_pool(engines.database, min_size=1, max_size=1) as database,
    ):
        yield Installation(system, http, database, sink)


if __name__ == "__main__":
    main()
