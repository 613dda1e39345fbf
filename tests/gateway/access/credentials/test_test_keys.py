"""Outside development, a test key changes neither users nor templates."""

from uuid import uuid4

import pytest

from gateway.access.credentials.conftest import bearer, status_and_code
from gateway.conftest import TEST_API_KEY

KEYS = "/v1/api-keys"
LIVE_SCOPES = {"*", "users:write", "templates:write"}
REFUSED = [(403, "missing_scope")] * 2


async def change_live_data(gateway, credential):
    headers = bearer(credential)
    return [
        await gateway.post("/v1/users/identify", json={"external_id": uuid4().hex}, headers=headers),
        await gateway.put(f"/v1/partials/p{uuid4().hex}", json={"source": "Hello"}, headers=headers),
    ]


async def refusals(gateway, credential):
    return [status_and_code(one) for one in await change_live_data(gateway, credential)]


@pytest.mark.parametrize(
    "permissions",
    [
        {"scopes": ["*"]},
        {"role": "admin"},
        {"role": "developer"},
    ],
    ids=str,
)
async def test_test_key_never_changes_live_data(gateway, new_key, permissions):
    """Neither a new nor a changed key gets these scopes, and the response shows what it has."""
    made = (await gateway.post(KEYS, json={"name": "ci", "mode": "test", **permissions})).json()
    other = await new_key("users:read", mode="test")
    changed = (await gateway.patch(f"{KEYS}/{other['id']}", json=permissions)).json()
    read = (await gateway.get(f"{KEYS}/{made['id']}")).json()
    assert made["scopes"] == changed["scopes"] == read["scopes"]
    assert "notifications:write" in made["scopes"]
    assert LIVE_SCOPES.isdisjoint(made["scopes"])
    assert await refusals(gateway, made["key"]) == await refusals(gateway, other["key"]) == REFUSED


@pytest.mark.parametrize("scope", ["users:write", "templates:write"])
async def test_listed_scope_is_refused(gateway, new_key, admin, scope):
    """A request that lists such a scope fails. A key that is stored with it only lacks that scope."""
    scopes = {"scopes": ["users:read", scope]}
    key = await new_key("users:read", mode="test")
    for refused in (
        await gateway.post(KEYS, json={"name": "ci", "mode": "test", **scopes}),
        await gateway.patch(f"{KEYS}/{key['id']}", json=scopes),
    ):
        assert (refused.status_code, refused.json()["errors"][0]["field"]) == (422, "$.scopes")
    await admin.execute("update api_keys set scopes = $2 where id = $1", key["id"], scopes["scopes"])
    assert await refusals(gateway, key["key"]) == REFUSED
    assert (await gateway.get("/v1/users", headers=bearer(key["key"]))).status_code == 200


async def test_credentials_from_a_stored_test_key(gateway, new_token):
    """A key that is stored with `*` passes the scopes on to no token, session or key."""
    headers = bearer(TEST_API_KEY)
    session = (await gateway.post("/v1/sessions", headers=headers)).json()
    wanted = {"name": "ci", "mode": "test", "role": "admin"}
    made = (await gateway.post(KEYS, json=wanted, headers=headers)).json()
    assert LIVE_SCOPES.isdisjoint(session["scopes"])
    for credential in (TEST_API_KEY, session["token"], made["key"], await new_token(TEST_API_KEY)):
        assert await refusals(gateway, credential) == REFUSED
    for scope in LIVE_SCOPES:
        token = await gateway.post("/v1/tokens", json={"scopes": [scope]}, headers=headers)
        assert status_and_code(token) == (403, "cannot_grant")


async def test_refusal_explains_test_keys(gateway):
    """An admin's test key learns why it lacks the scope."""
    for refused in await change_live_data(gateway, TEST_API_KEY):
        assert "Use a live key" in refused.json()["detail"]


async def test_test_key_has_its_scopes_in_development(open_gateway):
    """A developer's installation has no live data to protect."""
    async with open_gateway(environment="development") as gateway:
        made = (await gateway.post(KEYS, json={"name": "ci", "mode": "test", "role": "admin"})).json()
        assert made["scopes"] == ["*"]
        assert [one.is_success for one in await change_live_data(gateway, made["key"])] == [True, True]


async def test_no_parameter_allows_live_data(gateway):
    """The request is refused, and names the parameter."""
    wanted = {"name": "ci", "mode": "test", "role": "admin"}
    refused = await gateway.post(KEYS, json=wanted, params={"allow_live_data": "true"})
    assert status_and_code(refused) == (422, "unknown_parameter")
    assert "allow_live_data" in refused.json()["detail"]


async def test_inbox_token_of_test_key_only_reads_preferences(gateway, new_key, new_token):
    """The bell of staging works without `users:write`, but needs `users:read` for preferences."""
    wanted = {"recipient": uuid4().hex, "preferences": True}
    headers = bearer(await new_token(TEST_API_KEY, **wanted))
    assert (await gateway.get("/v1/inbox/preferences", headers=headers)).status_code == 200
    changed = await gateway.patch("/v1/inbox/preferences", json={"push": False}, headers=headers)
    assert status_and_code(changed) == (403, "live_key_required")
    weak = await new_key("notifications:read", "notifications:write", mode="test")
    refused = await gateway.post("/v1/tokens/inbox", json=wanted, headers=bearer(weak["key"]))
    assert status_and_code(refused) == (403, "cannot_grant")


async def test_send_with_details_leaves_a_live_user(gateway, trying, new_body):
    """The test goes to the address in `to`, and the account keeps its own."""
    name, developer = uuid4().hex, f"{uuid4().hex}@example.com"
    account = {"external_id": name, "email": f"{name}@example.com"}
    (await gateway.post("/v1/users/identify", json=account)).raise_for_status()
    before = (await gateway.get(f"/v1/users/{name}")).json()
    body = new_body(to={"external_id": name, "email": developer, "name": "Tester", "confirmed": True})
    del body["user_id"]
    sent = await trying.post("/v1/notifications", json=body)
    assert sent.status_code == 202, sent.text
    found = (await trying.get(f"/v1/notifications/{sent.json()['id']}")).json()
    assert found["recipient"]["address"] == developer
    assert (await gateway.get(f"/v1/users/{name}")).json() == before
