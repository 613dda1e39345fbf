"""Rows in forms that only earlier releases wrote get today's form during the upgrade."""

import asyncpg
import pytest

from support.commands import run_command, run_process
from support.servers import provision
from upgrades.conftest import PREVIOUS, extract_release

pytestmark = pytest.mark.expensive

LEFTOVERS = """
update callback_deliveries set status = 'pending', due_at = now() + interval '1 day';
update callback_deliveries set queued_at = now()
where id = (select id from callback_deliveries order by id limit 1);

insert into broadcasts (
    id, owner, sandbox, key, fingerprint, request, message, status, starts_at, listing_at, listed_up_to,
    created_at, updated_at, looked_again, skip_one_off
)
select gen_random_uuid(), 'shop', false, key, '', '{"audience": "news"}', '{}', 'running', now(), now(),
    gen_random_uuid(), now(), now(), key = 'read again', key = 'being read'
from unnest(array['read again', 'being read']) as key;

insert into sessions (id, digest, person, owner, role, api_key_id, started_at, ends_at)
select gen_random_uuid(), person::bytea, person, owner, role, api_key_id, now(), now() + interval '1 hour'
from (
    values ('Ada', null, 'operator', null), ('Bob', 'person:bob', 'operator', null),
        ('Eve', null, null, (select id from api_keys order by id limit 1))
) as given (person, owner, role, api_key_id);

create table events_of_a_week partition of events
    for values from ('00000000-0000-0000-0000-000000000000') to ('00000000-0000-0000-0000-000000000001');
"""


@pytest.fixture(scope="module")
async def upgraded(database, tmp_path_factory):
    """A connection to the first release's data, which went through the previous release with such rows."""
    urls = {one: await provision(database, one) for one in ("gateway", "users")}
    variables = {f"TIDINGS_{one.upper()}_DATABASE_URL": url for one, url in urls.items()}
    previous = {"PYTHONPATH": str(extract_release(tmp_path_factory, PREVIOUS) / "src")}
    code, shown = await run_process(
        tmp_path_factory.mktemp("old"), "migrate", *urls, env=variables | previous
    )
    assert code == 0, shown
    owner = await asyncpg.connect(urls["gateway"], server_settings={"search_path": "gateway"})
    await owner.execute(LEFTOVERS)
    await owner.close()
    admin = await asyncpg.connect(database, server_settings={"search_path": "gateway, users"})
    await admin.execute("""update categories set digest = '{"template_id": "hello", "every": "day"}'""")
    await run_command("migrate", *urls, env=variables)
    yield admin
    await admin.close()


async def test_queued_callback_is_due(upgraded):
    """It needs no message from the broker. Those that wait for a retry keep their time."""
    due = await upgraded.fetchval("select array_agg(due_at <= now() order by id) from callback_deliveries")
    assert due == [True, False, False]


async def test_audience_is_not_read_again(upgraded):
    """Users may have joined it since the start. The first reading goes on."""
    rows = await upgraded.fetch("select key, listing_at is not null from broadcasts")
    assert dict(rows) == {"read again": False, "being read": True}


async def test_broadcasts_keep_their_recipients(upgraded):
    """One that includes one-off recipients says so, because the default leaves them out."""
    rows = await upgraded.fetch(
        "select key, request ->> 'audience', request ->> 'skip_one_off' from broadcasts"
    )
    assert set(map(tuple, rows)) == {("read again", "news", "false"), ("being read", "news", "true")}


async def test_sessions_keep_their_data(upgraded):
    """Without an owner, it was stored under the API key or the person's name."""
    key = await upgraded.fetchval("select id::text from api_keys order by api_keys.id limit 1")
    rows = await upgraded.fetch("select person, owner from sessions")
    assert dict(rows) == {"Ada": "Ada", "Bob": "person:bob", "Eve": key}


async def test_partitions_can_be_changed_under_a_publication(upgraded):
    """Releases up to 1.3 created them without a replica identity."""
    await upgraded.execute("create publication changes for all tables")
    assert await upgraded.execute("delete from events_of_a_week") == "DELETE 0"


async def test_required_category_has_no_digest(upgraded):
    """Its notifications are never held back. Other categories keep theirs."""
    rows = await upgraded.fetch("select distinct required, digest is not null from categories")
    assert set(map(tuple, rows)) == {(True, False), (False, True)}
