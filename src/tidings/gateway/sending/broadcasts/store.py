"""SQL for broadcasts that their owners create, read and change."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.base import given
from tidings.contracts.broadcasts import Broadcast, BroadcastProgress, BroadcastStatus, NewBroadcast
from tidings.contracts.callbacks import BroadcastNews
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.sending.broadcasts.counts import read_counts
from tidings.gateway.sending.broadcasts.revisions import with_revisions
from tidings.gateway.sending.broadcasts.rules import Counts, progress_of
from tidings.gateway.sending.broadcasts.warm_up import with_warm_up
from tidings.kit.audit.store import record as record_audit
from tidings.kit.auth import Principal
from tidings.kit.database import Connection, Database
from tidings.kit.errors import Conflict
from tidings.kit.ids import new_id, now

BY_REQUEST: Final = "It was paused by request"
BY_KEY: Final = """
set local enable_seqscan = off; set local enable_bitmapscan = off;
set local enable_hashjoin = off; set local enable_mergejoin = off
"""
"""Makes PostgreSQL find each row by its key.

Otherwise it would keep its plan for a small table, and later read the whole table for each row.
"""


@dataclass(frozen=True, slots=True)
class PlannedBroadcast:
    """A broadcast that was checked. `message` contains the common parts of its notifications.

    `key` and `fingerprint` identify a repeated request. Recipients can opt out of the `category` and the
    `sender`.
    """

    request: NewBroadcast
    key: str
    fingerprint: bytes
    message: DeliveryMessage
    starts_at: datetime
    category: str
    sender: str
    warnings: list[RequestWarning]


@dataclass(frozen=True, slots=True)
class StoredBroadcast:
    """A broadcast, and the fingerprint of the request that created it."""

    broadcast: Broadcast
    fingerprint: bytes


class BroadcastStore:
    """Broadcasts by owner. If `owner` is None, methods include the broadcasts of all owners."""

    def __init__(self, database: Database, recorder: CallbackRecorder) -> None:
        self._database = database
        self._recorder = recorder

    async def add(self, planned: PlannedBroadcast, caller: Principal) -> tuple[StoredBroadcast, bool]:
        """Store a new broadcast; the second value is False if an earlier request had the same key."""
        request, message = stored_request(planned.request), msgspec.to_builtins(planned.message)
        async with self._database.transaction() as connection:
            row = await connection.fetchrow(
                _INSERT,
                *(new_id(), caller.owner, caller.sandbox, planned.key, planned.fingerprint, request, message),
                *(planned.starts_at, now(), msgspec.to_builtins(planned.warnings)),
            )
            if row is not None:
                detail = {"audience": planned.request.audience, "name": planned.request.name}
                await record_audit(connection, caller.owner, "broadcast.created", str(row["id"]), detail)
        if row is not None:
            return await self._whole(row), True
        earlier = await self.by_key(caller.owner, planned.key)
        if earlier is None:  # its retention has just ended
            return await self.add(planned, caller)
        return earlier, False

    async def by_key(self, owner: str, key: str) -> StoredBroadcast | None:
        """The broadcast that an earlier request with this key has created."""
        row = await self._database.fetchrow(_BY_KEY, owner, key)
        return None if row is None else await self._whole(row)

    async def page(
        self, owner: str | None, *, status: BroadcastStatus | None, before: UUID | None, limit: int
    ) -> list[Broadcast]:
        """A page of broadcasts, newest first, starting after `before`."""
        async with self._database.connection() as connection:
            rows = await connection.fetch(_PAGE, owner, status, before, limit)
            return await _with_progress(connection, rows)

    async def find(self, broadcast_id: UUID, owner: str | None) -> Broadcast | None:
        """A broadcast with its revisions, if it exists."""
        async with self._database.connection() as connection:
            row = await connection.fetchrow(_READ, broadcast_id, owner)
            if row is None:
                return None
            (broadcast,) = await _with_progress(connection, [row])
            return await with_revisions(connection, broadcast)

    async def message(self, broadcast_id: UUID) -> DeliveryMessage | None:
        """The common parts of the notifications of a broadcast; None if it was stopped or redacted."""
        return msgspec.convert(await self._database.fetchval(_MESSAGE, broadcast_id), DeliveryMessage | None)

    async def pause(self, broadcast_id: UUID, *, actor: str) -> bool:
        """Pause a broadcast; returns whether it was scheduled or running."""
        async with self._database.transaction() as connection:
            return await pause(connection, self._recorder, broadcast_id, BY_REQUEST, actor=actor)

    async def resume(self, broadcast_id: UUID, *, actor: str) -> bool:
        """Continue a broadcast; returns whether it was paused."""
        async with self._database.transaction() as connection:
            row = await connection.fetchrow(_RESUME, broadcast_id, now())
            if row is not None:
                await record_audit(connection, actor, "broadcast.resumed", str(broadcast_id))
        return row is not None

    async def stop(self, broadcast_id: UUID, *, actor: str) -> bool:
        """Stop a broadcast permanently; returns whether it had not ended yet."""
        async with self._database.transaction() as connection:
            row = await connection.fetchrow(_STOP, broadcast_id, now())
            if row is not None:
                await record_audit(connection, actor, "broadcast.stopped", str(broadcast_id))
        return row is not None

    async def _whole(self, row: asyncpg.Record) -> StoredBroadcast:
        async with self._database.connection() as connection:
            (broadcast,) = await _with_progress(connection, [row])
        return StoredBroadcast(broadcast, row["fingerprint"])


def stored_request(request: NewBroadcast) -> dict[str, Any]:
    """A request as it is stored."""
    # Older gateways reject unknown fields, so leave out those that were not given or are in the message.
    stored: dict[str, Any] = msgspec.to_builtins(given(request))
    stored["notification"].get("content", {}).pop("fill_unsubscribe_url", None)
    return stored


def has_ended(broadcast_id: UUID, status: str) -> Conflict:
    """The error for a change of a broadcast that is stopped or finished."""
    message = f"The broadcast {broadcast_id} is {status}. Send another broadcast"
    return Conflict(message, code="broadcast_ended")


async def pause(
    connection: Connection, recorder: CallbackRecorder, broadcast_id: UUID, because: str, *, actor: str
) -> bool:
    """Pause a broadcast in the transaction of `connection`; returns whether it was scheduled or running."""
    row = await connection.fetchrow(_PAUSE, broadcast_id, because, now())
    if row is not None:
        await record_audit(connection, actor, "broadcast.paused", str(broadcast_id), {"because": because})
        await _tell_owner(connection, recorder, broadcast_id)
    return row is not None


async def finish(
    connection: Connection, recorder: CallbackRecorder, broadcast_id: UUID, status: BroadcastStatus
) -> None:
    """Record that all notifications of a broadcast are finished, in the transaction of `connection`."""
    await connection.execute(_FINISH, broadcast_id, status, now())
    await _tell_owner(connection, recorder, broadcast_id)


async def _tell_owner(connection: Connection, recorder: CallbackRecorder, broadcast_id: UUID) -> None:
    (row,) = await connection.fetch(_READ, broadcast_id, None)
    (broadcast,) = await _with_progress(connection, [row])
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
    await recorder.record_broadcast(connection, row["owner"], news)


async def _with_progress(connection: Connection, rows: Sequence[asyncpg.Record]) -> list[Broadcast]:
    counts = await read_counts(connection, [row["id"] for row in rows])
    return [_counted(row, counts[row["id"]]) for row in rows]


def _counted(row: asyncpg.Record, counts: Counts) -> Broadcast:
    progress = progress_of(
        counts,
        status=BroadcastStatus(row["status"]),
        complete=row["complete"],
        seconds=row["seconds"],
        last_due_at=row["last_due_at"],
    )
    return with_warm_up(_broadcast(row, progress), row["warm_up_period"], counts, row["last_due_at"])


def _broadcast(row: asyncpg.Record, progress: BroadcastProgress) -> Broadcast:
    request = msgspec.convert(row["request"], NewBroadcast)
    return Broadcast(
        id=row["id"],
        request_id=row["key"],
        name=request.name,
        audience=request.audience,
        notification=request.notification,
        template_version=row["template_version"] if request.notification.template_id else None,
        revision=row["revision"],
        status=BroadcastStatus(row["status"]),
        status_because=row["status_because"],
        send_at=request.send_at,
        send_at_local=request.send_at_local,
        late=request.late,
        per_second=request.per_second,
        warm_up=request.warm_up,
        time_zone=request.time_zone,
        once_per=request.once_per,
        stop_if_refused_over=request.stop_if_refused_over,
        progress=progress,
        sandbox=row["sandbox"],
        created_at=row["created_at"],
        started_at=row["started_at"],
        finished_at=row["finished_at"],
        warnings=msgspec.convert(row["warnings"], list[RequestWarning]),
    )


# `seconds` is how long the broadcast has been running, without pauses. The speed is calculated from it.
_SHOWN = """
id, owner, key, fingerprint, sandbox, request, status, status_because, created_at, started_at, finished_at,
warm_up_period, warnings, revision, (message ->> 'template_version')::integer as template_version,
started_at is not null and (listing_at is null or looked_again) as complete,
(active_seconds + coalesce(extract(epoch from clock_timestamp() - active_since), 0))::float8 as seconds,
(select max(due_at) from broadcast_recipients r where r.broadcast_id = broadcasts.id and due_at is not null)
    as last_due_at
"""
_INSERT = f"""
insert into broadcasts
    (id, owner, sandbox, key, fingerprint, request, message, status, starts_at, listing_at,
     created_at, updated_at, warnings)
values ($1, $2, $3, $4, $5, $6, $7, 'scheduled', $8, $8, $9, $9, $10)
on conflict (owner, key) do nothing
returning {_SHOWN}
"""  # noqa: S608 - a constant of ours
_BY_KEY = f"select {_SHOWN} from broadcasts where owner = $1 and key = $2"  # noqa: S608 - the same
_READ = f"""
select {_SHOWN} from broadcasts where id = $1 and ($2::text is null or owner = $2)
"""  # noqa: S608 - the same
_PAGE = f"""
select {_SHOWN} from broadcasts
where ($1::text is null or owner = $1) and ($2::text is null or status = $2) and ($3::uuid is null or id < $3)
order by id desc limit $4
"""  # noqa: S608 - the same
_MESSAGE = "select message from broadcasts where id = $1 and status <> 'stopped' and message <> '{}'"
_REST = """
active_seconds = active_seconds + coalesce(extract(epoch from clock_timestamp() - active_since), 0),
active_since = null
"""
_PAUSE = f"""
update broadcasts
set status = 'paused', status_because = $2, round = round + 1, due_at = clock_timestamp(), updated_at = $3,
    {_REST}
where id = $1 and status in ('scheduled', 'running') returning id
"""  # noqa: S608 - the same
_FINISH = f"""
update broadcasts
set status = $2, status_because = null, finished_at = $3, updated_at = $3, due_at = null, {_REST}
where id = $1
"""  # noqa: S608 - the same
_RESUME = """
update broadcasts
set status = case when started_at is null then 'scheduled' else 'running' end,
    status_because = null, updated_at = $2,
    due_at = case when started_at is not null then clock_timestamp() end,
    active_since = case when started_at is not null then clock_timestamp() end
where id = $1 and status = 'paused' returning id
"""
_STOP = f"""
update broadcasts
set status = 'stopped', status_because = null, definitions = null, due_at = clock_timestamp(),
    updated_at = $2, {_REST}
where id = $1 and status in ('scheduled', 'running', 'paused') returning id
"""  # noqa: S608 - the same
