"""API keys from creation to expiry: permissions, storage and rotation."""

from collections.abc import Callable
from datetime import timedelta
from secrets import token_hex

import asyncpg
import httpx

from gateway.access.credentials.conftest import NewKey, NewToken, bearer, status_and_code
from gateway.conftest import API_KEY, TEST_API_KEY, OpenGateway
from gateway.keys import add_key
from gateway.sending.spared import unchanged
from support.polling import eventually
from tidings.kit.ids import now

KEYS = "/v1/api-keys"


async def opens(client: httpx.AsyncClient, key: str, path: str = KEYS) -> bool:
    return (await client.get(path, headers=bearer(key))).status_code == 200


async def test_api_key_is_only_shown_once(gateway: httpx.AsyncClient, admin: asyncpg.Connection) -> None:
    """Only the response to its creation contains the key, and it is not cached."""
    made = await gateway.post(KEYS, json={"name": "billing", "role": "viewer"})
    key, path = made.json()["key"], made.headers["location"]
    assert (made.status_code, made.headers["cache-control"]) == (201, "no-store")
    assert key.startswith(made.json()["prefix"])
    assert key.startswith("tdg_live_")
    found = await gateway.get(path)
    assert found.json() == {name: value for name, value in made.json().items() if name != "key"}
    stored = await admin.fetchval("select string_agg(k::text, '') from api_keys k")
    logged = await admin.fetchval("select string_agg(a::text, '') from audit_log a")
    assert key not in found.text + (await gateway.get(KEYS)).text + stored + logged


async def test_first_key_in_use_causes_warning(fresh: httpx.AsyncClient, fresh_url: str) -> None:
    """If callers still use the key from the environment after a week, the health check warns."""
    assert await opens(fresh, API_KEY)
    store = await asyncpg.connect(fresh_url, server_settings={"search_path": "gateway"})
    for age, seen in (("6 days", "pass"), ("8 days", "warn")):
        await store.execute(
            "update api_keys set created_at = now() - $1::text::interval, last_used_at = now()", age
        )
        ready = (await fresh.get("/health/ready")).json()
        assert ready["checks"]["api_keys"]["status"] == seen
    await store.close()


async def test_role_of_an_api_key(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """A role stands for its scopes: a viewer reads notifications, but no keys."""
    key = (await new_key(scopes=None, role="viewer"))["key"]
    assert await opens(gateway, key, "/v1/notifications")
    assert not await opens(gateway, key)


async def test_rotated_key_has_two_secrets(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """During the overlap, all its secrets are valid, also after several rotations."""
    made = await new_key()
    old = made["key"]
    for _ in range(2):
        rotated = await gateway.post(f"{KEYS}/{made['id']}/rotate", json={"overlap_seconds": 3_600})
        assert rotated.status_code == 200
        assert rotated.json()["id"] == made["id"]
        assert rotated.json()["prefix"] == rotated.json()["key"][:13]
        assert await opens(gateway, old)
        assert await opens(gateway, rotated.json()["key"])


async def test_rotation_without_a_body(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """The old secret works for as long as by default."""
    made = await new_key()
    assert (await gateway.post(f"{KEYS}/{made['id']}/rotate")).status_code == 200
    assert await opens(gateway, made["key"])


async def test_rotation_without_overlap(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """All older secrets end immediately, including those of earlier rotations."""
    made = await new_key()
    path = f"{KEYS}/{made['id']}/rotate"
    second = (await gateway.post(path, json={"overlap_seconds": 3_600})).json()["key"]
    third = (await gateway.post(path, json={"overlap_seconds": 0})).json()["key"]
    assert [await opens(gateway, key) for key in (made["key"], second, third)] == [False, False, True]


async def test_rotated_first_key_does_not_return(open_gateway: OpenGateway, fresh_url: str) -> None:
    """Restarting with the old first key in the environment does not make it valid again."""
    async with open_gateway(database_url=fresh_url) as gateway:
        first = next(key for key in (await gateway.get(KEYS)).json()["api_keys"] if key["mode"] == "live")
        path = f"{KEYS}/{first['id']}/rotate"
        key = (await gateway.post(path, json={"overlap_seconds": 0})).json()["key"]
        await gateway.post(path, json={"overlap_seconds": 0}, headers=bearer(key))
    async with open_gateway(database_url=fresh_url) as gateway:
        assert status_and_code(await gateway.get(KEYS)) == (401, "unknown_api_key")


async def test_revoked_key_ends_immediately(
    gateway: httpx.AsyncClient, open_gateway: OpenGateway, new_key: NewKey, new_token: NewToken
) -> None:
    """The gateway that revokes a key rejects it and its tokens immediately, others soon after."""
    made = await new_key()
    token = await new_token(made["key"])
    async with open_gateway() as other:
        for credential in (made["key"], token):
            assert await opens(gateway, credential)
            assert await opens(other, credential)
        for _ in range(2):
            assert (await gateway.delete(f"{KEYS}/{made['id']}")).status_code == 204
        assert status_and_code(await gateway.get(KEYS, headers=bearer(made["key"]))) == (
            401,
            "unknown_api_key",
        )
        assert status_and_code(await gateway.get(KEYS, headers=bearer(token))) == (401, "invalid_token")

        async def refused_elsewhere() -> bool:
            return not (await opens(other, made["key"]) or await opens(other, token))

        await eventually(refused_elsewhere)
    assert (await gateway.get(f"{KEYS}/{made['id']}")).json()["revoked_at"] is not None
    rotated = await gateway.post(f"{KEYS}/{made['id']}/rotate", json={})
    assert status_and_code(rotated) == (409, "ended_api_key")


async def test_api_key_expires(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection, new_key: NewKey
) -> None:
    """A key with an expiry is valid until then, and so is its next secret."""
    made = await new_key(expires_at=(now() + timedelta(hours=1)).isoformat())
    assert await opens(gateway, made["key"])
    other = await new_key()
    await admin.execute("update api_keys set expires_at = now() where id = $1", other["id"])
    assert status_and_code(await gateway.get(KEYS, headers=bearer(other["key"]))) == (401, "unknown_api_key")
    assert status_and_code(await gateway.post(f"{KEYS}/{other['id']}/rotate", json={})) == (
        409,
        "ended_api_key",
    )


async def test_last_use_of_a_key_is_stored(
    gateway: httpx.AsyncClient, open_gateway: OpenGateway, new_key: NewKey
) -> None:
    """Uses are stored together, at the latest when the gateway stops."""
    used, unused = await new_key(), await new_key()
    before = now()
    async with open_gateway() as other:
        assert await opens(other, used["key"])
    last = [(await gateway.get(f"{KEYS}/{made['id']}")).json()["last_used_at"] for made in (used, unused)]
    assert last[1] is None
    assert last[0] >= before.strftime("%Y-%m-%dT%H:%M:%S")


async def test_revoking_last_key_needs_force(fresh: httpx.AsyncClient, fresh_url: str) -> None:
    """Revoking the last key that can create keys would lock everyone out: 409 without `force`."""
    keys = (await fresh.get(KEYS)).json()["api_keys"]
    last = next(key["id"] for key in keys if key["mode"] == "live")
    assert status_and_code(await fresh.delete(f"{KEYS}/{last}")) == (409, "last_api_key")
    await fresh.post(KEYS, json={"name": "reader", "role": "operator"})
    store = await asyncpg.connect(fresh_url, server_settings={"search_path": "gateway"})
    for column in ("revoked_at", "expires_at"):
        await fresh.post(KEYS, json={"name": column, "role": "admin"})
        await store.execute(f"update api_keys set {column} = now() where name = $1", column)  # noqa: S608 - ours
    await store.close()
    assert status_and_code(await fresh.delete(f"{KEYS}/{last}")) == (409, "last_api_key")
    another = (await fresh.post(KEYS, json={"name": "manager", "role": "admin"})).json()
    assert (await fresh.delete(f"{KEYS}/{last}")).status_code == 204
    forced = await fresh.delete(
        f"{KEYS}/{another['id']}", params={"force": "true"}, headers=bearer(another["key"])
    )
    assert forced.status_code == 204
    assert status_and_code(await fresh.get(KEYS, headers=bearer(another["key"]))) == (401, "unknown_api_key")


async def test_first_keys_have_all_scopes(gateway: httpx.AsyncClient) -> None:
    """This applies to the keys from the environment."""
    for key in (API_KEY, TEST_API_KEY):
        assert await opens(gateway, key)


async def test_table_contains_no_api_keys(gateway: httpx.AsyncClient, admin: asyncpg.Connection) -> None:
    """Only digests and a harmless prefix are stored, so a stolen table is useless."""
    assert (await gateway.get("/v1/notifications")).status_code == 200
    rows = await admin.fetch("select k::text as whole, prefix from api_keys k")
    assert rows
    assert not [row for row in rows if API_KEY in row["whole"] or API_KEY.encode().hex() in row["whole"]]
    assert {len(row["prefix"]) for row in rows} == {13}


async def test_first_key_is_stored_once(open_gateway: OpenGateway, admin: asyncpg.Connection) -> None:
    """Restarting with the same first key adds no second one."""
    async with open_gateway():
        before = await admin.fetchval("select count(*) from api_keys")
    async with open_gateway() as gateway:
        assert (await gateway.get("/v1/notifications")).status_code == 200
    assert await admin.fetchval("select count(*) from api_keys") == before


async def test_first_key_is_audited_once(gateway: httpx.AsyncClient, open_gateway: OpenGateway) -> None:
    """A new first key gets an entry in the audit log, and a restart adds no second one."""
    key = f"tdg_live_{token_hex(24)}"
    async with open_gateway(bootstrap_api_key=key), open_gateway(bootstrap_api_key=key):
        keys = (await gateway.get(KEYS)).json()["api_keys"]
        (added,) = [one["id"] for one in keys if key.startswith(one["prefix"])]
        (entry,) = (await gateway.get("/v1/audit-log", params={"subject": added})).json()["entries"]
        await gateway.delete(f"{KEYS}/{added}")
    assert (entry["actor"], entry["action"]) == ("tidings", "api_key.created")
    assert entry["detail"] == {"name": "bootstrap", "scopes": ["*"], "role": None, "mode": "live"}


async def test_revoked_key_is_rejected(
    gateway: httpx.AsyncClient, open_gateway: OpenGateway, admin: asyncpg.Connection
) -> None:
    """A gateway that has not used the key recently rejects it too."""
    key = await add_key(admin, "notifications:read")
    headers = {"Authorization": f"Bearer {key}"}
    assert (await gateway.get("/v1/notifications", headers=headers)).status_code == 200
    await admin.execute("update api_keys set revoked_at = now() where digest = sha256($1)", key.encode())
    async with open_gateway() as fresh:
        answer = await fresh.get("/v1/notifications", headers=headers)
    assert (answer.status_code, answer.json()["code"]) == (401, "unknown_api_key")


async def test_services_check_api_keys(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection, service_token: Callable[..., str]
) -> None:
    """The gateway tells a service the scopes of a caller's key, or that the key is unknown."""
    key = await add_key(admin, "users:read", "users:write")
    headers = {"Authorization": f"Bearer {service_token('gateway')}"}
    known = await gateway.post("/internal/api-keys/check", json={"key": key}, headers=headers)
    unknown = await gateway.post("/internal/api-keys/check", json={"key": key + "x"}, headers=headers)
    assert (known.status_code, known.json()["scopes"]) == (200, ["users:read", "users:write"])
    assert (unknown.status_code, unknown.json()["code"]) == (404, "unknown_api_key")


async def test_api_keys_cannot_check_other_keys(gateway: httpx.AsyncClient) -> None:
    """Only services can, not even a key with all scopes."""
    answer = await gateway.post("/internal/api-keys/check", json={"key": "tdg_live_" + "x" * 40})
    assert (answer.status_code, answer.json()["code"]) == (403, "missing_scope")


async def test_token_for_another_service(
    gateway: httpx.AsyncClient, service_token: Callable[..., str]
) -> None:
    """A service's token is only valid at the gateway if it was issued for the gateway."""

    async def status(audience: str) -> int:
        headers = {"Authorization": f"Bearer {service_token(audience)}"}
        return (await gateway.get("/v1/notifications", headers=headers)).status_code

    assert (await status("gateway"), await status("users")) == (200, 401)


async def test_life_of_a_key_spares_the_others(gateway, new_key: NewKey, admin: asyncpg.Connection) -> None:
    """Using, changing, rotating and revoking a key touch no other key, nor the overlap of its old secret."""
    other, ours = await new_key(), await new_key()
    await gateway.post(f"{KEYS}/{other['id']}/rotate", json={"overlap_seconds": 3_600})
    path = f"{KEYS}/{ours['id']}"
    async with unchanged(admin, [other["id"]], "api_keys.id", "replaced_secrets.key_id"):
        assert await opens(gateway, ours["key"])
        await gateway.run("key_uses")
        (await gateway.patch(path, json={"name": "billing"})).raise_for_status()
        (await gateway.post(f"{path}/rotate", json={"overlap_seconds": 0})).raise_for_status()
        (await gateway.delete(path)).raise_for_status()
    async with unchanged(admin, [ours["id"]], "api_keys.id"):
        (await gateway.delete(path)).raise_for_status()


async def test_later_use_of_a_key_stays(gateway, new_key: NewKey, admin: asyncpg.Connection) -> None:
    """A gateway that stores its uses late does not replace the newer time of another gateway."""
    made = await new_key()
    assert await opens(gateway, made["key"])
    await admin.execute(
        "update api_keys set last_used_at = now() + interval '1 hour' where id = $1", made["id"]
    )
    async with unchanged(admin, [made["id"]], "api_keys.id"):
        await gateway.run("key_uses")


async def test_new_first_key_after_a_rotation(gateway, open_gateway: OpenGateway, new_key: NewKey) -> None:
    """The replaced secret of another key does not keep a new key in the environment from being stored."""
    await gateway.post(f"{KEYS}/{(await new_key())['id']}/rotate")
    key = f"tdg_live_{token_hex(16)}"
    async with open_gateway(bootstrap_api_key=key) as restarted:
        assert await opens(restarted, key)
