"""Each step of the relay changes only the rows that are ready for it."""

from contextlib import asynccontextmanager
from datetime import timedelta
from functools import partial
from uuid import uuid4

import pytest

from tidings.outbox.database import open_application_database
from tidings.outbox.order import PRIORITIES, ROWS
from tidings.outbox.rules import AttemptResult, Outcome
from tidings.outbox.store import OutboxStore

LEASE = timedelta(minutes=1)
RETENTION = timedelta(days=10)
LATER = "now() + interval '1 hour'"
OLD = "now() - interval '11 days'"
SENDING = "status = 'sending', attempts = 1"
FOLLOWED = "status = 'accepted', check_at = now()"
NOT_DUE = {
    "later": f"send_at = {LATER}",
    "sorted, then postponed": f"check_at = to_timestamp(0), send_at = {LATER}",
    "sorted retry, then postponed": f"attempts = 1, check_at = to_timestamp(3), send_at = {LATER}",
    "retry, then postponed": f"attempts = 1, check_at = now(), send_at = {LATER}",
    "waits for its retry": f"attempts = 1, check_at = {LATER}",
    "leased": f"{SENDING}, check_at = {LATER}",
    "reset and leased": f"{SENDING}, accepted_at = now(), check_at = {LATER}",
    "reset, and waits for its retry": "accepted_at = now(), check_at = now() + interval '90 s'",
    "accepted": FOLLOWED,
    "accepted and sorted": "status = 'accepted', check_at = to_timestamp(0)",
    "cancelled and sorted retry": "status = 'cancelled', check_at = to_timestamp(3)",
    "rejected": "status = 'rejected'",
}
"""Rows that must not be claimed, each with its difference from a new row."""


class NamedRows:
    """The rows of a table, by a name in a column of the application."""

    def __init__(self, outbox):
        self._outbox = outbox
        self._before = {}

    async def add(self, changes, **request):
        """Add a row for each name, with its change. Returns their ids by name."""
        insert = "insert into {} (name, request) values ($1, $2) returning id"
        ids = {name: await self._outbox.value(insert, name, request) for name in changes}
        await self.change(changes)
        return ids

    async def change(self, changes):
        """Change rows as the application or another relay does."""
        for name, change in changes.items():
            if change:
                await self._outbox.value(f"update {{}} set {change} where name = $1", name)  # noqa: S608 - our text
        self._before = await self._read()

    async def changed(self):
        """The names of the rows that the relay has changed or deleted since."""
        after = await self._read()
        return {name for name, row in self._before.items() if after.get(name) != row}

    async def _read(self):
        return await self._outbox.value("select jsonb_object_agg(name, t) from {} t where name is not null")


class Interrupted:
    """The application's database, in which `action` happens after the first transaction."""

    def __init__(self, database, action):
        self._database = database
        self._actions = [action]

    @asynccontextmanager
    async def transaction(self):
        try:
            async with self._database.transaction() as connection:
                yield connection
        finally:
            if self._actions:
                await self._actions.pop()()

    async def fetch(self, statement, *values):
        async with self.transaction() as connection:
            return await connection.fetch(statement, *values)


@pytest.fixture
async def rows(outbox):
    await outbox.value("alter table {} add name text")
    return NamedRows(outbox)


@pytest.fixture
async def database(outbox):
    async with open_application_database(outbox.settings.database_url) as database:
        yield database


@pytest.fixture
def store(outbox, database):
    return OutboxStore(database, outbox.table)


@pytest.fixture
def lock(outbox, other_session):
    """Locks the rows whose names end with `locked`, until the test ends."""
    statement = "begin; select from {} where name like '%locked' for update"
    return partial(other_session.execute, statement.replace("{}", outbox.table))


async def test_claim_takes_only_due_rows(rows, store, lock):
    """No other row is claimed, and none holds up the due rows, although it has a higher priority."""
    due = {
        "new": "",
        "sorted": "check_at = to_timestamp(2)",
        "sorted retry": "attempts = 1, check_at = to_timestamp(5)",
        "lease has ended": f"{SENDING}, check_at = now()",
        "reset": f"accepted_at = now(), check_at = {LATER}",
    }
    await rows.add(due, priority="bulk")
    critical = due | {"sorted": "check_at = to_timestamp(0)", "sorted retry": "check_at = to_timestamp(3)"}
    for name, change in critical.items():
        ids = await rows.add({f"{name}, aside": change, f"{name}, locked": change}, priority="critical")
        store.refusals.note("claim", [ids[f"{name}, aside"]], "a trigger")
    await rows.add(NOT_DUE, priority="critical")
    await lock()

    claim = await store.claim(LEASE, PRIORITIES)

    assert await rows.changed() == due.keys()
    assert len(claim.rows) == len(due)


async def test_repeated_claim_checks_its_rows_again(outbox, rows, database, lock):
    """If a row refuses a claim, the others are unlocked for a moment. Those that change are left alone."""
    await rows.add(dict.fromkeys(["due", "refuses", "locked", *NOT_DUE], ""))
    await outbox.value("alter table {} add check (name <> 'refuses' or status = 'waiting')")

    async def interfere():
        await rows.add({"not selected": ""})
        await rows.change(NOT_DUE)
        await lock()

    await OutboxStore(Interrupted(database, interfere), outbox.table).claim(LEASE, PRIORITIES)

    assert await rows.changed() == {"due"}


async def test_sorting_leaves_other_rows_alone(outbox, rows, store):
    """A backlog is sorted without the rows that are not due."""
    await outbox.value("insert into {} (request) select '1' from generate_series(1, $1)", ROWS)
    await rows.add(NOT_DUE)

    assert (await store.claim(LEASE, PRIORITIES)).has_sorted
    assert await rows.changed() == set()


async def test_outdated_results_are_dropped(rows, store, lock, other_session):
    """Only an acceptance counts after the row has moved on. Only the result of a locked row is kept."""
    taken_over = "status = 'sending', attempts = 2"
    failed = await rows.add(
        {
            "failed": SENDING,
            "locked": SENDING,
            "taken over": taken_over,
            "accepted by a slow relay": "status = 'accepted', attempts = 1",
        }
    )
    accepted = await rows.add({"accepted": taken_over})
    await rows.add({"of another call": SENDING})
    results = [AttemptResult(one, 1, "waiting", "busy") for one in failed.values()]
    results.append(AttemptResult(accepted["accepted"], 1, "accepted", is_acceptance=True))
    await lock()

    await store.record(results)

    assert await rows.changed() == {"failed", "accepted"}
    await other_session.execute("rollback")
    await rows.change(dict.fromkeys([*failed, *accepted], SENDING))
    await store.record_skipped()
    assert await rows.changed() == {"locked"}


async def test_outcomes_reach_only_unchanged_rows(rows, store, lock, other_session):
    """Only due, accepted rows are followed. An outcome is dropped if its row has changed meanwhile."""
    followed = await rows.add(dict.fromkeys(["unchanged", "followed again", "reset", "busy"], FOLLOWED))
    others = await rows.add(
        {
            "not due": f"status = 'accepted', check_at = {LATER}",
            "unsent": "check_at = now()",
            "aside": FOLLOWED,
            "locked": FOLLOWED,
        }
    )
    store.refusals.note("follow", [others["aside"]], "a trigger")
    await lock()

    found = await store.to_follow()

    assert {row.id for row in found} == set(followed.values())
    await other_session.execute("rollback")
    await rows.change(
        {
            "followed again": f"check_at = {LATER}",
            "reset": "status = 'waiting'",
            "busy": "name = 'now locked'",
            "aside": f"check_at = '{found[0].check_at}'",
        }
    )
    await lock()
    sent = partial(Outcome, status="sent", reason=None, counts=None, finished=True, delay=None)
    await store.record_outcomes([sent(id=row.id, check_at=row.check_at) for row in found])
    assert await rows.changed() == {"unchanged"}


async def test_deletion_checks_its_rows_again(outbox, rows, database, lock):
    """Rows that change after they were found stay. Corrected rows that wait do not hold up the others."""
    corrected = "insert into {} (request, finished_at) select '1', 'epoch' from generate_series(1, $1)"
    await outbox.value(corrected, ROWS)
    names = ["old", "corrected", "finished again", "aside", "locked"]
    ids = await rows.add(dict.fromkeys(names, f"status = 'rejected', finished_at = {OLD}"))

    async def interfere():
        await rows.change({"corrected": "status = 'waiting'", "finished again": "finished_at = now()"})
        await lock()

    store = OutboxStore(Interrupted(database, interfere), outbox.table)
    store.refusals.note("delete", [ids["aside"]], "a foreign key")
    await store.delete_finished(RETENTION)

    assert await rows.changed() == {"old"}


async def test_deletion_does_not_wait_for_a_locked_row(rows, store, lock):
    """The other old rows are deleted."""
    await rows.add(dict.fromkeys(["old", "locked"], f"status = 'sent', finished_at = {OLD}"))
    await lock()
    await store.delete_finished(RETENTION)
    assert await rows.changed() == {"old"}


async def test_only_a_newer_unsent_row_with_the_same_key_replaces(rows, store):
    """A newer row with another key or recipient does not, and neither does a rejected one."""
    ada = str(uuid4())
    older = f"created_at = {OLD}"
    claimed = await rows.add({"replaced": older}, user_id=ada, replace_key="a")
    claimed |= await rows.add({"kept": older}, user_id=ada, replace_key="b")
    await rows.add({"newer": "", "not claimed": older}, user_id=ada, replace_key="a")
    await rows.add({"rejected": "status = 'rejected'"}, user_id=ada, replace_key="b")
    await rows.add({"other user": ""}, user_id=str(uuid4()), replace_key="b")

    found = await store.find_replaced(dict(zip(claimed.values(), "ab", strict=True)))

    assert found == {claimed["replaced"]}
