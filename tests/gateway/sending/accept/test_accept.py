"""Accepting a notification, finding it again, and queueing it for its channel."""

import asyncio
import json
from datetime import UTC, datetime, timedelta
from uuid import UUID

import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import Gateway, NewBody, OpenGateway
from gateway.queues import taking
from support.polling import eventually
from support.ports import free_port
from support.world import World
from tidings.contracts.messages import DeliveryMessage
from tidings.kit.ids import new_id

TRACEPARENT = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"


async def test_accepted_notification_is_committed(
    gateway: httpx.AsyncClient, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """The 202 response has the address of the notification, and its row exists."""
    body = new_body()
    response = await gateway.post("/v1/notifications", json=body)
    accepted = response.json()

    assert response.status_code == 202, response.text
    assert response.headers["Location"] == f"/v1/notifications/{accepted['id']}"
    assert "Idempotent-Replayed" not in response.headers
    assert accepted["status"] == "accepted"
    assert accepted["request_id"] == body["request_id"]
    assert await admin.fetchval("select count(*) from notifications where id = $1", UUID(accepted["id"])) == 1


async def test_notification_shows_state_and_timeline(gateway: Gateway, new_body: NewBody) -> None:
    """The address in `Location` shows the state, and a timeline in which `queued` follows `accepted`."""
    expires_at = datetime.now(UTC) + timedelta(hours=1)
    body = new_body(locale="pt-BR", priority="critical", metadata={"order": "7"}, expires_at=str(expires_at))
    accepted = await gateway.post("/v1/notifications", json=body)
    await gateway.drain()
    found = (await gateway.get(accepted.headers["Location"])).json()
    assert found["status"] == "queued"
    assert {
        name: found[name] for name in ("id", "channel", "user_id", "template_id", "locale", "priority")
    } == {
        "id": accepted.json()["id"],
        "channel": "email",
        "user_id": body["user_id"],
        "template_id": "welcome",
        "locale": "pt-BR",
        "priority": "critical",
    }
    assert (found["template_version"], found["settled"], found["metadata"]) == (1, False, {"order": "7"})
    assert datetime.fromisoformat(found["expires_at"]) == expires_at
    assert [step["status"] for step in found["timeline"]] == ["accepted", "queued"]


async def test_channel_queue_gets_the_whole_message(
    gateway: Gateway, world: World, new_body: NewBody
) -> None:
    """The queue of the channel gets the request with the ids for tracing."""
    body = new_body(
        channel="push", variables={"name": "Ada", "link": "https://example.com", "more": [1, None]}
    )
    async with taking(world.broker_url, "push.queue") as taken:
        headers = {"X-Correlation-ID": "order-7", "traceparent": TRACEPARENT}
        accepted = await gateway.post("/v1/notifications", json=body, headers=headers)
        await gateway.drain()
        await eventually(lambda: accepted.json()["id"] in taken.ids)
        delivery = taken.of(accepted.json()["id"])[0]

    message = msgspec.json.decode(delivery.message.body, type=DeliveryMessage)
    assert (str(message.notification_id), message.channel) == (accepted.json()["id"], "push")
    assert (message.variables, message.template_version) == (body["variables"], 1)
    assert delivery.message.headers["x-correlation-id"] == "order-7"
    assert delivery.message.headers["traceparent"].startswith(TRACEPARENT[:36])
    assert accepted.headers["X-Correlation-ID"] == "order-7"


async def test_concurrent_requests_are_all_accepted(
    gateway: httpx.AsyncClient, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """300 concurrent requests, which share transactions, create 300 notifications."""
    responses = await asyncio.gather(
        *(gateway.post("/v1/notifications", json=new_body()) for _ in range(300))
    )
    ids = [UUID(response.json()["id"]) for response in responses]
    assert {response.status_code for response in responses} == {202}
    assert await admin.fetchval("select count(*) from notifications where id = any($1)", ids) == 300


async def test_search_by_request_id(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """The search finds a notification by its request id, and nothing for an unused id."""
    body = new_body()
    accepted = (await gateway.post("/v1/notifications", json=body)).json()
    found = await gateway.get("/v1/notifications", params={"request_id": body["request_id"]})
    none = await gateway.get("/v1/notifications", params={"request_id": "nobody used this"})
    assert [one["id"] for one in found.json()["notifications"]] == [accepted["id"]]
    assert none.json() == {"notifications": [], "next_cursor": None}


@pytest.mark.parametrize("down", [["users_url"], ["templates_url"], ["users_url", "templates_url"]])
async def test_requests_are_accepted_without_users_or_templates_service(
    open_gateway: OpenGateway, new_body: NewBody, down: list[str]
) -> None:
    """If the user or the template service is down, requests are accepted, and the worker checks them."""
    async with open_gateway(**{name: f"http://127.0.0.1:{free_port()}" for name in down}) as gateway:
        unknown = {"users_url": {"user_id": str(new_id())}, "templates_url": {"template_id": "nothing"}}
        changed = {field: value for name in down for field, value in unknown[name].items()}
        response = await gateway.post("/v1/notifications", json=new_body(**changed))
    assert response.status_code == 202, response.text


async def test_newest_template_version_is_checked_and_pinned(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody
) -> None:
    """A notification keeps the template version that was the newest when it was accepted."""
    template_id = await world.add_template("pinned", {"email": {"subject": "v1", "text": "v1"}})
    first = await gateway.post("/v1/notifications", json=new_body(template_id=template_id))
    content = {"content": {"en": {"email": {"subject": "v2 {{ code }}", "text": "v2"}}}}
    (await world.templates.http.put(f"/templates/{template_id}", json=content)).raise_for_status()

    async def refused() -> bool:
        response = await gateway.post("/v1/notifications", json=new_body(template_id=template_id))
        return response.status_code == 422 and response.json()["code"] == "missing_variable"

    await eventually(refused)
    found = await gateway.get(first.headers["Location"])
    assert found.json()["template_version"] == 1


@pytest.mark.parametrize("levels", [50, 500, 900, 1_100, 5_000])
async def test_deeply_nested_variables(gateway: httpx.AsyncClient, new_body: NewBody, levels: int) -> None:
    """Deeply nested variables are accepted or refused as unreadable. No depth causes an internal error."""
    deep = '{"a":' * levels + "1" + "}" * levels
    body = json.dumps(new_body()).replace('"Ada"', f'"Ada", "order": {deep}')
    headers = {"Content-Type": "application/json"}
    response = await gateway.post("/v1/notifications", content=body, headers=headers)
    if response.status_code == 202:
        assert (await gateway.get(response.headers["Location"])).json()["status"] in {"accepted", "queued"}
    else:
        assert (response.status_code, response.json()["code"]) == (400, "malformed_request")
