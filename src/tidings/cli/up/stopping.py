"""Ends a run early: on a signal, or if a process cannot be kept running."""

import asyncio
import signal
from collections.abc import Coroutine
from typing import Any


class Interrupted(Exception):
    """The operator wants to stop."""


class ShutdownSequence:
    """Waits for the end of a run: a signal, or a process that cannot be kept running.

    A second signal sets `hurry`.
    """

    def __init__(self, broken: asyncio.Future[None]) -> None:
        self.hurry = asyncio.Event()
        self._broken = broken
        self._interrupted = asyncio.Event()
        loop = asyncio.get_running_loop()
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            loop.add_signal_handler(number, self._advance_shutdown)

    async def unless_stopped[T](self, work: Coroutine[Any, Any, T]) -> T:
        """The result of `work`, which is cancelled if the run ends first.

        Raises:
            Interrupted: the operator wants to stop.
            CannotContinue: a process cannot be kept running.
        """
        task = asyncio.create_task(work)
        signalled = asyncio.create_task(self._interrupted.wait())
        await asyncio.wait({task, signalled, self._broken}, return_when=asyncio.FIRST_COMPLETED)
        signalled.cancel()
        if task.done() and not self._broken.done():
            return task.result()
        task.cancel()
        await asyncio.wait({task})
        if self._broken.done():
            self._broken.result()
        raise Interrupted

    def _advance_shutdown(self) -> None:
        (self.hurry if self._interrupted.is_set() else self._interrupted).set()


def first_of(group: BaseExceptionGroup[BaseException]) -> BaseException:
    """One of several concurrent errors, to show to the operator."""
    error = group.exceptions[0]
    return first_of(error) if isinstance(error, BaseExceptionGroup) else error
