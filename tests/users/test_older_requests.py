"""Requests with `written_at`, such as rows that waited in the outbox."""

from datetime import timedelta
from itertools import permutations
from uuid import uuid4

import pytest

from tidings.kit.ids import now
from users.conftest import fresh_phone
from users.test_one_person import by_import, by_patch, by_put, by_to
from users.test_recipients import fresh, person


@pytest.fixture
def name():
    """An unused external id."""
    return uuid4().hex[:20]


async def send(users, name, *rows):
    """Look up rows of a time and details in one request; returns the addresses for their messages."""
    wanted = [
        {"to": {"external_id": name, **to}, "actor": "test", "written_at": at.isoformat()} for at, to in rows
    ]
    answer = (await users.post("/recipients", json={"recipients": wanted})).raise_for_status()
    return [one.get("email") for one in answer.json()["recipients"]]


@pytest.mark.parametrize("change", [by_put, by_patch, by_to, by_import])
async def test_older_request_undoes_no_change(users, name, change):
    """Its message goes to the address that it names, and the user keeps the newer details."""
    old = {"email": fresh(), "phone": fresh_phone(), "locale": "en", "attributes": {"plan": "free"}}
    new = {"email": fresh(), "phone": fresh_phone(), "locale": "de", "attributes": {"plan": "pro"}}
    await by_put(users, name, **old)
    written_at = now()
    await change(users, name, **new)

    assert await send(users, name, (written_at, old)) == [old["email"]]

    user = await person(users, name)
    assert {field: user[field] for field in new} == new


async def test_older_request_sets_other_details(users, name):
    """A later change of one detail does not block the others."""
    await by_put(users, name, email=fresh(), attributes={"plan": "free", "seats": 1})
    row = (now(), {"email": fresh(), "locale": "en", "attributes": {"plan": "free", "seats": 2}})
    await by_patch(users, name, locale="de", attributes={"plan": None})

    await send(users, name, row)

    user = await person(users, name)
    assert (user["email"], user["locale"], user["attributes"]) == (row[1]["email"], "de", {"seats": 2})


@pytest.mark.parametrize("change", [by_put, by_patch])
@pytest.mark.parametrize("is_cleared", [False, True])
async def test_address_that_was_set_again_or_cleared(users, name, change, is_cleared):
    """Both count as newer than the request."""
    address = fresh()
    await by_put(users, name, email=address)
    row = (now(), {"email": fresh()})
    await change(users, name, email=None if is_cleared else address)
    await send(users, name, row)
    assert (await person(users, name))["email"] == (None if is_cleared else address)


@pytest.mark.parametrize("order", list(permutations(range(3))), ids=str)
@pytest.mark.parametrize("together", [False, True])
@pytest.mark.parametrize("is_stored", [False, True])
async def test_waiting_rows_apply_as_written(users, name, order, together, is_stored):
    """The order of their arrival does not matter, even if the newest has the stored address."""
    last = fresh()
    if is_stored:
        await by_put(users, name, email=last)
    details = [{"email": fresh(), "locale": "en", "name": "Ada"}, {"email": fresh(), "locale": "de"}]
    # Two readings of the clock can be equal.
    rows = [(now() + timedelta(microseconds=n), one) for n, one in enumerate([*details, {"email": last}])]

    for some in [order] if together else [[place] for place in order]:
        await send(users, name, *(rows[place] for place in some))

    user = await person(users, name)
    assert (user["email"], user["locale"], user["name"]) == (last, "de", "Ada")


async def test_time_in_the_future(users, name):
    """It counts as the time of arrival, so later requests still change the user."""
    await send(users, name, (now() + timedelta(days=1), {"email": fresh()}))
    (address,) = await send(users, name, (now(), {"email": fresh()}))
    assert (await person(users, name))["email"] == address
