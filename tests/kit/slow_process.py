"""The slow service as a process, with a client."""

import os
import sys
from asyncio.subprocess import PIPE, Process, create_subprocess_exec
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import httpx

from support.polling import eventually
from support.ports import free_port
from support.servers import SERVICE_SECRET
from support.timeouts import TIMEOUT

SLOW_SERVICE = Path(__file__).with_name("slow_service.py")


@asynccontextmanager
async def running(**settings: object) -> AsyncIterator[tuple[Process, httpx.AsyncClient]]:
    """The process with these settings, and a client, once the process responds."""
    given = {"port": free_port(), "service_secret": SERVICE_SECRET, "shutdown_seconds": 1, **settings}
    environ = {f"TIDINGS_{name.upper()}": str(value) for name, value in given.items()}
    process = await create_subprocess_exec(
        sys.executable,
        str(SLOW_SERVICE),
        stdout=PIPE,
        env={**os.environ, **environ},
    )
    try:
        async with httpx.AsyncClient(base_url=f"http://127.0.0.1:{given['port']}", timeout=TIMEOUT) as client:
            await eventually(lambda: is_alive(client))
            yield process, client
    finally:
        if process.returncode is None:
            process.kill()
        await process.communicate()


async def is_alive(client: httpx.AsyncClient) -> bool:
    """Whether the process responds."""
    try:
        return (await client.get("/health/live")).is_success
    except httpx.TransportError:
        return False
