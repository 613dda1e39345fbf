"""Connections to the application's database, in which the relay is a guest: it keeps no session state."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, Final

import asyncpg

from tidings.kit.errors import Unavailable
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.planner import BY_KEY, NO_JIT, PlannerSettings, planner_sql
from tidings.kit.postgres.pool import Pool, open_pool
from tidings.kit.postgres.pooler import keep_jit_of_session
from tidings.kit.postgres.session_limits import application_limits_sql

STATEMENT_SECONDS: Final = 10.0
CONNECTIONS: Final = 4

# The time limits end our locks and waits on the server, even if the relay hangs or its network is gone.
# At a stricter isolation level, our statements would make the application's commits fail.
_SETTINGS: Final = f"""
set transaction isolation level read committed;
{application_limits_sql(STATEMENT_SECONDS)}
"""
# Statistics are often wrong for a queue, and a plan that reads the whole table would run ten times a second.
_FOR_QUEUE: Final = BY_KEY | NO_JIT
_ONLY_FOR_PRISMA: Final = frozenset(
    {"schema", "pgbouncer", "connection_limit", "pool_timeout", "socket_timeout", "statement_cache_size"}
)
_CAUSED_BY_DATA: Final = (asyncpg.DataError, asyncpg.ProgramLimitExceededError)


class TableUnusable(ConnectionError):
    """A statement failed. The message contains no values of rows, which PostgreSQL adds to some errors."""


class Refused(TableUnusable):
    """A statement failed, and may succeed with other rows. `cause` is safe to show without a login."""

    def __init__(self, error: asyncpg.PostgresError) -> None:
        super().__init__(_describe_error(error))
        self.cause = _describe_sqlstate(error)


class UnreadableData(Refused):
    """A statement failed because of a value in one of its rows."""


class ApplicationDatabase:
    """Runs all statements in transactions, because a pooler only keeps those in one session."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._database = Database(pool, min_timeout=STATEMENT_SECONDS)

    async def fetch(self, statement: str, *values: object) -> list[asyncpg.Record]:
        """Run one statement in a `transaction`, and return its rows."""
        async with self.transaction() as connection:
            return await connection.fetch(statement, *values)

    async def read_catalogue(self, statement: str, *values: object) -> list[asyncpg.Record]:
        """The same for PostgreSQL's own tables, which do not have an index for every question."""
        async with self.transaction(NO_JIT) as connection:
            return await connection.fetch(statement, *values)

    @asynccontextmanager
    async def transaction(self, planner: PlannerSettings = _FOR_QUEUE) -> AsyncIterator[Connection]:
        """A connection in a transaction with the relay's settings.

        Raises:
            TableUnusable: for any error. If the connection was lost, the transaction may have been committed.
        """
        try:
            async with self._database.transaction() as connection:
                await connection.execute(f"{_SETTINGS}; {planner_sql(planner)}")
                yield connection
        except _CAUSED_BY_DATA as error:
            raise UnreadableData(error) from None
        except (Unavailable, asyncpg.PostgresError, ValueError) as error:
            if isinstance(error, asyncpg.PostgresError) and _may_depend_on_rows(error):
                raise Refused(error) from None
            # After a failover, the other connections may lead to a standby, or to nothing.
            await self._pool.expire_connections()
            cause = error.__cause__ if isinstance(error, Unavailable) else error
            raise TableUnusable(_describe_error(cause)) from None


def _may_depend_on_rows(error: asyncpg.PostgresError) -> bool:
    """A trigger can raise any error, and a policy rejects a row as a missing privilege."""
    is_about_the_table = isinstance(error, asyncpg.SyntaxOrAccessError | asyncpg.LockNotAvailableError)
    return not is_about_the_table or isinstance(error, asyncpg.InsufficientPrivilegeError)


def _describe_sqlstate(error: asyncpg.PostgresError) -> str:
    name = getattr(error, "constraint_name", None)
    return f"the error {error.sqlstate}" + (f" of the constraint {name}" if name else "")


def _describe_error(error: BaseException | None) -> str:
    if isinstance(error, asyncpg.PostgresError) and (error.context or isinstance(error, _CAUSED_BY_DATA)):
        # A trigger's message, or one about data, quotes values.
        return f"PostgreSQL reports {_describe_sqlstate(error)}"
    if isinstance(error, asyncpg.PostgresError | asyncpg.InterfaceError) and error.args:
        return str(error.args[0])
    return str(error) or "PostgreSQL is not responding"


@asynccontextmanager
async def open_application_database(url: str) -> AsyncIterator[ApplicationDatabase]:
    """Connections are opened when they are needed, to the first host of `url` that is not a standby."""
    options: dict[str, Any] = {
        "server_settings": {"application_name": "tidings-outbox"},
        "statement_cache_size": 0,
        "prepare": keep_jit_of_session,
        "target_session_attrs": "read-write",
        "timeout": STATEMENT_SECONDS / 2,
    }
    address, _, query = url.partition("?")
    query = "&".join(one for one in query.split("&") if one.partition("=")[0] not in _ONLY_FOR_PRISMA)
    async with open_pool(
        f"{address}?{query}", size=CONNECTIONS, seconds=STATEMENT_SECONDS, **options
    ) as pool:
        yield ApplicationDatabase(pool)
