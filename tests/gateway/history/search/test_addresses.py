"""An address in the filter `user_id` names the same user as in `to`."""

from datetime import timedelta
from uuid import uuid4

import pytest

from support.world import fresh_address
from tidings.kit.ids import now


@pytest.fixture
def send(gateway, new_body):
    """Sends a notification to a recipient, and returns its id."""

    async def send_to(to, *, by=gateway, **more):
        body = new_body() | {"to": to, **more}
        del body["user_id"]
        return (await by.post("/v1/notifications", json=body)).raise_for_status().json()["id"]

    return send_to


async def search(gateway, name):
    response = await gateway.get("/v1/notifications", params={"user_id": name})
    return [one["id"] for one in response.raise_for_status().json()["notifications"]]


async def identify(gateway, **user):
    user = {"external_id": uuid4().hex} | user
    (await gateway.post("/v1/users/identify", json=user)).raise_for_status()
    return {"external_id": user["external_id"]}


async def test_address_finds_a_guest(gateway, send):
    """Capitals, spaces and a name around the address do not matter."""
    address = fresh_address()
    receipt = await send(address)
    await send(fresh_address())
    for written in (address, address.upper(), f" {address} ", f"Zoe <{address}>"):
        assert await search(gateway, written) == [receipt]


async def test_address_finds_an_account_once_it_is_confirmed(gateway, send):
    """Until then, the guest's list would hide the account's. Afterwards it finds those of both."""
    address = fresh_address()
    as_guest = await send(address)
    account = await identify(gateway, email=address)
    as_account = await send(account)
    response = await gateway.get("/v1/notifications", params={"user_id": address})
    assert (response.status_code, response.json()["code"]) == (422, "unconfirmed_address")
    await identify(gateway, **account, email=address, confirmed=True)
    assert await search(gateway, address) == [as_account, as_guest]


async def test_phone_number_finds_its_user(gateway, send):
    """It finds the user's notifications on every channel."""
    phone = "+4915123456789"
    sent = await send(await identify(gateway, email=fresh_address(), phone=phone, confirmed=True))
    assert await search(gateway, phone) == [sent]


async def test_external_id_comes_before_an_address(gateway, send):
    """An application whose ids are addresses still finds its account."""
    address = fresh_address()
    await send(address)
    sent = await send(await identify(gateway, external_id=address, email=fresh_address()))
    assert await search(gateway, address) == [sent]


async def test_unknown_address_matches_nothing(gateway, send):
    """The search stores no guest. An invalid address matches nothing either."""
    await send(fresh_address())
    address = fresh_address()
    assert [await search(gateway, one) for one in (address, "zoe@", "+1")] == [[], [], []]
    assert (await gateway.get("/v1/users", params={"email": address})).json()["users"] == []


async def test_shared_address_is_rejected(gateway):
    """If two accounts have confirmed it, the notifications of one would look like all."""
    address = fresh_address()
    for _ in range(2):
        await identify(gateway, email=address, confirmed=True)
    response = await gateway.get("/v1/notifications", params={"user_id": address})
    assert (response.status_code, response.json()["code"]) == (422, "shared_address")


FILTERS = [
    ("GET", "/v1/notifications"),
    ("GET", "/v1/dead-letters"),
    ("GET", "/v1/broadcasts"),
    ("POST", "/v1/notifications/cancel"),
]


@pytest.mark.parametrize(("method", "path"), FILTERS)
@pytest.mark.parametrize("field", ["email", "phone"])
async def test_unconfirmed_address_is_rejected(gateway, method, path, field):
    """Without a guest, an empty result would look as if the account had got nothing at its address."""
    address = fresh_address() if field == "email" else f"+4915124{FILTERS.index((method, path)):06}"
    await identify(gateway, **{field: address})
    wanted = {"user_id": address}
    given = {"params": wanted} if method == "GET" else {"json": {"filter": wanted}}
    response = await gateway.request(method, path, **given)
    assert (response.status_code, response.json()["code"]) == (422, "unconfirmed_address")


@pytest.mark.parametrize("path", [path for method, path in FILTERS if method == "GET"])
async def test_guest_does_not_change_the_error(gateway, send, path):
    """A search by an account's unconfirmed address gets the same error before and after a guest has it."""
    address = fresh_address()
    await identify(gateway, email=address)
    before = (await gateway.get(path, params={"user_id": address})).json()
    await send(address)
    after = (await gateway.get(path, params={"user_id": address})).json()
    assert (after["code"], after["errors"]) == ("unconfirmed_address", before["errors"])


async def test_address_with_a_test_key(gateway, trying, send):
    """A test key finds only the tests to an address, also after a live key has sent to it."""
    address = fresh_address()
    test = await send(address, by=trying)
    assert await search(trying, address) == [test]
    live = await send(address)
    assert (await search(trying, address), await search(gateway, address)) == ([test], [live, test])


async def test_cancel_by_address(gateway, send):
    """It cancels what waits for the guest, but not for an account that has not confirmed the address."""
    address = fresh_address()
    later = (now() + timedelta(days=1)).isoformat()
    as_guest = await send(address, send_at=later)
    as_account = await send(await identify(gateway, email=address), send_at=later)
    (await gateway.post("/v1/notifications/cancel", json={"filter": {"user_id": address}})).raise_for_status()
    found = [(await gateway.get(f"/v1/notifications/{one}")).json() for one in (as_guest, as_account)]
    assert [one["status"] == "cancelled" for one in found] == [True, False]
