"""Users with more devices than a worker has places."""

from uuid import uuid4

from msgspec.structs import replace

from push.outside import end_of, misbehave, publish, pushes_to
from tidings.contracts.codes import Status
from tidings.delivery.routing.bulkhead import UNRESPONSIVE_SECONDS
from tidings.push.app import open_app


async def test_devices_wait_for_a_place(*, settings, broker, reports, world, simulator, user_id, token):
    """While a slow provider has the only place, the next device waits, and is not put on hold."""
    second = uuid4().hex
    await world.users.add(f"/users/{user_id}/tokens", {"provider": "fcm", "token": second})
    await misbehave(
        simulator, *({"latency_s": UNRESPONSIVE_SECONDS + 0.2, "match": one} for one in (token, second))
    )
    async with open_app(replace(settings, concurrency=1)):
        message = await publish(broker, user_id)
        assert (await end_of(reports, message)).status is Status.SENT
    assert {event.status for event in reports.of(message.notification_id)} == {Status.SENT}
    assert [len(await pushes_to(simulator, one)) for one in (token, second)] == [1, 1]
