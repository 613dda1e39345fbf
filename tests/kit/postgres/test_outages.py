"""Outages of PostgreSQL while a service runs."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator

import asyncpg
import pytest
from structlog.testing import capture_logs

from support.polling import eventually
from support.postgres import PostgresNode
from support.servers import PATIENCE, provision
from tidings.kit.errors import Unavailable
from tidings.kit.postgres.database import Database, open_database
from tidings.kit.settings import SettingsError

Outage = Callable[[PostgresNode], None]


@pytest.fixture(scope="module")
def node() -> Iterator[PostgresNode]:
    node = PostgresNode()
    try:
        node.start()
        yield node
    finally:
        node.remove()


@pytest.fixture(scope="module")
async def url(node: PostgresNode) -> str:
    return await provision(node.admin_dsn, "bookshop")


@pytest.fixture(scope="module")
async def database(url: str) -> AsyncIterator[Database]:
    async with open_database(
        url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE
    ) as database:
        yield database


@pytest.fixture
async def hasty(url: str) -> AsyncIterator[Database]:
    """A pool with the default time limit."""
    async with open_database(url, schema="bookshop", package="kit.bookshop") as database:
        yield database


async def answers(database: Database) -> bool:
    try:
        await database.ping()
    except Unavailable:
        return False
    return True


async def use(database: Database, *, timeout: float) -> None:
    async with database.connection(timeout=timeout) as connection:
        await connection.execute("select 1")


async def sleep_in_the_database(database: Database) -> None:
    async with database.connection(timeout=60) as connection:
        await connection.execute("select pg_sleep(60)")


async def test_terminated_connection_is_unavailable(database: Database) -> None:
    """A statement whose connection is terminated, as in a failover, can be retried."""
    in_flight = asyncio.create_task(sleep_in_the_database(database))
    await eventually(lambda: sleeping(database))
    async with database.connection() as connection:
        await connection.execute(
            "select pg_terminate_backend(pid) from pg_stat_activity where query like 'select pg_sleep%'"
        )
    async with asyncio.timeout(30):
        with pytest.raises(Unavailable):
            await in_flight


@pytest.mark.parametrize("end", [PostgresNode.stop, PostgresNode.kill])
async def test_database_outage_ends_after_restart(
    node: PostgresNode, database: Database, end: Outage
) -> None:
    """Current and new statements raise `Unavailable`. After a restart, the same pool works."""
    in_flight = asyncio.create_task(sleep_in_the_database(database))
    await eventually(lambda: sleeping(database))
    await asyncio.to_thread(end, node)
    try:
        async with asyncio.timeout(30):
            with pytest.raises(Unavailable) as caught:
                await in_flight
            assert caught.value.headers == {"Retry-After": "1"}
            for _ in range(3):
                with pytest.raises(Unavailable):
                    await database.ping()
    finally:
        await asyncio.to_thread(node.start)
    await eventually(lambda: answers(database))


async def test_hanging_database_is_unavailable(node: PostgresNode, hasty: Database) -> None:
    """A server that does not respond is abandoned, and used again later."""
    await eventually(lambda: answers(hasty))
    node.pause()
    try:
        async with asyncio.timeout(30):
            with pytest.raises(Unavailable):
                await use(hasty, timeout=0.5)
    finally:
        node.resume()
    await eventually(lambda: answers(hasty))


async def test_start_waits_for_database(node: PostgresNode, url: str) -> None:
    """A service that starts before PostgreSQL logs this once, and continues automatically."""
    await asyncio.to_thread(node.stop)
    with capture_logs() as lines:
        starting = asyncio.create_task(opened(url))
        try:
            await eventually(lambda: "waiting_for_postgresql" in [line["event"] for line in lines])
        finally:
            await asyncio.to_thread(node.start)
        await starting


@pytest.mark.parametrize(
    ("database", "role", "why"),
    [
        ("nowhere", "postgres", 'database "nowhere" does not exist'),
        ("postgres", "nobody", 'role "nobody" does not exist'),
        ("postgres", "may_log_in", 'CREATE SCHEMA bookshop AUTHORIZATION "may_log_in"'),
    ],
)
async def test_permanent_database_error_stops_start(
    node: PostgresNode, database: str, role: str, why: str
) -> None:
    """The error names the service's variable, the problem and what to do."""
    admin = await asyncpg.connect(node.admin_dsn)
    await admin.execute("drop role if exists may_log_in; create role may_log_in login")
    await admin.close()
    url = node.admin_dsn.replace("postgres:@/postgres", f"{role}@/{database}")
    with pytest.raises(SettingsError, match="TIDINGS_BOOKSHOP_DATABASE_URL") as refusal:
        await opened(url)
    assert why in str(refusal.value)


async def opened(url: str) -> None:
    async with open_database(
        url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE
    ) as database:
        await database.ping()


async def sleeping(database: Database) -> bool:
    async with database.connection() as connection:
        found = await connection.fetchval(
            "select count(*) from pg_stat_activity where query like 'select pg_sleep%'"
        )
    return bool(found)
