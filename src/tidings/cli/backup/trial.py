"""Tests a backup, by restoring it into a temporary database that no service knows."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from urllib.parse import parse_qsl, urlencode, urlsplit

import asyncpg

from tidings.cli.backup.archive import Backup
from tidings.cli.backup.checks import check_backup
from tidings.cli.backup.contents import count_contents
from tidings.cli.backup.dump import NO_TIME_LIMITS
from tidings.cli.errors import CannotContinue
from tidings.cli.output import exit_unless, moment, out, table, warn
from tidings.cli.setup.database import connected, create_database

# `drop database … with (force)` fails for an administrator who may not end autovacuum, which ends anyway.
_END_OWN_SESSIONS = """
select pg_terminate_backend(pid) from pg_stat_activity where datname = $1 and usename = session_user
"""


async def try_backup(backup: Backup, admin_url: str, folder: Path) -> None:
    """Restore and migrate a backup on the server of `admin_url`, print what it contains, and drop it."""
    checked = await check_backup(backup, folder)
    async with _temporary_database(admin_url) as url, connected(url) as connection:
        await connection.execute(NO_TIME_LIMITS)
        async with connection.transaction():
            for schema in checked.schemas:
                await connection.execute(f"create schema {schema}")
            secrets_fit = await checked.load(connection, {})
        await checked.migrate(dict.fromkeys(checked.schemas, url))
        taken_at = await checked.find_time(connection)
        counts = await count_contents(connection)
    rows = [("time" if backup.manifest else "newest change", moment(taken_at))]
    if backup.manifest:
        rows += [("release", backup.manifest.release), ("PostgreSQL", backup.manifest.postgresql)]
    verdict = "fit the data" if secrets_fit else "do not fit the data"
    place = "" if backup.files.service_secrets() else f" (those in {folder}; the backup has none)"
    rows += [*counts.rows(), ("secrets", verdict + place if checked.service_secrets else "not checked")]
    table(rows)
    exit_unless(secrets_fit)
    out(f"{backup.path} can be restored. The temporary database was dropped, and nothing else was changed.")


@asynccontextmanager
async def _temporary_database(admin_url: str) -> AsyncIterator[str]:
    name = f"tidings_restore_test_{os.urandom(6).hex()}"
    parts = urlsplit(admin_url)
    query = urlencode(
        [pair for pair in parse_qsl(parts.query) if pair[0] not in {"dbname", "database"}], safe="/"
    )
    async with connected(admin_url) as connection:
        if not await connection.fetchval(
            "select rolsuper or rolcreatedb from pg_roles where rolname = current_user"
        ):
            raise CannotContinue(
                "The user of --database may not create the temporary database. Allow it (ALTER ROLE … "
                "CREATEDB), or name another server."
            )
    out(f"Creating the temporary database {name} …")
    try:
        async with connected(admin_url) as connection:
            await connection.execute(NO_TIME_LIMITS)
            await create_database(connection, name)
        yield f"{parts.scheme}://{parts.netloc}/{name}?{query}"
    finally:
        await _drop_database(admin_url, name)


async def _drop_database(admin_url: str, name: str) -> None:
    try:
        async with connected(admin_url) as connection:
            await connection.execute(NO_TIME_LIMITS)
            await connection.execute(_END_OWN_SESSIONS, name)
            await connection.execute(f"drop database if exists {name}")
    except CannotContinue, OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncio.CancelledError:
        warn(f"The temporary database may still exist. Remove it: DROP DATABASE IF EXISTS {name};")
        raise
