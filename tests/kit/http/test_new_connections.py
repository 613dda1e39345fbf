"""A busy service accepts new connections without delay."""

import asyncio
import signal
from contextlib import closing

from kit.slow_process import running

WAITING = 60
REQUEST = b"GET /together HTTP/1.1\r\nHost: slow\r\nConnection: close\r\n\r\n"


async def test_waiting_connections_are_accepted_together() -> None:
    """A new connection does not wait one iteration of the event loop for each connection before it."""
    async with running() as (process, client):
        process.send_signal(signal.SIGSTOP)
        url = client.base_url
        connections = [await asyncio.open_connection(url.host, url.port) for _ in range(WAITING)]
        for _, writer in connections:
            writer.write(REQUEST)
        process.send_signal(signal.SIGCONT)
        together = []
        for reader, writer in connections:
            with closing(writer):
                together.append(int((await reader.read()).partition(b"\r\n\r\n")[2]))
    assert max(together) > WAITING // 2
