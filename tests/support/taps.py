"""Proxies that list what clients ask of their servers. A call is listed before its server can respond."""

import asyncio
import re
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from pamqp import frame
from pamqp.base import Frame

from support.relay import Relay

ReadCalls = Callable[[asyncio.StreamReader], AsyncIterator[str]]

_ID = re.compile(r"[\w-]*\d[\w-]*")


class _Tee(asyncio.StreamReader):
    """A stream that passes a copy of its data to `copy`."""

    def __init__(self) -> None:
        super().__init__()
        self.copy = asyncio.StreamReader()

    def feed_data(self, data: bytes) -> None:
        self.copy.feed_data(data)
        super().feed_data(data)


@asynccontextmanager
async def tap(url: str, client: str, calls: list[str]) -> AsyncIterator[str]:
    """A URL to use instead of `url`. Each call to it is added to `calls`, after the name of the `client`."""
    parts = urlsplit(url)
    login, at, _ = parts.netloc.rpartition("@")
    relay = Relay(parts.port or Path(parse_qs(parts.query)["host"][0], ".s.PGSQL.5432"))
    query = parts.query if parts.port else "sslmode=disable"
    recordings: list[asyncio.Task[None]] = []

    async def record(copy: asyncio.StreamReader) -> None:
        with suppress(asyncio.IncompleteReadError):
            async for call in _READERS[parts.scheme](copy):
                calls.append(f"{client} {call}")  # noqa: PERF401 - tests read the list meanwhile

    async def serve(reader: _Tee, writer: asyncio.StreamWriter) -> None:
        recordings.append(asyncio.create_task(record(reader.copy)))
        with suppress(OSError):  # the server has not started yet, or has stopped
            await relay.serve(reader, writer)
        writer.close()
        reader.copy.feed_eof()

    loop = asyncio.get_running_loop()
    server = await loop.create_server(lambda: asyncio.StreamReaderProtocol(_Tee(), serve), "127.0.0.1", 0)
    try:
        port = server.sockets[0].getsockname()[1]
        yield parts._replace(netloc=f"{login}{at}127.0.0.1:{port}", query=query).geturl()
    finally:
        server.close()
        relay.cut()
        await asyncio.gather(*recordings)
        await server.wait_closed()


async def _read_number(stream: asyncio.StreamReader) -> int:
    return int.from_bytes(await stream.readexactly(4))


async def _read_postgres(stream: asyncio.StreamReader) -> AsyncIterator[str]:
    """Statements (https://www.postgresql.org/docs/current/protocol-message-formats.html)."""
    await stream.readexactly(await _read_number(stream) - 4)  # the login
    prepared: dict[bytes, bytes] = {}
    while True:
        kind = await stream.readexactly(1)
        fields = (await stream.readexactly(await _read_number(stream) - 4)).split(b"\0")
        if kind == b"P":
            prepared[fields[0]] = fields[1]
        if kind in b"PBQ":
            statement = fields[0] if kind == b"Q" else prepared[fields[kind == b"B"]]
            yield " ".join(["PREPARE" if kind == b"P" else "SQL", *statement.decode().lower().split()])


async def _read_redis(stream: asyncio.StreamReader) -> AsyncIterator[str]:
    """Commands with their keys, in which `*` replaces ids and numbers."""

    async def read_size() -> int:
        return int((await stream.readuntil())[1:])

    while True:
        words = [(await stream.readexactly(await read_size() + 2))[:-2] for _ in range(await read_size())]
        command, *arguments = (word.decode(errors="replace") for word in words)
        if command == "EVALSHA":
            keys = arguments[2 : 2 + int(arguments[1])]
        else:
            keys = arguments if command == "MGET" else arguments[:1]
        yield _ID.sub("*", " ".join(["Redis", command, *keys]))


async def _read_amqp(stream: asyncio.StreamReader) -> AsyncIterator[str]:
    """Methods with their routing keys. Contents and heartbeats are left out."""
    await stream.readexactly(8)  # the version of the protocol
    while True:
        header = await stream.readexactly(7)
        _, _, found = frame.unmarshal(header + await stream.readexactly(int.from_bytes(header[3:]) + 1))
        if isinstance(found, Frame):
            yield f"AMQP {found.name} {getattr(found, 'routing_key', '')}".strip()


async def _read_http(stream: asyncio.StreamReader) -> AsyncIterator[str]:
    """Methods with their paths, in which `*` replaces ids."""
    while True:
        if found := re.search(rb"([A-Z]+ /[^\s?]*)\S* HTTP/1.1\r\n", await stream.readuntil()):
            yield "HTTP " + re.sub(r"[0-9a-f-]{32,}", "*", found[1].decode())


async def _read_smtp(stream: asyncio.StreamReader) -> AsyncIterator[str]:
    """Commands without their arguments. The dot ends an email."""
    while True:
        if found := re.match(rb"([A-Z]{4}|\.)\s", await stream.readuntil()):
            yield f"SMTP {found[1].decode()}"


_READERS: dict[str, ReadCalls] = {
    "postgresql": _read_postgres,
    "redis": _read_redis,
    "amqp": _read_amqp,
    "http": _read_http,
    "smtp": _read_smtp,
}
