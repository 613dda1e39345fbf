"""Finishes a broadcast that has nothing left to send.

Before that, each shared address whose holder's notification did not go there is passed on to its next user.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple
from uuid import UUID

import structlog

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.audiences import MAX_SLICE, AddressKeysQuery
from tidings.contracts.broadcasts import SkipReason
from tidings.contracts.channels import SINGLE_KINDS
from tidings.contracts.codes import Reason, Status
from tidings.gateway.notifications.storage.recipients import RECIPIENT
from tidings.gateway.sending.broadcasts.addresses import release_unused_addresses
from tidings.gateway.sending.broadcasts.rules import CREATED, SKIPPED, Counts, hash_address
from tidings.gateway.sending.broadcasts.states import FINISH, BroadcastStates
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.planner import BY_INDEX, planned

USER_SPECIFIC_REASONS: Final = frozenset(
    {
        Reason.UNKNOWN_USER,
        Reason.USER_ERASED,
        *(kind.missing for kind in SINGLE_KINDS),
        Reason.CHANNEL_SWITCHED_OFF,
        Reason.CATEGORY_SWITCHED_OFF,
        Reason.FREQUENCY_CAPPED,
    }
)
"""The reasons for not sending that need not apply to another user with the same address."""
UNCHECKED_SECONDS: Final = 1.0

log = structlog.get_logger(__name__)


class _SharedAddress(NamedTuple):
    """An address that several users of a broadcast share, with the one notification that was meant for it.

    `address` is a hash. The other users were skipped as duplicates.
    """

    address: UUID
    id: UUID | None
    status: str | None
    reason: str | None
    is_erased: bool
    recipient: str | None
    may_have_arrived: bool


class BroadcastFinisher:
    """Finishes broadcasts, after giving each shared address that got nothing to its next user."""

    def __init__(self, users: UsersClient, states: BroadcastStates) -> None:
        self._users = users
        self._states = states

    async def try_finish(self, connection: Connection, broadcast_id: UUID, counts: Counts) -> None:
        """Finish a broadcast, unless it is being retried or has shared addresses left to check.

        Each call checks some addresses that several users share. If one got nothing, the users who were
        skipped as duplicates become due again. The broadcast stays due until it is finished. The transaction
        of `connection` must have locked the broadcast, and all recipients must have outcomes.
        """
        if await connection.fetchval(_IS_RETRYING, broadcast_id):
            await connection.execute(DUE_IN, broadcast_id, UNCHECKED_SECONDS)
            return
        shared: list[_SharedAddress] = []
        if counts.get((SKIPPED, SkipReason.SAME_ADDRESS)):
            async with planned(connection, BY_INDEX):
                rows = await connection.fetch(_SHARED, broadcast_id, MAX_SLICE)
            shared = [_SharedAddress(**row) for row in rows]
        if not shared:
            await self._states.apply(connection, FINISH, broadcast_id)
            created = counts.get((CREATED, ""), 0)
            log.info("broadcast_finished", broadcast_id=str(broadcast_id), created=created)
            return
        try:
            digests = await self._hash_addresses({one.recipient for one in shared if one.recipient})
        except (RemoteUnavailable, RemoteProblem) as error:
            log.warning("broadcast_sending_waits", broadcast_id=str(broadcast_id), error=str(error))
            await connection.execute(DUE_IN, broadcast_id, UNCHECKED_SECONDS)
            return
        await release_unused_addresses(connection, broadcast_id, _find_unused_addresses(shared, digests))
        checked = [one.address for one in shared], [one.id for one in shared]
        async with planned(connection, BY_INDEX):
            await connection.execute(_CHECKED, broadcast_id, *checked)
        await connection.execute(DUE_IN, broadcast_id, 0.0)

    async def _hash_addresses(self, addresses: set[str]) -> dict[str, UUID]:
        keys = await self._users.address_keys(AddressKeysQuery(addresses=[*addresses])) if addresses else {}
        return {address: hash_address(key) for address, key in keys.items()}


def _find_unused_addresses(
    shared: list[_SharedAddress], digests: Mapping[str, UUID]
) -> dict[UUID, UUID | None]:
    """Find the shared addresses that certainly did not get the broadcast, so that other users can have them.

    Each maps to the address that its notification went to instead, if any.
    """
    found: dict[UUID, UUID | None] = {}
    for one in shared:
        if one.status is None or one.may_have_arrived:
            continue
        if one.status == Status.CANCELLED:
            # If a person cancels a notification, no other one replaces it.
            if one.is_erased:
                found[one.address] = None
        elif one.reason in USER_SPECIFIC_REASONS:
            found[one.address] = None
        elif one.recipient and (used := digests.get(one.recipient)) not in {None, one.address}:
            found[one.address] = used
    return found


# `is not distinct from` keeps PostgreSQL from searching all notifications of the broadcast for each holder.
_SHARED = f"""
select shared.address, n.id, n.status, n.reason, holder.user_id is null as is_erased,
    {RECIPIENT.format(row="n")} ->> 'address' as recipient, may_have_arrived
from (
    select distinct on (shared_address) shared_address as address, holder_notification
    from broadcast_recipients where broadcast_id = $1 and shared_address is not null
    order by shared_address, holder_notification limit $2
) as shared
left join lateral (
    select user_id from broadcast_recipients where broadcast_id = $1 and address = shared.address limit 1
) as holder on true
left join lateral (
    select id from notifications
    where user_id = holder.user_id::text and broadcast_id is not distinct from $1 order by id desc limit 1
) as its on true
left join lateral (
    select id, status, reason, message from notifications
    where id = case when holder.user_id is null then shared.holder_notification else its.id end limit 1
) as n on true
cross join reach_of(n.id, n.status, n.reason)
"""  # noqa: S608 - a constant of ours
# The users who still share these addresses stay skipped, and keep the holder's notification (receivers.py).
# An erasure removes those whose rows it has locked.
_CHECKED = """
with sharing as materialized (
    select found.user_id, checked.id from unnest($2::uuid[], $3::uuid[]) as checked (address, id)
    cross join lateral (
        select user_id from broadcast_recipients
        where broadcast_id = $1 and shared_address = checked.address for update skip locked
    ) as found
)
insert into broadcast_recipients (broadcast_id, user_id, holder_notification) select $1, * from sharing
on conflict (user_id, broadcast_id) do update
set shared_address = null, shared_due_at = null, holder_notification = excluded.holder_notification
"""
_IS_RETRYING = "select retry_up_to is not null from broadcasts where id = $1"
DUE_IN = "update broadcasts set due_at = clock_timestamp() + make_interval(secs => $2) where id = $1"
