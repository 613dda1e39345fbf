"""Finding the users that requests name, and storing new ones."""

import asyncio
from collections.abc import Callable
from contextlib import AsyncExitStack
from functools import partial
from typing import Any
from uuid import uuid4

import httpx
import pytest

from support.servers import client_of
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings
from users.conftest import AddUser, fresh_phone

PROCESSES = 10
SPELLINGS = (
    "{local}@bücher.example",
    "{local}@BÜCHER.EXAMPLE",
    "  {local}@bücher.example ",
    "{local}@xn--bcher-kva.example",
    "{local}@XN--BCHER-KVA.example",
    "<{local}@bücher.example>",
    "Ada Lovelace <{local}@bücher.example>",
    '"Lovelace, Ada" <{local}@Bücher.example>',
    "Ada L. <{local}@xn--bcher-kva.example>",
    "{upper}@bücher.example",
)


def fresh() -> str:
    return f"{uuid4().hex}@example.com"


async def ask(users: httpx.AsyncClient, *named: object, dry_run: bool = False) -> list[dict[str, Any]]:
    wanted = [{"to": to, "actor": "test"} for to in named]
    answer = await users.post("/recipients", json={"recipients": wanted, "dry_run": dry_run})
    assert answer.status_code == 200, answer.text
    found: list[dict[str, Any]] = answer.json()["recipients"]
    return found


async def ids_of(users: httpx.AsyncClient, *named: object) -> list[str]:
    return [one["user_id"] for one in await ask(users, *named)]


async def person(users: httpx.AsyncClient, user_id: str) -> dict[str, Any]:
    found: dict[str, Any] = (await users.get(f"/users/{user_id}")).json()
    return found


async def people_at(users: httpx.AsyncClient, address: str) -> list[dict[str, Any]]:
    params = {"email" if "@" in address else "phone": address}
    found: list[dict[str, Any]] = (await users.get("/users", params=params)).json()["users"]
    return found


BY_ADDRESS = pytest.mark.parametrize(
    ("field", "address"), [("email", fresh), ("phone", fresh_phone)], ids=["email", "phone"]
)


async def test_spellings_of_an_address(users: httpx.AsyncClient) -> None:
    """Case, spaces, a name and punycode lead to the same user, concurrently or one after the other."""
    local = uuid4().hex
    spelled = [one.format(local=local, upper=local.upper()) for one in SPELLINGS]
    at_once = await ids_of(users, *spelled)
    later = [(await ids_of(users, one))[0] for one in spelled]
    assert len({*at_once, *later}) == 1
    assert len(await people_at(users, f"{local}@bücher.example")) == 1


async def test_spellings_of_a_phone_number(users: httpx.AsyncClient) -> None:
    """Spaces and hyphens lead to the same user."""
    phone = fresh_phone()
    country, *rest = phone[:3], phone[3:7], phone[7:]
    spelled = [phone, f"  {country} {rest[0]}-{rest[1]}", f"{country} (0){' '.join(''.join(rest))}"]
    assert len({*await ids_of(users, *spelled, {"phone": phone})}) == 1
    assert len(await people_at(users, phone)) == 1


@pytest.mark.expensive
async def test_concurrent_requests_store_one_user(
    users_settings: UsersSettings, users: httpx.AsyncClient, service_token: Callable[..., str]
) -> None:
    """A new recipient in ten processes at the same time is stored once, by whatever key."""
    email, both, own_id, phone = fresh(), fresh(), uuid4().hex, fresh_phone()
    device = {"device": {"provider": "fcm", "token": uuid4().hex}}
    named = [email, {"external_id": own_id, "email": both, "name": "Ada", "confirmed": True}, both, device]
    named += [phone, {"email": fresh(), "phone": phone}]
    async with AsyncExitStack() as open_ones:
        clients = []
        for _ in range(PROCESSES):
            app = await open_ones.enter_async_context(open_app(users_settings, background=False))
            client = client_of(app, partial(service_token, "users"))
            clients.append(await open_ones.enter_async_context(client))
        answers = await asyncio.gather(*(ids_of(one, *named) for one in clients for _ in range(3)))
    assert len({tuple(answer) for answer in answers}) == 1
    assert [len(await people_at(users, address)) for address in (email, both, phone)] == [1, 1, 1]
    assert (await people_at(users, both))[0]["external_id"] == own_id


@BY_ADDRESS
async def test_later_details_of_a_recipient(
    users: httpx.AsyncClient, field: str, address: Callable[[], str]
) -> None:
    """A name and a confirming account that come later belong to the same user."""
    known_as, own_id = address(), uuid4().hex
    (first,) = await ids_of(users, known_as)
    (named,) = await ids_of(users, {field: known_as, "name": "Ada", "locale": "pt-BR"})
    account = {"external_id": own_id, field: known_as, "confirmed": True, "attributes": {"plan": "gold"}}
    (known,) = await ids_of(users, account)
    (later,) = await ids_of(users, {"external_id": own_id})
    found = await person(users, first)
    assert (named, known, later) == (first, found["id"], found["id"])
    assert (found["name"], found["locale"], found["external_id"]) == ("Ada", "pt-BR", own_id)
    assert found["attributes"] == {"plan": "gold"}


async def test_address_of_user_known_by_phone(users: httpx.AsyncClient) -> None:
    """A user who got a code by phone gets the first address that comes with the number, but not another."""
    phone, emails = fresh_phone(), [fresh(), fresh()]
    (first,) = await ids_of(users, phone)
    both = [(await ids_of(users, {"email": email, "phone": phone}))[0] for email in emails]
    assert both[0] == first != both[1]
    assert await ids_of(users, phone, *emails) == [first, *both]


async def test_updating_a_recipient_by_external_id(users: httpx.AsyncClient) -> None:
    """Given details replace the stored ones, and omitted ones do not change."""
    own_id, old, new = uuid4().hex, fresh(), fresh()
    (first,) = await ids_of(users, {"external_id": own_id, "email": old, "name": "Ada", "locale": "en"})
    (again,) = await ids_of(users, {"external_id": own_id, "email": new, "time_zone": "Europe/London"})
    found = await person(users, first)
    assert first == again
    assert (found["email"], found["name"]) == (new, "Ada")
    assert (found["locale"], found["time_zone"]) == ("en", "Europe/London")
    log = (await users.get("/audit-log", params={"subject": first})).json()["entries"]
    assert [(one["action"], sorted(one["detail"]["fields"])) for one in log] == [
        ("user.changed", ["email", "time_zone"]),
        ("user.created", ["email", "external_id", "locale", "name"]),
    ]


async def test_address_does_not_change_user_with_external_id(users: httpx.AsyncClient) -> None:
    """Details that contradict a user with an external id are ignored if the request lacks that id."""
    own_id, email = uuid4().hex, fresh()
    (ada,) = await ids_of(users, {"external_id": own_id, "email": email, "name": "Ada", "confirmed": True})
    (found,) = await ids_of(users, {"email": email, "name": "Bob", "locale": "de"})
    assert found == ada
    assert ((await person(users, ada))["name"], (await person(users, ada))["locale"]) == ("Ada", None)


@BY_ADDRESS
async def test_users_who_share_an_address(
    users: httpx.AsyncClient, add_user: AddUser, field: str, address: Callable[[], str]
) -> None:
    """The address alone means the account that confirmed it first. External ids distinguish the users."""
    shared, ada_id, bob_id = address(), uuid4().hex, uuid4().hex
    ada = await add_user(external_id=ada_id, confirmed=True, **{field: shared})
    (bob,) = await ids_of(users, {"external_id": bob_id, field: shared, "name": "Bob", "confirmed": True})
    assert bob != ada
    assert await ids_of(users, shared, {"external_id": ada_id}, {"external_id": bob_id}) == [ada, ada, bob]


async def test_two_external_ids_for_one_address(users: httpx.AsyncClient) -> None:
    """If two new ids confirm the address of a guest in one call, the first one gets that guest."""
    email, ids = fresh(), sorted(uuid4().hex for _ in range(2))
    (first,) = await ids_of(users, email)
    ada, bob = await ids_of(users, *({"external_id": one, "email": email, "confirmed": True} for one in ids))
    assert (await person(users, first))["id"] == ada != bob


async def test_name_in_address_replaces_no_name(users: httpx.AsyncClient) -> None:
    """`Ada <…>` sets the name of a user without one, and renames no others."""
    email = fresh()
    (first,) = await ids_of(users, email)
    await ask(users, f"Ada <{email}>")
    await ask(users, f"Somebody else <{email}>")
    assert (await person(users, first))["name"] == "Ada"


async def test_line_break_in_recipient_name(users: httpx.AsyncClient) -> None:
    """Text that looks like a header becomes part of the name, and only the address in brackets counts."""
    email = fresh()
    (found,) = await ids_of(users, f"Ada\r\nBcc: eve@example.com <{email}>")
    stored = await person(users, found)
    assert (stored["name"], stored["email"]) == ("Ada Bcc: eve@example.com", email)


@BY_ADDRESS
async def test_recipient_after_an_erasure(
    users: httpx.AsyncClient, field: str, address: Callable[[], str]
) -> None:
    """The same address and external id are then a new user."""
    named = {"external_id": uuid4().hex, field: address(), "confirmed": True}
    (first,) = await ids_of(users, named)
    (await users.delete(f"/users/{first}")).raise_for_status()
    (second,) = await ids_of(users, named)
    assert second != first
    assert await ids_of(users, named[field]) == [second]


async def test_recipient_named_by_device(users: httpx.AsyncClient) -> None:
    """The device finds its user. A new user is stored with the device, and can get an address later."""
    device = {"provider": "fcm", "token": uuid4().hex}
    first, again = [(await ids_of(users, {"device": device}))[0] for _ in range(2)]
    email = fresh()
    (named,) = await ids_of(users, {"email": email, "device": device})
    found = await person(users, named)
    assert first == again == named
    assert [(one["provider"], one["token"]) for one in found["tokens"]] == [("fcm", device["token"])]
    assert await ids_of(users, {"device": device}, email) == [named, named]


async def test_device_of_user_with_external_id(users: httpx.AsyncClient) -> None:
    """It is registered in requests with the external id, and not with the address alone."""
    own_id, email = uuid4().hex, fresh()
    tokens = sorted(uuid4().hex for _ in range(3))
    named = [{"external_id": own_id, "device": {"provider": "fcm", "token": one}} for one in tokens[:2]]
    ada, _ = await ids_of(users, *named)
    await ids_of(users, {"external_id": own_id, "email": email, "confirmed": True})
    await ids_of(users, {"email": email, "device": {"provider": "fcm", "token": tokens[2]}})
    assert sorted(one["token"] for one in (await person(users, ada))["tokens"]) == tokens[:2]


@pytest.mark.parametrize(
    ("to", "field"),
    [
        ("customer-4711", "$"),
        ("ada@example.com, eve@example.com", "$"),
        ("ada@example.com\r\nBcc: eve@example.com", "$"),
        ("+44 7900", "$"),
        ("+49 30 123456", "$"),
        ({"email": "ada"}, "$.email"),
        ({"phone": "07900 900123"}, "$.phone"),
        ({"name": "Ada"}, "$"),
        ({"external_id": "x", "confirmed": True}, "$.confirmed"),
        ({"external_id": "x", "time_zone": "Mars/Olympus"}, "$.time_zone"),
        ({"email": "ada@example.com", "name": "nul\0"}, "$.name"),
        ({"device": {"provider": "fcm"}}, "$.device.token"),
    ],
    ids=str,
)
async def test_invalid_recipient(users: httpx.AsyncClient, to: object, field: str) -> None:
    """The error names the field, and affects only that recipient."""
    wrong, right = await ask(users, to, fresh())
    assert [fault["field"] for fault in wrong["errors"]] == [field]
    assert "user_id" not in wrong
    assert right["user_id"]


async def test_number_without_country_code(users: httpx.AsyncClient) -> None:
    """A text could be an address, a number or an id, so the error explains how to write each."""
    (wrong,) = await ask(users, "07900 900123")
    assert "a phone number with its country code, such as +447900900123" in wrong["errors"][0]["message"]


async def test_unknown_external_id_without_address(users: httpx.AsyncClient) -> None:
    """A user who could not be reached is not stored."""
    own_id = uuid4().hex
    assert await ask(users, {"external_id": own_id}, {"external_id": own_id, "name": "Ada"}) == [{}, {}]
    assert (await users.get("/users", params={"external_id": own_id})).json()["users"] == []


async def test_dry_run_stores_no_user(users: httpx.AsyncClient) -> None:
    """A dry run returns how a new user would be reached, and stores nothing."""
    email = fresh()
    (found,) = await ask(users, {"email": email, "time_zone": "Asia/Tokyo"}, dry_run=True)
    assert (found["contact"]["email"], found["contact"]["time_zone"]) == (email, "Asia/Tokyo")
    assert await people_at(users, email) == []
    log = (await users.get("/audit-log", params={"subject": found["user_id"]})).json()["entries"]
    assert log == []


async def test_only_services_can_look_up_recipients(
    users: httpx.AsyncClient, service_token: Callable[..., str]
) -> None:
    """A token without the scope is rejected."""
    token = service_token("users", "users:read")
    answer = await users.post(
        "/recipients", json={"recipients": []}, headers={"Authorization": f"Bearer {token}"}, auth=None
    )
    assert answer.status_code == 403


async def test_long_locale_fails_only_its_recipient(users: httpx.AsyncClient) -> None:
    """A gateway of an earlier release passes on a locale of any length, together with other recipients."""
    long, other = await ask(users, {"email": fresh(), "locale": "en" + "-variant" * 500}, fresh())
    assert long["errors"] == [{"field": "$.locale", "message": "A locale can have up to 2,668 characters"}]
    assert other["user_id"]
