"""Makes PostgreSQL find rows by their keys, even in tables that have just grown."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

from tidings.kit.database import Connection, Database

BY_KEY: Final = """
    select set_config(setting, 'off', true) from unnest(
        array['enable_seqscan', 'enable_bitmapscan', 'enable_hashjoin', 'enable_mergejoin', 'jit']
    ) as setting
"""
"""PostgreSQL may read whole tables if it does not know yet how large they are. Ends with the transaction."""


@asynccontextmanager
async def by_key(database: Database) -> AsyncIterator[Connection]:
    """A transaction with `BY_KEY`. It uses no cached plans, which may be from when the tables were small."""
    async with database.transaction() as connection:
        await connection.execute(f"{BY_KEY}; set local plan_cache_mode = force_custom_plan")
        yield connection
