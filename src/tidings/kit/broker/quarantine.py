"""Separates a message that kills its process from the messages that were delivered with it.

A crash counts against every message that the process holds. So a message that has returned several times is a
suspect, and the more often it has returned, the fewer suspects are handled beside it. The others wait at the
broker, where a crash does not count against them. In the end, only the cause reaches the delivery limit.
"""

import asyncio
from time import monotonic
from typing import Final

from tidings.kit.concurrency.background import TaskSet
from tidings.kit.concurrency.timeouts import is_set_within

SUSPECTS_AT_ONCE: Final = {3: 64, 4: 16, 5: 4}
"""How many suspects a process handles, by their returns. After more returns, a message is handled alone."""
SUSPECT_FROM: Final = min(SUSPECTS_AT_ONCE)
DEFERRAL_SECONDS: Final = 1.0
"""How long a suspect that was not admitted waits at the broker."""
ARRIVAL_SECONDS: Final = 0.2
"""How long a suspect waits for the others that have returned with it, so that they can be deferred first."""
ALONE_SECONDS: Final = 5.0
"""The longest time for which a suspect holds up other messages. It may only be waiting for a slow server."""
WATCH_SECONDS: Final = 30.0
"""How long a running suspect blocks other suspects. If the process survives that, they may start."""


class Quarantine:
    """Isolates suspected poison messages, by limiting which handlers may run beside theirs."""

    def __init__(self) -> None:
        self._suspects: dict[object, float] = {}
        """The admitted suspects, each with the time until which it counts."""
        self._deferrals = TaskSet()
        self._alone_until = 0.0
        self._emptied = asyncio.Event()

    def admit(self, suspect: object, returns: int) -> bool:
        """Admit a suspected poison message, until `release`. If this returns False, the caller defers it."""
        self._suspects = {one: until for one, until in self._suspects.items() if until > monotonic()}
        if len(self._suspects) >= SUSPECTS_AT_ONCE.get(returns, 1) or monotonic() < self._alone_until:
            return False
        self._suspects[suspect] = monotonic() + WATCH_SECONDS
        if returns not in SUSPECTS_AT_ONCE:
            self._alone_until = monotonic() + ALONE_SECONDS
            self._emptied = asyncio.Event()
        return True

    def release(self, suspect: object) -> None:
        self._suspects.pop(suspect, None)
        if not self._suspects:
            self._alone_until = 0.0
            self._emptied.set()

    def note_deferral(self, sent: asyncio.Future[bool]) -> None:
        """Track the return of a suspected poison message to the broker, until the future `sent` is done.

        Other suspects wait for that before they start, so that their crash does not count against this
        message.
        """
        self._deferrals.keep_until_done(sent)

    async def wait_for_start(self, *, is_suspect: bool) -> None:
        """Delay a handler's start, to keep suspected poison messages apart from other messages.

        A crash then counts against the delivery limit of as few other messages as possible.
        """
        if is_suspect:
            await asyncio.sleep(ARRIVAL_SECONDS)
            if self._deferrals:
                await asyncio.wait(self._deferrals, timeout=ALONE_SECONDS)
        elif (seconds := self._alone_until - monotonic()) > 0:
            await is_set_within(self._emptied, seconds)


QUARANTINE: Final = Quarantine()
"""There is one for the process, because a crash ends the consumers of all its queues and services."""
