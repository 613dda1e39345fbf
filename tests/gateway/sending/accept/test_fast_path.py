"""Requests on the fast path, which bypass the framework, get the same responses as all others."""

import asyncio
from typing import Any

import httpx
import msgspec
import pytest
from structlog.testing import capture_logs

from gateway.conftest import API_KEY, NewBody
from support.polling import eventually
from support.servers import PATIENCE
from support.slow_sender import all_of

USUAL = {"dry_run": "false"}
"""A query, even one that changes nothing, leads a request through the framework."""
OWN = {"id", "request_id", "accepted_at", "correlation_id", "detail"}
"""Fields that differ between two responses with the same meaning."""

WRONG: list[dict[str, Any]] = [
    {"template_id": "no-such-template"},
    {"user_id": "0192f0c1-0000-7000-8000-000000000000"},
    {"variables": {}},
    {"channel": "fax"},
    {"request_id": None},
    {"colour": "blue"},
    {"send_at": "2020-01-31T09:00"},
    {"to": "ada@example.com"},
]
UNUSUAL = [
    b"Expect: 100-continue",
    b"Idempotency-Key: header",
    b"Upgrade: h2c\r\nConnection: Upgrade",
    b"X-Long: " + b"x" * 30_000,
]


def meaning_of(answer: httpx.Response) -> tuple[int, set[str], dict[str, Any]]:
    """A response without individual values: the status, the names of its headers, and the body."""
    body = {name: value for name, value in answer.json().items() if name not in OWN}
    return answer.status_code, set(answer.headers), body


def written(body: dict[str, Any], *headers: bytes) -> tuple[bytes, bytes]:
    """The head and the body of a request as bytes."""
    content = msgspec.json.encode(body)
    lines = [
        b"POST /v1/notifications HTTP/1.1",
        b"Host: gateway",
        b"Authorization: Bearer " + API_KEY.encode(),
        b"Content-Type: application/json",
        b"Content-Length: %d" % len(content),
        *headers,
    ]
    return b"\r\n".join([*lines, b"", b""]), content


async def responses(gateway: httpx.AsyncClient, *parts: bytes) -> bytes:
    """Everything that the gateway sends on a new connection, until it closes it.

    Each part is sent after the gateway has had time to read the one before.
    """
    async with asyncio.timeout(PATIENCE):
        reader, writer = await asyncio.open_connection(gateway.base_url.host, gateway.base_url.port)
        for part in parts:
            writer.write(part)
            await writer.drain()
            await gateway.get("/health/live")
        received = await all_of(reader)
        writer.close()
        return received


@pytest.mark.parametrize("locale", [None, "de-DE-u-fw-mon", "de_DE"])
async def test_fast_path_request_gets_the_response_of_the_framework(
    gateway: httpx.AsyncClient, new_body: NewBody, locale: str | None
) -> None:
    """New or repeated, a request gets the same response with and without the framework, and is sent once."""
    for first, second in ((None, USUAL), (USUAL, None)):
        body = new_body(locale=locale)
        taken = await gateway.post("/v1/notifications", json=body, params=first)
        again = await gateway.post("/v1/notifications", json=body, params=second)
        assert (taken.status_code, again.headers["Idempotent-Replayed"]) == (202, "true")
        assert again.json() == taken.json()
        assert set(again.headers) - set(taken.headers) == {"idempotent-replayed"}


@pytest.mark.parametrize("changed", WRONG, ids=lambda changed: next(iter(changed)))
async def test_fast_path_request_gets_the_error_of_the_framework(
    gateway: httpx.AsyncClient, new_body: NewBody, changed: dict[str, Any]
) -> None:
    """An invalid request gets the same error with and without the framework."""
    fast = await gateway.post("/v1/notifications", json=new_body(**changed))
    usual = await gateway.post("/v1/notifications", json=new_body(**changed), params=USUAL)
    assert meaning_of(fast) == meaning_of(usual)
    assert fast.status_code == 422


async def test_fast_path_request_needs_a_credential(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """A wrong key gets the same error with and without the framework."""
    wrong = {"Authorization": "Bearer tdg_live_wrong"}
    fast = await gateway.post("/v1/notifications", json=new_body(), headers=wrong)
    usual = await gateway.post("/v1/notifications", json=new_body(), headers=wrong, params=USUAL)
    assert meaning_of(fast) == meaning_of(usual)
    assert fast.status_code == 401


async def test_fast_path_request_is_logged_and_measured_like_others(
    gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """With and without the framework, a request adds the same line to the log and counts for its route."""

    async def measured() -> int:
        page = (await gateway.get("/metrics")).text
        start = 'tidings_http_request_seconds_count{method="POST",route="/v1/notifications",status="2xx"} '
        return sum(
            int(float(line.removeprefix(start))) for line in page.splitlines() if line.startswith(start)
        )

    before = await measured()
    ids = {"X-Correlation-ID": "order-17"}
    with capture_logs() as lines:
        for params in (None, USUAL):
            response = await gateway.post("/v1/notifications", json=new_body(), headers=ids, params=params)
            assert response.headers["X-Correlation-ID"] == "order-17"
        # A line is written after its response.
        await eventually(lambda: [one.get("path") for one in lines].count("/v1/notifications") == 2)
    fast, usual = [{**one, "ms": 0} for one in lines if one.get("path") == "/v1/notifications"]
    assert fast == usual
    assert await measured() == before + 2


async def test_pipelined_requests_are_answered_in_order(
    gateway: httpx.AsyncClient, new_body: NewBody
) -> None:
    """Requests that arrive together on one connection get their own responses, in order."""
    requests = [
        written(new_body()),
        written(new_body(channel="fax")),
        written(new_body(template_id="no-such-template")),
        (b"GET /health/live HTTP/1.1\r\nHost: gateway\r\n\r\n", b""),
        written(new_body(), b"Connection: close"),
    ]
    received = await responses(gateway, b"".join(head + body for head, body in requests))
    statuses = [int(part[:3]) for part in received.split(b"HTTP/1.1 ")[1:]]
    assert statuses == [202, 422, 422, 200, 202]
    assert received.lower().count(b"connection: close") == 1


async def test_body_may_arrive_after_its_head(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """A request is accepted in whatever parts it arrives."""
    head, body = written(new_body(), b"Connection: close")
    for parts in ([head, body], [head[:50], head[50:], body[:10], body[10:]]):
        assert (await responses(gateway, *parts)).startswith(b"HTTP/1.1 202 ")


@pytest.mark.parametrize("header", UNUSUAL, ids=lambda header: header.partition(b":")[0].decode())
async def test_unusual_headers(gateway: httpx.AsyncClient, new_body: NewBody, header: bytes) -> None:
    """The framework answers requests with unusual headers, and nothing of them is lost."""
    head, body = written(new_body(), header)
    last = b"GET /health/live HTTP/1.1\r\nHost: gateway\r\nConnection: close\r\n\r\n"
    received = await responses(gateway, head + body, last)
    assert received.count(b"HTTP/1.1 202 ") == received.count(b"HTTP/1.1 200 ") == 1
