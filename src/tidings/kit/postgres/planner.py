"""All settings for PostgreSQL's planner. Prefer a statement and an index that need none.

A statement must be able to run without the steps that its settings turn off. Otherwise PostgreSQL 15 to 17
add a huge cost to all its plans, which then seem equal, and may choose one that reads a whole table.

Statistics can be a minute old, and an import may have filled a table since. Before you use a setting, try a
`lateral` subquery with a `limit` or `offset 0`, which gives one look-up for each row. You can also write
`column = any(array[value])` and put that column first in `order by`. Only an index that begins with the
column has this order. Show the need for a setting in a test file named `*plans*`.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

import asyncpg

PlannerSettings = dict[str, str]
"""Values by the names of settings. Combine them with `|`."""

PLAN_ONCE: Final = {"plan_cache_mode": "force_generic_plan"}
"""For a statement that takes longer to plan than to run, such as a look-up in a partitioned table."""

PLAN_EACH_TIME: Final = {"plan_cache_mode": "force_custom_plan"}
"""For a statement whose best index depends on its values, or on the current size of a table."""

BY_INDEX: Final = {"enable_seqscan": "off", "enable_bitmapscan": "off"}
"""Reads rows with plain index scans, even if their table seems small.

Such scans also mark the index entries of dead rows, so later scans skip them before the next vacuum.
"""

BY_KEY: Final = BY_INDEX | {"enable_hashjoin": "off", "enable_mergejoin": "off"}
"""Also joins tables with one look-up for each row."""

WITH_GIN: Final = {"enable_bitmapscan": "on"}
"""An exception to `BY_KEY`, because only a bitmap scan can read a GIN index."""

BY_GIN: Final = {"enable_seqscan": "off", "enable_indexscan": "off"}
"""Reads a GIN index, even if a `limit` makes it seem cheaper to read rows until enough of them match."""

IN_INDEX_ORDER: Final = {"enable_sort": "off", "enable_incremental_sort": "off"}
"""Takes the first rows from the index that has their order, even if few rows seem to match."""

NO_JIT: Final = {"jit": "off"}
"""Compiling a statement that seems expensive takes seconds. Each service's pool has this setting."""


def planner_sql(settings: PlannerSettings, *, local: bool = True) -> str:
    """SQL that applies settings until the transaction ends, or without `local` until the session ends."""
    scope = "local" if local else "session"
    return "; ".join(f"set {scope} {name} = {value}" for name, value in settings.items())


@asynccontextmanager
async def planned(connection: asyncpg.Connection, settings: PlannerSettings) -> AsyncIterator[None]:
    """Apply settings only to the block, which must be in a transaction.

    They then return to their defaults. So do not use it in another such block, or on a `by_key` connection.
    """
    await connection.execute(planner_sql(settings))
    yield
    # After an error, the rollback ends the settings.
    await connection.execute(planner_sql(dict.fromkeys(settings, "default")))
