"""Limits how much work runs at the same time."""

import asyncio
from collections import deque
from contextlib import suppress


class ConcurrencyLimit:
    """At most `most` callers have a place at the same time. The others wait, in the order of arrival.

    A semaphore of asyncio does the same, and takes several times as long for callers that need not wait. If
    there is a `pause`, in seconds, free places wait for others, so that several callers continue together.
    """

    def __init__(self, most: int, *, pause: float = 0.0) -> None:
        self._free = most
        self._pause = pause
        self._waiting: deque[asyncio.Future[None]] = deque()
        self._timer: asyncio.TimerHandle | None = None

    async def enter(self) -> None:
        """Take a place, until `leave`."""
        if self._free and not self._waiting:
            self._free -= 1
            return
        turn = asyncio.get_running_loop().create_future()
        self._waiting.append(turn)
        try:
            await turn
        except asyncio.CancelledError:
            if turn.cancelled():
                with suppress(ValueError):
                    self._waiting.remove(turn)
            else:
                self.leave()
            raise

    def leave(self) -> None:
        """Release a place."""
        self._free += 1
        if self._waiting and self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(self._pause, self._let_in)

    def _let_in(self) -> None:
        self._timer = None
        while self._waiting and self._free:
            turn = self._waiting.popleft()
            if not turn.cancelled():
                self._free -= 1
                turn.set_result(None)
