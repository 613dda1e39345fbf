"""PostgreSQL behind a pooler such as PgBouncer, which gives each transaction another session.

This works with every version of PgBouncer in transaction mode, without special settings.
"""

import re
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager, nullcontext
from typing import Any, Final

import asyncpg

from tidings.kit.postgres.connection import Connection
from tidings.kit.postgres.session_limits import migration_limits_sql
from tidings.kit.postgres.urls import connected

OTHER_SESSION: Final = (asyncpg.DuplicatePreparedStatementError, asyncpg.InvalidSQLStatementNameError)
"""The session has the prepared statements of another connection, or lacks its own."""
_SETTINGS_OF_ROLE: Final = """
do $do$ begin
    set local role none;  -- who may act as another role still changes his own settings alone
    if current_schema is distinct from '{schema}' or current_setting('jit')::boolean then
        perform pg_advisory_xact_lock(hashtext('tidings-migrate-{schema}'));  -- two at once would fail
        execute format(
            'alter role %I in database %I set search_path = {schema}', session_user, current_database()
        );
        execute format('alter role %I in database %I set jit = off', session_user, current_database());
    end if;
end $do$
"""


class PoolerConnection(Connection):
    """A connection that keeps each statement in one session, from its preparation to its last row.

    Statements outside of a transaction therefore get their own. Without arguments, nothing is prepared.
    """

    __slots__ = ("limits",)
    limits: str
    """Statements that set the time limits of a transaction. They are sent together with its start."""

    async def fetch(self, query: str, *args: Any, **options: Any) -> Any:  # noqa: ANN401 - as asyncpg has it
        async with self._pin_session():
            return await super().fetch(query, *args, **options)

    async def fetchrow(self, query: str, *args: Any, **options: Any) -> Any:  # noqa: ANN401 - the same
        """Run one statement, and return its first row."""
        async with self._pin_session():
            return await super().fetchrow(query, *args, **options)

    async def fetchval(self, query: str, *args: Any, **options: Any) -> Any:  # noqa: ANN401 - the same
        """Run one statement, and return the first column of its first row."""
        async with self._pin_session():
            return await super().fetchval(query, *args, **options)

    async def execute(self, query: str, *args: Any, **options: Any) -> str:  # noqa: ANN401 - the same
        """Run one statement, and return the server's status message."""
        if query.startswith("BEGIN"):
            return await super().execute(f"{query};{self.limits}", **options)
        if not args and not self.is_in_transaction():
            return await super().execute(query, **options)
        async with self._pin_session():
            return await super().execute(query, *args, **options)

    async def executemany(self, command: str, args: Iterable[Sequence[Any]], **options: Any) -> None:  # noqa: ANN401 - the same
        async with self._pin_session():
            await super().executemany(command, args, **options)

    @asynccontextmanager
    async def _pin_session(self) -> AsyncIterator[None]:
        """Run the block in a transaction, so that the pooler keeps it in one server session."""
        async with nullcontext() if self.is_in_transaction() else self.transaction():
            try:
                yield
            except asyncpg.ReadOnlySQLTransactionError:
                # The pooler only discards its session on the standby if we leave within the transaction.
                self.terminate()
                raise


def is_from_pooler(error: BaseException) -> bool:
    """Whether a connection that needs its own session has failed because it leads to a pooler."""
    if isinstance(error, asyncpg.ProtocolViolationError):
        return re.search("unsupported startup parameter: (search_path|jit)", str(error)) is not None
    return isinstance(error, OTHER_SESSION)


async def store_role_settings(url: str, schema: str, *, timeout: float) -> None:
    """Set the search path to `schema`, and `jit` to off, in new sessions of the role.

    Poolers do not pass on the settings of a client. `url` leads directly to PostgreSQL.
    """
    async with connected(url, timeout=timeout) as connection:
        await connection.execute(
            f"{migration_limits_sql(local=True)}; {_SETTINGS_OF_ROLE.format(schema=schema)}"
        )


async def check_search_path(connection: asyncpg.Connection, schema: str) -> None:
    """Reject a session in which the role does not find its tables.

    Raises:
        asyncpg.PostgresConnectionError: the message says what to do.
    """
    if await connection.fetchval("select current_schema") != schema:
        raise asyncpg.PostgresConnectionError(
            f"The pooler's connections do not find the schema {schema}. Either the direct URL leads to "
            "another role or database, or they are older than the role's search path: type RECONNECT in "
            "PgBouncer's console, or wait until they end"
        )
