"""Outages of PostgreSQL, RabbitMQ and Redis for a minute."""

import asyncio

import pytest

from journeys.callers import calling
from journeys.ledger_of_all import counted
from support.polling import eventually
from support.stack import Stack

pytestmark = [pytest.mark.journey, pytest.mark.long]

GONE_SECONDS = 60
CALLERS = 20
BEFORE = 200


@pytest.mark.parametrize("engine", ["postgres_node", "rabbit", "cache"])
async def test_outage_for_a_minute(real_world: Stack, engine: str, request: pytest.FixtureRequest) -> None:
    """Callers only notice an outage of PostgreSQL, as a 503. All accepted notifications arrive."""
    node = request.getfixturevalue(engine)
    async with calling(real_world, CALLERS) as calls:
        await eventually(lambda: len(calls.taken) >= BEFORE)
        await asyncio.to_thread(node.stop)
        await calls.sit_out(GONE_SECONDS)
        await asyncio.to_thread(node.start)
        enough = len(calls.taken) + BEFORE
        await eventually(lambda: len(calls.taken) >= enough)
    assert calls.refusals.keys() == ({503} if engine == "postgres_node" else set())
    counts = await counted(real_world, calls.taken)
    assert counts.settled == {"sent": len(calls.taken)}
    assert (counts.settled_twice, counts.missing) == (0, 0)
