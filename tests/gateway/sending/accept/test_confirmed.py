"""`confirmed` in `to`, through the gateway."""

from uuid import uuid4

import pytest

from gateway.sending.accept.test_recipients import fresh_phone

TEXT = {"content": {"email": {"subject": "Welcome", "text": "Hello"}}, "category": "general"}


async def send(gateway, to, headers=None):
    body = {"request_id": uuid4().hex, "to": to, **TEXT}
    return await gateway.post("/v1/notifications", json=body, headers=headers)


@pytest.mark.parametrize(
    ("mode", "scopes", "status", "is_merged"),
    [("live", ["users:write"], 202, True), ("test", [], 202, False), ("live", [], 403, False)],
)
async def test_merge_needs_a_live_key_that_may_write_users(gateway, mode, scopes, status, is_merged):
    """After a merge, the account's history contains the guest's notification."""
    name = uuid4().hex
    address = f"{name}@example.com"
    earlier = (await send(gateway, address)).json()["id"]
    (await gateway.post("/v1/users/identify", json={"external_id": name})).raise_for_status()
    wanted = {"name": name, "mode": mode, "scopes": ["notifications:write", *scopes]}
    key = (await gateway.post("/v1/api-keys", json=wanted)).json()["key"]

    to = {"external_id": name, "email": address, "confirmed": True}
    assert (await send(gateway, to, {"Authorization": f"Bearer {key}"})).status_code == status

    history = await gateway.get("/v1/notifications", params={"user_id": name})
    assert (earlier in history.text) is is_merged


@pytest.mark.parametrize("name", ["identify", "erase", "confirm"])
async def test_gateway_reaches_users_named_like_operations(gateway, name):
    """The gateway has routes of its own below `/v1/users`."""
    (await gateway.post("/v1/users/identify", json={"external_id": name})).raise_for_status()
    for path in ("", "/export", "/preferences"):
        assert (await gateway.get(f"/v1/users/{name}{path}")).status_code == 200
    assert (await gateway.delete(f"/v1/users/{name}")).status_code == 204


def warnings_in(response):
    return [(one["code"], one["field"]) for one in response.raise_for_status().json().get("warnings", [])]


async def test_sign_up_gets_no_notifications_of_the_guest(gateway):
    """Neither earlier nor later ones to the address alone are in the account's export."""
    name = uuid4().hex
    address = f"{name}@example.com"
    responses = [
        await send(gateway, to) for to in (address, {"external_id": name, "email": address}, address)
    ]
    assert [warnings_in(one) for one in responses] == [[], [], []]
    export = (await gateway.get(f"/v1/users/{name}/export")).json()
    assert [one["id"] for one in export["notifications"]] == [responses[1].json()["id"]]


async def test_confirmation_without_an_address_is_refused(gateway):
    """The error names the field."""
    response = await send(gateway, {"external_id": uuid4().hex, "confirmed": True})
    assert response.status_code == 422
    assert [one["field"] for one in response.json()["errors"]] == ["$.to.confirmed"]


async def test_address_that_is_not_stored_warns(gateway):
    """An account keeps its confirmed address. Only a request without `confirmed` gets a warning."""
    name = uuid4().hex
    account = {"external_id": name, "email": f"{name}@example.com"}
    assert warnings_in(await send(gateway, account | {"confirmed": True})) == []
    assert warnings_in(await send(gateway, account | {"email": account["email"].upper()})) == []
    moved = account | {"email": f"new-{name}@example.com"}
    assert warnings_in(await send(gateway, moved | {"confirmed": False})) == []
    assert warnings_in(await send(gateway, [moved])) == [("address_not_stored", "$.to[0].confirmed")]
    assert (await gateway.get(f"/v1/users/{name}")).json()["email"] == account["email"]


@pytest.mark.parametrize("as_list", [False, True])
@pytest.mark.parametrize(
    ("category", "in_to", "is_stored"),
    [
        ("security", {}, False),
        ("security", {"confirmed": False}, True),
        ("security", {"confirmed": True}, True),
        ("transactional", {}, True),
    ],
)
async def test_security_notification_replaces_no_address(
    *, gateway, admin, category, in_to, is_stored, as_list
):
    """A notice to a former address goes there, but the next reset does not. Other details are stored."""
    name = uuid4().hex
    account = {"external_id": name, "email": f"new-{name}@example.com"}
    (await gateway.post("/v1/users/identify", json=account)).raise_for_status()
    to = account | {"email": f"old-{name}@example.com", "phone": fresh_phone(), "locale": "de"} | in_to
    body = {"request_id": name, "to": [to] if as_list else to, **TEXT, "category": category}

    response = await gateway.post("/v1/notifications", json=body)

    assert [code for code, _ in warnings_in(response)] == ([] if is_stored else ["address_not_stored"])
    stored = "select message ->> 'address' from notifications where id = $1"
    assert await admin.fetchval(stored, response.json()["id"]) == to["email"]
    user = (await gateway.get(f"/v1/users/{name}")).json()
    expected = to["email"] if is_stored else account["email"]
    assert (user["email"], user["phone"], user["locale"]) == (expected, to["phone"], "de")


@pytest.mark.parametrize("as_list", [False, True])
@pytest.mark.parametrize(
    ("in_to", "fields", "follows"),
    [
        ({}, {}, True),
        ({"confirmed": True}, {}, True),
        ({"confirmed": False}, {}, False),
        ({"external_id": None}, {}, False),
        ({"email": "not-stored@example.com"}, {}, False),
        ({}, {"category": "security"}, False),
        ({}, {"confidential": True}, False),
    ],
)
async def test_which_notifications_follow_the_account(*, gateway, admin, in_to, fields, follows, as_list):
    """A link, a warning or a secret must not reach the address that the account gets while it waits."""
    name = uuid4().hex
    account = {"external_id": name, "email": f"{name}@example.com"}
    (await gateway.post("/v1/users/identify", json=account | {"confirmed": True})).raise_for_status()
    to = account | in_to
    body = {"request_id": name, "to": [to] if as_list else to, **TEXT, **fields}
    accepted = (await gateway.post("/v1/notifications", json=body)).raise_for_status().json()
    stored = "select message ->> 'address', message ? 'follows_account' from notifications where id = $1"
    assert tuple(await admin.fetchrow(stored, accepted["id"])) == (to["email"], follows)
