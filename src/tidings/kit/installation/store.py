"""The ids of an installation. The gateway, users and templates each have one in their own schema."""

import asyncpg

from tidings.kit.installation.guard import OWNERS

_SCHEMAS = """
select nspname from pg_class join pg_namespace on pg_namespace.oid = relnamespace
where relname = 'installation' and nspname = any($1::text[])
"""


async def renew_installation_ids(connection: asyncpg.Connection[asyncpg.Record]) -> None:
    """Make a restored database a new installation, which the original's Redis and broker do not serve.

    It needs an administrator's connection. A backup of release 1.0 lacks some ids, and gets new ones with its
    migrations.
    """
    for row in await connection.fetch(_SCHEMAS, [*OWNERS, "broker"]):
        if row["nspname"] == "broker":  # it was copied with the database, so it belongs to the copy
            await connection.execute("delete from broker.installation")
        else:
            await connection.execute(f"update {row['nspname']}.installation set id = gen_random_uuid()")
