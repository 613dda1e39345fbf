"""Locks users, and keeps merges and erasures apart from other changes.

To avoid deadlocks, every transaction takes its locks in this order:

1. Names, such as addresses (`lock_names`).
2. The rows of all users that it changes, in one call (`lock_users`). This also covers their merged rows.
3. Audiences and topics.
4. The lock for merges and erasures. They take it with `IN_ORDER`, and changes to members and followers share
   it. A transaction that does both must merge first.
"""

from collections.abc import Collection
from typing import Final
from uuid import UUID

from asyncpg import Record

from tidings.kit.postgres.database import Connection
from tidings.users.merged_ids import remaining_id

IN_ORDER: Final = "select pg_advisory_xact_lock(hashtext(current_schema || '.erasures'))"
"""Merges and erasures get their numbers under this lock, so no smaller number can appear later."""

# PostgreSQL only locks the rows of `locked` that are read, so this stops at the first merged row. Waiting for
# further users while holding that row could deadlock with a merge that has to change it.
_LOCK = f"""
    with locked as materialized (
        select users.*, asked_id
        from (
            select asked_id, {remaining_id("asked_id")} as id from unnest($1::uuid[]) as asked_id order by 2
        ) as asked,
        lateral (select * from users where id = asked.id for no key update) as users
    ), first_merged as (
        select * from locked where merged_into is not null limit 1
    )
    select * from first_merged
    union all
    select * from locked where not exists (select from first_merged)
"""  # noqa: S608 - constants of ours


async def lock_users(connection: Connection, user_ids: Collection[UUID]) -> dict[UUID, Record]:
    """Lock the users that these ids lead to until the transaction ends; returns their rows by the given ids.

    A row's `id` differs from its key after a merge. Erased users are included, and unknown ids are missing.
    """
    await connection.execute("savepoint lock_users")
    while True:
        rows = await connection.fetch(_LOCK, list(user_ids))
        if not any(row["merged_into"] for row in rows):
            await connection.execute("release lock_users")
            return {row["asked_id"]: row for row in rows}
        # A merge was first. Waiting for its remaining user while holding these rows could deadlock.
        await connection.execute("rollback to lock_users")


async def lock_remaining_id(connection: Connection, user_id: UUID) -> UUID:
    """Lock the user that an id leads to, and return that user's id. An unknown id is returned as it is."""
    row = (await lock_users(connection, [user_id])).get(user_id)
    return user_id if row is None else row["id"]
