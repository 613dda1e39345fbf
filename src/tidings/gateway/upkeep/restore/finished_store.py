"""SQL that ends the work in a restored database that the old database shows as finished or stopped.

Repeating it changes nothing.
"""

from typing import Final
from uuid import UUID

import asyncpg

from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.decoding import known
from tidings.contracts.messages import StatusEvent
from tidings.gateway.notifications.states import SETTLED, WAITING, NotificationStates, lock
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.sending.broadcasts.states import FINISHED, IS_ONGOING, REOPEN, STOP, BroadcastStates
from tidings.gateway.sending.schedules.store import ScheduleStore
from tidings.gateway.upkeep.restore.store import PAGE, open_recorder
from tidings.kit.audit.store import ACTOR
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Database
from tidings.kit.postgres.reader import DatabaseReader

BECAUSE: Final = "A backup was restored, and the old database shows that it had ended"


async def finish_notifications(old: DatabaseReader, database: Database) -> int:
    """Give waiting notifications the outcomes that they have in the old database; returns how many."""
    states = NotificationStates(database, await open_recorder(database))
    count = 0
    last = UUID(int=0)
    while waiting := await database.fetch(_WAITING, last, WAITING, PAGE):
        last = waiting[-1]["id"]
        of_broadcasts = [row["id"] for row in waiting if row["broadcast_id"]]
        rows = await old.fetch(_FINISHED, *span_of(row["id"] for row in waiting), SETTLED, of_broadcasts)
        async with states.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            if rows:
                await lock(connection, [row["id"] for row in rows])
                await states.finish(connection, [_build_final_event(row) for row in rows])
        count += len(rows)
    return count


async def mark_replayed(old: DatabaseReader, database: Database) -> int:
    """Mark the dead letters whose replay or repeat has finished in the old database; returns how many."""
    return await old.copy(_FINISHED_REPLAYS, database, _MARK_REPLAYED)


async def stop_broadcasts(old: DatabaseReader, database: Database) -> int:
    """Stop the broadcasts that have finished or were stopped in the old database; returns how many.

    A broadcast that was retried after the backup is stopped too, because its failures are outdated. Another
    retry or a replay would send them twice.
    """
    states = BroadcastStates(database, await open_recorder(database))
    [(entry_ids, subjects)] = await old.fetch(_RETRIES)
    sendable = await database.fetch(_SENDABLE, entry_ids, subjects)
    ended = await old.fetch(_ENDED_BROADCASTS, [row["id"] for row in sendable])
    async with database.transaction() as connection:
        for (broadcast_id,) in ended:
            await states.apply(connection, REOPEN, broadcast_id)  # a finished one cannot be stopped
            await states.apply(connection, STOP, broadcast_id, actor=ACTOR, because=BECAUSE)
    return len(ended)


async def halt_schedules(old: DatabaseReader, database: Database) -> int:
    """End or pause schedules as in the old database, unless they were resumed later; returns how many."""
    store = ScheduleStore(database)
    count = 0
    last = UUID(int=0)
    while rows := await old.fetch(_HALTED_SCHEDULES, last, PAGE):
        last = rows[-1]["id"]
        for schedule_id, status in await database.fetch(_TO_HALT, *zip(*rows, strict=True)):
            halt = store.end if status == "ended" else store.pause
            await halt(schedule_id, actor=ACTOR)
            count += 1
    return count


async def count_lost(old: DatabaseReader, database: Database) -> tuple[int, int]:
    """How many notifications only the old database has, and how many of them had not finished there."""
    lost = 0
    unfinished = 0
    before = UUID("f" * 32)
    while rows := await old.fetch(_NEWEST, before, PAGE):
        before = rows[-1]["id"]
        kept = {row["id"] for row in await database.fetch(_KEPT, *span_of(row["id"] for row in rows))}
        missing = [row["status"] for row in rows if row["id"] not in kept]
        if not missing:
            break
        lost += len(missing)
        unfinished += sum(status in WAITING for status in missing)
    return lost, unfinished


def _build_final_event(row: asyncpg.Record) -> StatusEvent:
    return StatusEvent(
        notification_id=row["id"],
        status=Status(row["status"]),
        reason=known(row["reason"], Reason),
        at=row["updated_at"],
        queued_at=row["queued_at"],
        provider=row["provider"],
        detail=BECAUSE,
    )


_WAITING = """
select id, broadcast_id from notifications where id > $1 and status = any($2::text[]) order by id limit $3
"""
# Three kinds must still be sent: messages in an inbox, which were lost with the old database; events whose
# digest was not sent; and notifications that left their broadcast when it was paused, to be created again.
_FINISHED = f"""
select id, status, reason, updated_at, queued_at, provider from gateway.notifications n
where id = any($1::uuid[]) and id between $2 and $3 and status = any($4::text[])
    and not (channel = '{Channel.INBOX}' and status in ('{Status.SENT}', '{Status.DELIVERED}'))
    and not exists (
        select from gateway.notifications digest where digest.id = n.digest_id and (
            digest.status <> all($4::text[])
            or digest.channel = '{Channel.INBOX}' and digest.status in ('{Status.SENT}', '{Status.DELIVERED}')
        )
    )
    and not (broadcast_id is null and id = any($5::uuid[]))
"""
# A replay that still waited, failed again or reached an inbox was lost with the old database, so its dead
# letter is still needed, unless that replay was replayed in turn. The old dead letters may be discarded.
_FINISHED_REPLAYS = f"""
with recursive replays as (
    select id, replay_of from gateway.notifications
    where replay_of is not null
        and status not in ('{"', '".join([*WAITING, Status.FAILED, Status.DEAD_LETTERED])}')
        and not (channel = '{Channel.INBOX}' and status in ('{Status.SENT}', '{Status.DELIVERED}'))
    union
    select n.id, n.replay_of from replays join gateway.notifications n on n.id = replays.replay_of
    where n.replay_of is not null
)
select replay_of as notification_id, array_agg(id order by id) as replayed_as from replays group by 1
"""
_MARK_REPLAYED = """
update dead_letters d
set replayed_as = copied.replayed_as, revision = d.revision + 1,
    secrets_until = case when d.secrets_until is not null then now() end
from jsonb_to_recordset($1) as copied (notification_id uuid, replayed_as uuid[])
where d.notification_id = copied.notification_id and d.replayed_as = '{}'
"""
_RETRIES = (
    "select array_agg(id), array_agg(subject) from gateway.audit_log where action = 'broadcast.retried'"
)
_SENDABLE = f"""
select id from broadcasts where {IS_ONGOING} or status = '{FINISHED}' and id::text in (
    select subject from unnest($1::uuid[], $2::text[]) as retry (entry_id, subject)
    where not exists (select from audit_log where id = retry.entry_id)
)
"""
_ENDED_BROADCASTS = f"select id from gateway.broadcasts where id = any($1::uuid[]) and not {IS_ONGOING}"
_HALTED_SCHEDULES = """
select id, status, updated_at from gateway.schedules where id > $1 and status <> 'active' order by id limit $2
"""
_TO_HALT = """
select id, halted.status
from unnest($1::uuid[], $2::text[], $3::timestamptz[]) as halted (id, status, at) join schedules using (id)
where schedules.status not in ('ended', halted.status) and (halted.status = 'ended' or not exists (
    select from audit_log where action = 'schedule.resumed' and subject = halted.id::text and at > halted.at
))
"""
_NEWEST = "select id, status from gateway.notifications where id < $1 order by id desc limit $2"
_KEPT = "select id from notifications where id = any($1::uuid[]) and id between $2 and $3"
