"""Clients that send too slowly: they are disconnected, and do not delay others."""

import asyncio
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack

import httpx
import pytest

from kit.slow_process import running
from support.slow_sender import heard, problem_in

pytestmark = pytest.mark.expensive

HEAD = b"POST /take HTTP/1.1\r\nHost: service\r\nContent-Length: %d\r\n\r\n"
SLOW_SECONDS = 1.0


@pytest.fixture(scope="module")
async def service() -> AsyncIterator[httpx.AsyncClient]:
    """A service that waits a second for clients."""
    async with running(slow_client_seconds=SLOW_SECONDS) as (_, client):
        yield client


async def connect(service: httpx.AsyncClient) -> tuple[StreamReader, StreamWriter]:
    return await asyncio.open_connection(service.base_url.host, service.base_url.port)


async def test_slow_body_is_rejected(service: httpx.AsyncClient) -> None:
    """A body that arrives byte by byte gets a 408 with a correlation id, and is disconnected."""
    problem = problem_in(await heard(service.base_url, at_once=HEAD % 1000, slowly=b"x" * 1000))
    assert (problem["status"], problem["code"]) == (408, "too_slow")
    assert problem["correlation_id"]


async def test_incomplete_body_is_rejected(service: httpx.AsyncClient) -> None:
    """If the rest of a body never arrives, this is a 408."""
    assert problem_in(await heard(service.base_url, at_once=HEAD % 1000 + b"x" * 500))["code"] == "too_slow"


async def test_large_body_has_more_time(service: httpx.AsyncClient) -> None:
    """A body that arrives fast enough may take longer than the limit."""
    parts, first = 40, b"x" * 40 * 1024  # enough to earn the seconds in which this process may be blocked

    async def body() -> AsyncIterator[bytes]:
        yield first
        for _ in range(parts):
            await asyncio.sleep(2 * SLOW_SECONDS / parts)  # the body has to be slow
            yield b"x" * 1024

    assert (await service.post("/take", content=body())).text == f"{len(first) + parts * 1024} bytes"


async def test_body_with_a_turn_cannot_save_up_time(service: httpx.AsyncClient) -> None:
    """A body of less than 1 MiB has a turn too. Its 408 comes, although its bytes are worth 16 minutes."""
    size = 1000 * 1024
    head = HEAD.replace(b"/take", b"/take-turn") % (size + 1)
    assert problem_in(await heard(service.base_url, at_once=head + bytes(size)))["code"] == "too_slow"


async def test_slow_head_is_rejected(service: httpx.AsyncClient) -> None:
    """An unfinished head gets a 408, on a new connection and after another request."""
    slowly = b"GET /health/live HTTP/1.1\r\nX-Slow: " + b"x" * 1000
    first = await heard(service.base_url, slowly=slowly)
    assert problem_in(first)["code"] == "too_slow"
    later = await heard(service.base_url, at_once=HEAD % 4 + b"full", slowly=slowly)
    taken, _, refused = later.partition(b"4 bytes")
    assert taken.startswith(b"HTTP/1.1 201")
    assert problem_in(refused)["code"] == "too_slow"


async def test_silent_connection_is_closed(service: httpx.AsyncClient) -> None:
    """A client that connects and sends nothing is disconnected without a response."""
    assert await heard(service.base_url) == b""


async def test_rest_of_rejected_body_has_a_time_limit(service: httpx.AsyncClient) -> None:
    """After an early response, the server does not wait endlessly for the rest of the body."""
    head = b"POST /nowhere HTTP/1.1\r\nHost: service\r\nContent-Length: 1000\r\n\r\n"
    answer = await heard(service.base_url, at_once=head, slowly=b"x" * 1000)
    assert answer.startswith(b"HTTP/1.1 404")


async def test_rejected_body_is_read_before_closing(service: httpx.AsyncClient) -> None:
    """A client that sends a large body before it reads anything still gets the response."""
    size = 20 * 1024 * 1024
    reader, writer = await connect(service)
    head = b"POST /nowhere HTTP/1.1\r\nHost: service\r\nConnection: close\r\nContent-Length: %d\r\n\r\n"
    writer.write(head % size)
    for _ in range(size // 2**20):
        writer.write(bytes(2**20))
        await writer.drain()
    answer = await reader.read()
    writer.close()
    assert problem_in(answer, 404)["code"] == "no_such_path"


async def test_slow_clients_do_not_delay_others() -> None:
    """During hundreds of slow bodies and heads, other clients get their responses."""
    # Longer than it may take until all the clients here have connected and started to send.
    async with running(slow_client_seconds=8 * SLOW_SECONDS) as (_, service), AsyncExitStack() as stack:

        async def stall(at_once: bytes) -> StreamReader:
            reader, writer = await connect(service)
            stack.callback(writer.close)
            writer.write(at_once)
            return reader

        slow = await asyncio.gather(*(stall(text) for text in [HEAD % 1000, b"GET /he"] * 200))
        answers = await asyncio.gather(*(service.post("/take", content=b"quick") for _ in range(50)))
        assert {answer.text for answer in answers} == {"5 bytes"}
        async with asyncio.timeout(30):
            responses = await asyncio.gather(*(reader.read() for reader in slow))
        assert {problem_in(answer)["code"] for answer in responses} == {"too_slow"}
