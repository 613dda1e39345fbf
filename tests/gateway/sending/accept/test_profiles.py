"""A landline or a blank field in a user's profile stops neither an email nor `identify`."""

import json
from uuid import uuid4

import pytest

from support.ports import free_port
from support.world import fresh_address
from tidings.kit.ids import now

PATH = "/v1/notifications"
LANDLINE = "+442079460018"
UNUSABLE = [LANDLINE, "07900 900123", "n/a"]
BLANK = {"phone": "", "locale": "", "time_zone": ""}
SMS = {"sms": {"text": "Hi"}}


@pytest.fixture
def ada():
    """The fields that name a new account."""
    return {"external_id": uuid4().hex, "email": fresh_address()}


@pytest.fixture
def receipt():
    """Makes the request of an email."""

    def make(to, **changed):
        content = {"email": {"subject": "Receipt", "text": "Thanks"}}
        request = {"request_id": uuid4().hex, "channel": "email", "category": "transactional"}
        return request | {"to": to, "content": content, **changed}

    return make


def fresh_phone():
    return f"+44790{uuid4().int % 10**7:07}"


def warned(warnings):
    return [one["field"] for one in warnings if one["code"] == "unusable_phone"]


def warned_in_header(response):
    assert response.is_success, response.text
    return warned(json.loads(response.headers.get("Tidings-Warning", "[]")))


async def stored(gateway, ada, *names):
    user = (await gateway.get(f"/v1/users/{ada['external_id']}")).json()
    return [user[name] for name in names]


@pytest.mark.parametrize("phone", UNUSABLE)
async def test_email_with_an_unusable_phone(gateway, ada, receipt, phone):
    """The email is accepted with a warning, also on a retry, and the other details are stored."""
    body = receipt(ada | {"phone": phone, "name": "Ada", "confirmed": True})
    for _ in range(2):
        response = await gateway.post(PATH, json=body)
        assert response.status_code == 202, response.text
        assert warned(response.json()["warnings"]) == ["$.to.phone"]
    assert await stored(gateway, ada, "email", "name", "phone") == [ada["email"], "Ada", None]


@pytest.mark.parametrize("profile", [{"phone": LANDLINE}, BLANK])
async def test_profile_in_every_kind_of_request(gateway, ada, receipt, profile):
    """Guests, lists, batches, dry runs and schedules accept it. Only the landline gets a warning."""
    to = ada | profile
    recurring = {name: one for name, one in receipt(to).items() if name != "request_id"}
    schedule = {
        "rrule": "FREQ=DAILY",
        "start_at_local": f"{now():%Y-%m-%d}T09:00:00",
        "time_zone": "UTC",
        "notification": recurring,
    }
    for path, body, field in (
        (f"{PATH}/dry-run", receipt(to), "$.to.phone"),
        (PATH, receipt({"email": fresh_address()} | profile), "$.to.phone"),
        (PATH, receipt([fresh_address(), to]), "$.to[1].phone"),
        (f"{PATH}/batch", {"notifications": [receipt(to)]}, "$.to.phone"),
        ("/v1/schedules", schedule, "$.notification.to.phone"),
    ):
        response = await gateway.post(path, json=body)
        assert response.is_success, response.text
        [result] = response.json().get("items", [response.json()])
        assert result.get("id") or result["code"] is None, result
        assert warned(result.get("warnings", [])) == [field] * bool(profile["phone"]), path


async def test_stored_details_stay(gateway, ada, receipt):
    """In `to`, neither a blank field nor a landline replaces a stored value."""
    details = {"phone": fresh_phone(), "locale": "de", "time_zone": "Europe/Berlin"}
    await gateway.post("/v1/users/identify", json=ada | details)
    for profile in (BLANK | {"email": ""}, {"phone": LANDLINE}):
        assert (await gateway.post(PATH, json=receipt(ada | profile))).status_code == 202
    assert await stored(gateway, ada, "email", *details) == [ada["email"], *details.values()]


async def test_phone_that_is_needed(open_gateway, ada, receipt):
    """It is refused if a channel is SMS, if it identifies the user, or if it is the only thing to confirm."""
    to = ada | {"phone": LANDLINE}
    both = receipt(to)["content"] | SMS
    bodies = (
        receipt(to, channel="sms", content=SMS),
        receipt(to, also=["sms"], content=both),
        receipt(to, fallback={"channel": "sms", "after_seconds": 60}, content=both),
        receipt({"phone": LANDLINE}),
        receipt(to | {"email": "", "confirmed": True}),
    )
    async with open_gateway(sms_url=f"http://127.0.0.1:{free_port()}") as gateway:
        for body in bodies:
            response = await gateway.post(PATH, json=body)
            assert [one["field"] for one in response.json()["errors"]] == ["$.to.phone"], body


async def test_other_faults_remain(gateway, ada, receipt):
    """Leaving out the phone hides no other invalid field."""
    profile = ada | {"phone": LANDLINE, "time_zone": "Mars/Olympus"}
    for path, body, field in ((PATH, receipt(profile), "$.to"), ("/v1/users/identify", profile, "$")):
        response = await gateway.post(path, json=body)
        assert [one["field"] for one in response.json()["errors"]] == [f"{field}.time_zone"]


@pytest.mark.parametrize("method", ["POST", "PUT"])
async def test_identify_with_a_profile(gateway, ada, method):
    """A landline counts as left out, which only clears the number in a `PUT`. Blank fields are null."""
    path = "/v1/users/identify" if method == "POST" else f"/v1/users/external/{ada['external_id']}"
    details = {"phone": fresh_phone(), "locale": "de", "time_zone": "Europe/Berlin"}
    await gateway.request(method, path, json=ada | details)
    moved = ada | {"email": fresh_address(), "confirmed": True}
    response = await gateway.request(method, path, json=moved | details | {"phone": LANDLINE})
    assert warned_in_header(response) == ["$.phone"]
    phone = details["phone"] if method == "POST" else None
    assert await stored(gateway, ada, "email", "phone") == [moved["email"], phone]
    assert warned_in_header(await gateway.request(method, path, json=moved | BLANK)) == []
    assert await stored(gateway, ada, *BLANK) == [None, None, None]


async def test_subscription_with_a_profile(gateway, ada):
    """It begins and ends despite a landline. One that is meant for SMS never becomes one by email."""
    path = f"/v1/audiences/list-{uuid4().hex}"
    assert (await gateway.put(path, json={"name": "News", "category": "marketing"})).is_success
    to = ada | BLANK | {"phone": LANDLINE}
    assert warned_in_header(await gateway.post(f"{path}/subscribe", json={"to": to})) == ["$.to.phone"]
    assert (await gateway.post(f"{path}/unsubscribe", json={"to": to})).json()["subscribed"] is False
    for body in ({"to": to, "channel": "sms"}, {"to": to | {"email": None}}):
        response = await gateway.post(f"{path}/subscribe", json=body)
        assert [one["field"] for one in response.json()["errors"]] == ["$.to.phone"]
