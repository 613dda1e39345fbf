"""Messages that expire, are old or too many, or belong to erased users."""

from datetime import timedelta
from uuid import uuid4

import httpx
import pytest

from inbox.conftest import a_message
from support.metrics import sample
from support.polling import eventually
from support.servers import open_schema
from tidings.inbox.people import MAX_PER_NOTIFY, Person
from tidings.inbox.retention.store import RetentionStore
from tidings.kit.ids import now

# Each message was marked before the next one arrived, so arrivals have every second revision.
FILL = """
with given as (select unnest($1::uuid[]) as user_id), owners as (
    insert into inboxes select user_id, false, 2 * $2::bigint from given
)
insert into items (user_id, id, sandbox, arrived, category, content, created_at)
select user_id, gen_random_uuid(), false, 2 * number - 1, 'orders', '{"title":"News"}', now()
from given, generate_series(1, $2::bigint) as number
"""
COUNT = "select count(*) from items where user_id = any($1::uuid[])"


@pytest.fixture(scope="module")
async def database(settings):
    """The tables of the service, to change the times of messages."""
    async with open_schema(settings.database_url, "inbox") as database:
        yield database


async def change(database, statement, *values):
    async with database.connection() as connection:
        return await connection.execute(statement, *values)


async def is_gone(person, message):
    answer = await person.patch(f"/inbox/{message}", json={"seen": True})
    return answer.status_code == httpx.codes.NOT_FOUND


async def titles(person):
    return [one["title"] for one in (await person.get("/inbox")).json()["items"]]


async def test_expired_message_disappears(inboxes, user_id, person, database):
    """An expired message is neither listed nor counted. Its content is deleted, and it never comes back."""
    message = a_message(user_id, "Today only")
    await inboxes.send(message)
    await inboxes.reports.settled(message.notification_id)
    tag = {"If-None-Match": (await person.get("/inbox")).headers["etag"]}
    await change(database, "update items set expires_at = $2 where id = $1", message.notification_id, now())
    changed = await person.get("/inbox", headers=tag)
    assert (changed.status_code, changed.json()["items"]) == (200, [])
    assert changed.json()["counts"]["unread"] == 0
    await inboxes.jobs.drain()
    assert await database.fetchval("select content from items where id = $1", message.notification_id) == ""
    await inboxes.send(message)
    await inboxes.reports.next_of(message.notification_id, after=1)
    assert await titles(person) == []


async def test_full_inbox_keeps_the_newest_messages(inboxes, user_id, person, database, settings):
    """An inbox keeps the newest messages. The oldest are deleted when there are 100 more."""
    [oldest] = await inboxes.deliver(user_id, "oldest")
    many = [a_message(user_id, str(number)) for number in range(settings.max_messages + 150)]
    await inboxes.send(*many)
    for message in many:
        await inboxes.reports.settled(message.notification_id)
    await inboxes.jobs.drain()
    assert settings.max_messages <= await database.fetchval(COUNT, [user_id]) <= settings.max_messages + 100
    assert await is_gone(person, oldest)
    assert (await person.get("/inbox/counts")).json()["unread"] == 100


async def test_full_inbox_of_a_quick_reader(inboxes, user_id, database, settings):
    """An inbox is also trimmed if the person marks each message as soon as it arrives."""
    await change(database, FILL, [user_id], 3 * settings.max_messages)
    await inboxes.deliver(user_id, "newest")
    await inboxes.jobs.drain()
    assert await database.fetchval(COUNT, [user_id]) == settings.max_messages


async def test_many_full_inboxes(database):
    """A broadcast can fill more inboxes at the same moment than fit into one notification."""
    people = [Person(uuid4(), sandbox=False) for _ in range(MAX_PER_NOTIFY + 20)]
    ids = [one.user_id for one in people]
    await change(database, FILL, ids, 2)
    await RetentionStore(database).trim(people, most=1)
    async with database.connection() as connection:
        assert await connection.fetchval(COUNT, ids) == len(people)


async def test_old_messages_are_deleted(inboxes, user_id, person, database, settings):
    """Messages are deleted after the retention period."""
    old, _ = await inboxes.deliver(user_id, "old", "new")
    late = now() - timedelta(days=settings.retention_days, hours=1)
    await change(database, "update items set created_at = $2 where id = $1", old, late)
    await inboxes.jobs.run("old_messages")
    assert await is_gone(person, old)
    assert await titles(person) == ["new"]


async def test_erased_user_leaves_no_messages(inboxes, user_id, person, database):
    """If a user is erased, their messages are deleted, and later ones do not arrive."""
    await inboxes.deliver(user_id, "Private")
    await inboxes.deliver(user_id, "Private test", sandbox=True)
    erased = await inboxes.world.users.http.delete(f"/users/{user_id}")
    assert erased.status_code == httpx.codes.NO_CONTENT, erased.text
    await inboxes.jobs.run("erasures")
    assert await database.fetchval(COUNT, [user_id]) == 0
    assert await titles(person) == []
    await change(
        database, "update erased set look_again_at = now() - interval '5 hours' where user_id = $1", user_id
    )
    await inboxes.jobs.drain()
    assert await database.fetch("select from inboxes where user_id = $1", user_id) == []
    due = await database.fetch("select from erased where user_id = $1 and look_again_at < now()", user_id)
    assert due == [], "One check replaces all that were missed"


@pytest.mark.usefixtures("installation")
@pytest.mark.parametrize("job", ["inbox.old_messages", "inbox.erasures"])
async def test_running_service_starts_the_job(job):
    """The jobs that the tests above request also run automatically. Only those runs are counted."""
    await eventually(lambda: sample("tidings_job_runs_total", name=job, outcome="done") > 0)
