"""SQL for devices: registering, moving and removing push tokens."""

from datetime import timedelta
from typing import Final
from uuid import UUID

import msgspec
import structlog

from tidings.contracts.users import PushToken
from tidings.kit.audit.entries import AuditedAction
from tidings.kit.audit.store import record_all
from tidings.kit.ids import new_id
from tidings.kit.postgres.database import Connection, Database
from tidings.users.devices.rules import Device
from tidings.users.locks import lock_remaining_id
from tidings.users.people.store import DEVICE_AS_JSON, Forget, lock_user

REASON_CHARACTERS = 200
OVER_LIMIT = "device_limit"
"""The reason for removing the oldest device of a user with too many."""

# One statement, because two users may register a token at the same time. `moved_from` returns the previous
# owner from the same update that removes the token.
REGISTER_DEVICE = f"""
    insert into push_tokens as kept
        (id, user_id, provider, token, token_sha256, subscription, platform, locale, time_zone, registered_at)
    values ($1, $2, $3, $4, $5, $6, $7, $8, $9, clock_timestamp())
    on conflict (provider, token_sha256) do update set
        user_id = excluded.user_id,
        subscription = coalesce(excluded.subscription, kept.subscription),
        platform = coalesce(excluded.platform, kept.platform),
        locale = coalesce(excluded.locale, kept.locale),
        time_zone = coalesce(excluded.time_zone, kept.time_zone),
        moved_from = case when kept.user_id = excluded.user_id then kept.moved_from else kept.user_id end,
        registered_at = clock_timestamp()
    returning {DEVICE_AS_JSON} as device, moved_from
"""

HAD_BY = "select user_id from push_tokens where provider = $1 and token_sha256 = $2 for update"

_KEEP_REMOVED = """
    insert into removed_push_tokens (id, user_id, provider, token, platform, reason, created_at)
    select id, user_id, provider, token, platform, $3, created_at from gone returning id
"""

REMOVE_DEVICE = f"""
    with gone as (delete from push_tokens where user_id = $1 and id = $2 returning *) {_KEEP_REMOVED}
"""

# If another user is just taking over a device, it is locked and skipped, because it leaves anyway.
DROP_STALEST = f"""
    with stale as (
        select id from push_tokens where user_id = $1
        order by registered_at desc, id desc offset $2 for update skip locked
    ),
    gone as (delete from push_tokens where id = any(array(select id from stale)) returning *) {_KEEP_REMOVED}
"""

BATCH: Final = 5_000
_REMOVED_TABLES: Final = ("removed_push_tokens", "removed_destinations")
"""Their rows are kept for the same time as notifications."""

# Several processes can do this at the same time: each takes other rows.
_DELETE_OLD: Final = """
    with old as (
        select id from {table} where removed_at < now() - $1::interval
        order by removed_at limit $2 for update skip locked
    )
    delete from {table} using old where {table}.id = old.id returning old.id
"""

log = structlog.get_logger(__name__)


class DeviceStore:
    """Devices of users, at most `most` for each user. Removed devices are kept with the reason.

    Like all code that changes a contact, this calls `forget` just before the commit.
    """

    def __init__(self, database: Database, forget: Forget, *, most: int) -> None:
        self._database = database
        self._forget = forget
        self._most = most

    async def add_device(self, user_id: UUID, device: Device, *, actor: str) -> tuple[PushToken, bool]:
        """Register a device, or move it from another user; returns whether it is new for this user.

        If the user then has too many devices, those not seen for longest are removed. A device that this user
        already has adds no entry to the audit log, because apps register at every start.

        Raises:
            NotFound: there is no such user.
            Gone: the user is erased.
        """
        async with self._database.transaction() as connection:
            return await self.register(connection, user_id, device, actor=actor)

    async def register(
        self, connection: Connection, user_id: UUID, device: Device, *, actor: str
    ) -> tuple[PushToken, bool]:
        """The same, inside a transaction that is about to end."""
        # Devices of one user are added one after the other, because the limit applies to all of them.
        user_id = (await lock_user(connection, user_id))["id"]
        proposed = new_id()
        had_by = await connection.fetchval(HAD_BY, device.provider, device.digest)
        (row,) = await connection.fetch(
            REGISTER_DEVICE,
            *(proposed, user_id, device.provider, device.token, device.digest),
            *(device.subscription, device.platform, device.locale, device.time_zone),
        )
        token = msgspec.convert(row["device"], PushToken)
        dropped = await connection.fetch(DROP_STALEST, user_id, self._most, OVER_LIMIT)
        actions = [] if had_by == user_id else [_registered(user_id, token, row["moved_from"])]
        actions += [_removed(user_id, stale["id"], OVER_LIMIT) for stale in dropped]
        await record_all(connection, actor, actions)
        await self._forget(connection, {user_id, row["moved_from"] or user_id})
        return token, token.id == proposed

    async def remove_device(self, user_id: UUID, token_id: UUID, reason: str | None, *, actor: str) -> None:
        """Remove a device, and store the reason and the time. Removing it twice is not an error.

        `reason` is often a provider's response, so it is shortened if necessary, and never rejected.
        """
        kept = reason and reason.replace("\0", "")[:REASON_CHARACTERS]
        async with self._database.transaction() as connection:
            user_id = await lock_remaining_id(connection, user_id)
            gone = await connection.fetch(REMOVE_DEVICE, user_id, token_id, kept)
            await record_all(connection, actor, [_removed(user_id, row["id"]) for row in gone])
            await self._forget(connection, [user_id])


def _registered(user_id: UUID, token: PushToken, moved_from: UUID | None) -> AuditedAction:
    detail = {"user_id": user_id, "provider": token.provider, "moved_from": moved_from}
    return AuditedAction(action="device.registered", subject=str(token.id), detail=detail)


def _removed(user_id: UUID, token_id: UUID, why: str | None = None) -> AuditedAction:
    # A caller's reason is free text. It often quotes a provider's response, which may contain an address.
    detail = {"user_id": user_id, "why": why}
    return AuditedAction(action="device.removed", subject=str(token_id), detail=detail)


async def delete_old_removals(database: Database, days: int) -> bool:
    """Delete some devices and destinations removed over `days` ago; returns whether there may be more."""
    gone = 0
    for table in _REMOVED_TABLES if days else ():
        gone += len(await database.fetch(_DELETE_OLD.format(table=table), timedelta(days=days), BATCH))
    if gone:
        log.info("removed_devices_deleted", count=gone)
    return gone >= BATCH
