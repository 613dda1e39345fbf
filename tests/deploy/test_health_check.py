"""The image's health check."""

import asyncio
import os
import sys
from pathlib import Path

from support.ports import free_port

SCRIPT = Path(__file__).parents[2] / "deploy" / "image" / "health-check.sh"


async def passes(folder: Path, port: int) -> bool:
    path = f"{Path(sys.executable).parent}:{os.defpath}"
    variables = {"PATH": path, "TMPDIR": str(folder), "PORT": str(port), "TIDINGS_PORT": str(port)}
    return await (await asyncio.create_subprocess_exec(SCRIPT, env=variables)).wait() == 0


async def respond_as_gateway(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    await reader.readuntil(b"\r\n\r\n")
    writer.write(b'HTTP/1.0 200 OK\r\n\r\n{"status": "pass", "service": "gateway"}')
    writer.close()


async def test_only_a_recent_success_counts(tmp_path: Path) -> None:
    """After a success, the check does not ask the service for a minute. A failure is not remembered."""
    closed = free_port()
    assert not await passes(tmp_path, closed)
    async with await asyncio.start_server(respond_as_gateway, "127.0.0.1", 0) as server:
        assert await passes(tmp_path, server.sockets[0].getsockname()[1])
    assert await passes(tmp_path, closed)
    mark = tmp_path / "tidings-healthy"
    earlier = mark.stat().st_mtime - 61
    os.utime(mark, (earlier, earlier))
    assert not await passes(tmp_path, closed)
