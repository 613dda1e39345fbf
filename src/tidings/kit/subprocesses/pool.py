"""Calls functions in separate processes, within limits."""

import asyncio
import os
import pickle
import re
import signal
import sys
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any

import msgspec

from tidings.kit.subprocesses.limits import HEAD, ProcessLimits

_PASSED_VARIABLES = re.compile(r"PYTHON[A-Z]+|HOME|PATH|LD_LIBRARY_PATH|LANG|LANGUAGE|LC_[A-Z]+|TZ|TZDIR")
"""Python finds its packages, its locale and its time zone by these. Any other variable may be a secret."""


class ProcessPool:
    """At most `size` processes. Each is started when all others are busy. Further calls wait.

    A process imports the modules in `preload` when it starts.
    """

    def __init__(self, limits: ProcessLimits, *, preload: Sequence[str], size: int = 2) -> None:
        self._limits = limits
        self._preload = preload
        self._slots = asyncio.Semaphore(size)
        self._idle: list[asyncio.subprocess.Process] = []
        self._all: set[asyncio.subprocess.Process] = set()
        self._calls: set[asyncio.Task[Any]] = set()

    async def run[**P, T](self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Call a function that is importable by its name. The function and its arguments are pickled.

        Raises:
            LimitExceeded: the call exceeded a limit.
            Exception: the error that the function raised.
        """
        call: asyncio.Task[Any] = asyncio.create_task(
            self._call_in_process(pickle.dumps((function, args, kwargs)))
        )
        self._calls.add(call)
        call.add_done_callback(self._calls.discard)
        call.add_done_callback(_mark_error_retrieved)
        # The response must be read even if the caller has gone, because the next one comes after it.
        result: T = await asyncio.shield(call)
        return result

    async def close(self) -> None:
        """End all processes, including busy ones."""
        for call in self._calls:
            call.cancel()
        await asyncio.gather(*self._calls, return_exceptions=True)
        for process in self._all:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await process.communicate()  # `wait` can return while its pipes are still open

    async def _call_in_process(self, request: bytes) -> object:
        async with self._slots:
            process = self._idle.pop() if self._idle else await self._start_process()
            try:
                response = await _send_request(process, request)
            # it was killed from outside, perhaps while idle
            except ConnectionError, asyncio.IncompleteReadError:
                self._all.discard(process)
                process = await self._start_process()
                response = await _send_request(process, request)
            self._idle.append(process)
        succeeded, value = pickle.loads(response)  # noqa: S301 - from a process of our own
        if not succeeded:
            raise value
        return value

    async def _start_process(self) -> asyncio.subprocess.Process:
        process = await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            "tidings.kit.subprocesses.worker",
            msgspec.json.encode(self._limits),
            *self._preload,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            env={name: value for name, value in os.environ.items() if _PASSED_VARIABLES.fullmatch(name)},
            start_new_session=True,  # its own process group, to kill it together with its forks
        )
        self._all.add(process)
        return process


@asynccontextmanager
async def open_pool(
    limits: ProcessLimits, *, preload: Sequence[str], size: int = 2
) -> AsyncIterator[ProcessPool]:
    pool = ProcessPool(limits, preload=preload, size=size)
    try:
        yield pool
    finally:
        await pool.close()


async def _send_request(process: asyncio.subprocess.Process, request: bytes) -> bytes:
    if process.stdin is None or process.stdout is None:
        raise TypeError
    process.stdin.writelines([HEAD.pack(len(request)), request])
    await process.stdin.drain()
    (length,) = HEAD.unpack(await process.stdout.readexactly(HEAD.size))
    return await process.stdout.readexactly(length)


def _mark_error_retrieved(call: asyncio.Task[Any]) -> None:
    # Otherwise asyncio would log the errors of calls whose callers have gone.
    if not call.cancelled():
        call.exception()
