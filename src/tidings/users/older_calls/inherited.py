"""Details that an external id has inherited from a guest.

The application may not know them, so `PUT` keeps each one until a request with the id has set it. But the
address that matched may be mistyped, and the guest another person. So only a `PUT` with that address keeps
them, and it keeps none of the guest's other addresses. Once the address is confirmed, every `PUT` keeps them.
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
from tidings.users.addresses import NAMING_TYPES, TEXT_FIELDS
from tidings.users.set_times import details_in

_MARK = """
    update users set inherited_details = $2, matched_address_sha256 = $3, kept_by_put = false where id = $1
"""
_UNMARK = """
    update users
    set inherited_details = array(
        select unnest(inherited_details) except select jsonb_object_keys(given.details)
    )
    from unnest($1::uuid[], $2::jsonb[]) as given (id, details)
    where users.id = given.id and given.details ?| inherited_details
"""
_MARK_KEPT = "update users set kept_by_put = true where id = $1"
_KEEP_CONFIRMED = """
    update users set matched_address_sha256 = null, kept_by_put = false
    where id = $1 and matched_address_sha256 = $2
"""
_KEPT_BY_PUT = "select * from users where id = any($1) and kept_by_put"
_DROPPED_FIELDS = ", ".join(
    f"{name} = case when '{name}' <> all(inherited_details) then {name} end"
    for name in TEXT_FIELDS
    if name not in NAMING_TYPES
)
_DROP = f"""
    update users set {_DROPPED_FIELDS},
        attributes = attributes - array(
            select name from jsonb_object_keys(attributes) as name
            intersect select substring(unnest(inherited_details) from '^attributes[.](.*)')
        ),
        inherited_details = null, matched_address_sha256 = null, kept_by_put = false
    where id = any($1)
"""  # noqa: S608 - constants of ours


def details_of(person: NewUser) -> list[str]:
    """The names of the details for which a request has a value."""
    return _filled_details(asdict(person))


def with_inherited(new: NewUser, stored: Mapping[str, Any]) -> NewUser:
    """A user with the inherited details of a row of `users` in place of those that it lacks."""
    matched = stored["matched_address_sha256"]
    is_confirmed = matched is None and stored["confirmations"] is not None
    if not is_confirmed and matched not in map(_hash_address, new.addresses.values()):
        return new
    kept = set(stored["inherited_details"] or ()).difference(details_of(new), SINGLE_FIELDS)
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


async def mark_kept_by_put(connection: Connection, user_id: UUID) -> None:
    """Note that `PUT` took over this user. After other takeovers, details outlast a change of address."""
    await connection.execute(_MARK_KEPT, user_id)


async def drop_mistaken_details(connection: Connection, user_ids: Collection[UUID]) -> None:
    """Clear the details that `PUT` has kept, if the users no longer have the address that matched.

    Call this for users whose addresses have changed, after `unmark_inherited`.
    """
    mistaken = []
    for row in await connection.fetch(_KEPT_BY_PUT, list(user_ids)) if user_ids else ():
        present = {_hash_address(row[name]) for name in SINGLE_FIELDS if row[name]}
        if row["matched_address_sha256"] not in present:
            mistaken.append(row["id"])
    if mistaken:
        await connection.execute(_DROP, mistaken)


async def keep_confirmed_details(connection: Connection, confirmed: Sequence[tuple[UUID, str]]) -> None:
    """Let inherited details outlast a change of address, if the users confirm the addresses that matched."""
    await connection.executemany(
        _KEEP_CONFIRMED, [(user_id, _hash_address(one)) for user_id, one in confirmed]
    )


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
