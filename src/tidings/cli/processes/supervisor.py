"""Keeps processes running: a killed one is restarted, and all are stopped in order."""

import asyncio
import signal
from collections.abc import Callable, Coroutine
from contextlib import suppress
from time import monotonic
from typing import Any, Protocol

QUICK_SECONDS = 5.0
FIRST_PAUSE = 0.25
LONGEST_PAUSE = 5.0


class Child(Protocol):
    """A process with the common interface of `asyncio.subprocess.Process` and `Fork`."""

    @property
    def pid(self) -> int:
        """The process id."""

    async def wait(self) -> int:
        """Wait for the exit code, which is negative for the signal that ended the process."""

    def send_signal(self, signal: int) -> None:
        """Send a signal, unless the process has ended."""


class Observer(Protocol):
    """Is notified of what happens to supervised processes."""

    def started(self, process: Supervised) -> None:
        """The process was started, for the first time or again; it has a new pid."""

    def ended(self, process: Supervised, code: int) -> None:
        """The process ended without being stopped. Raise to give up on it; otherwise it is started again."""


class Supervised:
    """A process that is kept running.

    `quick_ends` counts how many times in a row it ended within 5 s of its start.
    """

    def __init__(
        self, name: str, spawn: Callable[[], Coroutine[Any, Any, Child]], observer: Observer
    ) -> None:
        self.name = name
        self.quick_ends = 0
        self.pid: int | None = None
        self._spawn = spawn
        self._observer = observer
        self._child: asyncio.Task[Child] | None = None
        self._stopping = False

    async def keep_running(self) -> None:
        """Start the process, and restart it whenever it ends, until it is stopped.

        It starts immediately the first time and after it was killed. If it keeps ending for other reasons,
        the delay grows, up to 5 s.
        """
        while not self._asked_to_stop():
            started = monotonic()
            # Shielded, because `stop` must know about a process that is being started, even if this task is
            # cancelled.
            self._child = asyncio.create_task(self._spawn())
            child = await asyncio.shield(self._child)
            self.pid = child.pid
            self._observer.started(self)
            code = await child.wait()
            if self._asked_to_stop():
                return
            self.quick_ends = self.quick_ends + 1 if monotonic() - started < QUICK_SECONDS else 0
            self._observer.ended(self, code)
            if code != -signal.SIGKILL and self.quick_ends > 1:
                await asyncio.sleep(min(FIRST_PAUSE * 2 ** (self.quick_ends - 2), LONGEST_PAUSE))

    def _asked_to_stop(self) -> bool:
        return self._stopping

    async def stop(self, number: signal.Signals, *, timeout: float, hurry: asyncio.Event) -> None:
        """End the process with the signal `number`.

        Kill it after `timeout` seconds, or if the operator is in a hurry.
        """
        self._stopping = True
        with suppress(Exception):  # a process that could not be started need not be stopped
            child = await self._child if self._child else None
            if child:
                child.send_signal(number)
                await _wait_or_kill(child, timeout, hurry)


async def _wait_or_kill(child: Child, timeout: float, hurry: asyncio.Event) -> None:
    ended = asyncio.ensure_future(child.wait())
    hurried = asyncio.ensure_future(hurry.wait())
    await asyncio.wait((ended, hurried), timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
    hurried.cancel()
    if not ended.done():
        child.send_signal(signal.SIGKILL)
    await ended
