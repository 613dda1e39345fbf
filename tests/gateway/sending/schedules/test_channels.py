"""Schedules on several channels."""

from uuid import UUID, uuid4

import httpx
import msgspec
import pytest

from gateway.sending.accept.crowds import add_choosing_template, add_crowd
from gateway.sending.schedules.conftest import Add, Overdue, Read, has, made_by
from support.polling import eventually
from support.servers import PATIENCE
from support.world import World
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent, StatusReport
from tidings.contracts.queues import STATUS_QUEUE, topology
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message
from tidings.kit.ids import now

pytestmark = [pytest.mark.background_jobs, pytest.mark.expensive]


BOTH = {"channel": "push", "variables": {"name": "Ada", "link": "https://example.com"}}


async def test_schedule_on_two_channels(
    gateway: httpx.AsyncClient, add: Add, overdue: Overdue, read: Read
) -> None:
    """With `also`, an occurrence has a notification on each channel, and counts once."""
    added = await add(notification=BOTH | {"also": ["email"]})
    assert added["notification"]["also"] == ["email"]
    await overdue(added["id"], hours=1)
    assert await has(read, added["id"], made=1)
    email, push = sorted(await made_by(gateway, added["id"]), key=lambda one: str(one["channel"]))
    assert (email["channel"], push["channel"]) == ("email", "push")
    assert email["group_id"] == push["group_id"] == push["id"]
    assert email["request_id"] == push["request_id"]
    for one in (email, push):
        await eventually(lambda one=one: stands(gateway, one["id"], "queued"))


async def test_schedule_with_fallback(
    gateway: httpx.AsyncClient, add: Add, overdue: Overdue, read: Read, world: World
) -> None:
    """Each occurrence has its own fallback, which is sent after the first one has failed."""
    fallback = {"channel": "email", "after_seconds": 86_400, "unless": "delivered"}
    added = await add(notification=BOTH | {"fallback": fallback})
    for made in (1, 2):
        await overdue(added["id"], hours=1)
        assert await has(read, added["id"], made=made)
    notifications = await made_by(gateway, added["id"])
    pushes = [one for one in notifications if one["channel"] == "push"]
    emails = {one["fallback_of"]: one for one in notifications if one["channel"] == "email"}
    assert [emails[push["id"]]["id"] for push in pushes] == [push["fallback_id"] for push in pushes]
    assert {one["status"] for one in emails.values()} == {"scheduled"}

    failed, waiting = pushes
    await report_failed(world, failed["id"])
    await eventually(lambda: stands(gateway, failed["fallback_id"], "queued"))
    assert await stands(gateway, waiting["fallback_id"], "scheduled")


async def test_schedule_with_a_topic(
    gateway: httpx.AsyncClient, add: Add, overdue: Overdue, world: World
) -> None:
    """An occurrence has the topic and the channels of the template. A mute is left to the worker."""
    crowd = await add_crowd(world, 1)
    await crowd.mute(0)
    template_id = await add_choosing_template(world, channels=["push", "email"])
    chosen = {"channel": None, "template_id": template_id, "topic": crowd.topic, "user_id": crowd.ids[0]}
    added = await add(notification=BOTH | chosen)
    await overdue(added["id"], hours=1)
    made = {(one["channel"], one["topic"]) for one in await made_by(gateway, added["id"])}
    assert made == {("push", crowd.topic), ("email", crowd.topic)}


async def stands(gateway: httpx.AsyncClient, notification_id: str, status: str) -> bool:
    found = (await gateway.get(f"/v1/notifications/{notification_id}")).json()
    return bool(found["status"] == status)


async def report_failed(world: World, notification_id: str) -> None:
    """Report a failure as a worker does."""
    event = StatusEvent(
        notification_id=UUID(notification_id),
        status=Status.FAILED,
        reason=Reason.RECIPIENT_REFUSED,
        attempt=1,
        at=now(),
    )
    async with open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
        body = msgspec.json.encode(StatusReport(events=[event]))
        await broker.publish(STATUS_QUEUE, [Message(str(uuid4()), body)])
