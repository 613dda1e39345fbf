"""SQL for placeholders: users who were only stored for the token of an inbox.

A request with a new `external_id` and a known address gives the id to the user with the address. Asking for a
token before must not change that, so the placeholder is then deleted. After any other use, it is a user like
all others. A request with `confirmed` takes over no user, so its placeholder becomes the account.
"""

from collections.abc import Collection, Iterable
from uuid import UUID

from tidings.contracts.users import NewUser
from tidings.kit.postgres.database import Connection
from tidings.users.addresses import naming_columns

_ADD = "insert into placeholders select unnest($1::uuid[])"
_AMONG = "select user_id from placeholders where user_id = any($1::uuid[])"
# Rows are locked in the order of their ids, so that two statements cannot deadlock.
_KEEP = f"delete from placeholders where user_id = any(array({_AMONG} order by user_id for update))"  # noqa: S608 - a constant of ours
_ANY_NAMED = """
    select true from users join placeholders on user_id = users.id where external_id = any($1::text[])
"""
_SETTLE = """
    with named as materialized (
        select user_id, given.*
        from unnest($1::text[], $2::text[], $3::text[], $4::bool[])
            as given (external_id, email, phone, is_stated)
        join users using (external_id) join placeholders on user_id = users.id
        order by user_id for update of placeholders
    ), used as (
        delete from placeholders where user_id = any(array(select user_id from named))
    )
    delete from users using named
    where users.id = named.user_id and updated_at = created_at
        and not exists (select from push_tokens where user_id = users.id)
        and not exists (select from audience_members where user_id = users.id)
        and not named.is_stated and (
            exists (select from users_meant_by_email(named.external_id, named.email))
            or exists (select from users_meant_by_phone(named.external_id, named.email, named.phone))
        )
"""


async def add_placeholders(connection: Connection, user_ids: Collection[UUID]) -> None:
    """Mark new users, in the transaction that stores them."""
    if user_ids:
        await connection.execute(_ADD, list(user_ids))


async def placeholders_among(connection: Connection, user_ids: Collection[UUID]) -> set[UUID]:
    """The users who are placeholders."""
    return {row["user_id"] for row in await connection.fetch(_AMONG, list(user_ids))}


async def end_placeholders(connection: Connection, user_ids: Collection[UUID]) -> None:
    """Make placeholders ordinary users, because something refers to their ids."""
    if user_ids:
        await connection.execute(_KEEP, list(user_ids))


async def settle_placeholders(connection: Connection, people: Iterable[NewUser]) -> None:
    """End the placeholders that a request names, and delete those whose id belongs to another user."""
    named = [one for one in people if one.external_id is not None]
    # Even a `delete` without rows would wait for a lock on the table, such as that of `create index`.
    if named and await connection.fetchval(_ANY_NAMED, [one.external_id for one in named]):
        are_stated = [isinstance(one.confirmed, bool) for one in named]
        await connection.execute(_SETTLE, *naming_columns(named), are_stated)
