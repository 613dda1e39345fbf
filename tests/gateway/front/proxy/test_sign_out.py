"""Signing out through the gateway, with the token that the app has."""

import json
from urllib.parse import quote
from uuid import uuid4

import pytest
from structlog.testing import capture_logs

from users.test_refusals import browser

DEVICES = {
    "fcm": lambda key: {"provider": "fcm", "token": f"{key.hex}:APA91b-_x"},
    "expo": lambda key: {"provider": "expo", "token": f"ExponentPushToken[{key.hex}]"},
    "onesignal": lambda key: {"provider": "onesignal", "token": str(key)},
    "apns": lambda key: {"provider": "apns", "token": key.hex.upper() * 2},
    "webpush": lambda key: browser(f"https://push.example.com/send/{key.hex}"),
    "windows": lambda key: browser(f"https://push.example.com/w/?token={key.hex}%2bA%2f%3d"),
}


@pytest.fixture
async def ada(world):
    """The path of a user, with an own id that must be encoded."""
    name = f"team/{uuid4()}"
    await world.add_user(external_id=name)
    return f"/v1/users/{quote(name, safe='')}"


async def sign_in(gateway, user, device):
    (await gateway.post(f"{user}/tokens", json=device)).raise_for_status()
    return device.get("token") or device["subscription"]["endpoint"]


async def sign_out(gateway, user, token):
    """The status, with the codes of the error or of the warnings."""
    response = await gateway.delete(f"{user}/tokens/{quote(token, safe='')}")
    problems = (
        [response.json()] if response.content else json.loads(response.headers.get("tidings-warning", "[]"))
    )
    return response.status_code, *(one["code"] for one in problems)


async def count_devices(gateway, user):
    return len((await gateway.get(user)).json()["tokens"])


@pytest.mark.parametrize("kind", DEVICES)
async def test_sign_out_by_token(gateway, world, ada, kind):
    """Only that device is removed, twice is not an error, and no log contains the token."""
    key = uuid4()
    await sign_in(gateway, ada, DEVICES[kind](uuid4()))
    token = await sign_in(gateway, ada, DEVICES[kind](key))
    with capture_logs() as logs:
        assert [await sign_out(gateway, ada, token) for _ in range(2)] == [(204,), (204,)]
        await gateway.delete(f"{ada}/tokens/{token}")
    assert await count_devices(gateway, ada) == 1
    audited = (await world.users.http.get("/audit-log")).raise_for_status().text
    assert "device.removed" in audited
    assert any(one.get("path", "").endswith("/tokens/…") for one in logs)
    assert key.hex not in f"{logs} {audited}".lower().replace("-", "")


@pytest.mark.parametrize("kind", ["apns", "onesignal"])
async def test_sign_out_ignores_the_case_of_hexadecimal_tokens(gateway, ada, kind):
    """Apps write these tokens in either case."""
    token = await sign_in(gateway, ada, DEVICES[kind](uuid4()))
    assert await sign_out(gateway, ada, token.swapcase()) == (204,)
    assert await count_devices(gateway, ada) == 0


@pytest.mark.parametrize(("kind", "status"), [("fcm", 404), ("onesignal", 204)])
async def test_sign_out_that_removes_nothing_says_so(gateway, world, ada, kind, status):
    """An unknown token, or the device of another user, gets an error. A UUID gets a warning."""
    bob = f"/v1/users/{await world.add_user()}"
    token = await sign_in(gateway, bob, DEVICES[kind](uuid4()))
    unknown = DEVICES[kind](uuid4())["token"]
    for wrong in (token, unknown, unknown):
        assert await sign_out(gateway, ada, wrong) == (status, "unknown_token")
    assert await count_devices(gateway, bob) == 1


async def test_repeated_request_takes_no_device_back(gateway, world, new_body):
    """A retry with the same `request_id` does not register its device again."""
    name, device = str(uuid4()), DEVICES["fcm"](uuid4())
    body = new_body(user_id=None, to={"external_id": name, "device": device})
    (await gateway.post("/v1/notifications", json=body)).raise_for_status()
    bob = f"/v1/users/{await world.add_user()}"
    await sign_in(gateway, bob, device)
    (await gateway.post("/v1/notifications", json=body)).raise_for_status()
    assert await count_devices(gateway, bob) == 1
