"""Keeps all subscriptions in memory, because they are needed for every event of every notification."""

from collections import defaultdict
from collections.abc import Sequence
from uuid import UUID

import structlog

from tidings.contracts.callbacks import EventType
from tidings.gateway.notifications.callbacks.store import EndpointStore, Subscription
from tidings.kit.errors import Unavailable

log = structlog.get_logger(__name__)


class Subscriptions:
    """Caches which events each callback endpoint subscribes to.

    Changes through this gateway apply immediately, others within 2 s.
    """

    def __init__(self, store: EndpointStore) -> None:
        self._store = store
        self._by_owner: dict[str, Sequence[Subscription]] = {}
        self._begun = 0
        self._newest = 0

    @property
    def owners(self) -> list[str]:
        """The API keys that have endpoints."""
        return list(self._by_owner)

    def endpoints_for(self, owner: str, event: EventType, channel: str) -> list[UUID]:
        """The endpoints of `owner` that subscribe to this event."""
        return [one.endpoint_id for one in self._by_owner.get(owner, ()) if one.wants(event, channel)]

    async def refresh(self) -> None:
        """Read all subscriptions again.

        Raises:
            Unavailable: the database is not responding; the earlier subscriptions stay in use.
        """
        self._begun += 1
        number = self._begun
        found: defaultdict[str, list[Subscription]] = defaultdict(list)
        for one in await self._store.subscriptions():
            found[one.owner].append(one)
        # Ignore a slower refresh that started earlier: it would restore outdated subscriptions.
        if number > self._newest:
            self._newest = number
            self._by_owner = dict(found)

    async def try_refresh(self) -> None:
        """Read all subscriptions again after a committed change.

        If the database is down, the next refresh does it.
        """
        try:
            await self.refresh()
        except Unavailable as error:
            log.warning("subscriptions_not_refreshed", error=error.detail)
