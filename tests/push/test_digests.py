"""Push digests that are too large, or go to several devices."""

from uuid import uuid4

import msgspec
import pytest

from push.outside import end_of, publish, pushes_to
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import EventFacts
from tidings.kit.broker.port import Message
from tidings.push.app import open_app

pytestmark = pytest.mark.expensive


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


async def test_large_digest(*, settings, world, broker, reports, simulator, user_id, token):
    """It lists the newest events that fit. If none does, it is replaced, so that its events go singly."""
    template_id, body = f"digest-{uuid4()}", "{% for one in events %}{{ one.variables.text }}{% endfor %}"
    push = {"title": "{{ count }}", "body": body}
    await world.add_template(template_id, {"push": push})

    async def outcome(length):
        events = [{"variables": {"text": one * length}} for one in "abc"]
        digest = {"template_id": template_id, "variables": {"count": 3, "events": events}}
        message = await publish(broker, user_id, is_digest=True, of_events=EventFacts(), **digest)
        return await end_of(reports, message)

    async with open_app(settings):
        assert (await outcome(1_500)).status is Status.SENT
        assert (await outcome(5_000)).reason is Reason.DIGESTED
    [arrived] = await pushes_to(simulator, token)
    assert arrived["message"]["notification"] == {"title": "3", "body": "b" * 1_500 + "c" * 1_500}
