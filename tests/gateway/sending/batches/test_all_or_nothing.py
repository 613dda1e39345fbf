"""Batches with `all_or_nothing`: one transaction for all notifications."""

from base64 import b64encode
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx

from gateway.http.test_refusals import assert_problem

BATCH = "/v1/notifications/batch"
FILE = b"%PDF-1.7 " * 1_000
DEFAULTS = {
    "channel": "email",
    "category": "transactional",
    "content": {"email": {"subject": "Minutes", "text": "Attached. " * 10_000}},  # more than 64 KiB
    "email": {"attachments": [{"filename": "minutes.pdf", "content": b64encode(FILE).decode()}]},
}


def addressed(count: int) -> list[dict[str, Any]]:
    return [{"to": f"{uuid4()}@example.com", "request_id": str(uuid4())} for _ in range(count)]


async def send(gateway: httpx.AsyncClient, items: list[dict[str, Any]], **changed: Any) -> httpx.Response:
    body = {"notifications": items, "defaults": DEFAULTS | changed, "all_or_nothing": True}
    return await gateway.post(BATCH, json=body)


async def files_of(admin: asyncpg.Connection, answer: httpx.Response) -> set[str]:
    """The ids of the files that the messages of accepted notifications name."""
    rows = await admin.fetch(
        "select message #>> '{email,attachments,0,id}' as file from notifications where id = any($1::uuid[])",
        [UUID(item["id"]) for item in answer.json()["items"]],
    )
    assert len(rows) == len(answer.json()["items"])
    return {row["file"] for row in rows}


async def test_joint_batch_stores_attachments_once(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection
) -> None:
    """All notifications are committed, and refer to the same file."""
    response = await send(gateway, addressed(3))
    assert (response.status_code, response.json()["accepted"]) == (202, 3), response.text
    (file,) = await files_of(admin, response)
    assert await admin.fetchval("select content from attachments where id = $1", UUID(file)) == FILE


async def test_joint_batch_is_rejected_as_a_whole(
    gateway: httpx.AsyncClient, admin: asyncpg.Connection
) -> None:
    """One invalid notification rejects all. The error names its field."""
    items = addressed(3)
    items[1]["to"] = "nobody"
    refused = await send(gateway, items)
    assert_problem(refused, 422, "invalid_request", "$.notifications[1].to")
    assert refused.json()["detail"].startswith("The request is not valid: $.notifications[1].to: ")
    keys = [item["request_id"] for item in items]
    assert not await admin.fetchval(
        "select count(*) from notifications where request_id = any($1::text[])", keys
    )
    twice = [items[0], items[0]]
    assert_problem(await send(gateway, twice), 422, "invalid_request", "$.notifications[1].request_id")
    assert_problem(await send(gateway, addressed(101)), 422, "invalid_request", "$.notifications")
    long = {"content": {"email": {"subject": "Long", "text": "x" * 400_000}}}
    assert_problem(await send(gateway, addressed(90), **long), 413, "body_too_large")


async def test_repeated_joint_batch(gateway: httpx.AsyncClient) -> None:
    """Notifications that were accepted before are replayed. The error names those with other content."""
    items = addressed(3)
    first = (await send(gateway, items[:2])).json()["items"]
    again = (await send(gateway, items)).json()["items"]
    assert [item["id"] for item in again[:2]] == [item["id"] for item in first]
    assert [item.get("replayed", False) for item in again] == [True, True, False]
    changed = await send(gateway, [items[0], *addressed(1), items[2]], email={})
    assert_problem(changed, 422, "idempotency_key_reused", "$.notifications[0]", "$.notifications[2]")
