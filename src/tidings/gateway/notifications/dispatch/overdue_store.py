"""SQL for notifications that the broker should have, and that no worker has reported in time."""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.codes import Channel, Priority
from tidings.contracts.queues import work_queue
from tidings.kit.ids import now
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT
from tidings.kit.postgres.stores import SqlStore

GRACE: Final = timedelta(minutes=1)
"""A notification is overdue if no worker has reported it this long after it was due."""
MAX_AGE: Final = timedelta(hours=23)
"""Notifications that were due earlier need `tidings requeue`: the ledger may have forgotten their sends."""
LATER_SAMPLE: Final = 1_000
"""How many notifications that are not due yet are counted."""

# The index `notifications_expected` has this condition and this expression.
WITH_BROKER: Final = "status in ('queued', 'retrying', 'parked') and dispatch_at is null"
"""SQL for whether a notification is a message on a queue."""
_DUE_AT: Final = "greatest(updated_at, expected_at)"

NEXT_OVERDUE: Final = f"""
select {_DUE_AT} + interval '{GRACE}' from notifications
where {WITH_BROKER} and {_DUE_AT} > now() - interval '{MAX_AGE}' order by {_DUE_AT} limit 1
"""


@dataclass(frozen=True, slots=True)
class ExpectedMessages:
    """How many messages one broker queue should hold according to the database, to detect lost messages.

    `overdue` counts those that were due by the time `cutoff`, and `later` those that are due after it.
    """

    channel: Channel
    priority: Priority
    cutoff: datetime
    overdue: int
    later: int

    @property
    def queue(self) -> str:
        return work_queue(self.channel, self.priority)


@dataclass(frozen=True, slots=True)
class EmptyQueue:
    """A broker queue that was found empty although the database `expected` messages in it.

    Overdue messages count as lost if their id is below `held_from`, the lowest id that a worker is
    processing. `has_delayed` means that some messages are waiting for a retry. A notification whose retry
    time is unknown could be among those, so it then does not count as lost.
    """

    expected: ExpectedMessages
    held_from: UUID
    has_delayed: bool
    has_consumers: bool


class OverdueStore(SqlStore):
    """Counts overdue notifications, and requeues the lost ones."""

    async def count_by_queue(self) -> list[ExpectedMessages]:
        moment = now()
        rows = await self._database.fetch(
            _EXPECTED, moment - GRACE, moment + GRACE, list(Channel), timeout=BACKGROUND_TIMEOUT
        )
        return [msgspec.convert(dict(row), ExpectedMessages) for row in rows]

    async def count_lost(self, empty: EmptyQueue) -> tuple[int, int]:
        """The number of lost notifications, and how many of them need `tidings requeue`."""
        [(lost, manual)] = await self._database.fetch(
            _COUNT_LOST, *_lost_parameters(empty), timeout=BACKGROUND_TIMEOUT
        )
        return lost, manual

    async def requeue_lost(self, empty: EmptyQueue, *, limit: int) -> int:
        """Make some lost notifications due for the sweeper; returns how many."""
        rows = await self._database.fetch(
            _REQUEUE_LOST, *_lost_parameters(empty), now(), limit, timeout=BACKGROUND_TIMEOUT
        )
        return len(rows)


def _lost_parameters(empty: EmptyQueue) -> tuple[object, ...]:
    """The SQL parameters that select the lost notifications of an empty queue."""
    expected = empty.expected
    oldest = now() - MAX_AGE
    return expected.cutoff, expected.channel, expected.priority, empty.held_from, empty.has_delayed, oldest


_OVERDUE = f"({_DUE_AT} < $1 or {_DUE_AT} = 'infinity')"
_EXPECTED = f"""
select channel, message ->> 'priority' as priority, $1::timestamptz as cutoff,
    count(*) filter (where is_overdue) as overdue, count(*) filter (where not is_overdue) as later
from (
    select channel, message, true as is_overdue from notifications where {WITH_BROKER} and {_OVERDUE}
    union all
    (select channel, message, false from notifications
     where {WITH_BROKER} and {_DUE_AT} > $2 and {_DUE_AT} < 'infinity'
     order by {_DUE_AT} limit {LATER_SAMPLE})
) expected where channel = any($3::text[]) group by 1, 2
"""
# In rows whose last report release 1.0 has stored, `expected_at` is missing or outdated.
_MISSING = f"""
{WITH_BROKER} and channel = $2 and message ->> 'priority' = $3 and id < $4
    and (not $5::boolean or status = 'queued' or expected_at >= updated_at)
"""
_COUNT_LOST = f"""
select count(*), count(*) filter (where {_DUE_AT} not between $6 and $1)
from notifications where {_MISSING} and {_OVERDUE}
"""
_REQUEUE_LOST = f"""
update notifications set dispatch_at = $7, expected_at = $7 where id = any(array(
    select id from notifications where {_MISSING} and {_DUE_AT} between $6 and $1
    order by {_DUE_AT} limit $8 for update skip locked
)) returning 1
"""
