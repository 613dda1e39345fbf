"""SQL for the results by hour. A trigger writes their changes (migrations/0060_results.sql)."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

import asyncpg

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.results import Reaction, ResultCounts, ResultShares, ResultSplit
from tidings.gateway.history.results.reactions import BITS
from tidings.gateway.history.statistics.periods import DAY, HOUR, Span
from tidings.gateway.history.statistics.store import add_up_in_steps
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT
from tidings.kit.postgres.stores import SqlStore

Figures = tuple[ResultCounts, ResultShares]
NOTHING: Final[Figures] = ResultCounts(), ResultShares()


@dataclass(frozen=True, slots=True, kw_only=True)
class ResultQuery:
    """The notifications to count, and the field that groups them."""

    sandbox: bool
    filters: Mapping[ResultSplit, str]
    split: ResultSplit | None = None


class ResultStore(SqlStore):
    """SQL for delivery statistics: the counts and rates of outcomes such as bounces and clicks."""

    async def read(
        self, periods: Sequence[Span], wanted: ResultQuery, *, limit: int
    ) -> dict[tuple[str | None, int | None], Figures]:
        """Read the delivery statistics of the `limit` largest groups, largest first.

        Each key is a group's name and an index into `periods`; None stands for all groups, or all periods.
        Groups and periods without notifications are left out.
        """
        needed = {*wanted.filters, wanted.split} - {None}
        # The second condition lets PostgreSQL use the partial indexes.
        filters = [
            f"{name} = ${number} and {name} <> ''" for number, name in enumerate(wanted.filters, start=7)
        ]
        statement = _read_sql(
            level=next(level for level, fields in _LEVELS.items() if needed <= fields),
            period="width_bucket(hour, $1::timestamptz[]) - 1" if len(periods) > 1 else "0",
            name=wanted.split or "''",
            where=" and ".join(["hour >= ($1::timestamptz[])[1] and hour < $2 and sandbox = $4", *filters]),
        )
        beginnings = [since for since, _ in periods]
        values = beginnings, periods[-1][1], limit, wanted.sandbox, *_whole_days(periods)
        rows = await self._database.fetch(statement, *values, *wanted.filters.values())
        return {(row["name"], row["period"]): _figures_from_row(row) for row in rows}

    async def span_of(self, broadcast_id: str) -> Span | None:
        """The hours in which a broadcast's notifications were accepted; None if none has a result yet."""
        ((first, last),) = await self._database.fetch(_SPAN, broadcast_id)
        return None if first is None else (first, last + HOUR)

    async def add_up(self) -> None:
        """Roll pending changes up into the delivery statistics, unless another gateway is doing it."""
        await add_up_in_steps(self._database, "result_changes", _ADD_UP, lock="results")

    async def remove(self, older_than: datetime, *, limit: int) -> int:
        """Delete a batch of delivery statistics of days before `older_than`; returns the number of rows."""
        levels = [f"{level} {unit}" for level in _LEVELS for unit in _UNITS]
        # Days are deleted whole, so that they always agree with their hours.
        before = _start_of_day(older_than)
        return len(await self._database.fetch(_REMOVE, levels, before, limit, timeout=BACKGROUND_TIMEOUT))


def _start_of_day(moment: datetime) -> datetime:
    return moment.astimezone(UTC).replace(hour=0, minute=0, second=0, microsecond=0)


def _whole_days(periods: Sequence[Span]) -> Span:
    """The part of `periods` that consists of whole UTC days, for which daily totals can replace hourly ones.

    The range is empty if a period other than the first begins within a UTC day.
    """
    since = periods[0][0]
    until = periods[-1][1]
    first = _start_of_day(since)
    if until - first < DAY or any(edge != _start_of_day(edge) for edge, _ in periods[1:]):
        return until, until
    return first if first == since else first + DAY, _start_of_day(until)


def _figures_from_row(row: asyncpg.Record) -> Figures:
    attempted = row["sent"] + row["refused"] + row["failed"]
    counts = ResultCounts(
        total=row["total"],
        skipped=row["skipped"] - row["digested"],
        attempted=attempted,
        sent=row["sent"] - row["returned"],
        bounced=row["returned"] + row["refused"],
        **{name: row[name] for name in _SHOWN},
    )
    wholes = dict.fromkeys(("sent", "delivered", "bounced", "failed"), attempted)
    wholes |= {one.value: row[f"could_be_{one}"] for one in Reaction}
    # A notification can bounce after a reaction, and is then no longer part of the whole.
    shares = {name: min(1.0, getattr(counts, name) / whole) for name, whole in wholes.items() if whole}
    return counts, ResultShares(**shares)


_OF_RECIPIENTS: Final = {ResultSplit.MAILBOX_PROVIDER, ResultSplit.COUNTRY}
_LEVELS: Final = {
    "recipients": {ResultSplit.CHANNEL, *_OF_RECIPIENTS},
    "content": set(ResultSplit) - _OF_RECIPIENTS,
    "all": set(ResultSplit),
}
"""The fields that each level keeps. A query reads the first level that has the fields it needs."""
_UNITS: Final = ("hour", "day")
"""Each level is stored by both. A day is in UTC, and its `hour` is its first one."""
_COLUMNS: Final = (
    *("waiting", "skipped", "digested", "sent", "delivered", "returned", "refused", "failed"),
    *(one.value for one in BITS),
    "parts",
)
"""The columns of `results` that count. `_as_results_sql` has the condition for each. They can overlap."""
_SHOWN: Final = tuple(name for name in _COLUMNS if name not in {"skipped", "sent", "returned", "refused"})


def _format_columns(pattern: str, names: Sequence[str] = _COLUMNS) -> str:
    """Format each column name with `pattern`, as a comma-separated list for SQL."""
    return ", ".join(pattern.format(name) for name in names)


def _reaction_denominator_sql(reaction: Reaction) -> str:
    """SQL that counts the sent notifications that can report this reaction, such as a click."""
    channels = _format_columns("'{}'", [name for name, one in CHANNELS.items() if reaction in one.reactions])
    unable = _UNSEEN_PUSHES if reaction in CHANNELS[Channel.PUSH].reactions else "0"
    return f"sum(sent - returned) filter (where channel in ({channels})) - {unable} as could_be_{reaction}"


_UNSEEN_PUSHES = """
    case when sum(seen) filter (where channel = 'push') = 0
        then sum(sent - returned) filter (where channel = 'push') else 0 end
"""
"""A group's push notifications if none was seen. Only browsers report that, and results lack the provider."""
_FIELDS = ", ".join(ResultSplit)
_COUNTS = ", ".join(_COLUMNS)
_SUMS = _format_columns("sum({0}) as {0}")
_INTEGER_SUMS = _format_columns("sum({0})::integer as {0}")
_TOTAL = "sum(waiting + skipped - digested + sent + refused + failed)"
_WAS_SENT = "status in ('sent', 'delivered', 'bounced')"
_REACTIONS = ", ".join(
    f"case when reactions & {bit} <> 0 then change else 0 end as {name}" for name, bit in BITS.items()
)
_DENOMINATORS = ", ".join(map(_reaction_denominator_sql, Reaction))


def _as_results_sql(changes: str) -> str:
    """SQL for the rows of `changes` in the form of `results`. Labels are in the order of `ResultLabels`."""
    return f"""
    select hour, sandbox, channel, template_id, coalesce(broadcast_id::text, '') as broadcast_id,
        coalesce(split_part(labels, ' ', 2), '') as category,
        coalesce(split_part(labels, ' ', 3), '') as sender,
        coalesce(split_part(labels, ' ', 4), '') as mailbox_provider,
        coalesce(split_part(labels, ' ', 5), '') as country,
        case when status in ('retrying', 'parked') then change else 0 end as waiting,
        case when status in ('suppressed', 'expired', 'cancelled') then change else 0 end as skipped,
        case when is_digested then change else 0 end as digested,
        case when {_WAS_SENT} then change else 0 end as sent,
        case when status = 'delivered' then change else 0 end as delivered,
        case when status = 'bounced' then change else 0 end as returned,
        case when status = 'failed' and is_refused then change else 0 end as refused,
        case when status = 'dead_lettered' or status = 'failed' and is_refused is not true
            then change else 0 end as failed,
        {_REACTIONS},
        case when {_WAS_SENT} then change * coalesce(nullif(split_part(labels, ' ', 1), '')::integer, 0)
            else 0 end as parts
    from {changes}
    """


def _read_sql(*, level: str, period: str, name: str, where: str) -> str:
    """SQL for the figures of the `$3` largest groups. Daily totals replace the hours from `$5` to `$6`."""
    # One statement reads both tables, so that changes that are being added are counted once.
    return f"""
    with summed as materialized (
        select {period} as period, {name}::text as name, channel, {_INTEGER_SUMS} from (
            select hour, {_FIELDS}, {_COUNTS} from results
            where level = '{level} hour' and hour < $5 and {where}
            union all
            select hour, {_FIELDS}, {_COUNTS} from results
            where level = '{level} day' and hour >= $5 and hour < $6 and {where}
            union all
            select hour, {_FIELDS}, {_COUNTS} from results
            where level = '{level} hour' and hour >= $6 and {where}
            union all
            select hour, {_FIELDS}, {_COUNTS} from ({_as_results_sql("result_changes")}) as recent
            where {where}
        ) as each
        group by 1, 2, 3
    ), largest as (
        select name from summed group by name order by {_TOTAL} desc, name limit $3
    )
    select name, period, {_TOTAL} as total, {_SUMS}, {_DENOMINATORS}
    from summed group by cube (name, period)
    having {_TOTAL} + sum(digested) > 0 and (name is null or name in (select name from largest))
    order by total desc, name
    """


def _at_each_level_sql(rows: str) -> str:
    """SQL that sums up `rows` for each level and unit. Fields that a level does not keep are empty."""
    return " union all ".join(
        f"""
        select '{level} {unit}', date_trunc('{unit}', hour, 'UTC'), sandbox,
            {", ".join(one if one in kept else "''" for one in ResultSplit)}, {_SUMS}
        from {rows} group by 2, sandbox, {", ".join(sorted(kept))}
        """
        for level, kept in _LEVELS.items()
        for unit in _UNITS
    )


_ADD_UP = f"""
with changes as (
    delete from result_changes where ctid = any(array(select ctid from result_changes limit $1)) returning *
), added as (
    {_as_results_sql("changes")}
), stored as (
    insert into results (level, hour, sandbox, {_FIELDS}, {_COUNTS})
    {_at_each_level_sql("added")}
    on conflict on constraint results_pkey do update set {_format_columns("{0} = results.{0} + excluded.{0}")}
)
select count(*) from changes
"""
_SPAN = """
select min(hour), max(hour) from (
    select hour from results where broadcast_id = $1 and broadcast_id <> '' and level = 'content hour'
    union all
    select hour from result_changes where broadcast_id::text = $1
) as each
"""
_REMOVE = """
delete from results
where ctid = any(array(select ctid from results where level = any($1::text[]) and hour < $2 limit $3))
returning 1
"""
