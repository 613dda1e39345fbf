"""Adds two features that ASGI lacks: disconnecting without a response, and slow responses."""

import asyncio
from typing import Any

from litestar import Request

from tidings.kit.http.connection import BoundedConnection


class HttpConnection(BoundedConnection):
    """A connection that requests can access as `request.state.transport`."""

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override] # as uvicorn's own
        """Store the transport where requests can find it."""
        super().connection_made(transport)
        self.app_state = {**self.app_state, "transport": transport}


async def hang_up(request: Request[Any, Any, Any]) -> None:
    """Close the connection of a request. Its handler's response is discarded."""
    transport: asyncio.WriteTransport = request.state.transport
    transport.abort()
    # The server only notices this in the next turn of the event loop.
    await asyncio.sleep(0)


async def answer_slowly(request: Request[Any, Any, Any], answer: bytes, seconds: float) -> None:
    """Write a complete HTTP response byte by byte over so many seconds, then close the connection."""
    transport: asyncio.WriteTransport = request.state.transport
    for byte in answer:
        if transport.is_closing():
            break
        transport.write(bytes([byte]))
        await asyncio.sleep(seconds / len(answer))
    transport.close()
    await asyncio.sleep(0)
