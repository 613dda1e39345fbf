"""Processes and brokers are killed under load, and nothing is lost.

`tidings prove` kills every service and all their dependencies (tests/cli/test_prove.py).
"""

import asyncio
from functools import partial

import pytest

from journeys.devices import person_with, phone
from journeys.ledger_of_all import accept_many, counted, pushes
from support.polling import eventually
from support.rabbitmq import RabbitNode
from support.stack import Stack

pytestmark = pytest.mark.journey

MANY = 60
IN_FLIGHT = 50
BROKER_GONE_SECONDS = 5


async def test_push_service_killed_twice(real_world: Stack) -> None:
    """All notifications arrive. Only those in progress may do so twice."""
    user_id = await person_with(real_world, phone(), email="ada@example.com")
    accepting = asyncio.create_task(accept_many(real_world, MANY, channel="push", user_id=user_id))
    for arrived in (MANY // 4, MANY // 2):
        await eventually(partial(have_arrived, real_world, "push", arrived))
        real_world.kill("push")
        await eventually(lambda: real_world.is_up("push"))
    counts = await counted(real_world, await accepting, arrivals=pushes)
    assert counts.settled == {"sent": MANY}
    assert (counts.settled_twice, counts.missing) == (0, 0)
    assert counts.duplicates <= 2 * IN_FLIGHT


@pytest.mark.up
async def test_gateway_killed_under_load(world: Stack) -> None:
    """All notifications that it had accepted are delivered once and finish."""
    await world.faults({"provider": "smtp", "latency_s": 0.5})  # so that there is a middle
    ids = await accept_many(world, MANY)
    await eventually(partial(have_arrived, world, "email", 1))
    world.kill("gateway")
    await eventually(lambda: world.is_up("gateway"))
    counts = await counted(world, ids)
    assert counts.settled == {"sent": MANY}
    assert (counts.missing, counts.duplicates) == (0, 0)


async def test_rabbitmq_stopped_under_load(real_world: Stack, rabbit: RabbitNode) -> None:
    """All notifications are accepted, and delivered once it is back."""
    accepting = asyncio.create_task(accept_many(real_world, MANY))
    await eventually(partial(have_arrived, real_world, "email", 1))
    await asyncio.to_thread(rabbit.stop)
    ids = await accepting
    await asyncio.sleep(BROKER_GONE_SECONDS)  # the outage
    await asyncio.to_thread(rabbit.start)
    counts = await counted(real_world, ids)
    assert counts.settled == {"sent": MANY}
    assert counts.missing == 0


async def have_arrived(world: Stack, channel: str, count: int) -> bool:
    """Whether the simulator has received that many."""
    path = "inbox" if channel == "email" else "push"
    page = await world.http.get(f"{world.simulator}/api/{path}", params={"limit": 1})
    return int(page.json()["total"]) >= count
