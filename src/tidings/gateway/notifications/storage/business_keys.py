"""SQL for business keys: only the first request with a `dedupe_key` creates a notification.

If that request is part of a batch, each recipient of the batch gets one notification and holds the key. Each
recipient of a fan-out does so too, whichever request was the first.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple
from uuid import UUID

import asyncpg

from tidings.gateway.access.merges.store import map_other_ids
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection


class BusinessKeyClaim(NamedTuple):
    """A notification's request to reserve its owner's `dedupe_key`, so that duplicates are not sent.

    The reservation ends at `until`. `address` is the recipient's address, if the request gave one.
    `request_key` is the request's idempotency key. `batch_keys` are the idempotency keys of its whole batch,
    and stay the same if the batch is sent again. `batch_keys` is None for the kind of request that can notify
    several recipients.
    """

    owner: str
    dedupe_key: str
    request_key: str
    notification_id: UUID
    until: datetime
    user_id: str
    address: str | None
    batch_keys: frozenset[str] | None


class DedupeHolder(NamedTuple):
    """The earlier notification that holds a `dedupe_key`, and so is sent instead of a duplicate.

    `other_recipient`: it is for another user or address than the duplicate.
    """

    notification_id: UUID
    other_recipient: bool


@dataclass(slots=True)
class _HeldKey:
    """A `dedupe_key` in use, with the notification that holds it for each user.

    `by_user` includes the key's first notification, unless that was deleted. `addresses` are those that the
    requests of these notifications named, by user.
    """

    first_id: UUID
    request_key: str | None
    until: datetime
    by_user: dict[str, UUID] = field(default_factory=dict)
    addresses: dict[str, str | None] = field(default_factory=dict)

    def add(self, user_id: str, notification_id: UUID, address: str | None) -> None:
        """Record the notification that holds this `dedupe_key` for a user."""
        self.by_user[user_id] = notification_id
        self.addresses[user_id] = address

    def inherit(self, user_id: str, other_ids: Sequence[str]) -> None:
        """Let a user hold this `dedupe_key`, if the same person held it under another id before a merge."""
        for other in other_ids:
            if other in self.by_user and user_id not in self.by_user:
                self.add(user_id, self.by_user[other], self.addresses[other])

    def holder_for(self, claim: BusinessKeyClaim) -> DedupeHolder | None:
        """The earlier notification of which this claim is a duplicate; None if it is not a duplicate."""
        if claim.user_id in self.by_user:
            named = {one.lower() for one in (claim.address, self.addresses[claim.user_id]) if one}
            return DedupeHolder(self.by_user[claim.user_id], other_recipient=len(named) > 1)
        if claim.batch_keys is None or self.request_key in claim.batch_keys:
            return None
        return DedupeHolder(self.first_id, other_recipient=self.first_id in self.by_user.values())


async def claim_business_keys(
    connection: Connection, claims: Sequence[BusinessKeyClaim]
) -> dict[UUID, DedupeHolder]:
    """Reserve the `dedupe_key` of new notifications; maps each duplicate's id to the earlier notification.

    A duplicate's idempotency key is redirected to the earlier notification, so that a retry of the request
    returns that one. Requests that can have several recipients are not redirected.
    """
    # Of two claims to one key, the earlier wins. Keys are locked in sorted order, which prevents deadlocks.
    first: dict[tuple[str, str], BusinessKeyClaim] = {}
    for one in claims:
        first.setdefault((one.owner, one.dedupe_key), one)
    wanted = sorted(one[:5] for one in first.values())
    held = await _load_held_keys(
        connection, await connection.fetch(_CLAIM, *zip(*wanted, strict=True), now()), claims
    )
    duplicates: list[tuple[BusinessKeyClaim, DedupeHolder]] = []
    joined = []
    for one in claims:
        key = held[one.owner, one.dedupe_key]
        holder = key.holder_for(one)
        if holder is None:
            key.add(one.user_id, one.notification_id, one.address)
            joined.append((key.first_id, one.user_id, one.notification_id, key.until))
        elif holder.notification_id != one.notification_id:
            duplicates.append((one, holder))
    if joined:
        await connection.execute(_JOIN, *zip(*joined, strict=True))
    whole = [(one.owner, one.request_key, *by) for one, by in duplicates if one.batch_keys is not None]
    if whole:
        await connection.execute(_REDIRECT, *zip(*whole, strict=True))
    return {one.notification_id: holder for one, holder in duplicates}


async def find_holders(
    connection: Connection, claims: Sequence[BusinessKeyClaim]
) -> dict[UUID, DedupeHolder]:
    """Find the earlier notifications that a request would duplicate, without claiming its `dedupe_key`."""
    owner = claims[0].owner
    name = claims[0].dedupe_key
    rows = await connection.fetch(_READ, owner, name, now())
    key = (await _load_held_keys(connection, rows, claims)).get((owner, name))
    return {one.notification_id: holder for one in claims if key and (holder := key.holder_for(one))}


async def _load_held_keys(
    connection: Connection, rows: Sequence[asyncpg.Record], claims: Sequence[BusinessKeyClaim]
) -> dict[tuple[str, str], _HeldKey]:
    """Load the notifications that hold each `dedupe_key` in `rows` for the recipients of `claims`.

    The result's keys are pairs of owner and `dedupe_key`.
    """
    held = {(row["owner"], row["key"]): _HeldKey(*row[2:]) for row in rows}
    earlier = {key.first_id: key for key in held.values()}
    for one in claims:
        if key := earlier.pop(one.notification_id, None):
            key.add(one.user_id, one.notification_id, one.address)
    if earlier:
        users = [one.user_id for one in claims]
        others = await map_other_ids(connection, users)
        users += [one for ids in others.values() for one in ids]
        joined = await connection.fetch(_READ_JOINED, list(earlier), users)
        keys = earlier | {row["notification_id"]: earlier[row["first_id"]] for row in joined}
        for row in joined:  # They hold the key even if their notifications were deleted.
            earlier[row["first_id"]].add(row["user_id"], row["notification_id"], None)
        for row in await connection.fetch(_READ_RECIPIENTS, *span_of(keys)):
            keys[row["id"]].add(row["user_id"], row["id"], row["address"])
        for one in claims:
            if key := held.get((one.owner, one.dedupe_key)):
                key.inherit(one.user_id, others.get(one.user_id, ()))
    return held


# A key in use is written unchanged, so that the statement locks and returns it. The lock also covers its rows
# in `dedupe_recipients`.
_CLAIM = """
insert into dedupe_keys as held (owner, key, request_key, notification_id, expires_at)
select * from unnest($1::text[], $2::text[], $3::text[], $4::uuid[], $5::timestamptz[])
on conflict (owner, key) do update set
    request_key = case when held.expires_at <= $6 then excluded.request_key else held.request_key end,
    notification_id =
        case when held.expires_at <= $6 then excluded.notification_id else held.notification_id end,
    expires_at = case when held.expires_at <= $6 then excluded.expires_at else held.expires_at end
returning owner, key, notification_id, request_key, expires_at
"""
_READ = """
select owner, key, notification_id, request_key, expires_at from dedupe_keys
where owner = $1 and key = $2 and expires_at > $3
"""
_READ_RECIPIENTS = """
select id, user_id, message ->> 'address' as address from notifications
where id = any($1::uuid[]) and id between $2 and $3
"""
_READ_JOINED = """
select first_id, user_id, notification_id from dedupe_recipients
where first_id = any($1::uuid[]) and user_id = any($2::text[])
"""
_JOIN = """
insert into dedupe_recipients (first_id, user_id, notification_id, expires_at)
select * from unnest($1::uuid[], $2::text[], $3::uuid[], $4::timestamptz[])
"""
_REDIRECT = """
with redirected as (
    update idempotency_keys k set notification_id = late.holder, deduplicated = true
    from unnest($1::text[], $2::text[], $3::uuid[], $4::boolean[]) as late (owner, key, holder, warns)
    where k.owner = late.owner and k.key = late.key
    returning k.owner, k.key, k.expires_at, late.warns
)
insert into dedupe_warnings select owner, key, expires_at from redirected where warns
"""
