"""SQL for users who may be the same person.

A pair is a user with an external id, and one who is stored by the same address alone, while no caller has
said whether the address is confirmed. Related users are less certain, so they are only named.
"""

from typing import Final
from uuid import UUID

from tidings.kit.postgres.database import Connection

# Two email addresses mean two people, even with one phone number.
# The limits keep look-ups fast if thousands of users share an address.
PAIRED: Final = """
    array(
        select id from (
            select * from users other
            where users.email is not null and is_unstated(users.confirmations, lower(users.email))
                and lower(email) = lower(users.email) and erased_at is null
            order by created_at, id limit 100
        ) as other
        where (external_id is null) <> (users.external_id is null)
            and is_unstated(confirmations, lower(email))
        union all
        select id from (
            select * from users other
            where users.phone is not null and is_unstated(users.confirmations, users.phone)
                and phone = users.phone and erased_at is null
            order by created_at, id limit 100
        ) as other
        where (external_id is null) <> (users.external_id is null)
            and is_unstated(confirmations, phone) and (email is null or users.email is null)
    )
"""
"""The ids of the users who form a pair with the user in a row of `users`."""

# Users without an external id at the present and former addresses, unless another id has that address.
_RELATED = f"""
    select array(
        select other.id from unnest(users.former_addresses || users.email) as address, lateral (
            select * from users other where lower(email) = lower(address) and erased_at is null
            order by created_at, id limit 100
        ) as other
        where external_id is null
            and not exists (select from users_at('email', address) where external_id <> users.external_id)
        union
        select other.id from unnest(users.former_addresses || users.phone) as address, lateral (
            select * from users other where phone = address and erased_at is null
            order by created_at, id limit 100
        ) as other
        where external_id is null and email is null
            and not exists (select from users_at('phone', address) where external_id <> users.external_id)
        except select unnest(users.id || {PAIRED})
        order by 1
    )
    from users where id = $1 and confirmations is null
"""  # noqa: S608 - a constant of ours


async def paired_with(connection: Connection, user_id: UUID) -> list[UUID]:
    """The users who form a pair with this one."""
    return await connection.fetchval(f"select {PAIRED} from users where id = $1", user_id) or []  # noqa: S608 - the same


async def related_to(connection: Connection, user_id: UUID) -> list[UUID]:
    """Other users who are stored by a present or former address of this one alone.

    A notice about a changed address stores such a user. But the address may also have been mistyped.
    """
    return await connection.fetchval(_RELATED, user_id) or []
