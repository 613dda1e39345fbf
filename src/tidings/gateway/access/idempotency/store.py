"""SQL for used idempotency keys and the responses to their requests."""

from collections.abc import Collection
from dataclasses import dataclass
from datetime import timedelta
from uuid import UUID

from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import Database

STORE_TIMEOUT = 5.0
"""Time limit for storing a response. Without it, the write would run again when it is repeated."""
RENEW_TIMEOUT = 5.0
DROPPED_AT_ONCE = 500
DROP_TIMEOUT = 10.0


@dataclass(frozen=True, slots=True)
class WriteClaim:
    """A request's exclusive claim to an idempotency key. It lets the request run and store its response."""

    owner: str
    key: str
    id: UUID


@dataclass(frozen=True, slots=True)
class EarlierResponse:
    """The stored record of the request that first used an idempotency key.

    `sealed` is its encrypted response; None while the request is still running.
    """

    fingerprint: bytes
    sealed: bytes | None


class ResponseStore:
    """Idempotency keys of all writes except notifications, for `lifetime` after their first use.

    A claim that is not renewed ends after `lease`, because its gateway is assumed to have died.
    """

    def __init__(self, database: Database, *, lifetime: timedelta, lease: timedelta) -> None:
        self._database = database
        self.lifetime = lifetime
        self.lease = lease

    async def claim(self, owner: str, key: str, fingerprint: bytes) -> WriteClaim | EarlierResponse:
        """Claim a free key, or return its earlier use.

        A key is also free for the same request again if its lease has ended without a response.
        """
        claim = WriteClaim(owner, key, new_id())
        async with self._database.connection() as connection:
            while True:
                moment = now()
                claimed = await connection.fetchval(
                    _CLAIM,
                    *(owner, key, fingerprint, claim.id),
                    *(moment, moment + self.lease, moment + self.lifetime),
                )
                if claimed is not None:
                    return claim
                row = await connection.fetchrow(_READ, owner, key)
                if row is not None:
                    return EarlierResponse(row["fingerprint"], row["sealed"])
                # It was released at this moment, so it is free.

    async def renew(self, claims: Collection[WriteClaim]) -> None:
        """Extend the leases of claimed idempotency keys, unless they have a response or another holder."""
        columns = zip(*((one.owner, one.key, one.id) for one in claims), strict=True)
        await self._database.execute(_RENEW, *map(list, columns), now() + self.lease, timeout=RENEW_TIMEOUT)

    async def keep(self, claim: WriteClaim, sealed: bytes) -> bool:
        """Store the response; returns False if the lease had ended and another request claimed the key."""
        kept = await self._database.fetchval(
            _KEEP, claim.owner, claim.key, claim.id, sealed, timeout=STORE_TIMEOUT
        )
        return kept is not None

    async def release(self, claim: WriteClaim) -> None:
        """Release the key of a request that changed nothing, so that any request can use it."""
        await self._database.execute(_RELEASE, claim.owner, claim.key, claim.id, timeout=STORE_TIMEOUT)

    async def drop_expired(self) -> bool:
        """Delete some expired responses; returns whether there may be more."""
        rows = await self._database.fetch(_DROP_EXPIRED, now(), DROPPED_AT_ONCE, timeout=DROP_TIMEOUT)
        return len(rows) == DROPPED_AT_ONCE


_CLAIM = """
insert into kept_answers as held (owner, key, fingerprint, claim, leased_until, expires_at)
values ($1, $2, $3, $4, $6, $7)
on conflict (owner, key) do update
    set fingerprint = excluded.fingerprint, claim = excluded.claim, leased_until = excluded.leased_until,
        expires_at = excluded.expires_at, sealed = null
    where held.expires_at <= $5
       or (held.sealed is null and held.leased_until <= $5 and held.fingerprint = excluded.fingerprint)
returning claim
"""
_READ = "select fingerprint, sealed from kept_answers where owner = $1 and key = $2"
_RENEW = """
update kept_answers k set leased_until = $4
from unnest($1::text[], $2::text[], $3::uuid[]) as held (owner, key, claim)
where k.owner = held.owner and k.key = held.key and k.claim = held.claim and k.sealed is null
"""
_KEEP = "update kept_answers set sealed = $4 where owner = $1 and key = $2 and claim = $3 returning claim"
_RELEASE = "delete from kept_answers where owner = $1 and key = $2 and claim = $3"
_DROP_EXPIRED = """
delete from kept_answers where ctid = any(array(
    select ctid from kept_answers where expires_at <= $1 limit $2 for update skip locked
)) returning 1
"""
