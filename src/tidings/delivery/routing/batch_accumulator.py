"""Holds messages back for a moment, so that they can share a request."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import Context
from typing import Final

FILL_SECONDS: Final = 0.25
"""How long a batch waits to become full. This is longer than a request and the next messages usually take.
Otherwise two half batches would alternate, and use twice as many requests."""


class BatchAccumulator:
    """Holds messages until a batch is full or due. `pace` waits until one more request may be made.

    Messages still join a batch while it waits for `pace`.
    """

    def __init__(self, pace: Callable[[], Awaitable[None]]) -> None:
        self._pace = pace
        self._waiting: list[asyncio.Future[None]] = []
        self._size = 0
        self._full = asyncio.Event()
        self._running: asyncio.Task[None] | None = None

    async def join(self, size: int) -> None:
        """Wait for a batch of at most `size` messages. They continue in one iteration of the event loop."""
        member = asyncio.get_running_loop().create_future()
        self._waiting.append(member)
        self._size = size
        if len(self._waiting) >= size:
            self._full.set()
        if self._running is None:
            self._running = asyncio.create_task(self._release_batches(), context=Context())
        try:
            await member
        except asyncio.CancelledError:
            with suppress(ValueError):
                self._waiting.remove(member)
            if not self._waiting and self._running is not None:
                self._running.cancel()
                self._running = None
            raise

    async def _release_batches(self) -> None:
        """Wake the waiting messages batch by batch, as fast as the rate limit allows."""
        while self._waiting:
            if len(self._waiting) < self._size:
                self._full.clear()
                with suppress(TimeoutError):
                    async with asyncio.timeout(FILL_SECONDS):
                        await self._full.wait()
            try:
                await self._pace()
            except Exception as error:  # noqa: BLE001 - it belongs to every waiting message
                for member in self._take_batch():
                    member.set_exception(error)
            else:
                for member in self._take_batch():
                    member.set_result(None)
        self._running = None

    def _take_batch(self) -> list[asyncio.Future[None]]:
        batch = self._waiting[: self._size]
        self._waiting = self._waiting[self._size :]
        return [member for member in batch if not member.cancelled()]
