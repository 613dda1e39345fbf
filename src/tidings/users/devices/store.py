"""SQL for devices: registering, moving and removing push tokens."""

from datetime import UTC, datetime, timedelta
from typing import Final
from uuid import UUID

import msgspec
import structlog

from tidings.contracts.users import PushToken
from tidings.kit.audit.entries import AuditedAction
from tidings.kit.audit.store import record_all
from tidings.kit.errors import Conflict
from tidings.kit.ids import new_id
from tidings.kit.postgres.database import Connection, Database
from tidings.users.addresses import PUSH_PROVIDERS
from tidings.users.devices.ownership import SignIn, is_outdated
from tidings.users.devices.rules import Device, IdOrToken
from tidings.users.locks import lock_users
from tidings.users.people.details_of_tests import clear_test_details
from tidings.users.people.store import DEVICE_AS_JSON, Forget, lock_user

REASON_CHARACTERS = 200
OVER_LIMIT = "device_limit"
"""The reason for removing the oldest device of a user with too many."""
NO_PROVIDER = "unknown"
"""The provider in the record of a sign-out from a device that is unknown, or another user's."""
MIN_SIGN_IN_TIME = datetime(1970, 1, 1, tzinfo=UTC)
"""The driver stores the first moment of the year 1, Go's empty time, as `-infinity`, which we cannot read."""
OUTDATED = (
    "The device was not registered: since `written_at`, another user has signed in on it, or this user has "
    "signed out. Do not repeat the request"
)

# One statement, because two users may register a token at the same time. `moved_from` returns the previous
# owner from the same update that removes the token.
REGISTER_DEVICE = f"""
    insert into push_tokens as kept
        (id, user_id, provider, token, token_sha256, subscription, platform, locale, time_zone, registered_at)
    values ($1, $2, $3, $4, $5, $6, $7, $8, $9, coalesce($10, clock_timestamp()))
    on conflict (provider, token_sha256) do update set
        user_id = excluded.user_id,
        subscription = coalesce(excluded.subscription, kept.subscription),
        platform = coalesce(excluded.platform, kept.platform),
        locale = coalesce(excluded.locale, kept.locale),
        time_zone = coalesce(excluded.time_zone, kept.time_zone),
        moved_from = case when kept.user_id = excluded.user_id then kept.moved_from else kept.user_id end,
        registered_at = coalesce($10, clock_timestamp())
    where $10 is null or kept.registered_at <= $10
    returning {DEVICE_AS_JSON} as device, moved_from
"""

HAD_BY = "select user_id from push_tokens where provider = $1 and token_sha256 = $2 for update"

FIND_OWN_DEVICE = f"""
    select {DEVICE_AS_JSON} from push_tokens where user_id = $1 and provider = $2 and token_sha256 = $3
"""

_KEEP_REMOVED = """
    insert into removed_push_tokens
        (id, user_id, provider, token, platform, reason, created_at, registered_at)
    select id, user_id, provider, token, platform, $3, created_at, registered_at from gone returning id
"""

REMOVE_DEVICE = f"""
    with gone as (
        delete from push_tokens where user_id = $1 and (id = $2 or token = $4) returning *
    ) {_KEEP_REMOVED}
"""

# No row if the device is unknown. If another user has it, only users who had it before can sign out.
FIND_EARLIER_DEVICE = f"""
    (
        select id, provider, moved_from is not distinct from $1 as is_signed_out, 2 as place from push_tokens
        where id = $2 or provider = any($4) and token_sha256 = token_digest($3)
    ) union all (
        select id, provider, true, case when user_id = $1 then 1 else 3 end from removed_push_tokens
        where provider <> '{NO_PROVIDER}' and (id = $2 or token_digest(token) = token_digest($3))
    )
    order by place, is_signed_out desc limit 1
"""

# The request that registers the device may still be waiting, for example in an outbox.
NOTE_SIGN_OUT = """
    with earlier as (
        delete from removed_push_tokens where user_id = $1 and token = $3 and registered_at = '-infinity'
    )
    insert into removed_push_tokens (id, user_id, provider, token, reason, created_at, registered_at)
    values ($2, $1, $5, $3, $4, now(), '-infinity')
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

    async def add_device(
        self, user_id: UUID, device: Device, *, actor: str, written_at: datetime | None
    ) -> tuple[PushToken, bool]:
        """Register a device, or move it from another user; returns whether it is new for this user.

        If the user then has too many devices, those not seen for longest are removed. A device that this user
        already has adds no entry to the audit log, because apps register at every start.

        Raises:
            NotFound: there is no such user.
            Gone: the user is erased.
            Conflict: the sign-in is outdated, and the user does not have the device.
        """
        async with self._database.transaction() as connection:
            await clear_test_details(connection, [], [user_id], self._forget)
            user_id, had_by = await _lock_user_and_device(connection, user_id, device)
            sign_in = SignIn(user_id, device, written_at, by_external_id=True, actor=actor)
            if registered := await self._store_sign_in(connection, sign_in, had_by):
                return registered
            own = await connection.fetchval(FIND_OWN_DEVICE, user_id, device.provider, device.digest)
        if own is None:
            raise Conflict(OUTDATED, code="outdated_sign_in")
        return msgspec.convert(own, PushToken), False

    async def register(self, connection: Connection, sign_in: SignIn) -> None:
        """Register the device of a request, unless it is outdated. The transaction must be about to end."""
        user_id, had_by = await _lock_user_and_device(connection, sign_in.user_id, sign_in.device)
        await self._store_sign_in(connection, sign_in._replace(user_id=user_id), had_by)

    async def remove_device(self, user_id: UUID, named: IdOrToken, reason: str | None, *, actor: str) -> bool:
        """Remove a user's device, and store the reason and the time. Removing it twice is not an error.

        Returns False if the device is unknown, or if it is another user's and has not left this one.
        `reason` is often a provider's response, so it is shortened if necessary, and never rejected.
        """
        kept = reason and reason.replace("\0", "")[:REASON_CHARACTERS]
        async with self._database.transaction() as connection:
            user = (await lock_users(connection, [user_id])).get(user_id)
            if user is None or user["erased_at"]:
                return False
            user_id = user["id"]
            gone = await connection.fetch(REMOVE_DEVICE, user_id, named.id, kept, named.token)
            is_removed = bool(gone) or await _sign_out_without_device(connection, user_id, named, kept)
            await record_all(connection, actor, [_build_removal_action(user_id, row["id"]) for row in gone])
            await self._forget(connection, [user_id])
            return is_removed

    async def _store_sign_in(
        self, connection: Connection, sign_in: SignIn, had_by: UUID | None
    ) -> tuple[PushToken, bool] | None:
        """The token and whether it is new; None if the sign-in is outdated."""
        if await is_outdated(connection, sign_in):
            return None
        user_id = sign_in.user_id
        device = sign_in.device
        at = sign_in.written_at and max(sign_in.written_at, MIN_SIGN_IN_TIME)
        proposed = new_id()
        row = await connection.fetchrow(
            REGISTER_DEVICE,
            *(proposed, user_id, device.provider, device.token, device.digest),
            *(device.subscription, device.platform, device.locale, device.time_zone, at),
        )
        if row is None:  # a later sign-in has just been stored
            return None
        token = msgspec.convert(row["device"], PushToken)
        dropped = await connection.fetch(DROP_STALEST, user_id, self._most, OVER_LIMIT)
        actions = [] if had_by == user_id else [_build_registration_action(user_id, token, row["moved_from"])]
        actions += [_build_removal_action(user_id, stale["id"], OVER_LIMIT) for stale in dropped]
        await record_all(connection, sign_in.actor, actions)
        await self._forget(connection, {user_id, row["moved_from"] or user_id})
        return token, token.id == proposed


async def _lock_user_and_device(
    connection: Connection, user_id: UUID, device: Device
) -> tuple[UUID, UUID | None]:
    """Lock a user and a device; returns the user's id after any merge, and the id of the device's owner."""
    # Devices of one user are added one after the other, because the limit applies to all of them.
    user_id = (await lock_user(connection, user_id))["id"]
    return user_id, await connection.fetchval(HAD_BY, device.provider, device.digest)


async def _sign_out_without_device(
    connection: Connection, user_id: UUID, named: IdOrToken, reason: str | None
) -> bool:
    """Note a sign-out that removed nothing; returns whether the device has left the user before."""
    earlier = await connection.fetchrow(FIND_EARLIER_DEVICE, user_id, named.id, named.token, PUSH_PROVIDERS)
    is_signed_out = earlier is not None and bool(earlier["is_signed_out"])
    if earlier is None or earlier["id"] != named.id:
        # A record with the provider lets a repetition succeed too, whoever has the device by then.
        provider = earlier["provider"] if earlier and is_signed_out else NO_PROVIDER
        await connection.execute(NOTE_SIGN_OUT, user_id, new_id(), named.token, reason, provider)
    return is_signed_out


def _build_registration_action(user_id: UUID, token: PushToken, moved_from: UUID | None) -> AuditedAction:
    detail = {"user_id": user_id, "provider": token.provider, "moved_from": moved_from}
    return AuditedAction(action="device.registered", subject=str(token.id), detail=detail)


def _build_removal_action(user_id: UUID, token_id: UUID, why: str | None = None) -> AuditedAction:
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
