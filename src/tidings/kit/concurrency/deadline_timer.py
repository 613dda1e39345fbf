"""A timer for deadlines that are moved all the time and are rarely reached."""

import asyncio
from collections.abc import Callable
from contextvars import Context
from math import inf
from time import monotonic


class DeadlineTimer:
    """A timeout that is cheap to extend: calls `on_deadline` when it expires, unless it was cleared.

    Creating an event loop timer is expensive. So a postponed deadline keeps the existing timer, which
    reschedules itself if it fires too early.
    """

    def __init__(self, on_deadline: Callable[[], None]) -> None:
        self._loop = asyncio.get_running_loop()
        self._on_deadline = on_deadline
        self._timer: asyncio.TimerHandle | None = None
        self._due = inf
        self._timer_due = inf

    def set(self, seconds: float) -> None:
        """Set the deadline to `seconds` from now, in place of any previous deadline."""
        due = monotonic() + seconds
        self._due = due
        if due < self._timer_due:
            if self._timer is not None:
                self._timer.cancel()
            self._timer_due = due
            self._timer = self._loop.call_later(seconds, self._fire_or_reschedule, context=Context())

    def clear(self) -> None:
        self._due = inf

    def close(self) -> None:
        """Clear the deadline, and remove its timer from the event loop."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None
        self._due = inf
        self._timer_due = inf

    def _fire_or_reschedule(self) -> None:
        due = self._due
        is_due = self._due <= self._timer_due
        self.close()
        if is_due:
            self._on_deadline()
        elif due < inf:
            self.set(max(0.0, due - monotonic()))
