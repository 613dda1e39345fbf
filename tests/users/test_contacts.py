"""Looking up many contacts, in Redis or PostgreSQL, never outdated."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any
from uuid import UUID, uuid4

import httpx
import msgspec
import pytest
from redis.asyncio import Redis

from support.polling import eventually
from support.servers import ValkeyNode, client_of, open_schema
from tidings.contracts.users import NewUser, UserPatch
from tidings.kit.redis.cache import open_redis
from tidings.users.app import open_app
from tidings.users.contacts.cache import ContactCache
from tidings.users.contacts.store import ContactStore
from tidings.users.opt_outs.store import OptOuts
from tidings.users.settings import UsersSettings
from users.conftest import END_PAUSE, fresh_phone, user_writer

AddUser = Callable[..., Awaitable[str]]


async def contact_of(users: httpx.AsyncClient, user_id: str) -> dict[str, Any]:
    contact: dict[str, Any] = (await users.get(f"/users/{user_id}/contact")).json()
    return contact


async def email_wanted(users: httpx.AsyncClient, user_id: str) -> bool:
    return (await contact_of(users, user_id))["preferences"]["email"] is True


async def addresses(users: httpx.AsyncClient, user_id: str) -> tuple[object, object]:
    contact = await contact_of(users, user_id)
    return contact["email"], contact["phone"]


async def suppressed(users: httpx.AsyncClient, user_id: str) -> object:
    return (await contact_of(users, user_id))["email_suppressed"]


@pytest.fixture
async def own_valkey(users_settings: UsersSettings) -> AsyncIterator[ValkeyNode]:
    """A Valkey server that this test can stop. Other tests do not inherit a pause of the cache."""
    node = ValkeyNode()
    yield node
    node.stop()
    async with open_schema(users_settings.database_url, "users") as database:
        await database.execute(END_PAUSE)


@pytest.fixture
async def on_own_valkey(
    users_settings: UsersSettings, own_valkey: ValkeyNode, service_token: Callable[..., str]
) -> AsyncIterator[httpx.AsyncClient]:
    """The service on that Valkey server."""
    settings = msgspec.structs.replace(users_settings, cache_url=own_valkey.url)
    async with open_app(settings, background=False) as app, client_of(app, service_token("users")) as client:
        yield client


async def test_details_for_templates(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Workers get the name and the attributes of a user, and nothing about erased and unknown users."""
    ada, erased = await add_user(name="Ada", attributes={"plan": "gold"}), await add_user()
    await users.delete(f"/users/{erased}")
    found = (await users.post("/contacts/details", json={"user_ids": [ada, erased, "unknown"]})).json()
    assert {user_id: (one["name"], one["plan"]) for user_id, one in found.items()} == {ada: ("Ada", "gold")}


async def test_reading_a_contact(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A contact contains address, language, time zone, preferences and devices, cached or not."""
    known = {"name": "Ada", "email": "ada@example.com", "locale": "en", "time_zone": "Europe/Lisbon"}
    user_id = await add_user(**known, phone="+44 7900 900-123", attributes={"plan": "gold"})
    first = await users.get(f"/users/{user_id}/contact")
    second = await users.get(f"/users/{user_id}/contact")
    assert first.json() == second.json()
    assert first.json() == {
        "external_id": None,
        "taken_over_at": None,
        "user_id": user_id,
        "email": "ada@example.com",
        "email_suppressed": None,
        "phone": "+447900900123",
        "phone_suppressed": None,
        "name": "Ada",
        "locale": "en",
        "time_zone": "Europe/Lisbon",
        "preferences": {
            "email": True,
            "push": True,
            "inbox": True,
            "sms": True,
            "chat": True,
            "categories": {},
            "quiet_hours": [],
            "frequency_caps": [],
        },
        "tokens": [],
        "destinations": [],
        "mutes": [],
    }


async def test_reading_many_contacts(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Known ids are returned as they were written; unknown and malformed ones are left out."""
    ids = [await add_user(name=f"Person {number}") for number in range(5)]
    await users.get(f"/users/{ids[0]}/contact")  # this one is cached, the others are not
    asked = [*ids[:4], ids[4].upper(), ids[0], str(uuid4()), "no-uuid", ""]
    answer = await users.post("/contacts", json={"user_ids": asked})
    contacts = answer.json()["contacts"]

    assert answer.status_code == 200
    assert contacts.keys() == {*ids[:4], ids[4].upper()}
    assert [contacts[asked[n]]["name"] for n in range(5)] == [f"Person {n}" for n in range(5)]


async def test_limit_on_contacts(users: httpx.AsyncClient) -> None:
    """A look-up can have 500 ids. With 501, it is rejected and the field is named."""
    ids = [str(uuid4()) for _ in range(501)]
    fits = await users.post("/contacts", json={"user_ids": ids[:500]})
    refused = await users.post("/contacts", json={"user_ids": ids})
    assert (fits.status_code, fits.json()["contacts"]) == (200, {})
    assert refused.status_code == 422
    assert refused.json()["errors"][0]["field"] == "$.user_ids"


async def test_empty_look_up(users: httpx.AsyncClient) -> None:
    """The response is empty."""
    assert (await users.post("/contacts", json={"user_ids": []})).json()["contacts"] == {}


async def test_changed_preferences_reach_next_look_up(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """After a user turned a channel off, the next look-up says so, cached or not."""
    user_id = await add_user()
    for wanted in (False, True, False):
        assert await email_wanted(users, user_id) is not wanted
        await users.put(f"/users/{user_id}/preferences", json={"email": wanted})
        assert await email_wanted(users, user_id) is wanted


async def test_changed_user_reaches_next_look_up(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """After a patch, a PUT or an import, no cache returns the old addresses."""
    known = [{"email": f"{one}@example.com", "phone": fresh_phone()} for one in range(4)]
    user_id = await add_user(external_id="moved", **known[0])
    assert await addresses(users, user_id) == tuple(known[0].values())
    await users.patch(f"/users/{user_id}", json=known[1])
    assert await addresses(users, user_id) == tuple(known[1].values())
    await users.put("/users/external/moved", json=known[2])
    assert await addresses(users, user_id) == tuple(known[2].values())
    await users.post(
        "/users/import",
        content=msgspec.json.encode({"external_id": "moved", **known[3]}),
        headers={"Content-Type": "application/x-ndjson"},
    )
    assert await addresses(users, user_id) == tuple(known[3].values())


async def test_suppressed_address_in_a_contact(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The contact contains the strongest valid reason, from the next look-up on."""
    user_id = await add_user(email="Suppressed@Example.com")
    assert await suppressed(users, user_id) is None
    entries = []
    for reason in ("unsubscribe", "manual", "hard_bounce", "complaint"):
        body = {"email": "suppressed@example.com", "reason": reason}
        entries.append((await users.post("/suppressions", json=body)).json()["id"])
        assert await suppressed(users, user_id) == reason
    for entry, left in zip(reversed(entries), ["hard_bounce", "manual", "unsubscribe", None], strict=True):
        await users.delete(f"/suppressions/{entry}")
        assert await suppressed(users, user_id) == left


async def test_suppressed_device_is_left_out(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Look-ups do not return a suppressed token, but the user keeps the device."""
    user_id = await add_user()
    for token in ("spared", "suppressed"):
        await users.post(f"/users/{user_id}/tokens", json={"provider": "fcm", "token": token})
    assert len((await contact_of(users, user_id))["tokens"]) == 2
    await users.post("/suppressions", json={"token": "suppressed", "reason": "invalid"})
    assert [token["token"] for token in (await contact_of(users, user_id))["tokens"]] == ["spared"]
    assert len((await users.get(f"/users/{user_id}")).json()["tokens"]) == 2


async def test_look_up_returns_categories(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Services need the categories to apply preferences; a new category appears within a moment."""
    asked = {"user_ids": [await add_user()]}
    assert "security" in (await users.post("/contacts", json=asked)).json()["categories"]
    await users.put("/categories/contests", json={"name": "Contests", "email": False})

    async def is_known() -> bool:
        known = (await users.post("/contacts", json=asked)).json()["categories"]
        return "contests" in known and known["contests"]["email"] is False

    await eventually(is_known)


async def test_contact_is_cached_in_redis(
    users: httpx.AsyncClient, add_user: AddUser, valkey_url: str
) -> None:
    """After one look-up, the contact is in Redis for at most a minute."""
    user_id = await add_user()
    await users.post("/contacts", json={"user_ids": [user_id]})
    async with open_redis(valkey_url) as redis:
        assert 0 < await redis.ttl(f"users:contact:{user_id}") <= 60


async def test_unreadable_cached_contact(
    users: httpx.AsyncClient, add_user: AddUser, valkey_url: str
) -> None:
    """A value that another version of the service has cached does no harm."""
    user_id = await add_user()
    async with open_redis(valkey_url) as redis:
        await redis.set(f"users:contact:{user_id}", b"\x81\xa3odd\x01", ex=60)
    assert await email_wanted(users, user_id) is True


async def test_slow_reader_does_not_cache_old_contact(
    users_settings: UsersSettings,
) -> None:
    """If a change commits between reading and caching, the change stays visible."""
    async with (
        open_schema(users_settings.database_url, "users") as database,
        open_redis(users_settings.cache_url) as redis,
    ):
        cache = ContactCache(redis, database)
        opt_outs = OptOuts([users_settings.service_secret], cache.forget)
        store = user_writer(database, cache.forget, opt_outs)
        user_id = (await store.add_user(NewUser(), actor="test")).user.id
        _, generation = await cache.read([user_id])
        read_before = await ContactStore(database, opt_outs).contacts([user_id])
        await store.change_user(user_id, UserPatch(email=None), actor="test")
        await cache.keep(read_before, generation)
        assert generation
        assert await cache.read([user_id]) == ({}, generation)


async def test_concurrent_look_ups_and_changes(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """With many readers and one writer, the last change is visible in the end."""
    user_id = await add_user()

    async def read() -> None:
        for _ in range(30):
            await email_wanted(users, user_id)

    async def write() -> None:
        for number in range(15):
            await users.put(f"/users/{user_id}/preferences", json={"email": number % 2 == 1})

    await asyncio.gather(read(), write(), read())
    await users.put(f"/users/{user_id}/preferences", json={"email": False})
    assert await email_wanted(users, user_id) is False


async def test_contacts_while_redis_is_down(
    on_own_valkey: httpx.AsyncClient, own_valkey: ValkeyNode, add_user: AddUser
) -> None:
    """Reads and changes work, and nothing outdated is returned when Redis is back."""
    user_id = await add_user()
    assert await email_wanted(on_own_valkey, user_id) is True
    own_valkey.stop()
    assert await email_wanted(on_own_valkey, user_id) is True
    changed = await on_own_valkey.put(f"/users/{user_id}/preferences", json={"email": False})
    assert changed.status_code == 200
    assert await email_wanted(on_own_valkey, user_id) is False

    async def is_ready_without() -> bool:
        ready = await on_own_valkey.get("/health/ready")
        return (ready.status_code, ready.json()["checks"]["redis"]["status"]) == (200, "warn")

    await eventually(is_ready_without)  # PostgreSQL has two seconds to answer
    own_valkey.start()
    assert await email_wanted(on_own_valkey, user_id) is False


async def test_change_while_redis_is_read_only(
    users_settings: UsersSettings,
    own_valkey: ValkeyNode,
    service_token: Callable[..., str],
    add_user: AddUser,
) -> None:
    """A change is visible immediately, even if Redis still has the old contact."""
    user_id = await add_user()
    hasty = msgspec.structs.replace(users_settings, cache_url=own_valkey.hasty_url)
    async with (
        open_app(hasty, background=False) as app,
        client_of(app, service_token("users")) as users,
        open_redis(own_valkey.url) as redis,
    ):

        async def is_cached() -> bool:
            return await email_wanted(users, user_id) and await holds_contact(redis, user_id)

        await eventually(is_cached)
        await redis.client_pause(60_000, all=False)
        await users.put(f"/users/{user_id}/preferences", json={"email": False})
        assert await holds_contact(redis, user_id)
        assert await email_wanted(users, user_id) is False
        await redis.client_unpause()


async def holds_contact(redis: Redis, user_id: str) -> bool:
    value = await redis.get(f"users:contact:{UUID(user_id)}")
    return isinstance(value, bytes) and user_id.encode() in value
