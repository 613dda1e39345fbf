"""The states of a broadcast: which can follow which, and the only SQL that sets them.

A transition writes the state, its audit entry and its callback in one transaction.
"""

from dataclasses import KW_ONLY, dataclass
from typing import Final
from uuid import UUID

import msgspec
import structlog
from prometheus_client import Counter

from tidings.contracts.base import given
from tidings.contracts.broadcasts import BroadcastStatus
from tidings.contracts.callbacks import BroadcastNews
from tidings.contracts.key_order import with_key_order
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.storage.attachments import use_broadcast_files
from tidings.gateway.sending.broadcasts.draft_store import attach_draft
from tidings.gateway.sending.broadcasts.store import (
    BY_ID,
    SHOWN,
    BroadcastStore,
    PlannedBroadcast,
    StoredBroadcast,
    read_broadcasts,
    refuse_duplicate,
)
from tidings.kit.audit.store import record as record_audit
from tidings.kit.errors import Conflict
from tidings.kit.ids import new_id, now
from tidings.kit.jobs import Wakeup
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.security.auth import Principal

SCHEDULED: Final = BroadcastStatus.SCHEDULED
RUNNING: Final = BroadcastStatus.RUNNING
PAUSED: Final = BroadcastStatus.PAUSED
STOPPED: Final = BroadcastStatus.STOPPED
FINISHED: Final = BroadcastStatus.FINISHED
ONGOING: Final = (SCHEDULED, RUNNING, PAUSED)


@dataclass(frozen=True, slots=True)
class Transition:
    """A change from any state in `before` to `after`, or to `unstarted` if the broadcast has not started."""

    before: tuple[BroadcastStatus, ...]
    after: BroadcastStatus
    _: KW_ONLY
    unstarted: BroadcastStatus | None = None
    audit: str | None = None
    callback: bool = False


START: Final = Transition((SCHEDULED,), RUNNING)
PAUSE: Final = Transition((SCHEDULED, RUNNING), PAUSED, audit="broadcast.paused", callback=True)
RESUME: Final = Transition((PAUSED,), RUNNING, unstarted=SCHEDULED, audit="broadcast.resumed")
STOP: Final = Transition(ONGOING, STOPPED, audit="broadcast.stopped")
SETTLE: Final = Transition((STOPPED,), STOPPED, callback=True)  # its last notification is finished
FINISH: Final = Transition((RUNNING, PAUSED), FINISHED, callback=True)  # all recipients have an outcome
REOPEN: Final = Transition((FINISHED,), RUNNING)  # for a retry or a repeat

BY_REQUEST: Final = "It was paused by request"
ACTOR: Final = "gateway"

PAUSES = Counter("tidings_broadcasts_paused_total", "Broadcasts that Tidings paused automatically")

log = structlog.get_logger(__name__)


class BroadcastStates:
    """Creates broadcasts, and applies transitions to them."""

    def __init__(self, database: Database, recorder: CallbackRecorder) -> None:
        self._database = database
        self._recorder = recorder
        self._wakeups: list[Wakeup] = []

    def add_wakeup(self) -> Wakeup:
        """Create a signal with which `wake` starts a background job when a broadcast is new or changed."""
        wakeup = Wakeup()
        self._wakeups.append(wakeup)
        return wakeup

    def wake(self) -> None:
        """Wake the jobs of broadcasts after a change, which they would otherwise find a moment later."""
        for wakeup in self._wakeups:
            wakeup.wake()

    async def create(self, planned: PlannedBroadcast, caller: Principal) -> tuple[StoredBroadcast, bool]:
        """Store a scheduled broadcast; the second value is False if an earlier request had the same key."""
        request = msgspec.to_builtins(given(planned.request))
        message = with_key_order(planned.message)
        async with self._database.transaction() as connection:
            await connection.execute(_LOCK_KEY, planned.key)
            await refuse_duplicate(connection, caller, planned.key, planned.request.audience)
            created = await read_broadcasts(
                connection,
                _CREATE,
                *(new_id(), caller.owner, caller.sandbox, planned.key, planned.fingerprint, request, message),
                *(planned.starts_at, now(), msgspec.to_builtins(planned.warnings)),
            )
            if created:
                broadcast = created[0].broadcast
                await attach_draft(connection, broadcast.notification.template_id, broadcast.id, caller)
                await use_broadcast_files(connection, broadcast.id, planned.message)
                subject = str(broadcast.id)
                detail = {"audience": planned.request.audience, "name": planned.request.name}
                await record_audit(connection, caller.owner, "broadcast.created", subject, detail)
                return created[0], True
        earlier = await BroadcastStore(self._database).by_key(caller.owner, planned.key)
        if earlier is None:  # its retention has just ended
            return await self.create(planned, caller)
        return earlier, False

    async def apply(
        self,
        connection: Connection,
        transition: Transition,
        broadcast_id: UUID,
        *,
        actor: str = ACTOR,
        because: str | None = None,
    ) -> bool:
        """Change a broadcast in the transaction of `connection`; returns whether its state allowed that."""
        if await connection.fetchval(_transition_sql(transition), broadcast_id, because, now()) is None:
            return False
        if transition.audit:
            detail = {"because": because} if because else None
            await record_audit(connection, actor, transition.audit, str(broadcast_id), detail)
        if transition.callback:
            await self._record_callback(connection, broadcast_id)
        return True

    async def apply_for_caller(self, transition: Transition, broadcast_id: UUID, caller: Principal) -> None:
        """Apply a caller's transition in a transaction of its own, if the state allows that."""
        because = BY_REQUEST if transition is PAUSE else None
        async with self._database.transaction() as connection:
            done = await self.apply(connection, transition, broadcast_id, actor=caller.owner, because=because)
        if done:
            self.wake()

    async def pause_automatically(self, connection: Connection, broadcast_id: UUID, because: str) -> bool:
        """Pause a broadcast so that operators are alerted; returns whether its state allowed that."""
        is_paused = await self.apply(connection, PAUSE, broadcast_id, because=because)
        if is_paused:
            PAUSES.inc()
            log.warning("broadcast_paused", broadcast_id=str(broadcast_id), because=because)
        return is_paused

    async def pause_all(self, connection: Connection, because: str, *, actor: str) -> None:
        """Pause every broadcast whose state allows that."""
        for (broadcast_id,) in await connection.fetch(_CAN_PAUSE):
            await self.apply(connection, PAUSE, broadcast_id, actor=actor, because=because)

    async def _record_callback(self, connection: Connection, broadcast_id: UUID) -> None:
        (stored,) = await read_broadcasts(connection, BY_ID, broadcast_id, None)
        broadcast = stored.broadcast
        news = BroadcastNews(
            id=broadcast.id,
            request_id=broadcast.request_id,
            name=broadcast.name,
            audience=broadcast.audience,
            channel=broadcast.notification.channel,
            status=broadcast.status,
            status_because=broadcast.status_because,
            progress=broadcast.progress,
            sandbox=broadcast.sandbox,
        )
        await self._recorder.record_broadcast(connection, stored.owner, news)


async def reopen(connection: Connection, broadcast_id: UUID, first: UUID) -> None:
    """Let a finished broadcast run again.

    Only failures of notifications from the id `first` on count towards pausing it automatically, so that old
    failures do not pause it again.
    """
    if await connection.fetchval(_transition_sql(REOPEN), broadcast_id, None, now()):
        await connection.execute(_WATCH_FROM, broadcast_id, first)


def broadcast_ended_error(status: str) -> Conflict:
    """The error for a change of a broadcast that is stopped or finished."""
    message = f"The broadcast is {status}. Send another broadcast"
    return Conflict(message, code="broadcast_ended")


def _status_condition_sql(*states: BroadcastStatus) -> str:
    return "status in ('{}')".format("', '".join(states))


def _transition_sql(transition: Transition) -> str:
    status = f"'{transition.after}'"
    if transition.unstarted:
        status = f"case when started_at is null then '{transition.unstarted}' else {status} end"
    return f"""
    update broadcasts set status = {status}, status_because = $2, updated_at = $3, {_COLUMNS[transition]}
    where id = $1 and {_status_condition_sql(*transition.before)} returning id
    """


IS_ONGOING: Final = _status_condition_sql(*ONGOING)
IS_HALTED: Final = _status_condition_sql(PAUSED, STOPPED)
"""SQL for whether the waiting notifications of a broadcast are to be cancelled."""
CAN_LIST: Final = (
    f"({_status_condition_sql(SCHEDULED, RUNNING)} or status = '{PAUSED}' and started_at is not null)"
)
"""SQL for whether an audience is read. A pause does not stop that: it must be the audience at the start."""
STARTING: Final = f"""
status = case when {_status_condition_sql(*START.before)} then '{START.after}' else status end,
started_at = coalesce(started_at, clock_timestamp()), due_at = coalesce(due_at, clock_timestamp()),
active_since = case when status = '{PAUSED}' then null else coalesce(active_since, clock_timestamp()) end
"""
"""SQL that follows `set`, for `START`. The statement that claims a part of an audience contains it."""

_STOP_CLOCK = """
active_seconds = active_seconds + coalesce(extract(epoch from clock_timestamp() - active_since), 0),
active_since = null
"""
_END = f"finished_at = $3, due_at = null, definitions = null, {_STOP_CLOCK}"
_COLUMNS = {
    PAUSE: f"round = round + 1, due_at = clock_timestamp(), {_STOP_CLOCK}",
    RESUME: """
        due_at = case when started_at is not null then clock_timestamp() end,
        active_since = case when started_at is not null then clock_timestamp() end
    """,
    STOP: f"definitions = null, due_at = clock_timestamp(), {_STOP_CLOCK}",
    SETTLE: _END,
    FINISH: _END,
    REOPEN: "finished_at = null, due_at = clock_timestamp(), active_since = clock_timestamp()",
}
_LOCK_KEY = "select pg_advisory_xact_lock(hashtext(current_schema || '.broadcasts'), hashtext($1))"
_CREATE = f"""
insert into broadcasts
    (id, owner, sandbox, key, fingerprint, request, message, status, starts_at, listing_at,
     created_at, updated_at, warnings)
values ($1, $2, $3, $4, $5, $6, $7, '{SCHEDULED}', $8, $8, $9, $9, $10)
on conflict (owner, key) do nothing
returning {SHOWN}
"""
_WATCH_FROM = "update broadcasts set first_notification = $2 where id = $1"
_CAN_PAUSE = f"select id from broadcasts where {_status_condition_sql(*PAUSE.before)} order by id"
