"""A credential that is going to be rejected holds up no other caller."""

import asyncio

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from gateway.access.credentials.conftest import bearer
from support.polling import eventually

WAITING = """
select virtualtransaction from pg_locks
where not granted and mode = 'AccessShareLock' and pg_backend_pid() = any(pg_blocking_pids(pid))
"""


def sign_foreign_token():
    return jwt.encode({}, Ed25519PrivateKey.generate(), "EdDSA", {"typ": "at+jwt", "kid": "of-staging"})


async def create_credential(gateway, kind):
    if kind == "foreign token":
        return sign_foreign_token()
    if kind == "unknown key":
        return "tdg_live_" + "x" * 40
    key = (await gateway.post("/v1/api-keys", json={"name": "old", "scopes": ["notifications:write"]})).json()
    token = await gateway.post("/v1/tokens", json={"scopes": key["scopes"]}, headers=bearer(key["key"]))
    (await gateway.delete(f"/v1/api-keys/{key['id']}")).raise_for_status()
    return token.json()["access_token"]


@pytest.mark.parametrize(
    ("kind", "table"),
    [("foreign token", "signing_keys"), ("unknown key", "api_keys"), ("revoked token", "api_keys")],
)
async def test_pending_check_holds_up_no_other_caller(
    gateway, new_body, admin, service_token, *, kind, table
):
    """While the check of a wrong credential waits, another caller's notification is accepted."""
    wrong = bearer(await create_credential(gateway, kind))
    valid = bearer(service_token("gateway"))  # an API key could leave the cache, and need the locked table

    async def is_waiting():
        return bool(await admin.fetch(WAITING))

    async with admin.transaction():
        await admin.execute(f"lock table {table}")
        rejected = asyncio.create_task(gateway.post("/v1/notifications", json=new_body(), headers=wrong))
        await eventually(is_waiting)
        check = await admin.fetchrow(WAITING)
        accepted = await gateway.post("/v1/notifications", json=new_body(), headers=valid)
        assert accepted.status_code == 202
        assert check in await admin.fetch(WAITING)
    assert (await rejected).status_code == 401


async def test_new_signing_key_beside_an_unknown_one(gateway, open_gateway, new_body):
    """Right after a fetch for an unknown key, a key that another gateway has just created is accepted."""
    async with open_gateway() as other:
        rejected = await gateway.get("/v1/notifications", headers=bearer(sign_foreign_token()))
        assert rejected.status_code == 401
        (await other.post("/v1/tokens/rotate-keys")).raise_for_status()
        token = (await other.post("/v1/tokens", json={"scopes": ["*"]})).json()["access_token"]
    accepted = await gateway.post("/v1/notifications", json=new_body(), headers=bearer(token))
    assert accepted.status_code == 202
