"""SQL for the waiting times that operators monitor."""

from dataclasses import dataclass

import msgspec

from tidings.contracts.codes import Channel, Priority, Reason
from tidings.kit.postgres.stores import SqlStore

OLDEST = 100
"""Number of the oldest notifications to examine in each state.

If more are waiting, those of a priority can all be behind them. The metric of late sends then shows the
delay.
"""


@dataclass(frozen=True, slots=True)
class Wait:
    """How long the oldest waiting notification of a channel and priority has been due, in seconds."""

    channel: Channel
    priority: Priority
    seconds: float


@dataclass(frozen=True, slots=True)
class HeldWait(Wait):
    """The seconds since the oldest parked or retrying notification was due, with its state and reason."""

    status: str
    reason: str


class MonitoringStore(SqlStore):
    """Reads each metric with a single statement."""

    async def waits(self) -> list[Wait]:
        """The longest current wait for a first attempt, for each channel and priority."""
        rows = await self._database.fetch(_WAITS, OLDEST, list(Priority))
        return [msgspec.convert(dict(row), Wait) for row in rows]

    async def held(self) -> list[HeldWait]:
        """The longest wait of each priority, state and reason, for notifications on hold or being retried."""
        rows = await self._database.fetch(_HELD, OLDEST, list(Reason))
        return [msgspec.convert(dict(row), HeldWait) for row in rows]


# The order of the index on states: the oldest come first, whatever else waits. A scheduled notification that
# is due stays in the table, leased for less than a minute at a time, until the broker has it.
_WAITS = """
with waiting as (
    (select channel, message, send_at, accepted_at from notifications
     where status = 'accepted' order by status desc, id limit $1)
    union all
    (select channel, message, send_at, accepted_at from notifications
     where status = 'queued' order by status desc, id limit $1)
    union all
    select due.* from unnest($2::text[]) as lanes (priority) cross join lateral (
        select channel, message, send_at, accepted_at from notifications
        where message ->> 'priority' = lanes.priority and dispatch_at <= now() + interval '1 minute'
        order by dispatch_at limit $1
    ) due
)
select channel, message ->> 'priority' as priority,
    extract(epoch from clock_timestamp() - min(coalesce(send_at, accepted_at)))::float8 as seconds
from waiting group by 1, 2
"""
# Some of each reason, so that many of one do not hide another. The wait begins after quiet hours.
_HELD = """
with held as (
    select oldest.* from unnest($2::text[]) as reasons (reason) cross join lateral (
        select id, channel, message, status, reason, coalesce(send_at, accepted_at) as due_at
        from notifications where status in ('parked', 'retrying') and reason = reasons.reason
        order by id limit $1
    ) oldest
)
select channel, message ->> 'priority' as priority, status, reason,
    extract(epoch from clock_timestamp() - min(greatest(due_at, (
        select max(next_attempt_at) from events where notification_id = held.id and reason = 'quiet_hours'
    ))))::float8 as seconds
from held group by 1, 2, 3, 4
"""
