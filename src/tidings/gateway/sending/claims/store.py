"""SQL that decides claims. Like a cancel, a claim locks its notification, so one of the two is first."""

from collections.abc import Collection, Mapping
from typing import Final
from uuid import UUID

from tidings.contracts.broadcasts import BroadcastStatus
from tidings.contracts.claims import ClaimsRequest, ClaimsResponse
from tidings.contracts.ledger import CANCELLED_SECONDS, KEPT_SECONDS, STOPPED
from tidings.gateway.notifications import unneeded_fallbacks
from tidings.gateway.notifications.states import lock
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.sending.claims.rules import NotificationSends, ReportedStep, StoredClaim
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Connection
from tidings.kit.postgres.stores import SqlStore

CLAIM_SECONDS: Final = 15.0
"""How long other workers wait for the outcome of a claim. After that, they take it to be unknown."""
CLAIMS_TIMEOUT: Final = 3.0
DELETED_AT_ONCE: Final = 1_000
NEXT_EXPIRED_CLAIM: Final = "select min(expires_at) from send_claims"
_HALTED_STATES: Final = (BroadcastStatus.PAUSED, BroadcastStatus.STOPPED)


class ClaimStore(SqlStore):
    """The sends that workers have claimed in PostgreSQL."""

    async def exchange(self, request: ClaimsRequest) -> ClaimsResponse:
        """Record a worker's finished sends, decide its new claims and read old ones, in one transaction."""
        claimed = {one.notification_id for one in request.claims}
        changing = claimed | {one.notification_id for one in request.ended}
        async with self._database.transaction(timeout=CLAIMS_TIMEOUT) as connection:
            locked = await lock(connection, changing) if changing else {}
            sends = {one: NotificationSends(locked.get(one)) for one in (*changing, *request.histories)}
            await _read_claims(connection, sends)
            if claimed:
                await _read_progress(connection, {one: sends[one] for one in claimed})
            for ended in request.ended:
                sends[ended.notification_id].end_claim(ended, request)
            responses = [sends[one.notification_id].claim(one, request) for one in request.claims]
            await _write_claims(connection, sends, request)
        return ClaimsResponse(claims=responses, histories=[sends[one].history() for one in request.histories])

    async def list_halted_broadcasts(self) -> list[str]:
        """The request ids of paused and stopped broadcasts that still have notifications to cancel."""
        return [row["key"] for row in await self._database.fetch(_BEING_HALTED, _HALTED_STATES)]

    async def delete_expired(self) -> bool:
        """Delete some old claims; returns whether there may be more."""
        deleted = await self._database.fetch(_DELETE_EXPIRED, DELETED_AT_ONCE, timeout=BACKGROUND_TIMEOUT)
        return len(deleted) == DELETED_AT_ONCE


async def find_unclaimed(connection: Connection, ids: Collection[UUID]) -> set[UUID]:
    """Those of the locked notifications that no worker has begun to send with a claim in PostgreSQL."""
    rows = await connection.fetch(_BEGUN, list(ids)) if ids else []
    return set(ids) - {row["notification_id"] for row in rows}


async def bar_retries(connection: Connection, ids: Collection[UUID]) -> None:
    """Record in PostgreSQL that these notifications must not be retried.

    Redis holds the same information, but can lose it.
    """
    await connection.execute(_BAR_RETRIES, sorted(ids), STOPPED, CANCELLED_SECONDS)


async def delete_claims(connection: Connection, ids: Collection[UUID]) -> None:
    """Delete the claims of finished notifications, because a provider's response can name a user."""
    await connection.execute("delete from send_claims where notification_id = any($1::uuid[])", list(ids))


async def _read_claims(connection: Connection, sends: Mapping[UUID, NotificationSends]) -> None:
    for notification_id, target, *claim in await connection.fetch(_CLAIMS, list(sends), CLAIM_SECONDS):
        sends[notification_id].claims[target] = StoredClaim(*claim)


async def _read_progress(connection: Connection, sends: Mapping[UUID, NotificationSends]) -> None:
    """Load each notification's timeline into `sends`, and mark those that are about to be cancelled."""
    span = span_of(sends)
    for notification_id, *step in await connection.fetch(_STEPS, *span):
        sends[notification_id].steps.append(ReportedStep(*step))
    for row in await connection.fetch(_HALTED, *span, _HALTED_STATES):
        sends[row["id"]].is_being_cancelled = True
    for fallback_id in await unneeded_fallbacks.read(connection, sends):
        sends[fallback_id].is_being_cancelled = True


async def _write_claims(
    connection: Connection, sends: Mapping[UUID, NotificationSends], request: ClaimsRequest
) -> None:
    rows = [
        (notification_id, target, own.claims[target].provider, own.claims[target].entry)
        for notification_id, own in sends.items()
        for target in own.changed
    ]
    if rows:
        await connection.execute(_WRITE, *zip(*rows, strict=True), request.owner, request.call, KEPT_SECONDS)


_CLAIMS = """
select notification_id, target, owner, call, provider, entry, changed_at < now() - make_interval(secs => $2)
from send_claims where notification_id = any($1::uuid[])
"""
_STEPS = """
select notification_id, target, status, reason, attempt, at, provider, provider_ref from events
where notification_id = any($1::uuid[]) and notification_id between $2 and $3 and attempt > 0 order by at
"""
_HALTED = """
select id from notifications n
where id = any($1::uuid[]) and id between $2 and $3 and (
    select status = any($4::text[]) from broadcasts
    where id = coalesce(n.broadcast_id, case when n.replay_of is not null then broadcast_of(n.id) end)
)
"""
_BEING_HALTED = "select key from broadcasts where status = any($1::text[]) and due_at is not null"
_WRITE = """
insert into send_claims (notification_id, target, provider, entry, owner, call, changed_at, expires_at)
select *, $5::text, $6::bigint, now(), now() + make_interval(secs => $7)
from unnest($1::uuid[], $2::text[], $3::text[], $4::text[])
on conflict (notification_id, target) do update
set provider = excluded.provider, entry = excluded.entry, owner = excluded.owner, call = excluded.call,
    changed_at = excluded.changed_at, expires_at = excluded.expires_at
"""
_BEGUN = """
select notification_id from send_claims
where notification_id = any($1::uuid[]) and (provider is not null or entry is not null)
"""
_BAR_RETRIES = """
insert into send_claims (notification_id, target, entry, owner, call, changed_at, expires_at)
select unnest($1::uuid[]), $2::text, 'unsure 0 ' || $2, 'gateway', 0, now(), now() + make_interval(secs => $3)
on conflict do nothing
"""
_DELETE_EXPIRED = """
delete from send_claims where ctid = any(array(
    select ctid from send_claims where expires_at <= now() limit $1 for update skip locked
)) returning 1
"""
