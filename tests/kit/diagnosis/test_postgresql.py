"""The diagnosis of a service's PostgreSQL."""

import re
from contextlib import suppress
from urllib.parse import urlsplit

import asyncpg
import pytest

from support.commands import folder_for_homes
from support.polling import eventually
from support.postgres import PostgresNode
from support.postgres_replica import PostgresReplica, open_synchronous_pair
from support.servers import create_database, open_schema, provision
from support.skips import needs_root
from support.small_disk import small_disk
from tidings.kit.broker.postgres.schema import ensure_schema
from tidings.kit.diagnosis.postgresql import database_checks, dead_messages_check
from tidings.kit.errors import Unavailable
from tidings.kit.postgres.urls import connected

pytestmark = pytest.mark.expensive


@pytest.fixture(scope="module")
def primary():
    """A server that can have a replica."""
    node = PostgresNode(durable=True)
    node.start()
    yield node
    node.remove()


@pytest.fixture(scope="module")
def replica(primary):
    """A replica of this server."""
    replica = PostgresReplica(primary)
    replica.start()
    yield replica
    replica.remove()


@pytest.fixture(scope="module")
async def pair_without_fsync():
    """A server whose synchronous standby has the name of Neon's storage, and a service's URL for it."""
    async with open_synchronous_pair() as pair:
        source = await pair.on_standby.fetchval("show primary_conninfo")
        await pair.on_standby.execute(
            f"alter system set primary_conninfo = $${source} application_name=walproposer$$"
        )
        await pair.on_standby.execute("select pg_reload_conf()")
        has_name = "select count(*) = 1 from pg_stat_replication where application_name = 'walproposer'"
        await eventually(lambda: pair.on_primary.fetchval(has_name))
        yield pair, await provision(pair.primary.admin_dsn, "users")


async def test_missing_index_is_named(primary):
    """It is a warning, because the service works without it."""
    url = await provision(await create_database(primary.admin_dsn), "users")
    async with open_schema(url, "users") as database:
        await database.execute("drop index audit_log_by_correlation")
        tables, _ = database_checks(database, url, schema="users", production=True)
        (finding,) = await tables.examine()
    assert (finding.severity, finding.detail.endswith(": audit_log_by_correlation")) == ("warning", True)


@pytest.mark.parametrize(
    ("standby", "commit", "severity"),
    [("walproposer", "on", "ok"), ("walproposer", "local", "error"), ("*", "on", "error")],
)
async def test_neon_needs_no_fsync(pair_without_fsync, standby, commit, severity):
    """Without fsync, commits are only safe if they wait for Neon's storage."""
    pair, url = pair_without_fsync
    await pair.on_primary.execute(f"alter system set synchronous_standby_names = '{standby}'")
    await pair.on_primary.execute(f"alter system set synchronous_commit = {commit}")
    await pair.on_primary.execute("select pg_reload_conf()")
    async with open_schema(url, "users") as database:
        _, server = database_checks(database, url, schema="users", production=True)

        async def is_reloaded():
            settings = (
                "select current_setting('synchronous_standby_names'), current_setting('synchronous_commit')"
            )
            return tuple(*await database.fetch(settings)) == (standby, commit)

        await eventually(is_reloaded)
        found = {one.subject: one.severity for one in await server.examine() if one.area == "database"}
    assert found["postgresql"] == severity
    assert severity == "error" or set(found.values()) == {"ok"}


@pytest.fixture
def cramped():
    """A server, and its own small disk."""
    with folder_for_homes() as folder, small_disk(folder, 128) as disk:
        node = PostgresNode(disk=disk.folder)
        node.start()
        yield node, disk
        node.remove()


@pytest.mark.long
@needs_root
async def test_full_disk_is_named(cramped):
    """If a full disk prevents new connections, the error names the disk, and ends when it is freed."""
    node, disk = cramped
    url = await provision(node.admin_dsn, "users")

    async def errors():
        return [one.detail for one in await server.examine() if one.severity == "error"]

    async def names_the_disk():
        return await errors() == ["It has no disk space left"]

    async with open_schema(url, "users") as database, connected(node.admin_dsn) as admin:
        _, server = database_checks(database, url, schema="users", production=False)
        # As after autovacuum, the next connection has to write PostgreSQL's cache of its catalogue.
        await admin.execute("analyze pg_class")
        disk.fill()
        await admin.execute("select pg_terminate_backend(pid) from pg_stat_activity where usename <> user")
        await eventually(names_the_disk)
        disk.clear()
        assert await errors() == []


async def test_old_transaction_slows_the_broker(primary):
    """The warning names a transaction that is old and keeps many deleted messages, and ends with it."""
    admin_url = await create_database(primary.admin_dsn)
    url = await provision(admin_url, "broker")
    check = dead_messages_check(url)
    commits = "do $$ begin for n in 0..{} loop perform pg_current_xact_id(); commit; end loop; end $$"
    async with connected(url) as broker, connected(admin_url) as backup:
        await ensure_schema(broker)
        async with backup.transaction(isolation="repeatable_read"):
            pid = await backup.fetchval("select pg_backend_pid()")
            await broker.execute(commits.format(1000))
            assert await check.examine() == []
            await broker.execute(
                """
                insert into broker.message (queue, id, body, headers)
                select 'email.queue', n, '', '{}' from generate_series(0, 50000) as n;
                delete from broker.message; select pg_stat_force_next_flush()
                """
            )
            await broker.execute("select")
            assert await check.examine() == []
            await broker.execute(commits.format(100_000))
            (finding,) = await check.examine()
        assert (finding.severity, f"pid {pid}," in finding.detail) == ("warning", True)
        assert await check.examine() == []


async def test_standby_is_not_used(primary, replica, tmp_path):
    """While the only address leads to a standby, health and the doctor say so. Then writes succeed again."""
    url = await provision(primary.admin_dsn, "users")
    folder, address = primary.admin_dsn.partition("host=")[2], tmp_path / "address"

    def lead_to(server):
        address.unlink(missing_ok=True)
        address.symlink_to(server)

    async def is_standby():
        return any("it is a standby" in one.detail for one in await server.examine())

    lead_to(folder)
    url = f"{url.partition('host=')[0]}host={address}"
    async with open_schema(url, "users") as database:
        _, server = database_checks(database, url, schema="users", production=True)
        lead_to(replica.socket_folder)
        with pytest.raises(Unavailable):
            await database.execute("select pg_terminate_backend(pg_backend_pid())")
        await eventually(is_standby)
        with pytest.raises(Unavailable):
            await database.ping()
        lead_to(folder)
        await database.execute("create table written ()")


async def test_failover_to_replica(primary, replica):
    """An asynchronous replica is a warning, whose advice works. A URL with both hosts survives a failover."""
    url = await provision(await create_database(primary.admin_dsn), "users")
    host = urlsplit(url).query.removeprefix("host=")
    both = f"{url},{replica.socket_folder}&target_session_attrs=read-write"
    assert host in both
    admin = await asyncpg.connect(primary.admin_dsn)
    async with open_schema(both, "users") as database:
        _, server = database_checks(database, both, schema="users", production=True)

        async def found():
            (one,) = [one for one in await server.examine() if one.subject == "postgresql replicas"]
            return one

        blind = await found()
        assert (blind.severity, "asynchronous" in blind.detail) == ("warning", True)
        await admin.execute(commands_in(blind)[-1])

        async def sees_more():
            return "backup" not in (await found()).detail

        await eventually(sees_more)
        await admin.execute(f"alter system set {commands_in(await found())[0]}")
        await admin.execute("select pg_reload_conf()")

        async def is_synchronous():
            return (await found()).severity == "ok"

        await eventually(is_synchronous)
        async with database.connection() as connection:
            await connection.execute("create table kept as select 1 as one")
        await admin.close()
        primary.kill()
        replica.promote()

        async def goes_on():
            with suppress(Unavailable):
                async with database.connection() as connection:
                    return await connection.fetchval("insert into kept select 2 returning one") == 2
            return False

        await eventually(goes_on)
        async with database.connection() as connection:
            assert await connection.fetchval("select count(*) from kept") == 2


def commands_in(finding):
    """The commands in the advice."""
    return re.findall(r"`([^`]+)`", finding.remedy)
