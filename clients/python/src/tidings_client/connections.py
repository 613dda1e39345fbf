"""Kept connections to the gateway, for threads and for event loops."""

import asyncio
import os
import time
import weakref

import httpcore2

from tidings_client.calls import Answer, Call
from tidings_client.errors import Problem, Unavailable

CONNECT_SECONDS = 5.0
IDLE_SECONDS = 60.0
"""Less than the gateway waits, so that it is not the first to hang up."""
MOST = 100
_FAILURES = (
    httpcore2.ConnectionNotAvailable,
    httpcore2.NetworkError,
    httpcore2.ProtocolError,
    httpcore2.TimeoutException,
    OSError,
)


class Connections:
    """For any number of threads. A process that was forked gets its own, as two cannot share a socket."""

    def __init__(self) -> None:
        self._pools: dict[int, httpcore2.ConnectionPool] = {}
        # At the latest when the program ends: Python warns of whatever is left open.
        weakref.finalize(self, _close_own, self._pools)

    def ask(self, call: Call, seconds: float) -> Answer:
        """One attempt.

        Raises:
            Unavailable: `no_answer`.
        """
        try:
            response = self._get_pool().request(
                call.method,
                call.url,
                headers=list(call.headers.items()),
                content=call.body,
                extensions={"timeout": _build_timeouts(seconds)},
            )
        except _FAILURES as error:
            raise _no_answer(error) from error
        return _read_response(response)

    def sleep(self, seconds: float) -> None:
        """Wait."""
        time.sleep(seconds)

    def close(self) -> None:
        """Close those of this process. The next call opens new ones."""
        _close_own(self._pools)

    def _get_pool(self) -> httpcore2.ConnectionPool:
        # No lock, which a fork could copy while it is held: `setdefault` is atomic.
        process = os.getpid()
        return self._pools.get(process) or self._pools.setdefault(
            process, httpcore2.ConnectionPool(max_connections=MOST, keepalive_expiry=IDLE_SECONDS)
        )


class AsyncConnections:
    """For any number of tasks. Each event loop has its own, since only one can wait for a socket."""

    def __init__(self) -> None:
        self._pools: dict[asyncio.AbstractEventLoop, httpcore2.AsyncConnectionPool] = {}

    async def ask(self, call: Call, seconds: float) -> Answer:
        """One attempt.

        Raises:
            Unavailable: `no_answer`.
        """
        try:
            response = await self._get_pool().request(
                call.method,
                call.url,
                headers=list(call.headers.items()),
                content=call.body,
                extensions={"timeout": _build_timeouts(seconds)},
            )
        except _FAILURES as error:
            raise _no_answer(error) from error
        return _read_response(response)

    async def sleep(self, seconds: float) -> None:
        """Wait."""
        await asyncio.sleep(seconds)

    async def close(self) -> None:
        """Close those of this event loop. The next call opens new ones."""
        if pool := self._pools.pop(asyncio.get_running_loop(), None):
            await pool.aclose()

    def _get_pool(self) -> httpcore2.AsyncConnectionPool:
        loop = asyncio.get_running_loop()
        if pool := self._pools.get(loop):
            return pool
        for other in list(self._pools):
            if other.is_closed():
                self._pools.pop(other, None)
        return self._pools.setdefault(
            loop, httpcore2.AsyncConnectionPool(max_connections=MOST, keepalive_expiry=IDLE_SECONDS)
        )


def _close_own(pools: dict[int, httpcore2.ConnectionPool]) -> None:
    if pool := pools.pop(os.getpid(), None):
        pool.close()


def _build_timeouts(seconds: float) -> dict[str, float]:
    return {"connect": min(seconds, CONNECT_SECONDS), "read": seconds, "write": seconds, "pool": seconds}


def _read_response(response: httpcore2.Response) -> Answer:
    headers = {name.lower().decode(): value.decode("latin-1") for name, value in response.headers}
    return Answer(response.status, headers, response.content)


def _no_answer(error: Exception) -> Unavailable:
    message = f"The gateway does not answer: {type(error).__name__} {error}".rstrip()
    return Unavailable(Problem(code="no_answer", detail=message))
