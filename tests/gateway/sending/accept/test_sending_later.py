"""Scheduled notifications, which are accepted now and sent later."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import UUID

import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import NewBody, OpenGateway
from gateway.notifications.dispatch.test_outages import schema_of
from gateway.queues import taking
from support.migrated import create_migrated_database
from support.polling import eventually
from support.ports import free_port
from support.servers import provision
from support.world import World, fresh_address
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.queues import work_queue
from tidings.gateway.notifications.dispatch.dispatcher import BURST

pytestmark = pytest.mark.background_jobs


DAY = timedelta(days=1)


@pytest.fixture(scope="module")
async def second_sweeper(open_gateway: OpenGateway) -> AsyncIterator[None]:
    """Another gateway, which also publishes notifications that are due."""
    async with open_gateway(background=True):
        yield


async def accepted(gateway: httpx.AsyncClient, body: dict[str, Any]) -> dict[str, Any]:
    """The response to an accepted request."""
    response = await gateway.post("/v1/notifications", json=body)
    assert response.status_code == 202, response.text
    found: dict[str, Any] = response.json()
    return found


async def read(gateway: httpx.AsyncClient, notification_id: str) -> dict[str, Any]:
    found: dict[str, Any] = (await gateway.get(f"/v1/notifications/{notification_id}")).json()
    return found


def in_a_while(**ahead: float) -> str:
    return (datetime.now(UTC) + timedelta(**ahead)).isoformat()


async def test_scheduled_notification_waits(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """Until it is due it is `scheduled`: in the response, when read, in searches and in its timeline."""
    send_at = in_a_while(hours=3)
    response = await accepted(gateway, body := new_body(send_at=send_at))
    assert response["status"] == "scheduled"
    found = await read(gateway, response["id"])
    assert (found["status"], found["settled"]) == ("scheduled", False)
    assert datetime.fromisoformat(found["send_at"]) == datetime.fromisoformat(send_at)
    steps = [(step["status"], step["next_attempt_at"]) for step in found["timeline"]]
    assert steps == [("accepted", None), ("scheduled", found["send_at"])]
    query = {"status": "scheduled", "request_id": body["request_id"]}
    page = (await gateway.get("/v1/notifications", params=query)).json()
    assert [one["id"] for one in page["notifications"]] == [response["id"]]
    assert page["notifications"][0]["send_at"] == found["send_at"]


@pytest.mark.usefixtures("second_sweeper")
async def test_scheduled_notification_is_queued_when_due(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """It is queued once, with the template version of its acceptance."""
    async with taking(world.broker_url, "email.queue") as taken:
        response = await accepted(gateway, new_body(send_at=in_a_while(hours=1)))
        assert response["status"] == "scheduled"
        send_at = await bring_forward(admin, response["id"])
        await eventually(lambda: response["id"] in taken.ids)
        await eventually(lambda: is_queued(admin, response["id"]))
        found = await read(gateway, response["id"])
    assert taken.ids[response["id"]] == 1
    [delivery] = taken.of(response["id"])
    assert msgspec.json.decode(delivery.message.body, type=DeliveryMessage).due_at == send_at
    assert found["template_version"] == 1
    queued = next(step["at"] for step in found["timeline"] if step["status"] == "queued")
    assert datetime.fromisoformat(queued) >= send_at


async def bring_forward(admin: asyncpg.Connection, notification_id: str) -> datetime:
    """Make a notification due in half a second, and return when.

    A response might arrive too late for that.
    """
    due: datetime = await admin.fetchval(
        """
        update notifications set send_at = soon, dispatch_at = soon
        from (select now() + interval '0.5 s' as soon) as clock where id = $1 returning send_at
        """,
        UUID(notification_id),
    )
    return due


async def is_queued(admin: asyncpg.Connection, notification_id: str) -> bool:
    found = "select status = 'queued' from notifications where id = $1"
    return bool(await admin.fetchval(found, notification_id))


async def test_past_time_is_sent_immediately(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """This applies to both `send_at` and `send_at_local`."""
    for given in ({"send_at": in_a_while(minutes=-1)}, {"send_at_local": "2020-01-31T09:00:00"}):
        assert (await accepted(gateway, new_body(**given)))["status"] == "accepted"


async def test_repeated_request_of_scheduled_notification(
    gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """The same request gets its first response again."""
    body = new_body(send_at=in_a_while(hours=1))
    assert await accepted(gateway, body) == await accepted(gateway, body)


@pytest.mark.parametrize(
    ("changed", "code", "field"),
    [
        ({"send_at": "2027-01-31T09:00:00"}, "naive_time", "$.send_at"),
        ({"send_at": "9999-12-31T23:59:59-12:00"}, "too_far_ahead", "$.send_at"),
        ({"send_at": in_a_while(days=367)}, "too_far_ahead", "$.send_at"),
        ({"send_at_local": "9999-12-31T23:59:59"}, "too_far_ahead", "$.send_at_local"),
        ({"send_at_local": "2027-01-31T09:00:00Z"}, "invalid_request", "$.send_at_local"),
        (
            {"send_at": in_a_while(days=2), "expires_at": in_a_while(days=1)},
            "expires_before_sending",
            "$.expires_at",
        ),
        (
            {"send_at": in_a_while(days=2), "send_at_local": "2027-01-31T09:00:00"},
            "invalid_request",
            "$.send_at_local",
        ),
    ],
)
async def test_invalid_sending_times_are_refused(
    gateway: httpx.AsyncClient, new_body: NewBody, changed: dict[str, str], code: str, field: str
) -> None:
    """A time without an offset, too far ahead, given twice or after the expiry is refused with its reason."""
    response = await gateway.post("/v1/notifications", json=new_body(**changed))
    assert (response.status_code, response.json()["code"]) == (422, code)
    assert [fault["field"] for fault in response.json()["errors"]] == [field]


@pytest.mark.parametrize(("zone", "hours"), [("Asia/Tokyo", -9), ("America/Bogota", 5), ("UTC", 0)])
async def test_local_time_uses_time_zone_of_recipient(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody, zone: str | None, hours: int
) -> None:
    """`send_at_local` is a time in the recipient's time zone."""
    user_id = await world.add_user(email=fresh_address(), time_zone=zone)
    wall = (datetime.now(UTC) + 7 * DAY).replace(tzinfo=None, microsecond=0)
    response = await accepted(gateway, new_body(user_id=user_id, send_at_local=wall.isoformat()))
    found = await read(gateway, response["id"])
    moment = wall.replace(tzinfo=UTC) + timedelta(hours=hours)
    assert datetime.fromisoformat(found["send_at"]) == moment


async def test_local_time_needs_the_user_service(open_gateway: OpenGateway, new_body: NewBody) -> None:
    """Requests that depend on the time zone are refused while the user service is down."""
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as gateway:
        body = new_body(send_at_local=in_a_while(days=3)[:19])
        response = await gateway.post("/v1/notifications", json=body)
        assert (response.status_code, response.json()["code"]) == (503, "users_unavailable")
        assert "Retry-After" in response.headers
        await accepted(gateway, new_body(send_at=in_a_while(days=3)))


async def test_scheduled_batch(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """A batch has one time for all notifications, or each notification has its own."""
    own, common = in_a_while(hours=1), in_a_while(hours=2)
    batch = {"defaults": {"send_at": common}, "notifications": [new_body(send_at=own), new_body()]}
    response = (await gateway.post("/v1/notifications/batch", json=batch)).json()
    assert [item["status"] for item in response["items"]] == ["scheduled", "scheduled"]
    moments = [(await read(gateway, item["id"]))["send_at"] for item in response["items"]]
    assert [datetime.fromisoformat(one) for one in moments] == [
        datetime.fromisoformat(one) for one in (own, common)
    ]


@pytest.mark.expensive
@pytest.mark.usefixtures("second_sweeper")
async def test_many_notifications_due_at_one_time(
    world: World,
    gateway: httpx.AsyncClient,
    new_body: NewBody,
    admin: asyncpg.Connection,
) -> None:
    """Two gateways share the work: each notification is queued once, whatever its priority."""
    send_at = in_a_while(hours=1)
    queues = [work_queue(Channel.EMAIL, priority) for priority in Priority]
    items = [new_body(send_at=send_at, priority=priority) for priority in Priority for _ in range(200)]
    response = await gateway.post("/v1/notifications/batch", json={"notifications": items})
    ids = {item["id"] for item in response.json()["items"]}
    assert len(ids) == len(items) > BURST
    async with (
        taking(world.broker_url, queues[0]) as critical,
        taking(world.broker_url, queues[1]) as normal,
        taking(world.broker_url, queues[2]) as bulk,
    ):
        lanes = (critical, normal, bulk)
        await admin.execute(
            "update notifications set send_at = now(), dispatch_at = now() where id = any($1::uuid[])",
            list(ids),
        )
        await eventually(lambda: ids <= {one for lane in lanes for one in lane.ids})
    assert {lane.ids[one] for lane in lanes for one in lane.ids if one in ids} == {1}


async def test_notifications_due_while_the_broker_is_down(
    open_gateway: OpenGateway, world: World, new_body: NewBody, postgres_admin_url: str
) -> None:
    """They stay scheduled, and are queued when the broker is back."""
    own = await create_migrated_database(postgres_admin_url)
    url = await provision(own, "gateway")
    async with open_gateway(
        background=True, database_url=url, broker_url=f"amqp://127.0.0.1:{free_port()}/"
    ) as gateway:
        response = await accepted(gateway, new_body(send_at=in_a_while(hours=1)))
        async with schema_of(own) as admin:
            await bring_forward(admin, response["id"])
            await eventually(lambda: was_put_off(admin, response["id"]))
    async with (
        open_gateway(background=True, database_url=url),
        taking(world.broker_url, "email.queue") as taken,
    ):
        await eventually(lambda: response["id"] in taken.ids)


async def was_put_off(admin: asyncpg.Connection, notification_id: str) -> bool:
    """Whether the notification is due again soon, and not only at the end of a lease."""
    found = await admin.fetchval(
        """
        select status = 'scheduled' and dispatch_at > send_at and dispatch_at < send_at + interval '20 s'
        from notifications where id = $1
        """,
        UUID(notification_id),
    )
    return bool(found)
