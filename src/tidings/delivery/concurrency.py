"""Limits how much work runs at the same time, and lets much work start without blocking the event loop."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from typing import Final, TypeVar

AT_A_TIME: Final = 5
"""How many messages start in one pass of the event loop. More urgent ones can pass between two groups."""

T = TypeVar("T")


class ConcurrencyLimit:
    """At most `most` places are taken at the same time. Callers get them in the order of arrival.

    `patience(wanted, free)` is how many seconds the next caller waits for more free places. It then gets
    those that there are.
    """

    def __init__(self, most: int, patience: Callable[[int, int], float] = lambda *_: 0.0) -> None:
        self._most = self._free = most
        self._patience = patience
        self._waiting: deque[tuple[int, asyncio.Future[int]]] = deque()
        self._timer: asyncio.TimerHandle | None = None
        self._due = 0.0

    @property
    def is_crowded(self) -> bool:
        """Whether callers wait for at least half of the places."""
        return 2 * sum(wanted for wanted, _ in self._waiting) >= self._most

    async def enter(self, wanted: int = 1, *, ahead: bool = False) -> int:
        """Take from one to `wanted` places, until `leave`. Returns how many. `ahead` skips other callers."""
        wanted = min(wanted, self._most)
        if self._free >= wanted and (ahead or not self._waiting) and not self._patience(wanted, self._free):
            self._free -= wanted
            return wanted
        turn: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._waiting.insert(0 if ahead else len(self._waiting), (wanted, turn))
        self._plan()
        try:
            return await turn
        except asyncio.CancelledError:
            with suppress(ValueError):
                self._waiting.remove((wanted, turn))
            self.leave(0 if turn.cancelled() else turn.result())
            raise

    def leave(self, places: int = 1) -> None:
        """Release places."""
        self._free += places
        self._plan()

    def _plan(self) -> None:
        if not (self._waiting and self._free):
            return
        wanted, turn = self._waiting[0]
        loop, seconds = turn.get_loop(), self._patience(wanted, self._free)
        due = loop.time() + seconds
        if self._timer is not None:
            if self._due <= due:
                return
            self._timer.cancel()
        self._timer, self._due = loop.call_later(seconds, self._let_in), due

    def _let_in(self) -> None:
        self._timer, is_due = None, True
        while self._waiting and self._free and (is_due or self._waiting[0][0] <= self._free):
            wanted, turn = self._waiting.popleft()
            if not turn.cancelled():
                places, is_due = min(wanted, self._free), False
                self._free -= places
                turn.set_result(places)
        self._plan()


async def in_small_groups(items: Sequence[T]) -> AsyncIterator[Sequence[T]]:
    """The items, a few at a time. The tasks that are created for a group start before the next one."""
    for start in range(0, len(items), AT_A_TIME):
        yield items[start : start + AT_A_TIME]
        await asyncio.sleep(0)
