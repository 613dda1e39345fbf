"""SQL for the number of recipients by outcome.

A trigger writes most changes (migrations/0045_counts_by_statement.sql).
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final
from uuid import UUID

from tidings.gateway.sending.broadcasts.rules import Counts
from tidings.kit.database import BACKGROUND_TIMEOUT, Connection, Database

BATCH: Final = 10_000


async def read_counts(connection: Connection, ids: Sequence[UUID]) -> Mapping[UUID, Counts]:
    """The numbers of recipients of several broadcasts, by state and reason."""
    found: dict[UUID, dict[tuple[str, str], int]] = defaultdict(dict)
    for row in await connection.fetch(_READ, list(ids)):
        found[row["broadcast_id"]][row["status"], row["reason"]] = row["count"]
    return found


async def change_counts(connection: Connection, broadcast_id: UUID, changes: Counts) -> None:
    """Add to the numbers of a broadcast in the transaction of `connection`."""
    changed = [(status, reason, count) for (status, reason), count in changes.items() if count]
    if changed:
        await connection.execute(_CHANGE, broadcast_id, *map(list, zip(*changed, strict=True)))


class CountStore:
    """Adds up the changes."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def add_up(self) -> None:
        """Add recent changes to the numbers. If another gateway is doing it, this does nothing."""
        taken = BATCH if await self._database.fetchval(_ANY_CHANGES, limit=BACKGROUND_TIMEOUT) else 0
        while taken == BATCH:
            async with self._database.transaction(limit=BACKGROUND_TIMEOUT) as connection:
                if not await connection.fetchval(_ALONE):
                    return
                taken = await connection.fetchval(_ADD_UP, BATCH)


# One statement reads both tables, so that changes that are being added are counted once.
_READ = """
select broadcast_id, status, reason, sum(count)::bigint as count from (
    select broadcast_id, status, reason, count from broadcast_counts where broadcast_id = any($1::uuid[])
    union all
    select broadcast_id, status, reason, change from broadcast_changes where broadcast_id = any($1::uuid[])
) as each
group by broadcast_id, status, reason having sum(count) <> 0
"""
_CHANGE = """
insert into broadcast_changes (broadcast_id, status, reason, change)
select $1, * from unnest($2::text[], $3::text[], $4::integer[])
"""
_ANY_CHANGES = "select exists (select from broadcast_changes)"
_ALONE = "select pg_try_advisory_xact_lock(hashtext(current_schema || '.broadcast_counts'))"
# The broadcast may have been deleted.
_ADD_UP = """
with taken as (
    delete from broadcast_changes where ctid = any(array(select ctid from broadcast_changes limit $1))
    returning *
), added as (
    insert into broadcast_counts
    select broadcast_id, status, reason, sum(change) from taken
    where broadcast_id in (select id from broadcasts)
    group by broadcast_id, status, reason having sum(change) <> 0
    on conflict (broadcast_id, status, reason) do update set count = broadcast_counts.count + excluded.count
)
select count(*) from taken
"""
