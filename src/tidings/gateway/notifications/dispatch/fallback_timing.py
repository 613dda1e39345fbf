"""Keeps a fallback back if Tidings itself was late with the first notification, or is late with its reports.

Only this process's view of the queues is kept in memory. After a restart, fallbacks wait a little longer.

A first notification that is still in the table only holds its fallback back while its queue moves.
Otherwise a channel without workers would block its own fallbacks.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from tidings.contracts.codes import Channel, Priority
from tidings.contracts.queues import STATUS_QUEUE, work_queue
from tidings.gateway.notifications.states import postpone_early_fallbacks
from tidings.kit.broker.port import Broker, BrokerUnavailable
from tidings.kit.ids import now
from tidings.kit.postgres.database import Database

TIME_TO_TRACK: Final = timedelta(seconds=3)
"""The time that a gateway gets to store the reports that it has taken from the status queue."""
MAX_WAIT_FOR_REPORTS: Final = timedelta(minutes=1)
"""How long after a start fallbacks may wait for the reports that piled up while no gateway ran."""


class FallbackTimer:
    """Checks fallbacks whose time has come, and postpones those whose first notifications need more time.

    The dispatcher notes since when each work queue has been stuck: in `full_since` if no worker makes room in
    its windows, and in `refused_since` if the broker takes no messages for it.
    """

    def __init__(self, database: Database, broker: Broker) -> None:
        self._database = database
        self._broker = broker
        self.full_since: dict[str, datetime] = {}
        self.refused_since: dict[str, datetime] = {}
        self._behind_at = now()
        self._catch_up_until = now() + MAX_WAIT_FOR_REPORTS

    async def release(self, ids: Sequence[UUID], priority: Priority) -> set[UUID]:
        """Those of the due fallbacks that can be published now. A sweeper finds the others again later."""
        await self._check_broker()
        starts = {channel: self._stuck_since(work_queue(channel, priority)) for channel in Channel}
        earliest = min(self._behind_at + TIME_TO_TRACK, self._catch_up_until)
        return await postpone_early_fallbacks(self._database, ids, starts, earliest)

    def _stuck_since(self, queue: str) -> datetime:
        """The time since which a queue has taken no notifications; now if it is moving."""
        return min(self.full_since.get(queue, now()), self.refused_since.get(queue, now()))

    async def _check_broker(self) -> None:
        """Note whether old reports still wait, and forget stuck queues if the whole broker is down."""
        try:
            if now() < self._catch_up_until and await self._broker.depth(STATUS_QUEUE):
                self._behind_at = now()
            elif now() > self._behind_at + TIME_TO_TRACK:
                self._catch_up_until = min(self._catch_up_until, now())
            if self.full_since or self.refused_since:
                await self._broker.ping()
        except BrokerUnavailable:
            self.full_since.clear()
            self.refused_since.clear()
