"""Proxies and servers that simulate problems outside of an installation."""

import asyncio
import re
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

AHEAD_SECONDS = 40
_TIME = re.compile(rb"\*2\r\n\$10\r\n(\d{10})\r\n")
"""The Redis response to TIME: seconds and microseconds."""


@asynccontextmanager
async def clock_ahead(port: int) -> AsyncIterator[int]:
    """The port of a proxy for the Redis at `port`, whose clock is then 40 s ahead."""

    def later(time: re.Match[bytes]) -> bytes:
        return time[0].replace(time[1], b"%d" % (int(time[1]) + AHEAD_SECONDS))

    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        redis_reader, redis_writer = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(
            _copy(reader, redis_writer, lambda data: data),
            _copy(redis_reader, writer, lambda data: _TIME.sub(later, data)),
        )

    async with await asyncio.start_server(connect, "127.0.0.1", 0) as server:
        yield server.sockets[0].getsockname()[1]


async def _copy(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, change: Callable[[bytes], bytes]
) -> None:
    try:
        while data := await reader.read(65536):
            writer.write(change(data))
            await writer.drain()
    except ConnectionError:
        pass
    finally:
        writer.close()


@asynccontextmanager
async def refusing_relay() -> AsyncIterator[int]:
    """The port of a mail server that rejects all emails from this machine."""

    async def refuse(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"554 5.7.1 relay.acme.com: your address is not on our list\r\n")
        await writer.drain()
        writer.close()

    async with await asyncio.start_server(refuse, "127.0.0.1", 0) as server:
        yield server.sockets[0].getsockname()[1]
