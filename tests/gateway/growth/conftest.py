"""A gateway's database with many rows."""

import asyncpg
import pytest

from gateway.growth.grown import fill
from gateway.growth.plans import watching
from support.servers import create_database, provision
from tidings.kit.postgres.migrations import migrate

NOTIFICATIONS = 20_000
"""Enough rows for PostgreSQL to prefer an index to reading the whole table."""


@pytest.fixture(scope="module")
async def grown_url(postgres_admin_url):
    """The DSN of the gateway's role."""
    database_url = await create_database(postgres_admin_url)
    url = await provision(database_url, "gateway")
    await migrate(url, schema="gateway", package="tidings.gateway")
    connection = await asyncpg.connect(url, server_settings={"search_path": "gateway"})
    await fill(connection, NOTIFICATIONS, weeks=2)
    await connection.execute("vacuum analyze")
    await connection.close()
    return url


@pytest.fixture
async def watched(grown_url):
    """The database, which records all statements."""
    async with watching(grown_url) as watched:
        yield watched
