"""Reads a database without changing it, even if it is of an earlier release or partly damaged."""

import secrets
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Any, Final

import asyncpg
import msgspec

from tidings.kit.postgres.database import Database
from tidings.kit.postgres.urls import connect

PAGE: Final = 1_000
READ_SECONDS: Final = 600.0
_ERRORS: Final = (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError)


class UnreadableDatabase(Exception):
    """A database cannot be reached, or a table in it cannot be read. The text gives the cause."""


class DatabaseReader:
    """Runs queries in read-only transactions. Queries name the schema of each table.

    Each method raises `UnreadableDatabase` if PostgreSQL fails. Other tables can still be read after that.
    """

    def __init__(self, connection: asyncpg.Connection) -> None:
        self._connection = connection

    async def fetch(self, query: str, *values: object) -> list[asyncpg.Record]:
        """Run a query, and return its rows."""
        with _as_unreadable():
            async with self._connection.transaction(readonly=True):
                return await self._connection.fetch(query, *values)

    async def has_table(self, name: str) -> bool:
        """Whether a table exists. Its name includes the schema."""
        [(exists,)] = await self.fetch("select to_regclass($1) is not null", name)
        return bool(exists)

    async def copy(self, query: str, target: Database, statement: str) -> int:
        """Pass the rows of a query to a statement in `target`; returns how many rows that has changed.

        `$1` is a page of rows as a JSON array, so columns that an earlier release lacks become null. Each
        page is committed, so the pages before a damaged row are kept.
        """
        changed = 0
        as_json = f"select to_jsonb(found)::text from ({query}) as found"  # noqa: S608 - callers pass constants
        async with self._open_cursor(as_json) as cursor:
            while page := await _read_page(cursor):
                status = await target.execute(statement, page)
                changed += int(status.rpartition(" ")[2])
        return changed

    async def is_same_database(self, other: DatabaseReader) -> bool:
        """Whether both read the same database, by whatever address. Only then do they share their locks."""
        key = secrets.randbits(63)
        async with self._open_cursor(f"select pg_advisory_xact_lock({key})::text") as cursor:
            with _as_unreadable():
                await cursor.fetchrow()
            [(is_free,)] = await other.fetch("select pg_try_advisory_xact_lock($1)", key)
        return not is_free

    @asynccontextmanager
    async def _open_cursor(self, query: str) -> AsyncIterator[asyncpg.cursor.Cursor[asyncpg.Record]]:
        """A cursor for a block. Errors of the block itself are not taken for errors of this database."""
        with _as_unreadable():
            transaction = self._connection.transaction(readonly=True)
            await transaction.start()
        try:
            with _as_unreadable():
                cursor = await self._connection.cursor(query)
            yield cursor
        finally:
            if not self._connection.is_closed():
                with _as_unreadable():
                    await transaction.rollback()


@asynccontextmanager
async def open_reader(url: str) -> AsyncIterator[DatabaseReader]:
    """Connect to a database, which may also be a standby.

    Raises:
        UnreadableDatabase: the URL is wrong, or PostgreSQL does not accept the connection.
    """
    try:
        with _as_unreadable():
            connection = await connect(
                url, writable=False, command_timeout=READ_SECONDS, statement_cache_size=0
            )
    except ValueError as error:
        raise UnreadableDatabase(str(error)) from error
    try:
        yield DatabaseReader(connection)
    finally:
        connection.terminate()  # A server that hangs would never confirm the end.


async def _read_page(cursor: asyncpg.cursor.Cursor[asyncpg.Record]) -> list[Any]:
    with _as_unreadable():
        return [msgspec.Raw(text) for (text,) in await cursor.fetch(PAGE)]


@contextmanager
def _as_unreadable() -> Iterator[None]:
    try:
        yield
    except _ERRORS as error:
        # Further lines can quote a row.
        raise UnreadableDatabase(str(error).partition("\n")[0] or "PostgreSQL is not responding") from error
