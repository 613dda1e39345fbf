"""Inboxes and messages that another session of PostgreSQL has locked."""

import pytest

from inbox.conftest import a_message
from support.servers import PATIENCE, open_schema
from tidings.contracts.codes import Status
from tidings.delivery.routing.breaker import FAILURES_IN_A_ROW


@pytest.fixture
async def database(settings):
    """The database of the running service."""
    async with open_schema(settings.database_url, "inbox") as database:
        yield database


@pytest.mark.parametrize(
    ("earlier", "lock"),
    [
        (["Earlier"], "select from inboxes where user_id = $1 for update"),
        ([], "insert into inboxes values ($1, false, 0)"),
    ],
    ids=["existing", "new"],
)
async def test_locked_inbox(inboxes, database, user_id, person, *, earlier, lock):
    """Only the messages for a locked inbox wait. They use up no attempt, and arrive after the lock."""
    reports, other = inboxes.reports, await inboxes.world.add_user()
    await inboxes.deliver(user_id, *earlier)
    waiting = [a_message(user_id, "Waits") for _ in range(2 * FAILURES_IN_A_ROW)]
    async with database.transaction(timeout=4 * PATIENCE) as connection:
        await connection.execute(lock, user_id)
        for group in (waiting[:FAILURES_IN_A_ROW], waiting[FAILURES_IN_A_ROW:]):
            passing = a_message(other, "Passes")
            await inboxes.send(*group, passing)
            for one in group:
                event = await reports.next_of(one.notification_id)
                assert event.status is Status.PARKED
                assert "locked" in event.detail
            await reports.settled(passing.notification_id)
            assert reports.steps(passing.notification_id) == [(Status.SENT, 1)]
    for one in waiting:
        event = await reports.settled(one.notification_id)
        assert (event.status, event.attempt) == (Status.SENT, 1)
    assert (await person.get("/inbox")).json()["counts"]["unread"] == len(earlier) + len(waiting)


async def test_locked_message(inboxes, database, user_id):
    """A locked message does not delay new messages for the same inbox."""
    await inboxes.deliver(user_id, "Earlier")
    async with database.transaction(timeout=4 * PATIENCE) as connection:
        await connection.execute("select from items where user_id = $1 for update", user_id)
        (later,) = await inboxes.deliver(user_id, "Later")
    assert inboxes.reports.steps(later) == [(Status.SENT, 1)]


async def test_report_of_another_process_stays(inboxes, database, user_id):
    """A process neither waits for a report that another one is publishing, nor deletes it."""
    locked, free = await inboxes.deliver(user_id, "Locked", "Free")
    async with inboxes.open(user_id) as person:
        await person.post("/inbox/mark", json={"seen": True, "up_to": str(free)})

    async with database.transaction(timeout=4 * PATIENCE) as connection:
        await connection.execute("select from reports where notification_id = $1 for update", locked)
        await inboxes.jobs.run("reports")

    left = await database.fetch("select * from reports where notification_id = any($1)", [locked, free])
    assert [row["notification_id"] for row in left] == [locked]
