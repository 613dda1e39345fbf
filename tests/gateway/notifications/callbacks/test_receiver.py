"""The callback receiver in docs/callbacks.md."""

import asyncio
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import httpx
import pytest

from docs.markdown import ROOT, blocks
from gateway.notifications.callbacks.conftest import Hook, OpenOwnGateway, step
from support.polling import eventually
from support.ports import free_port
from support.timeouts import TIMEOUT
from tidings.contracts.codes import Status

pytestmark = pytest.mark.expensive


@pytest.fixture
def port() -> int:
    return free_port()


@pytest.fixture
def program(tmp_path: Path, port: int) -> Path:
    """The receiver from the page as a file, changed only to listen on a free port."""
    (receiver,) = [block for block in blocks(ROOT / "docs/callbacks.md") if "def is_genuine" in block.text]
    path = tmp_path / "receiver.py"
    path.write_text(receiver.text.replace("8095", str(port)))
    return path


@asynccontextmanager
async def running(program: Path, port: int, secret: str) -> AsyncIterator[asyncio.StreamReader]:
    """The output of the running receiver."""
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        str(program),
        env={"TIDINGS_CALLBACK_SECRET": secret},
        stdout=asyncio.subprocess.PIPE,
    )
    assert process.stdout is not None
    try:
        await eventually(lambda: _listens(port))
        yield process.stdout
    finally:
        process.kill()
        await process.wait()


async def _listens(port: int) -> bool:
    async with httpx.AsyncClient(timeout=TIMEOUT) as http:
        try:
            return (await http.post(f"http://127.0.0.1:{port}/", content=b"{}")).status_code == 401
        except httpx.TransportError:
            return False


async def test_receiver_from_docs_checks_signatures(
    open_own_gateway: OpenOwnGateway, program: Path, port: int
) -> None:
    """The receiver in the docs accepts signed events once and in order, and rejects unsigned ones."""
    async with (
        open_own_gateway(callback_hosts=(f"127.0.0.1:{port}",)) as own_gateway,
        own_gateway.caller() as caller,
    ):
        endpoint = await caller.add(Hook(f"http://127.0.0.1:{port}/"))
        async with running(program, port, endpoint["secret"]) as printed:
            assert (await caller.ask(endpoint, "test"))["taken"] is True
            assert (await printed.readline()).split() == [
                b"callback_endpoint.test",
                endpoint["id"].encode(),
                b"active",
            ]
            notification_id = await caller.send()
            await caller.report(step(notification_id, Status.SENT))
            line = (await printed.readline()).decode().split()
            assert line == ["notification.sent", str(notification_id), "sent"]
