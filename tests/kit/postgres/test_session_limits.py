"""Time limits in PostgreSQL: abandoned statements, migrations that give way, and servers with own limits."""

import asyncio
from contextlib import suppress
from urllib.parse import urlsplit

import asyncpg
import pytest
from structlog.testing import capture_logs

from support.pgbouncer import pgbouncer, through
from support.polling import eventually
from support.postgres import PostgresNode
from support.servers import PATIENCE, create_database, provision
from support.timeouts import TIMEOUT
from tidings.kit.errors import Unavailable
from tidings.kit.postgres.database import open_database
from tidings.kit.postgres.indexes import Index, build_indexes_concurrently
from tidings.kit.postgres.migrations import Migrator, migrate
from tidings.kit.postgres.urls import connect

BOOKSHOP = {"schema": "bookshop", "package": "kit.bookshop"}
WAITING = (
    "select count(*) from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
)
STRICT = ("statement_timeout", "lock_timeout", "idle_in_transaction_session_timeout", "transaction_timeout")
# The second migration inserts a book, and this makes it need a lock on a whole table.
BEFORE_UPGRADE = """
delete from applied_migrations where number = '0002'; delete from books where id = 2;
create table shelves as select generate_series(1, 100000) as id;
create function lock_shelves() returns trigger language plpgsql
    as 'begin lock table shelves; return null; end';
create trigger lock_shelves after insert on books execute function lock_shelves()
"""


@pytest.fixture
async def admin_url(postgres_admin_url):
    return await create_database(postgres_admin_url)


@pytest.fixture
async def url(admin_url):
    url = await provision(admin_url, "bookshop")
    await migrate(url, **BOOKSHOP, min_timeout=PATIENCE)
    return url


@pytest.fixture
async def admin(admin_url, url):  # noqa: ARG001 - it creates the tables
    connection = await connected(admin_url)
    yield connection
    await connection.close()


@pytest.fixture
async def holder(admin_url):
    """Another session, whose locks last until it commits."""
    connection = await connected(admin_url, application_name="pg_dump")
    yield connection
    await connection.close()


@pytest.fixture
def node():
    """A server whose settings a test may change."""
    node = PostgresNode(durable=True)
    node.start()
    yield node
    node.remove()


@pytest.fixture(params=["direct", "pooled"])
def urls(request, url):
    """The arguments for a pool with or without PgBouncer."""
    if request.param == "direct":
        yield {"url": url}
        return
    with pgbouncer(url, ["tidings_bookshop"]) as port:
        yield {"url": through(port, url), "direct_url": url}


async def connected(url, **settings):
    return await asyncpg.connect(url, server_settings={"search_path": "bookshop", **settings})


async def until_waiting(admin, sessions):
    async def are_waiting():
        return await admin.fetchval(WAITING) == sessions

    await eventually(are_waiting)


async def test_statement_ends_in_server_at_its_limit(urls, admin, holder):
    """A statement that gets no lock in time stops waiting, and is not committed when the lock is free."""
    async with open_database(**urls, **BOOKSHOP, pool_size=1, min_timeout=2) as database:
        await holder.execute("begin; select from books for update")
        with pytest.raises(Unavailable):
            await database.execute("delete from books where id = $1", 1)
        await until_waiting(admin, 0)
        await holder.execute("commit")
        assert await admin.fetchval("select count(*) from books") == 2


async def test_cancelled_wait_for_replica_is_no_success(node):
    """PostgreSQL confirms a commit if its wait for a synchronous replica is cancelled. Tidings does not."""
    url = await provision(node.admin_dsn, "bookshop")
    admin = await connected(node.admin_dsn)
    await admin.execute("alter system set synchronous_commit = local")
    await admin.execute("alter system set synchronous_standby_names = 'absent'")
    await admin.close()
    await asyncio.to_thread(node.stop)
    await asyncio.to_thread(node.start)
    replicated = "set local synchronous_commit = on; update books set id = id"
    with pgbouncer(url, ["tidings_bookshop"]) as port:
        for urls in ({"url": url}, {"url": through(port, url), "direct_url": url}):
            async with open_database(**urls, **BOOKSHOP) as database:
                for _ in range(3):
                    with pytest.raises(Unavailable):
                        async with database.transaction() as connection:
                            await connection.execute(replicated)


async def test_statement_ends_in_server_without_its_client(urls, admin, holder):
    """PostgreSQL notices a closed connection, as of a killed process, while the statement waits."""
    async with open_database(**urls, **BOOKSHOP, min_timeout=PATIENCE) as database:
        await holder.execute("begin; lock table books")
        async with database.connection() as connection:
            reading = asyncio.create_task(connection.fetch("select from books"))
            await until_waiting(admin, 1)
            connection.terminate()
            await asyncio.gather(reading, return_exceptions=True)
        await until_waiting(admin, 0)


async def test_pool_has_its_own_limits(urls, admin):
    """They replace those of the database, and leave room for the longest job."""
    name = await admin.fetchval("select current_database()")
    await admin.execute(";".join(f"alter database {name} set {limit} = '1min'" for limit in STRICT))
    async with open_database(**urls, **BOOKSHOP, min_timeout=PATIENCE) as database:
        limits = await database.fetch("select current_setting(name) from unnest($1::text[]) as name", STRICT)
    assert [value for (value,) in limits] == ["5min", "0", "5min", "0"]


async def test_full_disk_is_named(urls):
    """Operators would otherwise look for a server that is down."""
    async with open_database(**urls, **BOOKSHOP, min_timeout=PATIENCE) as database:
        with pytest.raises(Unavailable, match="no disk space left"):
            await database.execute("do 'begin raise disk_full; end'")


async def test_read_only_connections_are_discarded(urls, admin):
    """Writes fail while the address leads to a read-only server, and then succeed with the same pool."""
    name = await admin.fetchval("select current_database()")
    async with open_database(**urls, **BOOKSHOP, min_timeout=PATIENCE) as database:

        async def writes():
            try:
                return await database.execute("update books set about = $1", {})
            except Unavailable as error:
                causes.add(error.detail.partition(":")[0])
                return False

        causes = set()
        await database.execute("set default_transaction_read_only = on")
        await admin.execute(f"alter database {name} set default_transaction_read_only = on")
        assert [await writes() for _ in range(3)] == [False] * 3
        assert causes == {"PostgreSQL accepts no writes"}
        await admin.execute(f"alter database {name} reset default_transaction_read_only")
        await eventually(writes)


@pytest.mark.parametrize("mode", ["session", "transaction"])
async def test_pooler_that_first_met_a_read_only_server(url, admin, mode):
    """Neither its first description of the server nor its session there outlasts the failover."""
    name = await admin.fetchval("select current_database()")
    await admin.execute(f"alter database {name} set default_transaction_read_only = on")
    with pgbouncer(url, ["tidings_bookshop"], sessions=1, mode=mode) as port:
        with pytest.raises(asyncpg.TargetServerAttributeNotMatched):
            await connect(through(port, url), writable=True)
        await admin.execute(f"alter database {name} reset default_transaction_read_only")
        await (await connect(through(port, url), writable=True)).close()


async def test_operator_chooses_the_kind_of_server(url, admin, monkeypatch):
    """The URL and the variable of libpq both replace the default, which is a server that accepts writes."""
    await admin.execute(f"alter database {urlsplit(url).path[1:]} set default_transaction_read_only = on")
    await (await connect(f"{url}&target_session_attrs=any", writable=True)).close()
    monkeypatch.setenv("PGTARGETSESSIONATTRS", "any")
    await (await connect(url, writable=True)).close()


async def test_migration_gives_way_to_requests(url, admin, holder):
    """While a backup runs, the table stays usable, and the log names the backup. Then the migration ends."""
    await admin.execute(f"set role tidings_bookshop; {BEFORE_UPGRADE}; reset role")
    await holder.execute("begin; lock table shelves in access share mode")
    with capture_logs() as lines:
        migrating = asyncio.create_task(migrate(url, **BOOKSHOP, min_timeout=PATIENCE))
        await eventually(lambda: bool(lines))
        for _ in range(3):
            await admin.execute("delete from shelves where id = 1", timeout=TIMEOUT)
        assert not migrating.done()
        await holder.execute("commit")
        await migrating
    assert (lines[0]["event"], lines[-1]["event"]) == ("migration_waits_for_lock", "migrated")
    assert lines[0]["blocked_by"] == [f"pid {holder.get_server_pid()}, role postgres, pg_dump"]
    assert await admin.fetchval("select count(*) from books") == 2


async def test_migration_prevails_over_short_transactions(url, admin):
    """Requests that always lock two tables in the other order cannot keep a migration waiting."""
    upgrade = BEFORE_UPGRADE.replace("lock table", "lock table books; perform pg_sleep(0.2); lock table")
    await admin.execute(f"set role tidings_bookshop; {upgrade}; reset role")
    async with asyncio.timeout(2 * PATIENCE):
        migrating = asyncio.create_task(migrate(url, **BOOKSHOP, min_timeout=PATIENCE))
        while not migrating.done():
            with suppress(asyncpg.DeadlockDetectedError):
                await admin.execute("lock table shelves, books in access share mode; select pg_sleep(0.05)")
        await migrating


async def test_migration_survives_deadlock_before_its_turn(url, admin, holder):
    """An index build waits for a process that waits for its turn. If that one loses, it tries again."""
    await holder.execute("set deadlock_timeout = '3s'")
    await holder.execute("select pg_advisory_lock(hashtext('tidings-migrate-bookshop'))")
    migrating = asyncio.create_task(Migrator(url, **BOOKSHOP, min_timeout=PATIENCE).migrate())
    await until_waiting(admin, 1)
    with suppress(asyncpg.DeadlockDetectedError):  # on a slow machine, the build loses
        await holder.execute("create index concurrently on books (id)")
    await holder.execute("select pg_advisory_unlock_all()")
    assert await migrating == []


async def test_migration_stops_autovacuum(node):
    """Autovacuum may take hours, and does not stop for a session that only waits for a moment."""
    admin = await connected(node.admin_dsn)
    try:
        url = await provision(node.admin_dsn, "bookshop")
        await migrate(url, **BOOKSHOP, min_timeout=PATIENCE)
        await admin.execute(f"set role tidings_bookshop; {BEFORE_UPGRADE}; reset role")
        slowly = "autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1"
        await admin.execute(f"alter table shelves set ({slowly})")
        await admin.execute("update shelves set id = 0")
        await admin.execute("alter system set autovacuum = on")
        await admin.execute("alter system set autovacuum_naptime = 1")
        await admin.execute("select pg_reload_conf()")
        vacuuming = "select from pg_stat_progress_vacuum where relid = 'shelves'::regclass"
        await eventually(lambda: admin.fetch(vacuuming))
        async with asyncio.timeout(PATIENCE):
            await migrate(url, **BOOKSHOP, min_timeout=PATIENCE)
    finally:
        await admin.close()


async def test_index_build_ignores_limits_of_database(url, admin):
    """A build that takes longer than the database's `statement_timeout` succeeds."""
    await admin.execute(
        "create function slowly(integer) returns integer immutable language plpgsql"
        " as 'begin perform pg_sleep(0.2); return $1; end'"
    )
    await admin.execute(f"alter database {urlsplit(url).path[1:]} set statement_timeout = '300ms'")
    async with asyncio.timeout(PATIENCE):
        await build_indexes_concurrently(
            url, schema="bookshop", indexes=[Index("books_slowly", "books", "(slowly(id))")]
        )
