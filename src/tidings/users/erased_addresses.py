"""Recognises the addresses of erased users by the same keyed digests as opt-outs."""

from collections.abc import Collection, Sequence
from uuid import UUID

from tidings.kit.postgres.database import Connection
from tidings.users.addresses import address_columns

_REMEMBER = f"""
    insert into erased_addresses
    select address_digest(address, $2)
    from users, unnest(array[{address_columns("users")}] || former_addresses) as address
    where id = any($1) and address is not null order by 1
    on conflict do nothing
"""  # noqa: S608 - constants of ours
_FIND = """
    select address from unnest($1::text[]) as address, unnest($2::bytea[]) as pads
    where exists (select from erased_addresses) and exists (
        select from erased_addresses where digest = address_digest(address, pads) offset 0
    )
"""


async def remember_erased_addresses(
    connection: Connection, user_ids: Collection[UUID], keys: Sequence[bytes]
) -> None:
    """Store the digests for users who are about to be erased. `keys` are those of `OptOuts`."""
    await connection.execute(_REMEMBER, list(user_ids), keys[0])


async def find_erased_addresses(
    connection: Connection, addresses: Collection[str], keys: Sequence[bytes]
) -> set[str]:
    """The addresses that an erased user had."""
    rows = await connection.fetch(_FIND, list(addresses), keys) if addresses else []
    return {row["address"] for row in rows}
