"""The database of a service: statements, migrations, and separation from other services."""

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable

import asyncpg
import pytest
from structlog.testing import capture_logs

from support.polling import eventually
from support.servers import PATIENCE
from tidings.kit.errors import Unavailable
from tidings.kit.postgres.database import Database, open_database
from tidings.kit.postgres.migrations import migrate

ServiceDatabase = Callable[[str], Awaitable[str]]


@pytest.fixture(scope="module")
async def url(service_database: ServiceDatabase) -> str:
    return await service_database("bookshop")


@pytest.fixture
async def database(url: str) -> AsyncIterator[Database]:
    async with open_database(
        url, schema="bookshop", package="kit.bookshop", pool_size=2, min_timeout=PATIENCE
    ) as database:
        yield database
        async with database.connection() as connection:
            await connection.execute("delete from books where id > 2")


@pytest.fixture
async def hasty(url: str) -> AsyncIterator[Database]:
    """A pool with the default time limit, and one open connection."""
    async with open_database(url, schema="bookshop", package="kit.bookshop", pool_size=1) as database:
        await eventually(lambda: answers(database))
        yield database


async def answers(database: Database) -> bool:
    try:
        await database.ping()
    except Unavailable:
        return False
    return True


async def ids(database: Database) -> list[int]:
    async with database.connection() as connection:
        return [row["id"] for row in await connection.fetch("select id from books order by id")]


async def insert_in_one_transaction(database: Database, new_ids: list[int]) -> None:
    async with database.transaction() as connection:
        for new_id in new_ids:
            await connection.execute("insert into books (id) values ($1)", new_id)


async def test_simultaneous_starts_migrate_once(url: str) -> None:
    """If several processes start together, one migrates, and the others wait."""
    await asyncio.gather(
        *(migrate(url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE) for _ in range(5))
    )
    connection = await asyncpg.connect(url)
    try:
        assert await connection.fetchval("select max(number) from bookshop.applied_migrations") == "0002"
        assert await connection.fetchval("select count(*) from bookshop.books") == 2
    finally:
        await connection.close()


async def test_current_schema_is_not_changed(database: Database, url: str) -> None:
    """Every later start leaves the schema unchanged."""
    await migrate(url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE)
    assert await ids(database) == [1, 2]


async def test_statements_are_not_compiled(url: str) -> None:
    """Compiling a search would take seconds, so services turn this off, whatever the default is."""
    role = await asyncpg.connect(url)
    name = await role.fetchval("select current_database()")
    await role.execute(f'alter role tidings_bookshop in database "{name}" set jit = on')
    async with open_database(
        url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE
    ) as database:
        assert await database.fetchval("show jit") == "off"
    await role.execute(f'alter role tidings_bookshop in database "{name}" reset jit')
    await role.close()


async def test_json_columns_return_values(database: Database) -> None:
    """JSON columns accept and return Python values."""
    about = {"title": "Ünïcode \U0001f600", "pages": [1, 2.5, None], "deep": {"a": {"b": True}}}
    async with database.connection() as connection:
        await connection.execute("insert into books (id, about) values ($1, $2)", 3, about)
        assert await connection.fetchval("select about from books where id = 3") == about


async def test_transaction_is_atomic(database: Database) -> None:
    """An error rolls back the whole transaction, and is raised unchanged."""
    with pytest.raises(asyncpg.UniqueViolationError):
        await insert_in_one_transaction(database, [3, 4, 3])
    assert await ids(database) == [1, 2]


async def test_connection_is_clean_for_next_use(database: Database) -> None:
    """The next use of a connection finds no open transaction, lock or setting."""
    async with database.connection() as connection:
        await connection.execute("begin")
        await connection.execute("set local statement_timeout = 12345")
        await connection.execute("select pg_advisory_xact_lock(7)")
        await connection.execute("insert into books (id) values (3)")
        left_by = await connection.fetchval("select pg_backend_pid()")
    async with database.connection() as connection:
        assert await connection.fetchval("select pg_backend_pid()") == left_by
        assert await connection.fetchval("show statement_timeout") == "5min"
        held = "select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()"
        assert await connection.fetchval(held) == 0
    assert await ids(database) == [1, 2]


async def test_rejected_statement_is_not_an_outage(database: Database) -> None:
    """A statement that PostgreSQL rejects is a bug, and a retry would not help."""
    async with database.connection() as connection:
        with pytest.raises(asyncpg.DataError):
            await connection.execute("insert into books (id) values ($1)", "three")


async def test_busy_pool_is_unavailable(hasty: Database) -> None:
    """If no connection is free within the limit, callers are asked to retry."""
    async with hasty.connection(timeout=60), asyncio.timeout(30):
        with pytest.raises(Unavailable):
            await hasty.ping()
    await eventually(lambda: answers(hasty))


async def test_slow_statement_is_named_in_log(hasty: Database) -> None:
    """If a statement takes too long, the log says so, and not only that the connection was closed."""
    with capture_logs() as lines, pytest.raises(Unavailable):
        async with hasty.transaction() as connection:
            await connection.execute("select pg_sleep(60)")
    assert [line["error"] for line in lines] == ["no response within 1 s"]


@pytest.mark.parametrize(
    "code",
    ["40P01", "40001", "53100", "53300", "57P01", "25006", "28P01", "3D000"],
    ids=[
        "deadlock",
        "serialization",
        "disk-full",
        "connections",
        "shutdown",
        "standby",
        "new-password",
        "no-database",
    ],
)
async def test_temporary_database_errors_are_unavailable(database: Database, code: str) -> None:
    """Callers can retry after a deadlock, with a full disk, or while a new password is rolled out."""
    async with asyncio.timeout(30):
        with pytest.raises(Unavailable):
            await raise_in_postgres(database, code)
    await database.ping()


async def raise_in_postgres(database: Database, code: str) -> None:
    async with database.transaction() as connection:
        await connection.execute(f"do $$ begin raise exception using errcode = '{code}'; end $$")


async def test_deadlock_can_be_retried(database: Database) -> None:
    """If two transactions block each other, one succeeds, and the other can be retried."""
    both_began = asyncio.Barrier(2)

    async def lock(first: int, second: int) -> None:
        async with database.transaction(timeout=20) as connection:
            await connection.execute("select from books where id = $1 for update", first)
            await both_began.wait()
            await connection.execute("select from books where id = $1 for update", second)

    ends = await asyncio.gather(lock(1, 2), lock(2, 1), return_exceptions=True)
    assert [type(end) for end in ends if end is not None] == [Unavailable]


async def test_busy_process_is_not_a_database_outage(hasty: Database) -> None:
    """Time in which this process itself is blocked does not count as the database's."""
    async with hasty.connection(timeout=1.2) as connection:
        statement = asyncio.create_task(connection.fetchval("select 1"))
        await asyncio.sleep(0)  # until the statement was sent
        time.sleep(3.2)  # noqa: ASYNC251 - what holds up the process, long enough for the answer to be there
        assert await statement == 1
        assert not connection.is_closed()


async def test_role_only_sees_its_own_schema(url: str, service_database: ServiceDatabase) -> None:
    """PostgreSQL rejects reading and changing the tables of another service."""
    await migrate(url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE)
    neighbour = await asyncpg.connect(await service_database("neighbour"))
    try:
        for statement in ("select * from bookshop.books", "drop table bookshop.books"):
            with pytest.raises(asyncpg.InsufficientPrivilegeError):
                await neighbour.execute(statement)
    finally:
        await neighbour.close()


async def test_plans_by_key_end_with_their_use(url):
    """A connection reads no whole table `by_key`, even after a rollback, and may do so in its next use."""
    plan = "explain select * from books where id = 1"
    async with open_database(
        url, schema="bookshop", package="kit.bookshop", pool_size=1, min_timeout=PATIENCE
    ) as database:
        await database.execute("analyze books")
        with pytest.raises(asyncpg.DivisionByZeroError):
            async with database.transaction(by_key=True) as connection:
                await connection.execute("select 1 / 0")
        async with database.connection(by_key=True) as connection:
            assert "Index Scan" in await connection.fetchval(plan)
        assert "Seq Scan" in await database.fetchval(plan)


async def test_look_ups_by_key_are_planned_again(url):
    """After look-ups have run for some time, their plans know that a table has grown."""
    async with open_database(
        url, schema="bookshop", package="kit.bookshop", pool_size=1, min_timeout=PATIENCE
    ) as database:
        async with database.connection(by_key=True) as connection:
            await connection.execute("create temp table grows (id int); prepare reading as table grows")
            small = await connection.fetchval("explain execute reading")
            await connection.execute(
                "insert into grows select generate_series(1, 20000); select pg_sleep(0.1)"
            )
            assert await connection.fetchval("explain execute reading") == small
        async with database.connection(by_key=True) as connection:
            assert await connection.fetchval("explain execute reading") != small
