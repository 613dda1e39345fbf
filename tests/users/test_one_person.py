"""An account gets nothing from an address that it has not confirmed, whichever call stores it."""

import asyncio
import json
from urllib.parse import quote
from uuid import uuid4

import pytest

from users.conftest import fresh_phone
from users.test_recipients import BY_ADDRESS, fresh, ids_of, people_at, person

ROOM = {"provider": "webhook", "address": "https://hooks.example.com/of-ada"}


async def by_put(users, name, /, **fields):
    return (await users.put(f"/users/external/{name}", json=fields)).raise_for_status()


async def by_post(users, name, /, **fields):
    return (await users.post("/users", json={"external_id": name, **fields})).raise_for_status()


async def by_to(users, name, /, **fields):
    await ids_of(users, {"external_id": name, **fields})


async def by_import(users, name, /, **fields):
    line = json.dumps({"external_id": name, **fields})
    headers = {"Content-Type": "application/x-ndjson"}
    (await users.post("/users/import", content=line, headers=headers)).raise_for_status()


async def by_patch(users, name, /, **fields):
    (await users.post("/users/identify", json={"external_id": name})).raise_for_status()
    (await users.patch(f"/users/{name}", json=fields)).raise_for_status()


WAYS = (by_put, by_post, by_patch, by_to, by_import)
EVERY_WAY = pytest.mark.parametrize("store", WAYS)


@pytest.fixture
def name():
    """An unused external id."""
    return uuid4().hex[:20]


async def export_of(users, user_id):
    return (await users.get(f"/users/{user_id}/export")).raise_for_status().json() | {"exported_at": None}


@EVERY_WAY
@BY_ADDRESS
async def test_sign_up_gets_nothing_of_the_guest(users, store, name, field, address):
    """The account can correct its address and be erased, and the guest still has everything."""
    typed = address()
    details = {field: typed, "name": "Ada", "device": {"provider": "fcm", "token": name}}
    (guest,) = await ids_of(users, details | {"attributes": {"tags": ["news"]}})
    (await users.put(f"/audiences/{name}", json={"name": "News"})).raise_for_status()
    (await users.post(f"/audiences/{name}/members", json={"add": [guest]})).raise_for_status()
    (await users.post(f"/users/{guest}/destinations", json=ROOM)).raise_for_status()
    (await users.post(f"/users/{guest}/mutes", json={"add": [{"topic": "a"}]})).raise_for_status()
    before = await export_of(users, guest)

    await store(users, name, **{field: typed})

    export = await export_of(users, name)
    account = export["user"]
    assert account["confirmed"] == {field: False}
    assert not any(account[one] for one in ("name", "attributes", "tokens", "destinations"))
    assert (export["audiences"], export["mutes"]) == ([], [])
    assert await ids_of(users, typed) == [guest]
    await by_to(users, name, **{field: address()})
    (await users.post("/users/erase", json={"external_id": name, "addresses": []})).raise_for_status()
    assert await export_of(users, guest) == before


@EVERY_WAY
@BY_ADDRESS
async def test_unconfirmed_address_means_a_new_guest(users, store, name, field, address):
    """The account does not collect what is sent to the address alone, until it confirms the address."""
    typed = address()
    await store(users, name, **{field: typed})
    (guest,) = await ids_of(users, typed)
    assert (await person(users, guest))["external_id"] is None
    await by_to(users, name, **{field: typed}, confirmed=True)
    assert (await person(users, name))["merged_ids"] == [guest]


async def test_concurrent_sign_ups_leave_the_guest_alone(users, name):
    """Each new id gets an account, and the address alone gets one guest."""
    address = fresh()
    sign_ups = [way(users, f"{name}-{number}", email=address) for number, way in enumerate(WAYS)]
    await asyncio.gather(ids_of(users, address), *sign_ups, ids_of(users, address))
    found = sorted(one["external_id"] or "" for one in await people_at(users, address))
    assert found == ["", *(f"{name}-{number}" for number in range(len(WAYS)))]


async def test_new_id_only_gets_the_device_of_a_guest(users, name):
    """The guest keeps its details."""
    device = {"provider": "fcm", "token": name}
    (guest,) = await ids_of(users, {"device": device, "name": "Ada"})
    await by_to(users, name, device=device)
    found = [await person(users, one) for one in (guest, name)]
    assert [(one["name"], len(one["tokens"])) for one in found] == [("Ada", 0), (None, 1)]


async def test_guest_who_gets_an_external_id(users, add_user, name):
    """PATCH makes the guest an account whose address is unconfirmed."""
    guest = await add_user()
    account = (await users.patch(f"/users/{guest}", json={"external_id": name})).json()
    assert (account["id"], account["confirmed"]) == (guest, {"email": False})
    assert await ids_of(users, account["email"]) != [guest]


async def test_put_merges_attributes(users, name):
    """Imported tags stay, null removes an attribute, and other details that are left out are cleared."""
    address = fresh()
    details = {"phone": fresh_phone(), "name": "Ada", "locale": "de", "time_zone": "Europe/Berlin"}
    assert (await by_put(users, name, email=address, **details)).status_code == 201
    await by_import(users, name, attributes={"tags": ["vip"], "trial": True})

    response = await by_put(users, name, email=address, attributes={"plan": "pro", "trial": None})

    user = response.json()
    assert (response.status_code, user["attributes"]) == (200, {"tags": ["vip"], "plan": "pro"})
    assert [field for field in ("email", *details) if user[field]] == ["email"]


async def test_attributes_that_put_keeps_count_for_the_limit(users, name):
    """A PUT that would exceed it together with them is rejected."""
    await by_put(users, name, attributes={"old": "x" * 1_100_000})
    response = await users.put(f"/users/external/{name}", json={"attributes": {"new": "x" * 1_100_000}})
    assert [one["field"] for one in response.json()["errors"]] == ["$.attributes"]


async def test_export_refuses_include_paired(users, name):
    """The error says how to cover the guest."""
    await by_put(users, name)
    problem = (await users.get(f"/users/{name}/export?include_paired=true")).json()
    assert (problem["status"], problem["code"]) == (422, "unknown_parameter")
    assert "`guest_not_covered`" in problem["detail"]


@pytest.mark.parametrize("own_id", ["4711", "team/4 ü", "export", "0b9e5a52-6c1e-4a53-9d4b-0d7e6f1c2a10"])
async def test_external_id_in_paths(users, own_id):
    """Every operation on a user accepts it. After the erasure, it is unknown."""
    part = quote(own_id, safe="")
    user_id = (await by_put(users, part)).json()["id"]
    assert (await users.patch(f"/users/{part}", json={"name": "Ada"})).json()["id"] == user_id
    assert (await users.get(f"/users/{part}/export")).json()["user"]["id"] == user_id
    paths = [f"/users/{part}", f"/users/external/{part}"]
    assert [(await users.get(path)).json()["name"] for path in paths] == ["Ada", "Ada"]
    assert (await users.delete(paths[0])).status_code == 204
    for method in ("GET", "DELETE"):
        for path in [*paths, "/users/a%00b"]:
            assert (await users.request(method, path)).json()["code"] == "unknown_user"


async def test_id_wins_over_external_id(users, add_user):
    """This also holds after an erasure, so that repeating it erases no other user."""
    first = await add_user()
    second = await add_user(external_id=first)
    assert (await person(users, first))["id"] == first
    for _ in range(2):
        assert (await users.delete(f"/users/{first}")).status_code == 204
    assert (await users.get(f"/users/external/{first}")).json()["id"] == second
