"""A server that receives callbacks."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from aiohttp import web


class Receiver:
    """A callback endpoint that records events by id, and gives the responses that a test sets."""

    def __init__(self, url):
        self.url = url
        self.got = Counter()
        self.answers = 200
        self.responds = asyncio.Event()
        self.responds.set()

    async def take(self, request):
        """Respond to a callback."""
        self.got[request.headers["webhook-id"]] += 1
        await self.responds.wait()
        return web.Response(status=self.answers, text="no backend" if self.answers != 200 else "ok")


@asynccontextmanager
async def callback_receiver(port: int) -> AsyncIterator[Receiver]:
    """A server to which the gateway may send callbacks."""
    receiver = Receiver(f"http://127.0.0.1:{port}/orders")
    app = web.Application()
    app.router.add_post("/orders", receiver.take)
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    yield receiver
    receiver.responds.set()
    await runner.cleanup()
