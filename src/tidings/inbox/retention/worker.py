"""Keeps inboxes small, and deletes messages that have expired or belong to erased users."""

from collections.abc import Sequence
from typing import Final

from tidings.client.internal.merges import MergeFeed
from tidings.client.internal.users import UsersClient
from tidings.inbox.arrivals.store import Arrived
from tidings.inbox.people import Person
from tidings.inbox.retention.store import RetentionStore
from tidings.kit.http.process import wait_for_predecessor
from tidings.kit.jobs import Wakeup

EVERY: Final = 100
"""An inbox that is full is trimmed after this many changes, so it can contain as many more messages."""


class Trimmer:
    """Trims inboxes that get many messages."""

    def __init__(self, store: RetentionStore, *, most: int) -> None:
        self._store = store
        self._most = most
        self._full: set[Person] = set()
        self.wakeup = Wakeup()

    def note(self, arrived: Sequence[Arrived]) -> None:
        """Remember the inboxes that may be too large."""
        due = (one for one in arrived if one.before // EVERY != one.after // EVERY)
        full = [one.person for one in due if one.after > self._most]
        if full:
            self._full.update(full)
            self.wakeup.wake()

    async def trim(self) -> None:
        """Trim these inboxes. After an error, their next messages cause another attempt."""
        people = self._full
        self._full = set()
        await self._store.trim(people, most=self._most)


async def follow_erasures(store: RetentionStore, users: UsersClient, merges: MergeFeed) -> bool:
    """Delete the messages of the next erased users, and store new merges; returns whether to continue."""
    await wait_for_predecessor("users")
    page = await users.erasures(after=await store.last_received())
    if page.erasures:
        await store.erase(page.erasures)
    await merges.catch_up_to(page.last_merge)
    return bool(page.erasures)
