"""Console sessions: their permissions, and when they end."""

import asyncpg
import httpx

from gateway.access.credentials.conftest import NewKey, NewToken, bearer, status_and_code
from gateway.conftest import API_KEY, TEST_API_KEY, NewBody, OpenGateway
from support.polling import eventually

SESSIONS = "/v1/sessions"
CURRENT = f"{SESSIONS}/current"


async def signed_in(gateway: httpx.AsyncClient, key: str) -> dict[str, str]:
    """The headers of a person who signed in with this key."""
    answer = await gateway.post(SESSIONS, headers=bearer(key))
    assert (answer.status_code, answer.headers["cache-control"]) == (201, "no-store")
    return bearer(answer.json()["token"])


async def test_session_has_permissions_of_its_key(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """It has the key's name and scopes, at the gateway and at the services behind it."""
    key = await new_key(scopes=None, role="viewer", name="Ada")
    ada = await signed_in(gateway, key["key"])
    found = (await gateway.get(CURRENT, headers=ada)).json()
    assert (found["person"], found["role"], found["api_key_id"]) == ("Ada", "viewer", key["id"])
    assert (await gateway.get("/v1/users", headers=ada)).status_code == 200
    assert status_and_code(await gateway.post("/v1/users", json={}, headers=ada)) == (403, "missing_scope")
    assert status_and_code(await gateway.get("/v1/api-keys", headers=ada)) == (403, "missing_scope")


async def test_a_session_ends_with_its_key(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """Revoking a key ends all sessions that were started with it."""
    key = await new_key()
    ada = await signed_in(gateway, key["key"])
    await gateway.delete(f"/v1/api-keys/{key['id']}")
    assert status_and_code(await gateway.get(CURRENT, headers=ada)) == (401, "unknown_api_key")
    assert key["id"] not in {one["api_key_id"] for one in (await gateway.get(SESSIONS)).json()["sessions"]}


async def test_sessions_end_with_their_secret(
    gateway: httpx.AsyncClient, new_key: NewKey, new_token: NewToken
) -> None:
    """Rotating a leaked secret without an overlap ends its sessions and tokens, and no others."""
    key = await new_key("*")
    rotate = f"/v1/api-keys/{key['id']}/rotate"
    first = await signed_in(gateway, key["key"])
    second = (await gateway.post(rotate, json={"overlap_seconds": 600})).json()["key"]
    old = [first, await signed_in(gateway, key["key"]), bearer(await new_token(key["key"]))]
    # An overlap also limits everything that is created during it.
    for credential in old:
        made = await gateway.post("/v1/api-keys", json={"name": "x", "scopes": ["*"]}, headers=credential)
        assert made.json()["expires_at"] is not None
        assert status_and_code(await gateway.post(rotate, json={}, headers=credential)) == (
            403,
            "cannot_grant",
        )
    leaked = await signed_in(gateway, second)
    third = (await gateway.post(rotate, json={"overlap_seconds": 0})).json()["key"]
    kept = [await signed_in(gateway, third), bearer(await new_token(third))]
    answers = [await gateway.get("/v1/limits", headers=one) for one in (*old, leaked, *kept)]
    assert [answer.status_code for answer in answers] == [401] * 4 + [200] * 2
    listed = (await gateway.get(SESSIONS)).json()["sessions"]
    assert len([one for one in listed if one["api_key_id"] == key["id"]]) == 1


async def test_session_expires(open_gateway: OpenGateway, admin: asyncpg.Connection, new_key: NewKey) -> None:
    """A session ends after its hours, or with its key if that expires earlier."""
    async with open_gateway(session_hours=0.5) as gateway:
        key = await new_key()
        ada = await signed_in(gateway, key["key"])
        await admin.execute("update sessions set ends_at = now() where api_key_id = $1", key["id"])
    async with open_gateway() as gateway:
        assert status_and_code(await gateway.get(CURRENT, headers=ada)) == (401, "unknown_api_key")


async def test_ending_a_session(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """People can sign out, and admins can end the sessions of others. Both are in the audit log."""
    key = await new_key()
    one, other = [await signed_in(gateway, key["key"]) for _ in range(2)]
    session_id = (await gateway.get(CURRENT, headers=other)).json()["id"]
    assert (await gateway.delete(CURRENT, headers=one)).status_code == 204
    assert (await gateway.delete(f"{SESSIONS}/{session_id}")).status_code == 204
    assert [status_and_code(await gateway.get(CURRENT, headers=who))[0] for who in (one, other)] == [401, 401]
    entries = (await gateway.get("/v1/audit-log", params={"subject": session_id})).json()["entries"]
    assert [entry["action"] for entry in entries] == ["session.ended", "session.started"]
    assert entries[1]["actor"] == key["id"]


async def test_session_is_not_an_api_key(gateway: httpx.AsyncClient) -> None:
    """A session cannot be exchanged for another session or an access token, and a key is not a session."""
    ada = await signed_in(gateway, API_KEY)
    for path in (SESSIONS, "/v1/tokens"):
        assert status_and_code(await gateway.post(path, headers=ada, json={})) == (403, "api_key_required")
    assert status_and_code(await gateway.get(CURRENT)) == (403, "session_required")


async def test_key_created_in_session_outlives_it(gateway: httpx.AsyncClient) -> None:
    """An API key that was created in the console stays valid after the session ends."""
    ada = await signed_in(gateway, API_KEY)
    made = await gateway.post("/v1/api-keys", json={"name": "billing", "role": "viewer"}, headers=ada)
    assert (made.json()["expires_at"], made.json()["created_by"]) == (None, "bootstrap")


async def test_test_key_cannot_end_live_sessions(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """A test key lists and ends only sessions of test keys; a live key all."""
    live = await signed_in(gateway, (await new_key())["key"])
    trial = await signed_in(gateway, TEST_API_KEY)
    live_id, trial_id = [(await gateway.get(CURRENT, headers=one)).json()["id"] for one in (live, trial)]
    for test_key in (bearer(TEST_API_KEY), trial):
        listed = (await gateway.get(SESSIONS, headers=test_key)).json()["sessions"]
        assert {one["sandbox"] for one in listed} == {True}
        assert trial_id in {one["id"] for one in listed}
        refused = await gateway.delete(f"{SESSIONS}/{live_id}", headers=test_key)
        assert status_and_code(refused) == (403, "cannot_grant")
    assert {live_id, trial_id} <= {one["id"] for one in (await gateway.get(SESSIONS)).json()["sessions"]}
    ended = await gateway.delete(f"{SESSIONS}/{trial_id}", headers=bearer(TEST_API_KEY))
    assert ended.status_code == 204
    assert [(await gateway.get(CURRENT, headers=one)).status_code for one in (live, trial)] == [200, 401]


async def test_session_of_test_key(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """A session of a test key only sees notifications of test keys, and is marked as a sandbox."""
    trial = await signed_in(gateway, TEST_API_KEY)
    assert (await gateway.get(CURRENT, headers=trial)).json()["sandbox"] is True
    live = (await gateway.post("/v1/notifications", json=new_body())).json()["id"]
    assert status_and_code(await gateway.get(f"/v1/notifications/{live}", headers=trial)) == (
        404,
        "unknown_notification",
    )


async def test_busy_session_ends_at_every_gateway(
    gateway: httpx.AsyncClient, open_gateway: OpenGateway
) -> None:
    """Using a session again and again does not keep it in the cache of another gateway."""
    ada = await signed_in(gateway, API_KEY)
    async with open_gateway() as other:

        async def is_refused() -> bool:
            return (await other.get("/v1/limits", headers=ada)).status_code == 401

        assert (await other.get(CURRENT, headers=ada)).status_code == 200
        assert (await gateway.delete(CURRENT, headers=ada)).status_code == 204
        await eventually(is_refused)


async def test_other_sessions_stay(gateway: httpx.AsyncClient, admin: asyncpg.Connection) -> None:
    """Signing in only deletes expired sessions, and signing out only its own."""
    expired, kept = ids = [(await gateway.post(SESSIONS)).json()["id"] for _ in range(2)]
    await admin.execute("update sessions set ends_at = now() where id = $1", expired)
    assert (await gateway.delete(CURRENT, headers=await signed_in(gateway, API_KEY))).status_code == 204
    assert await admin.fetchval("select array_agg(id::text) from sessions where id = any($1)", ids) == [kept]
