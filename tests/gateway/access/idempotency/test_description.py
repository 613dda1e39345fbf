"""The gateway treats idempotency keys as its OpenAPI description says."""

import re
from typing import Any
from uuid import uuid4

import httpx

from gateway.access.credentials.conftest import status_and_code

WRITES = ("post", "put", "patch", "delete")
READS = ("/v1/notifications/lookup", "/v1/notifications/search")
"""POSTs that only read, so they need no key."""


async def operations(gateway: httpx.AsyncClient) -> dict[tuple[str, str], dict[str, Any]]:
    """All operations below `/v1` that need a credential, because idempotency keys belong to callers."""
    schema = (await gateway.get("/schema/gateway/openapi.json")).json()
    return {
        (method, path): operation
        for path, described in schema["paths"].items()
        if path.startswith("/v1/") and path not in READS
        for method, operation in described.items()
        if operation.get("security") != [{}]
    }


def takes_a_key(operation: dict[str, Any]) -> bool:
    """Whether the operation documents the header, once."""
    named = [
        one
        for one in operation.get("parameters", [])
        if one["name"] == "Idempotency-Key" and one["in"] == "header"
    ]
    return len(named) == 1


async def test_all_writes_document_the_header(gateway: httpx.AsyncClient) -> None:
    """Each write documents `Idempotency-Key`, and no reading operation does."""
    found = await operations(gateway)
    assert len([one for one in found if one[0] in WRITES]) > 20
    assert {one for one in found if one[0] in WRITES} == {one for one in found if takes_a_key(found[one])}


async def test_all_writes_validate_the_header(gateway: httpx.AsyncClient) -> None:
    """Each write rejects an invalid key."""
    for method, path in await operations(gateway):
        if method in WRITES:
            asked = re.sub(r"{\w+}", str(uuid4()), path)
            answer = await gateway.request(method, asked, json={}, headers={"Idempotency-Key": "k" * 300})
            assert status_and_code(answer) == (422, "invalid_request"), (method, path)
            assert re.search("(?i)idempotency.key", answer.json()["detail"]), (method, path, answer.text)


async def test_header_says_when_to_leave_it_out(gateway: httpx.AsyncClient) -> None:
    """The header names the field that it overrides, or the largest body that can have it."""
    headers = {
        path: one
        for (_, path), operation in (await operations(gateway)).items()
        for one in operation.get("parameters", [])
        if one["name"] == "Idempotency-Key"
    }
    overriding = {path for path, one in headers.items() if one.get("x-overrides") == "request_id"}
    assert overriding == {
        f"/v1/{name}{end}" for name in ("notifications", "broadcasts") for end in ("", "/dry-run")
    }
    others = {path: one.get("x-max-body-bytes") for path, one in headers.items() if path not in overriding}
    assert others.pop("/v1/notifications/batch") is others.pop("/v1/notifications/batch/dry-run") is None
    assert set(others.values()) == {2 * 1024**2}
