"""Deletes the members of deleted lists in the background, because a list can have millions."""

from typing import Final

import structlog

from tidings.kit.database import Database

BATCH: Final = 5_000

# Several processes can do this at the same time, because each locks a different list.
_TAKE: Final = "select number from deleted_audiences limit 1 for update skip locked"
_DELETE: Final = """
    delete from audience_members using (
        select user_id from audience_members where audience = $1 order by user_id limit $2
    ) as gone
    where audience = $1 and audience_members.user_id = gone.user_id returning gone.user_id
"""
_DONE: Final = "delete from deleted_audiences where number = $1"

log = structlog.get_logger(__name__)


async def empty_deleted_lists(database: Database) -> bool:
    """Delete some members; returns whether there may be more."""
    async with database.transaction() as connection:
        number = await connection.fetchval(_TAKE)
        if number is None:
            return False
        gone = await connection.fetch(_DELETE, number, BATCH)
        if len(gone) < BATCH:
            await connection.execute(_DONE, number)
            log.info("deleted_audience_emptied", number=number)
    return True
