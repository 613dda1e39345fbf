"""The audit log contains all changes of API keys, can be read in pages, and never changes."""

from datetime import timedelta
from typing import Any

import asyncpg
import httpx
import pytest

from gateway.access.credentials.conftest import NewKey, bearer, status_and_code
from gateway.conftest import OpenGateway
from support.ports import free_port
from tidings.kit.ids import now

LOG = "/v1/audit-log"


async def entries(client: httpx.AsyncClient, **params: str) -> list[dict[str, Any]]:
    answer = await client.get(LOG, params=params)
    assert answer.status_code == 200, answer.text
    return list(answer.json()["entries"])


async def test_changes_of_api_keys_are_audited(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """Creating, rotating and revoking add an entry each, with the caller and the request."""
    manager, made = await new_key("*"), await new_key("users:read")
    path, headers = f"/v1/api-keys/{made['id']}", bearer(manager["key"])
    await gateway.post(f"{path}/rotate", json={}, headers=headers)
    for _ in range(2):
        answer = await gateway.delete(path, headers=headers)
    found = await entries(gateway, actor=manager["id"])
    assert [(entry["action"], entry["subject"]) for entry in found] == [
        ("api_key.revoked", made["id"]),
        ("api_key.rotated", made["id"]),
    ]
    assert found[0]["correlation_id"] is not None
    assert answer.headers["x-correlation-id"] != found[0]["correlation_id"]
    creation = await entries(gateway, action="api_key.created")
    assert creation[0]["subject"] == made["id"]
    assert creation[0]["detail"] == {"name": "shop", "scopes": ["users:read"], "role": None, "mode": "live"}


async def test_new_signing_keys_are_audited(fresh: httpx.AsyncClient) -> None:
    """The first signing key is created by the gateway, the next one by the caller who requested it."""
    await fresh.post("/v1/tokens", json={"scopes": ["*"]})
    rotated = (await fresh.post("/v1/tokens/rotate-keys")).json()
    second, first = await entries(fresh, action="signing_key.created")
    assert (first["actor"], first["detail"]) == ("gateway", {"replaces": None})
    assert (second["subject"], second["detail"]) == (rotated["kid"], {"replaces": first["subject"]})
    assert second["actor"] in {key["id"] for key in (await fresh.get("/v1/api-keys")).json()["api_keys"]}


async def test_rejected_changes_are_not_audited(gateway: httpx.AsyncClient, new_key: NewKey) -> None:
    """The log contains only changes that were made."""
    weak = await new_key("api-keys:write")
    await gateway.post("/v1/api-keys", json={"name": "x", "role": "admin"}, headers=bearer(weak["key"]))
    assert await entries(gateway, actor=weak["id"]) == []


async def test_filters_and_pages_of_audit_log(fresh: httpx.AsyncClient) -> None:
    """Entries are sorted newest first, and can be filtered by action and time."""
    start = now()
    for number in range(3):
        await fresh.post("/v1/api-keys", json={"name": f"key {number}", "role": "viewer"})
    first = (await fresh.get(LOG, params={"limit": 3})).json()
    second = (await fresh.get(LOG, params={"limit": 3, "cursor": first["next_cursor"]})).json()
    names = [entry["detail"]["name"] for entry in first["entries"] + second["entries"]]
    assert (names, second["next_cursor"]) == (["key 2", "key 1", "key 0", "bootstrap", "bootstrap"], None)
    assert len(await entries(fresh, since=start.isoformat())) == 3
    assert await entries(fresh, since=(start + timedelta(hours=1)).isoformat()) == []
    assert await entries(fresh, action="api_key.revoked") == []
    newest = first["entries"][0]
    assert await entries(fresh, subject=newest["subject"]) == [newest]


async def test_audit_logs_of_other_services(gateway: httpx.AsyncClient) -> None:
    """The logs of the user and template services have the same parameters and cursors."""
    start = now().isoformat()
    for _ in range(3):
        await gateway.post("/v1/users", json={})
    asked = {"service": "users", "action": "user.created", "since": start, "limit": "2"}
    first = (await gateway.get(LOG, params=asked)).json()
    second = (await gateway.get(LOG, params={**asked, "cursor": first["next_cursor"]})).json()
    assert (len(first["entries"]), len(second["entries"]), second["next_cursor"]) == (2, 1, None)
    none = await gateway.get("/v1/audit-log", params={"service": "inbox"})
    assert none.json()["entries"] == []  # this installation has no inbox


async def test_audit_log_during_an_outage(
    gateway: httpx.AsyncClient, open_gateway: OpenGateway, new_key: NewKey
) -> None:
    """Without the user service, only a partial list of all logs is possible, and it names the service."""
    made = await new_key("users:read")
    await gateway.post("/v1/users", json={})
    wanted = {"service": "all", "partial": "true", "subject": made["id"]}
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as alone:
        page = (await alone.get(LOG, params=wanted)).json()
        refused = [await alone.get(LOG, params={"service": one}) for one in ("users", "all")]
    assert [entry["action"] for entry in page["entries"]] == ["api_key.created"]
    assert page["unavailable"] == ["users"]
    assert [*map(status_and_code, refused)] == [(503, "users_unavailable")] * 2
    complete = await gateway.get(LOG, params={"service": "all"})
    assert complete.json()["unavailable"] == []


@pytest.mark.parametrize(
    ("params", "status", "code"),
    [
        ({"since": "2026-01-01T00:00:00"}, 422, "naive_time"),
        ({"since": "0001-01-01T00:00:00+14:00"}, 422, "invalid_request"),
        ({"service": "users", "since": "9999-12-31T23:59:59-12:00"}, 422, "invalid_request"),
        ({"since": "yesterday"}, 422, "invalid_request"),
        ({"actor": "nul\0"}, 422, "invalid_request"),
        ({"action": "nul\0"}, 422, "invalid_request"),
        ({"subject": "nul\0"}, 422, "invalid_request"),
        ({"service": "email"}, 422, "invalid_request"),
        ({"service": "users", "cursor": "7"}, 400, "bad_cursor"),
    ],
)
async def test_invalid_audit_log_queries(
    gateway: httpx.AsyncClient, params: dict[str, str], status: int, code: str
) -> None:
    """A time without an offset, an invalid cursor and U+0000 are rejected."""
    assert status_and_code(await gateway.get(LOG, params=params)) == (status, code)


@pytest.mark.parametrize(
    "statement",
    ["update audit_log set actor = 'nobody'", "delete from audit_log where false", "truncate audit_log"],
)
async def test_audit_log_cannot_be_changed(admin: asyncpg.Connection, statement: str) -> None:
    """PostgreSQL rejects changes and deletions of entries, even by a superuser."""
    with pytest.raises(asyncpg.RaiseError, match="append only"):
        await admin.execute(statement)
