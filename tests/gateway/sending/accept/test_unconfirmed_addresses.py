"""A request with only an address is refused if it would miss an account, and reach no one else."""

from uuid import uuid4

import pytest

from gateway.sending.accept.crowds import PATH, add_choosing_template
from gateway.sending.accept.test_recipients import fresh_phone
from gateway.sending.schedules.conftest import wall
from support.world import fresh_address

CODE = "unconfirmed_address"
VARIABLES = {"name": "Ada", "link": "https://example.com"}


@pytest.fixture
def is_refused(gateway, new_body):
    """Tells whether a request is refused, as its dry run predicts."""

    async def send(to, *, by=gateway, **changed):
        body = new_body(user_id=None, variables=VARIABLES, to=to, **{"channel": "push"} | changed)
        dry_run = (await by.post(f"{PATH}/dry-run", json=body)).json()
        response = await by.post(PATH, json=body)
        if response.status_code == 202:
            assert dry_run.get("code") is None
            return False
        problem = response.json()
        assert (response.status_code, problem["code"], dry_run["code"]) == (422, CODE, CODE)
        assert [one["field"] for one in problem["errors"]] == ["$.to"]
        return True

    return send


async def sign_up(world, **addresses):
    return await world.add_user(external_id=uuid4().hex, confirmed=False, **addresses)


@pytest.mark.parametrize(("field", "new_address"), [("email", fresh_address), ("phone", fresh_phone)])
@pytest.mark.parametrize("has_guest", [False, True])
async def test_request_that_reaches_no_one(gateway, is_refused, world, *, field, new_address, has_guest):
    """It is refused in each form of `to`, with or without a guest, and it stores no guest."""
    address = new_address()
    if has_guest:
        await world.add_user(**{field: address})
    await sign_up(world, **{field: address})
    assert await is_refused(address)
    assert await is_refused({field: address, "name": "Ada"})
    assert await is_refused(address, topic="order:17", actor="someone")
    assert len((await gateway.get("/v1/users", params={field: address})).json()["users"]) == 1 + has_guest


async def test_sign_up_blocks_no_email(is_refused, world):
    """An email is accepted alone, beside other channels, as a fallback, and by the guest's phone number."""
    address = fresh_address()
    phone = fresh_phone()
    await world.add_user(email=address, phone=phone)
    await sign_up(world, email=address, phone=phone)
    template_id = await add_choosing_template(world, channels=["push", "email"])
    assert not await is_refused(address, channel="email")
    assert not await is_refused(address, also=["email"])
    assert not await is_refused(address, fallback={"channel": "email", "after_seconds": 60})
    assert not await is_refused(address, channel=None, template_id=template_id)
    assert not await is_refused(phone, channel="email")


async def test_sign_up_blocks_no_device_of_a_guest(is_refused, world):
    """The device may be in the request, or stored already."""
    address = fresh_address()
    await sign_up(world, email=address)
    assert not await is_refused({"email": address, "device": {"provider": "fcm", "token": uuid4().hex}})
    assert not await is_refused(address)


async def test_account_of_a_test_key(is_refused, trying):
    """It only counts for test keys, so that a test cannot block a live notification."""
    address = fresh_address()
    assert not await is_refused({"external_id": uuid4().hex, "email": address}, by=trying)
    assert await is_refused(address, by=trying)
    assert not await is_refused(address)


async def test_batch_refuses_only_that_item(gateway, world, new_body):
    """The other items are accepted."""
    address = fresh_address()
    await sign_up(world, email=address)
    items = [
        new_body(user_id=None, variables=VARIABLES, channel="push", to=to)
        for to in (fresh_address(), address, "zoe@")
    ]
    response = await gateway.post(f"{PATH}/batch", json={"notifications": items})
    codes = [(one.get("problem") or {}).get("code") for one in response.json()["items"]]
    assert codes == [None, CODE, "invalid_request"]


async def test_schedule_is_refused(gateway, world):
    """None of its occurrences would arrive."""
    address = fresh_address()
    await sign_up(world, email=address)
    notification = {"to": address, "channel": "push", "template_id": "welcome", "variables": VARIABLES}
    schedule = {"rrule": "FREQ=DAILY", "time_zone": "UTC", "start_at_local": wall(days=1)}
    response = await gateway.post("/v1/schedules", json=schedule | {"notification": notification})
    assert (response.status_code, response.json()["code"]) == (422, CODE)
