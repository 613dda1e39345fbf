"""SQL for reading broadcasts with their progress. states.py creates them and changes their state."""

from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

import msgspec
from msgspec.structs import replace

from tidings.contracts.broadcasts import (
    PERSON,
    Broadcast,
    BroadcastNotification,
    BroadcastRevision,
    BroadcastStatus,
    NewBroadcast,
)
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.sending.broadcasts.counts import read_counts
from tidings.gateway.sending.broadcasts.rules import Counts, progress_of
from tidings.gateway.sending.broadcasts.warm_up import with_warm_up
from tidings.kit.errors import Conflict
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.stores import SqlStore
from tidings.kit.security.auth import Principal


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
    """A broadcast, its owner, and the fingerprint of the request that created it."""

    broadcast: Broadcast
    owner: str
    fingerprint: bytes


class _BroadcastRow(msgspec.Struct, frozen=True):
    """A row of the table `broadcasts`, with the columns in `SHOWN`."""

    id: UUID
    owner: str
    key: str
    fingerprint: bytes
    sandbox: bool
    request: NewBroadcast
    ordered_message: DeliveryMessage | None
    status: BroadcastStatus
    status_because: str | None
    created_at: datetime
    started_at: datetime | None
    finished_at: datetime | None
    warm_up_period: object
    warnings: list[RequestWarning]
    revision: int
    template_version: int | None
    complete: bool
    seconds: float
    last_due_at: datetime | None


class BroadcastStore(SqlStore):
    """Broadcasts by owner. If `owner` is None, methods include the broadcasts of all owners."""

    async def by_key(self, owner: str, key: str) -> StoredBroadcast | None:
        """The broadcast that an earlier request with this key has created."""
        async with self._database.connection() as connection:
            found = await read_broadcasts(connection, _BY_KEY, owner, key)
        return found[0] if found else None

    async def check_no_duplicate(self, caller: Principal, key: str, audience: str) -> None:
        """Raise the error of `refuse_duplicate`, before the other checks of a request."""
        await refuse_duplicate(self._database, caller, key, audience)

    async def page(
        self,
        owner: str | None,
        *,
        status: BroadcastStatus | None,
        user_id: UUID | None = None,
        before: UUID | None,
        limit: int,
    ) -> list[Broadcast]:
        """A page of broadcasts, newest first, starting after `before`."""
        async with self._database.connection() as connection:
            found = await read_broadcasts(connection, _PAGE, owner, status, before, limit, user_id)
        return [one.broadcast for one in found]

    async def find(self, broadcast_id: UUID, owner: str | None) -> StoredBroadcast | None:
        """A broadcast with its revisions, if it exists."""
        async with self._database.connection() as connection:
            found = await read_broadcasts(connection, BY_ID, broadcast_id, owner)
            return await _with_revisions(connection, found[0]) if found else None

    async def message(self, broadcast_id: UUID) -> DeliveryMessage | None:
        """The common parts of the notifications of a broadcast; None if it was stopped or redacted."""
        return msgspec.convert(await self._database.fetchval(_MESSAGE, broadcast_id), DeliveryMessage | None)


async def refuse_duplicate(source: Database | Connection, caller: Principal, key: str, audience: str) -> None:
    """Check that no other API key has used a `request_id` for the audience, unless the caller has too.

    Raises:
        Conflict: `duplicate_broadcast`.
    """
    if earlier_id := await source.fetchval(_USED_BY_OTHER, caller.owner, key, caller.sandbox, audience):
        message = (
            f"Another API key has used this `request_id` for the broadcast {earlier_id} to the same "
            "audience. If this is a retry, do not send it again. For a second broadcast, use another "
            "`request_id`"
        )
        location = {"Location": f"/v1/broadcasts/{earlier_id}"}
        raise Conflict(message, code="duplicate_broadcast", headers=location)


def restore_variable_order(message: DeliveryMessage, request: NewBroadcast) -> NewBroadcast:
    """Restore the key order of a stored request's variables from `message`, which alone keeps that order."""
    variables = {name: value for name, value in message.variables.items() if name != PERSON}
    return replace(request, notification=replace(request.notification, variables=variables))


async def read_broadcasts(connection: Connection, statement: str, *values: object) -> list[StoredBroadcast]:
    """Run a statement that returns `SHOWN`, and add the progress of each broadcast."""
    rows = [msgspec.convert(dict(row), _BroadcastRow) for row in await connection.fetch(statement, *values)]
    counts = await read_counts(connection, [row.id for row in rows]) if rows else {}
    return [
        StoredBroadcast(_broadcast_from_row(row, counts[row.id]), row.owner, row.fingerprint) for row in rows
    ]


async def _with_revisions(connection: Connection, stored: StoredBroadcast) -> StoredBroadcast:
    """The broadcast with its earlier revisions and its current one."""
    broadcast = stored.broadcast
    rows = await connection.fetch(_EARLIER, broadcast.id, broadcast.revision)
    contents = [
        *((msgspec.convert(row["notification"], BroadcastNotification), row["version"]) for row in rows),
        (broadcast.notification, broadcast.template_version),
    ]
    times = [broadcast.created_at, *(row["replaced_at"] for row in rows)]
    revisions = [
        BroadcastRevision(revision=number, notification=notification, template_version=version, created_at=at)
        for number, ((notification, version), at) in enumerate(zip(contents, times, strict=True), 1)
    ]
    return StoredBroadcast(replace(broadcast, revisions=revisions), stored.owner, stored.fingerprint)


def _broadcast_from_row(row: _BroadcastRow, counts: Counts) -> Broadcast:
    request = restore_variable_order(row.ordered_message, row.request) if row.ordered_message else row.request
    progress = progress_of(
        counts, status=row.status, complete=row.complete, seconds=row.seconds, last_due_at=row.last_due_at
    )
    broadcast = Broadcast(
        id=row.id,
        request_id=row.key,
        name=request.name,
        audience=request.audience,
        notification=request.notification,
        template_version=row.template_version if request.notification.template_id else None,
        revision=row.revision,
        status=row.status,
        status_because=row.status_because,
        send_at=request.send_at,
        send_at_local=request.send_at_local,
        late=request.late,
        per_second=request.per_second,
        warm_up=request.warm_up,
        time_zone=request.time_zone,
        once_per=request.once_per,
        skip_one_off=request.skip_one_off is not False,
        stop_if_refused_over=request.stop_if_refused_over,
        progress=progress,
        sandbox=row.sandbox,
        created_at=row.created_at,
        started_at=row.started_at,
        finished_at=row.finished_at,
        warnings=row.warnings,
    )
    return with_warm_up(broadcast, row.warm_up_period, counts, row.last_due_at)


# `seconds` is how long the broadcast has been running, without pauses. The speed is calculated from it.
SHOWN: Final = """
id, owner, key, fingerprint, sandbox, request,
status, status_because, created_at, started_at, finished_at,
warm_up_period, warnings, revision, (message ->> 'template_version')::integer as template_version,
case when message ? 'key_order' then message end as ordered_message,
started_at is not null and listing_at is null as complete,
(active_seconds + coalesce(extract(epoch from clock_timestamp() - active_since), 0))::float8 as seconds,
(select max(due_at) from broadcast_recipients r where r.broadcast_id = broadcasts.id and due_at is not null)
    as last_due_at
"""
_BY_KEY = f"select {SHOWN} from broadcasts where owner = $1 and key = $2"
_USED_BY_OTHER = """
select (array_agg(id order by id desc))[1] from broadcasts
where key = $2 and sandbox = $3 and request ->> 'audience' = $4 having not bool_or(owner = $1)
"""
BY_ID: Final = f"select {SHOWN} from broadcasts where id = $1 and ($2::text is null or owner = $2)"
_PAGE = f"""
select {SHOWN} from broadcasts
where ($1::text is null or owner = $1) and ($2::text is null or status = $2) and ($3::uuid is null or id < $3)
    and ($5::uuid is null or id in (
        select broadcast_id from broadcast_recipients
        where user_id = any($5 || other_user_ids($5::text)::uuid[])
    ))
order by id desc limit $4
"""
_MESSAGE = "select message from broadcasts where id = $1 and status <> 'stopped' and message <> '{}'"
_EARLIER = """
select notification, template_version as version, replaced_at from broadcast_revisions
where broadcast_id = $1 and revision < $2 order by revision
"""
