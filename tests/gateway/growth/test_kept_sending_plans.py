"""Plans that were made for small tables stay cheap for broadcasts and digests after the tables have grown."""

from functools import partial
from uuid import UUID

import pytest

from gateway.growth.sending_rows import (
    ANALYSE,
    DEAD,
    DIGEST,
    HELD,
    IN_INBOX,
    REPEAT,
    SENT,
    add_rows,
    id_of,
    new_database,
    statements_of,
)
from support.servers import PATIENCE
from tidings.client.http import ServiceHttp, open_session
from tidings.client.internal.users import UsersClient
from tidings.contracts.broadcasts import SkipReason
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.states import NotificationStates
from tidings.gateway.sending.accept.recipients import RecipientFinder
from tidings.gateway.sending.broadcasts import addresses, recipients
from tidings.gateway.sending.broadcasts.corrections.replacing import RevisionReplacer
from tidings.gateway.sending.broadcasts.corrections.retrying import BroadcastRetrier
from tidings.gateway.sending.broadcasts.listing.receivers import ReceiverCopier
from tidings.gateway.sending.broadcasts.rules import SKIPPED, DueRecipient
from tidings.gateway.sending.broadcasts.running.auto_pause import AutoPauser
from tidings.gateway.sending.broadcasts.running.ending import BroadcastFinisher
from tidings.gateway.sending.broadcasts.running.merged_recipients import skip_merged_duplicates
from tidings.gateway.sending.broadcasts.states import BroadcastStates
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.gateway.sending.cancel.store import CancelStore
from tidings.gateway.sending.digests import closed_store, store
from tidings.gateway.sending.digests.contents import build_digests

pytestmark = pytest.mark.expensive

BROADCAST = UUID("01990000-0000-7000-8000-00000000b001")
OTHER_BROADCAST = UUID("01990000-0000-7000-8000-00000000b002")
OWN = range(10)
OTHERS = range(10, 2_000)
MAX_ROWS = 100
"""Half of the other rows of one kind."""
ROWS_READ = """
select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class where relnamespace = 'gateway'::regnamespace
"""


@pytest.fixture
async def database(postgres_admin_url):
    async with new_database(postgres_admin_url) as database:
        yield database


@pytest.fixture
async def users(shared_world, service_token):
    """A client of the user service."""
    async with open_session() as session:
        sign = partial(service_token, "users")
        yield UsersClient(ServiceHttp(session, shared_world.users.url, sign, seconds=PATIENCE))


@pytest.fixture
async def record(postgres_admin_url):
    """Runs operations on a database with the `OWN` rows, and returns their statements."""

    async def run(*operations):
        async with new_database(postgres_admin_url) as watched:
            await add_rows(watched, BROADCAST, OWN)
            await statements_of(watched)
            for operation in operations:
                await operation(watched)
            return await statements_of(watched)

    return run


async def run_broadcast_jobs(users, database):
    recorder = CallbackRecorder(Subscriptions(EndpointStore(database)), lambda: None)
    states = BroadcastStates(database, recorder)
    canceller = Canceller(CancelStore(database, NotificationStates(database, recorder)), CancelLedger(None))
    retrier = BroadcastRetrier(database, states, RecipientFinder(users))
    await database.execute("insert into receiver_copies (broadcast_id) values ($1)", BROADCAST)
    assert await ReceiverCopier(database, users).copy_next_due()
    await AutoPauser(database, states).pause_failing_broadcasts()
    assert await RevisionReplacer(database, canceller).cancel_outdated()
    async with database.transaction() as connection:
        counts = {(SKIPPED, SkipReason.SAME_ADDRESS): 1}
        await BroadcastFinisher(users, states).try_finish(connection, BROADCAST, counts)
    assert (await retrier.start(BROADCAST, actor="ada")).recipients == 1


async def choose_recipients(database):
    user_id = id_of(DEAD)
    due = [DueRecipient(user_id, address=user_id)]
    async with database.transaction() as connection:
        await recipients.peek_due(connection, BROADCAST, limit=5)
        await recipients.take_due(connection, BROADCAST, limit=5, round_number=1)
        await addresses.deduplicate_addresses(connection, BROADCAST, due, {user_id: UUID(int=1)})
        await addresses.release_unused_addresses(connection, BROADCAST, {id_of(SENT): UUID(int=2)})
        assert await skip_merged_duplicates(connection, BROADCAST, due) == []


async def call_functions(database):
    await database.execute("select broadcast_of($1)", id_of(REPEAT))
    await database.execute("select is_cancelled($1)", id_of(OTHERS[-1]))
    await database.execute("select make_due_again($1, $1, $2)", id_of(SENT), BROADCAST)


async def find_held_events(database):
    async with database.transaction() as connection:
        await store.due_keys(connection)
        await store.page_of(connection, b"news/", None, 5)


async def read_digests(database):
    last = OTHERS.stop - 10 + HELD
    async with database.transaction() as connection:
        await store.keys_of(connection, [str(id_of(IN_INBOX))])
        await build_digests(connection, [("news", [id_of(HELD), id_of(last)])])
        await closed_store.read(connection, id_of(DIGEST))
        await closed_store.take_primary_outcomes(connection, [{"number": 0, "digest_id": id_of(DIGEST)}])


async def count_rows_read(connection, sent):
    """Run a statement with the plan that the connection keeps, and roll it back. Functions count too."""
    await connection.execute(f"begin; set local plan_cache_mode = force_generic_plan; {sent.settings}")
    before = await connection.fetchval(ROWS_READ)
    await connection.fetch(sent.text, *sent.values)
    rows = await connection.fetchval(ROWS_READ) - before
    await connection.execute("rollback")
    return rows


async def find_expensive(database, statements, *, added):
    """Plan the statements, add the `OTHERS` and some own rows, and return those that then read many rows."""
    async with database.connection() as connection:
        for sent in statements:
            await count_rows_read(connection, sent)
        await add_rows(connection, BROADCAST, added)
        await add_rows(connection, OTHER_BROADCAST, OTHERS)
        return [sent.text for sent in statements if await count_rows_read(connection, sent) > MAX_ROWS]


async def test_plans_for_small_tables(record, users, database):
    """Plans from the time of ten notifications do not read the rows of other broadcasts and digests."""
    statements = await record(
        partial(run_broadcast_jobs, users), choose_recipients, call_functions, find_held_events
    )
    await add_rows(database, BROADCAST, OWN)
    await database.execute(ANALYSE)
    assert await find_expensive(database, statements, added=range(0)) == []
    await database.plans([sent for sent in statements if sent.settings])  # fails if a step is turned off


async def test_plans_for_empty_tables(record, database):
    """Plans from before the first notification do not read the events of other digests."""
    statements = await record(read_digests)
    assert await find_expensive(database, statements, added=OWN) == []
