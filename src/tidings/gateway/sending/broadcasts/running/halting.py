"""Cancels the notifications of paused and stopped broadcasts, including those in the queues of the broker.

After a pause, a trigger marks their recipients as due again (migrations/0028_broadcasts.sql).
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from tidings.contracts.broadcasts import BroadcastStatus
from tidings.gateway.notifications.states import WAITING
from tidings.gateway.sending.broadcasts.counts import counts_of
from tidings.gateway.sending.broadcasts.recipients import WAITING_COPIES
from tidings.gateway.sending.broadcasts.rules import count_on_hold, count_unfinished, count_untried
from tidings.gateway.sending.broadcasts.running.ending import DUE_IN, BroadcastFinisher
from tidings.gateway.sending.broadcasts.states import IS_HALTED, SETTLE, BroadcastStates
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Database

NEXT_HALTING: Final = f"select min(due_at) from broadcasts where {IS_HALTED}"  # noqa: S608 - a constant of ours
LEASE_SECONDS: Final = 10.0
RECHECK_SECONDS: Final = 1.0
"""The delay before the next check of notifications that a worker is sending."""

_REASONS: Final[Mapping[BroadcastStatus, str]] = {
    BroadcastStatus.PAUSED: "The broadcast was paused. When it continues, it creates another notification",
    BroadcastStatus.STOPPED: "The broadcast was stopped",
}


@dataclass(frozen=True, slots=True)
class BroadcastHalter:
    """Cancels the waiting notifications of broadcasts that were paused or stopped."""

    database: Database
    canceller: Canceller
    finisher: BroadcastFinisher
    states: BroadcastStates

    async def cancel_waiting(self) -> bool:
        """Claim one paused or stopped broadcast, and cancel its unsent notifications.

        Returns False if no broadcast needs this now.
        """
        row = await self.database.fetchrow(_CLAIM, LEASE_SECONDS, timeout=BACKGROUND_TIMEOUT)
        if row is None:
            return False
        status = BroadcastStatus(row["status"])
        rows = await self.database.fetch(_UNSENT, row["id"], WAITING, timeout=BACKGROUND_TIMEOUT)
        ids = [one["id"] for one in rows]
        await self.canceller.cancel_queued(ids, _REASONS[status])
        if status is BroadcastStatus.STOPPED:  # after a pause, nothing would replace them
            await self.canceller.stop_retries(ids)
        await self._complete_halt(row["id"], status)
        return True

    async def _complete_halt(self, broadcast_id: UUID, status: BroadcastStatus) -> None:
        """Complete a pause or a stop if no notification is in flight. Otherwise, check again soon."""
        async with self.database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            locked = await connection.fetchrow(_LOCK, broadcast_id)
            if locked is None or locked["status"] != status:
                return
            counts = await counts_of(connection, broadcast_id)
            if count_untried(counts) + count_on_hold(counts):
                await connection.execute(DUE_IN, broadcast_id, RECHECK_SECONDS)
            elif status is BroadcastStatus.STOPPED:
                await self.states.apply(connection, SETTLE, broadcast_id)
            elif locked["complete"] and not count_unfinished(counts):
                await self.finisher.try_finish(connection, broadcast_id, counts)
            else:
                await connection.execute("update broadcasts set due_at = null where id = $1", broadcast_id)


_CLAIM = f"""
update broadcasts set due_at = clock_timestamp() + make_interval(secs => $1)
where id = any(array(
    select id from broadcasts where {IS_HALTED} and due_at <= clock_timestamp()
    order by due_at limit 1 for update skip locked
))
returning id, status
"""  # noqa: S608 - a constant of ours
_UNSENT = f"""
select id from notifications where broadcast_id = $1 and status = any($2::text[])
union all {WAITING_COPIES} order by id
"""  # noqa: S608 - the same
_LOCK = "select status, listing_at is null as complete from broadcasts where id = $1 for no key update"
