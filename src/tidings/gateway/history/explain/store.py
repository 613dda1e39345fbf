"""SQL for the facts behind a notification's state."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from uuid import UUID

import msgspec

from tidings.contracts.codes import Reached, Status
from tidings.contracts.messages import Decision, DeliveryMessage
from tidings.contracts.notifications import Notification, TimelineEvent
from tidings.gateway.notifications.dispatch.store import SOURCE_OF_ROW
from tidings.gateway.notifications.storage.short_rows import WHOLE_MESSAGE, WHOLE_TRACE
from tidings.kit.postgres.planner import PLAN_ONCE, planned
from tidings.kit.postgres.stores import SqlStore

MAX_REPLAYS = 100
MAX_AHEAD = 10_000
MAX_READ = 50_000
"""How many notifications of all channels are read to count those ahead of one."""

EventId = tuple[int, str, str | None, str | None]
"""Identifies an event of a notification: attempt, status, reason and target."""


@dataclass(frozen=True, slots=True)
class ExplanationFacts:
    """Stored facts that help to explain what happened to a notification, beyond its status history.

    `traces` maps each status event to the worker's decisions that led to it. `caller` is the name of the API
    key or service that sent the notification. `dispatch_at` is the earliest time to publish it to the broker
    again. `is_held` is true if it waits, or has waited, to be combined into a digest. If it is a digest
    itself, `event_count` is the number of notifications in it.
    """

    caller: str
    queued_at: datetime | None
    dispatch_at: datetime | None
    dead_letter_id: UUID | None
    replays: list[UUID]
    group_id: UUID | None
    fallback_of: UUID | None
    fallback_unless: str | None
    fallback_id: UUID | None
    traces: Mapping[EventId, list[Decision]]
    is_held: bool = False
    event_count: str | None = None

    @property
    def fallback_condition(self) -> str:
        """The event that makes a fallback unnecessary, in words."""
        if self.fallback_unless == Reached.REACHED:
            return f"{self.fallback_of} reaches the user"
        return f"{self.fallback_of} is {self.fallback_unless}"

    def trace_of(self, event: TimelineEvent) -> list[Decision]:
        """The worker's decisions that led to an event; empty if there were none."""
        return self.traces.get((event.attempt, event.status, event.reason, event.target), [])


class ExplanationStore(SqlStore):
    """Reads the facts behind notifications."""

    async def read_facts(self, notification_id: UUID) -> ExplanationFacts | None:
        """The facts behind a notification; None if the id is unknown."""
        async with self._database.transaction() as connection, planned(connection, PLAN_ONCE):
            row = await connection.fetchrow(_READ, notification_id, MAX_REPLAYS)
            if row is None:
                return None
            events = await connection.fetch(_READ_TRACES, notification_id)
        traces = {event[:4]: msgspec.convert(event["trace"], list[Decision]) for event in events}
        return ExplanationFacts(**row, traces=traces)

    async def read_message(self, notification_id: UUID) -> DeliveryMessage | None:
        """A notification's message for a dry run, without its attachments; None if the id is unknown."""
        stored = await self._database.fetchval(_READ_MESSAGE, notification_id)
        return stored and msgspec.convert(stored, DeliveryMessage)

    async def count_ahead(self, found: Notification) -> int:
        """The notifications before this one in its queue or backlog, at most 10,000; 0 if that takes long."""
        statement = _AHEAD_IN_QUEUE if found.status is Status.QUEUED else _AHEAD_IN_TABLE
        count: int = await self._database.fetchval(
            statement, found.id, found.channel, found.priority, MAX_AHEAD, MAX_READ
        )
        return count


_READ = """
select coalesce(k.name, n.owner) as caller, n.queued_at, n.dispatch_at, n.group_id, n.fallback_of,
    n.fallback_unless, n.fallback_id, n.digest_key is not null or n.digest_id is not null as is_held,
    case when n.message @> '{"is_digest": true}' then n.message #>> '{variables,count}' end as event_count,
    (select id from dead_letters where notification_id = n.id order by id desc limit 1) as dead_letter_id,
    array(
        select id from (select id from repeats_of(n.id) order by id desc limit $2) as newest order by id
    ) as replays
from notifications n left join api_keys k on k.id::text = n.owner
where n.id = $1
"""
_READ_MESSAGE = f"""
select ({WHOLE_MESSAGE.format(row="n")}) #- '{{email,attachments}}' from notifications n where id = $1
"""
_READ_TRACES = f"""
select e.attempt, e.status, e.reason, e.target, {WHOLE_TRACE.format(event="e", row="n")} as trace
from notifications n, events e where n.id = $1 and e.notification_id = $1 and e.trace is not null
"""
_COUNT_AHEAD = """
with earlier as ({} limit $5), counted as (
    select count(*) as looked_at, count(*) filter (where alike) as alike from earlier
)
select case when alike >= $4 then $4 when looked_at < $5 then alike else 0 end from counted
"""
_AHEAD_IN_QUEUE = _COUNT_AHEAD.format("""
    select channel = $2 and message ->> 'priority' = $3 as alike from notifications
    where status = 'queued' and id < $1 order by status desc, id
""")
_AHEAD_IN_TABLE = _COUNT_AHEAD.format(f"""
    select channel = $2 and {SOURCE_OF_ROW} = (select {SOURCE_OF_ROW} from notifications where id = $1)
        and (dispatch_at, id) < (select dispatch_at, id from notifications where id = $1) as alike
    from notifications
    where message ->> 'priority' = $3 and dispatch_at <= (select dispatch_at from notifications where id = $1)
    order by dispatch_at
""")
