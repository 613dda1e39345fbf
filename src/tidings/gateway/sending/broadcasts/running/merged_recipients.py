"""Sends a broadcast only once to a person whose users were merged after they were listed."""

from collections.abc import Sequence
from uuid import UUID

from tidings.gateway.access.merges.store import map_other_ids
from tidings.gateway.sending.broadcasts.addresses import count_skipped, requeue_skipped_duplicates
from tidings.gateway.sending.broadcasts.rules import DueRecipient
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.planner import BY_INDEX, planned


async def skip_merged_duplicates(
    connection: Connection, broadcast_id: UUID, due: Sequence[DueRecipient]
) -> list[DueRecipient]:
    """Skip the due recipients who get the broadcast under another id, and return the others.

    As at a shared address, no id takes over after a failure or a cancellation. But a failure under another id
    prevents no retry.

    Call it after `deduplicate_addresses`, which could otherwise skip the one id that is left. The transaction
    of `connection` must have locked the broadcast.
    """
    async with planned(connection, BY_INDEX):
        others = await map_other_ids(connection, [str(one.user_id) for one in due])
        if not others:
            return list(due)
        rows = await connection.fetch(_HOLDERS, broadcast_id, [one for ids in others.values() for one in ids])
        failed = {row["user_id"] for row in rows if row["has_failed"]}
        retried = await connection.fetchval(_RETRIED, broadcast_id, list(others)) if failed else []
    notifications: dict[str, UUID | None] = {row["user_id"]: row["id"] for row in rows}
    skipped: dict[UUID, UUID | None] = {}
    for recipient in due:
        user_id = str(recipient.user_id)
        holders = [one for one in others.get(user_id, ()) if one in notifications]
        if user_id in retried:
            holders = [one for one in holders if one not in failed]
        if holders:
            skipped[recipient.user_id] = notifications[holders[0]]
        else:
            notifications[user_id] = None  # this batch creates it
    if skipped:
        async with planned(connection, BY_INDEX):
            released = await connection.fetch(_SKIP, broadcast_id, list(skipped), list(skipped.values()))
        await count_skipped(connection, broadcast_id, len(skipped))
        await requeue_skipped_duplicates(connection, broadcast_id, [row["address"] for row in released])
    return [one for one in due if one.user_id not in skipped]


# `is not distinct from` keeps PostgreSQL from searching all notifications or recipients of the broadcast.
_HOLDERS = """
with newest as materialized (
    select other.user_id, n.id, n.status, not (
        n.status = 'cancelled' or own.may_reach
        or exists (select from repeats_of(n.id) as again where again.may_reach)
    ) as has_failed
    from unnest($2::text[]) as other (user_id) cross join lateral (
        select id, status, reason from notifications
        where user_id = other.user_id and broadcast_id is not distinct from $1 order by id desc limit 1
    ) as n
    cross join reach_of(n.id, n.status, n.reason) as own
)
select user_id, id, has_failed from newest where not (has_failed and status in ('suppressed', 'expired'))
"""
_RETRIED = """
select array(
    select user_id from notifications where user_id = any($2::text[]) and retried_in is not distinct from $1
)
"""
# The `select` does not see the change, so it returns the addresses that were reserved.
# `is true` keeps PostgreSQL from reading the whole index of addresses.
_SKIP = """
with skipped as (
    insert into broadcast_recipients (broadcast_id, user_id, holder_notification)
    select $1::uuid, * from unnest($2::uuid[], $3::uuid[])
    on conflict (user_id, broadcast_id) do update
    set skipped = 'same_address', holder_notification = excluded.holder_notification, address = null,
        round = null
)
select address from broadcast_recipients
where user_id = any($2::uuid[]) and broadcast_id is not distinct from $1 and (address is not null) is true
"""
