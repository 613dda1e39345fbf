"""Permissions to create API keys."""

from datetime import timedelta
from typing import Any

import httpx
import pytest

from gateway.access.credentials.conftest import NewKey, NewToken, bearer, status_and_code
from gateway.conftest import API_KEY, TEST_API_KEY
from tidings.kit.ids import now

KEYS = "/v1/api-keys"


def in_hours(hours: float) -> str:
    return (now() + timedelta(hours=hours)).isoformat()


@pytest.mark.parametrize(
    ("wanted", "missing"),
    [
        ({"scopes": ["users:read", "users:write"]}, "users:write"),
        ({"scopes": ["*"]}, "*"),
        ({"role": "admin"}, "*"),
        ({"role": "viewer"}, "notifications:read"),
    ],
)
async def test_new_key_needs_scopes_of_its_creator(
    gateway: httpx.AsyncClient, new_key: NewKey, wanted: dict[str, Any], missing: str
) -> None:
    """A key cannot create keys with more permissions than its own, by scope or by role."""
    key = (await new_key("api-keys:write", "users:read"))["key"]
    refused = await gateway.post(KEYS, json={"name": "more", **wanted}, headers=bearer(key))
    assert status_and_code(refused) == (403, "cannot_grant")
    assert missing in refused.json()["detail"].partition("You do not have ")[2].split(", ")
    granted = await gateway.post(KEYS, json={"name": "same", "scopes": ["users:read"]}, headers=bearer(key))
    assert granted.status_code == 201


async def test_rotation_needs_scopes_of_the_key(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """Rotating reveals a secret, so the caller needs all scopes of the key."""
    weak, strong = await new_key("api-keys:write"), await new_key("*")
    refused = await gateway.post(f"{KEYS}/{strong['id']}/rotate", json={}, headers=bearer(weak["key"]))
    assert status_and_code(refused) == (403, "cannot_grant")
    assert (await gateway.get(KEYS, headers=bearer(strong["key"]))).status_code == 200


async def test_new_key_expires_with_its_creator(
    gateway: httpx.AsyncClient, new_key: NewKey, new_token: NewToken
) -> None:
    """A key created with a credential that expires has the same expiry, and cannot have a later one."""
    key = await new_key("api-keys:write", "users:read", expires_at=in_hours(1))
    wanted = {"name": "more", "scopes": ["users:read"]}
    for shown, end in (
        (key["key"], key["expires_at"]),
        (await new_token(API_KEY, seconds=60), in_hours(0.1)),
    ):
        made = await gateway.post(KEYS, json=wanted, headers=bearer(shown))
        assert made.status_code == 201, made.text
        assert made.json()["expires_at"] <= end
        longer = {**wanted, "expires_at": in_hours(2)}
        assert status_and_code(await gateway.post(KEYS, json=longer, headers=bearer(shown))) == (
            403,
            "cannot_grant",
        )
    shorter = await gateway.post(
        KEYS, json={**wanted, "expires_at": in_hours(0.5)}, headers=bearer(key["key"])
    )
    assert shorter.status_code == 201


async def test_rotation_cannot_extend_access(
    gateway: httpx.AsyncClient, new_key: NewKey, new_token: NewToken
) -> None:
    """A token or an old secret cannot get a new secret of a key that never expires."""
    endless = await new_key("api-keys:write")
    path = f"{KEYS}/{endless['id']}/rotate"
    token = await new_token(endless["key"])
    assert status_and_code(await gateway.post(path, json={}, headers=bearer(token))) == (403, "cannot_grant")
    replaced = endless["key"]
    assert (await gateway.post(path, json={}, headers=bearer(replaced))).status_code == 200
    assert status_and_code(await gateway.post(path, json={}, headers=bearer(replaced))) == (
        403,
        "cannot_grant",
    )
    ending = await new_key("api-keys:write", expires_at=in_hours(1))
    itself = f"{KEYS}/{ending['id']}/rotate"
    rotated = await gateway.post(itself, json={}, headers=bearer(ending["key"]))
    assert (rotated.status_code, rotated.json()["expires_at"]) == (200, ending["expires_at"])


async def test_token_expires_with_the_secret(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """If an old secret is valid for another minute, its tokens are too."""
    made = await new_key("users:read")
    await gateway.post(f"{KEYS}/{made['id']}/rotate", json={"overlap_seconds": 60})
    token = await gateway.post(
        "/v1/tokens", json={"seconds": 3_600, "scopes": made["scopes"]}, headers=bearer(made["key"])
    )
    assert token.json()["expires_in"] <= 60


async def test_test_key_cannot_manage_live_keys(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """A test key creates test keys, and can neither see, create, rotate nor revoke live ones."""
    test, live = bearer(TEST_API_KEY), await new_key("users:read")
    path = f"{KEYS}/{live['id']}"
    wanted = {"name": "trial", "scopes": ["users:read"]}
    assert status_and_code(await gateway.post(KEYS, json=wanted, headers=test)) == (403, "cannot_grant")
    assert status_and_code(await gateway.post(f"{path}/rotate", json={}, headers=test)) == (
        403,
        "cannot_grant",
    )
    assert status_and_code(await gateway.delete(path, headers=test)) == (403, "cannot_grant")
    assert status_and_code(await gateway.get(path, headers=test)) == (404, "unknown_api_key")
    listed = (await gateway.get(KEYS, headers=test)).json()["api_keys"]
    assert {one["mode"] for one in listed} == {"test"}
    made = await gateway.post(KEYS, json={**wanted, "mode": "test"}, headers=test)
    assert made.status_code == 201
    assert made.json()["key"].startswith("tdg_test_")
    assert (await gateway.delete(f"{KEYS}/{made.json()['id']}", headers=test)).status_code == 204


@pytest.mark.parametrize(
    ("changed", "field"),
    [
        ({"scopes": ["notifications:write"], "role": "admin"}, "$.scopes"),
        ({}, "$"),
        ({"scopes": []}, "$.scopes"),
        ({"scopes": ["everything"]}, "$.scopes[0]"),
        ({"scopes": ["api-keys:check"]}, "$.scopes[0]"),
        ({"role": "root"}, "$.role"),
        ({"role": "viewer", "name": ""}, "$.name"),
        ({"role": "viewer", "mode": "prod"}, "$.mode"),
        ({"role": "viewer", "expires_at": "2099-01-01T00:00:00"}, "$.expires_at"),
        ({"role": "viewer", "expires_at": "2020-01-01T00:00:00Z"}, "$.expires_at"),
    ],
)
async def test_invalid_api_key_requests(
    gateway: httpx.AsyncClient, changed: dict[str, Any], field: str
) -> None:
    """The request needs either known scopes or a role, and a future expiry. Errors name the field."""
    refused = await gateway.post(KEYS, json={"name": "shop", **changed})
    assert status_and_code(refused) == (422, "invalid_request")
    assert field in refused.json()["detail"] or refused.json()["errors"][0]["field"] == field


async def test_limit_on_overlap(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """An old secret is valid for at most seven more days."""
    path = f"{KEYS}/{(await new_key('users:read'))['id']}/rotate"
    for seconds, status in ((604_800, 200), (604_801, 422), (-1, 422)):
        assert (await gateway.post(path, json={"overlap_seconds": seconds})).status_code == status


@pytest.mark.parametrize(
    ("scope", "method", "path"),
    [
        ("api-keys:read", "POST", KEYS),
        ("api-keys:write", "GET", KEYS),
        ("api-keys:read", "POST", "/v1/tokens/rotate-keys"),
        ("api-keys:read", "GET", "/v1/audit-log"),
    ],
)
async def test_scopes_for_managing_keys(
    gateway: httpx.AsyncClient, new_key: NewKey, scope: str, method: str, path: str
) -> None:
    """Reading keys, changing them, and reading the audit log need different scopes."""
    key = (await new_key(scope))["key"]
    body = {"name": "shop", "role": "viewer"} if method == "POST" else None
    refused = await gateway.request(method, path, json=body, headers=bearer(key))
    assert status_and_code(refused) == (403, "missing_scope")
