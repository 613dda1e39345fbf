"""Deletes removed devices after the same time as notifications."""

from datetime import timedelta
from typing import Final

import structlog

from tidings.kit.database import Database

BATCH: Final = 5_000

# Several processes can do this at the same time: each takes other rows.
_DELETE: Final = """
    with old as (
        select id from removed_push_tokens where removed_at < now() - $1::interval
        order by removed_at limit $2 for update skip locked
    )
    delete from removed_push_tokens using old where removed_push_tokens.id = old.id returning old.id
"""

log = structlog.get_logger(__name__)


async def delete_old_removals(database: Database, days: int) -> bool:
    """Delete some devices that were removed more than `days` ago; returns whether there may be more."""
    gone = await database.fetch(_DELETE, timedelta(days=days), BATCH) if days else []
    if gone:
        log.info("removed_devices_deleted", count=len(gone))
    return len(gone) == BATCH
