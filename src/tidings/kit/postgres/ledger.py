"""The table that lists the migrations of a schema. Its name keeps releases 1.x and 2.x apart.

1.x starts on any newer database. So its table `migrations` is renamed, and a view that raises an error takes
its place.
"""

from typing import Final

import asyncpg

LEDGER: Final = "applied_migrations"
LEDGER_OF_1_X: Final = "migrations"
LEDGER_OF_FORMAT_1: Final = "alembic_version"

_FIND = """
select relname from pg_class
where relnamespace = to_regnamespace($1) and relkind = 'r' and relname = any($2::text[])
"""
# A service opens its pool after it has migrated, so these sessions belong to 1.x. A pooler keeps those of
# stopped processes, which stay idle. Only the same role sees the state of a session.
_SESSIONS = """
select concat_ws(', ', application_name, 'session ' || pid, 'from ' || host(client_addr))
from pg_stat_activity
where datname = current_database() and application_name = 'tidings-' || $1
    and coalesce(state <> 'idle' or state_change > now() - interval '30 seconds', true)
"""
# With this error code, 1.x ends with the message instead of a traceback.
_LOCK_OUT = f"""
alter table {LEDGER_OF_1_X} rename to {LEDGER};
create function refuse_release_1() returns text language plpgsql as $$ begin
    raise invalid_catalog_name using message =
        'This database belongs to Tidings 2.0 or later, and 1.x cannot use it. Start the newer release. '
        'To go back, restore the backup from before the upgrade into another database';
end $$;
create view {LEDGER_OF_1_X} as select number from refuse_release_1() as number;
grant execute on function refuse_release_1 to public;
grant select on {LEDGER_OF_1_X} to public
"""  # noqa: S608 - our names


async def find_ledger(connection: asyncpg.Connection, schema: str) -> str | None:
    """The name of the table in a schema. None if it has none yet."""
    name: str | None = await connection.fetchval(_FIND, schema, [LEDGER, LEDGER_OF_1_X])
    return name


async def find_sessions_of_1_x(connection: asyncpg.Connection, schema: str) -> list[str]:
    """Describe the connections through which processes of 1.x use a schema."""
    if await find_ledger(connection, schema) != LEDGER_OF_1_X:
        return []
    return [row[0] for row in await connection.fetch(_SESSIONS, schema)]


async def lock_out_1_x(connection: asyncpg.Connection) -> None:
    """Make the schema in the search path unusable for 1.x."""
    await connection.execute(_LOCK_OUT)
