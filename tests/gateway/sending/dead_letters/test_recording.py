"""Dead letters are stored whole, and their notifications are marked as failed if no worker did so."""

from typing import Any
from uuid import uuid4

import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import NewBody
from support.polling import eventually
from support.servers import PATIENCE
from support.world import World
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.queues import FAILED_QUEUE, topology
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message
from tidings.kit.ids import now

pytestmark = pytest.mark.background_jobs


async def accepted(gateway: httpx.AsyncClient, body: dict[str, Any]) -> DeliveryMessage:
    response = (await gateway.post("/v1/notifications", json=body)).json()
    return DeliveryMessage(
        notification_id=response["id"],
        request_id=response["request_id"],
        channel=Channel.EMAIL,
        user_id=body["user_id"],
        template_id="welcome",
        accepted_at=now(),
    )


async def give_up(world: World, message: DeliveryMessage, reason: Reason, times: int = 1) -> None:
    headers = {"x-reason": reason, "x-detail": "its consumers died", "x-queue": "email.queue"}
    letter = Message(str(message.notification_id), msgspec.json.encode(message), headers)
    async with open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
        await broker.publish(FAILED_QUEUE, [letter] * times)


async def kept(admin: asyncpg.Connection, message: DeliveryMessage) -> list[str]:
    rows = await admin.fetch(
        "select reason from dead_letters where notification_id = $1", message.notification_id
    )
    return [row["reason"] for row in rows]


async def test_message_without_report_is_marked_as_failed(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """If workers kept dying and none sent a report, the notification becomes dead-lettered, once."""
    message = await accepted(gateway, new_body())
    await give_up(world, message, Reason.DELIVERY_LIMIT, times=3)
    found: dict[str, Any] = {}

    async def settled() -> bool:
        found.update((await gateway.get(f"/v1/notifications/{message.notification_id}")).json())
        return bool(found["settled"])

    await eventually(settled)
    assert (found["status"], found["reason"]) == ("dead_lettered", "delivery_limit")
    assert [step["status"] for step in found["timeline"]].count("dead_lettered") == 1
    await eventually(lambda: _is(kept(admin, message), ["delivery_limit"]))


async def test_reported_dead_letter_keeps_its_state(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """If the worker sends a report, the dead letter is stored, and only the report changes the state."""
    message = await accepted(gateway, new_body())
    await give_up(world, message, Reason.RECIPIENT_REFUSED)
    await eventually(lambda: _is(kept(admin, message), ["recipient_refused"]))
    found = (await gateway.get(f"/v1/notifications/{message.notification_id}")).json()
    assert not found["settled"]


async def test_foreign_message_is_stored(
    world: World, gateway: httpx.AsyncClient, admin: asyncpg.Connection
) -> None:
    """A message that is not from Tidings is stored unchanged."""
    assert (await gateway.get("/health/live")).status_code == httpx.codes.OK
    body = f"who is {uuid4()}".encode()
    async with open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
        await broker.publish(FAILED_QUEUE, [Message(str(uuid4()), body, {})])

    async def found() -> bool:
        return bool(await admin.fetchval("select true from dead_letters where body = $1", body))

    await eventually(found)


async def _is(found: Any, expected: list[str]) -> bool:
    return bool(await found == expected)
