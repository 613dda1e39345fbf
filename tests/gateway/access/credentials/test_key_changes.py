"""Changing an API key: what stays, who may do it, and what its tokens and sessions lose."""

import asyncio
from datetime import timedelta
from functools import partial
from uuid import uuid4

import pytest

from gateway.access.credentials.conftest import bearer, status_and_code
from gateway.conftest import API_KEY, TEST_API_KEY
from support.polling import eventually
from tidings.kit.ids import now

KEYS = "/v1/api-keys"
CANNOT_GRANT = (403, "cannot_grant")
MISSING_SCOPE = (403, "missing_scope")
MANAGER = ("api-keys:write", "api-keys:read")


def in_hours(hours):
    return (now() + timedelta(hours=hours)).isoformat().replace("+00:00", "Z")


async def change(gateway, key, by=API_KEY, **patch):
    return await gateway.patch(f"{KEYS}/{key['id']}", json=patch, headers=bearer(by))


async def changed(gateway, key, by=API_KEY, **patch):
    response = await change(gateway, key, by, **patch)
    assert response.status_code == 200, response.text
    return response.json()


async def status_of(gateway, credential, path=KEYS):
    return (await gateway.get(path, headers=bearer(credential))).status_code


async def audited_changes(gateway, key):
    query = {"action": "api_key.changed", "subject": key["id"]}
    entries = (await gateway.get("/v1/audit-log", params=query)).json()["entries"]
    return [entry["detail"] for entry in reversed(entries)]


async def test_further_scope_keeps_the_state_of_a_key(gateway, new_key, new_body):
    """The same secret has the scope, a retry is recognised, and a reminder can still be cancelled."""
    key = await new_key("notifications:write")
    post = partial(gateway.post, headers=bearer(key["key"]))
    reminder = new_body(send_at=in_hours(1))
    first = (await post("/v1/notifications", json=reminder)).json()
    assert await status_of(gateway, key["key"], "/v1/notifications") == 403
    await changed(gateway, key, scopes=["notifications:write", "notifications:read"])
    assert await status_of(gateway, key["key"], "/v1/notifications") == 200
    assert (await post("/v1/notifications", json=reminder)).json()["id"] == first["id"]
    cancelled = await post("/v1/notifications/cancel", json={"request_ids": [reminder["request_id"]]})
    assert cancelled.json()["cancelled"] == 1


async def test_changing_smtp_confidential(gateway, new_key):
    """The key itself reads the new value, other changes keep it, and the audit log has it."""
    key = await new_key("notifications:write")
    await changed(gateway, key, smtp_confidential=True)
    await changed(gateway, key, name="gitea")
    assert (await gateway.get(f"{KEYS}/current", headers=bearer(key["key"]))).json()["smtp_confidential"]
    assert (await change(gateway, key, smtp_confidential=None)).status_code == 422
    assert not (await changed(gateway, key, smtp_confidential=False))["smtp_confidential"]
    first, *_ = await audited_changes(gateway, key)
    assert (first["before"], first["after"]) == ({"smtp_confidential": False}, {"smtp_confidential": True})


async def test_left_out_fields_stay_and_null_lifts_a_limit(gateway, new_key):
    """Each change touches only its fields, and the audit log has them before and after."""
    until = in_hours(1)
    key = await new_key("users:read", senders=["default"], expires_at=until)
    shown = {name: value for name, value in key.items() if name != "key"}
    assert await changed(gateway, key) == shown
    assert await changed(gateway, key, name="billing", scopes=["users:read"]) == shown | {"name": "billing"}
    lifted = await changed(gateway, key, senders=None, expires_at=None)
    assert lifted == shown | {"name": "billing", "senders": None, "expires_at": None}
    assert await audited_changes(gateway, key) == [
        {"name": "billing", "before": {"name": "shop"}, "after": {"name": "billing"}},
        {
            "name": "billing",
            "before": {"senders": ["default"], "expires_at": until},
            "after": {"senders": None, "expires_at": None},
        },
    ]


async def test_scopes_and_role_replace_each_other(gateway, new_key):
    """Nothing of the earlier permissions remains."""
    key = await new_key("api-keys:read")
    viewer = await changed(gateway, key, role="viewer")
    assert viewer["scopes"] == (await new_key(scopes=None, role="viewer"))["scopes"]
    assert await status_of(gateway, key["key"]) == 403
    listed = await changed(gateway, key, scopes=["api-keys:read"])
    assert (listed["role"], listed["scopes"]) == (None, ["api-keys:read"])
    assert await status_of(gateway, key["key"], "/v1/notifications") == 403


@pytest.mark.parametrize(
    ("patch", "field"),
    [
        ({"scopes": []}, "$.scopes"),
        ({"scopes": None}, "$.scopes"),
        ({"scopes": ["everything"]}, "$.scopes[0]"),
        ({"scopes": ["users:read"], "role": "viewer"}, "$.scopes"),
        ({"role": "root"}, "$.role"),
        ({"role": None}, "$.role"),
        ({"name": ""}, "$.name"),
        ({"name": " "}, "$.name"),
        ({"name": "a\x00"}, "$.name"),
        ({"senders": []}, "$.senders"),
        ({"senders": ["nobody"]}, "$.senders[0]"),
        ({"expires_at": "2020-01-01T00:00:00Z"}, "$.expires_at"),
        ({"expires_at": "2099-01-01T00:00:00"}, "$.expires_at"),
        ({"expires_at": "9999-12-31T23:59:59-23:00"}, "$.expires_at"),
        ({"mode": "test"}, "$.mode"),
    ],
    ids=str,
)
async def test_invalid_change_names_its_field(gateway, new_key, patch, field):
    """The valid fields of the request change nothing either."""
    key = await new_key()
    refused = await change(gateway, key, **{"name": "other", **patch})
    assert (refused.status_code, refused.json()["errors"][0]["field"]) == (422, field)
    assert (await gateway.get(f"{KEYS}/{key['id']}")).json()["name"] == key["name"]


@pytest.mark.parametrize("is_own", [True, False])
async def test_change_grants_only_what_the_caller_has(gateway, new_key, is_own):
    """No key gains a scope, a sender or time that the caller lacks. Taking away works."""
    limits = {"senders": ["default"], "expires_at": in_hours(1)}
    caller = await new_key(*MANAGER, **limits)
    key = caller if is_own else await new_key("api-keys:read", **limits)
    for patch in (
        {"scopes": [*MANAGER, "users:read"]},
        {"scopes": ["*"]},
        {"role": "viewer"},
        {"senders": None},
        {"senders": ["default", "other"]},
        {"expires_at": None},
        {"expires_at": in_hours(2)},
    ):
        assert status_and_code(await change(gateway, key, caller["key"], **patch)) == CANNOT_GRANT, patch
    assert await audited_changes(gateway, key) == []
    await changed(gateway, key, caller["key"], scopes=["api-keys:write"], expires_at=in_hours(0.5))


@pytest.mark.parametrize("more", [{"scopes": ["*"]}, {"senders": None}, {"expires_at": None}], ids=str)
async def test_stronger_key_cannot_be_changed(gateway, new_key, more):
    """Otherwise, the caller could weaken it and then take it over by a rotation."""
    own = {"scopes": [*MANAGER], "senders": ["default"], "expires_at": in_hours(1)}
    caller = await new_key(**own)
    stronger = await new_key(**own | more)
    assert status_and_code(await change(gateway, stronger, caller["key"], **own)) == CANNOT_GRANT


async def test_test_key_changes_only_test_keys(gateway, new_key):
    """A live key changes both kinds."""
    live = await new_key()
    test = await new_key(mode="test")
    assert status_and_code(await change(gateway, live, TEST_API_KEY, name="mine")) == CANNOT_GRANT
    for caller in (TEST_API_KEY, API_KEY):
        assert (await changed(gateway, test, caller, scopes=["users:read"]))["mode"] == "test"


async def test_ended_key_cannot_be_revived(gateway, admin, new_key):
    """A later expiry brings back neither a revoked key nor an expired one."""
    revoked = await new_key()
    expired = await new_key()
    await gateway.delete(f"{KEYS}/{revoked['id']}")
    await admin.execute(
        "update api_keys set expires_at = now() - interval '1 s' where id = $1", expired["id"]
    )
    for key in (revoked, expired):
        assert status_and_code(await change(gateway, key, expires_at=None)) == (409, "ended_api_key")
        assert await status_of(gateway, key["key"]) == 401
    assert status_and_code(await change(gateway, {"id": uuid4()}, name="x")) == (404, "unknown_api_key")


async def test_old_secret_follows_its_key(gateway, new_key):
    """It loses a removed scope, and cannot change a key that outlives its overlap."""
    key = await new_key()
    await gateway.post(f"{KEYS}/{key['id']}/rotate")
    assert status_and_code(await change(gateway, key, key["key"], name="mine")) == CANNOT_GRANT
    await changed(gateway, key, scopes=["users:read"])
    assert await status_of(gateway, key["key"]) == 403


async def test_removed_scope_stops_working_everywhere(gateway, open_gateway, new_key, new_token, new_body):
    """The key, its tokens and its sessions lose it: here immediately, at other gateways soon after."""
    key = await new_key("api-keys:read", "notifications:write", "users:read")
    session = (await gateway.post("/v1/sessions", headers=bearer(key["key"]))).json()["token"]
    credentials = [key["key"], await new_token(key["key"]), session]
    async with open_gateway() as other:
        for credential in credentials:
            assert [await status_of(one, credential) for one in (gateway, other)] == [200, 200]
        await changed(gateway, key, scopes=["api-keys:write"])
        for credential in credentials:
            sent = await gateway.post("/v1/notifications", json=new_body(), headers=bearer(credential))
            assert status_and_code(sent) == MISSING_SCOPE
            assert await status_of(gateway, credential, "/v1/users") == 403

        async def is_refused_elsewhere():
            return {await status_of(other, credential) for credential in credentials} == {403}

        await eventually(is_refused_elsewhere)


async def test_token_gains_nothing(gateway, new_key, new_token):
    """It gets neither the further scopes of its key nor its further senders, even with the scope `*`."""
    key = await new_key("api-keys:write", senders=["default"])
    token = await new_token(key["key"])
    await changed(gateway, key, scopes=["*"], senders=None)
    assert await status_of(gateway, token) == 403
    made = await gateway.post(KEYS, json={"name": "x", "scopes": ["api-keys:write"]}, headers=bearer(token))
    assert made.json()["senders"] == ["default"]
    everything = await new_token(key["key"])
    await changed(gateway, key, scopes=["api-keys:read"])
    assert await status_of(gateway, everything) == 200
    assert await status_of(gateway, everything, "/v1/notifications") == 403


async def test_shortened_expiry_limits_tokens_and_sessions(gateway, new_key, new_token):
    """A token that was issued before cannot pass on the time that its key has lost."""
    key = await new_key()
    token = await new_token(key["key"], seconds=3_600)
    session = (await gateway.post("/v1/sessions", headers=bearer(key["key"]))).json()["token"]
    until = (await changed(gateway, key, expires_at=in_hours(0.5)))["expires_at"]
    made = await gateway.post(KEYS, json={"name": "x", "scopes": ["api-keys:read"]}, headers=bearer(token))
    assert made.json()["expires_at"] == until
    assert (await gateway.get("/v1/sessions/current", headers=bearer(session))).json()["ends_at"] == until


async def test_inbox_token_needs_the_scopes_of_its_key(gateway, new_key, new_token):
    """Without `users:write`, it opens no preferences. Without a scope for notifications, it stops."""
    key = await new_key("notifications:read", "notifications:write", "users:write")
    token = await new_token(key["key"], recipient="ada", preferences=True)
    statuses = [await status_of(gateway, token, "/v1/inbox/preferences")]
    for scopes in (["notifications:read", "notifications:write"], ["notifications:read", "users:write"]):
        await changed(gateway, key, scopes=scopes)
        statuses.append(await status_of(gateway, token, "/v1/inbox/preferences"))
    assert statuses == [200, 403, 401]


async def test_cached_key_grants_no_removed_scope(gateway, open_gateway, new_key):
    """A gateway that still remembers the scope neither restores it nor passes it on."""
    key = await new_key(*MANAGER, "users:read")
    other_key = await new_key("users:read")
    async with open_gateway() as other:
        assert await status_of(other, key["key"]) == 200
        await changed(gateway, key, scopes=MANAGER)
        post = partial(other.post, headers=bearer(key["key"]))
        for refused in (
            await change(other, key, key["key"], scopes=[*MANAGER, "users:read"]),
            await post(KEYS, json={"name": "x", "scopes": ["users:read"]}),
            await post(f"{KEYS}/{other_key['id']}/rotate"),
        ):
            assert status_and_code(refused) == CANNOT_GRANT


async def test_cached_key_manages_no_keys_without_the_scope(gateway, open_gateway, new_key):
    """A gateway that still remembers `api-keys:write` grants nothing, as for a key that was revoked."""
    key = await new_key(*MANAGER)
    async with open_gateway() as other:
        assert await status_of(other, key["key"]) == 200
        await changed(gateway, key, scopes=["api-keys:read"])
        post = partial(other.post, headers=bearer(key["key"]))
        for refused in (
            await post(KEYS, json={"name": "x", "scopes": ["api-keys:read"]}),
            await change(other, key, key["key"], name="mine"),
            await post(f"{KEYS}/{key['id']}/rotate"),
        ):
            assert status_and_code(refused) == MISSING_SCOPE


async def test_replay_shows_no_secret_with_removed_senders(gateway, new_key):
    """The stored response contains a key that can use all senders."""
    key = await new_key()
    headers = bearer(key["key"]) | {"Idempotency-Key": "first"}
    create = partial(gateway.post, KEYS, json={"name": "x", "scopes": ["api-keys:read"]}, headers=headers)
    assert (await create()).status_code == 201
    await changed(gateway, key, senders=["default"])
    assert status_and_code(await create()) == (403, "response_withheld")


async def test_concurrent_changes_all_apply(gateway, new_key):
    """Changes of different fields do not undo each other, and a rotation does not get in their way."""
    key = await new_key()
    patches = {"name": "billing", "scopes": ["users:read"], "senders": ["default"], "expires_at": in_hours(1)}
    responses = await asyncio.gather(
        *(change(gateway, key, **{name: value}) for name, value in patches.items()),
        *(gateway.post(f"{KEYS}/{key['id']}/rotate") for _ in patches),
    )
    assert {response.status_code for response in responses} == {200}
    stored = (await gateway.get(f"{KEYS}/{key['id']}")).json()
    assert {name: stored[name] for name in patches} == patches
    assert len(await audited_changes(gateway, key)) == len(patches)


async def test_last_managing_key_needs_force(open_gateway, fresh_url):
    """It can be renamed, but only loses access with `force`. A restart does not restore the first key."""
    async with open_gateway(database_url=fresh_url) as gateway:
        first = (await gateway.get(f"{KEYS}/current")).json()
        for patch in ({"role": "viewer"}, {"senders": ["default"]}, {"expires_at": in_hours(1)}):
            assert status_and_code(await change(gateway, first, **patch)) == (409, "last_api_key")
        await changed(gateway, first, name="operations", role="admin")
        forced = await gateway.patch(f"{KEYS}/{first['id']}?force=true", json={"role": "viewer"})
        assert forced.status_code == 200
    async with open_gateway(database_url=fresh_url) as gateway:
        assert status_and_code(await gateway.get(KEYS)) == MISSING_SCOPE


async def test_last_two_managing_keys_cannot_both_step_down(fresh):
    """Of two changes at the same time, one is refused."""
    first = (await fresh.get(f"{KEYS}/current")).json()
    second = (await fresh.post(KEYS, json={"name": "second", "role": "admin"})).json()
    responses = await asyncio.gather(
        change(fresh, first, role="viewer"), change(fresh, second, second["key"], role="viewer")
    )
    assert sorted(response.status_code for response in responses) == [200, 409]
