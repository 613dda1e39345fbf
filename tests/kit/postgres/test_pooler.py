"""A service's database behind PgBouncer, whose clients share a few sessions."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from io import BytesIO

import asyncpg
import pytest
from structlog.testing import capture_logs

from support.pgbouncer import pgbouncer, through
from support.polling import eventually
from support.servers import PATIENCE, create_database
from tidings.kit.diagnosis.postgresql import broker_pooler_check
from tidings.kit.postgres.database import Database, open_database
from tidings.kit.postgres.migrations import Migrator, migrate, retry_until_available
from tidings.kit.postgres.urls import connected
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


APPLICATION = """
create table books (id) as values (7);
create table applied_migrations (number) as values ('0001');
create table alembic_version (version_num) as values ('0001');
create type cover as enum ('soft')
"""
SESSION = """
select name, setting from pg_settings
where source = 'session' and name <> all('{application_name,client_encoding}')
union all select name, statement from pg_prepared_statements
union all select 'role', setconfig::text from pg_db_role_setting join pg_database on oid = setdatabase
    where datname = current_database()
"""
"""Everything that a client has left for others. PgBouncer itself sets the two names for each client."""


async def add_books(database: Database, first: int) -> None:
    """Add four books, each in another way."""
    insert = "insert into books (id) values ($1)"
    async with database.connection(by_key=True) as connection:
        assert await connection.execute(insert.replace("$1", str(first))) == "INSERT 0 1"
        await connection.execute(insert, first + 1)
        await connection.executemany(insert, [(first + 2,)])
        with pytest.raises(asyncpg.UniqueViolationError):
            await connection.execute(insert, first)
        # asyncpg has to look up this type.
        assert await connection.fetchval("select $1::public.cover[]", ["soft"]) == ["soft"]
        assert await connection.fetchval("show jit") == "off"
    async with database.transaction() as connection:
        await connection.copy_to_table("books", columns=["id"], source=BytesIO(b"%d" % (first + 3)))


async def test_one_role_beside_an_application(postgres_admin_url: str) -> None:
    """Two schemas and an application share a role and a session. Each keeps its tables and settings."""
    direct = await create_database(postgres_admin_url)
    with pgbouncer(direct, ["postgres"], sessions=1) as port:
        url = through(port, direct)
        async with connected(url, statement_cache_size=0) as application:
            await application.execute(APPLICATION)
            for schema, first in (("bookshop", 10), ("library", 20)):
                async with open_database(
                    url, direct_url=direct, schema=schema, package="kit.bookshop", min_timeout=PATIENCE
                ) as database:
                    await add_books(database, first)
                books = await application.fetch(f"table {schema}.books order by id")
                assert [book["id"] for book in books] == [1, 2, *range(first, first + 4)]
            assert [book["id"] for book in await application.fetch("select id from books")] == [7]
            assert await application.fetch(SESSION) == []


async def test_settings_of_the_role_stay(postgres_admin_url: str) -> None:
    """A search path that release 1.2 has stored does no harm, and is still there after going back."""
    direct = await create_database(postgres_admin_url)
    async with connected(direct) as role:
        name = await role.fetchval("select current_database()")
        await role.execute(f'alter role postgres in database "{name}" set search_path = gateway')
    with pgbouncer(direct, ["postgres"]) as port:
        await opened(through(port, direct), direct)
    async with connected(direct) as role:
        assert await role.fetchval("show search_path") == "gateway"


async def test_pooler_for_another_database_is_named(direct_url: str, pooled_url: str) -> None:
    """A start waits if the pooler's database lacks the schema, and logs what to do."""
    with capture_logs() as lines:
        starting = asyncio.create_task(opened(pooled_url.rpartition("/")[0] + "/postgres", direct_url))
        await eventually(lambda: any("same role and database" in line.get("error", "") for line in lines))
    starting.cancel()
    await asyncio.wait([starting])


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
