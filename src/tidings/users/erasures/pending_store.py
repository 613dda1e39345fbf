"""SQL for erasures that wait for a last notification."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from tidings.contracts.decoding import convert
from tidings.contracts.users.erasures import PendingErasure
from tidings.kit.ids import new_id
from tidings.kit.postgres.database import Connection, Database

MAX_WAIT: Final = timedelta(hours=1)
OVERDUE_SECONDS: Final = 30
"""How often overdue erasures are searched. They are taken this much earlier, so that none is late."""
PAGE: Final = 200

_ADD = """
    insert into pending_erasures (erasure_id, user_id, address, notification_ids, erase_by, actor)
    select $3, user_id, address, $4, now() + $5::interval, $6
    from (select unnest($1::uuid[]), null union all select null, unnest($2::text[])) given (user_id, address)
    on conflict do nothing returning user_id
"""
_COVERED = "user_id = any($1) or address = any($2)"
_DEADLINE = f"select max(erase_by) from pending_erasures where {_COVERED}"
_DELETE = f"delete from pending_erasures where {_COVERED}"
_READ = "select user_id, address, actor from pending_erasures where erasure_id = $1"
_PAGE = """
    select distinct on (erasure_id) erasure_id as id, notification_ids from pending_erasures
    where erasure_id > $1 order by erasure_id limit $2
"""
_OVERDUE = "select distinct erasure_id from pending_erasures where erase_by <= now() + $1::interval limit $2"


async def add_pending(
    connection: Connection,
    user_ids: Sequence[UUID],
    addresses: Sequence[str],
    notification_ids: Sequence[UUID],
    *,
    actor: str,
) -> list[UUID]:
    """Store an erasure; returns its users. Those who already wait keep their notifications and deadline."""
    rows = await connection.fetch(_ADD, user_ids, addresses, new_id(), notification_ids, MAX_WAIT, actor)
    return [row["user_id"] for row in rows if row["user_id"]]


async def find_deadline(
    connection: Connection, user_ids: Sequence[UUID], addresses: Sequence[str]
) -> datetime | None:
    """The time by which these users and addresses are erased; None if none of them waits."""
    deadline: datetime | None = await connection.fetchval(_DEADLINE, user_ids, addresses)
    return deadline


async def delete_pending(connection: Connection, user_ids: Sequence[UUID], addresses: Sequence[str]) -> None:
    """End the wait of users and addresses, in the transaction that erases them."""
    await connection.execute(_DELETE, user_ids, addresses)


async def read_pending(connection: Connection, erasure_id: UUID) -> tuple[list[UUID], list[str], str] | None:
    """The users, the addresses and the actor of an erasure; None if it no longer waits."""
    rows = await connection.fetch(_READ, erasure_id)
    if not rows:
        return None
    user_ids = [row["user_id"] for row in rows if row["user_id"]]
    addresses = [row["address"] for row in rows if row["address"]]
    return user_ids, addresses, rows[0]["actor"]


async def list_pending(database: Database, after: UUID | None) -> list[PendingErasure]:
    """A page of waiting erasures, in the order of their ids."""
    rows = await database.fetch(_PAGE, after or UUID(int=0), PAGE)
    return [convert(dict(row), PendingErasure) for row in rows]


async def list_overdue(database: Database) -> list[UUID]:
    """The ids of some erasures that must not wait any longer."""
    rows = await database.fetch(_OVERDUE, timedelta(seconds=OVERDUE_SECONDS), PAGE)
    return [row["erasure_id"] for row in rows]
