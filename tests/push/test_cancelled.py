"""Cancelled push notifications: all of a user's devices get them, or none."""

from collections.abc import AsyncIterator
from uuid import UUID, uuid4

import msgspec
import pytest
from redis.asyncio import Redis

from push.outside import end_of, misbehave, publish, pushes_to
from simulator.running import Simulator
from support.polling import eventually
from support.reports import Reports
from support.world import World
from tidings.contracts.codes import Status
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.kit.broker.port import Broker
from tidings.kit.redis.cache import open_redis
from tidings.push.app import open_app
from tidings.push.settings import PushSettings

pytestmark = pytest.mark.usefixtures("worker")


@pytest.fixture
async def worker(settings: PushSettings, simulator: Simulator) -> AsyncIterator[None]:
    """A separate push service for each test, with closed breakers. It still retries when the cancel comes."""
    del simulator  # without faults before the service starts
    stubborn = msgspec.structs.replace(settings, max_attempts=50)
    async with open_app(stubborn):
        yield


@pytest.fixture(scope="module")
async def redis(world: World) -> AsyncIterator[Redis]:
    """A client of the worker's Redis server."""
    async with open_redis(world.cache_url) as redis:
        yield redis


@pytest.fixture
async def devices(world: World, user_id: str, token: str) -> list[str]:
    """Two devices of one user."""
    other = f"device-{uuid4()}"
    await world.add_device(user_id, other)
    return [token, other]


async def is_cancelled(redis: Redis, notification_id: UUID) -> bool:
    """Whether the gateway's cancel succeeds. If Redis is too busy to respond, the call is repeated."""
    decisions: dict[UUID, bool] = {}
    while not decisions:
        decisions = await CancelLedger(redis).bar([notification_id])
    return decisions[notification_id]


async def test_cancelled_push_reaches_no_device(
    *, broker: Broker, reports: Reports, redis: Redis, simulator: Simulator, user_id: str, devices: list[str]
) -> None:
    """If the first attempt fails for both devices, and it is then cancelled, there is no retry."""
    await misbehave(simulator, {"status": 503})
    message = await publish(broker, user_id)
    await reports.next_of(message.notification_id)
    await eventually(lambda: is_cancelled(redis, message.notification_id))
    await misbehave(simulator)
    end = await end_of(reports, message)
    assert (end.status, end.target) == (Status.CANCELLED, None)
    assert [await pushes_to(simulator, device) for device in devices] == [[], []]


async def test_push_that_reached_one_device_cannot_be_cancelled(
    *, broker: Broker, reports: Reports, redis: Redis, simulator: Simulator, user_id: str, devices: list[str]
) -> None:
    """The other device, which had to wait, gets the notification, too."""
    await misbehave(simulator, {"status": 503, "match": devices[1]})
    message = await publish(broker, user_id)
    assert (await end_of(reports, message)).status is Status.SENT
    assert not await is_cancelled(redis, message.notification_id)
    await misbehave(simulator)
    await eventually(lambda: arrived(simulator, devices[1]))
    assert len(await pushes_to(simulator, devices[0])) == 1


async def arrived(simulator: Simulator, device: str) -> bool:
    """Whether the device has got a push."""
    return bool(await pushes_to(simulator, device))
