"""The relay finds its rows by an index, even while the statistics are from before a backlog."""

import re
from datetime import timedelta

from outbox.conftest import connect
from support.servers import create_database
from tidings.outbox.database import open_application_database
from tidings.outbox.order import PRIORITIES
from tidings.outbox.store import OutboxStore
from tidings.outbox.table import table_sql

DUE = 50
LATER = 2_000
ADD = "insert into outbox (request, send_at) select '{}', now() + $2 from generate_series(1, $1)"
ROWS_READ = "select seq_tup_read + idx_tup_fetch from pg_stat_user_tables where relname = 'outbox'"


async def test_later_rows_are_not_read(postgres_admin_url):
    """The statistics say that all rows are due, but a claim reads only those that are."""
    url = await create_database(postgres_admin_url)
    application = await connect(url)
    await application.execute(table_sql("outbox", None))
    await application.execute(ADD, DUE, timedelta(0))
    await application.execute("analyze outbox")
    await application.execute(ADD, LATER, timedelta(days=1))
    await application.close()
    async with open_application_database(url) as database:
        store = OutboxStore(database, "outbox")
        claim = await store.claim(timedelta(minutes=1), PRIORITIES)
        assert len(await store.read([row.id for row in claim.rows])) == DUE
        await database.fetch("select pg_stat_force_next_flush()")
        [(rows,)] = await database.read_catalogue(ROWS_READ)
    assert DUE <= rows < LATER


class Explaining:
    """Runs statements in the application's database, and keeps the plan of the last one."""

    def __init__(self, database):
        self._database = database
        self.plan = ""

    async def fetch(self, statement, *values):
        steps = await self._database.fetch(f"explain verbose {statement}", *values)
        self.plan = "\n".join(step for (step,) in steps)
        return await self._database.fetch(statement, *values)


async def test_request_is_converted_to_text_once(postgres_admin_url):
    """A request can be large, so the same text is measured and returned."""
    url = await create_database(postgres_admin_url)
    async with open_application_database(url) as database:
        async with database.transaction() as connection:
            await connection.execute(table_sql("outbox", None))
        explaining = Explaining(database)
        await OutboxStore(explaining, "outbox").read([])
    assert re.search(r"->  Result .*\n +Output: CASE WHEN .*pg_column_size", explaining.plan)
