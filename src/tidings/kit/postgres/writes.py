"""Notices that a PostgreSQL server has committed a write, whichever process has made it.

Each such commit changes the server's snapshot. So writers do nothing for it: there is no wake-up that a crash
or a lost connection could lose, and it works behind a pooler.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from tidings.kit.concurrency.background import background

QUIET_SECONDS: Final = 1.0
"""How often to read the snapshot while this process does not use the server."""
BUSY_STEPS: Final = 4
"""While the server keeps writing, followers are woken this often before the snapshot is read again."""
SNAPSHOT: Final = "select pg_current_snapshot()::text"


class WriteWatcher:
    """Wakes its followers after writes on one server, in any of its databases. In doubt, it wakes them too.

    The services of a process share it. `schemas` names those whose tables are on this server, and `uses`
    counts how often they have used a connection.
    """

    def __init__(self) -> None:
        self.schemas: set[str] = set()
        self.uses = 0
        self._followers: dict[asyncio.Event, float] = {}
        self._watching = asyncio.Lock()
        self._snapshot: str | None = None

    async def follow(self, wake: Callable[[], None], seconds: float) -> None:
        """Call `wake` after writes, at most once in `seconds`, until this is cancelled."""
        written = asyncio.Event()
        self._followers[written] = seconds
        try:
            while True:
                await written.wait()
                written.clear()
                wake()
                await asyncio.sleep(seconds)
        finally:
            del self._followers[written]

    async def watch(self, fetch: Callable[[str], Awaitable[str]]) -> None:
        """Look for writes until this is cancelled. Of several callers, one looks at a time."""
        async with self._watching:
            was_written = False
            while True:
                expected_uses = self.uses + 1
                is_written = await self._has_snapshot_changed(fetch)
                for _ in range(BUSY_STEPS if is_written and was_written else 1):
                    if is_written:
                        self._wake_followers()
                    await asyncio.sleep(self._step)
                if not is_written and self.uses == expected_uses:
                    await asyncio.sleep(QUIET_SECONDS - self._step)
                was_written = is_written

    @property
    def _step(self) -> float:
        """The seconds that the most urgent follower can wait."""
        return min(self._followers.values(), default=QUIET_SECONDS)

    async def _has_snapshot_changed(self, fetch: Callable[[str], Awaitable[str]]) -> bool:
        before = self._snapshot
        try:
            async with background(self._wake_followers_while_waiting()):
                self._snapshot = await fetch(SNAPSHOT)
        except Exception:  # noqa: BLE001 - the followers then ask for themselves, and report their errors
            self._snapshot = None
        return before is None or self._snapshot != before

    async def _wake_followers_while_waiting(self) -> None:
        """Wake the followers while the snapshot is late, because their own pools may work."""
        while True:
            await asyncio.sleep(self._step / 2)
            self._wake_followers()

    def _wake_followers(self) -> None:
        for written in self._followers:
            written.set()
