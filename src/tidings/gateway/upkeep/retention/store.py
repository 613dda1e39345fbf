"""SQL that deletes old rows individually if a whole partition cannot be dropped."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from uuid import UUID

from tidings.gateway.notifications.states import SETTLED
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.upkeep.retention.partitions import Partition
from tidings.kit.database import Connection, Database
from tidings.kit.ids import first_id_at

BATCH_TIMEOUT = 30.0


@dataclass(frozen=True, slots=True)
class Removal:
    """A batch's number of deleted rows, and the id after which to continue (None: finished)."""

    count: int
    after: UUID | None


class RetentionStore:
    """SQL that deletes old data."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def remove_settled(
        self, partition: Partition, *, older_than: datetime, after: UUID, limit: int
    ) -> Removal:
        """Delete the next finished notifications of a partition that have not changed since then."""
        statement = _TAKE.format(table=f"notifications_{partition.suffix}")
        async with self._database.transaction(limit=BATCH_TIMEOUT) as connection:
            end = first_id_at(older_than)
            rows = await connection.fetch(statement, after, end, SETTLED, older_than, limit)
            ids = [row["id"] for row in rows]
            if ids:
                await _delete(connection, ids)
        return Removal(len(ids), ids[-1] if len(ids) == limit else None)

    async def remove_attachments(self, older_than: datetime, *, limit: int) -> int:
        """Delete files of deleted notifications, unless a dead letter may still need them."""
        return await self._remove(_ATTACHMENTS, first_id_at(older_than), limit)

    async def remove_dead_letters(self, older_than: datetime, *, limit: int) -> int:
        """Delete dead letters that were recorded before a time."""
        return await self._remove(_DEAD_LETTERS, first_id_at(older_than), limit)

    async def remove_replay_jobs(self, older_than: datetime, *, limit: int) -> int:
        """Delete replay jobs that ended before a time."""
        return await self._remove(_REPLAY_JOBS, older_than, limit)

    async def remove_past_removals(self, older_than: datetime, *, limit: int) -> int:
        """Delete removals from topics that are older than a time, and than every notification."""
        return await self._remove(_PAST_REMOVALS, first_id_at(older_than), limit)

    async def remove_schedules(self, older_than: datetime, *, limit: int) -> int:
        """Delete schedules that ended before a time."""
        return await self._remove(_SCHEDULES, older_than, limit)

    async def remove_recipients(self, older_than: datetime, *, limit: int) -> int:
        """Delete the recipients of broadcasts that ended before a time."""
        return await self._remove(_RECIPIENTS, older_than, limit)

    async def remove_broadcasts(self, older_than: datetime, *, limit: int) -> int:
        """Delete broadcasts that ended before a time and have no more recipients."""
        return await self._remove(_BROADCASTS, older_than, limit)

    async def remove_shared_parts(self, older_than: datetime, *, limit: int) -> int:
        """Delete what notifications of that age shared, once all of them are deleted or redacted."""
        return await self._remove(_SHARED_PARTS, first_id_at(older_than), limit)

    async def _remove(self, statement: str, older_than: UUID | datetime, limit: int) -> int:
        async with self._database.transaction(limit=BATCH_TIMEOUT) as connection:
            return len(await connection.fetch(statement, older_than, limit))


async def _delete(connection: Connection, ids: Sequence[UUID]) -> None:
    span = span_of(ids)
    await connection.execute(_DELETE_EVENTS, *span)
    await connection.execute(_DELETE, *span)


_TAKE = """
select id from {table}
where id > $1 and id < $2 and status = any($3::text[]) and updated_at < $4 and dispatch_at is null
order by id limit $5 for update skip locked
"""
_DELETE_EVENTS = """
delete from events where notification_id = any($1::uuid[]) and notification_id between $2 and $3
"""
_DELETE = "delete from notifications where id = any($1::uuid[]) and id between $2 and $3"
_ATTACHMENTS = """
delete from attachments where id = any(array(
    select id from attachments a
    where notification_id < $1
        and not exists (select from notifications n where n.id = a.notification_id and n.id < $1)
        and not exists (select from dead_letters d where d.notification_id = a.notification_id)
        and not exists (
            select from attachment_uses u join notifications n on n.id = u.notification_id and n.id < $1
            where u.attachment_id = a.id
        )
        and not exists (
            select from attachment_uses u join dead_letters d using (notification_id)
            where u.attachment_id = a.id
        )
    limit $2 for update skip locked
))
returning 1
"""
_DEAD_LETTERS = """
delete from dead_letters where id = any(array(
    select id from dead_letters where id < $1 order by id limit $2 for update skip locked
))
returning 1
"""
_REPLAY_JOBS = """
delete from replay_jobs where id = any(array(
    select id from replay_jobs where finished_at < $1 limit $2 for update skip locked
))
returning 1
"""
_PAST_REMOVALS = """
delete from past_removals where ctid = any(array(
    select ctid from past_removals
    where removal_id < least($1, (select id from notifications order by id limit 1))
    limit $2 for update skip locked
))
returning 1
"""
# An ended schedule only changes once more, if its recipient is erased.
_SCHEDULES = """
delete from schedules where id = any(array(
    select id from schedules where status = 'ended' and updated_at < $1 limit $2 for update skip locked
))
returning 1
"""
_RECIPIENTS = """
delete from broadcast_recipients where ctid = any(array(
    select r.ctid from broadcasts b join broadcast_recipients r on r.broadcast_id = b.id
    where b.finished_at < $1 limit $2 for update of r skip locked
))
returning 1
"""
# A part only gets notifications in the transaction that creates it, so an unused one stays unused.
_SHARED_PARTS = """
delete from shared_parts where id = any(array(
    select id from shared_parts p
    where last_id < $1 and (
        select true from notifications n where n.id between p.first_id and p.last_id and n.shared_part = p.id
        order by n.id limit 1
    ) is null
    limit $2 for update skip locked
))
returning 1
"""
_BROADCASTS = """
delete from broadcasts where id = any(array(
    select id from broadcasts b
    where finished_at < $1 and not exists (select from broadcast_recipients r where r.broadcast_id = b.id)
    limit $2 for update skip locked
))
returning 1
"""
