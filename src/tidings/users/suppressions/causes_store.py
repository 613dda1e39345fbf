"""SQL for the causes of suppressed email addresses, which decide which emails are still sent.

The day's one try is claimed in the entry's row, so workers agree without Redis.
"""

from collections.abc import Mapping, Sequence
from typing import Final
from uuid import UUID

from asyncpg import Record

from tidings.contracts.users import NewSuppression, SuppressionReason
from tidings.contracts.users.consent import SECURITY, Obstacle, find_suppression
from tidings.contracts.users.suppressions import SecurityTry, SuppressionCause
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import Connection, Database
from tidings.users.suppressions.rules import TRY_INTERVAL, allowed_after
from tidings.users.suppressions.store import SuppressionStore
from tidings.users.suppressions.terms import read_terms

_AT_ADDRESS: Final = "lower(email) = lower($1)"
_DELETE_EXPIRED = """
    delete from suppressions where expires_at <= $3 and id = any(array(
        select (select id from suppressions where lower(email) = lower(given.email) and reason = given.reason)
        from unnest($1::text[], $2::text[]) as given (email, reason)
    ))
"""
_ALLOWS_ANY = f"""
    select exists (
        select from suppressions
        where {_AT_ADDRESS} and allows is not null and (expires_at is null or expires_at > $2)
    )
"""
# An entry keeps the cause that stops most. Assigning `source` would fire the trigger that clears the cause.
# After another bounce, the try stays used, but without `tried_by` a confirmation does not end the entry.
_ADD = """
    insert into suppressions as held (id, email, reason, source, created_at, expires_at, allows, category)
    select distinct on (lower(email), reason) id, email, reason, source, $1, expires_at, allows, category
    from unnest($2::uuid[], $3::text[], $4::text[], $5::text[], $6::timestamptz[], $7::text[], $8::text[])
        as new (id, email, reason, source, expires_at, allows, category)
    order by lower(email), reason
    on conflict (lower(email), reason) do update set
        allows = case
            when held.allows = 'required' then excluded.allows
            when excluded.allows is not null then held.allows
        end,
        tried_by = null,
        category = case when held.allows is not null then coalesce(held.category, excluded.category) end,
        expires_at = case
            when held.expires_at is null or excluded.expires_at is null then null
            else greatest(held.expires_at, excluded.expires_at)
        end
    returning *
"""
_CLAIM_TRY = f"""
    update suppressions set tried_by = $2, next_try_at = $4
    where {_AT_ADDRESS} and allows = 'one_security_a_day' and (next_try_at is null or next_try_at <= $3)
    returning *
"""
_FAIL_TRY = (
    f"update suppressions set tried_by = null where {_AT_ADDRESS} and tried_by is not null returning *"
)
_RELEASE_TRY = f"""
    update suppressions set tried_by = null, next_try_at = null where {_AT_ADDRESS} and tried_by = $2
    returning *
"""


class CauseStore:
    """Adds the entries that email workers report, and decides which security email is tried."""

    def __init__(self, database: Database, suppressions: SuppressionStore) -> None:
        self._database = database
        self._suppressions = suppressions

    async def add(self, new: NewSuppression, cause: SuppressionCause, *, actor: str) -> None:
        """Add a checked entry with its cause. An existing entry may stop more afterwards, but never less."""
        entry_id = new_id()
        async with self._database.transaction() as connection:
            if cause.is_drop:
                if failed := await connection.fetch(_FAIL_TRY, new.email):
                    await self._suppressions.forget_owners(connection, failed)
                # A provider drops the very emails that an entry allows, and may call each drop a bounce.
                is_bounce = new.reason is SuppressionReason.HARD_BOUNCE
                if is_bounce and await connection.fetchval(_ALLOWS_ANY, new.email, now()):
                    return
            (row,) = await _add_entries(connection, {entry_id: new}, is_imported=False)
            await self._suppressions.record_addition(connection, row, actor, is_new=row["id"] == entry_id)
            await self._suppressions.forget_owners(connection, [row])

    async def add_all(
        self, connection: Connection, entries: Sequence[NewSuppression], category: str | None = None
    ) -> None:
        """Add imported entries, in a transaction that is about to end.

        The complaints among them show the `category` as that of the reported email.
        """
        by_id = {new_id(): one for one in entries}
        if rows := await _add_entries(connection, by_id, is_imported=True, category=category):
            await self._suppressions.forget_owners(connection, rows)

    async def claim_try(self, wanted: SecurityTry) -> Obstacle | None:
        """Give a notification the address's try, if it is free. Returns None if the email may be sent."""
        at = now()
        notification_id = wanted.notification_id
        async with self._database.transaction() as connection:
            claimed = await connection.fetch(_CLAIM_TRY, wanted.email, notification_id, at, at + TRY_INTERVAL)
            terms = await read_terms(connection, [wanted.email])
            if claimed:
                await self._suppressions.forget_owners(connection, claimed)
        return find_suppression(terms.get(wanted.email, ()), SECURITY, at=at, notification_id=notification_id)

    async def release_try(self, unused: SecurityTry) -> None:
        """Free the address's try, if this notification has it."""
        async with self._database.transaction() as connection:
            if released := await connection.fetch(_RELEASE_TRY, unused.email, unused.notification_id):
                await self._suppressions.forget_owners(connection, released)


async def _add_entries(
    connection: Connection,
    entries: Mapping[UUID, NewSuppression],
    *,
    is_imported: bool,
    category: str | None = None,
) -> list[Record]:
    """Add entries with their causes. The keys are the ids for those that are new."""
    if not entries:
        return []
    at = now()
    rows = []
    for entry_id, one in entries.items():
        allows = allowed_after(one.reason, is_imported=is_imported)
        about = category if one.reason is SuppressionReason.COMPLAINT else None
        rows.append((entry_id, one.email, one.reason, one.source, one.expires_at, allows, about))
    ids, emails, reasons, *terms = zip(*rows, strict=True)
    await connection.execute(_DELETE_EXPIRED, emails, reasons, at)
    return await connection.fetch(_ADD, at, ids, emails, reasons, *terms)
