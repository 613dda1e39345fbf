"""Large bodies without a credential neither exhaust the one process, nor keep others from their work."""

import asyncio
import io
import json
import re
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import aiohttp
import pytest

from support.connections import http_client
from support.hosted import hosted_stack
from support.polling import eventually
from support.signed_webhooks import Happening, ResendSender
from tidings.contracts.messages import ReceiptKind
from tidings.kit.ids import now

MIB = 1024 * 1024
STRANGERS = 200
RESEND = ResendSender(b"the secret of the endpoint")
PROVIDERS = f"""
[providers.resend]
kind = "resend"
url = "${{SIMULATOR_URL}}/resend"
api_key = "simulator-key"
webhook_secret = "{RESEND.secret}"
"""


@pytest.fixture(scope="module")
async def stack():
    async with hosted_stack(TIDINGS_EMAIL_PROVIDERS=PROVIDERS) as stack:
        yield stack


def peak_memory(stack):
    return 1024 * int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{stack.pid}/status").read_text())[1])


@asynccontextmanager
async def stalled_uploads(stack, path, size):
    """Strangers have sent all but the last byte, as through a proxy that does not buffer requests."""
    head = f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {size}\r\n"
    request = f"{head}Content-Type: application/x-www-form-urlencoded\r\n\r\n".encode() + b"a" * (size - 1)
    writers = [(await asyncio.open_connection("127.0.0.1", stack.port_base))[1] for _ in range(STRANGERS)]
    try:
        for start in range(0, len(request), MIB):
            for writer in writers:
                writer.write(memoryview(request)[start : start + MIB])
            await asyncio.gather(*(writer.drain() for writer in writers))
        yield
    finally:
        for writer in writers:
            writer.transport.abort()


async def assert_others_can_work(stack):
    """A login code arrives, the signed report of its delivery is stored, and a colleague imports a file."""
    notification_id = await stack.accept(priority="critical")
    assert (await stack.wait_settled(notification_id))["status"] == "sent"
    delivery = Happening(ReceiptKind.DELIVERED, notification_id, "ada@example.com", now(), notification_id)
    report = RESEND.post(delivery, now())
    async with http_client(stack.gateway) as provider:
        response = await provider.post("/webhooks/resend", content=report.body, headers=report.headers)
    assert response.status_code == 200, response.text

    async def is_delivered():
        return (await stack.notification(notification_id))["status"] == "delivered"

    await eventually(is_delivered)
    await import_in_console(stack, size=MIB)


async def import_in_console(stack, *, size):
    """Import a file with one user, in a form of this size."""
    async with http_client(stack.gateway) as colleague:
        await colleague.post("/sign-in", data={"key": stack.ready["api_key"]})
        files = {"file": ("users.csv", b"email\nbo@example.com\n"), "padding": ("padding", bytes(size))}
        page = (
            (await colleague.post("/import-people", files=files, data={"means": "subscribers"}))
            .raise_for_status()
            .text
        )
        form = dict(re.findall(r'<input type="hidden" name="(\w+)" value="([^"]*)"', page))
        choices = {"means": "subscribers", "column": "", "do": "import"}
        page = (await colleague.post("/import-people", files=files, data=form | choices)).text
    assert "Import finished" in page


async def test_parallel_posts_through_the_proxy(stack):
    """200 posts of 5 MiB keep the process below 300 MiB. A login code, a report and an import get through."""
    body = bytes(5 * MIB)

    async def post(session):
        async with session.post(f"{stack.gateway}/webhooks/anything", data=io.BytesIO(body)) as response:
            return response.status

    async with (
        aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as session,
        asyncio.TaskGroup() as strangers,
    ):
        posts = [strangers.create_task(post(session)) for _ in range(STRANGERS)]
        await asyncio.wait(posts, return_when=asyncio.FIRST_COMPLETED)
        await assert_others_can_work(stack)
    assert {one.result() for one in posts} <= {404, 503}
    assert peak_memory(stack) < 300 * MIB


async def test_idle_connections_keep_no_body(stack):
    """Connections that stay open after a large request do not hold its body."""
    async with AsyncExitStack() as connections:
        for _ in range(40):
            http = await connections.enter_async_context(http_client(f"http://127.0.0.1:{stack.port_base}"))
            assert (await http.post("/webhooks/anything", content=bytes(5 * MIB))).status_code == 404
    assert peak_memory(stack) < 300 * MIB


@pytest.mark.parametrize(("path", "size"), [("/webhooks/anything", 5 * MIB), ("/sign-in", MIB)])
async def test_stalled_uploads(stack, path, size):
    """The same holds while the uploads never end. Their senders then leave, which is not a server error."""
    logged = len(stack.output)
    async with stalled_uploads(stack, path, size):
        await assert_others_can_work(stack)
    assert peak_memory(stack) < 300 * MIB
    await eventually(lambda: stack.output[logged:].count(f'"path":"{path}"') >= STRANGERS)
    assert '"status":500' not in stack.output[logged:]


async def test_large_import_in_the_console(stack):
    """A colleague can send more than the whole budget."""
    await import_in_console(stack, size=17 * MIB)


@pytest.mark.parametrize("path", ["/v1/users/import", "/v1/suppressions/import"])
async def test_large_import_through_the_proxy(stack, path):
    """An import can be larger than the budget. Its progress does not keep nginx from sending the rest."""
    reason = ', "reason": "manual"' if "suppressions" in path else ""
    lines = (f'{{"email": "{number}@large.example.com"{reason}}}'.ljust(16 * 1024) for number in range(2_000))
    kind = {"Content-Type": "application/x-ndjson"}
    response = await stack.http.post(f"{stack.gateway}{path}", content="\n".join(lines), headers=kind)
    assert json.loads(response.text.splitlines()[-1])["summary"]["created"] == 2_000


async def test_caller_leaves_during_an_import(stack):
    """A caller who disconnects after the first progress causes no error in the log."""
    logged = len(stack.output)
    reader, writer = await asyncio.open_connection("127.0.0.1", stack.port_base)
    key = stack.ready["api_key"]
    head = f"POST /v1/users/import HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {key}"
    lines = "".join(f'{{"external_id": "leaving-{number}"}}\n' for number in range(4_000))
    form = "Content-Type: application/x-ndjson\r\nTransfer-Encoding: chunked"
    writer.write(f"{head}\r\n{form}\r\n\r\n{len(lines):x}\r\n{lines}\r\n0\r\n\r\n".encode())
    await reader.readuntil(b'"progress"')
    writer.close()
    await eventually(lambda: stack.output[logged:].count('/users/import"') == 2)
    await stack.http.get(f"{stack.gateway}/health/live")  # an error follows the request's line
    assert '"level":"error"' not in stack.output[logged:]
