"""Who can read and change the broadcasts of other API keys."""

import asyncio
from datetime import timedelta
from uuid import UUID

import asyncpg
import pytest

from gateway.access.credentials.conftest import bearer
from gateway.sending.broadcasts.conftest import NEWS, Audience, Caster
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

SCOPE = "broadcasts:read"


@pytest.fixture
async def path(caster: Caster, audience: Audience) -> str:
    """The path of a scheduled broadcast of the first key."""
    return f"/v1/broadcasts/{await caster.send(audience, send_at=(now() + timedelta(days=1)).isoformat())}"


async def new_key(caster: Caster, headers=None, **fields: object):
    made = await caster.http.post("/v1/api-keys", json={"name": "Olga", **fields}, headers=headers)
    return made.raise_for_status().json()


async def test_new_key_with_a_role_reads_but_cannot_change(caster: Caster, path: str):
    """The broadcast is listed and has the warning `read_only`, and each change is refused."""
    headers = bearer((await new_key(caster, role="operator"))["key"])
    read = await caster.http.get(path, headers=headers)
    assert read.json()["warnings"][-1]["code"] == "read_only"
    assert "read_only" not in (await caster.http.get(path)).text
    assert read.json()["id"] in (await caster.http.get("/v1/broadcasts", headers=headers)).text
    assert (await caster.http.get(f"{path}/recipients", headers=headers)).is_success
    changes = [
        await caster.http.post(f"{path}/{one}", headers=headers) for one in ("pause", "resume", "retry")
    ]
    changes.append(await caster.http.patch(path, json={"name": "Mine"}, headers=headers))
    changes.append(await caster.http.delete(path, headers=headers))
    assert {one.json()["code"] for one in changes} == {"unknown_broadcast"}


async def test_other_keys_get_no_new_rights(caster: Caster, path: str, admin: asyncpg.Connection):
    """Earlier keys with a role, keys without the scope, test keys and their sessions read only their own."""
    earlier = await new_key(caster, role="operator")
    await admin.execute("update api_keys set scopes = '{}' where id = $1", UUID(earlier["id"]))
    others = (
        await new_key(caster, scopes=["notifications:read"]),
        await new_key(caster, role="viewer", mode="test"),
    )
    for key in (earlier, *others):
        session = (await caster.http.post("/v1/sessions", headers=bearer(key["key"]))).json()
        assert (SCOPE in session["scopes"]) == (key["mode"] == "test")
        for credential in (key["key"], session["token"]):
            assert (await caster.http.get(path, headers=bearer(credential))).status_code == 404
            assert (await caster.http.get("/v1/broadcasts", headers=bearer(credential))).json()[
                "broadcasts"
            ] == []


async def test_role_from_a_creator_without_the_scope(caster: Caster, path: str):
    """A key that could grant a role still can, but it does not pass on a scope that it lacks."""
    scopes = {*(await new_key(caster, role="viewer"))["scopes"], "api-keys:write"} - {SCOPE}
    creator = await new_key(caster, scopes=sorted(scopes))
    made = await new_key(caster, bearer(creator["key"]), role="viewer")
    assert SCOPE not in made["scopes"]
    assert (await caster.http.get(path, headers=bearer(made["key"]))).status_code == 404


async def test_request_id_of_another_key(caster: Caster, path: str):
    """A repeat with another key gets 409 with the id. A test key, another id or another audience do not."""
    first = (await caster.http.get(path)).json()
    body = {name: first[name] for name in ("request_id", "audience", "notification", "send_at")}
    other = bearer((await new_key(caster, role="operator"))["key"])
    test_key = bearer((await new_key(caster, role="operator", mode="test"))["key"])

    async def post(suffix, headers, **changed):
        return await caster.http.post(f"/v1/broadcasts{suffix}", json=body | changed, headers=headers)

    for suffix in ("/dry-run", "/dry-runs", ""):
        refused = await post(suffix, other)
        assert (refused.status_code, refused.json()["code"]) == (409, "duplicate_broadcast")
        assert (refused.headers["Location"], first["id"] in refused.json()["detail"]) == (path, True)
    assert (await post("/dry-run", None)).is_success
    assert (await post("/dry-run", test_key)).is_success
    assert (await post("/dry-run", other, audience="everyone")).is_success
    assert (await post("", other, request_id="another")).status_code == 202


async def test_request_id_of_several_keys_at_once(caster: Caster, audience: Audience):
    """Only one of the requests creates a broadcast."""
    keys = [bearer((await new_key(caster, role="operator"))["key"]) for _ in range(4)]
    news = {"channel": "email", "content": NEWS}
    body = {"request_id": audience.id, "audience": audience.id, "notification": news}
    responses = await asyncio.gather(
        *(caster.http.post("/v1/broadcasts", json=body, headers=one) for one in keys)
    )
    assert sorted(one.status_code for one in responses) == [202, 409, 409, 409]
