"""SQL that finds and removes the addresses of an erasure. They are in the form in which they are compared."""

from collections.abc import Sequence
from dataclasses import dataclass
from uuid import UUID

from tidings.contracts.channels import SINGLE_KINDS
from tidings.kit.postgres.database import Connection
from tidings.users.addresses import compared
from tidings.users.merged_ids import remaining_id

_PRESENT = " union all ".join(
    f"""
    select id, {compared(kind, kind.name)}, external_id is null, false from users
    where {compared(kind, kind.name)} = any($1::text[]) and {kind.name} is not null and erased_at is null
    """
    for kind in SINGLE_KINDS
)
_USES = f"""
    {_PRESENT} union all
    select id, address, external_id is null, true from users, unnest(former_addresses) as address
    where former_addresses && $1 and address = any($1)
"""
_COMPARED = ", ".join(compared(kind, kind.name) for kind in SINGLE_KINDS)
_PRESENT_ADDRESSES = f"""
    select address from users, unnest(array[{_COMPARED}]) as address
    where id = any($1) and address is not null
"""
_OWN_ADDRESSES = f"""
    select address from users, unnest(array[{_COMPARED}] || former_addresses) as address
    where id = any($1) and address is not null and coalesce(confirmations ? address, true)
    union select address from left_addresses where user_id = any($1)
"""
_ALL_ADDRESSES = f"""
    select address from users, unnest(array[{_COMPARED}] || former_addresses) as address
    where id = any($1) and address is not null
    union select address from left_addresses where user_id = any($1)
"""
_REMOVE_FORMER = """
    update users set former_addresses = nullif(array(
        select former from unnest(former_addresses) as former
        where former <> all($1::text[])
            or exists (select from left_addresses where address = former and user_id = users.id)
    ), '{}')
    where id = any($2) and former_addresses && $1
"""
# An account that is erased already counts too, so that a later call can still erase its replies.
_DELETE_REPLIES = f"""
    update replies set deleted_at = now()
    where phone = any($1) and user_id is null and (sharer_ids is null or exists (
        select from unnest(unconfirmed_ids) as account join users on users.id = {remaining_id("account")}
        where users.id = any($2) or erased_at is not null
    ))
"""
_DELETE_EXPIRED_SUPPRESSIONS = [
    f"""
    delete from {kind.suppression_table} where {compared(kind, kind.name)} = any($1) and expires_at <= now()
    """
    for kind in SINGLE_KINDS
]


@dataclass(frozen=True, slots=True)
class AddressUse:
    """A present or former address of a user."""

    user_id: UUID
    address: str
    is_guest: bool
    is_former: bool


async def find_address_uses(connection: Connection, addresses: Sequence[str]) -> list[AddressUse]:
    """The users who have or had these addresses."""
    rows = await connection.fetch(_USES, addresses) if addresses else []
    return [AddressUse(*row) for row in rows]


async def find_present_addresses(connection: Connection, user_ids: Sequence[UUID]) -> list[str]:
    """The present addresses of users, including unconfirmed ones."""
    return [row["address"] for row in await connection.fetch(_PRESENT_ADDRESSES, user_ids)]


async def find_own_addresses(connection: Connection, user_ids: Sequence[UUID]) -> list[str]:
    """The present and former addresses of users, without unconfirmed ones, which may be a stranger's."""
    return [row["address"] for row in await connection.fetch(_OWN_ADDRESSES, user_ids)]


async def find_all_addresses(connection: Connection, user_ids: Sequence[UUID]) -> list[str]:
    """The present and former addresses of users, including unconfirmed ones."""
    return [row["address"] for row in await connection.fetch(_ALL_ADDRESSES, user_ids)]


async def remove_former_addresses(
    connection: Connection, addresses: Sequence[str], user_ids: Sequence[UUID]
) -> None:
    """Remove addresses from the past of other, locked users, unless these had confirmed them."""
    await connection.execute(_REMOVE_FORMER, addresses, user_ids)


async def delete_unowned_data(
    connection: Connection, addresses: Sequence[str], user_ids: Sequence[UUID]
) -> None:
    """Delete the expired suppressions of addresses, and their replies that belong to no user.

    A reply from a shared number is only deleted if an erased account had the number unconfirmed.
    """
    await connection.execute(_DELETE_REPLIES, addresses, user_ids)
    for statement in _DELETE_EXPIRED_SUPPRESSIONS:
        await connection.execute(statement, addresses)
