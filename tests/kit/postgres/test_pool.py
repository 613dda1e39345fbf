"""How many connections a pool has, and what it does if the server has none left."""

import asyncio
from contextlib import AsyncExitStack
from urllib.parse import urlsplit

import pytest
from structlog.testing import capture_logs

from support.polling import eventually
from support.servers import PATIENCE, create_owned_database
from tidings.kit.errors import Unavailable
from tidings.kit.postgres.connection_limit import LIMITS, find_shortage
from tidings.kit.postgres.database import Database, open_database
from tidings.kit.postgres.pool import IDLE_SECONDS, open_pool
from tidings.kit.postgres.urls import connected

BOOKSHOP = {"schema": "bookshop", "package": "kit.bookshop", "min_timeout": PATIENCE}
PID = "select pg_backend_pid()"


class Plan:
    """A role with its own database, as a hosting platform gives it."""

    def __init__(self, url, admin, stack):
        self.url = url
        self._admin = admin
        self._stack = stack
        self._role = urlsplit(url).username

    async def allow(self, connections):
        await self._admin.execute(f"alter role {self._role} connection limit {connections}")

    async def open(self, seconds=PATIENCE):
        """Open a further pool."""
        pool = await self._stack.enter_async_context(open_pool(self.url, size=10, seconds=PATIENCE))
        return Database(pool, min_timeout=seconds)

    async def pids(self):
        found = await self._admin.fetch("select pid from pg_stat_activity where usename = $1", self._role)
        return {pid for (pid,) in found}


@pytest.fixture
async def plan(postgres_admin_url):
    async with connected(postgres_admin_url) as admin, AsyncExitStack() as stack:
        yield Plan(await create_owned_database(postgres_admin_url), admin, stack)


async def grow(database, connections):
    """Use so many connections at once."""
    async with AsyncExitStack() as stack:
        for _ in range(connections):
            await stack.enter_async_context(database.connection())


async def test_short_wait_opens_no_connection(plan):
    """A caller gets the busy connection if that is returned soon."""
    database = await plan.open()
    async with database.connection() as connection:
        pid = await connection.fetchval(PID)
        second = asyncio.create_task(database.fetchval(PID))
        await asyncio.sleep(0)
    assert await second == pid


async def test_pool_grows_beside_long_work(plan):
    """A caller does not wait for a connection that stays busy."""
    database = await plan.open()
    async with database.connection() as connection:
        assert await database.fetchval(PID) != await connection.fetchval(PID)


@pytest.mark.expensive
async def test_pool_keeps_only_its_last_connection(plan):
    """After a quiet time, the spare connections are closed, and the next caller needs no new one."""
    database = await plan.open()
    await grow(database, 3)
    last_used = await database.fetchval(PID)
    assert len(await plan.pids()) == 3

    async def has_shrunk():
        return len(await plan.pids()) <= 1

    await eventually(has_shrunk)
    assert await plan.pids() == {last_used}
    assert await database.fetchval(PID) == last_used


async def test_refused_caller_waits_for_a_busy_connection(plan):
    """If the server allows one connection, many callers take turns on it, and nothing is reported."""
    await plan.allow(1)
    database = await plan.open()
    with capture_logs() as lines:
        used = await asyncio.gather(*(database.fetchval(f"{PID} from pg_sleep(0.1)") for _ in range(5)))
    assert len(set(used)) == 1
    assert (lines, find_shortage()) == ([], None)


async def test_idle_pool_makes_room_for_another(plan):
    """If one pool has all connections, another pool of the process still gets its first."""
    await plan.allow(3)
    first, second = await plan.open(), await plan.open()
    await grow(first, 3)
    assert await second.fetchval("select 1") == 1


async def test_idle_connection_goes_before_those_of_the_largest_pool(plan):
    """If the largest pool is in long work, a smaller pool with a spare connection makes room."""
    await plan.allow(5)
    largest, smaller, empty = await plan.open(), await plan.open(), await plan.open(seconds=IDLE_SECONDS - 1)
    async with largest.connection(), largest.connection(), largest.connection():
        await grow(smaller, 2)
        spare_and_busy = await plan.pids()
        assert await empty.fetchval("select 1") == 1
        assert len(spare_and_busy - await plan.pids()) == 1


async def test_refused_pool_keeps_its_connections(plan):
    """A pool whose callers keep waiting does not replace its connections again and again."""
    await plan.allow(2)
    database = await plan.open()
    async with database.connection():
        used = await asyncio.gather(*(database.fetchval(f"{PID} from pg_sleep(0.3)") for _ in range(6)))
    assert len(set(used)) <= 2


async def test_busy_pool_makes_room_for_another(plan):
    """The same holds if the connections of the first pool are never idle."""
    await plan.allow(3)
    first, second = await plan.open(), await plan.open()
    await grow(first, 3)
    is_served = asyncio.Event()

    async def keep_busy():
        while not is_served.is_set():
            await first.execute("select pg_sleep(0.02)")

    busy = asyncio.gather(*(keep_busy() for _ in range(10)))
    try:
        assert await second.fetchval("select 1") == 1
    finally:
        is_served.set()
        await busy


async def test_lack_of_connections_is_named(plan):
    """A caller that gets no connection in time learns the cause. A patient one gets it when there is room."""
    await plan.allow(0)
    impatient, patient = await plan.open(seconds=1), await plan.open()
    waiting = asyncio.create_task(patient.fetchval("select 1"))

    async def learns_the_cause():
        with pytest.raises(Unavailable) as raised:
            await impatient.ping()
        return raised.value.detail.startswith("PostgreSQL has no connection left")

    await eventually(learns_the_cause)
    assert "too many connections for role" in find_shortage().refusal

    await plan.allow(1)
    assert await waiting == 1


@pytest.mark.parametrize(
    ("code", "message", "cause"),
    [
        ("XX000", "(EMAXCONNSESSION) max clients reached in session mode", "has no connection left"),
        ("XX000", "Max client connections reached", "has no connection left"),
        ("08P01", "no more connections allowed (max_client_conn)", "has no connection left"),
        ("XX000", "Couldn't connect to compute node", "is not responding"),
    ],
)
async def test_refusal_of_a_pooler_is_an_outage(code, message, cause):
    """The general error codes of hosted poolers give a 503, and a full pooler is named as such."""

    async def refuse(reader, writer):
        await reader.readexactly(int.from_bytes(await reader.readexactly(4)) - 4)
        fields = f"SFATAL\0C{code}\0M{message}\0\0".encode()
        writer.write(b"E" + (len(fields) + 4).to_bytes(4) + fields)
        writer.close()

    async with await asyncio.start_server(refuse, "127.0.0.1", 0) as server:
        url = f"postgres://shop@127.0.0.1:{server.sockets[0].getsockname()[1]}/shop?sslmode=disable"
        async with open_pool(url, size=1, seconds=PATIENCE) as pool:
            with pytest.raises(Unavailable, match=f"PostgreSQL {cause}"):
                await Database(pool).ping()


async def test_service_notes_when_it_has_half_of_the_limit(plan):
    """Its pool then only grows for callers that are stuck, which leaves room for a deploy or a backup."""
    await plan.allow(6)
    async with open_database(plan.url, **BOOKSHOP) as database:
        await grow(database, 2)
        assert not LIMITS[plan.url].is_tight()
        await grow(database, 3)
        assert LIMITS[plan.url].is_tight()
        await grow(database, 5)
