"""Notifications of test keys are marked in every message, so that they reach no real provider."""

from collections.abc import Callable

import asyncpg
import httpx
import msgspec

from gateway.conftest import API_KEY, TEST_API_KEY, Gateway, NewBody
from gateway.queues import taking
from support.polling import eventually
from support.world import World
from tidings.contracts.messages import DeliveryMessage


async def test_notification_shows_sandbox(
    trying: httpx.AsyncClient, gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """A notification shows whether it was sent with a test key."""
    for client, marked in ((trying, True), (gateway, False)):
        accepted = await client.post("/v1/notifications", json=new_body())
        assert accepted.status_code == 202, accepted.text
        assert (await client.get(accepted.headers["Location"])).json()["sandbox"] is marked


async def test_message_contains_sandbox(trying: Gateway, world: World, new_body: NewBody) -> None:
    """Each message tells the worker whether it was sent with a test key."""
    async with taking(world.broker_url, "email.queue") as taken:
        accepted = await trying.post("/v1/notifications", json=new_body())
        await trying.drain()
        await eventually(lambda: accepted.json()["id"] in taken.ids)
        delivery = taken.of(accepted.json()["id"])[0]
    assert msgspec.json.decode(delivery.message.body, type=DeliveryMessage).sandbox is True


async def test_test_and_live_key_do_not_share_requests(
    trying: httpx.AsyncClient, gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """A request of a test key is still new for the live key."""
    body = new_body()
    tried = await trying.post("/v1/notifications", json=body)
    live = await gateway.post("/v1/notifications", json=body)
    assert (tried.status_code, live.status_code) == (202, 202)
    assert tried.json()["id"] != live.json()["id"]
    assert "Idempotent-Replayed" not in live.headers


async def test_key_check_returns_sandbox(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection, service_token: Callable[..., str]
) -> None:
    """Other services learn whether a key is a test key, and the table contains it too."""
    headers = {"Authorization": f"Bearer {service_token('gateway')}"}
    for key, marked in ((TEST_API_KEY, True), (API_KEY, False)):
        response = await gateway.post("/internal/api-keys/check", json={"key": key}, headers=headers)
        assert response.json()["sandbox"] is marked
    stored = "select sandbox from api_keys where prefix = $1"
    assert await admin.fetchval(stored, TEST_API_KEY[:13]) is True
