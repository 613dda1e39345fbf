"""A lean HTTP client as a process of its own, so that measuring a server costs little beside it.

It reads a `Job` as JSON from standard input, and prints a `Result` as JSON. One request is under way on
each connection; bodies differ in their number only. A request costs it some 30 microseconds.
"""

import asyncio
import sys
from collections import Counter
from time import perf_counter
from typing import cast

import msgspec
import uvloop


class Job(msgspec.Struct, frozen=True, kw_only=True):
    """`requests` requests, as fast as the server responds.

    `bodies` are sent in turn; `@N@` in them becomes a number that none had before.
    """

    host: str
    port: int
    path: str
    key: str
    bodies: list[str]
    requests: int
    connections: int
    first: int = 0


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """The number of responses by status. `began` is on the monotonic clock that all processes share."""

    began: float
    seconds: float
    statuses: dict[str, int]


class _Connection(asyncio.Protocol):
    """One request at a time; `answered` is called with the connection after each."""

    def __init__(self, load: _Load) -> None:
        self._load = load
        self._received = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # uvloop's transports are no subclass of asyncio's.
        self._transport = cast("asyncio.Transport", transport)

    def connection_lost(self, error: Exception | None) -> None:
        self._load.broken(error)

    def send(self, request: bytes) -> None:
        self._transport.write(request)

    def data_received(self, data: bytes) -> None:
        self._received += data
        head, separator, body = self._received.partition(b"\r\n\r\n")
        if not separator:
            return
        _, _, length = head.lower().partition(b"content-length:")
        if len(body) < int(length.split(b"\r\n", 1)[0]):
            return
        self._received = b""
        self._load.answered(self, head[9:12].decode())

    def close(self) -> None:
        self._transport.abort()


class _Load:
    def __init__(self, job: Job) -> None:
        self._job = job
        self._numbers = iter(range(job.first, job.first + job.requests))
        self._head = (
            f"POST {job.path} HTTP/1.1\r\nHost: {job.host}\r\nAuthorization: Bearer {job.key}\r\n"
            "Content-Type: application/json\r\nContent-Length: "
        ).encode()
        self._bodies = [body.encode() for body in job.bodies]
        self._statuses: Counter[str] = Counter()
        self._connections: list[_Connection] = []
        self._done: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    async def run(self) -> Result:
        loop, job = asyncio.get_running_loop(), self._job
        for _ in range(job.connections):
            _, connection = await loop.create_connection(lambda: _Connection(self), job.host, job.port)
            self._connections.append(connection)
        began = perf_counter()
        for connection in self._connections:
            self._send_next(connection)
        await self._done
        seconds = perf_counter() - began
        for connection in self._connections:
            connection.close()
        return Result(began=began, seconds=seconds, statuses=dict(self._statuses))

    def answered(self, connection: _Connection, status: str) -> None:
        self._statuses[status] += 1
        if self._statuses.total() == self._job.requests:
            self._done.set_result(None)
        self._send_next(connection)

    def broken(self, error: Exception | None) -> None:
        if not self._done.done():
            self._done.set_exception(ConnectionError(f"The server closed a connection: {error}"))

    def _send_next(self, connection: _Connection) -> None:
        number = next(self._numbers, None)
        if number is not None:
            connection.send(self._request(number))

    def _request(self, number: int) -> bytes:
        body = self._bodies[number % len(self._bodies)].replace(b"@N@", str(number).encode())
        return b"%s%d\r\n\r\n%s" % (self._head, len(body), body)


async def run_job(job: Job) -> Result:
    """Run a job in a process of its own.

    Raises:
        ChildProcessError: it failed; the words are the client's own.
    """
    client = await asyncio.create_subprocess_exec(
        sys.executable,
        __file__,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    output, errors = await client.communicate(msgspec.json.encode(job))
    if client.returncode:
        raise ChildProcessError(errors.decode())
    return msgspec.json.decode(output, type=Result)


async def _main() -> None:
    job = msgspec.json.decode(sys.stdin.buffer.read(), type=Job)
    sys.stdout.buffer.write(msgspec.json.encode(await _Load(job).run()))


if __name__ == "__main__":
    uvloop.run(_main())
