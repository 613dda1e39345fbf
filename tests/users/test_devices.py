"""Registering, moving and removing push tokens."""

import asyncio
import secrets
from base64 import urlsafe_b64encode
from collections.abc import Awaitable, Callable
from uuid import uuid4

import asyncpg
import httpx
import msgspec
import pytest
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, generate_private_key
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from support.polling import eventually
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings
from users.conftest import MAX_DEVICES

AddUser = Callable[..., Awaitable[str]]
AGE = "update users.removed_push_tokens set removed_at = now() - make_interval(days => $2) where id = $1"
KEPT = "select token from users.removed_push_tokens where user_id = $1 order by token"


async def register(users: httpx.AsyncClient, user_id: str, token: str, **fields: object) -> httpx.Response:
    return await users.post(f"/users/{user_id}/tokens", json={"provider": "fcm", "token": token, **fields})


async def tokens_of(users: httpx.AsyncClient, user_id: str) -> list[str]:
    contact = (await users.get(f"/users/{user_id}/contact")).json()
    return [token["token"] for token in contact["tokens"]]


async def test_registered_device_belongs_to_its_user(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The user and the contact contain the token, oldest first."""
    user_id = await add_user()
    first = await register(users, user_id, "part-1", platform="ios")
    second = await register(users, user_id, "part-2")
    person = (await users.get(f"/users/{user_id}")).json()

    assert (first.status_code, second.status_code) == (201, 201)
    assert first.json()["platform"] == "ios"
    assert person["tokens"] == [first.json(), second.json()]
    assert await tokens_of(users, user_id) == ["part-1", "part-2"]


async def test_registering_a_device_again(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Apps register at every start: the token keeps its id, and its last use is updated."""
    user_id = await add_user()
    facts = {"platform": "android", "locale": "pt-BR", "time_zone": "America/Sao_Paulo"}
    first = (await register(users, user_id, "again", **facts)).json()
    second = await register(users, user_id, "again")
    seen = second.json()["last_seen"]
    assert second.status_code == 200
    assert seen > first["last_seen"]
    assert second.json() == {**first, "last_seen": seen}
    assert facts.items() <= first.items()
    assert await tokens_of(users, user_id) == ["again"]


async def test_token_moves_to_new_user(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A user who signs in on a shared phone gets its notifications, and the previous user gets none."""
    before, after = await add_user(), await add_user()
    first = await register(users, before, "shared")
    assert await tokens_of(users, before) == ["shared"]

    moved = await register(users, after, "shared")
    assert (moved.status_code, moved.json()["id"]) == (200, first.json()["id"])
    assert await tokens_of(users, before) == []
    assert await tokens_of(users, after) == ["shared"]


@pytest.mark.parametrize(
    ("provider", "stored", "spellings"),
    [
        ("apns", "{0}{0}", ["{1}{1}", "{0}{1}", " {0} {1}\n"]),
        ("onesignal", "{2}", ["{3}", "{3}\r\n"]),
        ("fcm", "{0}:APA91bG", ["{0}:APA91bG\n", "\t{0}: APA91bG "]),
        ("expo", "ExponentPushToken[{1}]", ["ExponentPushToken[{1}]\n"]),
    ],
)
async def test_spellings_of_a_token(
    users: httpx.AsyncClient, add_user: AddUser, provider: str, stored: str, spellings: list[str]
) -> None:
    """White space, and capitals in hexadecimal tokens, mean the same device, which moves to its new user."""
    before, after, device = await add_user(), await add_user(), uuid4()
    forms = (device.hex, device.hex.upper(), str(device), str(device).upper())
    first = await register(users, before, stored.format(*forms), provider=provider)
    for spelling in spellings:
        again = await register(users, after, spelling.format(*forms), provider=provider)
        assert (again.status_code, again.json()["id"]) == (200, first.json()["id"])
    assert await tokens_of(users, before) == []
    assert await tokens_of(users, after) == [stored.format(*forms)]


async def test_concurrent_users_of_one_token(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """In any order of requests, one user has the device in the end, in all caches."""
    owners = [await add_user() for _ in range(3)]
    for _ in range(4):
        await asyncio.gather(*(register(users, owner, "contested") for owner in owners * 2))
    held = [await tokens_of(users, owner) for owner in owners]
    assert sorted(held) == [[], [], ["contested"]]


async def test_removed_token_keeps_its_reason(
    users: httpx.AsyncClient, add_user: AddUser, module_database: str
) -> None:
    """Removing a dead token twice is not an error, and support can still see the reason."""
    user_id = await add_user()
    token_id = (await register(users, user_id, "dead")).json()["id"]
    path = f"/users/{user_id}/tokens/{token_id}"
    answers = [await users.delete(path, params={"reason": "UNREGISTERED"}) for _ in range(2)]

    assert [answer.status_code for answer in answers] == [204, 204]
    assert await tokens_of(users, user_id) == []
    connection = await asyncpg.connect(module_database)
    kept = await connection.fetch(
        "select token, reason from users.removed_push_tokens where id = $1", token_id
    )
    await connection.close()
    assert [tuple(row) for row in kept] == [("dead", "UNREGISTERED")]


async def test_removed_devices_are_deleted(
    users_settings: UsersSettings, users: httpx.AsyncClient, add_user: AddUser, module_database: str
) -> None:
    """With a retention of 30 days, devices that were removed earlier are deleted."""
    user_id = await add_user()
    connection = await asyncpg.connect(module_database)
    try:
        for days, token in ((31, "older"), (29, "newer")):
            token_id = (await register(users, user_id, token)).json()["id"]
            await users.delete(f"/users/{user_id}/tokens/{token_id}")
            await connection.execute(AGE, token_id, days)

        async def kept() -> list[str]:
            rows = await connection.fetch(KEPT, user_id)
            return [row["token"] for row in rows]

        async def is_deleted() -> bool:
            return await kept() == ["newer"]

        assert await kept() == ["newer", "older"]
        async with open_app(msgspec.structs.replace(users_settings, retention_days=30)):
            await eventually(is_deleted)
    finally:
        await connection.close()


async def test_removing_a_token_with_any_reason(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A long or unusual response of a provider never prevents the removal."""
    for reason in ("", "long" * 1000, "nul\0 ü “quoted”"):
        user_id = await add_user()
        token_id = (await register(users, user_id, "odd")).json()["id"]
        answer = await users.delete(f"/users/{user_id}/tokens/{token_id}", params={"reason": reason})
        assert answer.status_code == 204, answer.text
        assert await tokens_of(users, user_id) == []


async def test_late_removal_does_not_affect_new_user(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A removal for the previous user of a token does not take it from the next one."""
    before, after = await add_user(), await add_user()
    token_id = (await register(users, before, "late")).json()["id"]
    await register(users, after, "late")
    await users.delete(f"/users/{before}/tokens/{token_id}")
    assert await tokens_of(users, after) == ["late"]


async def test_removed_token_returns_with_new_id(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A report about the old registration therefore cannot remove the new one."""
    user_id = await add_user()
    old = (await register(users, user_id, "back")).json()["id"]
    await users.delete(f"/users/{user_id}/tokens/{old}")
    new = await register(users, user_id, "back")
    await users.delete(f"/users/{user_id}/tokens/{old}")
    assert new.status_code == 201
    assert await tokens_of(users, user_id) == ["back"]


async def test_longest_token(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A token can have 4,096 characters, although PostgreSQL's index entries cannot."""
    user_id = await add_user()
    token = "".join(str(uuid4()) for _ in range(114))[:4096]
    assert (await register(users, user_id, token)).status_code == 201
    assert await tokens_of(users, user_id) == [token]


@pytest.mark.expensive
async def test_limit_on_devices(users: httpx.AsyncClient, add_user: AddUser, module_database: str) -> None:
    """Of 100 tokens, the 20 most recently used ones stay, and the others are kept with the reason."""
    user_id = await add_user()
    await register(users, user_id, "many-first")
    for number in range(98):
        await register(users, user_id, f"many-{number}")
    await register(users, user_id, "many-79")  # used again
    await register(users, user_id, "many-last")
    contact = (await users.get(f"/users/{user_id}/contact")).json()
    connection = await asyncpg.connect(module_database)
    gone = await connection.fetch(
        "select reason, count(*) from users.removed_push_tokens where user_id = $1 group by reason", user_id
    )
    await connection.close()

    kept = {"many-last", "many-79", *(f"many-{number}" for number in range(80, 98))}
    assert {token["token"] for token in contact["tokens"]} == kept
    assert [tuple(row) for row in gone] == [("device_limit", 80)]


async def test_limit_on_concurrently_registered_devices(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """The limit applies in any order of requests."""
    user_id = await add_user()
    for number in range(MAX_DEVICES - 2):
        await register(users, user_id, f"before-{number}")
    answers = await asyncio.gather(*(register(users, user_id, f"once-{number}") for number in range(6)))
    assert {answer.status_code for answer in answers} == {201}
    assert len(await tokens_of(users, user_id)) == MAX_DEVICES


async def test_registering_a_browser(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Its endpoint identifies it. New keys replace old ones, and extra fields are ignored."""
    user_id = await add_user()
    subscription = {"endpoint": "https://push.example.com/send/abc", "keys": browser_keys()}
    first = await users.post(
        f"/users/{user_id}/tokens",
        json={"provider": "webpush", "subscription": {**subscription, "expirationTime": None}},
    )
    renewed = {**subscription, "keys": browser_keys()}
    more = {"expirationTime": 1_798_761_600_000.5, "options": {"userVisibleOnly": True}}
    keys = {**renewed["keys"], "another": "AAAA"}
    second = await users.post(
        f"/users/{user_id}/tokens",
        json={"provider": "webpush", "subscription": {**renewed, **more, "keys": keys}},
    )
    contact = (await users.get(f"/users/{user_id}/contact")).json()

    assert (first.status_code, second.status_code) == (201, 200), first.text
    assert first.json()["token"] == subscription["endpoint"]
    assert first.json()["platform"] == "web"
    assert contact["tokens"] == [second.json()]
    assert contact["tokens"][0]["subscription"] == renewed


@pytest.mark.parametrize("host", ["localhost:8025", "127.0.0.1:8025", "[::1]:8025"])
async def test_local_push_service_without_tls(users: httpx.AsyncClient, add_user: AddUser, host: str) -> None:
    """A subscription at a simulated push service on loopback is accepted without TLS."""
    subscription = {"endpoint": f"http://{host}/webpush/abc", "keys": browser_keys()}
    answer = await users.post(
        f"/users/{await add_user()}/tokens", json={"provider": "webpush", "subscription": subscription}
    )
    assert answer.status_code == 201, answer.text


def browser_keys() -> dict[str, str]:
    """The keys a browser makes, in unpadded base64url as `PushSubscription.toJSON()` has them."""
    point = generate_private_key(SECP256R1()).public_key()
    p256dh = point.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
    return {
        name: urlsafe_b64encode(value).rstrip(b"=").decode()
        for name, value in {"p256dh": p256dh, "auth": secrets.token_bytes(16)}.items()
    }
