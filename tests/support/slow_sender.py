"""A client that sends byte by byte."""

import asyncio
from asyncio import StreamReader, StreamWriter
from contextlib import suppress

import httpx
import msgspec

from support.timeouts import TIMEOUT


async def heard(url: httpx.URL, *, at_once: bytes = b"", slowly: bytes = b"", pause: float = 0.05) -> bytes:
    """The response to a client that sends slowly, until the server closes the connection.

    `pause` is in seconds per byte.
    """
    async with asyncio.timeout(TIMEOUT):
        reader, writer = await asyncio.open_connection(url.host, url.port)
        writer.write(at_once)
        dripping = asyncio.create_task(_drip(writer, slowly, pause))
        answer = await all_of(reader)
        dripping.cancel()
        await asyncio.gather(dripping, return_exceptions=True)  # the end of the connection also ends this
        writer.close()
        return answer


async def all_of(reader: StreamReader) -> bytes:
    """All data until the connection ends. A byte that arrives too late may reset the connection."""
    parts = []
    with suppress(ConnectionError):
        while part := await reader.read(65_536):
            parts.append(part)
    return b"".join(parts)


def problem_in(answer: bytes, status: int = 408) -> dict[str, object]:
    """The problem in a raw response. Fails if there is none, or the status is different."""
    head, _, body = answer.partition(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.1 %d " % status)
    assert b"application/problem+json" in head
    return msgspec.json.decode(body, type=dict[str, object])


async def _drip(writer: StreamWriter, text: bytes, pause: float) -> None:
    for byte in text:
        writer.write(bytes([byte]))
        await writer.drain()
        await asyncio.sleep(pause)  # the client has to be slow
