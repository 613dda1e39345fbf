"""`call` reaches any operation of the API."""

import json
import re
from datetime import UTC, datetime

import pytest

from client.remote import Remote
from clients.conftest import ACCEPTED, KEY, Both
from docs.markdown import ROOT
from tidings_client import AsyncTidings, Refused


async def test_parameters_are_encoded(ask: Both, remote: Remote) -> None:
    """Values get the API's spelling, and an own key replaces the generated one."""
    query = {"since": datetime(2026, 1, 31, tzinfo=UTC), "all": True, "cursor": None}
    parts = {"path": {"user_id": "a/b"}, "query": query, "headers": {"idempotency-key": "own"}}
    assert await ask("call", "PATCH /v1/users/{user_id}", body={"name": None}, **parts) == ACCEPTED.body
    (asked,) = remote.asked
    assert (asked.method, asked.path, asked.body) == ("PATCH", "/v1/users/a%2Fb", {"name": None})
    assert asked.query == {"since": "2026-01-31T00:00:00+00:00", "all": "true"}
    assert asked.headers["idempotency-key"] == "own"


async def test_keys_and_streams_match_the_description(remote: Remote) -> None:
    """Each operation gets a key if it takes one that overrides no `request_id`. Streams are refused."""
    paths = json.loads((ROOT / "docs" / "openapi.json").read_text("utf-8"))["paths"]
    operations = [(f"{method} {path}", one) for path in paths for method, one in paths[path].items()]
    async with AsyncTidings(remote.url, KEY) as client:
        for name, operation in operations:
            call = client.call(re.sub(r"\{\w+\}", "1", name), body={"request_id": "own"})
            if "text/event-stream" in operation["responses"].get("200", {}).get("content", {}):
                with pytest.raises(Refused, match="event stream"):
                    await call
                continue
            await call
            keys = [one for one in operation.get("parameters", []) if one.get("name") == "Idempotency-Key"]
            takes_key = any("x-overrides" not in one for one in keys)
            assert ("idempotency-key" in remote.asked[-1].headers) == takes_key, name


@pytest.mark.parametrize(
    ("operation", "parts"),
    [
        ("/v1/users", {}),
        ("GET /v1/users/{user_id}", {}),
        ("DELETE /v1/users/{user_id}", {"path": {"user_id": None}}),
        ("GET /v1/users", {"query": {"email": None}}),
        ("GET /v1/users", {"headers": {"If-Match": None}}),
        ("DELETE /v1/dead-letters", {"query": {"reason": None}}),
        ("POST /v1/notifications/cancel", {"body": {"filter": {"topic": None}}}),
    ],
)
async def test_missing_value_is_refused(ask: Both, remote: Remote, operation: str, parts: dict) -> None:
    """A call that would reach further than its caller meant is not sent."""
    with pytest.raises(Refused, match="invalid_request"):
        await ask("call", operation, **parts)
    assert not remote.asked
