"""Checks that a restore harms nothing in the database and the folder that it is to fill.

A database that does not respond is not taken for lost. Production's database is also silent during a
network fault, and its services would use the copy after their next start.
"""

from collections.abc import Mapping
from pathlib import Path

import asyncpg

from tidings.cli.backup.files import InstallationFiles
from tidings.cli.backup.logins import RestoredLogin
from tidings.cli.backup.servers import DatabaseState, probe
from tidings.cli.errors import CannotContinue
from tidings.cli.init.database import url_file
from tidings.cli.ports import STORING
from tidings.cli.setup.database import describe_creation
from tidings.cli.setup.roles import OWNERS, address_of, check_login, database_name, without_login

_FILLED_SCHEMAS = """
select nspname from pg_namespace
where nspname = any($1::text[]) and (
    exists (select from pg_class where relnamespace = pg_namespace.oid)
    or exists (select from pg_proc where pronamespace = pg_namespace.oid)
    or exists (select from pg_type where typnamespace = pg_namespace.oid)
)
order by nspname
"""
_SCHEMA_OWNERS = """
select nspname, pg_get_userbyid(nspowner) as owner, pg_has_role(nspowner, 'usage') as is_allowed
from pg_namespace where nspname = any($1::text[])
"""
_OTHER_WAYS = "To test the backup, add --test. For a second installation, choose another --folder."

_COMPOSE_STEPS = "The commands for compose.small.yaml are in docs/backup.md#with-compose."


def check_name(admin_url: str, required: str) -> None:
    """Reject a database that the installation could not use, because it only knows the `required` one."""
    if (name := database_name(admin_url)) != required:
        raise CannotContinue(
            f"This installation always uses the database {required}, so it could not start with {name}. "
            f"Nothing was changed. Rename the old database instead. {_COMPOSE_STEPS}"
        )


async def check_empty(connection: asyncpg.Connection, admin_url: str) -> None:
    """Reject a database with anything in our schemas. Other schemas do not matter."""
    if filled := [row["nspname"] for row in await connection.fetch(_FILLED_SCHEMAS, OWNERS)]:
        name = database_name(admin_url)
        raise CannotContinue(
            f"The database {without_login(admin_url)} is not empty: it has tables in {', '.join(filled)}. "
            "Nothing was changed. To test the backup, add --test. To replace the data, stop the services, "
            f'and run this in the database postgres: ALTER DATABASE "{name}" RENAME TO "{name}_old"; '
            f"{describe_creation(name)} Then restore again. If {name}_old has later changes, name it with "
            f"--old-database. {_COMPOSE_STEPS}"
        )


async def check_encoding(connection: asyncpg.Connection, admin_url: str) -> None:
    """Reject a database that cannot hold every backup."""
    if (encoding := await connection.fetchval("select getdatabaseencoding()")) != "UTF8":
        raise CannotContinue(
            f"The database {without_login(admin_url)} has the encoding {encoding}, but a restore needs UTF8. "
            f"Nothing was changed. Name a new database: {describe_creation('tidings_2')}"
        )


async def check_folder(
    folder: Path,
    present: InstallationFiles,
    admin_url: str,
    here: DatabaseState,
    *,
    is_same: bool,
    has_old: bool,
    is_lost: bool,
) -> None:
    """Reject a folder that an installation still needs for another database.

    `is_same`: the folder has the backup's service secret. `has_old`: the operator named the old database.
    `is_lost`: the operator said that it is lost. A failed connection does not show that.
    """
    if here.is_in_use:
        raise CannotContinue(
            f"Services are connected to {without_login(admin_url)}. Nothing was changed. Stop them first."
        )
    for schema in STORING:
        url = present.setting(url_file(schema)) or present.variables().get("DATABASE_URL")
        if not url:
            continue
        check_login(url, str(folder / url_file(schema)))
        direct = present.setting(f"{schema}_database_direct_url") or url
        if address_of(admin_url) in {address_of(url), address_of(direct)}:
            continue
        there = await probe(url)
        if there and (there.identity == here.identity or not (there.schemas or there.is_in_use)):
            continue
        place = without_login(url)
        if there and there.is_in_use:
            raise CannotContinue(
                f"A running installation uses the folder {folder}, with {place}. Nothing was changed. "
                f"{_OTHER_WAYS} To replace that installation's data, stop it first."
            )
        if not is_same:
            raise CannotContinue(
                f"The folder {folder} contains the secrets of another installation, which uses {place}. "
                "Nothing was changed. Choose another --folder."
            )
        if there and not has_old:
            raise CannotContinue(
                f"The folder {folder} leads to {place}, which still has its data. Nothing was changed. "
                f"{_OTHER_WAYS} To replace that database, name it with --old-database, which also keeps its "
                "later opt-outs."
            )
        if not (has_old or is_lost):
            raise CannotContinue(
                f"The folder {folder} leads to {place}, which cannot be read from here and may still be in "
                f"use. Nothing was changed. {_OTHER_WAYS} To replace that database, stop its services, and "
                "add --old-database URL, or --old-database-lost if it is gone."
            )


async def check_rights(connection: asyncpg.Connection, logins: Mapping[str, RestoredLogin]) -> None:
    """Reject an administrator who cannot create the schemas."""
    if not await connection.fetchval("select has_database_privilege(current_database(), 'create')"):
        missing = "create schemas (GRANT CREATE ON DATABASE … TO …)"
    elif foreign := [row for row in await _find_foreign_schemas(connection, logins) if not row["is_allowed"]]:
        missing = f"replace the empty schema {foreign[0]['nspname']} (GRANT {foreign[0]['owner']} TO …)"
    else:
        return
    raise CannotContinue(
        f"The user of --database may not {missing}. Nothing was changed. Allow it, or use a superuser."
    )


async def drop_foreign_schemas(connection: asyncpg.Connection, logins: Mapping[str, RestoredLogin]) -> None:
    """Drop the empty schemas of roles whose passwords are lost. PostgreSQL keeps any that is not empty."""
    for row in await _find_foreign_schemas(connection, logins):
        await connection.execute(f"drop schema {row['nspname']} restrict")


async def _find_foreign_schemas(
    connection: asyncpg.Connection, logins: Mapping[str, RestoredLogin]
) -> list[asyncpg.Record]:
    rows = await connection.fetch(_SCHEMA_OWNERS, list(logins))
    return [row for row in rows if row["owner"] != logins[row["nspname"]].role]
