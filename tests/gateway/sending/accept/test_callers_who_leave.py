"""Imports and dry runs stop when their caller has closed the connection. Requests to send do not."""

import asyncio
import json
from functools import partial
from uuid import uuid4

import pytest
from prometheus_client import REGISTRY

from gateway.conftest import API_KEY
from gateway.sending.accept.crowds import PATH
from support.locks import until_waiting
from support.polling import eventually
from support.ports import free_port
from support.serving import serving
from tidings.gateway.sending.batches.acceptance import MAX_IN_FLIGHT

STATEMENTS = {"users.users": "coalesce(given.external_id, users.external_id) as external_id"}
"""The first statement of an import. Background jobs wait for the same table."""


def finished(route, status):
    labels = {"method": "POST", "route": route, "status": status}
    return REGISTRY.get_sample_value("tidings_http_request_seconds_count", labels) or 0


@pytest.fixture
def leave(gateway_app, admin, users_admin):
    """Posts a body, disconnects while the request waits for a table, and waits for its end."""

    async def post(
        path, body, *, table, status, media_type="application/json", route=None, key=None, waits=None
    ):
        port, count = free_port(), partial(finished, route or path, status)
        forwarded = partial(finished, "/v1/users/{rest}", "4xx")
        before, forwarded_before = count(), forwarded()
        head = f"Host: test\r\nAuthorization: Bearer {API_KEY}\r\nContent-Type: {media_type}\r\n"
        head += f"Idempotency-Key: {key}\r\n" if key else ""
        holder = users_admin if table.startswith("users.") else admin
        async with serving(gateway_app, port):
            async with holder.transaction():
                await holder.execute(f"lock table {table}")
                reader, writer = await asyncio.open_connection("127.0.0.1", port)
                writer.write(
                    f"POST {path} HTTP/1.1\r\n{head}Content-Length: {len(body)}\r\n\r\n{body}".encode()
                )
                await until_waiting(holder, waits or STATEMENTS.get(table, table))
                writer.write_eof()
                await reader.read()  # ends when the gateway has closed its side too
                writer.close()
                if route == path.removeprefix("/v1"):  # the gateway has to leave the silent service
                    await eventually(lambda: forwarded() > forwarded_before)
            await eventually(lambda: count() > before)

    return post


@pytest.mark.parametrize(("count", "together"), [(MAX_IN_FLIGHT + 25, False), (25, True)])
async def test_batch_is_finished(leave, gateway, new_body, count, together):
    """A batch is accepted whole, although its caller has given up."""
    batch = {"notifications": [new_body() for _ in range(count)], "all_or_nothing": together}
    waits = "receipts_of" if together else None
    await leave(f"{PATH}/batch", json.dumps(batch), table="idempotency_keys", status="2xx", waits=waits)
    again = (await gateway.post(f"{PATH}/batch", json=batch)).json()
    assert all(one["replayed"] for one in again["items"])


async def test_dry_run_stops(leave, new_body):
    """The dry run of a batch ends early, as an error of its caller."""
    batch = {"notifications": [new_body() for _ in range(50)]}
    await leave(
        f"{PATH}/batch/dry-run",
        json.dumps(batch),
        table="idempotency_keys",
        status="4xx",
        waits="receipts_of",
    )


async def test_import_stops(leave, users_admin):
    """The user service stops an import whose caller has left the gateway, although it has the whole file."""
    name = uuid4().hex[:8]
    rows = "external_id\n" + "".join(f"{name}{number}\n" for number in range(4_000))
    path = "/users/import"
    await leave(f"/v1{path}", rows, table="users.users", status="2xx", media_type="text/csv", route=path)
    stored = await users_admin.fetchval(
        "select count(*) from users.users where starts_with(external_id, $1)", name
    )
    assert stored in range(500, 4_000, 500)


async def test_import_with_a_key_is_finished(leave, users_admin):
    """Repeats get the stored response, so the first request has to import all rows."""
    name = uuid4().hex[:8]
    rows = "external_id\n" + "".join(f"{name}{number}\n" for number in range(1_600))
    options = {"media_type": "text/csv", "route": "/v1/users/{rest}", "key": name}
    await leave("/v1/users/import", rows, table="users.users", status="2xx", **options)
    stored = await users_admin.fetchval(
        "select count(*) from users.users where starts_with(external_id, $1)", name
    )
    assert stored == 1_600
