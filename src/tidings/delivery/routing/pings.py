"""Limits how often health checks call a provider."""

import asyncio
from collections.abc import Awaitable, Callable
from time import monotonic

PING_SECONDS = 60.0
"""Providers limit requests, and many servers lock an account after a few failed logins."""


class CachedPing:
    """Calls a provider's `ping` at most once in `PING_SECONDS`, and repeats its result in between."""

    def __init__(self, ping: Callable[[], Awaitable[None]]) -> None:
        self._ping = ping
        self._task: asyncio.Task[Exception | None] | None = None
        self._expires_at = 0.0

    async def check(self) -> None:
        """Raise the error of the last ping, if it failed.

        If the caller gives up, the ping continues, so that the next check gets the result of a slow provider.
        """
        if self._task is None or (self._task.done() and monotonic() >= self._expires_at):
            self._expires_at = monotonic() + PING_SECONDS
            self._task = asyncio.create_task(self._find_error())
        if error := await asyncio.shield(self._task):
            raise error.with_traceback(None)

    async def close(self) -> None:
        """End a ping that is still running."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    async def _find_error(self) -> Exception | None:
        try:
            await self._ping()
        except Exception as error:  # noqa: BLE001 - whatever it is, it is the result
            return error
        return None
