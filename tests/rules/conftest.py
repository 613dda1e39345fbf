"""One running system for all rules.

Each test runs its rule on each channel, and for each way to send a notification. If you add a way to send
notifications, list it in `ways.py`. If you add a place that shows them, list it in `readers.py`. Add a new
client or protocol to `open_entry_points` in `entry_points/senders.py`.
"""

from collections.abc import AsyncIterator, Iterator
from urllib.parse import urlsplit

import aiohttp
import asyncpg
import pytest

from rules.relays import relays
from rules.system import System
from simulator.receiver import listening
from support.collector import Collector, collecting_spans
from support.stack import default_stack


@pytest.fixture(scope="session")
def traces() -> Iterator[Collector]:
    """Collects the spans of requests with a `traceparent`."""
    with collecting_spans() as collector:
        yield collector


@pytest.fixture(scope="session", params=["@rules"])
async def system(traces: Collector) -> AsyncIterator[System]:
    """The system of `make up`, with callbacks to the tests. Rules pause its workers and read its logs."""
    async with (
        listening() as callbacks,
        default_stack(
            OTEL_BSP_SCHEDULE_DELAY="500",
            OTEL_EXPORTER_OTLP_ENDPOINT=traces.url,
            OTEL_TRACES_SAMPLER="parentbased_always_off",
            TIDINGS_CALLBACK_HOSTS=urlsplit(callbacks.url).netloc,
            TIDINGS_ERASURE_SECONDS="1",
            TIDINGS_GATEWAY_POOL_SIZE="3",  # each connection plans all statements again
            TIDINGS_LIMIT_EVENT_STREAMS="100",
        ) as stack,
        aiohttp.ClientSession(
            cookie_jar=aiohttp.CookieJar(unsafe=True), connector=aiohttp.TCPConnector(limit=16)
        ) as http,
        asyncpg.create_pool(stack.ready["database"], min_size=1, max_size=2) as database,
    ):
        system = System(stack, http, database, callbacks, traces)
        await system.stock()
        async with relays(system):
            yield system
