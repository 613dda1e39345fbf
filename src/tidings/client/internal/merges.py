"""Keeps a service's copy of the user service's list of merges up to date."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Final

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.users.merges import Merge
from tidings.kit.concurrency.batching import Batcher

OPTIONAL_SECONDS: Final = 2.0
"""How long a request waits for the newest merges, if it must also work without the user service."""


class MergeFeed:
    """Passes the merges that follow the number `after` to `store`, in order and at least once."""

    def __init__(
        self, users: UsersClient, store: Callable[[Sequence[Merge]], Awaitable[None]], *, after: int
    ) -> None:
        self._users = users
        self._store = store
        self._received = after
        self._readers: Batcher[None, None] = Batcher(self._read_new_merges)

    async def catch_up(self) -> None:
        """Store all merges that were committed before this call. Concurrent calls share a request.

        Raises:
            RemoteUnavailable: the user service is not responding.
        """
        await self._readers.submit(None)

    async def catch_up_to(self, number: int) -> None:
        """Catch up, unless the merge with this number has been stored."""
        if number > self._received:
            await self.catch_up()

    async def try_to_catch_up(self) -> None:
        """Catch up, unless the user service is not responding."""
        with suppress(RemoteUnavailable, RemoteProblem, TimeoutError):
            await asyncio.wait_for(self.catch_up(), OPTIONAL_SECONDS)

    async def _read_new_merges(self, callers: list[None]) -> list[None]:
        while merges := await self._users.merges(after=self._received):
            await self._store(merges)
            self._received = merges[-1].number
        return callers
