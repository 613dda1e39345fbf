"""SQL for pairs: two users with the same address, of whom at most one has an external id."""

from typing import Final
from uuid import UUID

from tidings.contracts.channels import SINGLE_KINDS
from tidings.kit.database import Connection
from tidings.users.addresses import is_address, is_meant

# The limit keeps look-ups fast if thousands of users share an address.
_OTHERS = " union all ".join(
    f"""
    select id from (
        select * from users other
        where users.{kind.name} is not null and {is_address(kind, f"users.{kind.name}")} and erased_at is null
        order by created_at, id limit 100
    ) as other
    where {is_meant(kind, "users")} and id <> users.id
    """  # noqa: S608 - constants of ours
    for kind in SINGLE_KINDS
)
PAIRED: Final = f"array({_OTHERS})"
"""The ids of the users who form a pair with the user in a row of `users`."""


async def paired_with(connection: Connection, user_id: UUID) -> list[UUID]:
    """The users who form a pair with this one."""
    return await connection.fetchval(f"select {PAIRED} from users where id = $1", user_id) or []  # noqa: S608 - the same
