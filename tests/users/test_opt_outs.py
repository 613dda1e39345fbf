"""Opt-outs belong to the recipient and to the address, until the recipient opts in again."""

import json
from collections.abc import Awaitable, Callable
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx
import msgspec
import pytest

from support.servers import SERVICE_SECRET, client_of
from tidings.client.internal.links import preferences_path, unsubscribe_path
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings
from users.conftest import fresh_phone
from users.pages import page_of

AddUser = Callable[..., Awaitable[str]]
ONE_CLICK = {"List-Unsubscribe": "One-Click"}


def new_address() -> str:
    return f"{uuid4().hex}@example.com"


async def unsubscribe(users: httpx.AsyncClient, user_id: str, category: str | None = "marketing") -> None:
    answer = await users.post(unsubscribe_path(SERVICE_SECRET, UUID(user_id), category), data=ONE_CLICK)
    assert answer.status_code == 200, answer.text


async def wanted(users: httpx.AsyncClient, user_id: str, channel: str = "email") -> bool:
    """Whether workers may send marketing to the user, according to the contact."""
    contact = (await users.get(f"/users/{user_id}/contact")).json()["preferences"]
    return contact[channel] and contact["categories"].get("marketing", {}).get(channel) is not False


async def turn(users: httpx.AsyncClient, user_id: str, **turned: bool) -> None:
    """Save the preference centre with some switches turned."""
    path = preferences_path(SERVICE_SECRET, UUID(user_id))
    answer = await users.post(path, data=page_of(await users.get(path)).form(**turned))
    assert answer.status_code == 200, answer.text


async def choose(users: httpx.AsyncClient, user_id: str, channel: str, *, wants: bool) -> None:
    """Turn marketing on or off on a channel, as the recipient does on a settings page of a caller."""
    patch = {"categories": {"marketing": {channel: wants}}}
    answer = await users.patch(f"/users/{user_id}/preferences", params={"by": "recipient"}, json=patch)
    assert answer.status_code == 200, answer.text


async def test_opt_out_applies_to_all_users_with_address(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """It applies to present and future users with the address, in upper or lower case, and to no others."""
    address = new_address()
    person, twin = await add_user(email=address), await add_user(email=address.upper())
    other = await add_user(email=new_address())
    assert [await wanted(users, one) for one in (person, twin, other)] == [True, True, True]
    await unsubscribe(users, person)
    later = await add_user(email=address)
    assert [await wanted(users, one) for one in (person, twin, later, other)] == [False, False, False, True]
    assert (await users.get(f"/users/{later}/preferences")).json()["email"] is True


async def test_user_contains_opt_outs(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A user's response lists the recipient's own opt-outs with their dates, without changes by callers."""
    address = new_address()
    person, twin = await add_user(email=address), await add_user(email=address)
    await users.patch(f"/users/{person}/preferences", json={"push": False})
    await unsubscribe(users, person)
    (opt_out,), (same,) = [(await users.get(f"/users/{one}")).json()["opt_outs"] for one in (person, twin)]
    assert (opt_out["channel"], opt_out["category"]) == ("email", "marketing")
    assert same == opt_out
    listed = (await users.get("/users", params={"email": address})).json()["users"]
    assert [one["opt_outs"] for one in listed] == [[opt_out], [opt_out]]


async def test_opt_out_survives_an_erasure(
    users: httpx.AsyncClient, users_settings: UsersSettings, add_user: AddUser
) -> None:
    """Only a digest of the address is kept, and the next user with the address gets no marketing."""
    address = new_address()
    user_id = await add_user(email=address)
    await unsubscribe(users, user_id)
    await users.delete(f"/users/{user_id}")
    assert await wanted(users, await add_user(email=address)) is False
    connection = await asyncpg.connect(users_settings.database_url)
    try:
        kept = await connection.fetch("select subject from users.opt_outs")
    finally:
        await connection.close()
    assert all(address.encode() not in row["subject"] for row in kept)


async def test_opt_out_of_a_phone(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """An opt-out from text messages applies to the number, even after an erasure. Others do not."""
    phone = fresh_phone()
    person, twin = [await add_user(email=None, phone=phone), await add_user(phone=phone)]
    for channel in ("sms", "email"):
        await choose(users, person, channel, wants=False)
    await users.delete(f"/users/{person}")
    later = await add_user(phone=phone)
    for user_id in (twin, later):
        assert [await wanted(users, user_id, channel) for channel in ("sms", "email")] == [False, True]


async def test_opting_in_on_a_shared_phone(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """An opt-in applies to text messages of all users with the number, but only to the user's own emails."""
    phone = fresh_phone()
    people = [await add_user(phone=phone) for _ in range(2)]
    for channel in ("sms", "email"):
        for user_id in people:
            await choose(users, user_id, channel, wants=False)
        await choose(users, people[0], channel, wants=True)
    assert [await wanted(users, one, "sms") for one in people] == [True, True]
    assert [await wanted(users, one, "email") for one in people] == [True, False]


@pytest.mark.parametrize(
    ("way", "field", "fresh", "channel"),
    [
        ("patch", "email", new_address, "email"),
        ("put", "email", new_address, "email"),
        ("import", "email", new_address, "email"),
        ("patch", "phone", fresh_phone, "sms"),
        ("put", "phone", fresh_phone, "sms"),
        ("import", "phone", fresh_phone, "sms"),
    ],
)
async def test_opt_out_after_changed_address(
    *,
    users: httpx.AsyncClient,
    add_user: AddUser,
    way: str,
    field: str,
    fresh: Callable[[], str],
    channel: str,
) -> None:
    """It stays with the user and applies to both addresses."""
    old, new, names = {field: fresh()}, {field: fresh()}, (uuid4().hex, uuid4().hex)
    person, twin = [await add_user(**old, external_id=name, confirmed=True) for name in names]
    await choose(users, person, channel, wants=False)
    bystander = await add_user(**new)
    assert await wanted(users, bystander, channel) is True
    for user_id, name in ((twin, names[1]), (person, names[0])):
        match way:
            case "patch":
                answer = await users.patch(f"/users/{user_id}", json=new)
            case "put":
                answer = await users.put(f"/users/external/{name}", json=new)
            case _:
                line = json.dumps({"external_id": name, "confirmed": True, "merge": False, **new})
                headers = {"Content-Type": "application/x-ndjson"}
                answer = await users.post("/users/import", content=line, headers=headers)
        assert answer.status_code == 200, answer.text
    everybody = [person, twin, bystander, await add_user(**old), await add_user(**new)]
    assert [await wanted(users, one, channel) for one in everybody] == [False] * 5


async def test_callers_cannot_remove_opt_outs(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Whether callers replace, patch or reset preferences, the recipient's opt-outs stay."""
    user_id = await add_user(email=new_address(), time_zone="Asia/Tokyo")
    path = f"/users/{user_id}/preferences"
    await unsubscribe(users, user_id)
    quiet = {"quiet_hours": [{"start": "22:00", "end": "07:00"}]}
    news: dict[str, Any] = {"categories": {"marketing": {"email": True}}}
    for method, body in (("PUT", quiet), ("PUT", news), ("PATCH", news), ("PATCH", {"categories": None})):
        answer = await users.request(method, path, json=body)
        assert answer.status_code == 200, answer.text
        assert answer.json()["categories"]["marketing"]["email"] is False
        assert await wanted(users, user_id) is False


async def test_opting_in_again(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Recipients can do so in the preference centre, or through a caller who says that it is their choice."""
    address = new_address()
    person, twin = await add_user(email=address), await add_user(email=address)
    await unsubscribe(users, person)
    await turn(users, twin, marketing_email=True)
    assert [await wanted(users, one) for one in (person, twin)] == [True, True]
    patch = {"categories": {"marketing": {"email": False}}}
    path = f"/users/{person}/preferences"
    await users.patch(path, params={"by": "recipient"}, json=patch)
    assert [await wanted(users, one) for one in (person, twin)] == [False, False]
    patch["categories"]["marketing"]["email"] = True
    await users.patch(path, params={"by": "recipient"}, json=patch)
    assert [await wanted(users, one) for one in (person, twin)] == [True, True]


async def test_opt_out_from_push_stays_with_device(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A new user of the device gets no such push notifications either, but still gets emails."""
    device = {"provider": "fcm", "token": uuid4().hex}
    person = await add_user(email=None)
    await users.post(f"/users/{person}/tokens", json=device)
    await turn(users, person, marketing_push=False)
    await users.delete(f"/users/{person}")
    later = await add_user(email=None)
    assert await wanted(users, later, "push") is True
    await users.post(f"/users/{later}/tokens", json=device)
    assert [await wanted(users, later, channel) for channel in ("push", "email")] == [False, True]


async def test_opt_out_of_a_device_counts_only_if_all_devices_have_it(users, add_user):
    """A device's earlier owner cannot turn off push notifications for a user with another device."""
    used, new = ({"provider": "fcm", "token": uuid4().hex} for _ in range(2))
    earlier = await add_user(email=None)
    await users.post(f"/users/{earlier}/tokens", json=used)
    await turn(users, earlier, marketing_push=False)
    await users.delete(f"/users/{earlier}")
    later = await add_user(email=None)
    for device in (new, used):
        (await users.post(f"/users/{later}/tokens", json=device)).raise_for_status()
    assert await wanted(users, later, "push") is True


async def test_opt_outs_after_changed_service_secret(
    users: httpx.AsyncClient,
    users_settings: UsersSettings,
    add_user: AddUser,
) -> None:
    """Opt-outs that were stored under an earlier secret apply while that secret is configured."""
    address = new_address()
    await unsubscribe(users, await add_user(email=address))
    later = await add_user(email=address)
    settings = msgspec.structs.replace(
        users_settings, service_secret="n" * 32, old_service_secrets=(SERVICE_SECRET,)
    )
    async with open_app(settings, background=False) as app, client_of(app) as client:
        page = page_of(await client.get(preferences_path(SERVICE_SECRET, UUID(later))))
    assert page.switches["on", "marketing/email"] is False


async def test_conditional_change_of_preferences(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """With the last `ETag`, a change cannot overwrite another one."""
    user_id = await add_user(email=new_address())
    path = f"/users/{user_id}/preferences"
    read = await users.get(path)
    compressed = {"If-Match": f"W/{read.headers['etag']}"}
    first = await users.patch(path, json={"push": False}, headers=compressed)
    late = [
        await users.request(method, path, json={}, headers={"If-Match": read.headers["etag"]})
        for method in ("PUT", "PATCH")
    ]
    assert first.status_code == 200
    assert [(answer.status_code, answer.json()["code"]) for answer in late] == [
        (412, "changed_meanwhile")
    ] * 2
    assert (await users.get(path)).headers["etag"] == first.headers["etag"]
