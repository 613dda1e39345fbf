"""SQL for users who may be the same person.

A pair is a user with an external id, and one who is stored by the same address alone, while no caller has
said whether the address is confirmed. Related users are less certain, so they are only named.
"""

from typing import Final
from uuid import UUID

from tidings.contracts.channels import SINGLE_FIELDS, SINGLE_KINDS
from tidings.kit.postgres.database import Connection
from tidings.users.addresses import address_columns, is_address, is_meant, is_unstated

# The limit keeps look-ups fast if thousands of users share an address.
_OTHERS = " union all ".join(
    f"""
    select id from (
        select * from users other
        where users.{kind.name} is not null and {is_address(kind, f"users.{kind.name}")} and erased_at is null
            and {is_unstated(kind, "users")}
        order by created_at, id limit 100
    ) as other
    where {is_meant(kind, "users")} and (external_id is null) <> (users.external_id is null)
        and {is_unstated(kind)}
    """  # noqa: S608 - constants of ours
    for kind in SINGLE_KINDS
)
PAIRED: Final = f"array({_OTHERS})"
"""The ids of the users who form a pair with the user in a row of `users`."""

# Users without an external id at the present and former addresses, unless another id has that address.
_UNCLAIMED = " union ".join(
    f"""
    select other.id
    from unnest(users.former_addresses || array[{address_columns("users")}]) as address, lateral (
        select * from users other where {is_address(kind, "address")} and erased_at is null
        order by created_at, id limit 100
    ) as other
    where {" and ".join(f"{name} is null" for name in ("external_id", *SINGLE_FIELDS[:place]))}
        and not exists (
            select from users owner
            where {is_address(kind, "address")} and erased_at is null and external_id <> users.external_id
        )
    """  # noqa: S608 - the same
    for place, kind in enumerate(SINGLE_KINDS)
)
_RELATED = f"""
    select array({_UNCLAIMED} except select unnest(users.id || {PAIRED}) order by 1) from users
    where id = $1 and confirmations is null
"""  # noqa: S608 - the same


async def paired_with(connection: Connection, user_id: UUID) -> list[UUID]:
    """The users who form a pair with this one."""
    return await connection.fetchval(f"select {PAIRED} from users where id = $1", user_id) or []  # noqa: S608 - the same


async def related_to(connection: Connection, user_id: UUID) -> list[UUID]:
    """Other users who are stored by a present or former address of this one alone.

    A notice about a changed address stores such a user. But the address may also have been mistyped.
    """
    return await connection.fetchval(_RELATED, user_id) or []
