"""Warnings about keys and tokens that can do more than their creator may expect."""

import json
from uuid import uuid4

import pytest

KEYS = "/v1/api-keys"
LIVE_DATA = ["test_key_changes_live_data"]
ALLOWED = {"allow_live_data": "true"}


def new_test_key(**fields):
    """A request with a name of its own, because a used name gets a warning too."""
    return {"name": f"ci-{uuid4()}", "mode": "test"} | fields


def codes(response):
    assert response.is_success, response.text
    return [one["code"] for one in json.loads(response.headers.get("Tidings-Warning", "[]"))]


@pytest.mark.parametrize(
    ("permissions", "expected"),
    [
        ({"scopes": ["users:write"]}, LIVE_DATA),
        ({"scopes": ["templates:write"]}, LIVE_DATA),
        ({"scopes": ["*"]}, LIVE_DATA),
        ({"role": "operator"}, LIVE_DATA),
        ({"role": "viewer"}, []),
        ({"scopes": ["notifications:write", "users:read"]}, []),
    ],
)
async def test_test_key_that_changes_live_data(gateway, new_key, permissions, expected):
    """Granting such scopes to a test key warns, unless the request allows it. Other changes do not."""
    assert codes(await gateway.post(KEYS, json=new_test_key(**permissions))) == expected
    assert codes(await gateway.post(KEYS, json=new_test_key(**permissions), params=ALLOWED)) == []
    assert codes(await gateway.post(KEYS, json=new_test_key(**permissions, mode="live"))) == []
    path = f"{KEYS}/{(await new_key('users:read', mode='test'))['id']}"
    assert codes(await gateway.patch(path, json=permissions)) == expected
    assert codes(await gateway.patch(path, json=permissions, params=ALLOWED)) == []
    assert codes(await gateway.patch(path, json={"name": "staging"})) == []


async def test_no_warning_about_test_keys_in_development(open_gateway):
    """A developer's installation has no live data to protect."""
    async with open_gateway(environment="development") as gateway:
        assert codes(await gateway.post(KEYS, json=new_test_key(role="admin"))) == []


async def test_token_with_all_scopes(gateway):
    """Only a request that names neither scopes nor a recipient gets the warning."""
    assert codes(await gateway.post("/v1/tokens", json={})) == ["token_has_all_scopes"]
    assert codes(await gateway.post("/v1/tokens", json={"scopes": ["*"]})) == []
    assert codes(await gateway.post("/v1/tokens", json={"recipient": "customer-1"})) == []
