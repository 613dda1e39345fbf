"""The push service: users with devices, dead devices, and retries."""

from collections.abc import AsyncIterator
from uuid import uuid4

import msgspec
import pytest

from push.outside import end_of, only_these_stay, publish, pushes_to, tokens_of
from simulator.running import Simulator
from support.polling import eventually
from support.reports import Reports
from support.world import World
from tidings.contracts.codes import Reason, Status
from tidings.contracts.contents import INLINE_ID, INLINE_VERSION, MessageContent
from tidings.contracts.push import RenderedPush
from tidings.kit.broker.port import Broker, Message
from tidings.push.app import open_app
from tidings.push.settings import PushSettings

pytestmark = pytest.mark.usefixtures("worker")


@pytest.fixture(scope="module")
async def worker(settings: PushSettings) -> AsyncIterator[None]:
    """The push service that the tests share."""
    async with open_app(settings):
        yield


async def test_push_reaches_device(
    broker: Broker, reports: Reports, simulator: Simulator, user_id: str, token: str
) -> None:
    """The device gets the rendered template, and Google's id for the message is reported."""
    end = await end_of(reports, await publish(broker, user_id))
    (push,) = await pushes_to(simulator, token)
    assert (end.status, end.provider, end.provider_ref) == (Status.SENT, "fcm", push["name"])
    assert push["message"]["notification"] == {"title": "Welcome, Ada", "body": "Open https://example.com/7"}


async def test_push_with_inline_content(
    broker: Broker, reports: Reports, simulator: Simulator, user_id: str, token: str
) -> None:
    """Content from the request reaches the device unchanged."""
    push = RenderedPush(title="Hello {{ name }}", body="Here it is", data={"order": "17"})
    content = MessageContent(category="news", push=push)
    message = await publish(
        broker, user_id, template_id=INLINE_ID, template_version=INLINE_VERSION, content=content
    )
    assert (await end_of(reports, message)).status is Status.SENT
    (taken,) = await pushes_to(simulator, token)
    assert taken["message"]["notification"] == {"title": "Hello {{ name }}", "body": "Here it is"}
    assert taken["message"]["data"]["order"] == "17"


async def test_each_device_gets_push_once(
    *, broker: Broker, reports: Reports, world: World, simulator: Simulator, user_id: str, token: str
) -> None:
    """With three devices and three copies of the message, each device gets one push."""
    tokens = [token, *(f"more-{uuid4()}" for _ in range(2))]
    for one in tokens[1:]:
        await world.add_device(user_id, one)
    message = await publish(broker, user_id)
    copy = Message(str(message.notification_id), msgspec.json.encode(message))
    await broker.publish("push.queue", [copy, copy])
    for count in range(3):
        event = await reports.next_of(message.notification_id, after=count)
        assert event.status in {Status.SENT, Status.PARKED}
    assert (await end_of(reports, message)).status is Status.SENT
    # One copy may have reported its part while another one was still sending to a device.
    await eventually(lambda: all_have_one(simulator, tokens))
    assert [len(await pushes_to(simulator, one)) for one in tokens] == [1, 1, 1]


async def all_have_one(simulator: Simulator, tokens: list[str]) -> bool:
    """Whether each device has got a push."""
    return all([await pushes_to(simulator, one) for one in tokens])


async def test_dead_device_is_removed(
    *, broker: Broker, reports: Reports, world: World, simulator: Simulator, user_id: str, token: str
) -> None:
    """UNREGISTERED fails immediately, and the user service removes the device."""
    (await simulator.http.delete(f"/api/fcm/tokens/{token}")).raise_for_status()
    message = await publish(broker, user_id)
    end = await end_of(reports, message)
    assert (end.status, end.reason, end.attempt) == (Status.FAILED, Reason.RECIPIENT_REFUSED, 1)
    assert "UNREGISTERED" in (end.detail or "")
    assert await tokens_of(world, user_id) == []
    again = await end_of(reports, await publish(broker, user_id))
    assert (again.status, again.reason) == (Status.FAILED, Reason.NO_PUSH_TOKEN)


async def test_dead_device_of_a_merged_user_is_removed(
    *, broker: Broker, reports: Reports, world: World, simulator: Simulator, user_id: str, token: str
) -> None:
    """A notification for the merged id reaches the remaining user's device, and the dead one goes."""
    dead = f"dead-{uuid4()}"
    merged = await world.add_user()
    await world.add_device(merged, dead)
    await world.merge_users(user_id, merged)
    (await simulator.http.delete(f"/api/fcm/tokens/{dead}")).raise_for_status()
    assert (await end_of(reports, await publish(broker, merged))).status is Status.SENT
    await only_these_stay(world, user_id, token)
    assert len(await pushes_to(simulator, token)) == 1


async def test_dead_device_does_not_affect_others(
    *, broker: Broker, reports: Reports, world: World, simulator: Simulator, user_id: str, token: str
) -> None:
    """If one of two devices is dead, the other one gets the notification, which counts as sent."""
    dead = f"dead-{uuid4()}"
    await world.add_device(user_id, dead)
    (await simulator.http.delete(f"/api/fcm/tokens/{dead}")).raise_for_status()
    end = await end_of(reports, await publish(broker, user_id))
    assert end.status is Status.SENT
    await only_these_stay(world, user_id, token)
    assert len(await pushes_to(simulator, token)) == 1
