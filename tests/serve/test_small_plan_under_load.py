"""Within the limits of a small plan, `tidings serve` loses nothing in deploys, kills and disconnections."""

import asyncio
import os
import signal
from collections import Counter
from contextlib import asynccontextmanager
from urllib.parse import urlsplit

import pytest
from redis.asyncio import Redis

from journeys.callers import calling
from journeys.ledger_of_all import counted, emails
from serve.test_small_plan import warnings_in
from support.commands import output_of
from support.hosted import REDIS_CLIENTS, served_stack
from support.polling import eventually
from tidings.contracts.stored_details import SENT_AGAIN
from tidings.kit.postgres.urls import connected

pytestmark = pytest.mark.long

ROUNDS = 5
CALLERS = 10
REQUESTS_OF_ROUND = 150
SAMPLE_SECONDS = 0.05
CONNECTIONS = "select count(*) from pg_stat_activity where usename = $1"
REFUSED = "select count(*) from regexp_matches(pg_read_file('log'), 'too many connections', 'g')"


@pytest.fixture
async def stack():
    """A `tidings serve` that sends all emails to one user. Its mail server is slow, so some are in flight."""
    async with served_stack(TIDINGS_GATEWAY_LIMIT_RECIPIENT_PER_HOUR="0") as stack, reporting_use(stack):
        await stack.faults({"provider": "smtp", "latency_s": 0.05})
        yield stack


@asynccontextmanager
async def reporting_use(stack):
    """Print the use of both servers and the warnings of all copies, for `pytest -s` and beside a failure."""
    use = Counter()
    is_over = False

    async def sample():
        while not is_over:
            use["connections"] = max(
                use["connections"], await database.fetchval(CONNECTIONS, stack.plan.role)
            )
            use["clients"] = max(use["clients"], (await redis.info("clients"))["connected_clients"] - 1)
            await asyncio.sleep(SAMPLE_SECONDS)

    async with (
        connected(stack.ready["database"]) as database,
        Redis(port=urlsplit(stack.variables["REDIS_URL"]).port, host="127.0.0.1") as redis,
    ):
        await redis.config_set("maxclients", REDIS_CLIENTS + 1)  # for this client
        sampling = asyncio.create_task(sample())
        try:
            yield
        finally:
            is_over = True
            await sampling
        use["refused connections"] = await database.fetchval(REFUSED)
        use["refused clients"] = (await redis.info("stats"))["rejected_connections"]
    log = "".join(map(output_of, stack.home.parent.glob("serve*")))
    print(dict(use), warnings_in(log))  # noqa: T201 - for `pytest -s`


async def wait_for_more_requests(calls):
    enough = len(calls.taken) + REQUESTS_OF_ROUND
    await eventually(lambda: len(calls.taken) >= enough)


async def assert_nothing_lost(stack, calls):
    """Assert that each accepted email has arrived. Returns the ids of those that arrived more than once."""
    print("responses with an error:", dict(calls.refusals))  # noqa: T201 - for `pytest -s`
    counts = await counted(stack, calls.taken)
    assert counts.settled == {"sent": len(calls.taken)}
    assert counts.missing == 0
    arrivals = {notification_id: count for (notification_id, _), count in (await emails(stack)).items()}
    assert arrivals.keys() == set(calls.taken), "a repeated request has created a second notification"
    return [notification_id for notification_id, count in arrivals.items() if count > 1]


async def test_deploys(stack):
    """The old copy stops when the new one is ready. No request fails, and each email arrives once."""
    async with calling(stack, CALLERS) as calls:
        for _ in range(ROUNDS):
            await wait_for_more_requests(calls)
            async with stack.next_copy() as earlier:
                assert await earlier.end(signal.SIGTERM) == 0
        await wait_for_more_requests(calls)
    assert await assert_nothing_lost(stack, calls) == []
    assert (calls.refusals, calls.unanswered) == ({}, 0)


async def test_kills(stack):
    """Each accepted email arrives. If one arrives twice, its timeline says so."""
    async with calling(stack, CALLERS) as calls:
        for _ in range(ROUNDS):
            await wait_for_more_requests(calls)
            os.kill(stack.pid, signal.SIGKILL)
            async with stack.next_copy() as earlier:
                assert earlier.ended()
        await wait_for_more_requests(calls)
    for notification_id in await assert_nothing_lost(stack, calls):
        timeline = (await stack.notification(notification_id))["timeline"]
        assert any(SENT_AGAIN in (step["detail"] or "") for step in timeline), timeline


async def test_lost_connections(stack):
    """The process loses all its connections to PostgreSQL. Each accepted email arrives once."""
    async with calling(stack, CALLERS) as calls:
        for _ in range(ROUNDS):
            await wait_for_more_requests(calls)
            assert await stack.plan.end_connections()
        await wait_for_more_requests(calls)
    assert await assert_nothing_lost(stack, calls) == []
