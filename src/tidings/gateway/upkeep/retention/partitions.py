"""SQL for partitions: creating those of the coming weeks, listing and dropping.

A drop does not read its week. The few rows that must stay are locked and copied to a new table while
requests continue, so the exclusive lock only covers a second search and the exchange of the tables. In the
default partition, these rows would slow down the creation of each new week.
"""

import asyncio
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from io import BytesIO
from typing import Final
from uuid import UUID

import asyncpg

from tidings.gateway.notifications.states import WAITING
from tidings.kit.audit.store import ACTOR
from tidings.kit.audit.store import record as audit
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.ids import first_id_at
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.planner import BY_INDEX, planned
from tidings.kit.postgres.session_limits import LONGEST_USE, TABLE_WAIT, lock_timeout_sql
from tidings.kit.postgres.stores import SqlStore

WEEK: Final = timedelta(days=7)
CREATE_TIMEOUT: Final = 10.0
MAX_KEPT: Final = 50_000
"""The most notifications that are copied out of a week. They cannot change during these seconds."""
COPY_BATCH: Final = 200

_KEYS: Final = {"notifications": "id", "events": "notification_id"}
"""The partitioned tables, in the order in which writers lock them."""
_DEFAULTS: Final = [f"{table}_default" for table in _KEYS]


class Busy(Exception):
    """Work on a partition is not possible now, for example because its tables are in use. Retry later."""


class Interrupted(Busy):
    """Concurrent requests made the last step of a partition change fail, after it had delayed them."""


@dataclass(frozen=True, slots=True)
class Week:
    """Seven days from a Monday, 00:00 UTC, as a range of ids. UUIDv7 ids begin with their time."""

    monday: datetime

    @classmethod
    def of(cls, moment: datetime) -> Week:
        """The week that contains a time."""
        day = moment.astimezone(UTC).replace(hour=0, minute=0, second=0, microsecond=0)
        return cls(day - timedelta(days=day.weekday()))

    @property
    def first(self) -> UUID:
        """The least id of the week."""
        return first_id_at(self.monday)

    @property
    def end(self) -> UUID:
        """The least id of the next week."""
        return first_id_at(self.monday + WEEK)

    @property
    def suffix(self) -> str:
        """The end of a partition's name, such as `20270104`."""
        return f"{self.monday:%Y%m%d}"

    def following(self, count: int) -> Iterator[Week]:
        """Yield this week and the `count` weeks after it."""
        return (Week(self.monday + number * WEEK) for number in range(count + 1))


@dataclass(frozen=True, slots=True)
class Partition:
    """A partition of `notifications`, and the partition of `events` with the same suffix.

    It contains the ids from `first` (None: no lower bound) and before `end`. Both are None for the default
    partition, which contains all other ids.
    """

    suffix: str
    first: UUID | None
    end: UUID | None
    file: int
    """Identifies the table, because its replacement has the same name."""
    size: int = field(compare=False)
    """The bytes of its notifications, without indexes and long values."""

    def overlaps(self, week: Week) -> bool:
        """Whether the partition's range of ids overlaps that of `week`; False for the default partition."""
        if self.end is None:
            return False
        return self.end > week.first and (self.first is None or self.first < week.end)


class PartitionStore(SqlStore):
    """The partitions of notifications and their events."""

    async def partitions(self) -> list[Partition]:
        """All partitions, oldest first."""
        async with self._database.connection(timeout=CREATE_TIMEOUT) as connection:
            return await _list_partitions(connection)

    async def make(self, weeks: Sequence[Week]) -> list[Week]:
        """Create missing partitions; returns their weeks.

        Rows of such a week in the default partition are moved.

        Raises:
            Busy: the default partition could not be locked immediately.
        """
        made = []
        known = await self.partitions()
        for week in (week for week in weeks if not any(one.overlaps(week) for one in known)):
            async with self._database.transaction(timeout=CREATE_TIMEOUT) as connection:
                # Gateways that start at the same time wait for each other here, and the later ones find the
                # partitions.
                await connection.execute(_LOCK)
                if not any(one.overlaps(week) for one in await _list_partitions(connection)):
                    await _check_tables_free(connection, _DEFAULTS)
                    await _lock_tables(connection, _DEFAULTS)
                    for table, key in _KEYS.items():
                        await _create_partition(connection, table, key, week)
                    made.append(week)
        return made

    async def rows_outside(self, limit: int) -> int:
        """The number of notifications in the default partition, counted up to `limit`."""
        count: int = await self._database.fetchval(_COUNT_OUTSIDE, limit, timeout=CREATE_TIMEOUT)
        return count

    async def count_notifications_to_keep(self, partition: Partition, unchanged_since: datetime) -> int:
        """Count the notifications that must be copied out of an expired partition before it is dropped.

        They are unfinished, or have changed after `unchanged_since`. The count is exact up to `MAX_KEPT`.
        """
        async with self._database.transaction(timeout=LONGEST_USE) as connection:
            if not await connection.fetchval(_HAS_INDEX):
                raise Busy("the index notifications_changed_late is not built yet")
            return len(await _find_ids_to_keep(connection, partition, unchanged_since))

    async def drop(self, partition: Partition, *, unchanged_since: datetime) -> int:
        """Drop a partition without reading it. Returns an estimate of the deleted notifications.

        Notifications that are unfinished, or have changed after `unchanged_since`, stay in a new partition
        with the same name.

        Raises:
            Busy: the tables are in use, or another gateway is dropping it.
        """
        parts = {table: f"{table}_{partition.suffix}" for table in _KEYS}
        name = parts["notifications"]
        async with self._database.transaction(timeout=LONGEST_USE) as connection:
            if not await connection.fetchval(_TRY_LOCK):
                raise Busy("another process changes partitions or builds an index")
            if partition not in await _list_partitions(connection):
                raise Busy("another gateway has dropped it")
            await _check_tables_free(connection, [*parts.values(), *_DEFAULTS])
            # All requests wait for the second search. If it lacks an index, the first one already fails.
            await connection.execute("set local statement_timeout = '2s'")
            kept = await _find_ids_to_keep(connection, partition, unchanged_since)
            if len(kept) > MAX_KEPT:
                raise Busy("more of its notifications have changed")
            count: int = max(await connection.fetchval(_ESTIMATE, name) - len(kept), 0)
            for table, part in parts.items() if kept else ():
                await _copy_kept_rows(connection, table, part, kept)
            await _lock_tables(connection, [*_KEYS, *parts.values(), *_DEFAULTS])
            if not set(await _find_ids_to_keep(connection, partition, unchanged_since)) <= set(kept):
                raise Interrupted("another of its notifications has changed")
            await connection.execute(f"drop table {', '.join(parts.values())}")
            for table, part in parts.items() if kept else ():
                await connection.execute(f"alter table kept_{part} rename to {part}")
                await _attach_partition(connection, table, part, partition.first, partition.end)
            detail = {"first": partition.first, "end": partition.end, "notifications": count}
            await audit(connection, ACTOR, "partition.dropped", name, detail | {"kept": len(kept)})
        return count


async def _list_partitions(connection: Connection) -> list[Partition]:
    rows = await connection.fetch(_LIST)
    found = [Partition(**row) for row in rows]
    return sorted(found, key=lambda one: (one.end is None, one.end or UUID(int=0)))


async def _find_ids_to_keep(
    connection: Connection, partition: Partition, unchanged_since: datetime
) -> list[UUID]:
    """The notifications that must survive the drop of a partition: unfinished or recently changed ones."""
    # Plain index scans mark the entries of dead rows, so a second search is quick even without a vacuum.
    async with planned(connection, BY_INDEX):
        rows = await connection.fetch(_kept_sql(f"notifications_{partition.suffix}"), unchanged_since)
    return [row["id"] for row in rows]


async def _copy_kept_rows(connection: Connection, table: str, part: str, ids: Sequence[UUID]) -> None:
    """Lock the rows of these notifications in a partition, and copy them to a new table, `kept_<part>`."""
    await connection.execute(f"create table kept_{part} (like {table} including all)")
    chosen = f"select * from {part} where {_KEYS[table]} = any($1::uuid[]) for update"  # noqa: S608 - our own names
    for chunk in in_chunks(ids, COPY_BATCH):
        rows = BytesIO()
        async with planned(connection, BY_INDEX):
            await connection.copy_from_query(chosen, chunk, output=rows)
        # Without `freeze`, a reader with an older snapshot would find the new table empty.
        await connection.copy_to_table(f"kept_{part}", source=BytesIO(rows.getvalue()), freeze=True)


async def _check_tables_free(connection: Connection, tables: Sequence[str]) -> None:
    """Raise `Busy` if a long transaction uses the tables. This check delays no request."""
    # Autovacuum gives way to this kind of lock after a second.
    await _lock_tables(connection, tables, mode="share update exclusive", seconds=2)
    if holders := await connection.fetch(_HOLDERS, tables):
        await asyncio.sleep(TABLE_WAIT)
        lasting = [one["pid"] for one in await connection.fetch(_HOLDERS, tables) if one in holders]
        if lasting:
            raise Busy(f"a long transaction, such as a backup, uses the tables: pid {lasting[0]}")


async def _lock_tables(
    connection: Connection, tables: Sequence[str], mode: str = "access exclusive", seconds: float = TABLE_WAIT
) -> None:
    # Without `only`, this would also wait for the vacuum of any other week.
    names = ", ".join(f"only {table}" for table in tables)
    try:
        await connection.execute(
            f"{lock_timeout_sql(seconds)}; lock table {names} in {mode} mode; {lock_timeout_sql(0)}"
        )
    except (asyncpg.LockNotAvailableError, asyncpg.DeadlockDetectedError) as error:
        raise (Interrupted if mode == "access exclusive" else Busy)(str(error)) from error


async def _create_partition(connection: Connection, table: str, key: str, week: Week) -> None:
    # Created separately and then attached, a partition only locks the default partition, which is hardly ever
    # used.
    part = f"{table}_{week.suffix}"
    await connection.execute(f"create table {part} (like {table} including defaults)")
    await connection.execute(
        f"""
        with its as (delete from {table}_default where {key} >= $1 and {key} < $2 returning *)
        insert into {part} select * from its
        """,  # noqa: S608 - our own names
        week.first,
        week.end,
    )
    await _attach_partition(connection, table, part, week.first, week.end)


async def _attach_partition(
    connection: Connection, table: str, part: str, first: UUID | None, end: UUID | None
) -> None:
    if table == "events":
        # It has no primary key, so a publication for all tables would forbid updates and deletions.
        await connection.execute(f"alter table {part} replica identity full")
    lower = "minvalue" if first is None else f"'{first}'"
    await connection.execute(
        f"alter table {table} attach partition {part} for values from ({lower}) to ('{end}')"
    )


_LOCK = "select pg_advisory_xact_lock(hashtext(current_schema || '.partitions'))"
# The second lock is that of kit/postgres/indexes.py: an index stays unfinished if a partition goes during
# its build.
_TRY_LOCK = """
select pg_try_advisory_xact_lock(hashtext(current_schema || '.partitions'))
    and pg_try_advisory_xact_lock(hashtext('tidings-indexes-' || current_schema))
"""
_HAS_INDEX = "select indisvalid from pg_index where indexrelid = to_regclass('notifications_changed_late')"
_LIST = """
select substring(part.relname from 'notifications_(.*)') as suffix,
    substring(bound from $$FROM \\('([0-9a-f-]{36})'$$)::uuid as first,
    substring(bound from $$TO \\('([0-9a-f-]{36})'$$)::uuid as end,
    part.oid as file, coalesce(pg_relation_size(part.oid), 0) as size
from pg_inherits
join pg_class part on part.oid = inhrelid
cross join lateral pg_get_expr(part.relpartbound, part.oid) as bound
where inhparent = 'notifications'::regclass
"""
_COUNT_OUTSIDE = "select count(*) from (select from notifications_default limit $1) as outside"
_HOLDERS = """
select distinct virtualtransaction, pid from pg_locks
where relation = any($1::text[]::regclass[]) and pid is distinct from pg_backend_pid()
    and database = (select oid from pg_database where datname = current_database())
"""
_ESTIMATE = """
select coalesce(nullif(pg_stat_get_live_tuples(oid), 0), reltuples::bigint) from pg_class
where oid = $1::text::regclass
"""


def _kept_sql(table: str) -> str:
    # Each part has a partial index. The last one repeats the condition of `notifications_changed_late`.
    return f"""
    select distinct id from (
        (select id from {table} where status in ('{"', '".join(WAITING)}') limit {MAX_KEPT + 1})
        union all (select id from {table} where dispatch_at is not null limit {MAX_KEPT + 1})
        union all (
            select id from {table}
            where updated_at >= $1 and date_bin('7 days', updated_at, '2001-01-01 00:00+00')
                > to_timestamp(('x' || translate(left(id::text, 13), '-', ''))::bit(48)::bigint / 1000)
            limit {MAX_KEPT + 1}
        )
    ) as kept order by id
    """  # noqa: S608 - our own constants
