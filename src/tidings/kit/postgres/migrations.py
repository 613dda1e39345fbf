"""Migrations: SQL files that update a service's schema. Each runs once, in the order of its number.

If several statements need the same long subquery, it becomes an SQL function.
PostgreSQL inlines such a function only if it returns a table, is declared `language sql stable`, and has no
`set` clause and no `strict`. Changing a function needs a migration. A caller's `for update` does not lock
the rows that the function reads.
"""

import asyncio
import os
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from importlib.resources import files
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

import asyncpg
import structlog

from tidings.kit.data_format import DATA_FORMAT, OutdatedLogger
from tidings.kit.formats.logins import address_without_login
from tidings.kit.formats.pasted_values import find_paste_mistake, unwrap_value
from tidings.kit.postgres.connection_limit import CONNECTIONS_NEEDED
from tidings.kit.postgres.indexes import Index, build_small_indexes, missing_indexes
from tidings.kit.postgres.ledger import LEDGER_OF_1_X, find_ledger, find_sessions_of_1_x, lock_out_1_x
from tidings.kit.postgres.pooler import OTHER_SESSION, is_from_pooler
from tidings.kit.postgres.progress import logging_progress
from tidings.kit.postgres.session_limits import (
    TABLE_WAIT,
    keepalives_sql,
    lock_timeout_sql,
    migration_limits_sql,
)
from tidings.kit.postgres.urls import connected, connected_in_turn
from tidings.kit.settings import CannotStart, SettingsError, name_variable
from tidings.kit.telemetry.outage_logger import OutageLogger

CONNECT_TIMEOUT = 5.0
"""How long a starting service waits for its first connection, unless its setting is longer."""
URL_SETTING = "DATABASE_URL"
DIRECT_URL_SETTING = "DATABASE_DIRECT_URL"

PAUSE = 1.0
LONGEST_TABLE_WAIT = 3.2
_TRANSIENT_ERRORS = (
    OSError,
    asyncpg.PostgresConnectionError,
    asyncpg.OperatorInterventionError,  # the server is starting or shutting down
    asyncpg.InsufficientResourcesError,  # a full disk, or no free memory
    asyncpg.ReadOnlySQLTransactionError,  # a standby that will take over
    asyncpg.DeadlockDetectedError,  # an index build and a migration wait for each other
    asyncpg.InternalClientError,  # the connection ended in the middle of a response
)
"""Temporary errors. (`TimeoutError` is an `OSError`.)"""
_REFUSED = (
    ValueError,  # not a URL for PostgreSQL
    asyncpg.InvalidAuthorizationSpecificationError,
    asyncpg.InvalidCatalogNameError,  # the database does not exist
)
_FORBIDDEN = (
    asyncpg.InsufficientPrivilegeError,
    asyncpg.InvalidSchemaNameError,  # PostgreSQL also raises this if the role may not use the schema
)

_LOCK_MIGRATIONS = "select pg_advisory_xact_lock(hashtext($1))"
"""One process migrates. The others wait, and then find that nothing is missing."""
_HOLDERS = """
select distinct virtualtransaction,
    concat_ws(', ', 'pid ' || pid, 'role ' || usename, nullif(application_name, '')) as who
from pg_locks join pg_class on pg_class.oid = relation left join pg_stat_activity using (pid)
where relnamespace = to_regnamespace($1) and granted
    and database = (select oid from pg_database where datname = current_database())
"""
"""Transactions with a lock in a schema. Every role can see these columns of other sessions."""
# Autovacuum only stops for a session that has waited for `deadlock_timeout`, which is longer than requests
# can wait. This kind of lock stops it too, but delays no request.
_STOP_AUTOVACUUM = """
do $$ declare one regclass; begin
    perform set_config('lock_timeout', (setting::int * 2)::text, true)
    from pg_settings where name = 'deadlock_timeout';
    for one in select oid from pg_class where relnamespace = to_regnamespace(current_schema) and relkind = 'r'
    loop
        begin
            execute format('lock table %s in share update exclusive mode', one);
        exception when others then null;  -- the migrations may not need this table
        end;
    end loop;
end $$
"""
# With `wal_level = minimal`, as in `tidings up`, a sequence that is used by the transaction that creates it
# does not log its next 32 values, and repeats them after a crash. After `setval`, it logs them.
_LOG_NEW_SEQUENCES = """
select setval(oid, pg_sequence_last_value(oid)) from pg_class
where relkind = 'S' and relnamespace = to_regnamespace(current_schema) and xmin = pg_current_xact_id()::xid
"""

log = structlog.get_logger(__name__)


class MissingMigrations(NamedTuple):
    """The names of the migrations and indexes that a database schema lacks.

    Indexes are built after the migrations, so `indexes` is empty while any migration is missing.
    """

    migrations: list[str]
    indexes: list[str]


class Migrator(NamedTuple):
    """Runs and checks the migrations of `package` for a schema. Each method waits if PostgreSQL is down."""

    url: str
    schema: str
    package: str
    direct_url: str | None = None
    min_timeout: float = CONNECT_TIMEOUT

    async def run[T](self, work: Callable[[str], Awaitable[T]]) -> T:
        """Call `work` with the database URL that bypasses any pooler, and retry while PostgreSQL is down."""
        url, setting = (self.direct_url, DIRECT_URL_SETTING) if self.direct_url else (self.url, URL_SETTING)
        return await retry_until_available(partial(work, url), url, self.schema, setting)

    async def migrate(self) -> list[Index]:
        """Run the missing migrations. Returns the indexes that have to be built in the background."""
        return await self.run(lambda url: migrate(url, self.schema, self.package, self.min_timeout))

    async def missing(self) -> MissingMigrations:
        return await self.run(
            lambda url: _find_missing_migrations(url, self.schema, self.package, self.min_timeout)
        )

    async def wait(self) -> None:
        """Return once another process has run all migrations."""
        outage = OutageLogger("waiting_for_migrations")
        while lacking := (await self.missing()).migrations:
            outage.log_failure(schema=self.schema, missing=lacking, hint="run `tidings migrate`")
            await asyncio.sleep(PAUSE)


async def retry_until_available[T](
    work: Callable[[], Awaitable[T]], url: str, schema: str, setting: str = URL_SETTING
) -> T:
    """Do `work` as soon as PostgreSQL at `url` responds, without a time limit. `setting` names the URL.

    Raises:
        SettingsError: waiting would not help, because the login is rejected, or a permission is missing.
    """
    outage = OutageLogger("waiting_for_postgresql")
    address = address_without_login(url)
    while True:
        try:
            return await work()
        except asyncpg.TooManyConnectionsError as error:
            outage.log_failure(at=address, error=str(error), hint=CONNECTIONS_NEEDED)
        except (*_TRANSIENT_ERRORS, *OTHER_SESSION) as error:
            if is_from_pooler(error):
                own = f"TIDINGS_{schema.upper()}_"
                prefix = own if _name_url(url, schema, setting).startswith(own) else "TIDINGS_"
                direct = prefix + DIRECT_URL_SETTING
                why = f"it leads to a pooler such as PgBouncer. Set {direct} to PostgreSQL itself"
                raise _unusable_url_error(schema, setting, url, f"{why}, with the same role") from error
            outage.log_failure(at=address, error=str(error) or type(error).__name__)
        except SettingsError:  # also a `ValueError`, but not about the URL
            raise
        except _REFUSED as error:
            mistake = find_paste_mistake(url)
            why = f"{error}. It seems that {mistake}" if mistake else str(error)
            remedy = "Correct this setting (address, login and name), and start the service again"
            raise _unusable_url_error(schema, setting, url, f"{why}. {remedy}") from error
        except asyncpg.InterfaceError as error:  # the connection ended within a transaction
            outage.log_failure(at=address, error=str(error))
        except _FORBIDDEN as error:
            owner = urlsplit(url).username
            remedy = (
                f"Its role has to own the schema {schema}. Where there is none yet, an administrator makes "
                f'it: CREATE SCHEMA {schema} AUTHORIZATION "{owner}";'
            )
            raise _unusable_url_error(schema, setting, url, f"{error}. {remedy}") from error
        await asyncio.sleep(PAUSE)


def _unusable_url_error(schema: str, setting: str, url: str, why: str) -> CannotStart:
    variable = _name_url(url, schema, setting)
    return CannotStart(schema, f"{variable} is not usable at {address_without_login(url)}: {why}")


def _name_url(url: str, schema: str, setting: str) -> str:
    """The variable that contains `url`, from the highest precedence. A file counts as the service's own."""
    own = f"TIDINGS_{schema.upper()}_{setting}"
    variables = (own, f"TIDINGS_{setting}", setting)
    return name_variable(
        next((one for one in variables if unwrap_value(os.environ.get(one, "")) == url), own)
    )


async def migrate(url: str, schema: str, package: str, min_timeout: float = CONNECT_TIMEOUT) -> list[Index]:
    """Run the missing `migrations/NNNN_*.sql` of `package` in one transaction.

    Many processes may call this at the same time. If there is no `schema`, it is created. Returns the indexes
    on large tables, which have to be built in the background. If a table is in use for long, as during a
    backup, this gives way to the requests behind it, and tries again until it succeeds. It also waits while
    processes of 1.x use the schema.
    """
    outdated = OutdatedLogger()
    outage = OutageLogger("migration_waits_for_lock")
    wait = TABLE_WAIT
    before = None
    async with connected(url, timeout=max(CONNECT_TIMEOUT, min_timeout)) as connection:
        while True:
            with suppress(asyncpg.LockNotAvailableError, asyncpg.DeadlockDetectedError):
                # No savepoint: a migration asks whether its own transaction has created the schema.
                async with connection.transaction():
                    await connection.execute(f"{migration_limits_sql(local=True)}; {keepalives_sql('local')}")
                    await connection.execute(_LOCK_MIGRATIONS, f"tidings-migrate-{schema}")
                    if sessions := await find_sessions_of_1_x(connection, schema):
                        outdated.log_processes(sessions)
                        await asyncio.sleep(PAUSE)
                        continue
                    if before is not None:
                        # The pause holds the lock, so that many processes delay requests as one does.
                        await asyncio.sleep(PAUSE)
                        holders = await connection.fetch(_HOLDERS, schema)
                        lasting = [one["who"] for one in holders if one in before]
                        outage.log_failure(schema=schema, blocked_by=lasting or ["short transactions"])
                        # Requests that keep overlapping, or lock in another order, would otherwise win.
                        wait = TABLE_WAIT if lasting else min(wait * 2, LONGEST_TABLE_WAIT)
                    before = await connection.fetch(_HOLDERS, schema)
                    return await _run_missing_migrations(connection, schema, package, wait)


async def _run_missing_migrations(
    connection: asyncpg.Connection, schema: str, package: str, wait: float
) -> list[Index]:
    ledger = await _open_ledger(connection, schema)
    done = await _read_numbers(connection, schema, ledger)
    scripts = {number: script for number, script in _migration_scripts(package).items() if number not in done}
    if scripts:
        await connection.execute(_STOP_AUTOVACUUM)
    await connection.execute(lock_timeout_sql(wait))
    for number, script in scripts.items():
        async with logging_progress(connection, schema, script.stem):
            await connection.execute(script.read_text())
        await connection.execute(f"insert into {ledger} (number) values ($1)", number)  # noqa: S608 - our name
    if scripts:
        await connection.execute(_LOG_NEW_SEQUENCES)
    if ledger == LEDGER_OF_1_X:  # last, because a migration of 1.x reads the table by that name
        await lock_out_1_x(connection)
    large = await build_small_indexes(connection, package)
    for script in scripts.values():
        log.info("migrated", schema=schema, migration=script.stem)
    return large


async def _find_missing_migrations(
    url: str, schema: str, package: str, min_timeout: float
) -> MissingMigrations:
    # The doctor may come through a pooler, so nothing outlasts the transaction.
    timeout = max(CONNECT_TIMEOUT, min_timeout)
    async with connected_in_turn(url, timeout=timeout, statement_cache_size=0) as connection:
        await connection.execute(f'begin; set local search_path to "{schema}"')
        ledger = await find_ledger(connection, schema)
        done = (
            await _read_numbers(connection, schema, ledger)
            if ledger
            else await _read_first_release(connection)
        )
        lacking = [
            script.stem for number, script in _migration_scripts(package).items() if number not in done
        ]
        if ledger == LEDGER_OF_1_X:
            lacking.append(f"data format {DATA_FORMAT}")
        indexes = [] if lacking else await missing_indexes(connection, package)
        await connection.execute("commit")
    return MissingMigrations(lacking, [index.name for index in indexes])


def newest_migration(package: str) -> str:
    """The number of the last migration that this release has for a package."""
    return max(_migration_scripts(package))


def _migration_scripts(package: str) -> dict[str, Path]:
    """The migrations of a package by number, in order."""
    scripts = sorted((Path(str(files(package))) / "migrations").glob("[0-9]*.sql"))
    return {script.name.partition("_")[0]: script for script in scripts}


async def _open_ledger(connection: asyncpg.Connection, schema: str) -> str:
    """Find or create the table of the migrations that have run. Afterwards, `schema` is the search path."""
    # `if not exists` alone would need the permission to create schemas, even if the schema exists.
    if await connection.fetchval("select to_regnamespace($1) is null", schema):
        await connection.execute(f'create schema "{schema}"')
    await connection.execute(f'set local search_path to "{schema}"')
    if ledger := await find_ledger(connection, schema):
        return ledger
    await connection.execute(
        "create table migrations (number text primary key, run_at timestamptz not null default now())"
    )
    await connection.execute(
        "insert into migrations select unnest($1::text[])", await _read_first_release(connection)
    )
    return LEDGER_OF_1_X


async def _read_numbers(connection: asyncpg.Connection, schema: str, ledger: str) -> list[str]:
    # The search path would hide a missing permission for the schema.
    rows = await connection.fetch(f'select number from "{schema}".{ledger}')  # noqa: S608 - our names
    return [row["number"] for row in rows]


async def _read_first_release(connection: asyncpg.Connection) -> list[str]:
    """The number of the migration that the first release has stored in its own table, if there is one."""
    if await connection.fetchval("select to_regclass('alembic_version') is null"):
        return []
    return [row["version_num"] for row in await connection.fetch("select version_num from alembic_version")]
