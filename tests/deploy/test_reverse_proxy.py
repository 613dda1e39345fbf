"""The manual's example for nginx, on a private nginx."""

import asyncio
import signal
from collections import Counter
from contextlib import AsyncExitStack

import httpx
import pytest

from kit.slow_process import running
from support.nginx import running_nginx
from support.polling import eventually
from support.ports import free_port
from support.timeouts import TIMEOUT

CALLERS = 8

pytestmark = pytest.mark.long


async def test_rolling_restart_behind_nginx(tmp_path):
    """Two processes are restarted one after the other, and no request fails."""
    ports, front = [free_port(), free_port()], free_port()
    answers, over = Counter(), asyncio.Event()

    async def call(client):
        while not over.is_set():
            answer = await client.post("/v1/take", content=b"hello")
            answers[answer.status_code] += 1

    async def answered(more):
        enough = answers.total() + more
        await eventually(lambda: answers.total() >= enough)

    async with AsyncExitStack() as stack:
        stack.enter_context(
            running_nginx(tmp_path, "several-processes", {443: front, 8000: ports[0], 8001: ports[1]})
        )
        processes = {port: await start(stack, port) for port in ports}
        headers = {"Host": "notify.example.com"}
        client = httpx.AsyncClient(base_url=f"https://localhost:{front}", headers=headers, timeout=TIMEOUT)
        await stack.enter_async_context(client)
        await eventually(lambda: is_answered(client))
        callers = [asyncio.create_task(call(client)) for _ in range(CALLERS)]
        for port in ports * 2:
            await answered(100)
            processes[port].send_signal(signal.SIGTERM)
            await processes[port].wait()
            await answered(100)
            processes[port] = await start(stack, port)
        over.set()
        await asyncio.gather(*callers)
    assert answers.keys() == {201}, answers


async def start(stack, port):
    process, _ = await stack.enter_async_context(running(port=port))
    return process


async def is_answered(client):
    try:
        return (await client.post("/v1/take")).status_code == 201
    except httpx.TransportError:
        return False
