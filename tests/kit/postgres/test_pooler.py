"""A service's database behind PgBouncer, whose clients share a few sessions."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator

import asyncpg
import pytest
from structlog.testing import capture_logs

from support.pgbouncer import pgbouncer, through
from support.polling import eventually
from support.servers import PATIENCE
from tidings.kit.diagnosis.postgresql import broker_pooler_check
from tidings.kit.postgres.database import Database, open_database
from tidings.kit.postgres.migrations import Migrator, migrate, retry_until_available
from tidings.kit.settings import SettingsError

SESSIONS = 2


@pytest.fixture(scope="module")
async def direct_url(service_database: Callable[[str], Awaitable[str]]) -> str:
    return await service_database("bookshop")


@pytest.fixture(scope="module")
def pooled_url(direct_url: str) -> Iterator[str]:
    with pgbouncer(direct_url, ["tidings_bookshop"], sessions=SESSIONS) as port:
        yield through(port, direct_url)


@pytest.fixture
async def database(direct_url: str, pooled_url: str) -> AsyncIterator[Database]:
    async with open_database(
        pooled_url, direct_url=direct_url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE
    ) as database:
        yield database


async def test_many_connections_share_few_sessions(database: Database, direct_url: str) -> None:
    """Simultaneous statements never get the arguments of others."""

    async def ask(number: int) -> None:
        async with database.connection() as connection:
            assert await connection.fetchval("select $1::int + $2::int", number, 1) == number + 1
            row = await connection.fetchrow("select $1::text as word, $2::jsonb as value", "a", {"b": number})
            assert dict(row) == {"word": "a", "value": {"b": number}}
            await connection.execute("insert into books (id) values ($1)", number)
            assert [dict(row) for row in await connection.fetch(FIND, number)] == [{"id": number}]

    await asyncio.gather(*(ask(number) for number in range(100, 140)))
    async with database.transaction() as connection:
        await connection.executemany("delete from books where id = $1", [(n,) for n in range(100, 140)])
        assert await connection.fetchval("select count(*) from books") == 2
    admin = await asyncpg.connect(direct_url)

    async def are_few() -> bool:
        return bool(await admin.fetchval(SESSIONS_OF_POOL) <= SESSIONS)

    try:
        await eventually(are_few)  # PostgreSQL may still be ending a session that PgBouncer has replaced
    finally:
        await admin.close()


FIND = "select id from books where id = $1"
SESSIONS_OF_POOL = """
select count(*) from pg_stat_activity
where datname = current_database() and application_name = 'tidings-bookshop'
"""


async def test_sessions_without_search_path_delay_start(direct_url: str, pooled_url: str) -> None:
    """A start waits for such sessions to end, and logs what to do."""
    role = await asyncpg.connect(direct_url)
    database = await role.fetchval("select current_database()")
    await role.execute(f'alter role tidings_bookshop in database "{database}" reset search_path')
    await role.close()
    console = await asyncpg.connect(pooled_url, database="pgbouncer")
    await console.execute("RECONNECT")
    early = await asyncpg.connect(pooled_url, statement_cache_size=0)
    await early.execute("select 1")
    with capture_logs() as lines:
        starting = asyncio.create_task(opened(pooled_url, direct_url))
        await eventually(lambda: any("RECONNECT" in line.get("error", "") for line in lines))
    await console.execute("RECONNECT")
    await starting
    await early.close()
    await console.close()


async def test_pooled_statements_are_not_compiled(direct_url: str, pooled_url: str) -> None:
    """Behind a pooler, the role's new sessions do not compile statements either."""
    role = await asyncpg.connect(direct_url)
    name = await role.fetchval("select current_database()")
    await role.execute(f'alter role tidings_bookshop in database "{name}" set jit = on')
    await role.close()
    await opened(pooled_url, direct_url)
    role = await asyncpg.connect(direct_url)
    assert await role.fetchval("show jit") == "off"
    await role.close()


async def test_pooler_without_direct_url_names_the_setting(direct_url: str, pooled_url: str) -> None:
    """A start ends with the setting's name, also if the session has statements of an earlier process."""
    named = "Set TIDINGS_BOOKSHOP_DATABASE_DIRECT_URL to PostgreSQL itself"
    with pytest.raises(SettingsError, match=named):
        await opened(pooled_url, None)
    with pgbouncer(direct_url, ["tidings_bookshop"], sessions=1) as port:
        url = through(port, direct_url)

        async def prepare() -> None:
            connection = await asyncpg.connect(url)
            try:
                await (await connection.prepare("select 1", name="the_same_in_each_process")).fetch()
            finally:
                await connection.close()

        await retry_until_available(prepare, url, "bookshop")
        with pytest.raises(SettingsError, match=named):
            await retry_until_available(prepare, url, "bookshop")


async def test_schema_is_checked_through_pooler(direct_url: str) -> None:
    """The doctor's look at the migrations leaves nothing in a pooler's session."""
    await migrate(direct_url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE)
    with pgbouncer(direct_url, ["tidings_bookshop"], sessions=1) as port:
        url = through(port, direct_url)
        assert await Migrator(url, "bookshop", "kit.bookshop").missing() == ([], [])
        other = await asyncpg.connect(url)
        assert await other.execute("select from pg_prepared_statements") == "SELECT 0"
        await other.close()


async def opened(pooled_url: str, direct_url: str | None) -> None:
    async with open_database(
        pooled_url, direct_url=direct_url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE
    ) as database:
        await database.ping()


async def test_doctor_finds_a_pooler_in_front_of_the_broker(direct_url: str, pooled_url: str) -> None:
    """Such a broker starts, and then only works now and then."""
    assert await broker_pooler_check(direct_url).examine() == []
    (finding,) = await broker_pooler_check(pooled_url).examine()
    assert "TIDINGS_BROKER_URL leads to a pooler" in finding.detail
