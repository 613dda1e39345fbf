"""A proxy between a client and a server, which a test may interrupt."""

import asyncio
import socket
import ssl
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path


class Relay:
    """Forwards data between its own port and a server's, until it is interrupted."""

    def __init__(self, port: int | Path, delay: float = 0) -> None:
        self._port = port
        self._delay = delay
        self._writers: set[asyncio.StreamWriter] = set()
        self._broken: set[asyncio.StreamWriter] = set()
        self._silenced: set[asyncio.StreamWriter] = set()
        self.connections = 0
        """The number of connections so far."""

    @property
    def is_in_use(self) -> bool:
        return bool(self._writers)

    @property
    def is_closing(self) -> bool:
        """Whether a connection that was cut has not ended yet. Later connections do not count."""
        return bool(self._broken & self._writers)

    def cut(self) -> None:
        """Break all connections, like a network failure. New ones are possible."""
        self._broken = set(self._writers)
        for writer in self._writers:
            writer.transport.abort()

    def reset(self) -> None:
        """Break all connections with RST, like a load balancer that ends idle ones."""
        no_lingering = struct.pack("ii", 1, 0)
        for writer in self._writers:
            with suppress(OSError):  # it is closed already
                writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, no_lingering)
        self.cut()

    def silence(self) -> None:
        """Discard all data on the current connections silently, like a firewall that drops quiet ones."""
        self._silenced |= self._writers

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Forward the connection of one client."""
        self.connections += 1
        if isinstance(self._port, Path):
            upstream, to_server = await asyncio.open_unix_connection(self._port)
        else:
            upstream, to_server = await asyncio.open_connection("127.0.0.1", self._port)
        self._writers |= {writer, to_server}
        try:
            await asyncio.gather(self._hand_on(reader, to_server), self._hand_on(upstream, writer))
        finally:
            self._writers -= {writer, to_server}
            for one in (writer, to_server):
                one.close()

    async def _hand_on(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(ConnectionError):
            async for data in self._arriving(reader):
                if writer not in self._silenced:
                    writer.write(data)
                    await writer.drain()
        with suppress(OSError, RuntimeError):  # the other side has closed already
            if writer.can_write_eof():
                writer.write_eof()
            else:  # TLS connections cannot be closed in one direction only
                writer.close()

    async def _arriving(self, reader: asyncio.StreamReader) -> AsyncIterator[bytes]:
        """Received data, with the same delay for each piece, however many are on their way."""
        clock = asyncio.get_running_loop().time
        under_way: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def read() -> None:
            data = b"first"
            while data:
                try:
                    data = await reader.read(65_536)
                except ConnectionError:
                    data = b""
                under_way.put_nowait((clock() + self._delay, data))

        reading = asyncio.create_task(read())
        try:
            while True:
                due, data = await under_way.get()
                await asyncio.sleep(max(0, due - clock()))
                if not data:
                    return
                yield data
        finally:
            reading.cancel()


@asynccontextmanager
async def relay_to(
    port: int | Path, tls: ssl.SSLContext | None = None, *, delay: float = 0
) -> AsyncIterator[tuple[str, Relay]]:
    """The URL of a relay to the server on a port or socket, and the relay. With `tls`, it requires TLS.

    `delay` is the additional time in seconds for each direction. 0.05 corresponds to about 10,000 km.
    """
    relay = Relay(port, delay)
    server = await asyncio.start_server(relay.serve, "127.0.0.1", 0, ssl=tls)
    try:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}", relay
    finally:
        server.close()
        relay.cut()
        await server.wait_closed()
