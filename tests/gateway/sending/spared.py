"""Checks that statements leave other rows alone, and changes rows between two statements."""

from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager

import asyncpg


@asynccontextmanager
async def unchanged(admin: asyncpg.Connection, keys: Iterable[object], *columns: str) -> AsyncIterator[None]:
    """Fail if the block writes a row that has one of the keys in one of the columns, such as `events.status`.

    The first column must contain all keys. `xmin` also shows an update that stores the same values.
    """
    wanted = {str(key) for key in keys}

    async def read(column: str) -> list[dict]:
        table, _ = column.split(".")
        statement = f"""
            select {column}::text as wanted, xmin::text, * from {table}
            where {column}::text = any($1) order by {table}::text
        """  # noqa: S608 - names of ours
        return [dict(row) for row in await admin.fetch(statement, wanted)]

    before = {column: await read(column) for column in columns}
    assert {row["wanted"] for row in before[columns[0]]} == wanted
    yield
    for column, rows in before.items():
        assert await read(column) == rows, column


@asynccontextmanager
async def after_updates(admin: asyncpg.Connection, table: str, statement: str) -> AsyncIterator[None]:
    """Run a statement after each update of a row of the table, as another gateway could just after a claim.

    The statement can name the row as `new`. The update still returns its own values.
    """
    await admin.execute(
        f"""
        create function interfere() returns trigger language plpgsql as
            $$ begin {statement}; return null; end $$;
        create trigger interfere after update on {table} for each row
            when (pg_trigger_depth() = 0) execute function interfere()
        """
    )
    try:
        yield
    finally:
        await admin.execute("drop function interfere cascade")
