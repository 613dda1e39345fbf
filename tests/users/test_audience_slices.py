"""Audiences as broadcasts read them: in slices, by the ids of the users."""

from collections.abc import Callable
from functools import partial

import httpx
import msgspec
import pytest

from support.servers import SERVICE_SECRET, client_of
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings

PEOPLE = [
    {
        "external_id": f"slice-{number}",
        "email": f"slice-{number % 40}@example.com",
        "time_zone": "Europe/Lisbon",
    }
    for number in range(50)
]


@pytest.fixture(scope="module")
async def ids(users: httpx.AsyncClient) -> list[str]:
    """The ids of 50 users, of whom some share a mailbox, in their order."""
    return sorted([(await users.post("/users", json=person)).json()["id"] for person in PEOPLE])


async def read(users: httpx.AsyncClient, audience: str, **query: object) -> dict:
    answer = await users.post(f"/audience-slices/{audience}", json={"channel": "email", **query})
    assert answer.status_code == 200, answer.text
    return answer.json()


async def walked(users: httpx.AsyncClient, audience: str, **query: object) -> list[list[dict]]:
    """All slices of an audience."""
    slices = [await read(users, audience, **query)]
    while slices[-1]["next"]:
        position = {"after": slices[-1]["next"], "up_to": slices[0]["up_to"]}
        slices.append(await read(users, audience, **query | position))
    return [one["people"] for one in slices]


async def test_slices_contain_each_user_once(users: httpx.AsyncClient, ids: list[str]) -> None:
    """Slices are in the order of the ids, and leave out users who join after the first one."""
    first = await read(users, "everyone", limit=20)
    late = (await users.post("/users", json={"email": "late@example.com"})).json()["id"]
    slices = await walked(users, "everyone", limit=20, up_to=first["up_to"])
    found = [person["user_id"] for people in slices for person in people]
    assert [len(people) for people in slices[:2]] == [20, 20]
    assert found == ids
    assert first["people"] == slices[0]
    assert (first["up_to"], late in found) == (ids[-1], False)


async def test_slices_keep_the_filters_of_the_first(users: httpx.AsyncClient, ids: list[str]) -> None:
    """A filter that changes between two slices has no effect. A deleted list cannot be read to its end."""
    on_list = {"field": "audience", "is": "kept-list"}
    await users.put("/audiences/kept-list", json={"name": "List"})
    await users.post("/audiences/kept-list/members", json={"add": ids[:4]})
    await users.put("/audiences/kept", json={"name": "Kept", "filter": on_list})
    first = await read(users, "kept", limit=2)
    await users.put("/audiences/kept", json={"name": "Kept", "filter": {"all": []}})
    query = {"after": first["next"], "up_to": first["up_to"], "definitions": first["definitions"]}
    assert [one["user_id"] for one in (await read(users, "kept", **query))["people"]] == ids[2:4]
    assert (await users.delete("/audiences/kept-list")).is_success
    gone = await users.post("/audience-slices/kept", json={"channel": "email", **query})
    assert (gone.status_code, gone.json()["code"]) == (404, "unknown_audience")


async def test_everyone_is_built_in(users: httpx.AsyncClient) -> None:
    """The audience `everyone` can be renamed, but neither filtered nor deleted."""
    some = {"name": "Some", "filter": {"field": "attributes.plan", "is": "pro"}}
    for answer in (
        await users.put("/audiences/everyone", json=some),
        await users.delete("/audiences/everyone"),
    ):
        assert (answer.status_code, answer.json()["code"]) == (409, "built_in_audience")
    assert (await users.put("/audiences/everyone", json={"name": "All", "filter": {"all": []}})).is_success


async def test_address_keys(users: httpx.AsyncClient, ids: list[str]) -> None:
    """Users who share a mailbox have the same key, in upper or lower case. Without an address, it is null."""
    silent = (await users.post("/users", json={"name": "Ada"})).json()["id"]
    loud = (await users.post("/users", json={"email": "SLICE-0@example.com"})).json()["id"]
    people = {one["user_id"]: one for part in await walked(users, "everyone") for one in part}
    keys = [people[user_id]["address_key"] for user_id in ids]
    assert len(set(keys)) == 40
    assert keys[:10] == keys[40:]
    assert people[loud]["address_key"] == keys[0]
    assert people[ids[0]]["time_zone"] == "Europe/Lisbon"
    assert (people[silent]["time_zone"], people[silent]["address_key"]) == (None, None)


async def test_address_keys_after_changed_service_secret(
    users: httpx.AsyncClient,
    users_settings: UsersSettings,
    service_token: Callable[..., str],
    ids: list[str],
) -> None:
    """A broadcast that runs while the secret is changed still recognises users who share a mailbox."""
    settings = msgspec.structs.replace(
        users_settings, service_secret="n" * 32, old_service_secrets=(SERVICE_SECRET,)
    )
    before = await read(users, "everyone", limit=len(ids))
    async with (
        open_app(settings, background=False) as app,
        client_of(app, partial(service_token, "users")) as client,
    ):
        assert await read(client, "everyone", limit=len(ids)) == before
    assert before["people"][0]["address_key"]


async def test_details_for_templates(users: httpx.AsyncClient, ids: list[str]) -> None:
    """On request, a slice contains what templates can print about a user. Fields override attributes."""
    user = {"name": "Ada", "locale": "en", "attributes": {"plan": "pro", "name": "x"}}
    ada = (await users.post("/users", json=user)).json()["id"]
    people = [one for part in await walked(users, "everyone", details=True) for one in part]
    details = {one["user_id"]: one["details"] for one in people}
    assert details[ada] == {"plan": "pro", "name": "Ada", "locale": "en", "external_id": None}
    assert details[ids[0]] == {
        "name": None,
        "locale": None,
        "external_id": "slice-0",
        "email": "slice-0@example.com",
    }


async def test_keys_of_devices(users: httpx.AsyncClient, ids: list[str]) -> None:
    """On a channel that reaches devices, the key is the user's id, or null without a device."""
    device = {"provider": "fcm", "token": "slice" * 10}
    await users.post(f"/users/{ids[3]}/tokens", json=device)
    people = [one for part in await walked(users, "everyone", channel="push") for one in part]
    assert {one["user_id"]: one["address_key"] for one in people if one["address_key"]} == {ids[3]: ids[3]}


async def test_reach_of_an_audience(users: httpx.AsyncClient) -> None:
    """A dry run counts the users who can get a category, and why others cannot."""
    added = {
        name: (await users.post("/users", json={"email": email, "attributes": {"reach": True}})).json()["id"]
        for name, email in {
            "well": "well@example.com",
            "silent": None,
            "dead": "dead@example.com",
            "tired": "tired@example.com",
            "choosy": "choosy@example.com",
        }.items()
    }
    await users.post("/suppressions", json={"email": "dead@example.com", "reason": "complaint"})
    for name, choice in {
        "tired": {"email": False},
        "choosy": {"categories": {"marketing": {"email": False}}},
    }.items():
        path = f"/users/{added[name]}/preferences"
        await users.patch(path, json=choice, params={"by": "recipient"})
    await users.put(
        "/audiences/reach", json={"name": "Reach", "filter": {"field": "attributes.reach", "is": True}}
    )

    async def reach(category: str) -> list[int]:
        answer = await users.post("/audience-reach/reach", json={"channel": "email", "category": category})
        counts = answer.json()
        assert counts["next"] is None
        return [counts[name] for name in ("reachable", "no_address", "suppressed", "opted_out")]

    assert await reach("marketing") == [1, 1, 1, 2]
    assert await reach("general") == [2, 1, 1, 1]
    assert await reach("security") == [3, 1, 1, 0]


async def test_reach_by_country(users: httpx.AsyncClient) -> None:
    """On a channel that reaches phones, a dry run also counts the recipients in each country."""
    for phone in ("+447900900123", "+447900900124", "+4915123456781"):
        await users.post("/users", json={"phone": phone, "attributes": {"abroad": True}})
    await users.put(
        "/audiences/abroad", json={"name": "A", "filter": {"field": "attributes.abroad", "is": True}}
    )
    answer = await users.post("/audience-reach/abroad", json={"channel": "sms", "category": "security"})
    assert answer.json()["countries"] == {"GB": 2, "DE": 1}


async def test_unknown_audiences_and_callers(users: httpx.AsyncClient) -> None:
    """An unknown audience is a 404, and so is an unknown category."""
    missing = await users.post("/audience-slices/nobody", json={"channel": "email"})
    query = {"channel": "email", "category": "nothing"}
    uncategorised = await users.post("/audience-reach/everyone", json=query)
    assert (missing.status_code, missing.json()["code"]) == (404, "unknown_audience")
    assert (uncategorised.status_code, uncategorised.json()["code"]) == (404, "unknown_category")
