"""The needs of a steady stream of requests: `.venv/bin/python benchmarks/sizing.py`.

Requests arrive evenly, as an application makes them, at the peaks of 1 and 10 million notifications a day.
At low rates they share few round trips, so each costs more CPU than in comparison.py. Each rate is measured
without callbacks, and with one for each notification to an endpoint that takes 50 ms.
"""

import argparse
import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import cycle
from time import perf_counter

import aiohttp
import asyncpg
import uvloop
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from end_to_end import CUSTOMERS, MAX_SECONDS
from engines import Engines, running_engines
from paced import even_moments, send_at
from redis.asyncio import Redis
from sink import Sink, running_sink
from tables import print_head, print_row
from tidings_running import Tidings

from support.commands import folder_for_homes
from tidings.kit.redis.cache import open_redis
from tidings.kit.telemetry.logs import configure_logging

WARM_UP = 500
ENDPOINT_SECONDS = 0.05
SERVERS = ("PostgreSQL", "Valkey", "RabbitMQ")
_WRITTEN = """
select (pg_current_wal_lsn() - '0/0')::bigint, sum(pg_total_relation_size(relid))::bigint
from pg_stat_user_tables
"""


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(description="Measure cores, WAL, disk and memory at steady rates.")
    parser.add_argument("--rates", type=int, nargs="+", default=[35, 350], help="notifications a second")
    parser.add_argument("--seconds", type=int, default=20, help="of each measurement")
    asked = parser.parse_args()
    configure_logging("benchmark", level="WARNING")
    with running_sink() as sink, running_engines() as engines, folder_for_homes() as folder:
        tidings = Tidings(engines, sink, folder / "home", users=CUSTOMERS)
        uvloop.run(_measure(tidings, engines, sink, asked.rates, asked.seconds))


async def _measure(tidings: Tidings, engines: Engines, sink: Sink, rates: list[int], seconds: int) -> None:
    customers = cycle(range(CUSTOMERS))
    async with (
        open_redis(engines.cache) as redis,
        _endpoint() as (host, events),
        tidings.running(sink.settings | {"TIDINGS_GATEWAY_CALLBACK_HOSTS": host}) as system,
        asyncpg.create_pool(engines.database, min_size=1, max_size=1) as database,
        aiohttp.ClientSession(
            system.urls[0], headers={"Authorization": f"Bearer {system.key}"}, raise_for_status=True
        ) as http,
    ):
        await redis.config_set("hash-max-listpack-value", "512")  # as the manual advises
        await send_at([number / max(rates) for number in range(WARM_UP)], system, sink, customers)
        print_head("A second", "Callbacks", "Cores: Tidings", *SERVERS, "WAL for each", "Stored for each")
        for with_callbacks in (False, True):
            if with_callbacks:
                endpoint = {"url": f"http://{host}/", "events": ["notification.sent"]}
                (await http.put("/v1/callback-endpoints/named/sizing", json=endpoint)).release()
            for rate in rates:
                count = rate * seconds
                events.clear()
                written, before, began = await database.fetchrow(_WRITTEN), system.cpu(), perf_counter()
                async with asyncio.timeout(seconds + MAX_SECONDS):
                    await send_at(even_moments(rate, seconds), system, sink, customers)
                    while with_callbacks and len(events) < count:  # noqa: ASYNC110 - a benchmark may poll
                        await asyncio.sleep(0.01)
                used = {name: (cpu - before[name]) / seconds for name, cpu in system.cpu().items()}
                if perf_counter() - began > 1.1 * seconds + 1:
                    raise SystemExit(f"This machine cannot keep up with {rate:,} a second")
                cores = [used.pop(name) for name in SERVERS]
                sizes = zip(await database.fetchrow(_WRITTEN), written, strict=True)
                print_row(
                    f"{rate:,}",
                    "yes" if with_callbacks else "no",
                    *(f"{one:.2f}" for one in (sum(used.values()), *cores)),
                    *(f"{(after - first) / count / 1000:.1f} KB" for after, first in sizes),
                )
        await _show_keys(redis)


@asynccontextmanager
async def _endpoint() -> AsyncIterator[tuple[str, set[str]]]:
    """An endpoint for callbacks: its host with the port, and the ids of its events."""
    events: set[str] = set()

    async def respond(request: web.BaseRequest) -> web.Response:
        await request.read()
        await asyncio.sleep(ENDPOINT_SECONDS)
        events.add(request.headers["webhook-id"])
        return web.Response(status=204)

    async with RawTestServer(respond) as server:
        yield f"127.0.0.1:{server.port}", events


async def _show_keys(redis: Redis) -> None:
    """Print the mean size of each kind of key that there are many of."""
    counts, sizes = Counter[str](), Counter[str]()
    async for key in redis.scan_iter(count=1_000):
        kind = ":".join(key.decode().split(":")[:-1][:2])
        counts[kind] += 1
        sizes[kind] += await redis.memory_usage(key) or 0
    print_head("Keys in Redis", "Bytes for each")
    for kind, count in counts.most_common(3):
        print_row(f"`{kind}:…`", f"{sizes[kind] // count}")


if __name__ == "__main__":
    main()
