"""`confirmed` in `to`, through the gateway."""

from uuid import uuid4

import pytest

CONTENT = {"email": {"subject": "Welcome", "text": "Hello"}}


async def send(gateway, to, headers=None):
    body = {"request_id": uuid4().hex, "to": to, "content": CONTENT}
    return await gateway.post("/v1/notifications", json=body, headers=headers)


@pytest.mark.parametrize(
    ("mode", "scopes", "status", "is_merged"),
    [("live", ["users:write"], 202, True), ("test", ["users:write"], 202, False), ("live", [], 403, False)],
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
