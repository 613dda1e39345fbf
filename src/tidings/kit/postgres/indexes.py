"""Builds indexes on large tables, while others read and write them.

A service lists them in `migrations/indexes.sql`, as `create index <table>_<name> on <table> …`.
"""

import asyncio
import re
from collections.abc import Sequence
from importlib.resources import files
from pathlib import Path
from typing import Final, NamedTuple

import asyncpg
import structlog

from tidings.kit.postgres.pooler import is_from_pooler
from tidings.kit.postgres.session_limits import lock_timeout_sql, migration_limits_sql
from tidings.kit.postgres.urls import connected

SMALL_BYTES: Final = 32 * 1024 * 1024
"""On a table of this size, an index takes only a moment, so writers can wait for it."""
RETRY_SECONDS: Final = 1.0
"""The pause after a conflict with another process."""

log = structlog.get_logger(__name__)


class Index(NamedTuple):
    """An index of a service: its name, its table, and the rest of its definition."""

    name: str
    table: str
    rest: str


async def missing_indexes(connection: asyncpg.Connection, package: str) -> list[Index]:
    """The indexes of `package` that do not exist, or are not finished."""
    return await _filter_missing_indexes(connection, _read_declared_indexes(package))


async def build_small_indexes(connection: asyncpg.Connection, package: str) -> list[Index]:
    """Build missing indexes on small tables, in the transaction of the migration. Returns the others."""
    missing = await missing_indexes(connection, package)
    begun = {row["name"] for row in await connection.fetch(_BEGUN, [one.name for one in missing])}
    large = []
    for index in missing:
        if index.name in begun or await connection.fetchval(_BYTES, index.table) > SMALL_BYTES:
            large.append(index)
        else:
            await connection.execute(f"create index {index.name} on {index.table} {index.rest}")
    return large


async def build_indexes_concurrently(url: str, *, schema: str, indexes: Sequence[Index]) -> None:
    """Build indexes while the tables are in use, and return when all exist.

    With several processes, one builds them. If it is killed, another one continues.
    """
    while True:
        try:
            if await _build_under_lock(url, schema, indexes):
                return
        except Exception as error:  # On a broken connection, asyncpg raises even `ValueError`.
            log.warning("indexes_wait", schema=schema, error=str(error) or repr(error))
            if is_from_pooler(error):
                raise
        await asyncio.sleep(RETRY_SECONDS)


async def _build_under_lock(url: str, schema: str, indexes: Sequence[Index]) -> bool:
    """Build the indexes, unless another process does so; in that case, return False."""
    async with connected(url, server_settings={"search_path": schema}) as connection:
        await connection.execute(f'set search_path = "{schema}"; {migration_limits_sql(local=False)}')
        # This lock belongs to the session. Waiting for it in a transaction would make the other process wait,
        # too.
        if not await connection.fetchval(_TRY_LOCK, f"tidings-indexes-{schema}"):
            return not await _filter_missing_indexes(connection, indexes)
        for index in await _filter_missing_indexes(connection, indexes):
            log.info("index_begun", index=index.name)
            await _build_index(connection, index)
            log.info("index_built", index=index.name)
        return True


async def _build_index(connection: asyncpg.Connection, index: Index) -> None:
    if not await connection.fetchval(_IS_PARTITIONED, index.table):
        await _create_index_concurrently(connection, index.name, index.table, index.rest)
        return
    # PostgreSQL cannot build an index of a partitioned table in the background, but that of each partition.
    await _execute_with_lock_timeout(
        connection, f"create index if not exists {index.name} on only {index.table} {index.rest}"
    )
    for row in await connection.fetch(_PARTITIONS_WITHOUT, index.table, index.name):
        name = row["partition"] + index.name.removeprefix(index.table)
        await _create_index_concurrently(connection, name, row["partition"], index.rest)
        await _execute_with_lock_timeout(connection, f"alter index {index.name} attach partition {name}")


async def _execute_with_lock_timeout(connection: asyncpg.Connection, statement: str) -> None:
    """Run a statement that locks the table, unless it would have to wait."""
    await connection.execute(f"{lock_timeout_sql()}; {statement}")


async def _create_index_concurrently(
    connection: asyncpg.Connection, name: str, table: str, rest: str
) -> None:
    if not await connection.fetch(_NOT_VALID, [name]):
        return
    # An interrupted build leaves an unusable index.
    await connection.execute(f"drop index concurrently if exists {name}")
    await connection.execute(f"create index concurrently {name} on {table} {rest}")


def _read_declared_indexes(package: str) -> list[Index]:
    script = Path(str(files(package))) / "migrations" / "indexes.sql"
    text = script.read_text() if script.exists() else ""
    indexes = []
    for entry in filter(None, map(str.strip, _COMMENT.sub("", text).split(";"))):
        found = _INDEX.fullmatch(entry)
        if found is None:
            raise ValueError(f"{script}: write `create index <name> on <table> …;` instead of `{entry}`")
        indexes.append(Index(*found.groups()))
    return indexes


async def _filter_missing_indexes(connection: asyncpg.Connection, indexes: Sequence[Index]) -> list[Index]:
    rows = await connection.fetch(_NOT_VALID, [index.name for index in indexes])
    missing = {row["name"] for row in rows}
    return [index for index in indexes if index.name in missing]


_COMMENT: Final = re.compile(r"--.*")
# A second `create` means that a semicolon is missing.
_INDEX: Final = re.compile(r"create\s+index\s+(\w+)\s+on\s+(\w+)\s+(?!.*\bcreate\b)(.+)", re.DOTALL)
_TRY_LOCK: Final = "select pg_try_advisory_lock(hashtext($1))"
_NOT_VALID: Final = """
select name from unnest($1::text[]) as name
where not exists (select from pg_index where indexrelid = to_regclass(name) and indisvalid)
"""
_BEGUN: Final = "select name from unnest($1::text[]) as name where to_regclass(name) is not null"
_BYTES: Final = """
select pg_table_size($1::text::regclass)
    + coalesce((select sum(pg_table_size(relid)) from pg_partition_tree($1::text::regclass)), 0)::bigint
"""
_IS_PARTITIONED: Final = "select relkind = 'p' from pg_class where oid = $1::text::regclass"
_PARTITIONS_WITHOUT: Final = """
select inhrelid::regclass::text as partition from pg_inherits where inhparent = $1::text::regclass
    and not exists (
        select from pg_index part join pg_inherits attached on attached.inhrelid = part.indexrelid
        where part.indrelid = pg_inherits.inhrelid and attached.inhparent = to_regclass($2)
    )
order by inhrelid::regclass::text desc
"""
