"""Reads the users of an audience in steps, in the order of their ids.

Each step looks at a limited number of users. So the last step takes as long as the first, even if few match.
"""

from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, replace
from time import monotonic
from typing import Any, Final
from uuid import UUID

from tidings.contracts.audiences import AudienceCount
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.planner import BY_KEY
from tidings.users.audiences.filters.sql import Parameters, Selection

FIRST: Final = UUID(int=0)
LAST: Final = UUID(int=2**128 - 1)

SMALLEST_STEP = 1_000
LARGEST_STEP = 50_000
GROWTH = 4
STEP_SECONDS = 0.1
"""Steps grow as long as they are faster than this."""
STEP_TIMEOUT = 10.0
"""The longest time for a step, which only an overloaded database exceeds."""

_STEP = """
    with looked_at as materialized (
        select users.id, users.erased_at is null and {condition} as fits from {source}
        order by users.id {direction} limit {step}
    ),
    fit as materialized (select id from looked_at where fits order by id {direction} limit {limit})
    select
        (select count(*) from looked_at) as looked_at,
        (select count(*) from fit) as fit,
        (select id from looked_at order by id {opposite} limit 1) as last_looked_at,
        (select id from fit order by id {opposite} limit 1) as last_fit,
        {result} as result
"""
_MEMBERS = """
    (
        select user_id as id from audience_members
        where audience = {number} and {span} order by user_id {direction} limit {step}
    ) as members join users using (id)
"""

# Lists contain no erased users, so this does not need the table of users.
_LIST = """
    (
        select user_id as id, null::timestamptz as erased_at from audience_members
        where audience = {number} and {span}
    ) as users
"""

Result = Callable[[Parameters], str]
"""An SQL expression about the users in `fit`, which may add parameters."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Span:
    """The ids after `start`, up to `end`. With `newest_first`, the ids descend from `start` to `end`."""

    start: UUID = FIRST
    end: UUID = LAST
    newest_first: bool = False

    def sql(self, column: str, parameters: Parameters) -> str:
        """The SQL condition that the ids in a column are in this span."""
        after, until = ("<", ">=") if self.newest_first else (">", "<=")
        start = parameters.add(self.start, "uuid")
        end = parameters.add(self.end, "uuid")
        return f"{column} {after} {start} and {column} {until} {end}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """The users that a step found, and the id after which the next one starts; None at the end."""

    count: int
    result: Any
    reached: UUID | None


async def steps(
    database: Database,
    selection: Selection,
    span: Span,
    *,
    result: Result,
    seconds: float,
    limit: int | None = None,
) -> AsyncIterator[Step]:
    """Find up to `limit` users of a selection. After `seconds`, no further step starts."""
    size = SMALLEST_STEP
    until = monotonic() + seconds
    while True:
        began = monotonic()
        step = await _run_step(database, selection, span, result, size=size, limit=limit)
        yield step
        took = monotonic() - began
        limit = None if limit is None else limit - step.count
        if step.reached is None or limit == 0 or monotonic() >= until:
            return
        span = replace(span, start=step.reached)
        if took < STEP_SECONDS / GROWTH:
            size = min(size * GROWTH, LARGEST_STEP)
        elif took > STEP_SECONDS:
            size = max(size // GROWTH, SMALLEST_STEP)


async def count_users(
    database: Database, selection: Selection, span: Span, *, seconds: float
) -> AudienceCount:
    """The number of selected users, or a part of it if counting takes longer than `seconds`."""
    count = 0
    reached = None
    async for step in steps(database, selection, span, result=lambda _: "null", seconds=seconds):
        count += step.count
        reached = step.reached
    return AudienceCount(count=count, exact=reached is None)


async def _run_step(
    database: Database, selection: Selection, span: Span, result: Result, *, size: int, limit: int | None
) -> Step:
    """Run one statement, which looks at `size` users and finds up to `limit`."""
    parameters = Parameters(selection.values)
    order = {
        "direction": "desc" if span.newest_first else "",
        "opposite": "" if span.newest_first else "desc",
        "step": parameters.add(size, "bigint"),
    }
    if selection.within is None:
        source = f"users where {span.sql('users.id', parameters)}"
    else:
        number = parameters.add(selection.within, "bigint")
        members = _LIST if selection.whole else _MEMBERS
        source = members.format(number=number, span=span.sql("user_id", parameters), **order)
    sql = _STEP.format(
        condition=selection.condition,
        source=source,
        limit=parameters.add(limit, "bigint"),
        result=result(parameters),
        **order,
    )
    (row,) = await database.fetch_planned(BY_KEY, sql, *parameters.values, timeout=STEP_TIMEOUT)
    if row["fit"] == limit:
        reached = row["last_fit"]
    else:
        reached = row["last_looked_at"] if row["looked_at"] == size else None
    return Step(count=row["fit"], result=row["result"], reached=reached)
