"""A source's backlog waits in the table and is published in windows, so that other notifications pass it."""

from datetime import timedelta
from functools import partial
from uuid import uuid4

import asyncpg
import pytest

from gateway.keys import add_key
from gateway.queues import taking
from support.commands import run_command
from support.migrated import create_migrated_database
from support.polling import eventually
from support.servers import provision
from support.world import fresh_address
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.messages import REPUBLISHED, REQUEUED
from tidings.contracts.queues import work_queue
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

PATH = "/v1/notifications"
WINDOW, MANY = 4, 30
OTHER_TEXT = {"template_id": None, "variables": None, "content": {"email": {"subject": "Hi", "text": "Hi"}}}
FULL_DISK = """
create function reject() returns trigger language plpgsql as 'begin raise disk_full; end';
create trigger rejecting before insert on broker.message execute function reject()
"""


@pytest.fixture
async def database(postgres_admin_url):
    return await create_migrated_database(postgres_admin_url)


@pytest.fixture
async def broker_url(database):
    return await provision(database, "broker")


@pytest.fixture
async def opened(open_gateway, database, broker_url):
    """Opens a gateway with small windows. It has no workers, and shares no table with other tests."""
    url = await provision(database, "gateway")
    return partial(open_gateway, database_url=url, broker_url=broker_url, window_size=WINDOW)


@pytest.fixture
async def table(database):
    connection = await asyncpg.connect(database, server_settings={"search_path": "gateway"})
    yield connection
    await connection.close()


@pytest.fixture(scope="module")
async def digested(gateway):
    """A template whose notifications go into digests."""
    name = f"news-{uuid4()}"
    (await gateway.put(f"/v1/categories/{name}", json={"name": "News"})).raise_for_status()
    for one in (name, f"{name}-digest"):
        await post(
            gateway, "/v1/templates", {"id": one, "category": name, "content": {"en": OTHER_TEXT["content"]}}
        )
    category = {"name": "News", "digest": {"template_id": f"{name}-digest", "every": "2h"}}
    (await gateway.put(f"/v1/categories/{name}", json=category)).raise_for_status()
    return name


async def post(gateway, path, body, **options):
    return (await gateway.post(path, json=body, **options)).raise_for_status().json()


async def batch(gateway, bodies):
    return [one["id"] for one in (await post(gateway, f"{PATH}/batch", {"notifications": bodies}))["items"]]


async def queued(gateway, table):
    """The notifications that the broker has, after the gateway has published all that it may."""
    await gateway.drain()
    return [row[0] for row in await table.fetch("select id::text from notifications where status = 'queued'")]


async def work_off(gateways, table, ids):
    """Record published notifications as sent until all are; returns those of each step."""
    steps = []

    async def is_done():
        for gateway in gateways:
            steps.append(await queued(gateway, table))
            await table.execute("update notifications set status = 'sent' where id = any($1)", steps[-1])
        return sum(map(len, steps)) == len(ids)

    await eventually(is_done)
    return steps


async def make_due(table):
    await table.execute(
        "update notifications set send_at = now(), dispatch_at = now() where status = 'scheduled'"
    )


def tomorrow():
    return (now() + timedelta(days=1)).isoformat()


@pytest.mark.parametrize("way", ["requests", "batch", "event", "reminders", "digests"])
async def test_others_pass_a_backlog(opened, table, world, new_body, digested, *, way):
    """Another key, template or sender, and a due reminder, each stand behind one window at most."""
    people = [await world.add_user(email=fresh_address()) for _ in range(3 * WINDOW)]
    async with opened() as gateway:
        other = {"Authorization": f"Bearer {await add_key(table, 'notifications:write')}"}
        if way == "requests":
            for one in people:
                await post(gateway, PATH, new_body(user_id=one))
        elif way == "event":
            await post(gateway, PATH, new_body(user_id=None, to=[fresh_address() for _ in people]))
        elif way == "digests":
            await batch(gateway, [new_body(user_id=one, template_id=digested) for one in people * 2])
        else:
            send_at = tomorrow() if way == "reminders" else None
            await batch(gateway, [new_body(user_id=one, send_at=send_at) for one in people])
        await make_due(table)
        first = await queued(gateway, table)
        sender = f"shop-{uuid4()}"
        shop = {"address": fresh_address(), "name": "Shop"}
        (await world.users.http.put(f"/senders/{sender}", json=shop)).raise_for_status()
        passing = [
            await post(gateway, PATH, new_body(), headers=other),
            await post(gateway, PATH, new_body(send_at=tomorrow()), headers=other),
            await post(gateway, PATH, new_body(**OTHER_TEXT, category="general")),
            await post(gateway, PATH, new_body(email={"sender": sender})),
        ]
        await make_due(table)
        assert len(first) == WINDOW
        assert set(await queued(gateway, table)) == {*first, *(one["id"] for one in passing)}


async def test_backlog_leaves_in_order(opened, table, new_body):
    """The next notifications are published when workers have taken earlier ones."""
    async with opened() as gateway:
        ids = [(await post(gateway, PATH, new_body()))["id"] for _ in range(MANY)]
        steps = await work_off([gateway], table, ids)
    assert [one for step in steps for one in sorted(step, key=ids.index)] == ids


async def test_other_gateways_take_over_a_backlog(opened, table, new_body, broker_url):
    """Two gateways publish the backlog of one that has stopped, each notification once."""
    async with opened() as gateway:
        ids = await batch(gateway, [new_body() for _ in range(MANY)])
        await gateway.drain()
    await table.execute("update notifications set dispatch_at = now() where status = 'accepted'")
    async with opened() as one, opened() as other:
        await work_off([one, other], table, ids)
    assert await table.fetchval("select count(*) from broker.message") == MANY
    async with taking(broker_url, work_queue(Channel.EMAIL, Priority.NORMAL)) as taken:
        await eventually(lambda: set(taken.ids) == set(ids))


@pytest.mark.parametrize("priority", [Priority.CRITICAL, Priority.NORMAL])
async def test_lost_reports_stop_no_backlog(opened, new_body, broker_url, priority):
    """If the queue is empty, the backlog continues although no worker reports anything."""
    async with (
        opened(background=True) as gateway,
        taking(broker_url, work_queue(Channel.EMAIL, priority)) as taken,
    ):
        ids = await batch(gateway, [new_body(priority=priority) for _ in range(2 * WINDOW)])
        await eventually(lambda: set(taken.ids) == set(ids))


async def test_reminder_is_cancelled_in_the_backlog(opened, table, new_body):
    """A due reminder that waits for its window can be cancelled without Redis, and is never published."""
    async with opened() as gateway:
        *ids, last = await batch(gateway, [new_body(send_at=tomorrow()) for _ in range(MANY)])
        await make_due(table)
        await gateway.drain()
        await post(gateway, f"{PATH}/{last}/cancel", {})
        await work_off([gateway], table, ids)
    assert await table.fetchval("select count(*) from broker.message") == len(ids)


@pytest.mark.parametrize("is_reminder", [False, True])
async def test_explanation_names_the_backlog(opened, table, new_body, is_reminder):
    """A notification in a backlog says what it waits for, and how many are ahead."""
    async with opened() as gateway:
        send_at = tomorrow() if is_reminder else None
        await batch(gateway, [new_body(send_at=send_at) for _ in range(200 + WINDOW)])
        last = await post(gateway, PATH, new_body(send_at=send_at))
        await make_due(table)
        await gateway.drain()
        summary = (await gateway.get(f"{PATH}/{last['id']}/explain")).json()["summary"]
    assert "the same API key and template. About 200 other" in summary


async def test_backlog_keeps_its_order_while_the_broker_fails(opened, table, new_body):
    """A burst that the broker has rejected stays first in its line."""
    async with opened() as gateway:
        ids = [(await post(gateway, PATH, new_body()))["id"] for _ in range(2 * WINDOW)]
        await table.execute(FULL_DISK)
        await gateway.run("publish.email.queue")
        await table.execute("drop function reject cascade")
        await gateway.run("publish.email.queue")
        assert set(await queued(gateway, table)) == set(ids[:WINDOW])


async def test_restored_backlog_waits_for_requeue(opened, table, new_body, database):
    """After a restore, a backlog is not sent before the operator has repeated the erasures."""
    async with opened() as gateway:
        ids = await batch(gateway, [new_body() for _ in range(MANY)])
    sessions = "select from pg_stat_activity where datname = current_database() and usename <> current_user"
    await eventually(lambda: table.fetchval(f"select not exists ({sessions})"))
    settings = {"TIDINGS_GATEWAY_DATABASE_URL": await provision(database, "gateway")}
    due = "select count(*) from notifications where dispatch_at is not null"
    await run_command("after-restore", env=settings)
    assert await table.fetchval(due) == 0
    await run_command("requeue", env=settings)
    assert await table.fetchval(due) == len(ids)


async def test_locked_notification_delays_no_other_mark(opened, table, new_body):
    """The others become `queued`, so no sweeper publishes them again. Its own mark follows after the lock."""
    async with opened() as gateway:
        locked, other = await batch(gateway, [new_body(), new_body()])
        await gateway.run("publish.email.queue")

        async def is_queued(one):
            await gateway.run("marks")
            return await table.fetchval("select status = 'queued' from notifications where id = $1", one)

        async with table.transaction():
            await table.execute("select from notifications where id = $1 for update", locked)
            await eventually(lambda: is_queued(other))
        await eventually(lambda: is_queued(locked))


async def test_republished_message_has_a_header(opened, table, new_body):
    """The first message of a new or scheduled notification lacks the header, and a second one has it."""
    marked = "select headers ->> $1::text from broker.message order by 1"
    async with opened(window_size=0) as gateway:
        await batch(gateway, [new_body(), new_body(send_at=(now() + timedelta(hours=1)).isoformat())])
        await make_due(table)
        await gateway.drain()
        await table.execute("update notifications set status = 'scheduled' where send_at is not null")
        await table.execute("update notifications set dispatch_at = now()")
        await gateway.drain()
    assert [row[0] for row in await table.fetch(marked, REPUBLISHED)] == ["1", REQUEUED, None, None]
