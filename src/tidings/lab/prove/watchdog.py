"""Ends a proof that makes no progress, and says what it was waiting for."""

import asyncio
from collections.abc import Callable, Coroutine, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil

from tidings.cli.errors import CannotContinue
from tidings.cli.home import last_lines
from tidings.kit.concurrency.background import stop_supervised

MAX_CLEAN_UP_SECONDS = 60
"""How long the clean-up after a stall may take before it is cancelled."""


class Watchdog:
    """Watches a proof from its start to the end of its clean-up.

    `stop_work` makes the proof begin its clean-up.
    """

    def __init__(self, timeout: int) -> None:
        self.stop_work: Callable[[], object] = lambda: None
        self._timeout = timeout
        self._describe: Callable[[], str | None] = lambda: None
        self._logs: Callable[[], Iterable[Path]] = list

    def watch(self, describe: Callable[[], str | None], logs: Callable[[], Iterable[Path]] = list) -> None:
        """Begin a step. `describe` says what it is waiting for, and `logs` may show why.

        Each change of the description counts as progress, so it must not contain a time.
        """
        self._describe = describe
        self._logs = logs

    def pause(self) -> None:
        """Begin a step that always ends: a limited number of calls to the API, each with a time limit."""
        self.watch(lambda: None)

    async def run[T](self, proof: Coroutine[Any, Any, T]) -> T:
        """The result of the proof.

        Raises:
            CannotContinue: it made no progress for `timeout` seconds.
        """
        task = asyncio.create_task(proof)
        await self._until_done_or_stalled(task)
        if task.done():
            return task.result()
        reason = self._explain_stall()
        self.stop_work()
        _kill_descendants()  # otherwise the clean-up would wait for a process that hangs
        await asyncio.wait({task}, timeout=MAX_CLEAN_UP_SECONDS)
        await stop_supervised(task)  # it may be waiting for a server that is not ours
        raise CannotContinue(reason)

    async def _until_done_or_stalled(self, task: asyncio.Task[Any]) -> None:
        before = None
        # Seconds are counted, not read from a clock, because this process may be busy or suspended itself.
        idle_seconds = 0
        while not task.done() and idle_seconds < self._timeout:
            await asyncio.wait({task}, timeout=1)
            awaited = self._describe()
            is_idle = awaited is not None and awaited == before
            idle_seconds = idle_seconds + 1 if is_idle else 0
            before = awaited

    def _explain_stall(self) -> str:
        lines = [
            f"It made no progress for {self._timeout} s while it was waiting for {self._describe()}.",
            "Add --keep for the logs. On a very slow machine, raise --stall-timeout.",
            *(f"The end of {log.name}:\n{last_lines(log)}" for log in self._logs() if log.exists()),
        ]
        return "\n".join(lines)


def _kill_descendants() -> None:
    for process in psutil.Process().children(recursive=True):
        with suppress(psutil.NoSuchProcess):
            process.kill()
