"""Each device of a user has its own wait and its own attempts."""

from uuid import uuid4

from push.conftest import MAX_ATTEMPTS
from push.outside import fired, misbehave, publish
from simulator.running import Simulator
from support.polling import eventually
from support.reports import Reports
from support.world import World
from tidings.contracts.codes import Status
from tidings.kit.broker.port import Broker
from tidings.push.app import open_app
from tidings.push.settings import PushSettings


async def test_long_wait_delays_no_other_device(
    *,
    settings: PushSettings,
    broker: Broker,
    reports: Reports,
    world: World,
    simulator: Simulator,
    user_id: str,
    token: str,
) -> None:
    """One device is retried at its own times. The one that asked for a long wait gets no further request."""
    slow = f"device-{uuid4()}"
    await world.add_device(user_id, slow)
    await misbehave(
        simulator,
        {"status": 429, "error": "QUOTA_EXCEEDED", "retry_after": 3000, "match": slow},
        {"status": 500, "times": MAX_ATTEMPTS - 1, "match": token},
    )
    async with open_app(settings):
        message = await publish(broker, user_id)
        await eventually(lambda: (Status.SENT, MAX_ATTEMPTS) in reports.steps(message.notification_id))
    assert await fired(simulator) == [1, MAX_ATTEMPTS - 1]
    assert Status.FAILED not in {one.status for one in reports.of(message.notification_id)}
