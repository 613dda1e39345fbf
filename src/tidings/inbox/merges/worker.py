"""Applies merges in the background, and before the back end of an application reads an inbox."""

from collections.abc import Callable, Sequence
from uuid import UUID

from tidings.client.internal.merges import MergeFeed
from tidings.client.internal.users import UsersClient
from tidings.contracts.users.merges import Merge
from tidings.inbox.arrivals.store import Arrived
from tidings.inbox.merges.store import MergeStore
from tidings.kit.jobs import Wakeup


class InboxMerger:
    """Joins the inboxes of merged users. `on_arrival` is called with the inboxes that got messages.

    Its `feed` continues `after` the number of the last stored merge.
    """

    def __init__(
        self,
        store: MergeStore,
        users: UsersClient,
        on_arrival: Callable[[Sequence[Arrived]], None],
        *,
        after: int,
    ) -> None:
        self._store = store
        self._on_arrival = on_arrival
        self.feed = MergeFeed(users, self._add_merges, after=after)
        self.wakeup = Wakeup()

    async def apply_next(self) -> bool:
        """Move the messages of one merged user; returns whether a merge was due."""
        arrived = await self._store.apply_next()
        self._on_arrival(arrived or [])
        return arrived is not None

    async def complete_inbox(self, user_id: UUID) -> None:
        """Move all messages that the received merges give to this user."""
        while (arrived := await self._store.apply_next(user_id)) is not None:
            self._on_arrival(arrived)

    async def _add_merges(self, merges: Sequence[Merge]) -> None:
        await self._store.add(merges)
        self.wakeup.wake()
