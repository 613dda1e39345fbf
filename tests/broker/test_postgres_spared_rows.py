"""A consumer on PostgreSQL leaves alone the messages of other queues and other consumers."""

from datetime import timedelta

import asyncpg
import pytest

from support.servers import create_database, provision
from tidings.kit.broker.postgres import store
from tidings.kit.broker.postgres.connections import open_connection
from tidings.kit.ids import now

OWN, LIVING, DEAD = 1, 2, 3
PAST = now() - timedelta(days=1)
FUTURE = now() + timedelta(days=1)
ADD = """
insert into broker.message (id, queue, owner, available_at, leased_until, body, headers)
values ($1, $2, $3, $4, $5, '', '{}') returning seq, message::text
"""


class Messages:
    """Messages whose ids are the names of their cases, and a second connection that is a living consumer."""

    def __init__(self, connection, other):
        self.connection = connection
        self.other = other
        self.texts = {}

    async def add(self, name, *, queue="work", owner=None, available_at=PAST, leased_until=FUTURE):
        """Store a message; returns its `seq`."""
        row = await self.connection.fetchrow(ADD, name, queue, owner, available_at, leased_until)
        self.texts[name] = row[1]
        return row[0]

    async def lock(self, name):
        """Let the other consumer lock a message until the end of the test."""
        await self.other.execute("begin")
        await self.other.execute("select from broker.message where id = $1 for update", name)

    async def changed(self):
        """The names of the messages that have been changed or deleted since they were stored."""
        present = {text for (text,) in await self.connection.fetch("select m::text from broker.message m")}
        return {name for name, text in self.texts.items() if text not in present}


@pytest.fixture(scope="module")
async def connections(postgres_admin_url):
    url = await provision(await create_database(postgres_admin_url), "broker")
    async with open_connection(url, "own") as own, open_connection(url, "other") as other:
        await store.register_consumer(other, "work", LIVING)
        yield own, other


@pytest.fixture
async def stored(connections):
    own, other = connections
    yield Messages(own, other)
    if other.is_in_transaction():
        await other.execute("rollback")
    await own.execute("delete from broker.message")


async def test_claiming(stored):
    """A consumer gets the free, due messages of its queue, those that have waited longest first."""
    await stored.add("due")
    await stored.add("oldest", available_at=PAST - timedelta(hours=1))
    await stored.add("delayed", available_at=FUTURE)
    await stored.add("of another queue", queue="other")
    await stored.add("claimed", owner=LIVING)
    await stored.add("locked")
    await stored.lock("locked")

    for limit, expected in ((1, {"oldest"}), (99, {"oldest", "due"})):
        await store.claim(stored.connection, "work", OWN, limit)
        assert await stored.changed() == expected


@pytest.mark.parametrize("settlement", ["acknowledge", "requeue", "delay", "dead_letter"])
async def test_settling(stored, settlement):
    """A consumer that has lost a message cannot settle it any more, and its other messages stay its own."""
    seqs = [await stored.add("own", owner=OWN), await stored.add("returned")]
    await stored.add("not settled", owner=OWN)
    seqs.append(await stored.add("taken over", owner=LIVING))
    arguments = {
        "delay": [[(seq, 60, 2, 0) for seq in seqs]],
        "dead_letter": ["failed", [(seq, {}) for seq in seqs]],
    }
    await getattr(store, settlement)(stored.connection, OWN, *arguments.get(settlement, [seqs]))
    assert await stored.changed() == {"own"}


async def test_renewing(stored):
    """A consumer does not extend the leases of another one, which may hang."""
    await stored.add("own", owner=OWN)
    await stored.add("of another consumer", owner=LIVING)
    await stored.add("of another queue", owner=OWN, queue="other")
    await store.renew(stored.connection, "work", OWN)
    assert await stored.changed() == {"own"}


async def test_reclaiming(stored, postgres_admin_url):
    """Only messages of dead or hanging consumers return. Other locks do not keep a consumer alive."""
    await stored.add("of a dead consumer", owner=DEAD)
    await stored.add("of a hanging consumer", owner=LIVING, leased_until=PAST)
    await stored.add("of a living consumer", owner=LIVING)
    await stored.add("of another queue", owner=DEAD, queue="other")
    await stored.add("locked", owner=DEAD)
    await stored.lock("locked")
    await stored.other.execute("select pg_advisory_xact_lock(0, $1)", DEAD)
    elsewhere = await asyncpg.connect(postgres_admin_url)
    try:
        await elsewhere.execute("select pg_advisory_lock_shared($1)", DEAD)
        await store.reclaim(stored.connection, "work")
    finally:
        await elsewhere.close()
    assert await stored.changed() == {"of a dead consumer", "of a hanging consumer"}


async def test_health_check_deletes_only_its_test_message(stored):
    """Waiting messages stay."""
    await stored.add("waiting")
    await store.check_publishing(stored.connection, always_writes=True)
    assert await stored.connection.fetchval("select array_agg(id) from broker.message") == ["waiting"]
