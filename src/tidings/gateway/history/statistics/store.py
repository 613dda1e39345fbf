"""SQL for the counts by hour. A trigger writes them (migrations/0015_outcomes.sql).

With a trigger, the counts agree with the table whichever code changes it, and no request has to count
notifications.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from tidings.contracts.codes import Channel, Status
from tidings.contracts.statistics import Split
from tidings.gateway.history.statistics.periods import Span
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, Database
from tidings.kit.postgres.stores import SqlStore

BATCH: Final = 5_000


@dataclass(frozen=True, slots=True, kw_only=True)
class StatisticsQuery:
    """The notifications to count, and the field that groups them. None leaves a filter open."""

    split: Split
    sandbox: bool
    channel: Channel | None = None
    template_id: str | None = None
    provider: str | None = None
    status: Sequence[Status] | None = None


@dataclass(frozen=True, slots=True)
class OutcomeCount:
    """The number of notifications in one group, such as a state, in the period with the index `period`."""

    period: int
    name: str
    count: int


class OutcomeStore(SqlStore):
    """Counts of notifications by outcome."""

    async def read(
        self, periods: Sequence[Span], wanted: StatisticsQuery, *, limit: int
    ) -> list[OutcomeCount]:
        """Count notifications in each of the consecutive `periods`, for the `limit` largest groups."""
        given = {name: value for name in _CONDITIONS if (value := getattr(wanted, name)) is not None}
        texts = [_CONDITIONS[name].format(f"${number}") for number, name in enumerate(given, start=4)]
        by_template = wanted.split is Split.TEMPLATE_ID or wanted.template_id is not None
        statement = _READ.format(
            kept="outcomes" if by_template else "outcome_totals",
            hour="hour" if len(periods) > 1 else "($1::timestamptz[])[1]",
            split=wanted.split.value,
            where=" and ".join(["hour >= ($1::timestamptz[])[1]", "hour < $2", *texts]),
        )
        beginnings = [since for since, _ in periods]
        rows = await self._database.fetch(statement, beginnings, periods[-1][1], limit, *given.values())
        return [OutcomeCount(row["period"] - 1, row["name"], row["count"]) for row in rows]

    async def add_up(self) -> None:
        """Roll pending changes up into the counts of notifications by outcome, in small batches.

        If another gateway is doing it, this does nothing.
        """
        await add_up_in_steps(self._database, "outcome_changes", _ADD_UP, lock="outcomes")

    async def remove(self, older_than: datetime, *, limit: int) -> int:
        """Delete counts of hours before a time; returns how many."""
        async with self._database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            await connection.execute("delete from outcome_totals where hour < $1", older_than)
            return len(await connection.fetch(_REMOVE, older_than, limit))


async def add_up_in_steps(database: Database, table: str, statement: str, *, lock: str) -> None:
    """Roll a table of pending changes up into the totals, in batches, unless another gateway is doing it.

    The `statement` takes up to `$1` rows and returns their number.
    """
    taken = BATCH if await database.fetchval(_ANY_CHANGES.format(table), timeout=BACKGROUND_TIMEOUT) else 0
    while taken == BATCH:
        async with database.transaction(timeout=BACKGROUND_TIMEOUT) as connection:
            if not await connection.fetchval(_TRY_LOCK, lock):
                return
            taken = await connection.fetchval(statement, BATCH)


_CONDITIONS: Final = {
    "sandbox": "sandbox = {}",
    "channel": "channel = {}",
    "template_id": "template_id = {}",
    "provider": "provider = {}",
    "status": "status = any({}::text[])",
}
# One statement reads both tables, so that changes that are being added are counted once.
_READ = """
with summed as materialized (
    select width_bucket(hour, $1::timestamptz[]) as period, name, sum(count)::bigint as count from (
        select {hour} as hour, {split} as name, count from {kept} where {where}
        union all
        select {hour}, {split}, change from outcome_changes where {where}
    ) as each
    group by 1, 2
)
select period, name, count from summed
where count > 0
    and name in (select name from summed group by name order by sum(count) desc, name limit $3)
order by period, name
"""
_TRY_LOCK = "select pg_try_advisory_xact_lock(hashtext(current_schema || '.' || $1))"
_ANY_CHANGES = "select exists (select from {})"
_ADD_UP = """
with taken as (
    delete from outcome_changes where ctid = any(array(select ctid from outcome_changes limit $1)) returning *
), added as (
    insert into outcomes
    select hour, sandbox, channel, template_id, provider, status, sum(change) from taken
    group by hour, sandbox, channel, template_id, provider, status having sum(change) <> 0
    on conflict (hour, sandbox, channel, template_id, provider, status)
        do update set count = outcomes.count + excluded.count
), totalled as (
    insert into outcome_totals
    select hour, sandbox, channel, provider, status, sum(change) from taken
    group by hour, sandbox, channel, provider, status having sum(change) <> 0
    on conflict (hour, sandbox, channel, provider, status)
        do update set count = outcome_totals.count + excluded.count
)
select count(*) from taken
"""
_REMOVE = """
delete from outcomes where ctid = any(array(select ctid from outcomes where hour < $1 limit $2)) returning 1
"""
