"""Calls functions in separate processes, within limits."""

import asyncio
import pickle
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Any

from tidings.kit.concurrency.background import TaskSet
from tidings.kit.concurrency.fair_queuing import URGENT, FairSemaphore, current_traffic_class
from tidings.kit.concurrency.sharing import shared
from tidings.kit.errors import Unavailable
from tidings.kit.subprocesses.fork_server import ForkServer, open_fork_server
from tidings.kit.subprocesses.limits import HEAD, ForkRequest, ProcessLimits

IDLE_SECONDS = 5.0
"""A process ends after so long without a call, which frees its memory."""
MAX_ATTEMPTS = 3
"""If processes are killed together, a call can meet both an idle one and the dying fork server."""


class ProcessLost(Unavailable):
    """No process starts, or each one is killed. The call has not exceeded a limit, so a retry may help."""

    def __init__(self, cause: Exception) -> None:
        detail = (
            f"A process for templates or workbooks was killed, or did not start ({type(cause).__name__}). "
            "The container may be short of memory"
        )
        super().__init__(detail, code="busy", retry_after=5)


class _Process:
    """The connection to a process that runs one call at a time."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def call(self, request: bytes) -> bytes:
        """The response to a request. After any error, the process ends, because a response may follow."""
        try:
            if self._writer.is_closing():  # uvloop would raise a `RuntimeError`
                raise ConnectionResetError  # noqa: TRY301 - it is handled like the errors below
            self._writer.writelines([HEAD.pack(len(request)), request])
            await self._writer.drain()
            (length,) = HEAD.unpack(await self._reader.readexactly(HEAD.size))
            return await self._reader.readexactly(length)
        except BaseException:
            self.end()
            raise

    def end(self) -> None:
        self._writer.transport.abort()


class ProcessPool:
    """Runs `size` calls at a time. Further calls wait by priority, and take turns by their traffic class.

    Urgent calls have `size` slots of their own, so that they wait for no other call, not even a running one.
    A process starts when all others are busy, and ends after `idle_seconds` without a call.
    """

    def __init__(
        self, server: ForkServer, request: ForkRequest, *, size: int, idle_seconds: float = IDLE_SECONDS
    ) -> None:
        self._server = server
        self._request = request
        self._idle_seconds = idle_seconds
        self._slots = {is_urgent: FairSemaphore(size) for is_urgent in (False, True)}
        self._idle: dict[_Process, asyncio.TimerHandle] = {}
        self._calls = TaskSet()

    async def run[**P, T](self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Call a function that is importable by its name. The function and its arguments are pickled.

        Raises:
            LimitExceeded: the call exceeded a limit.
            ProcessLost: no process survived the call.
            Exception: the error that the function raised.
        """
        return await self.run_unless_busy(None, function, *args, **kwargs)

    async def run_unless_busy[**P, T](
        self, seconds: float | None, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Like `run`, but raise `TimeoutError` if the call has not begun after so many `seconds`."""
        slots = self._slots[current_traffic_class.get().rank == URGENT]
        async with asyncio.timeout(seconds):
            await slots.acquire()
        call: asyncio.Task[Any] = asyncio.create_task(self._call_in_process((function, args, kwargs)))
        self._calls.keep_until_done(call)
        call.add_done_callback(lambda _: slots.release())
        call.add_done_callback(_mark_error_retrieved)
        # The process works on even if the caller has gone, so the call keeps its slot until the response.
        result: T = await asyncio.shield(call)
        return result

    async def close(self) -> None:
        """End all calls and processes."""
        for call in self._calls:
            call.cancel()
        await asyncio.gather(*self._calls, return_exceptions=True)
        for process in list(self._idle):
            self._end_idle_process(process)

    async def _call_in_process(self, call: object) -> object:
        response = await self._send_request(pickle.dumps(call))
        succeeded, value = pickle.loads(response)  # noqa: S301 - from a process of our own
        if not succeeded:
            raise value
        return value

    async def _send_request(self, request: bytes) -> bytes:
        """Get the response to a request. If its process was killed from outside, a new one repeats it."""
        process = self._take_idle_process()
        attempts = 0
        while True:
            attempts += 1
            try:
                process = process or _Process(*await self._server.fork(self._request))
                response = await process.call(request)
            except (OSError, asyncio.IncompleteReadError) as error:
                if attempts == MAX_ATTEMPTS:
                    raise ProcessLost(error) from error
                process = None
            else:
                loop = asyncio.get_running_loop()
                self._idle[process] = loop.call_later(self._idle_seconds, self._end_idle_process, process)
                return response

    def _take_idle_process(self) -> _Process | None:
        """The process that has worked last, so that the others can end."""
        if not self._idle:
            return None
        process, timer = self._idle.popitem()
        timer.cancel()
        return process

    def _end_idle_process(self, process: _Process) -> None:
        self._idle.pop(process).cancel()
        process.end()


@asynccontextmanager
async def open_pool(
    limits: ProcessLimits, *, preload: Sequence[str], size: int = 2
) -> AsyncIterator[ProcessPool]:
    """A pool whose processes have imported the modules in `preload`. All pools share one fork server."""
    async with shared(ForkServer, open_fork_server) as server:
        pool = ProcessPool(server, ForkRequest(limits, preload), size=size)
        try:
            yield pool
        finally:
            await pool.close()


def _mark_error_retrieved(call: asyncio.Task[Any]) -> None:
    # Otherwise asyncio would log the errors of calls whose callers have gone.
    if not call.cancelled():
        call.exception()
