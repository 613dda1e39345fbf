"""Finds users whom callers name by `id` or by `external_id`."""

from collections.abc import Collection, Mapping
from uuid import UUID

from tidings.kit.database import Connection
from tidings.kit.ids import uuid_of

_FIND = """
    select given.name, case (select erased_at is null from users where id = given.id)
        when true then given.id
        when false then null
        else (select id from users where external_id = given.name and erased_at is null)
    end as user_id
    from unnest($1::text[], $2::uuid[]) as given (name, id)
"""


async def find_users(connection: Connection, names: Collection[str]) -> dict[str, UUID | None]:
    """The id for each name; None if no user has it, or the user is erased."""
    distinct = dict.fromkeys(names)
    storable = [name for name in distinct if "\0" not in name]
    rows = await connection.fetch(_FIND, storable, [uuid_of(name) for name in storable])
    return distinct | {row["name"]: row["user_id"] for row in rows}


def ids_of(found: Mapping[str, UUID | None], names: Collection[str]) -> list[UUID]:
    """The distinct ids that were found for these names."""
    return list(dict.fromkeys(user_id for name in names if (user_id := found[name]) is not None))
