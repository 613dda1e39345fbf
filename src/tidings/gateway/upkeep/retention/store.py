"""SQL that deletes old rows individually."""

from datetime import datetime
from uuid import UUID

from tidings.gateway.notifications.states import SETTLED
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.upkeep.retention.partitions import Partition
from tidings.kit.ids import first_id_at
from tidings.kit.postgres.stores import SqlStore

BATCH_TIMEOUT = 30.0


class RetentionStore(SqlStore):
    """SQL that deletes old data."""

    async def remove_settled(
        self, partition: Partition, *, older_than: datetime, after: UUID, limit: int
    ) -> list[UUID]:
        """Delete up to `limit` finished notifications of a partition, with their events; returns their ids.

        It only deletes those with ids above `after` that have not changed since `older_than`.
        """
        statement = _TAKE.format(table=f"notifications_{partition.suffix}")
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            end = first_id_at(older_than)
            rows = await connection.fetch(statement, after, end, SETTLED, older_than, limit)
            ids = [row["id"] for row in rows]
            if ids:
                span = span_of(ids)
                await connection.execute(_DELETE_EVENTS, *span)
                await connection.execute(_DELETE, *span)
        return ids

    async def remove(self, table: str, older_than: datetime, *, limit: int) -> int:
        """Delete up to `limit` rows that were recorded or ended before `older_than`; returns how many."""
        bound = first_id_at(older_than) if table in _BY_ID else older_than
        key = "ctid" if table in _WITHOUT_ID else "id"
        statement = _REMOVE.format(table=table, key=key, chosen=_BY_ID.get(table) or _BY_TIME[table])
        async with self._database.transaction(timeout=BATCH_TIMEOUT) as connection:
            return len(await connection.fetch(statement, bound, limit))


_TAKE = """
select id from {table}
where id > $1 and id < $2 and status = any($3::text[]) and updated_at < $4 and dispatch_at is null
order by id limit $5 for update skip locked
"""
_DELETE_EVENTS = """
delete from events where notification_id = any($1::uuid[]) and notification_id between $2 and $3
"""
_DELETE = "delete from notifications where id = any($1::uuid[]) and id between $2 and $3"
_REMOVE = "delete from {table} where {key} = any(array({chosen})) returning 1"
_WITHOUT_ID = {"past_removals", "broadcast_recipients", "cancelled_keys"}

# The files of deleted notifications stay while a dead letter may still need them.
# The files of a broadcast have its id in place of that of a notification.
_ATTACHMENTS = """
select id from attachments a
where notification_id < $1
    and not exists (select from notifications n where n.id = a.notification_id and n.id < $1)
    and not exists (select from dead_letters d where d.notification_id = a.notification_id)
    and not exists (select from broadcasts b where b.id = a.notification_id)
    and not exists (
        select from attachment_uses u join notifications n on n.id = u.notification_id
        where u.attachment_id = a.id
    )
    and not exists (
        select from attachment_uses u join dead_letters d using (notification_id)
        where u.attachment_id = a.id
    )
limit $2 for update skip locked
"""
_DEAD_LETTERS = """
select id from dead_letters where id < $1 order by id limit $2 for update skip locked
"""
_REPLAY_JOBS = """
select id from replay_jobs where finished_at < $1 limit $2 for update skip locked
"""
# A removal from a topic stays until it is older than every notification.
_PAST_REMOVALS = """
select ctid from past_removals
where removal_id < least($1, (select id from notifications order by id limit 1))
limit $2 for update skip locked
"""
# An ended schedule only changes once more, if its recipient is erased.
_SCHEDULES = """
select id from schedules where status = 'ended' and updated_at < $1 limit $2 for update skip locked
"""
_RECIPIENTS = """
select r.ctid from broadcasts b join broadcast_recipients r on r.broadcast_id = b.id
where b.finished_at < $1
limit $2 for update of r skip locked
"""
# A part is unused once all its notifications are deleted or redacted.
# It only gets notifications in the transaction that creates it, so an unused one stays unused.
_SHARED_PARTS = """
select id from shared_parts p
where last_id < $1 and (
    select true from notifications n where n.id between p.first_id and p.last_id and n.shared_part = p.id
    order by n.id limit 1
) is null
limit $2 for update skip locked
"""
_BROADCASTS = """
select id from broadcasts b
where finished_at < $1 and not exists (select from broadcast_recipients r where r.broadcast_id = b.id)
limit $2 for update skip locked
"""
_CANCELLED_KEYS = """
select ctid from cancelled_keys where cancelled_at < $1 limit $2 for update skip locked
"""
_BY_ID = {
    "attachments": _ATTACHMENTS,
    "dead_letters": _DEAD_LETTERS,
    "past_removals": _PAST_REMOVALS,
    "shared_parts": _SHARED_PARTS,
}
_BY_TIME = {
    "replay_jobs": _REPLAY_JOBS,
    "schedules": _SCHEDULES,
    "broadcast_recipients": _RECIPIENTS,
    "broadcasts": _BROADCASTS,
    "cancelled_keys": _CANCELLED_KEYS,
}
