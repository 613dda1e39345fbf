"""Makes PostgreSQL find rows by their keys, even in tables that have just grown."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from tidings.kit.postgres.database import Connection, Database
from tidings.kit.postgres.session_plans import BY_KEY


@asynccontextmanager
async def by_key(database: Database) -> AsyncIterator[Connection]:
    """A transaction with `BY_KEY`. It uses no cached plans, which may be from when the tables were small."""
    async with database.transaction() as connection:
        await connection.execute(f"{BY_KEY}; set local plan_cache_mode = force_custom_plan")
        yield connection
