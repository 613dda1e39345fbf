"""The speed of the outbox: `.venv/bin/python benchmarks/outbox.py`.

It measures the time from a commit to the 202, and lets rows take turns with batches over HTTP. The exit code
is 1 if a goal is missed.
"""

import argparse
import asyncio
import random
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from statistics import median, quantiles
from time import perf_counter
from typing import Any
from uuid import uuid4

import aiohttp
import asyncpg
import msgspec
import uvloop
from end_to_end import until_recorded
from engines import Engines, running_engines
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import RunningTidings, Tidings
from welcome_email import TEMPLATE_ID, variables_for

from support.commands import folder_for_homes, start_command
from support.ports import free_port
from support.postgres import PostgresNode
from tidings.contracts.batches import MAX_ITEMS
from tidings.kit.telemetry.logs import configure_logging
from tidings.outbox.table import table_sql

COMMITS, ROWS, ROUNDS = 50, 2 * MAX_ITEMS, 3
MAX_MILLISECONDS, MIN_RATIO = 100, 0.5
MAX_SECONDS = 60.0
FUTURE, PASSED = 1_000_000, 100_000
CASES = {
    "empty": "empty",
    "future": f"{FUTURE:,} rows not yet due",
    "transaction": f"the same, and a transaction that has been open for {PASSED:,} rows",
}
INSERT = "insert into tidings_outbox (request) select unnest($1::text[])::jsonb returning id"
ACCEPTED = "select count(notification_id) = count(*) from tidings_outbox where id = any($1)"
FINISHED = "select count(finished_at) = count(*) from tidings_outbox where id = any($1)"
FILL = f"""
insert into tidings_outbox (request, send_at)
select '{{"to": "ada@example.com", "template_id": "reminder"}}', now() + make_interval(secs => 86400 + number)
from generate_series(1, {FUTURE}) as number
"""  # noqa: S608 - a constant
# These rows leave the same old versions behind as rows that the relay has sent.
PASS = f"""
insert into tidings_outbox (request) select '{{}}' from generate_series(1, {PASSED});
update tidings_outbox set status = 'sending', check_at = now()
where status = 'waiting' and check_at is null and send_at = now();
update tidings_outbox set status = 'accepted' where status = 'sending' and check_at = now();
update tidings_outbox set status = 'sent', finished_at = now(), check_at = now() + interval '1 day'
where status = 'accepted' and check_at = now();
"""  # noqa: S608 - a constant


@dataclass(frozen=True, slots=True)
class Application:
    """An application that can send in both ways. Its rates are notifications a second."""

    system: RunningTidings
    http: aiohttp.ClientSession
    database: asyncpg.Connection
    sink: Sink

    def request(self, number: int) -> dict[str, Any]:
        """The request for a short email."""
        person = self.system.people[number % len(self.system.people)]
        variables = variables_for(number)
        return {"channel": "email", "user_id": person, "template_id": TEMPLATE_ID, "variables": variables}

    async def delays(self) -> list[float]:
        """Milliseconds from single commits until the relay has written the 202 into their rows."""
        found, ids = [], []
        for _ in range(COMMITS):
            await asyncio.sleep(random.uniform(0, 0.15))  # noqa: S311 - any time between two polls
            ids, began = await self._insert(1), perf_counter()
            await self._until(ACCEPTED, ids, every=0.002)
            found.append((perf_counter() - began) * 1000)
        await self._until(FINISHED, ids)
        return found

    async def through_outbox(self) -> float:
        """The rate from the start of the insert until each row has its notification."""
        since, began = self._begin()
        ids = await self._insert(ROWS)
        await self._until(ACCEPTED, ids)
        rate = ROWS / (perf_counter() - began)
        await self._until_sent(since)
        await self._until(FINISHED, ids, every=0.2)
        return rate

    async def through_batches(self) -> float:
        """The rate of the largest batches, all at the same time."""
        since, began = self._begin()
        await asyncio.gather(*(self._send_batch() for _ in range(ROWS // MAX_ITEMS)))
        rate = ROWS / (perf_counter() - began)
        await self._until_sent(since)
        return rate

    async def _send_batch(self) -> None:
        items = [{"request_id": str(uuid4()), **self.request(number)} for number in range(MAX_ITEMS)]
        async with self.http.post("/v1/notifications/batch", json={"notifications": items}) as response:
            if (await response.json()).get("accepted") != MAX_ITEMS:
                raise ValueError(f"The response was {(await response.text())[:1000]}")

    async def _insert(self, rows: int) -> list[object]:
        requests = [msgspec.json.encode(self.request(number)).decode() for number in range(rows)]
        return [row["id"] for row in await self.database.fetch(INSERT, requests)]

    async def _until(self, condition: str, ids: list[object], *, every: float = 0.02) -> None:
        async with asyncio.timeout(MAX_SECONDS):
            # Asking for one row at a time takes little CPU time away from the relay.
            for some in (ids[-1:], ids) if len(ids) > 1 else (ids,):
                while not await self.database.fetchval(condition, some):  # noqa: ASYNC110 - another process writes
                    await asyncio.sleep(every)

    def _begin(self) -> tuple[datetime, float]:
        self.sink.reset()
        return datetime.now(UTC), perf_counter()

    async def _until_sent(self, since: datetime) -> None:
        async with asyncio.timeout(MAX_SECONDS):
            await until_recorded(self.system, self.sink, ROWS, since)


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure the delay and the rate of the outbox.")
    parser.add_argument("--case", choices=list(CASES), help="measure only with this table")
    chosen = parser.parse_args().case
    configure_logging("benchmark", level="WARNING")
    print_head("Table", "Median", "90th percentile", "Rows a second", "In batches", "Ratio")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        reached = uvloop.run(_measure([chosen] if chosen else list(CASES), engines, sink, folder))
    sys.exit(not all(reached))


async def _measure(cases: list[str], engines: Engines, sink: Sink, folder: Path) -> list[bool]:
    reached = []
    async with (
        Tidings(engines, sink, folder / "tidings").running() as system,
        aiohttp.ClientSession(system.urls[0], headers={"Authorization": f"Bearer {system.key}"}) as http,
    ):
        for case in cases:
            async with _outbox(case, system, folder / case) as database:
                reached.append(await _compare(case, Application(system, http, database, sink)))
    return reached


async def _compare(case: str, application: Application) -> bool:
    """Print the medians of rounds in which the two ways take turns; returns whether the goals are reached."""
    ways = (application.through_outbox, application.through_batches)
    await application.through_outbox()  # to warm up
    delays = await application.delays()
    rates: dict[Callable[[], Awaitable[float]], list[float]] = {way: [] for way in ways}
    for number in range(ROUNDS):
        for way in reversed(ways) if number % 2 else ways:
            rates[way].append(await way())
    rows, batches = map(median, rates.values())
    times = (f"{one:,.0f} ms" for one in (median(delays), quantiles(delays, n=10)[-1]))
    print_row(CASES[case], *times, f"{rows:,.0f}", f"{batches:,.0f}", f"{rows / batches:.2f}")
    is_prompt = median(delays) < MAX_MILLISECONDS or case == "transaction"  # old row versions slow each poll
    return is_prompt and rows / batches >= MIN_RATIO


@asynccontextmanager
async def _outbox(case: str, system: RunningTidings, folder: Path) -> AsyncIterator[asyncpg.Connection]:
    """The application's own server with the table of a case, and a relay."""
    async with AsyncExitStack() as to_end:
        server = PostgresNode(durable=True)
        to_end.callback(server.remove)
        server.start()
        database, old = [await asyncpg.connect(server.admin_dsn) for _ in range(2)]
        to_end.callback(database.terminate)
        to_end.callback(old.terminate)
        await database.execute(table_sql())
        await database.execute("set enable_seqscan = off")
        if case != "empty":  # building the index afterwards is much faster
            await database.execute("alter table tidings_outbox drop constraint tidings_outbox_pkey")
            await database.execute(FILL)
            await database.execute("alter table tidings_outbox add primary key (id)")
        if case == "transaction":
            await old.execute("begin; select pg_current_xact_id()")
            await database.execute(PASS)
        await database.execute("vacuum analyze")
        await database.execute("checkpoint")
        settings = {
            "TIDINGS_OUTBOX_DATABASE_URL": server.admin_dsn,
            "TIDINGS_OUTBOX_API_KEY": system.key,
            "TIDINGS_OUTBOX_GATEWAY_URL": system.urls[0],
            "TIDINGS_OUTBOX_PORT": str(free_port()),
        }
        relay = await start_command(folder, "run", "outbox", env=settings)
        to_end.push_async_callback(relay.wait)
        to_end.callback(relay.kill)
        yield database


if __name__ == "__main__":
    main()
