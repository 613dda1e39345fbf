"""Behaviour that only the broker on PostgreSQL has."""

import asyncio
from contextlib import AsyncExitStack, contextmanager
from itertools import cycle
from urllib.parse import urlsplit

import asyncpg
import pytest
from msgspec.structs import replace
from structlog.testing import capture_logs

from broker.scripted import Script, messages
from support.pgbouncer import pgbouncer, through
from support.polling import eventually
from support.servers import PATIENCE, create_database, provision
from tidings.kit.broker import open_broker, open_broker_marks
from tidings.kit.broker.port import Acknowledge, BrokerUnavailable, QueueCounts, QueueSpec
from tidings.kit.broker.postgres import store
from tidings.kit.concurrency.sharing import sharing
from tidings.kit.installation.guard import InstallationGuard, current_guard
from tidings.kit.postgres.urls import connected

WAITING = "from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
END_CONNECTIONS = """
select pg_terminate_backend(pid, 60000) from pg_stat_activity
where datname = current_database() and application_name = $1
"""


@pytest.fixture
async def url(postgres_admin_url):
    """A broker whose database has no other connections."""
    return await provision(await create_database(postgres_admin_url), "broker")


@pytest.fixture
async def admin(url, postgres_admin_url):
    """A superuser in the broker's database."""
    connection = await asyncpg.connect(postgres_admin_url, database=urlsplit(url).path[1:])
    yield connection
    await connection.close()


@pytest.fixture
def lanes(topology):
    """A topology with a queue for login codes and six others."""
    names = ["codes", *(f"news-{number}" for number in range(6))]
    return replace(
        topology, queues=tuple(QueueSpec(name=one, routing_key=one, service="email") for one in names)
    )


async def start_idle_consumer(broker, queue, script=None):
    async def is_watching():
        return (await broker.counts(queue)).consumers == 1

    await broker.consume(queue, script or Script(), concurrency=1)
    await eventually(is_watching)


@contextmanager
def as_service(owner, installation_id):
    """Open connections as a service of this installation."""
    guard = InstallationGuard(owner, None)
    guard.installation_id = installation_id
    token = current_guard.set(guard)
    try:
        yield guard
    finally:
        current_guard.reset(token)


async def test_two_connections_suffice_for_a_process(url, lanes, admin):
    """Two services publish and consume on seven queues, with one connection that waits and one that works."""
    await admin.execute(f"alter database {urlsplit(url).path[1:]} connection limit 3")  # one is the admin's
    script = Script()
    with sharing():
        async with (
            open_broker(url, lanes, publish_timeout=PATIENCE) as gateway,
            open_broker(url, lanes, publish_timeout=PATIENCE) as worker,
        ):
            for broker, spec in zip(cycle([gateway, worker]), lanes.queues, strict=False):
                await broker.consume(spec.name, script, concurrency=5)
            await asyncio.gather(*(gateway.publish(spec.name, messages(10)) for spec in lanes.queues))
            await eventually(lambda: admin.fetchval("select count(*) = 0 from broker.message"))
    assert len(script.deliveries) == 70
    assert not any(one.redelivered for one in script.deliveries)


async def test_locked_queues_do_not_hold_up_another(url, lanes, admin):
    """While the acknowledgements of six queues wait for a lock, a login code is delivered and settled."""
    may_finish, codes = asyncio.Event(), Script()

    async def wait(_delivery):
        await may_finish.wait()
        return Acknowledge()

    async with open_broker(url, lanes, publish_timeout=PATIENCE) as broker, connected(url) as holder:
        await start_idle_consumer(broker, "codes", codes)
        for spec in lanes.queues[1:]:
            await broker.consume(spec.name, wait, concurrency=1)
            await broker.publish(spec.name, messages(1))
        await eventually(lambda: admin.fetchval("select count(owner) = 6 from broker.message"))
        await holder.execute("begin; select from broker.message for update")
        may_finish.set()
        await eventually(lambda: admin.fetchval(f"select count(*) = 6 {WAITING}"))
        waiting = await admin.fetch(f"select pid {WAITING} order by pid")

        await broker.publish("codes", messages(1))
        await eventually(
            lambda: admin.fetchval("select count(*) = 0 from broker.message where queue = 'codes'")
        )
        assert len(codes.deliveries) == 1
        assert await admin.fetch(f"select pid {WAITING} order by pid") == waiting


async def test_each_service_checks_its_installation(url, lanes, admin):
    """A service does not use shared connections to another installation's broker, and delays no other."""
    async with open_broker_marks(url) as marks:
        await marks.claim("users", "theirs")
    own, foreign = Script(), Script()
    with sharing():
        async with AsyncExitStack() as stack:
            with as_service("gateway", "ours"):
                gateway = await stack.enter_async_context(open_broker(url, lanes, publish_timeout=PATIENCE))
            with as_service("users", "ours") as guard:
                worker = await stack.enter_async_context(open_broker(url, lanes, publish_timeout=PATIENCE))
            await start_idle_consumer(gateway, "codes", own)
            await worker.consume("news-0", foreign, concurrency=1)
            await eventually(lambda: bool(guard.conflicts))
            with pytest.raises(BrokerUnavailable, match="another installation"):
                await worker.publish("codes", messages(1))

            await gateway.publish("news-0", messages(1))
            await gateway.publish("codes", messages(1))
            await eventually(lambda: len(own.deliveries) == 1)
            assert await gateway.counts("news-0") == QueueCounts(1, 0)
    assert foreign.deliveries == []
    assert await admin.fetchval("select id from broker.installation where owner = 'gateway'") == "ours"


async def test_upgrade_deletes_the_messages_for_callbacks(url, lanes, admin):
    """Builds before 1.0 published them, and nothing consumes them. Other messages stay."""
    async with open_broker(url, lanes, publish_timeout=PATIENCE) as broker:
        await broker.publish("codes", messages(1))
    await admin.execute("""
        drop table broker.installation;
        insert into broker.message (queue, id, body, headers) values ('callbacks.queue', '1', '', '{}')
    """)
    async with open_broker(url, lanes, publish_timeout=PATIENCE) as broker:
        await broker.publish("codes", messages(1))
    assert await admin.fetchval("select array_agg(queue) from broker.message") == ["codes", "codes"]


@pytest.mark.parametrize("lost", ["tidings-broker", "tidings-broker watcher"])
async def test_loss_of_one_connection_repeats_no_work(url, topology, queue, admin, lost):
    """If a connection ends during an acknowledgement, the message is still handled only once."""
    may_finish, handled = asyncio.Event(), []

    async def wait(delivery):
        handled.append(delivery)
        await may_finish.wait()
        return Acknowledge()

    async with open_broker(url, topology, publish_timeout=PATIENCE) as broker, connected(url) as holder:
        await broker.consume(queue, wait, concurrency=1)
        await broker.publish(queue, messages(1))
        await eventually(lambda: len(handled) == 1)
        await holder.execute("begin; select from broker.message for update")
        may_finish.set()
        await eventually(lambda: admin.fetchval(f"select count(*) = 1 {WAITING}"))
        await admin.execute(END_CONNECTIONS, lost)
        await holder.execute("rollback")
        await eventually(lambda: admin.fetchval("select count(*) = 0 from broker.message"))
        await broker.publish(queue, messages(1))
        await eventually(lambda: admin.fetchval("select count(*) = 0 from broker.message"))
    assert len(handled) == 2


async def test_consumer_without_a_connection_keeps_its_messages(url, topology, queue, admin):
    """While the pool cannot connect, no other consumer gets the message. Its acknowledgement comes later."""
    may_finish, role = asyncio.Event(), urlsplit(url).username

    async def wait(_delivery):
        await may_finish.wait()
        return Acknowledge()

    def count_failures(lines):
        return sum(line["event"] == "consumer_waits_for_broker" for line in lines)

    async with open_broker(url, topology, publish_timeout=PATIENCE) as broker:
        await broker.consume(queue, wait, concurrency=1)
        await broker.publish(queue, messages(1))
        await eventually(lambda: admin.fetchval("select count(owner) = 1 from broker.message"))
        await admin.execute(f"revoke connect on database {urlsplit(url).path[1:]} from public, {role}")
        await admin.execute(END_CONNECTIONS, "tidings-broker")
        with capture_logs() as lines:
            may_finish.set()
            await eventually(lambda: count_failures(lines) >= 2)
        await store.reclaim(admin, queue)
        assert await admin.fetchval("select count(owner) from broker.message") == 1

        await admin.execute(f"grant connect on database {urlsplit(url).path[1:]} to {role}")
        await eventually(lambda: admin.fetchval("select count(*) = 0 from broker.message"))


async def test_ping_of_idle_consumer_needs_write_access(url, topology, queue):
    """A broker that can still poll is unhealthy if it could not publish."""
    async with open_broker(url, topology, publish_timeout=PATIENCE) as broker:
        await start_idle_consumer(broker, queue)
        await broker.ping()
        owner = await asyncpg.connect(url)
        await owner.execute("revoke insert on broker.message from current_user")
        await owner.close()
        with pytest.raises(BrokerUnavailable, match="permission denied"):
            await broker.ping()


async def test_abandoned_publish_ends_in_server(url, topology, queue):
    """A publish that gets no lock in time leaves no waiting session behind."""
    async with open_broker(url, topology, publish_timeout=PATIENCE) as broker:
        await broker.ping()
    holder = await asyncpg.connect(url)
    await holder.execute("begin; lock table broker.message")

    async def nothing_waits():
        query = "select from pg_locks where not granted and pg_backend_pid() = any(pg_blocking_pids(pid))"
        return not await holder.fetch(query)

    async with open_broker(url, topology, publish_timeout=1) as broker:
        with pytest.raises(BrokerUnavailable):
            await broker.publish(queue, messages(1))
        await eventually(nothing_waits)
    await holder.close()


async def test_pooler_is_named(url, topology, queue):
    """If the session has lost its prepared statements, the error names the setting."""
    with pgbouncer(url, ["tidings_broker"], sessions=1) as port:
        async with open_broker(through(port, url), topology, publish_timeout=PATIENCE) as broker:
            await broker.depth(queue)
            other = await asyncpg.connect(through(port, url))
            await other.execute("deallocate all")
            await other.close()
            with pytest.raises(BrokerUnavailable, match="TIDINGS_BROKER_URL leads to a pooler"):
                await broker.depth(queue)
