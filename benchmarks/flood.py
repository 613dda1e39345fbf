"""A caller that sends at a fixed rate however slow the responses are, as a process of its own.

It reads a `Flood` as JSON from standard input, and prints a `FloodResult` as JSON. A request takes an idle
connection, or opens a new one. Its time counts from the moment when it was due.
"""

import asyncio
import resource
import sys
from collections import Counter
from contextlib import suppress
from time import perf_counter

import msgspec
import uvloop

TIMEOUT = 10.0
TICK_SECONDS = 0.005

type _Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class Flood(msgspec.Struct, frozen=True, kw_only=True):
    """Requests to send notifications. `bodies` are sent in turn, with the request's number for `@N@`."""

    port: int
    key: str
    bodies: list[str]
    rate: float
    seconds: float
    max_connections: int


class Response(msgspec.Struct, frozen=True, array_like=True):
    """The `status` of a request's response, or the reason why it got none."""

    number: int
    status: str
    seconds: float


class FloodResult(msgspec.Struct, frozen=True):
    """The response to each request, and the most `connections` that were in use at a time."""

    responses: list[Response]
    connections: int

    @property
    def statuses(self) -> Counter[str]:
        return Counter(one.status for one in self.responses)


class _Caller:
    def __init__(self, flood: Flood) -> None:
        self._flood = flood
        self._head = (
            f"POST /v1/notifications HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {flood.key}\r\n"
            "Content-Type: application/json\r\nContent-Length: "
        ).encode()
        self._idle: list[_Connection] = []
        self._in_use = 0
        self._most_in_use = 0
        self._responses: list[Response] = []

    async def run(self) -> FloodResult:
        began = perf_counter()
        async with asyncio.TaskGroup() as requests:
            for number in range(int(self._flood.rate * self._flood.seconds)):
                due = began + number / self._flood.rate
                if (early := due - perf_counter()) > 0:
                    await asyncio.sleep(max(early, TICK_SECONDS))
                requests.create_task(self._time_request(number, due))
        for _, writer in self._idle:
            writer.close()
        return FloodResult(self._responses, self._most_in_use)

    async def _time_request(self, number: int, due: float) -> None:
        status = "no connection"
        if self._in_use < self._flood.max_connections:
            self._in_use += 1
            self._most_in_use = max(self._most_in_use, self._in_use)
            status = "no response"
            with suppress(OSError, EOFError):  # a timeout is an OSError
                async with asyncio.timeout(TIMEOUT):
                    status = await self._send_request(number)
            self._in_use -= 1
        self._responses.append(Response(number, status, perf_counter() - due))

    async def _send_request(self, number: int) -> str:
        bodies = self._flood.bodies
        body = bodies[number % len(bodies)].replace("@N@", str(number)).encode()
        reader, writer = (
            self._idle.pop() if self._idle else await asyncio.open_connection("127.0.0.1", self._flood.port)
        )
        try:
            writer.write(b"%s%d\r\n\r\n%s" % (self._head, len(body), body))
            head = (await reader.readuntil(b"\r\n\r\n")).lower()
            await reader.readexactly(int(head.partition(b"content-length:")[2].partition(b"\r\n")[0]))
        except BaseException:
            writer.close()
            raise
        self._idle.append((reader, writer))
        status = head[9:12].decode()
        return "429 without Retry-After" if status == "429" and b"retry-after:" not in head else status


async def run_flood(flood: Flood) -> FloodResult:
    """Send a flood from a process of its own.

    Raises:
        ChildProcessError: that process has failed.
    """
    pipe = asyncio.subprocess.PIPE
    caller = await asyncio.create_subprocess_exec(sys.executable, __file__, stdin=pipe, stdout=pipe)
    output, _ = await caller.communicate(msgspec.json.encode(flood))
    if caller.returncode:
        raise ChildProcessError(f"The flood ended with the exit code {caller.returncode}")
    return msgspec.json.decode(output, type=FloodResult)


async def _main() -> None:
    flood = msgspec.json.decode(sys.stdin.buffer.read(), type=Flood)
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (flood.max_connections + 100, hard_limit))
    sys.stdout.buffer.write(msgspec.json.encode(await _Caller(flood).run()))


if __name__ == "__main__":
    uvloop.run(_main())
