"""A consumer on PostgreSQL reads only its own messages, although its queue was empty a moment ago."""

from broker.scripted import messages
from support.servers import create_database, provision
from tidings.kit.broker.postgres import store
from tidings.kit.broker.postgres.connections import open_connection
from tidings.kit.broker.postgres.schema import ensure_schema

BACKLOG = 1_000
OWNER = 1
ROWS_READ = """
    select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class
    where relnamespace = 'broker'::regnamespace
"""


async def consume_one(connection) -> None:
    [(seq, *_)] = await store.claim(connection, "queue", OWNER, 1)
    await store.renew(connection, "queue", OWNER)
    await store.acknowledge(connection, OWNER, [seq])
    await store.read_queue_states(connection, [("queue", OWNER)])


async def test_backlog_is_not_read(postgres_admin_url):
    """The plans from a nearly empty queue still find a message by an index."""
    url = await provision(await create_database(postgres_admin_url), "broker")
    async with open_connection(url, "test") as connection:
        await ensure_schema(connection)
        await store.insert(connection, "queue", messages(8))
        await connection.execute("analyze broker.message")
        for _ in range(8):
            await consume_one(connection)
        await store.insert(connection, "queue", messages(BACKLOG))
        async with connection.transaction():
            before = await connection.fetchval(ROWS_READ)
            await consume_one(connection)
            assert 0 < await connection.fetchval(ROWS_READ) - before < BACKLOG / 10
