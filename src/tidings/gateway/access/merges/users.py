"""Finds out whether a user was merged, and which ids belong to one person."""

from collections.abc import Sequence
from typing import Final

from cachetools import LRUCache

from tidings.client.internal.merges import MergeFeed
from tidings.client.internal.users import UsersClient
from tidings.contracts.users.merges import Merge
from tidings.gateway.access.merges.store import MergeStore, map_other_ids
from tidings.kit.postgres.database import Database

MAX_CACHED: Final = 50_000


class MergedUsers:
    """The merges that this gateway has received through its `feed`, or found stored when it started.

    Every gateway reads each merge that follows the number `after`, so its cache needs no expiry.
    """

    def __init__(self, database: Database, users: UsersClient, *, after: int) -> None:
        self._database = database
        self._store = MergeStore(database)
        self._is_merged: LRUCache[str, bool] = LRUCache(MAX_CACHED)
        self.feed = MergeFeed(users, self._add_merges, after=after)

    async def is_merged(self, user_id: str) -> bool:
        """Whether a user was merged into another one."""
        if user_id not in self._is_merged:
            stored = await self._store.is_merged(user_id)
            self._is_merged.setdefault(user_id, stored)  # a merge that arrived in the meantime is newer
        return self._is_merged[user_id]

    async def with_other_ids(self, user_ids: Sequence[str]) -> list[str]:
        """The ids of users, followed by the other ids of the same people."""
        others = await map_other_ids(self._database, user_ids)
        return list(dict.fromkeys([*user_ids, *(one for ids in others.values() for one in ids)]))

    async def _add_merges(self, merges: Sequence[Merge]) -> None:
        await self._store.add(merges)
        self._is_merged.update({str(one.user_id): True for one in merges})
