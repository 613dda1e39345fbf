"""Starts processes as forks of one server, so that they share the memory of Python and of their modules.

A fork needs a quarter of the memory of a new Python process, and starts within milliseconds.
"""

import asyncio
import os
import re
import signal
import socket
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import NamedTuple

import msgspec

from tidings.kit.subprocesses.limits import ForkRequest

IDLE_SECONDS = 60.0
"""A server without forks ends within this time. A new one needs about half a second to start."""

_PASSED_VARIABLES = re.compile(r"PYTHON[A-Z]+|HOME|PATH|LD_LIBRARY_PATH|LANG|LANGUAGE|LC_[A-Z]+|TZ|TZDIR")
"""Python finds its packages, its locale and its time zone by these. Any other variable may be a secret."""


class _Server(NamedTuple):
    process: asyncio.subprocess.Process
    requests: socket.socket


class ForkServer:
    """Runs the program in `worker`, which starts when a fork is needed, and ends when it is idle."""

    def __init__(self, idle_seconds: float) -> None:
        self._idle_seconds = idle_seconds
        self._server: _Server | None = None
        self._starting = asyncio.Lock()

    async def fork(self, request: ForkRequest) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Start a process, and connect to it. It ends when the connection is closed."""
        ours, theirs = socket.socketpair()
        try:
            with theirs:
                await self._send_request(msgspec.json.encode(request), theirs)
        except BaseException:
            ours.close()
            raise
        return await asyncio.open_unix_connection(sock=ours)

    async def close(self) -> None:
        """End the server and all its forks, including busy ones."""
        if self._server is None:
            return
        process, requests = self._server
        self._server = None
        requests.close()
        if process.returncode is None:  # otherwise its id may belong to another process by now
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        await process.wait()

    async def _send_request(self, request: bytes, connection: socket.socket) -> None:
        async with self._starting:
            if self._server is not None:
                with suppress(ConnectionError):  # it has ended
                    socket.send_fds(self._server.requests, [request], [connection.fileno()])
                    return
                self._server.requests.close()
                self._server = None
            self._server = await self._start_server()
            socket.send_fds(self._server.requests, [request], [connection.fileno()])

    async def _start_server(self) -> _Server:
        ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        try:
            with theirs:
                process = await asyncio.create_subprocess_exec(
                    sys.executable,
                    "-m",
                    "tidings.kit.subprocesses.worker",
                    str(self._idle_seconds),
                    stdin=theirs.fileno(),
                    stdout=asyncio.subprocess.DEVNULL,
                    env={
                        name: text for name, text in os.environ.items() if _PASSED_VARIABLES.fullmatch(name)
                    },
                    start_new_session=True,  # its own process group, to kill it together with its forks
                )
        except BaseException:
            ours.close()
            raise
        return _Server(process, ours)


@asynccontextmanager
async def open_fork_server(idle_seconds: float = IDLE_SECONDS) -> AsyncIterator[ForkServer]:
    server = ForkServer(idle_seconds)
    try:
        yield server
    finally:
        await server.close()
