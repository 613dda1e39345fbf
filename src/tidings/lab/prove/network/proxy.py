"""A TCP proxy on loopback whose connections go silent, or are reset, on request."""

import asyncio
import socket
import struct
from contextlib import suppress

from tidings.cli.ports import LOOPBACK

CHUNK_BYTES = 64 * 1024
_NO_LINGER = struct.pack("ii", 1, 0)
"""With this value of SO_LINGER, closing a socket sends RST instead of FIN."""


class TcpProxy:
    """Forwards connections from `port` to `server_port`."""

    def __init__(self, port: int, server_port: int) -> None:
        self.port = port
        self.server_port = server_port
        self._forwarding = asyncio.Event()
        self._forwarding.set()
        self._listener: asyncio.Server | None = None
        self._connections: dict[asyncio.Task[None], list[asyncio.StreamWriter]] = {}

    async def start(self) -> None:
        self._listener = await asyncio.start_server(self._accept_client, LOOPBACK, self.port)

    def silence(self) -> None:
        """Hold back all data, also of new connections. If one side closes, the other does not notice."""
        self._forwarding.clear()

    def resume(self) -> None:
        """End a silence. The data that was held back arrives late, as when TCP transmits it again."""
        self._forwarding.set()

    def reset(self) -> None:
        """Send RST to both sides of each connection, and discard the data that was held back."""
        for task, sides in self._connections.items():
            task.cancel()
            _reset_sockets(sides)

    async def close(self) -> None:
        """Reset all connections, and refuse new ones."""
        if self._listener:
            self._listener.close()
        self.reset()
        await asyncio.gather(*self._connections, return_exceptions=True)

    def _accept_client(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        sides = [writer]
        task = asyncio.create_task(self._forward_connection(reader, sides))
        self._connections[task] = sides
        task.add_done_callback(self._connections.pop)

    async def _forward_connection(
        self, from_client: asyncio.StreamReader, sides: list[asyncio.StreamWriter]
    ) -> None:
        [to_client] = sides
        await self._forwarding.wait()
        try:
            from_server, to_server = await asyncio.open_connection(LOOPBACK, self.server_port)
            sides.append(to_server)
            async with asyncio.TaskGroup() as directions:
                directions.create_task(self._copy_data(from_client, to_server))
                directions.create_task(self._copy_data(from_server, to_client))
        except* OSError:
            if not all(side.is_closing() for side in sides):
                await self._forwarding.wait()
            _reset_sockets(sides)
        finally:
            for side in sides:
                side.close()

    async def _copy_data(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(CHUNK_BYTES):
            await self._forwarding.wait()
            writer.write(data)
            await writer.drain()
        await self._forwarding.wait()
        writer.write_eof()


def _reset_sockets(sides: list[asyncio.StreamWriter]) -> None:
    for side in sides:
        with suppress(OSError):  # the socket is closed already
            side.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _NO_LINGER)
            side.transport.abort()
