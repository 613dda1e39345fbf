"""The PostgreSQL extensions that an operator's own indexes and columns need. A dump of schemas lacks them."""

from collections.abc import Iterable, Mapping, Sequence

import asyncpg

from tidings.cli.errors import CannotContinue

# Defaults and triggers have no schema of their own, but their identity names their table.
_NEEDED = """
with uses as materialized (
    select member.refobjid as extension, dependent.classid, dependent.objid
    from pg_depend as member
    join pg_depend as dependent on (dependent.refclassid, dependent.refobjid) = (member.classid, member.objid)
    where member.deptype = 'e' and dependent.deptype = 'n'
)
select distinct extname, nspname
from uses join pg_extension on pg_extension.oid = extension and extname <> 'plpgsql'
join pg_namespace on pg_namespace.oid = extnamespace
where (pg_identify_object(classid, objid, 0)).identity
    ~ ('(^| )(' || array_to_string($1::text[], '|') || ')[.]')
order by extname
"""
_STATE = """
select quote_ident($1) as name, quote_ident($2) as schema, to_regnamespace(quote_ident($2)) is null as is_new,
    (select extnamespace::regnamespace::text from pg_extension where extname = $1) as installed_in
"""
_GRANTS = """
select format('grant usage on schema %I to %I', $1::text, role) from unnest($2::text[]) as role
where not has_schema_privilege(role, $1::text, 'usage')
"""


async def find_extensions(connection: asyncpg.Connection, schemas: Sequence[str]) -> dict[str, str]:
    """The extensions that objects in `schemas` need, each with the schema in which it is installed."""
    return {row["extname"]: row["nspname"] for row in await connection.fetch(_NEEDED, schemas)}


async def create_extensions(
    connection: asyncpg.Connection, extensions: Mapping[str, str], roles: Iterable[str] = ()
) -> None:
    """Create the missing extensions in the caller's transaction, and let `roles` use all of them."""
    for name, schema in extensions.items():
        await _create_extension(connection, name, schema)
        for [grant] in await connection.fetch(_GRANTS, schema, list(roles)):
            await connection.execute(grant)


async def _create_extension(connection: asyncpg.Connection, name: str, schema: str) -> None:
    [state] = await connection.fetch(_STATE, name, schema)
    if state["installed_in"] == state["schema"]:
        return
    need = f"The backup needs the PostgreSQL extension {name} in the schema {schema}"
    if state["installed_in"]:
        raise CannotContinue(
            f"{need}, but it is in {state['installed_in']}. Nothing was changed. Move it: "
            f"ALTER EXTENSION {state['name']} SET SCHEMA {state['schema']};"
        )
    statement = f"CREATE EXTENSION {state['name']} SCHEMA {state['schema']} CASCADE;"
    if state["is_new"]:
        statement = f"CREATE SCHEMA {state['schema']}; {statement}"
    try:
        await connection.execute(statement)
    except asyncpg.InsufficientPrivilegeError as error:
        raise CannotContinue(
            f"{need}, which the user of --database may not create. Nothing was changed. Use a superuser. "
            f"Without --test, a superuser can also run this in the database first: {statement}"
        ) from error
    except (asyncpg.FeatureNotSupportedError, asyncpg.UndefinedFileError) as error:
        raise CannotContinue(
            f"{need}, which this server lacks. Nothing was changed. Install the extension on the server."
        ) from error
