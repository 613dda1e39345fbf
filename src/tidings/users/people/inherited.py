"""Details that an external id has inherited from a guest, the user who was stored by an address alone.

The application may not know them, so `PUT` keeps each one until a request with the id has set it. A `PUT`
that replaces an address keeps none: the address may have been mistyped, and the guest another person.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Any
from uuid import UUID

from asyncpg import Record
from msgspec.structs import asdict, replace

from tidings.contracts.users import NewUser
from tidings.kit.database import Connection
from tidings.users.addresses import TEXT_FIELDS
from tidings.users.people.set_times import details_in

_GIVEN = "unnest($1::uuid[], $2::jsonb[]) as given (id, details)"
_NAMES = "select jsonb_object_keys(given.details)"
_MARK = f"update users set inherited_details = array({_NAMES}) from {_GIVEN} where users.id = given.id"  # noqa: S608 - constants of ours
_UNMARK = f"""
    update users set inherited_details = array(select unnest(inherited_details) except {_NAMES})
    from {_GIVEN} where users.id = given.id and given.details ?| inherited_details
"""  # noqa: S608 - the same


def details_of(person: NewUser) -> list[str]:
    """The names of the details for which a request has a value."""
    return _filled_details(asdict(person))


def with_inherited(new: NewUser, stored: Record) -> NewUser:
    """A user with the inherited details of a row of `users` in place of those that it lacks."""
    if _replaces_address(new, stored):
        return new
    kept = set(stored["inherited_details"] or ()).difference(details_of(new))
    fields = {name: stored[name] for name in TEXT_FIELDS if name in kept}
    attributes = {name: value for name, value in stored["attributes"].items() if f"attributes.{name}" in kept}
    return replace(new, **fields, attributes=attributes | new.attributes)


async def mark_inherited(connection: Connection, guests: Iterable[Record]) -> None:
    """Mark all details in these rows of `users`, which are being taken over."""
    await _update_marks(connection, _MARK, {row["id"]: _filled_details(dict(row)) for row in guests})


async def unmark_inherited(connection: Connection, details: Mapping[UUID, Collection[str]]) -> None:
    """Note that the application has set these details itself, even if their values have not changed."""
    await _update_marks(connection, _UNMARK, details)


def _replaces_address(new: NewUser, stored: Record) -> bool:
    """Whether a request has another address in place of one that the application has set."""
    inherited = stored["inherited_details"] or ()
    return any(
        stored[kind.name].lower() != address.lower()
        for kind, address in new.addresses.items()
        if stored[kind.name] and kind.name not in inherited
    )


async def _update_marks(
    connection: Connection, statement: str, details: Mapping[UUID, Collection[str]]
) -> None:
    if details:
        await connection.execute(statement, list(details), [dict.fromkeys(one) for one in details.values()])


def _filled_details(fields: Mapping[str, Any]) -> list[str]:
    return details_in({name: value for name, value in fields.items() if value is not None})
