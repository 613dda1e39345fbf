"""Callbacks for destinations that are gone, and for replies that are deleted."""

from contextlib import suppress
from dataclasses import dataclass
from uuid import uuid4

import asyncpg
import pytest

from gateway.conftest import Gateway
from support.servers import provision
from support.world import World, open_world
from tidings.contracts.scopes import Role
from tidings.kit.errors import Unavailable
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

REMOVED = "destination.removed"
ENDPOINTS = "/v1/callback-endpoints"


@dataclass(frozen=True)
class Installation:
    """A user service that no other gateway polls, and a gateway that only works on request."""

    world: World
    gateway: Gateway
    admin: asyncpg.Connection

    async def endpoint(self, **fields):
        new = {"url": "https://shop.example.com/tidings", "events": [REMOVED], **fields}
        return (await self.gateway.post(ENDPOINTS, json=new)).raise_for_status().json()["id"]

    async def lose_destination(self, users=1):
        """Report a destination of new users as gone; returns their ids and the secret part of its URL."""
        token = uuid4().hex
        new = {
            "provider": "slack",
            "name": "#ada",
            "address": f"https://hooks.slack.com/services/T/B/{token}",
        }
        ids = [await self.world.add_user() for _ in range(users)]
        added = [await self.world.users.add(f"/users/{one}/destinations", new) for one in ids]
        gone = {"user_id": ids[0], "id": added[0], "reason": "channel_is_archived"}
        for _ in range(2):
            (await self.world.users.http.post("/destination-changes/gone", json=gone)).raise_for_status()
        return ids, token

    async def events(self, endpoint):
        """The `data` of the endpoint's callbacks, after the gateway has polled."""
        await self.gateway.run("changes")
        path = f"{ENDPOINTS}/{endpoint}/deliveries"
        listed = (await self.gateway.get(path)).json()["deliveries"]
        return [(await self.gateway.get(f"{path}/{one['id']}")).json()["body"]["data"] for one in listed]


@pytest.fixture(scope="module")
async def own(postgres_admin_url, service_token, open_gateway):
    async with open_world(postgres_admin_url, service_token) as world:
        settings = {"broker_url": world.broker_url, "users_url": world.users.url}
        settings["database_url"] = await provision(world.database_url, "gateway")
        async with open_gateway(**settings) as gateway:
            admin = await asyncpg.connect(world.database_url)
            yield Installation(world, gateway, admin)
            await admin.close()


async def test_each_user_is_announced_to_readers(own):
    """Endpoints that can read users get one event for each user of the destination, without its URL."""
    key = {"name": "orders", "scopes": ["notifications:write"]}
    other = (await own.gateway.post("/v1/api-keys", json=key)).raise_for_status().json()["id"]
    readers = [await own.endpoint(events=["*"]), await own.endpoint(channels=["chat"])]
    others = [await own.endpoint(owner=other), await own.endpoint(channels=["email"])]
    users, token = await own.lose_destination(users=2)
    for reader in readers:
        events = await own.events(reader)
        assert sorted(one["user_id"] for one in events) == sorted(users)
        assert {(one["destination"]["name"], one["reason"]) for one in events} == {
            ("#ada", "channel_is_archived")
        }
        assert token not in str(events)
    assert [await own.events(one) for one in others] == [[], []]


@pytest.mark.parametrize("role", list(Role))
async def test_role_is_told_what_it_can_read(own, role):
    """A live key with a role gets the event. Its test key does not, nor does it after losing `users:read`."""
    keys = [
        (await own.gateway.post("/v1/api-keys", json={"name": "shop", "role": role, "mode": mode})).json()
        for mode in ("live", "test", "live")
    ]
    endpoints = [await own.endpoint(owner=key["id"]) for key in keys]
    changed = await own.gateway.patch(f"/v1/api-keys/{keys[2]['id']}", json={"scopes": ["callbacks:read"]})
    changed.raise_for_status()
    await own.lose_destination()
    read = await own.gateway.get("/v1/users", headers={"Authorization": f"Bearer {keys[0]['key']}"})
    assert read.status_code == 200
    assert [len(await own.events(one)) for one in endpoints] == [1, 0, 0]


async def test_removal_by_a_caller_is_not_announced(own):
    """A destination that is deleted through the API causes no callback."""
    endpoint = await own.endpoint()
    path = f"/users/{await own.world.add_user()}/destinations"
    added = await own.world.users.add(path, {"provider": "telegram", "address": "-100123"})
    (await own.world.users.http.delete(f"{path}/{added}")).raise_for_status()
    assert await own.events(endpoint) == []


@pytest.mark.parametrize(
    ("change", "table"), [("insert", "gateway.callback_deliveries"), ("delete", "users.destination_news")]
)
async def test_interrupted_gateway_announces_once(own, change, table):
    """If a gateway fails before or just after its commit, the next poll leaves exactly one callback."""
    endpoint = await own.endpoint()
    users, _ = await own.lose_destination()
    await own.admin.execute(f"""
        create function interrupt() returns trigger language plpgsql
            as 'begin perform pg_terminate_backend(pg_backend_pid()); return null; end';
        create trigger interrupt before {change} on {table} execute function interrupt()
    """)
    with suppress(Unavailable):
        await own.gateway.run("changes")
    await own.admin.execute("drop function interrupt cascade")
    assert (await own.world.users.http.get("/changes")).json()["removed_destinations"]
    assert [one["user_id"] for one in await own.events(endpoint)] == users
    assert not (await own.world.users.http.get("/changes")).json()["removed_destinations"]


async def test_erasure_redacts_the_callback(own):
    """A stored callback loses an erased user, and a removal that still waits is not announced."""
    endpoint = await own.endpoint()
    (first, kept), _ = await own.lose_destination(users=2)
    await own.events(endpoint)
    (second,), _ = await own.lose_destination()
    for user_id in (first, second):
        (await own.world.users.http.delete(f"/users/{user_id}")).raise_for_status()
    await own.gateway.run("receive_erasures", "apply_erasures")
    names = {one["user_id"]: one["destination"]["name"] for one in await own.events(endpoint)}
    assert names == {"erased": None, kept: "#ada"}


async def test_deleted_reply_redacts_only_its_own_callback(own):
    """The callback about another reply keeps its text."""
    endpoint = await own.endpoint(events=["reply.received"])
    users = own.world.users.http
    for text in ("Deleted", "Kept"):
        reply = {
            "event_id": text,
            "at": now().isoformat(),
            "provider": "main",
            "phone": "12345",
            "text": text,
        }
        (await users.post("/reply-changes/received", json=reply)).raise_for_status()
    ids = {one["text"]: one["id"] for one in await own.events(endpoint)}

    (await users.delete(f"/replies/{ids['Deleted']}")).raise_for_status()
    texts = {one["id"]: one["text"] for one in await own.events(endpoint)}
    assert texts == {ids["Deleted"]: "", ids["Kept"]: "Kept"}
