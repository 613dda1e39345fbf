"""SQL for pairs: two users with the same address, of whom at most one has an external id."""

from typing import Final
from uuid import UUID

from tidings.contracts.channels import SINGLE_FIELDS, SINGLE_KINDS
from tidings.kit.database import Connection
from tidings.users.addresses import compared, is_address, is_meant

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

# An application's notice about a changed address goes to the old one, and so stores a user with it.
_LEFT_BEHIND = " union all ".join(
    f"""
    select other.id from unnest(users.former_addresses) as former, lateral (
        select * from users other where {compared(kind, kind.name)} = former and erased_at is null
        order by created_at, id limit 100
    ) as other
    where {" and ".join(f"{name} is null" for name in ("external_id", *SINGLE_FIELDS[:place]))}
        and id <> users.id
    """  # noqa: S608 - the same
    for place, kind in enumerate(SINGLE_KINDS)
)
EVER_PAIRED: Final = f"array(select distinct id from ({_OTHERS} union all {_LEFT_BEHIND}) as ids order by id)"  # noqa: S608 - the same
"""The same with the users who have nothing but a former address of that user, for exports and erasures."""


async def paired_with(connection: Connection, user_id: UUID, ids: str = PAIRED) -> list[UUID]:
    """The users who form a pair with this one. `ids` can be `EVER_PAIRED`."""
    return await connection.fetchval(f"select {ids} from users where id = $1", user_id) or []  # noqa: S608 - the same
