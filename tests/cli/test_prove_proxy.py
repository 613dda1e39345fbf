"""`tidings prove --network`: the proxy that silences and resets connections."""

import asyncio
import selectors
import socket
from collections.abc import AsyncIterator
from contextlib import ExitStack

import pytest

from support.ports import free_port
from support.timeouts import TIMEOUT
from tidings.lab.prove.network.proxy import TcpProxy


class Route:
    """A proxy, and the server behind it."""

    def __init__(self, sockets: ExitStack) -> None:
        self._sockets = sockets
        self.listener = sockets.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.listener.settimeout(TIMEOUT)
        self.proxy = TcpProxy(free_port(), self.listener.getsockname()[1])

    def open_client(self) -> socket.socket:
        return self._sockets.enter_context(socket.create_connection(("127.0.0.1", self.proxy.port), TIMEOUT))

    async def accept_client(self) -> socket.socket:
        server, _ = await asyncio.to_thread(self.listener.accept)
        server.settimeout(TIMEOUT)
        return self._sockets.enter_context(server)

    async def connect(self) -> tuple[socket.socket, socket.socket]:
        """Both ends of a connection that has carried data each way."""
        client = self.open_client()
        server = await self.accept_client()
        for sender, receiver in ((client, server), (server, client)):
            sender.sendall(b"hello")
            assert await receive(receiver) == b"hello"
        return client, server


async def receive(end: socket.socket) -> bytes:
    return await asyncio.to_thread(end.recv, 100)


async def let_data_pass() -> None:
    """Use a second proxy. Meanwhile, a proxy that is not silent would have forwarded its data."""
    with ExitStack() as sockets:
        other = Route(sockets)
        await other.proxy.start()
        await other.connect()
        await other.proxy.close()


@pytest.fixture
async def route() -> AsyncIterator[Route]:
    with ExitStack() as sockets:
        route = Route(sockets)
        await route.proxy.start()
        yield route
        await route.proxy.close()


async def test_silence_delays_everything(route: Route) -> None:
    """Data, a close and a new connection reach the server only after the silence."""
    client, server = await route.connect()
    route.proxy.silence()
    client.sendall(b"late")
    client.close()
    route.open_client().sendall(b"new")
    await let_data_pass()
    with selectors.DefaultSelector() as selector:
        selector.register(server, selectors.EVENT_READ)
        selector.register(route.listener, selectors.EVENT_READ)
        assert selector.select(0) == []
    route.proxy.resume()
    assert await receive(server) == b"late"
    assert await receive(server) == b""
    assert await receive(await route.accept_client()) == b"new"


async def test_reset_discards_held_data(route: Route) -> None:
    """Both sides get RST instead of the data or a normal close, and new connections work."""
    client, server = await route.connect()
    route.proxy.silence()
    client.sendall(b"lost")
    await let_data_pass()
    route.proxy.reset()
    route.proxy.resume()
    for end in (client, server):
        with pytest.raises(ConnectionResetError):
            await receive(end)
    await route.connect()


async def test_missing_server_resets_the_client(route: Route) -> None:
    """A client does not wait for a server that refuses connections."""
    route.listener.close()
    with pytest.raises(ConnectionResetError):
        await receive(route.open_client())


async def test_silent_proxy_can_be_closed(route: Route) -> None:
    """Its connections are reset, and new ones are refused."""
    client, _ = await route.connect()
    route.proxy.silence()
    await route.proxy.close()
    with pytest.raises(ConnectionResetError):
        await receive(client)
    with pytest.raises(ConnectionRefusedError):
        route.open_client()
