"""Behaviour that only the broker on PostgreSQL has."""

from urllib.parse import urlsplit

import asyncpg
import pytest

from broker.scripted import Script, messages
from support.pgbouncer import pgbouncer, through
from support.polling import eventually
from support.servers import PATIENCE, create_database, provision
from support.taps import tap
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import BrokerUnavailable


@pytest.fixture
async def url(postgres_admin_url):
    """A broker whose database has no other connections."""
    return await provision(await create_database(postgres_admin_url), "broker")


async def test_idle_consumers_share_one_connection(url, topology, queue, postgres_admin_url):
    """Only a consumer with work has its own connection. Idle ones share one, which also answers pings."""
    script, admin = Script(), await asyncpg.connect(postgres_admin_url)

    async def connections():
        query = "select application_name from pg_stat_activity where datname = $1 and usename = $2 order by 1"
        return [name for (name,) in await admin.fetch(query, urlsplit(url).path[1:], urlsplit(url).username)]

    async def is_watching():
        query = """
        select count(*) = 2 from pg_locks join pg_database on oid = database
        where locktype = 'advisory' and objsubid = 2 and datname = $1
        """
        return await admin.fetchval(query, urlsplit(url).path[1:])

    async with open_broker(url, topology, publish_timeout=PATIENCE) as broker:
        for name in (queue, topology.failed_queue):
            await broker.consume(name, script, concurrency=1)
        await eventually(is_watching)
        await broker.ping()
        assert await connections() == ["tidings-broker"]
        await broker.publish(queue, messages(1))
        await eventually(lambda: len(script.deliveries) == 1)
        assert await connections() == ["tidings-broker", "tidings-broker", f"tidings-broker {queue}"]
    await admin.close()


async def start_idle_consumer(broker, queue):
    async def is_watching():
        return (await broker.counts(queue)).consumers == 1

    await broker.consume(queue, Script(), concurrency=1)
    await eventually(is_watching)


async def test_ping_and_poll_share_one_statement(url, topology, queue):
    """The regular pings of an idle service add no statement to its polls."""
    calls, counts = [], []
    async with (
        tap(url, "broker", calls) as tapped,
        open_broker(tapped, topology, publish_timeout=PATIENCE) as broker,
    ):
        await start_idle_consumer(broker, queue)
        for _ in range(5):
            calls.clear()
            await broker.ping()
            counts.append(len(calls))
    assert min(counts) == 1  # the clock can add a poll to some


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
