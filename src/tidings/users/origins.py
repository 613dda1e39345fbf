"""Tells users who only got messages from those whom a caller has stored on purpose."""

from collections.abc import Collection
from enum import StrEnum
from typing import Final
from uuid import UUID

from tidings.kit.postgres.database import Connection
from tidings.users.addresses import address_columns


class Origin(StrEnum):
    """The most deliberate kind of call that has named a user. It only changes to a later kind."""

    TEST_SEND = "test_send"
    SEND = "send"
    STORED = "stored"


# The receivers of broadcasts and the members of deleted lists are in the same table, but have no audience.
_IS_LISTED = """exists (
    select from audience_members join audiences on audiences.number = audience_members.audience
    where user_id = users.id offset 0
)"""
IS_ONE_OFF: Final = f"""(
    users.external_id is null and coalesce({address_columns("users")}) is not null
    and coalesce(users.origin <> '{Origin.STORED}', users.attributes = '{{}}') and not {_IS_LISTED}
)"""
"""The SQL condition that only sends to an address have stored a guest.

Guests from earlier releases have no origin, so their attributes decide.
"""
IS_TEST_ONLY: Final = f"(users.origin is not distinct from '{Origin.TEST_SEND}' and not {_IS_LISTED})"
"""The SQL condition that only sends with test keys have named a user."""

_MARK_LIVE = f"""
    update users set origin = '{Origin.SEND}' where id = any($1::uuid[]) and origin = '{Origin.TEST_SEND}'
"""  # noqa: S608 - constants of ours
_LIVE_AMONG = f"""
    select id from users where id = any($1::uuid[]) and origin is distinct from '{Origin.TEST_SEND}'
"""  # noqa: S608 - the same


async def live_users_among(connection: Connection, user_ids: Collection[UUID]) -> set[UUID]:
    """The users whom a live key has stored or named."""
    return {row["id"] for row in await connection.fetch(_LIVE_AMONG, list(user_ids))}


async def mark_live(connection: Connection, user_ids: Collection[UUID]) -> None:
    """Note that a send with a live key has named these users. The transaction must have locked them."""
    if user_ids:
        await connection.execute(_MARK_LIVE, list(user_ids))
