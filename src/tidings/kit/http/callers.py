"""Lets long work stop at a safe point when its caller has gone. Cancelling could interrupt a commit."""

import asyncio
from collections.abc import Awaitable
from contextvars import ContextVar

from tidings.kit.errors import TooSlow

connection_end: ContextVar[asyncio.Future[None] | None] = ContextVar("connection_end", default=None)
"""Is done when the connection of the current request is closed. TCP shows a half-close in the same way."""


def check_caller() -> None:
    """Raise `TooSlow` if the HTTP client has disconnected, so that metrics do not count a server error."""
    if (end := connection_end.get()) and end.done():
        raise TooSlow("The caller has closed the connection")


async def until_caller_leaves[T](work: Awaitable[T]) -> T:
    """Await work that is safe to cancel. Raises `TooSlow` if the caller leaves first."""
    task = asyncio.ensure_future(work)
    try:
        await asyncio.wait([task, connection_end.get() or task], return_when=asyncio.FIRST_COMPLETED)
        if not task.done():
            check_caller()
        return task.result()
    finally:
        task.cancel()
