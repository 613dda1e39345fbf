"""Open streams of inboxes: the gateway's memory and CPU for each, and how soon they show a new message.

Usage: .venv/bin/python benchmarks/inbox_streams.py [--streams 10000]
"""

import argparse
import asyncio
import resource
import tempfile
from pathlib import Path
from time import perf_counter
from urllib.parse import urlsplit
from uuid import uuid4

import aiohttp
import psutil
from tidings_running import LIMITS

from support.stack import Stack

EACH = 20
"""Streams of one person, the most that a gateway allows."""
OPENING = 200
IDLE_SECONDS = 20


async def open_stream(url: str, token: str) -> asyncio.StreamReader:
    """A stream that has shown its first counts."""
    place = urlsplit(url)
    reader, writer = await asyncio.open_connection(place.hostname, place.port, limit=4096)
    head = f"GET /v1/inbox/stream HTTP/1.1\r\nHost: {place.netloc}\r\nAuthorization: Bearer {token}\r\n\r\n"
    writer.write(head.encode())
    await next_counts(reader)
    # The writer closes the connection when it is deleted.
    reader.writer = writer  # type: ignore[attr-defined] # only to keep it
    return reader


async def next_counts(reader: asyncio.StreamReader) -> bytes:
    """The next counts on a stream."""
    while not (line := await reader.readline()).startswith(b"data: "):
        if not line:
            raise ConnectionError("the stream has ended")
    return line


async def until_unread(reader: asyncio.StreamReader) -> None:
    """Return when the stream shows a new message."""
    while b'"unread":0' in await next_counts(reader):
        pass


def used(process: psutil.Process) -> tuple[float, float]:
    """The memory of a process in MiB, and its CPU time in seconds."""
    times = process.cpu_times()
    return process.memory_info().rss / 2**20, times.user + times.system


async def measure(stack: Stack, streams: int) -> None:
    """Open the streams, leave them idle, and send each person a message."""
    headers = {"Authorization": f"Bearer {stack.ready['api_key']}"}
    gateway = psutil.Process(stack.service_pid("gateway"))
    people = [f"reader-{number}" for number in range(-(-streams // EACH))]
    async with aiohttp.ClientSession(stack.gateway, headers=headers, raise_for_status=True) as http:
        tokens = []
        for person in people:
            async with http.post("/v1/tokens", json={"recipient": person, "seconds": 3600}) as answer:
                tokens.append((await answer.json())["access_token"])
        before, readers = used(gateway), []
        wanted = [tokens[number // EACH] for number in range(streams)]
        for start in range(0, streams, OPENING):
            some = wanted[start : start + OPENING]
            readers += await asyncio.gather(*(open_stream(stack.gateway, token) for token in some))
        opened = used(gateway)
        await asyncio.sleep(IDLE_SECONDS)
        idle = used(gateway)
        items = [
            {
                "request_id": str(uuid4()),
                "channel": "inbox",
                "to": {"external_id": person},
                "category": "general",
                "content": {"inbox": {"title": "News"}},
            }
            for person in people
        ]
        began = perf_counter()
        async with http.post("/v1/notifications/batch", json={"notifications": items}):
            pass
        await asyncio.gather(*map(until_unread, readers))
        seconds, told = perf_counter() - began, used(gateway)
    print(f"{streams:,} streams of {len(people):,} people at one gateway")
    print(f"memory: {before[0]:.0f} MiB before, {opened[0]:.0f} MiB with all streams")
    print(f"        {(opened[0] - before[0]) * 1024 / streams:.1f} KiB for each stream")
    print(f"opening: {(opened[1] - before[1]) * 1000 / streams:.2f} ms of CPU for each stream")
    print(f"idle: {(idle[1] - opened[1]) / IDLE_SECONDS:.1%} of a core")
    print(f"a message to each person: on all streams after {seconds:.1f} s, {told[1] - idle[1]:.1f} s of CPU")


async def main() -> None:
    """Run it on a new `tidings up`."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--streams", type=int, default=10_000)
    streams = parser.parse_args().streams
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with tempfile.TemporaryDirectory() as home:
        stack = await Stack.start(Path(home), env=LIMITS)
        try:
            await measure(stack, streams)
        finally:
            await stack.stop()


if __name__ == "__main__":
    asyncio.run(main())
