"""Large bodies of known callers take turns, so that all of them together fit into the one container."""

import asyncio
import json
import smtplib
from base64 import b64encode
from contextlib import AsyncExitStack, asynccontextmanager
from uuid import uuid4

import pytest

from serve.test_bodies import MIB, peak_memory
from support.hosted import served_stack
from support.timeouts import TIMEOUT

pytestmark = pytest.mark.expensive

CONTAINER_BYTES = 512_000_000


@pytest.fixture(scope="module")
async def stack():
    async with served_stack(
        TIDINGS_OPTIONAL_SERVICES="intake", TIDINGS_SLOW_CLIENT_SECONDS=str(TIMEOUT)
    ) as stack:
        yield stack


@asynccontextmanager
async def stalled_upload(stack, path, kind, *, sent, announced):
    """A caller with an API key has sent a part of a body. Of that, the socket buffers hold a few MiB."""
    _, writer = await asyncio.open_connection("127.0.0.1", stack.port_base)
    head = f"POST {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {stack.ready['api_key']}\r\n"
    try:
        writer.write(f"{head}Content-Type: {kind}\r\nContent-Length: {announced}\r\n\r\n".encode())
        writer.write(b" " * sent)
        await writer.drain()
        yield
    finally:
        writer.transport.abort()


async def post_until_accepted(stack, path, body, kind="application/json"):
    """Send a request again after `busy`, as the clients do. A slow machine can cause that response."""
    async with asyncio.timeout(TIMEOUT):
        while True:
            response = await stack.http.post(
                stack.gateway + path, content=body, headers={"Content-Type": kind}
            )
            if response.status_code != 503 or response.json()["code"] != "busy":
                return response.raise_for_status()


async def send_file(stack, size):
    """A dry run reads the file as a send does, and costs no delivery."""
    request = {
        "request_id": uuid4().hex,
        "to": f"{uuid4().hex}@example.com",
        "category": "transactional",
        "content": {"email": {"subject": "Your report", "text": "Here it is."}},
        "email": {"attachments": [{"filename": "report.pdf", "content": "<file>"}]},
    }
    body = json.dumps(request).encode().replace(b"<file>", b64encode(bytes(size)))
    await post_until_accepted(stack, "/v1/notifications/dry-run", body)


async def import_file(stack, size):
    body = f'{{"email": "{uuid4().hex}@example.com"}}\n'.encode() + (b" " * 1023 + b"\n") * (size // 1024)
    response = await post_until_accepted(stack, "/v1/users/import", body, "application/x-ndjson")
    assert json.loads(response.text.splitlines()[-1])["summary"]["created"] == 1


def send_over_smtp(stack, size):
    """The email's size is in its epilogue, which is read but not sent."""
    head = 'From: shop@example.com\r\nSubject: Report\r\nContent-Type: multipart/mixed; boundary="b"\r\n\r\n'
    email = f"{head}--b\r\n\r\nHere it is.\r\n--b--\r\n".encode() + (b"a" * 998 + b"\r\n") * (size // 1000)
    with smtplib.SMTP(stack.ready["intake"]["smtp"], timeout=TIMEOUT) as smtp:
        smtp.login("tidings", stack.ready["api_key"])
        smtp.sendmail("shop@example.com", [f"{uuid4().hex}@example.com"], email)


async def test_large_bodies_together(stack):
    """Requests, emails over SMTP and imports all finish, within the container."""
    await asyncio.gather(
        *(send_file(stack, 10 * MIB) for _ in range(12)),
        *(asyncio.to_thread(send_over_smtp, stack, 14 * MIB) for _ in range(4)),
        *(import_file(stack, 20 * MIB) for _ in range(4)),
    )
    assert peak_memory(stack) < CONTAINER_BYTES


async def test_slow_uploads_keep_nobody_waiting(stack):
    """Uploads that have announced the largest sizes only hold what they have sent."""
    async with AsyncExitStack() as uploads:
        for path, kind, announced in [
            *[("/v1/notifications", "application/json", 16 * MIB)] * 4,
            *[("/v1/users/import", "text/csv", 64 * MIB)] * 2,
        ]:
            await uploads.enter_async_context(
                stalled_upload(stack, path, kind, sent=3 * MIB, announced=announced)
            )
        await send_file(stack, 10 * MIB)
        await import_file(stack, 20 * MIB)
        await asyncio.to_thread(send_over_smtp, stack, 14 * MIB)


async def test_login_code_passes_waiting_bodies(stack):
    """While the memory is taken, a login code is sent. A large request continues when a turn ends."""
    async with AsyncExitStack() as uploads:
        for _ in range(4):
            await uploads.enter_async_context(
                stalled_upload(
                    stack, "/v1/notifications", "application/json", sent=15 * MIB, announced=16 * MIB
                )
            )
        waiting = asyncio.create_task(asyncio.to_thread(send_over_smtp, stack, 2 * MIB))
        code = await stack.accept(priority="critical")
        assert (await stack.wait_settled(code))["status"] == "sent"
        assert not waiting.done()
    await waiting
