"""SQL for schedules that their owners create, read and change."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

import asyncpg
import msgspec

from tidings.contracts.base import given
from tidings.contracts.contents import INLINE_ID
from tidings.contracts.key_order import in_order, key_order_of
from tidings.contracts.schedules import NewSchedule, Schedule, ScheduleStatus
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.access.merges.store import read_other_ids
from tidings.gateway.sending.schedules.due import first_after
from tidings.gateway.sending.schedules.occurrences import Occurrence, Recurrence, start_in_utc
from tidings.gateway.sending.schedules.rule import parse_rule
from tidings.kit.audit.entries import AuditedAction
from tidings.kit.audit.store import record as record_audit
from tidings.kit.audit.store import record_all
from tidings.kit.ids import new_id, now, spellings_of, uuid_of
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.parameters import NamedStatement
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal

MAX_SCHEDULES = 10_000
BY_REQUEST = "It was paused by request"


@dataclass(frozen=True, slots=True)
class StoredSchedule:
    """A recurring notification as stored, with its recipient and the data to calculate its send times.

    `planned` is the next occurrence; None if the schedule is paused or has ended. `began_at` is its start in
    UTC, which builds before 1.0 did not always store. `senders` are the sender identities to which the API
    key that created it is limited.
    """

    schedule: Schedule
    owner: str
    user_id: str
    zone: str
    planned: Occurrence | None
    began_at: datetime | None
    senders: Sequence[str] = ()

    @property
    def id(self) -> UUID:
        return self.schedule.id

    @property
    def recurrence(self) -> Recurrence:
        """The occurrences of its rule."""
        start = self.schedule.start_at_local
        began_at = self.began_at or start_in_utc(start, ZoneInfo(self.zone))
        return Recurrence(parse_rule(self.schedule.rrule), start, began_at=began_at)


@dataclass(frozen=True, slots=True)
class Duplicate:
    """The stored schedule that a new one would repeat."""

    id: UUID
    status: ScheduleStatus


class ScheduleStore(SqlStore):
    """Schedules by owner. If `owner` is None, methods include the schedules of all owners."""

    async def add(
        self, caller: Principal, new: NewSchedule, zone: str, first: Occurrence
    ) -> StoredSchedule | Duplicate | None:
        """Store a new schedule, unless the caller has the same one; None if they have reached the limit."""
        began_at = start_in_utc(new.start_at_local, ZoneInfo(zone))
        notification = msgspec.to_builtins(given(new.notification))
        key_order = key_order_of(new.notification.variables, with_names=True)
        async with self._database.transaction() as connection:
            if duplicate := await _find_duplicate(connection, caller, new, first):
                return duplicate
            bound = _INSERT.bind(
                id=new_id(),
                owner=caller.owner,
                sandbox=caller.sandbox,
                name=new.name,
                rrule=new.rrule,
                start_at_local=new.start_at_local,
                time_zone=new.time_zone,
                notification=notification,
                zone=zone,
                next_local=first.wall,
                next_at=first.at,
                created_at=now(),
                max_schedules=MAX_SCHEDULES,
                began_at=began_at,
                key_order=key_order,
            )
            row = await connection.fetchrow(*bound)
            if row is None:
                return None
            detail = {"name": new.name, "rrule": new.rrule}
            await record_audit(connection, caller.owner, "schedule.created", str(row["id"]), detail)
        return _schedule_from_row(row)

    async def page(
        self,
        owner: str | None,
        *,
        status: ScheduleStatus | None,
        template_id: str | None,
        before: UUID | None,
        limit: int,
        user_id: str | None = None,
    ) -> list[StoredSchedule]:
        """A page of schedules, newest first, starting after `before`."""
        values = (owner, status, before, limit, template_id)
        if user_id is None:
            rows = await self._database.fetch(_PAGE, *values)
        else:
            rows = await self._database.fetch(_PAGE_OF_USER, *values, await self._read_user_names(user_id))
        return [_schedule_from_row(row) for row in rows]

    async def of_user(self, user_id: UUID, *, only_tests: bool) -> list[StoredSchedule]:
        """The schedules of all owners for one recipient, oldest first."""
        rows = await self._database.fetch(
            _READ_OF_USER, await self._read_user_names(str(user_id)), only_tests
        )
        return [_schedule_from_row(row) for row in rows]

    async def _read_user_names(self, user_id: str) -> list[str]:
        """All forms of a user's id that a schedule may have, including the ids of merged users."""
        user_ids = map(uuid_of, [user_id, *await read_other_ids(self._database, user_id)])
        return list({name for one in user_ids if one for name in spellings_of(one)})

    async def find(self, schedule_id: UUID, owner: str | None) -> StoredSchedule | None:
        """A schedule, if it exists."""
        row = await self._database.fetchrow(_READ, schedule_id, owner)
        return None if row is None else _schedule_from_row(row)

    async def pause(self, schedule_id: UUID, *, actor: str) -> bool:
        """Pause a schedule; returns whether it was active."""
        async with self._database.transaction() as connection:
            return await _pause_matching(connection, "id = $1", schedule_id, BY_REQUEST, actor) > 0

    async def resume(self, schedule_id: UUID, zone: str, first: Occurrence, *, actor: str) -> bool:
        """Continue a schedule with its `first` occurrence from now on; returns whether it was paused."""
        async with self._database.transaction() as connection:
            row = await connection.fetchrow(_RESUME, schedule_id, zone, *first, now())
            if row is not None:
                await record_audit(connection, actor, "schedule.resumed", str(schedule_id))
        return row is not None

    async def end(self, schedule_id: UUID, *, actor: str) -> None:
        """End a schedule permanently. Ending it twice is not an error."""
        async with self._database.transaction() as connection:
            rows = await connection.fetch(_END + "and id = $2" + _ENDED, now(), schedule_id)
            await _audit_ended_schedules(connection, rows, actor)


async def _find_duplicate(
    connection: Connection, caller: Principal, new: NewSchedule, first: Occurrence
) -> Duplicate | None:
    """An active or paused schedule with the name, the rule and the notification of `new`, and its next time.

    Other new schedules for the recipient wait until the transaction of `connection` ends.
    """
    user_id = new.notification.user_id
    notification = msgspec.to_builtins(given(new.notification))
    await connection.execute(_LOCK_RECIPIENT, user_id)
    rows = await connection.fetch(
        _SIMILAR, owner_filter_for(caller), caller.sandbox, user_id, notification, new.name, new.rrule
    )
    # The stored next time will not do: a paused schedule has none, and that of a due one has passed.
    just_before = first.at - timedelta(seconds=1)
    for stored in map(_schedule_from_row, rows):
        following = first_after(stored.recurrence, ZoneInfo(stored.zone), just_before)
        if following is not None and following.at == first.at:
            return Duplicate(stored.id, stored.schedule.status)
    return None


async def pause_overdue(connection: Connection, because: str, *, actor: str) -> None:
    """Pause all schedules whose next occurrence has passed, in the transaction of `connection`."""
    await _pause_matching(connection, "next_at <= $1", now(), because, actor)


async def _pause_matching(
    connection: Connection, condition: str, value: object, because: str, actor: str
) -> int:
    rows = await connection.fetch(_PAUSE.format(condition), value, because, now())
    detail = {"because": because}
    actions = [AuditedAction(action="schedule.paused", subject=str(row["id"]), detail=detail) for row in rows]
    await record_all(connection, actor, actions)
    return len(rows)


async def end_for_erased(connection: Connection, names: Sequence[str], *, actor: str) -> None:
    """End the schedules of an erased user and delete their content, in the transaction of `connection`.

    `names` are all that notifications may have as the person's `user_id`.
    """
    await connection.execute(_LOCK_OF_USER, list(names))
    rows = await connection.fetch(_END + _OF_USER + _ENDED, now(), list(names))
    await connection.execute(_FORGET + _OF_USER, now(), list(names))
    await _audit_ended_schedules(connection, rows, actor)


async def end_for_owner(connection: Connection, owner: str, *, actor: str) -> None:
    """End all schedules of an API key, in the transaction of `connection`."""
    await connection.execute(_LOCK_OF_OWNER, owner)
    rows = await connection.fetch(_END + "and owner = $2" + _ENDED, now(), owner)
    await _audit_ended_schedules(connection, rows, actor)


async def _audit_ended_schedules(connection: Connection, rows: Sequence[asyncpg.Record], actor: str) -> None:
    actions = [
        AuditedAction(action="schedule.ended", subject=str(row["id"]), detail={"name": row["name"]})
        for row in rows
    ]
    await record_all(connection, actor, actions)


def ordered_fields(row: asyncpg.Record) -> dict[str, Any]:
    """Convert a schedule's row to a dict, and restore the order of its variables from `key_order`."""
    fields: dict[str, Any] = dict(row)
    if key_order := fields.pop("key_order"):
        fields["notification"]["variables"] = in_order(fields["notification"]["variables"], key_order)
    return fields


def _schedule_from_row(row: asyncpg.Record) -> StoredSchedule:
    fields = ordered_fields(row)
    zone, next_local, next_at, began_at = (fields.pop(name) for name in _PLANNED)
    fields["next_at"] = [] if next_at is None else [next_at]
    planned = None if next_at is None else Occurrence(next_local, next_at)
    user_id = str(fields["notification"]["user_id"])
    schedule = msgspec.convert(fields, Schedule)
    return StoredSchedule(schedule, row["owner"], user_id, zone, planned, began_at, row["senders"])


_PLANNED = ("zone", "next_local", "next_at", "began_at")
_SHOWN = """
id, name, rrule, start_at_local, time_zone, notification, status, paused_because, zone, next_local, next_at,
began_at, made, skipped, last_problem, sandbox, created_at, updated_at, senders_of(owner) as senders,
key_order, owner
"""
_INSERT = NamedStatement(f"""
insert into schedules
    (id, owner, sandbox, name, rrule, start_at_local, time_zone, notification, zone,
     next_local, next_at, due_at, status, created_at, updated_at, began_at, key_order)
select $id, $owner, $sandbox, $name, $rrule, $start_at_local, $time_zone, $notification, $zone,
     $next_local, $next_at, $next_at, 'active', $created_at, $created_at, $began_at, $key_order
where (select count(*) from schedules where owner = $owner and status <> 'ended') < $max_schedules
returning {_SHOWN}
""")
_PAGE_FILTER = f"""
where ($1::text is null or owner = $1) and ($2::text is null or status = $2) and ($3::uuid is null or id < $3)
  and ($5::text is null or coalesce(notification ->> 'template_id', '{INLINE_ID}') = $5)
"""
_PAGE = f"select {_SHOWN} from schedules {_PAGE_FILTER} order by id desc limit $4"
# With `offset`, PostgreSQL does not read all schedules in their order to find the user's.
_PAGE_OF_USER = f"""
select {_SHOWN}
from unnest($6::text[]) as spelling,
    lateral (select * from schedules where notification ->> 'user_id' = spelling offset 0) as own
{_PAGE_FILTER} order by id desc limit $4
"""
_READ = f"select {_SHOWN} from schedules where id = $1 and ($2::text is null or owner = $2)"
_LOCK_RECIPIENT = "select pg_advisory_xact_lock(hashtext(current_schema || '.schedules'), hashtext($1))"
_SIMILAR = f"""
select {_SHOWN} from schedules
where notification ->> 'user_id' = $3 and ($1::text is null or owner = $1) and sandbox = $2
    and notification - 'confidential' = $4::jsonb - 'confidential'
    and name is not distinct from $5 and rrule = $6 and status <> 'ended'
order by id
"""
_READ_OF_USER = f"""
select {_SHOWN} from schedules
where notification ->> 'user_id' = any($1::text[]) and (sandbox or not $2) order by id
"""
_PAUSE = """
update schedules
set status = 'paused', paused_because = $2, next_local = null, next_at = null, due_at = null, updated_at = $3
where {} and status = 'active' returning id
"""
_RESUME = """
update schedules
set status = 'active', paused_because = null, zone = $2, next_local = $3, next_at = $4, due_at = $4,
    refusals = 0, updated_at = $5
where id = $1 and status = 'paused' returning id
"""
_END = """
update schedules
set status = 'ended', paused_because = null, next_local = null, next_at = null, due_at = null, updated_at = $1
where status <> 'ended'
"""
_ENDED = " returning id, name"
# The same order as for due schedules, so that the two cannot deadlock.
_LOCK_OF_USER = """
select from schedules where notification ->> 'user_id' = any($1::text[]) order by id for update
"""
_LOCK_OF_OWNER = "select from schedules where owner = $1 and status <> 'ended' order by id for update"
_OF_USER = "and notification ->> 'user_id' = any($2::text[])"
_FORGOTTEN = """(notification - 'content') || '{"variables": {}, "metadata": {}, "email": null}'"""
# Only once: erasures are repeated for days, and an ended schedule is kept for a time after its last change.
_FORGET = f"""
update schedules
set name = null, notification = {_FORGOTTEN}, key_order = null, last_problem = null, updated_at = $1
where (name is not null or last_problem is not null or notification <> {_FORGOTTEN})
"""
