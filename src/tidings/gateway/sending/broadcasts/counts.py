"""SQL for the number of recipients by outcome.

A trigger writes most changes (migrations/0045_counts_by_statement.sql).
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from uuid import UUID

from tidings.gateway.history.statistics.store import add_up_in_steps
from tidings.gateway.sending.broadcasts.rules import Counts
from tidings.kit.postgres.database import Connection, Database


async def read_counts(connection: Connection, ids: Sequence[UUID]) -> Mapping[UUID, Counts]:
    """The numbers of recipients of several broadcasts, by state and reason."""
    found: dict[UUID, dict[tuple[str, str], int]] = defaultdict(dict)
    for row in await connection.fetch(_READ, list(ids)):
        found[row["broadcast_id"]][row["status"], row["reason"]] = row["count"]
    return found


async def counts_of(connection: Connection, broadcast_id: UUID) -> Counts:
    """Read how many recipients one broadcast has, by state and reason."""
    return (await read_counts(connection, [broadcast_id]))[broadcast_id]


async def change_counts(connection: Connection, broadcast_id: UUID, changes: Counts) -> None:
    """Add to a broadcast's recipient counts, in the transaction of `connection`."""
    changed = [(status, reason, count) for (status, reason), count in changes.items() if count]
    if changed:
        await connection.execute(_CHANGE, broadcast_id, *map(list, zip(*changed, strict=True)))


async def add_up_counts(database: Database) -> None:
    """Merge recent changes into the recipient counts of broadcasts, unless another gateway is doing it."""
    await add_up_in_steps(database, "broadcast_changes", _ADD_UP, lock="broadcast_counts")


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
