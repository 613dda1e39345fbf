"""The work of withdrawing depends on the messages that are withdrawn, and not on the others."""

from hashlib import md5
from uuid import UUID

import pytest
from msgspec.structs import replace

from gateway.growth.plans import Watched
from support.migrated import create_migrated_database
from support.servers import PATIENCE, open_schema, provision
from tidings.contracts.withdrawals import WithdrawalFilter
from tidings.gateway.sending.cancel.withdrawal_store import WithdrawalStore as NotificationStore
from tidings.inbox.withdrawals.store import WithdrawalStore
from tidings.kit.ids import new_id

pytestmark = pytest.mark.expensive

# Each request, topic and user has ten rows. Half of all rows are in one workspace.
ROWS = """
select gen_random_uuid() as id, md5((n % 1000)::text)::uuid as user_id, n, 'r' || n / 10 as request_id,
    case when n < 5000 then 'w' || n / 10 else 'large' end || '/' || n / 10 as topic
from generate_series(0, 9999) as n
"""
ITEMS = f"""
insert into items (user_id, id, sandbox, arrived, category, content, created_at, topic, request_id, owner)
select user_id, id, false, n, 'orders', '', now(), topic, request_id, 'key' from ({ROWS}) as given;
insert into inboxes select user_id, false, max(arrived) from items group by user_id;
analyze items, inboxes
"""  # noqa: S608 - a text of ours
NOTIFICATIONS = f"""
insert into notifications (
    id, owner, request_id, channel, user_id, template_id, status, message, headers, accepted_at, updated_at,
    topic, digest_id
)
select (left($1, 14) || right(id::text, 22))::uuid,
    'key', request_id, 'inbox', user_id, 'news', 'sent', '{{}}', '{{}}', now(), now(), topic, id
from ({ROWS}) as given
"""  # noqa: S608 - the same
FILTERS = [
    WithdrawalFilter(sandbox=False, request_ids=["r7"], owner="key"),
    WithdrawalFilter(sandbox=False, topic="w8/8"),
    WithdrawalFilter(sandbox=False, topic="w9/"),
    WithdrawalFilter(
        sandbox=False, topic="large/", user_ids=[str(UUID(md5(b"5", usedforsecurity=False).hexdigest()))]
    ),
]
MAX_ROWS = 300


@pytest.fixture(scope="module")
async def database_url(postgres_admin_url):
    return await create_migrated_database(postgres_admin_url)


async def most_rows(database):
    return max(work.rows for work in (await database.work()).values())


async def test_plans_of_the_inbox(database_url):
    """Each filter finds its messages by an index. A page of a large workspace reads only that page."""
    async with open_schema(await provision(database_url, "inbox"), "inbox") as opened:
        await opened.execute(ITEMS, timeout=PATIENCE)
        database = Watched(opened)
        store = WithdrawalStore(database)
        for wanted in [*FILTERS, WithdrawalFilter(sandbox=False, topic="large/")]:
            found = await store.find(wanted, limit=10)
            assert found
            assert await most_rows(database) < MAX_ROWS, wanted
        # Without a message in an inbox, there is no audit entry, which could not be stored a second time.
        await store.withdraw([replace(one, id=new_id()) for one in found], actor="key", selection={})
        assert await most_rows(database) < MAX_ROWS


async def test_plans_of_the_gateway(database_url):
    """Finished digests and the notifications of other requests are not read."""
    async with open_schema(await provision(database_url, "gateway"), "gateway") as opened:
        await opened.execute(NOTIFICATIONS, str(new_id()), timeout=PATIENCE)
        await opened.execute("analyze notifications", timeout=PATIENCE)
        database = Watched(opened)
        store = NotificationStore(database)
        for wanted in [*FILTERS, WithdrawalFilter(sandbox=False, topic="large/")]:
            assert await store.digests(wanted) == []
            assert await most_rows(database) < MAX_ROWS, wanted
