"""SQL for the broadcasts that still have to create a notification for a user."""

from uuid import UUID

import msgspec

from tidings.contracts.users.people import WaitingBroadcast
from tidings.kit.database import Database


async def waiting_broadcasts(
    database: Database, user_id: UUID, *, only_tests: bool
) -> list[WaitingBroadcast]:
    """The broadcasts that have listed the user and have not ended, oldest first."""
    async with database.connection() as connection:
        rows = await connection.fetch(_WAITING, user_id, only_tests)
    return [msgspec.convert(dict(row), WaitingBroadcast) for row in rows]


_WAITING = """
select b.id, b.request ->> 'name' as name, b.status, b.sandbox, r.due_at
from broadcast_recipients r join broadcasts b on b.id = r.broadcast_id
where r.user_id = $1 and r.due_at is not null and b.finished_at is null and (b.sandbox or not $2)
order by b.id
"""
