"""The details that an external id inherits from a guest, and the setting that turns takeovers off."""

from uuid import uuid4

import msgspec
import pytest

from support.servers import client_of
from tidings.users.app import open_app
from users.conftest import fresh_phone
from users.test_one_person import EVERY_WAY, by_import, by_post, by_put, by_to
from users.test_recipients import fresh, ids_of, person


@pytest.fixture
def name():
    """An unused external id."""
    return uuid4().hex


@pytest.fixture
async def guest(users):
    """The details of a user who is stored without an external id."""
    details = {
        "email": fresh(),
        "phone": fresh_phone(),
        "name": "Ada",
        "locale": "de",
        "time_zone": "Europe/Berlin",
        "attributes": {"tags": ["news"], "plan": "free"},
    }
    await ids_of(users, details)
    return details


async def by_patch(users, name, /, **fields):
    (await users.patch(f"/users/{name}", json=fields)).raise_for_status()


@EVERY_WAY
async def test_put_keeps_inherited_details(users, guest, name, store):
    """They also stay if PUT is repeated. Other addresses, and details that came with the id, do not."""
    await store(users, name, email=guest["email"], locale="de", attributes={"own": 1})
    for _ in range(2):
        user = (await by_put(users, name, email=guest["email"])).json()
        assert {field: user[field] for field in guest} == guest | {"locale": None, "phone": None}


@pytest.mark.parametrize("store", [by_put, by_patch, by_to, by_import])
@pytest.mark.parametrize("plan", ["free", "pro"])
async def test_put_clears_details_that_the_caller_has_set(users, guest, name, store, plan):
    """It does so even if the caller has set the value that the guest had."""
    await by_put(users, name, email=guest["email"])
    await store(users, name, email=guest["email"], name="Ada", attributes={"plan": plan})
    assert (await person(users, name))["attributes"]["plan"] == plan
    user = (await by_put(users, name, email=guest["email"])).json()
    assert (user["name"], user["locale"]) == (None, "de")
    assert user["attributes"] == {"tags": ["news"]}


@pytest.mark.parametrize("correct", [by_put, by_patch, by_to, by_import])
async def test_put_with_a_corrected_address_clears_inherited_details(users, guest, name, correct):
    """A user who mistyped the address does not keep another person's name, phone number and tags."""
    await by_put(users, name, email=guest["email"])
    address = fresh()
    await correct(users, name, email=address)
    user = (await by_put(users, name, email=address)).json()
    assert [field for field in guest if user[field]] == ["email"]


@pytest.mark.parametrize("correct", [by_patch, by_to, by_import])
async def test_any_correction_of_a_put_clears_inherited_details(users, guest, name, correct):
    """The details that the correction sets itself stay, even with the guest's values."""
    await by_put(users, name, email=guest["email"], attributes={"own": 1})
    await correct(users, name, email=fresh(), locale="de")
    user = await person(users, name)
    assert [field for field in guest if user[field]] == ["email", "locale", "attributes"]
    assert user["attributes"] == {"own": 1}


@pytest.mark.parametrize("store", [by_put, by_post, by_to, by_import])
async def test_real_change_of_address_keeps_inherited_details(users, guest, name, store):
    """After a takeover by PUT, the first address must have been confirmed."""
    await store(users, name, email=guest["email"])
    if store is by_put:
        await by_patch(users, name, email=guest["email"], confirmed=True)
    await by_patch(users, name, email=fresh())
    assert (await person(users, name))["attributes"] == guest["attributes"]


async def test_other_changes_of_addresses_keep_inherited_details(users, guest, name):
    """Another spelling of the address, and a new phone number, correct no mistake."""
    await by_put(users, name, email=guest["email"], phone=fresh_phone())
    user = (await by_put(users, name, email=guest["email"].upper(), phone=fresh_phone())).json()
    assert user["attributes"] == guest["attributes"]


async def test_patch_removes_inherited_details(users, guest, name):
    """A later PUT does not bring them back."""
    await by_put(users, name, email=guest["email"])
    await by_patch(users, name, locale=None, attributes={"tags": None})
    user = (await by_put(users, name, email=guest["email"])).json()
    assert (user["locale"], user["attributes"]) == (None, {"plan": "free"})


async def test_details_for_the_address_alone_stay_inherited(users, guest, name):
    """A newsletter's list can be imported again, and PUT keeps its new tags."""
    await by_put(users, name, email=guest["email"])
    await ids_of(users, guest)
    await by_import(users, None, email=guest["email"], attributes={"tags": ["offers"]})
    user = (await by_put(users, name, email=guest["email"])).json()
    assert user["attributes"] == {"tags": ["offers"], "plan": "free"}


@pytest.mark.parametrize(("method", "path"), [("PUT", "/users/external/{}"), ("POST", "/users")])
async def test_writer_reads_no_inherited_detail(users, guest, name, service_token, *, method, path):
    """Without `users:read`, the response contains only what the caller has sent."""
    headers = {"Authorization": f"Bearer {service_token('users', 'users:write')}"}
    body = {"external_id": name, "email": guest["email"]}
    response = await users.request(method, path.format(name), json=body, headers=headers, auth=None)
    assert [field for field in guest if response.json()[field]] == ["email"]


async def test_inherited_attributes_count_for_the_limit(users, name):
    """A PUT that would exceed it together with them is rejected."""
    address = fresh()
    await by_post(users, None, email=address, attributes={"old": "x" * 1_100_000})
    body = {"email": address, "attributes": {"new": "x" * 1_100_000}}
    response = await users.put(f"/users/external/{name}", json=body)
    assert [one["field"] for one in response.json()["errors"]] == ["$.attributes"]


@EVERY_WAY
async def test_takeovers_turned_off(users_settings, service_token, guest, name, store):
    """PUT and POST leave the guest alone. `to` and imports still take it over."""
    settings = msgspec.structs.replace(users_settings, take_over_guests=False)
    async with open_app(settings, background=False) as app, client_of(app, service_token("users")) as users:
        (guest_id,) = await ids_of(
            users, {"email": guest["email"], "device": {"provider": "fcm", "token": name}}
        )
        before = await person(users, guest_id)
        await store(users, name, email=guest["email"])
        account = await person(users, name)
        if store in {by_put, by_post}:
            assert await person(users, guest_id) == before | {"paired_with": [account["id"]]}
        else:
            assert account["id"] == guest_id
