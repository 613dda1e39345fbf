"""Details that an external id has inherited from a guest, the user who was stored by an address alone.

The application may not know them, so `PUT` keeps each one until a request with the id has set it. But the
address that matched may be mistyped, and the guest another person. So only a `PUT` with that address keeps
them, and it keeps none of the guest's other addresses.
"""

from collections.abc import Collection, Mapping, Sequence
from hashlib import sha256
from typing import Any
from uuid import UUID

from asyncpg import Record
from msgspec.structs import asdict, replace

from tidings.contracts.channels import SINGLE_FIELDS
from tidings.contracts.users import NewUser
from tidings.kit.postgres.database import Connection
from tidings.users.addresses import TEXT_FIELDS
from tidings.users.people.set_times import details_in

_MARK = "update users set inherited_details = $2, matched_address_sha256 = $3 where id = $1"
_UNMARK = """
    update users
    set inherited_details = array(
        select unnest(inherited_details) except select jsonb_object_keys(given.details)
    )
    from unnest($1::uuid[], $2::jsonb[]) as given (id, details)
    where users.id = given.id and given.details ?| inherited_details
"""


def details_of(person: NewUser) -> list[str]:
    """The names of the details for which a request has a value."""
    return _filled_details(asdict(person))


def with_inherited(new: NewUser, stored: Record) -> NewUser:
    """A user with the inherited details of a row of `users` in place of those that it lacks."""
    if stored["matched_address_sha256"] not in map(_hash_address, new.addresses.values()):
        return new
    kept = set(stored["inherited_details"]).difference(details_of(new), SINGLE_FIELDS)
    fields = {name: stored[name] for name in TEXT_FIELDS if name in kept}
    attributes = {name: value for name, value in stored["attributes"].items() if f"attributes.{name}" in kept}
    return replace(new, **fields, attributes=attributes | new.attributes)


async def mark_inherited(connection: Connection, takeovers: Sequence[tuple[Record, NewUser]]) -> None:
    """Mark all details in these rows of `users`. Each row comes with the request that takes it over."""
    marks = [
        (row["id"], _filled_details(dict(row)), _hash_matched_address(row, new)) for row, new in takeovers
    ]
    await connection.executemany(_MARK, marks)


async def unmark_inherited(connection: Connection, details: Mapping[UUID, Collection[str]]) -> None:
    """Note that the application has set these details itself, even if their values have not changed."""
    if details:
        await connection.execute(_UNMARK, list(details), [dict.fromkeys(one) for one in details.values()])


def _hash_matched_address(guest: Record, new: NewUser) -> bytes | None:
    """The digest of the first address that both have; None if only a device has matched."""
    for kind, address in new.addresses.items():
        if address.lower() == (guest[kind.name] or "").lower():
            return _hash_address(address)
    return None


def _hash_address(address: str) -> bytes:
    return sha256(address.lower().encode()).digest()


def _filled_details(fields: Mapping[str, Any]) -> list[str]:
    return details_in({name: value for name, value in fields.items() if value is not None})
