"""Push digests for users with several devices."""

from uuid import uuid4

import msgspec

from push.outside import end_of, publish, pushes_to
from tidings.contracts.codes import Status
from tidings.contracts.messages import EventFacts
from tidings.kit.broker.port import Message
from tidings.push.app import open_app


async def test_digest_that_reached_a_device_is_not_replaced(
    *, settings, world, broker, reports, simulator, user_id, token
):
    """After a mute, the device that has the digest gets no second one. The other gets the rest."""
    template_id, other = f"digest-{uuid4()}", f"other-{uuid4()}"
    await world.add_template(template_id, {"push": {"title": "{{ count }} comments"}})
    variables = {"category": "general", "count": 2, "events": [{"topic": "a"}, {"topic": "b"}]}
    digest = {"template_id": template_id, "variables": variables, "of_events": EventFacts()}
    async with open_app(settings):
        message = await publish(broker, user_id, is_digest=True, **digest)
        await end_of(reports, message)
        muted = await world.users.http.post(f"/users/{user_id}/mutes", json={"add": [{"topic": "a"}]})
        muted.raise_for_status()
        await world.add_device(user_id, other)
        await broker.publish(
            "push.queue", [Message(str(message.notification_id), msgspec.json.encode(message))]
        )
        assert (await reports.next_of(message.notification_id, after=1)).status is Status.SENT
    for device, title in ((token, "2 comments"), (other, "1 comments")):
        assert [one["message"]["notification"]["title"] for one in await pushes_to(simulator, device)] == [
            title
        ]
