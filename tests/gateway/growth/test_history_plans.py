"""Requests about one user or notification read few rows, whatever PostgreSQL believes about the tables."""

from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta
from itertools import pairwise
from uuid import UUID

import asyncpg
import msgspec
import pytest

from gateway.conftest import Gateway
from gateway.growth.grown import BUSY_BROADCAST, BUSY_PERSON, BUSY_SCHEDULE, fill
from gateway.growth.plans import Watched
from support.migrated import create_migrated_database
from support.servers import create_database, drop_database, provision
from tidings.contracts.lookups import NewLookup
from tidings.contracts.users import Erasure
from tidings.gateway.app import open_app
from tidings.gateway.history.search.store import SearchStore
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.states import NotificationStates
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.gateway.upkeep.retention.erasures import HistoryEraser
from tidings.kit.ids import now
from tidings.kit.postgres.database import Database

pytestmark = pytest.mark.expensive

NOTIFICATIONS = 10_000
FEW_ROWS = 300
UNTIL_CACHED = 7
"""From its sixth run on, PostgreSQL may keep one plan of a statement for all values."""
USER = "01990000-0000-7000-8000-000000000003"
"""The recipient of one of the oldest notifications, which has a dead letter and a callback."""
ERASED_USER = "01990000-0000-7000-8000-000000000017"
"""Another such recipient."""

SET_ASIDE = """
create table all_{0} as select * from {0};
delete from {0} where {1} not in (select id from all_notifications where request_id ~ '^grown-(999)?[0-4]$')
"""
ADD_RECIPIENTS = """
insert into broadcast_recipients (user_id, broadcast_id, address)
select gen_random_uuid(), $1, gen_random_uuid() from generate_series(1, $2::integer)
"""
SCHEDULE_AGAIN = """
update notifications set status = 'scheduled', send_at = now() + '1 day', dispatch_at = now() + '1 day'
where id in (select id from notifications where broadcast_id = $1 limit $2) returning id
"""
READ = """
select sum(pg_stat_get_tuples_returned(oid)) from pg_class
where relnamespace = 'gateway'::regnamespace
    and relname ~ '^(notifications|events|dead_letters|callback_deliveries|audit_log|broadcast_recipients)'
"""
PLANS = "select sum(custom_plans) from pg_prepared_statements where statement ~ 'from (notifications|events)'"


@dataclass
class Installation:
    """A gateway with one connection to PostgreSQL, whose counters therefore show all its work."""

    gateway: Gateway
    database: Database
    ids: list[str]

    async def get(self, path, **parameters):
        return (await self.gateway.get(path, params=parameters)).raise_for_status().json()

    async def post(self, path, body):
        return (await self.gateway.post(path, json=body)).raise_for_status().json()

    async def rows_read(self):
        await self.database.execute("select pg_stat_force_next_flush()")
        return await self.database.fetchval(READ)

    @asynccontextmanager
    async def reads_fewer_than(self, rows):
        before = await self.rows_read()
        yield
        assert await self.rows_read() - before < rows


@pytest.fixture(scope="module")
async def filled_database(postgres_admin_url):
    """The name of a full database without statistics, to copy."""
    url = await create_migrated_database(postgres_admin_url)
    connection = await asyncpg.connect(await provision(url, "gateway"))
    await connection.execute("set search_path = gateway")
    await fill(connection, NOTIFICATIONS, weeks=2)
    name = await connection.fetchval("select current_database()")
    await connection.close()
    yield name
    await drop_database(postgres_admin_url, url)


@pytest.fixture(scope="module")
async def installation(request, settings, postgres_admin_url, filled_database):
    """Its statistics are `current`, `missing`, or `outdated`: they and kept plans are from tiny tables."""
    url = await create_database(postgres_admin_url, template=filled_database)
    admin = await asyncpg.connect(url, server_settings={"search_path": "gateway"})
    await admin.execute("set session_replication_role = replica")
    ids = await admin.fetchval("select array_agg(id::text) from notifications where request_id ~ '990$'")
    growing = {"notifications": "id", "events": "notification_id"} if request.param == "outdated" else {}
    for table, key in growing.items():
        await admin.execute(SET_ASIDE.format(table, key))
        await admin.execute(f"vacuum full {table}")
    if request.param != "missing":
        await admin.execute("vacuum analyze")
    own = msgspec.structs.replace(settings, database_url=await provision(url, "gateway"), pool_size=1)
    async with open_app(own, background=False) as app, Gateway(app) as gateway:
        database = app.state.collaborators[SearchStore]._database
        installation = Installation(gateway, database, ids)
        await installation.get("/v1/notifications", user_id=USER)
        await installation.post("/v1/notifications/lookup", {"request_ids": ["grown-3"]})
        for table in growing:
            await admin.execute(f"insert into {table} select * from all_{table} on conflict do nothing")  # noqa: S608 - our own names
        await admin.close()
        yield installation
    await drop_database(postgres_admin_url, url)


with_any_statistics = pytest.mark.parametrize("installation", ["current", "outdated"], indirect=True)
with_current_statistics = pytest.mark.parametrize("installation", ["current"], indirect=True)


@pytest.mark.parametrize(
    "wanted",
    [
        {"user_id": USER},
        {"user_id": USER, "status": "dead_lettered"},
        {"user_id": USER, "broadcast_id": BUSY_BROADCAST},
        {"user_id": BUSY_PERSON, "status": "bounced"},
        {"request_id": "grown-3"},
        {"digested": True},
        {"status": "delivered"},
        {"status": "delivered", "channel": "push"},
        {"status": "delivered", "template_id": "template-0"},
        {"status": "delivered", "template_id": "template-5"},
        {"template_id": "template-0"},
        {},
    ],
    ids="-".join,
)
@with_any_statistics
async def test_search(installation, wanted):
    """A page reads about as many rows as it shows, however many match or do not match."""
    for _ in range(UNTIL_CACHED):
        async with installation.reads_fewer_than(FEW_ROWS):
            await installation.get("/v1/notifications", limit=10, **wanted)


@pytest.mark.parametrize("wanted", [{}, {"channel": "email"}, {"template_id": "template-0"}], ids="-".join)
@pytest.mark.parametrize("installation", ["missing"], indirect=True)
async def test_broad_search_without_statistics(installation, wanted):
    """In a new week, few rows seem to match. A page still does not sort all of them."""
    async with installation.reads_fewer_than(FEW_ROWS):
        await installation.get("/v1/notifications", limit=10, **wanted)


@with_current_statistics
@pytest.mark.parametrize("user_id", [USER, BUSY_PERSON], ids=["rare", "busy"])
@pytest.mark.parametrize("more", [{}, {"reason": "attempts_exhausted"}, {"digested": True}], ids="-".join)
async def test_search_with_a_choice_of_indexes(installation, user_id, more):
    """PostgreSQL chooses the index by how common the values are."""
    for _ in range(UNTIL_CACHED):
        async with installation.reads_fewer_than(FEW_ROWS):
            await installation.get("/v1/notifications", limit=10, user_id=user_id, **more)


@with_any_statistics
async def test_lookup(installation):
    """The outcomes of requests are found by their keys."""
    async with installation.reads_fewer_than(FEW_ROWS):
        await installation.post("/v1/notifications/lookup", {"request_ids": ["grown-3", "grown-9", "none"]})
        await installation.post("/v1/notifications/lookup", {"ids": installation.ids})


@with_current_statistics
async def test_look_ups_are_planned_once(installation):
    """Reading a notification needs no new plan, which would take longer than the reading itself."""
    before = await installation.database.fetchval(PLANS)
    await installation.get(f"/v1/notifications/{installation.ids[0]}/explain")
    await installation.get("/v1/notifications", until="2020-01-01T00:00:00Z")
    await installation.get("/v1/notifications", status="sent", channel="push")
    await installation.post("/v1/notifications/lookup", {"request_ids": ["grown-3"]})
    assert await installation.database.fetchval(PLANS) == before


@pytest.mark.parametrize("path", ["/v1/notifications/cancel", "/v1/notifications/cancel/dry-run"])
@with_current_statistics
async def test_cancel(installation, path):
    """Cancelling the notifications of a schedule does not read those that are finished."""
    # Most schedules have few notifications, so a plan for all values would read all those of a schedule.
    await installation.database.execute(
        "update notifications set schedule_id = id where request_id like '%4'; analyze notifications"
    )
    for _ in range(UNTIL_CACHED):
        async with installation.reads_fewer_than(FEW_ROWS):
            await installation.post(path, {"schedule_id": str(BUSY_SCHEDULE)})


@with_current_statistics
async def test_cancel_in_a_broadcast(installation):
    """Cancelling a notification does not read the recipients of its broadcast, which has just grown."""
    database = installation.database
    await database.execute("truncate broadcast_recipients")
    await database.execute(ADD_RECIPIENTS, BUSY_BROADCAST, 1)
    await database.execute("analyze broadcast_recipients")
    *early, late = await database.fetch(SCHEDULE_AGAIN, BUSY_BROADCAST, UNTIL_CACHED)

    async def cancel_twice(row):
        for _ in range(2):
            await installation.post(f"/v1/notifications/{row['id']}/cancel", {})

    for row in early:
        await cancel_twice(row)
    await database.execute(ADD_RECIPIENTS, BUSY_BROADCAST, NOTIFICATIONS)
    async with installation.reads_fewer_than(FEW_ROWS):
        await cancel_twice(late)


@with_any_statistics
async def test_replace(installation, new_body):
    """A request with a `replace_key` reads only the notifications with that key."""
    await installation.database.execute(
        "update notifications set replace_key = request_id where request_id like '%1'"
    )
    for _ in range(UNTIL_CACHED):
        async with installation.reads_fewer_than(FEW_ROWS):
            await installation.post("/v1/notifications", new_body(replace_key="booking"))


@with_current_statistics
async def test_last_page_of_the_audit_log(installation):
    """The last page of a period does not read the entries before it."""
    since, cursor = await installation.database.fetchrow(
        "select at, lead(id, 3) over (order by id) from audit_log order by id offset 1000"
    )
    async with installation.reads_fewer_than(FEW_ROWS):
        page = await installation.get("/v1/audit-log", since=since.isoformat(), cursor=cursor)
    assert len(page["entries"]) == 3


@with_any_statistics
async def test_erasure(installation):
    """An erasure reads only the notifications, dead letters and callbacks of its user."""
    await installation.database.execute(
        "insert into erasures (user_id, erased_at, look_again_at) values ($1, now(), now())", ERASED_USER
    )
    async with installation.reads_fewer_than(FEW_ROWS):
        await installation.gateway.run("apply_erasures")
    assert (
        await installation.database.fetchval("select redacted from erasures where user_id = $1", ERASED_USER)
        == 1
    )


@with_current_statistics
async def test_no_statement_needs_a_step_that_is_turned_off(installation):
    """Such a step misleads PostgreSQL 15 to 17, but only at some sizes. So this checks the plans."""
    watched = Watched(installation.database)
    recorder = CallbackRecorder(Subscriptions(EndpointStore(watched)), lambda: None)
    eraser = HistoryEraser(watched, NotificationStates(watched, recorder), CancelLedger(None))
    await eraser.add([Erasure(number=1, user_id=UUID(int=UUID(USER).int + 10), erased_at=now())])
    assert await eraser.apply_next(unsettled_after=timedelta(hours=1))
    await SearchStore(watched).outcomes(NewLookup(request_ids=["grown-3"]), sandbox=False)
    assert await watched.plans(watched.forget())


@with_any_statistics
async def test_repeats_of_repeats(installation):
    """The explanation of an original finds all its repeats, and reads no other notifications."""
    chain = sorted(installation.ids)[-3:]
    for original, repeat in pairwise(chain):
        await installation.database.execute(
            "update notifications set replay_of = $1 where id = $2", UUID(original), UUID(repeat)
        )
    async with installation.reads_fewer_than(FEW_ROWS):
        explained = await installation.get(f"/v1/notifications/{chain[0]}/explain")
    assert explained["replays"] == chain[1:]
