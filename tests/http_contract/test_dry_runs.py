"""Dry runs have paths of their own, and `dry_run` on the real path does the same."""

import json
from datetime import timedelta
from uuid import uuid4

import pytest

from http_contract.conftest import SENDING, client_of
from tidings.kit.ids import now

pytestmark = [pytest.mark.usefixtures("apis"), pytest.mark.expensive]

CONTENT = {"channel": "inbox", "category": "marketing", "content": {"inbox": {"title": "Hello"}}}
NDJSON = {"Content-Type": "application/x-ndjson"}


@pytest.fixture
async def http(gateway_url):
    async with client_of(gateway_url) as http:
        yield http


@pytest.mark.parametrize("path", [SENDING, f"{SENDING}/batch"])
async def test_notifications(http, stock, path):
    """Both forms return the decisions and store nothing, so the key is still unused."""
    one = {"request_id": uuid4().hex, "user_id": stock.ids["user_id"], **CONTENT}
    body = one if path == SENDING else {"notifications": [one]}
    by_path = await http.post(f"{path}/dry-run", json=body)
    by_query = await http.post(f"{path}?dry_run=true", json=body)
    assert (by_path.status_code, by_query.status_code) == (200, 200)
    assert by_path.json().keys() == by_query.json().keys()
    assert (await http.post(f"{path}/dry-run?dry_run=false", json=body)).status_code == 200
    assert (await http.get(SENDING, params={"request_id": one["request_id"]})).json()["notifications"] == []


@pytest.mark.parametrize(
    ("path", "body"),
    [
        ("/v1/broadcasts", {"audience": "everyone", "request_id": "dry", "notification": CONTENT}),
        ("/v1/dead-letters/replays", {"filter": {"template_id": "unknown"}}),
    ],
)
async def test_broadcasts_and_replays(http, path, body):
    """Both forms return the same plan, and start nothing."""
    by_path = await http.post(f"{path}/dry-run", json={**body, "dry_run": False})
    by_field = await http.post(path, json={**body, "dry_run": True})
    assert (by_path.status_code, by_field.status_code) == (200, 200), by_path.text
    assert by_path.json() == by_field.json()


async def test_cancels(http, stock):
    """Both forms count the waiting notification, and leave it."""
    name, later = uuid4().hex, (now() + timedelta(days=1)).isoformat()
    await http.post(
        SENDING, json={"request_id": name, "user_id": stock.ids["user_id"], "send_at": later, **CONTENT}
    )
    for path, more in (("cancel/dry-run", {}), ("cancel", {"dry_run": True}), ("cancel/dry-run", {})):
        assert (await http.post(f"{SENDING}/{path}", json={"request_ids": [name], **more})).json()[
            "left"
        ] == 1


@pytest.mark.parametrize(("kind", "more"), [("users", {}), ("suppressions", {"reason": "hard_bounce"})])
async def test_imports(http, kind, more):
    """Both forms report a new line, which is still new for the real import."""
    line = json.dumps({"email": f"{uuid4().hex}@example.com", **more})
    for end in ("/dry-run", "?dry_run=true", ""):
        answer = await http.post(f"/v1/{kind}/import{end}", content=line, headers=NDJSON)
        assert json.loads(answer.text.splitlines()[-1])["summary"]["created"] == 1
