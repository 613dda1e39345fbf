"""Who has the scope `content:read`, and how an admin gives it to a key."""

from gateway.access.credentials.conftest import bearer, status_and_code
from tidings.contracts.scopes import Role

KEYS = "/v1/api-keys"
READING_VIEWER = {"role": "viewer", "scopes": ["content:read"]}


async def test_only_admins_read_texts_by_their_role(gateway):
    """Only their keys can pass the scope on to a token."""
    granted = {}
    for role in Role:
        key = (await gateway.post(KEYS, json={"name": role, "role": role})).json()["key"]
        token = await gateway.post("/v1/tokens", json={"scopes": ["content:read"]}, headers=bearer(key))
        granted[role] = token.is_success
    assert granted == {role: role is Role.ADMIN for role in Role}


async def test_scope_beside_a_role(gateway):
    """It stays when the key is renamed, its sessions have it, and a role alone replaces it."""
    made = (await gateway.post(KEYS, json={"name": "support", **READING_VIEWER})).json()
    path = f"{KEYS}/{made['id']}"
    renamed = (await gateway.patch(path, json={"name": "Ada"})).json()
    session = (await gateway.post("/v1/sessions", headers=bearer(made["key"]))).json()
    plain = (await gateway.patch(path, json={"role": "viewer"})).json()
    again = (await gateway.patch(path, json=READING_VIEWER)).json()
    assert "content:read" not in plain["scopes"]
    for one in (made, renamed, session, again):
        assert (one["role"], set(one["scopes"])) == ("viewer", {*plain["scopes"], "content:read"})


async def test_other_scopes_cannot_stand_beside_a_role(gateway):
    """A caller could expect them to narrow the role."""
    refused = await gateway.post(KEYS, json={"name": "ci", "role": "admin", "scopes": ["users:read"]})
    assert (refused.status_code, refused.json()["errors"][0]["field"]) == (422, "$.scopes")


async def test_granting_the_scope_needs_it(gateway, new_key):
    """The right to manage keys is not enough."""
    viewer = (await gateway.post(KEYS, json={"name": "viewer", "role": "viewer"})).json()
    manager = bearer((await new_key("api-keys:write", *viewer["scopes"]))["key"])
    refused = await gateway.patch(f"{KEYS}/{viewer['id']}", json=READING_VIEWER, headers=manager)
    assert status_and_code(refused) == (403, "cannot_grant")
