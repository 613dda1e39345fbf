"""Jobs rest until anyone writes. So these tests have their own PostgreSQL."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from support.pgbouncer import pgbouncer, through
from support.polling import eventually
from support.postgres import PostgresNode
from support.servers import PATIENCE, create_database, provision
from tidings.kit.concurrency.sharing import sharing
from tidings.kit.jobs import Job, Jobs, PollConfig
from tidings.kit.postgres.database import open_database
from tidings.kit.postgres.urls import connected

pytestmark = pytest.mark.expensive

NEVER = 3600
OFTEN = 0.05
ADD_DUE = "insert into bookshop.times values (now())"
HANG_UP = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'tidings-bookshop'"
TAKE_DUE = """
delete from times where ctid in (select ctid from times where at <= now() for update skip locked) returning at
"""


@pytest.fixture(scope="module")
def node():
    node = PostgresNode()
    node.start()
    yield node
    node.remove()


@pytest.fixture(scope="module")
async def admin_url(node):
    return await create_database(node.admin_dsn)


@pytest.fixture(scope="module")
async def url(admin_url):
    url = await provision(admin_url, "bookshop")
    async with connected(url) as connection:
        await connection.execute("create table bookshop.times (at timestamptz)")
    return url


@pytest.fixture
async def other(url):
    """The connection of another process, which wakes no job itself."""
    async with connected(url) as connection:
        yield connection


def open_bookshop(url, direct_url=None):
    return open_database(
        url, direct_url=direct_url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE
    )


class Process:
    """A job that takes the times that are due, and one that follows the writes of a service."""

    def __init__(self, database, follows):
        self.database = database
        self.taken = []
        self.runs = 0
        listed = [
            Job("take", self._take, due="select min(at) from times", waits="waits"),
            Job("follow", self._count_run, every=OFTEN, follows=follows, waits="waits"),
        ]
        self.jobs = Jobs("test", listed, PollConfig(database, OFTEN, rest_seconds=NEVER))

    async def until_resting(self):
        """Return when the process has looked for writes twice, and has run no job."""

        async def rests():
            runs = self.runs
            uses = self.database.writes.uses
            await eventually(lambda: self.database.writes.uses >= uses + 2)
            return self.runs == runs > 0

        await eventually(rests)

    async def _take(self):
        self.taken.extend(await self.database.fetch(TAKE_DUE))

    async def _count_run(self):
        self.runs += 1


@asynccontextmanager
async def running(url, *, direct_url=None, follows="bookshop"):
    async with open_bookshop(url, direct_url) as database:
        process = Process(database, follows)
        async with process.jobs.running():
            yield process


@pytest.fixture
async def resting(url):
    async with running(url) as process:
        await process.until_resting()
        yield process


async def test_write_of_another_process_wakes_jobs(resting, other):
    """A resting process finds a row of a writer that has ended, and runs the jobs that follow writes."""
    runs = resting.runs
    await other.execute(ADD_DUE)
    other.terminate()
    await eventually(lambda: len(resting.taken) == 1 and resting.runs > runs)


async def test_write_wakes_jobs_behind_a_pooler(url, other):
    """Jobs also rest and wake if each of their statements gets another session."""
    with pgbouncer(url, ["tidings_bookshop"], sessions=2) as port:
        async with running(through(port, url), direct_url=url) as process:
            await process.until_resting()
            await other.execute(ADD_DUE)
            await eventually(lambda: len(process.taken) == 1)


async def test_late_commit_wakes_jobs(url, other):
    """A transaction that commits after a newer one ends the rest, too."""
    slow = other.transaction()
    await slow.start()
    await other.execute(ADD_DUE)
    async with running(url) as process:
        await process.database.execute(ADD_DUE)
        await eventually(lambda: len(process.taken) == 1)
        await process.until_resting()
        await slow.commit()
        await eventually(lambda: len(process.taken) == 2)


async def test_lease_of_a_dead_process_is_taken_over(resting, other):
    """A resting process takes a row when its lease ends, although nothing is written at that time."""
    await other.execute("insert into bookshop.times values (now() + interval '2 seconds')")
    other.terminate()
    await eventually(lambda: len(resting.taken) == 1)


async def test_write_after_a_lost_connection_wakes_jobs(resting, admin_url):
    """A write is noticed although the server has ended the connections of the resting process."""
    async with connected(admin_url) as admin:
        await admin.execute(HANG_UP)
        await admin.execute(ADD_DUE)
    await eventually(lambda: len(resting.taken) == 1)


async def test_jobs_do_not_rest_while_the_server_is_silent(resting, node):
    """Without a response, writes cannot be ruled out, so jobs run at their interval."""
    runs = resting.runs
    await asyncio.to_thread(node.pause)
    try:
        await eventually(lambda: resting.runs > runs + 5)
    finally:
        node.resume()


async def test_job_that_follows_another_process_keeps_its_interval(url):
    """A service in another process may use another server, so its followers run without any write."""
    async with running(url, follows="elsewhere") as process:
        await eventually(lambda: process.runs > 30)


async def test_next_service_watches_after_the_first_stops(url, other):
    """The services of a process look for writes together, also after the one that looked has stopped."""
    with sharing():
        async with AsyncExitStack() as stack:
            async with running(url) as first:
                last = await stack.enter_async_context(running(url))
                assert first.database.writes is last.database.writes
            await last.until_resting()
            await other.execute(ADD_DUE)
            await eventually(lambda: len(last.taken) == 1)
