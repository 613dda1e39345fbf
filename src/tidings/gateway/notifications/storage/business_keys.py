"""SQL for business keys: of the notifications with one `dedupe_key`, each user only gets the first.

They are kept apart from idempotency keys, because they last for a different time, and a different body is
not a conflict.
"""

from collections.abc import Sequence
from datetime import datetime
from typing import NamedTuple
from uuid import UUID

from tidings.gateway.access.merges.store import map_other_ids
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection


class BusinessKeyClaim(NamedTuple):
    """A notification's request to reserve its owner's `dedupe_key` for a user, until the time `until`.

    `request_key` is the request's idempotency key; None for the kind of request that can notify several
    recipients.
    """

    owner: str
    dedupe_key: str
    user_id: str
    notification_id: UUID
    until: datetime
    request_key: str | None


async def claim_business_keys(connection: Connection, claims: Sequence[BusinessKeyClaim]) -> dict[UUID, UUID]:
    """Reserve the `dedupe_key` of new notifications; maps each duplicate's id to the earlier notification.

    A duplicate's idempotency key is redirected to the earlier notification, so that a retry of the request
    returns that one. Requests that can have several recipients are not redirected.
    """
    holders = await find_holders(connection, claims)
    if free := [one for one in claims if one.notification_id not in holders]:
        holders |= await _reserve_keys(connection, free)
    redirected = [
        (one.owner, one.request_key, holders[one.notification_id])
        for one in claims
        if one.request_key is not None and one.notification_id in holders
    ]
    if redirected:
        await connection.execute(_REDIRECT, *zip(*redirected, strict=True))
    return holders


async def find_holders(connection: Connection, claims: Sequence[BusinessKeyClaim]) -> dict[UUID, UUID]:
    """Map each duplicate's id to the earlier notification, without reserving a key.

    A user also holds the keys of users who were merged with them.
    """
    others = await map_other_ids(connection, [one.user_id for one in claims])
    wanted = [
        (one.owner, one.dedupe_key, user_id, one.notification_id)
        for one in claims
        for user_id in (*others.get(one.user_id, ()), one.user_id)
    ]
    rows = await connection.fetch(_READ, *zip(*wanted, strict=True), now())
    return {row["duplicate_id"]: row["notification_id"] for row in rows}


async def _reserve_keys(connection: Connection, claims: Sequence[BusinessKeyClaim]) -> dict[UUID, UUID]:
    """Reserve keys that seemed free; maps the claims that lose to the notifications that win."""
    # Of two claims to one key, the earlier wins. Keys are locked in sorted order, which prevents deadlocks.
    first = {one[:3]: one[:5] for one in reversed(claims)}
    rows = await connection.fetch(_CLAIM, *zip(*sorted(first.values()), strict=True), now())
    held = {row[:3]: row["notification_id"] for row in rows}
    return {one.notification_id: held[one[:3]] for one in claims if held[one[:3]] != one.notification_id}


# A key in use is written unchanged, so that the statement locks and returns it.
_CLAIM = """
insert into dedupe_keys as held (owner, key, user_id, notification_id, expires_at)
select * from unnest($1::text[], $2::text[], $3::text[], $4::uuid[], $5::timestamptz[])
on conflict (owner, key, user_id) do update set
    notification_id =
        case when held.expires_at <= $6 then excluded.notification_id else held.notification_id end,
    expires_at = case when held.expires_at <= $6 then excluded.expires_at else held.expires_at end
returning owner, key, user_id, notification_id
"""
# The `limit` keeps the plan on the primary key.
_READ = """
select wanted.duplicate_id, held.notification_id
from unnest($1::text[], $2::text[], $3::text[], $4::uuid[]) as wanted (owner, key, user_id, duplicate_id),
    lateral (
        select notification_id, expires_at from dedupe_keys k
        where (k.owner, k.key, k.user_id) = (wanted.owner, wanted.key, wanted.user_id) limit 1
    ) as held
where held.expires_at > $5
"""
_REDIRECT = """
update idempotency_keys k set notification_id = late.holder, deduplicated = true
from unnest($1::text[], $2::text[], $3::uuid[]) as late (owner, key, holder)
where k.owner = late.owner and k.key = late.key
"""
