"""SQL that reads events of notifications in the order in which they were committed.

Sequence numbers are assigned before commits, so a reader who asks for everything after 57 can miss a 56
that commits later. Events are therefore ordered by their transaction first, and only read up to the oldest
transaction that still runs. A transaction that writes for minutes delays the feed for as long.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple
from uuid import UUID

import asyncpg
from msgspec.structs import replace

from tidings.contracts.codes import Channel, Status
from tidings.contracts.decoding import convert
from tidings.contracts.events import NotificationStep
from tidings.contracts.notifications import TimelineEvent
from tidings.contracts.texts import detail_without_text
from tidings.gateway.history.texts import find_readable
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal

BATCH_TIMEOUT = 60.0
"""No caller waits for it."""


class Position(NamedTuple):
    """A position in the order of all events: a transaction, and the number of an event in it."""

    transaction: int
    number: int


@dataclass(frozen=True, slots=True)
class PositionedEvent:
    """An event of a notification's timeline, with its position in the commit order of all events."""

    position: Position
    step: NotificationStep


@dataclass(frozen=True, slots=True)
class EventPage:
    """A page of notification events, in order.

    `behind`: more may follow, because the page is full or the order of later events is not certain yet.
    """

    steps: Sequence[PositionedEvent]
    behind: bool


@dataclass(frozen=True, slots=True)
class TimelineSlice:
    """A notification's status and the later part of its timeline, from where a reader has left off."""

    status: Status
    accepted: NotificationStep
    send_at: datetime | None
    queued_at: datetime | None
    steps: Sequence[tuple[int, NotificationStep]]


class EventStore(SqlStore):
    """Reads events for streams."""

    async def current_position(self) -> Position:
        """A position that comes before every event committed from now on."""
        return Position(await self._database.fetchval(_PRESENT), 0)

    async def read_after(self, position: Position, *, limit: int) -> EventPage:
        """The events after a position, oldest first."""
        rows = await self._database.fetch(_AFTER, position.transaction, position.number, limit)
        settled = [row for row in rows if row["settled"]]
        steps = [
            PositionedEvent(Position(row["transaction"], row["number"]), _step_from_row(row))
            for row in settled
        ]
        return EventPage(steps, behind=len(settled) < len(rows) or len(rows) == limit)

    async def show_step(self, step: NotificationStep, reader: Principal) -> NotificationStep:
        """The step without values that its error quotes, unless the reader may read the text."""
        hidden = step.detail and detail_without_text(step.detail, step.reason)
        if hidden == step.detail or await find_readable(self._database, reader, [step.notification_id]):
            return step
        return replace(step, detail=hidden)

    async def leave_out_restored(self, *, limit: int) -> int:
        """Hide a batch of events that came with another server's backup from streams; returns how many.

        Streams read events by transaction number, and those of the backup are higher. When this server
        reaches those numbers, the events would look new.
        """
        return len(await self._database.fetch(_LEAVE_OUT_RESTORED, limit, timeout=BATCH_TIMEOUT))

    async def read_timeline(self, notification_id: UUID, *, after: int) -> TimelineSlice | None:
        """A notification with its events after the number `after`; None if the id is unknown."""
        async with (
            self._database.connection() as connection,
            connection.transaction(isolation="repeatable_read", readonly=True),
        ):
            row = await connection.fetchrow(_NOTIFICATION, notification_id)
            if row is None:
                return None
            rows = await connection.fetch(_TIMELINE, notification_id, after)
        fields = {name: row[name] for name in _NAMED}
        fields["channel"] = Channel(row["channel"])
        accepted = NotificationStep(**fields, status=Status.ACCEPTED, at=row["accepted_at"])
        steps = [(one["number"], _step_from_row({**one, **fields})) for one in rows]
        return TimelineSlice(Status(row["status"]), accepted, row["send_at"], row["queued_at"], steps)


_NAMED = NotificationStep.__struct_fields__[len(TimelineEvent.__struct_fields__) :]
_FIELDS = [name for name in NotificationStep.__struct_fields__ if name != "address"]


def _step_from_row(row: asyncpg.Record | dict[str, Any]) -> NotificationStep:
    return convert({name: row[name] for name in _FIELDS}, NotificationStep)


_DETAILS = """
n.id as notification_id, n.request_id, n.channel, n.user_id, n.template_id, n.topic, n.actor_id, n.digest_id,
coalesce((n.message ->> 'sandbox')::boolean, false) as sandbox
"""
_PRESENT = "select pg_snapshot_xmin(pg_current_snapshot())::text::bigint"
_EVENT = (
    "e.attempt, e.status, e.at, e.reason, e.detail, e.provider, e.provider_ref, e.next_attempt_at, e.target"
)
# A transaction that is older than all running ones can get no more steps, and no older one can appear. If one
# is visible but newer than the snapshot, it comes from a restored backup and is not new.
_AFTER = f"""
with clock as materialized (
    select pg_snapshot_xmin(snapshot)::text::bigint as oldest,
        pg_snapshot_xmax(snapshot)::text::bigint as next
    from pg_current_snapshot() as snapshot
)
select e."transaction", e.number, e."transaction" < clock.oldest as settled, {_EVENT}, {_DETAILS}
from clock, events e join notifications n on n.id = e.notification_id
where e."transaction" is not null and (e."transaction", e.number) > ($1::bigint, $2::bigint)
    and e."transaction" < clock.next
order by e."transaction", e.number limit $3
"""
_LEAVE_OUT_RESTORED = """
with clock as materialized (
    select pg_snapshot_xmax(pg_current_snapshot())::text::bigint as next
), restored as materialized (
    select "transaction" from events where "transaction" >= (select next from clock)
    order by "transaction" limit $1
)
update events set "transaction" = null
where "transaction" >= (select next from clock) and "transaction" <= (select max("transaction") from restored)
returning 1
"""
_NOTIFICATION = f"""
select {_DETAILS}, status, accepted_at, send_at, queued_at from notifications n where id = $1
"""
_TIMELINE = f"""
select e.number, {_EVENT} from events e
where e.notification_id = $1 and e.number > $2
order by e.number
"""
