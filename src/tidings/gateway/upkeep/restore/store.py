"""SQL that holds back the work in a restored database, which may have been done or stopped since."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

from tidings.contracts.broadcasts import Broadcast, BroadcastStatus
from tidings.contracts.cancels import MAX_CANCELS
from tidings.contracts.schedules import Schedule, ScheduleStatus
from tidings.gateway.history.events.store import EventStore
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.dispatch.overdue_store import WITH_BROKER
from tidings.gateway.notifications.dispatch.store import DispatchStore
from tidings.gateway.notifications.states import WAITING, NotificationStates, mark_queued
from tidings.gateway.sending.broadcasts.states import BroadcastStates
from tidings.gateway.sending.broadcasts.store import BroadcastStore
from tidings.gateway.sending.cancel.store import CancelStore, CancelTerms
from tidings.gateway.sending.dead_letters.replays.store import ReplayStore
from tidings.gateway.sending.schedules.store import ScheduleStore, StoredSchedule, pause_overdue
from tidings.kit.audit.store import ACTOR, record
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import now
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.reader import DatabaseReader

BECAUSE: Final = "A backup was restored. Check what was sent or stopped after the backup before you resume it"
CANCELLING: Final = CancelTerms(
    "A backup was restored, and the broadcast was paused or stopped. If it continues, it creates another "
    "notification",
    only_tests=False,
    replaceable=True,
)
PAGE: Final = 1_000
STEPS_AT_ONCE: Final = 5_000


@dataclass(frozen=True, slots=True)
class HeldWork:
    """The broadcasts and schedules that stay paused after a restore, until an operator decides.

    `broadcasts` include those that were paused before the backup, because they may have been resumed since.
    `overdue` counts single scheduled notifications whose time has passed; these cannot be paused.
    `cancelled_replays` are replay jobs. They cannot be paused either, but their dead letters stay.
    """

    broadcasts: list[Broadcast]
    schedules: list[Schedule]
    overdue: int
    cancelled_replays: list[UUID]
    gateway_runs: bool
    newest_accepted_at: datetime | None


async def hold_work(database: Database) -> HeldWork:
    """Pause ongoing broadcasts and overdue schedules, and cancel replay jobs. Repeating this is harmless."""
    replays = [row["id"] for row in await database.fetch(_RUNNING_REPLAYS)]
    for job_id in replays:
        await ReplayStore(database).cancel(job_id, actor=ACTOR)
    recorder = await open_recorder(database)
    async with database.transaction() as connection:
        await BroadcastStates(database, recorder).pause_all(connection, BECAUSE, actor=ACTOR)
        await pause_overdue(connection, BECAUSE, actor=ACTOR)
        gateway_runs = await connection.fetchval(_GATEWAY_RUNS)
    # Workers may be sending them if a gateway runs. It cancels them itself, through the delivery ledger.
    if not gateway_runs:
        await _cancel_unsent(database, recorder)
        # Backlogs were probably sent after the backup. Like queues, they wait for `tidings requeue`.
        while ids := [row["id"] for row in await database.fetch(_ACCEPTED, PAGE)]:
            await mark_queued(database, ids, at=[now()] * len(ids))
    await database.execute(_WAIT_FOR_REQUEUE)
    await leave_out_restored_steps(database)
    async with database.connection() as connection:
        overdue = await connection.fetchval(_OVERDUE)
        newest = await connection.fetchval(_NEWEST)
    paused = await _read_all_pages(
        ScheduleStore(database).page, status=ScheduleStatus.PAUSED, template_id=None
    )
    return HeldWork(
        broadcasts=await _read_all_pages(BroadcastStore(database).page, status=BroadcastStatus.PAUSED),
        schedules=[one.schedule for one in paused if one.schedule.paused_because == BECAUSE],
        overdue=overdue,
        cancelled_replays=replays,
        gateway_runs=gateway_runs,
        newest_accepted_at=newest,
    )


async def open_recorder(database: Database) -> CallbackRecorder:
    """A recorder of callbacks for a command. A gateway sends them when it runs."""
    subscriptions = Subscriptions(EndpointStore(database))
    await subscriptions.refresh()
    return CallbackRecorder(subscriptions, lambda: None)


async def requeue_all(database: Database) -> int:
    """Make all notifications due again that the broker should have; returns how many."""
    store = DispatchStore(database)
    count = 0
    last = UUID(int=0)
    while ids := await store.requeue(after=last, limit=STEPS_AT_ONCE):
        count += len(ids)
        last = max(ids)
    return count


async def release_held(database: Database) -> int:
    """Requeue if `hold_work` has left notifications waiting for that; returns how many were requeued."""
    return await requeue_all(database) if await database.fetchval(_WAITS_FOR_REQUEUE) else 0


async def record_restore(database: Database, backup_time: datetime | None) -> None:
    """Add the restore to the audit log. The time of a snapshot is unknown."""
    detail = {"backup_time": backup_time} if backup_time else {}
    async with database.transaction() as connection:
        await record(connection, ACTOR, "backup.restored", "database", detail)


async def record_copy(database: Database, counts: Mapping[str, int], unreadable: Sequence[str]) -> None:
    """Add to the audit log what was copied from the old database, and what could not be read."""
    detail = {"copied": dict(counts), "unreadable": unreadable}
    async with database.transaction() as connection:
        await record(connection, ACTOR, "old_database.copied", "database", detail)


async def was_held(old: DatabaseReader, database: Database) -> bool:
    """Whether this restore is in the audit log already. Earlier restores are in the old database too."""
    last = await database.fetchval(_LAST_RESTORE)
    return last is not None and not await old.fetch("select from gateway.audit_log where id = $1", last)


async def has_gateway(reader: DatabaseReader) -> bool:
    """Whether a gateway is connected to a database."""
    [(is_connected,)] = await reader.fetch(_GATEWAY_RUNS)
    return bool(is_connected)


async def leave_out_restored_steps(database: Database) -> None:
    """Hide the status events in a backup from another server from the API's event streams.

    Streams read events by transaction number. The restored events would look new, and be repeated, when this
    server reaches their numbers.
    """
    steps = EventStore(database)
    while await steps.leave_out_restored(limit=STEPS_AT_ONCE):
        pass


async def _cancel_unsent(database: Database, recorder: CallbackRecorder) -> None:
    """Cancel the unsent notifications of paused and stopped broadcasts after a database restore.

    Otherwise a starting gateway would publish them, although they may have been sent since the backup.
    """
    ids = [row["id"] for row in await database.fetch(_UNSENT, WAITING)]
    store = CancelStore(database, NotificationStates(database, recorder))
    for some in in_chunks(ids, MAX_CANCELS):
        await store.cancel(some, set(some), CANCELLING)


async def _read_all_pages[Work: (Broadcast, StoredSchedule)](
    read_page: Callable[..., Awaitable[list[Work]]], **filters: object
) -> list[Work]:
    found: list[Work] = []
    while page := await read_page(None, before=found[-1].id if found else None, limit=PAGE, **filters):
        found += page
    return found


_GATEWAY_RUNS = """
select exists (
    select from pg_stat_activity
    where datname = current_database() and application_name = 'tidings-gateway' and pid <> pg_backend_pid()
)
"""
_RUNNING_REPLAYS = "select id from replay_jobs where state = 'running' order by id"
_UNSENT = """
select id from notifications
where broadcast_id = any(array(
    select id from broadcasts where status in ('paused', 'stopped') and finished_at is null
)) and status = any($1::text[])
order by id
"""
_ACCEPTED = "select id from notifications where status = 'accepted' and dispatch_at is not null limit $1"
# Otherwise a gateway would requeue them before the operator has repeated the opt-outs and erasures.
_WAIT_FOR_REQUEUE = f"""
update notifications set expected_at = 'infinity'
where id = any(array(select id from notifications where {WITH_BROKER} order by id for update))
"""
_WAITS_FOR_REQUEUE = (
    f"select exists (select from notifications where {WITH_BROKER} and expected_at = 'infinity')"
)
_LAST_RESTORE = "select id from audit_log where action = 'backup.restored' order by id desc limit 1"
_OVERDUE = "select count(*) from notifications where status = 'scheduled' and dispatch_at <= now()"
_NEWEST = "select accepted_at from notifications order by id desc limit 1"
