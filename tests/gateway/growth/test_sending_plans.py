"""The plans for dead letters, retries, removals and revoked keys avoid needless work."""

from uuid import UUID

import pytest

from gateway.growth.sending_rows import (
    ADD_DEAD_LETTERS,
    ANALYSE,
    DEAD,
    OWNER,
    REFUSED,
    SENT,
    add_rows,
    id_of,
    new_database,
    statements_of,
)
from tidings.contracts.dead_letters import DeadLetterFilter, NewReplayJob
from tidings.gateway.sending.accept.recipients import RecipientFinder
from tidings.gateway.sending.broadcasts.corrections.retrying import BroadcastRetrier
from tidings.gateway.sending.broadcasts.running.auto_pause import AutoPauser
from tidings.gateway.sending.dead_letters.replays.store import ReplayStore
from tidings.gateway.sending.dead_letters.store import DeadLetterStore
from tidings.gateway.sending.removals.store import FollowerRemoval, RemovalStore
from tidings.gateway.sending.revoking.store import KeyWorkStore
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

BROADCAST = UUID("01990000-0000-7000-8000-00000000b003")
REPLAY_ALL = NewReplayJob(filter=DeadLetterFilter())
REMOVAL = FollowerRemoval(BROADCAST, [str(id_of(SENT))], "team:4/", actor="", removed_at=now())


@pytest.fixture
async def database(postgres_admin_url):
    async with new_database(postgres_admin_url) as database:
        yield database


def of_kind(kind, count):
    """The first numbers of a kind of notification."""
    return range(kind, 10 * count, 10)


async def most_work(database, operation):
    """The work of an operation's statement with the most rows."""
    await statements_of(database)
    await operation
    return max((await database.work()).values(), key=lambda work: work.rows)


@pytest.mark.parametrize(
    ("operation", "usual_mode", "is_planned_again"),
    [
        (lambda database: DeadLetterStore(database, None).read_many([], only_tests=False), "custom", False),
        (lambda database: ReplayStore(database).plan(REPLAY_ALL, sandbox=False), "custom", False),
        (lambda database: RemovalStore(database).waiting(REMOVAL, without=[]), "generic", True),
    ],
    ids=["dead letters", "replay preview", "removal"],
)
async def test_number_of_plans(database, operation, usual_mode, is_planned_again):
    """A statement is planned once or each time, even if PostgreSQL prefers the opposite."""
    await database.execute(f"set plan_cache_mode = force_{usual_mode}_plan")
    await operation(database)
    before = await database.fetchval(PLANS)
    await operation(database)
    assert (await database.fetchval(PLANS) > before) == is_planned_again


@pytest.mark.parametrize("call", ["is_cancelled(gen_random_uuid())", "receipts_of('{}', '{}')"])
async def test_function_is_planned_once(database, call):
    """The second call of a frequent look-up needs no new plan."""
    plans = []

    def note(_, message):
        plans.append(message)

    async with database.transaction() as connection:
        await connection.fetch(f"select {call}")
        connection.add_log_listener(note)
        await connection.execute("set local debug_print_plan = on; set local client_min_messages = log")
        await connection.fetch(f"select {call}")
        connection.remove_log_listener(note)
    assert len(plans) == 0


async def test_groups_of_dead_letters(database):
    """Dead letters are grouped without sorting all of them."""
    await add_rows(database, BROADCAST, of_kind(DEAD, 1_000))
    await database.execute(f"{ADD_DEAD_LETTERS}; {ANALYSE}")
    await statements_of(database)
    await DeadLetterStore(database, None).groups(DeadLetterFilter(), limit=50, only_tests=False)
    [plan] = await database.plans(await statements_of(database))
    assert "HashAggregate" in plan


async def test_replay_preview_of_new_dead_letters(database):
    """If the statistics know no dead letters, a preview still needs no look-up for each."""
    await add_rows(database, BROADCAST, of_kind(SENT, 500))
    await database.execute(ANALYSE)
    await add_rows(database, BROADCAST, of_kind(DEAD, 200))
    await database.execute(ADD_DEAD_LETTERS)
    work = await most_work(database, ReplayStore(database).plan(REPLAY_ALL, sandbox=False))
    assert work.rows < 20 * 200
    assert work.pages < 200


async def test_retry_of_hard_bounces(database):
    """A retry looks only once for the other obstacles of a hard bounce."""
    await add_rows(database, BROADCAST, of_kind(REFUSED, 100))
    retrier = BroadcastRetrier(database, None, RecipientFinder(None))
    work = await most_work(database, retrier.count(BROADCAST))
    assert work.pages < 50 * 100


async def test_watch_for_refusals(database):
    """The watch of a broadcast does not read all its notifications for each state."""
    await add_rows(database, BROADCAST, of_kind(SENT, 3_000))
    await database.execute(ANALYSE)
    work = await most_work(database, AutoPauser(database, None).pause_failing_broadcasts())
    assert work.rows < 10_000


async def test_waiting_notifications_of_a_key(database):
    """A backlog is found without reading the notifications that were sent since."""
    await database.execute(BACKLOG, str(OWNER))
    await database.execute(ANALYSE)
    await statements_of(database)
    await KeyWorkStore(database).list_notifications(OWNER, without=[])
    await KeyWorkStore(database).read(OWNER)
    plans = await database.plans(await statements_of(database))
    assert ["_pkey" in plan for plan in plans if " on notifications" in plan] == [False, False]


PLANS = "select sum(custom_plans) from pg_prepared_statements"
BACKLOG = """
insert into notifications
    (id, owner, request_id, channel, user_id, template_id, status, message, headers, accepted_at, updated_at)
select lpad(n::text, 32, '0')::uuid, $1, '', 'email', 'erased', '',
    case when n <= 20000 then 'queued' else 'sent' end, '{}', '{}', now(), now()
from generate_series(1, 30000) as n
"""
