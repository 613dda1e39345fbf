"""SQL for the suppression list."""

from collections.abc import Mapping, Sequence
from hashlib import sha256
from uuid import UUID

import asyncpg
import msgspec

from tidings.contracts.channels import ADDRESS_KINDS, SINGLE_FIELDS, SINGLE_KINDS
from tidings.contracts.definitions import AddressKind
from tidings.contracts.push import DEVICE
from tidings.contracts.users import Category, NewSuppression, Suppression, SuppressionReason
from tidings.contracts.users.consent import ANY_REQUIRED, find_suppression
from tidings.contracts.users.suppressions import SuppressionTerms
from tidings.kit.audit.entries import AuditedAction
from tidings.kit.audit.store import record, record_all
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import Connection, Database
from tidings.users.addresses import SUPPRESSION_TABLES, SUPPRESSIONS, compared, is_address, is_device
from tidings.users.destinations.rules import shown
from tidings.users.people.destinations import destination_key
from tidings.users.people.store import Forget
from tidings.users.suppression_rows import read_suppression
from tidings.users.suppressions.rules import PRESUMED_DEAD

BATCH_SECONDS = 10.0
"""Time limit for a batch of an import."""


# A new entry replaces an expired one. Of two valid entries, the one with the later expiry counts, even within
# a request. Entries are added in the same order everywhere, so that two requests cannot deadlock.
# Assigning `source` fires a trigger that clears the cause of a reported entry, which then stops every email.
def _add_sql(kind: AddressKind, address: str, values: str, key: str) -> str:
    return f"""
    insert into {kind.suppression_table} as held (id, reason, source, created_at, expires_at, {address})
    select distinct on ({key}, reason) * from unnest(
        $1::uuid[], $2::text[], $3::text[], $4::timestamptz[], $5::timestamptz[], {values}
    ) as new (id, reason, source, created_at, expires_at, {address})
    order by {key}, reason, expires_at desc nulls first
    on conflict ({key}, reason) do update set
        id = case when held.expires_at <= excluded.created_at then excluded.id else held.id end,
        source = case when held.expires_at <= excluded.created_at then excluded.source else held.source end,
        created_at = case
            when held.expires_at <= excluded.created_at then excluded.created_at else held.created_at
        end,
        expires_at = case
            when held.expires_at is null or excluded.expires_at is null then null
            else greatest(held.expires_at, excluded.expires_at)
        end
    returning *
    """


_DESTINATION = next(kind for kind in ADDRESS_KINDS if kind.name == "destination")
_ADDS = {
    kind: _add_sql(kind, address, values, key)
    for kind, address, values, key in (
        *((kind, kind.name, "$6::text[]", compared(kind, kind.name)) for kind in SINGLE_KINDS),
        (DEVICE, "token, token_sha256", "$6::text[], $7::bytea[]", "token_sha256"),
        (_DESTINATION, "destination, key", "$6::text[], $7::text[]", "key"),
    )
}

_READ = f"select * from {SUPPRESSIONS} where id = $1"
_AMONG = """
    select given.written, entries.* from unnest($1::text[], $2::text[]) as given (written, phone), lateral (
        select reason, expires_at, allows, tried_by, next_try_at from suppressions
        where lower(email) = lower(given.written)
        union all select reason, expires_at, null, null, null from suppressed_phones
        where suppressed_phones.phone = given.phone
    ) as entries
    where expires_at is null or expires_at > $3
"""
# `offset` forces a look-up for each address, even while the statistics say that `users` is empty.
_USERS_BY_ADDRESS = " union ".join(
    f"""
    select id from unnest(${number}::text[]) as held (address), lateral (
        select id from users where {is_address(kind, "held.address")} and erased_at is null offset 0
    ) as owners
    """
    for number, kind in enumerate(SINGLE_KINDS, start=3)
)
_USERS_OF = f"""
    {_USERS_BY_ADDRESS}
    union select user_id from push_tokens where {is_device("array_remove($1::bytea[], null)")}
    union select user_id from destinations where key = any($2::text[])
"""
_REMOVE_DISPROVED = """
    delete from suppressions where id = any(array(
        select (select id from suppressions where lower(email) = lower(given) and reason = 'hard_bounce')
        from unnest($1::text[]) as given
    )) and (
        tried_by is not null
        or allows = 'required' and lower(email) in (select lower(one) from unnest($2::text[]) as one)
    )
    returning *
"""
_AT_EMAIL = """
    select * from suppressions where lower(email) = lower($1) and (expires_at is null or expires_at > $2)
    order by id
"""
_REMOVE_ONE = [f"delete from {table} where id = $1 returning *" for table in SUPPRESSION_TABLES]


class SuppressionFilter(msgspec.Struct, frozen=True, kw_only=True):
    """The entries to return; without a filter, all that have not expired."""

    email: str | None = None
    phone: str | None = None
    token: str | None = None
    reason: SuppressionReason | None = None
    expired: bool = False


class SuppressionStore:
    """Suppressed addresses.

    Code that changes the list must call `forget` with the affected users just before it commits, so that no
    cached contact is outdated.
    """

    def __init__(self, database: Database, forget: Forget) -> None:
        self._database = database
        self._forget = forget

    async def add(self, new: NewSuppression, *, actor: str) -> tuple[Suppression, bool]:
        """Add a checked entry; returns whether it is new.

        If the address has an entry with the same reason, that entry stays, with the later of both expiries.
        """
        async with self._database.transaction() as connection:
            ((row, is_new),) = await self.add_all(connection, [new])
            await self.record_addition(connection, row, actor, is_new=is_new)
        return read_suppression(row), is_new

    async def record_addition(
        self, connection: Connection, row: asyncpg.Record, actor: str, *, is_new: bool
    ) -> None:
        """Write to the audit log that an entry was added, or added again."""
        action = "suppression.added" if is_new else "suppression.extended"
        await record_all(connection, actor, [_build_audit_action(action, row)])

    async def import_all(self, new: Sequence[NewSuppression], *, import_id: UUID, actor: str) -> int:
        """Add checked entries, all or none; returns how many are new. The audit log gets one entry."""
        async with self._database.transaction(timeout=BATCH_SECONDS) as connection:
            added = await self.add_all(connection, new)
            created = sum(is_new for _, is_new in added)
            counts = {"created": created, "updated": len(added) - created}
            await record(connection, actor, "suppressions.imported", str(import_id), counts)
        return created

    async def add_all(
        self, connection: Connection, new: Sequence[NewSuppression]
    ) -> list[tuple[asyncpg.Record, bool]]:
        """Add checked entries in a transaction that is about to end; returns whether each row is new."""
        proposed = {new_id(): one for one in new}
        added: list[asyncpg.Record] = []
        for kind, statement in _ADDS.items():
            rows = [
                (entry_id, one.reason, one.source, now(), one.expires_at, address)
                for entry_id, one in proposed.items()
                if (address := getattr(one, kind.name))
            ]
            if rows:
                columns = [list(column) for column in zip(*rows, strict=True)]
                if kind is DEVICE:
                    columns.append([_hash_token(token) for token in columns[-1]])
                elif kind is _DESTINATION:
                    addresses = columns.pop()
                    keys = [await destination_key(connection, one) for one in addresses]
                    columns += [[shown(one) for one in addresses], keys]
                added += await connection.fetch(statement, *columns)
        await self.forget_owners(connection, added)
        return [(row, row["id"] in proposed) for row in added]

    async def page(
        self, wanted: SuppressionFilter, *, before: UUID | None = None, limit: int
    ) -> list[Suppression]:
        """Entries, newest first, from the one that follows `before`."""
        # The statement contains only the requested conditions, so that each can use its index.
        asked = {
            "lower(email) = lower(${})": wanted.email,
            "phone = ${}": wanted.phone,
            "token_sha256 = ${}": None if wanted.token is None else _hash_token(wanted.token),
            "reason = ${}": wanted.reason,
            "id < ${}": before,
            "(expires_at is null or expires_at > ${})": None if wanted.expired else now(),
        }
        given = {condition: value for condition, value in asked.items() if value is not None}
        conditions = [condition.format(number) for number, condition in enumerate(given, start=2)]
        where = " and ".join(["true", *conditions])
        statement = f"select * from {SUPPRESSIONS} where {where} order by id desc limit $1"
        rows = await self._database.fetch(statement, limit, *given.values())
        return [read_suppression(row) for row in rows]

    async def read(self, suppression_id: UUID) -> Suppression | None:
        """An entry, even if it has expired."""
        row = await self._database.fetchrow(_READ, suppression_id)
        return None if row is None else read_suppression(row)

    async def among(self, written: Mapping[str, str | None], category: Category | None = None) -> list[str]:
        """The addresses and phone numbers that are on the list, as the caller wrote them.

        `written` contains each with the stored form of its phone number, if it is one. With a `category`,
        only those entries count that would stop a new notification of it.
        """
        rows = await self._database.fetch(_AMONG, list(written), list(written.values()), now())
        stopped = {row["written"] for row in rows if find_suppression([_read_terms(row)], category)}
        return [one for one in written if one in stopped]

    async def remove(self, suppression_id: UUID, *, why: str | None = None, actor: str) -> None:
        """Delete an entry. Deleting it twice is not an error."""
        await self._take_off(actor, _REMOVE_ONE, suppression_id, why=why)

    async def clear_presumed_dead(self, kind: AddressKind, address: str, *, actor: str) -> None:
        """Delete the entries that an arrived message disproves: hard bounces and invalid addresses."""
        await self._take_off(actor, [_remove_by_reasons_sql(kind)], address, list(PRESUMED_DEAD))

    async def end_bounces(
        self, connection: Connection, emails: Sequence[str], *, were_unconfirmed: Sequence[str], actor: str
    ) -> None:
        """Delete the bounces of newly confirmed addresses that got a security email since they last bounced.

        The confirmation shows that this email has arrived, even if no provider reports deliveries.
        Imported bounces record no tries, so they end for the addresses that `were_unconfirmed` until now.
        """
        gone = await connection.fetch(_REMOVE_DISPROVED, emails, were_unconfirmed)
        why = "The recipient confirmed the address after the bounce"
        await self._record_removals(connection, gone, actor, why)

    async def find_stopping_required(self, connection: Connection, email: str) -> list[Suppression]:
        """The entries of an address that stop even receipts and other required emails."""
        rows = await connection.fetch(_AT_EMAIL, email, now())
        stopping = [row for row in rows if find_suppression([_read_terms(row)], ANY_REQUIRED)]
        return [read_suppression(row) for row in stopping]

    async def end_unsubscription(
        self, connection: Connection, kind: AddressKind, address: str, *, actor: str
    ) -> None:
        """Delete an address's entry with the reason `unsubscribe`, in a transaction that is about to end."""
        gone = await connection.fetch(_remove_by_reasons_sql(kind), address, [SuppressionReason.UNSUBSCRIBE])
        await self._record_removals(connection, gone, actor, "The recipient subscribed again")

    async def _take_off(
        self, actor: str, statements: Sequence[str], *values: object, why: str | None = None
    ) -> None:
        async with self._database.transaction() as connection:
            gone = [row for one in statements for row in await connection.fetch(one, *values)]
            await self._record_removals(connection, gone, actor, why)

    async def _record_removals(
        self, connection: Connection, gone: Sequence[asyncpg.Record], actor: str, why: str | None
    ) -> None:
        if gone:
            await record_all(
                connection, actor, [_build_audit_action("suppression.removed", row, why) for row in gone]
            )
            await self.forget_owners(connection, gone)

    async def forget_owners(self, connection: Connection, entries: Sequence[asyncpg.Record]) -> None:
        """Discard the cached contacts at these entries, in a transaction that is about to end."""
        held = [[row.get(name) for row in entries] for name in ("token_sha256", "key", *SINGLE_FIELDS)]
        await self._forget(connection, [row["id"] for row in await connection.fetch(_USERS_OF, *held)])


def _remove_by_reasons_sql(kind: AddressKind) -> str:
    has_address = is_address(kind, "$1")
    return f"delete from {kind.suppression_table} where {has_address} and reason = any($2) returning *"


def _hash_token(token: str) -> bytes:
    return sha256(token.encode()).digest()


def _build_audit_action(action: str, row: asyncpg.Record, why: str | None = None) -> AuditedAction:
    detail = {"reason": row["reason"], "of": next(kind.name for kind in ADDRESS_KINDS if row.get(kind.name))}
    if why is not None:
        detail["why"] = why
    return AuditedAction(action=action, subject=str(row["id"]), detail=detail)


def _read_terms(row: asyncpg.Record) -> SuppressionTerms:
    """The parts of a row that decide what it stops."""
    return msgspec.convert(dict(row), SuppressionTerms)
