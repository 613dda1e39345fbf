"""Audiences tell subscribers from one-off recipients, and lists have a category."""

from uuid import uuid4

import asyncpg
import httpx
import pytest

from users.test_recipients import fresh, ids_of


async def is_one_off(users: httpx.AsyncClient, user_id: str) -> bool:
    conditions = [{"field": "one_off", "is": value} for value in (True, False)]
    await users.put("/audiences/one-off", json={"name": "One-off", "filter": {"any": conditions}})
    yes, no = (await users.get(f"/audiences/one-off/members/{user_id}")).json()["conditions"]
    assert yes["met"] != no["met"]
    return bool(yes["met"])


async def test_only_sends_to_an_address_store_one_off_recipients(users, add_user):
    """Accounts, guests with a device and users that were added directly are not one-off."""
    device = {"device": {"provider": "fcm", "token": uuid4().hex * 5}}
    sent = await ids_of(users, fresh(), {"external_id": uuid4().hex, "email": fresh()}, device)
    assert [await is_one_off(users, one) for one in (*sent, await add_user())] == [True, False, False, False]


async def test_getting_a_broadcast_leaves_a_guest_one_off(users):
    """A guest is still one-off after receiving a broadcast."""
    (guest,) = await ids_of(users, fresh())
    assert (await users.post(f"/broadcast-receivers/{uuid4()}", json={"add": [guest]})).is_success
    assert await is_one_off(users, guest)


async def test_guests_of_earlier_releases_are_one_off_without_list_and_attributes(
    users, add_user, module_database
):
    """A guest without a recorded origin is one-off unless it has attributes or is on a list."""
    guests = [await add_user(), await add_user(attributes={"plan": "pro"}), await add_user()]
    await users.put("/audiences/earlier", json={"name": "Earlier"})
    await users.post("/audiences/earlier/members", json={"add": guests[-1:]})
    connection = await asyncpg.connect(module_database)
    await connection.execute("update users.users set origin = null where id = any($1)", guests)
    await connection.close()
    assert [await is_one_off(users, one) for one in guests] == [True, False, False]


@pytest.mark.parametrize(
    "comparison", [{"is": "no"}, {"is": 1}, {"is": None}, {"in": [True]}, {"exists": True}]
)
async def test_one_off_is_only_compared_with_a_boolean(users, comparison):
    """A filter that compares `one_off` with anything but a boolean returns 422."""
    response = await users.post("/audiences/preview", json={"filter": {"field": "one_off", **comparison}})
    assert response.status_code == 422


async def test_category_of_a_list_only_changes_if_a_request_names_it(users):
    """A PUT without `category` keeps it, null removes it, and an unknown one is rejected."""

    async def put(**fields: object) -> dict[str, object]:
        return dict((await users.put("/audiences/weekly", json={"name": "Weekly", **fields})).json())

    assert "category" not in await put()
    assert (await put(category="marketing"))["category"] == "marketing"
    assert (await put(category="misspelt"))["code"] == "unknown_category"
    assert (await put())["category"] == "marketing"
    assert "category" not in await put(category=None)
