"""A streamed response that reports the progress of long work, such as an import."""

import asyncio

from litestar.response.streaming import ASGIStreamingResponse
from litestar.types import Receive, Send


class DuplexResponse(ASGIStreamingResponse):
    """Sends the data from its iterator, which neither waits for the client nor is cancelled when that leaves.

    Litestar's own streaming response would cancel it, even during a commit. Here, the iterator stops itself
    (`callers.py`). The data that a client does not read waits in memory, so an iterator must not produce more
    than fits there. If the iterator raises, the response breaks off.
    """

    async def send_body(self, send: Send, receive: Receive) -> None:  # noqa: ARG002 - see the class
        waiting: asyncio.Queue[bytes | str | None] = asyncio.Queue()

        async def produce() -> None:
            try:
                async for part in self.iterator:
                    waiting.put_nowait(part)
            finally:
                waiting.put_nowait(None)

        async with asyncio.TaskGroup() as group:
            group.create_task(produce())
            while (part := await waiting.get()) is not None:
                body = part if isinstance(part, bytes) else part.encode()
                await send({"type": "http.response.body", "body": body, "more_body": True})
        await send({"type": "http.response.body", "body": b"", "more_body": False})
