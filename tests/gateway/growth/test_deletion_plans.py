"""Before a deletion, the gateway reads all scheduled work, but none of the history."""

import pytest

from gateway.growth.plans import work_of
from gateway.growth.sending_rows import OWNER, new_database, statements_of
from tidings.gateway.sending.broadcasts.listing.deletion_guard import DeletionGuard
from tidings.kit.errors import Conflict, Unavailable
from tidings.kit.security.auth import Principal

pytestmark = pytest.mark.expensive

CALLER = Principal(owner=str(OWNER), kind="api_key", scopes=frozenset({"*"}))
WAITING = 100
ROWS = 5_000


@pytest.fixture
async def database(postgres_admin_url):
    async with new_database(postgres_admin_url) as database:
        yield database


async def test_oldest_work_counts_and_the_history_is_not_read(database):
    """Even statistics from a time when everything was waiting do not lead to a scan of the history."""
    for statement in (ADD_NOTIFICATIONS, ADD_SCHEDULES):
        await database.execute(statement, ROWS, timeout=60)
    await database.execute("analyze notifications, schedules", timeout=60)
    for table, status in (("notifications", "sent"), ("schedules", "ended")):
        await database.execute(FINISH.format(table=table), status, WAITING, timeout=60)
    await statements_of(database)
    with pytest.raises(Conflict, match=r"the schedule 0[0-]+1, the scheduled notification 0[0-]+1\. "):
        await DeletionGuard(database, None, seconds=60).check_unused("sender", "oldest", CALLER)
    *_, schedules, notifications = await statements_of(database)
    async with database.dry_run(timeout=60) as connection:
        for one in (schedules, notifications):
            await connection.execute(one.settings)
            assert (await work_of(connection, one)).rows < 10 * WAITING
    [plan] = await database.plans([notifications])
    assert "using notifications_default_status_id_idx" in plan


async def test_work_that_cannot_be_read_in_time(database):
    """Nothing is deleted without the check, and the error says why."""
    await database.execute(HANGING_SCHEDULES, timeout=60)
    with pytest.raises(Unavailable, match="Nothing was deleted, because the scheduled work could not"):
        await DeletionGuard(database, None, seconds=0.1).check_unused("template", "unused", CALLER)


FINISH = "update {table} set status = $1 where id > lpad($2::integer::text, 32, '0')::uuid"
HANGING_SCHEDULES = """
alter table schedules rename to real_schedules;
create view schedules as select * from real_schedules where (select pg_sleep(600)) is not null
"""
_SENDER = "jsonb_build_object('email', jsonb_build_object('sender', case when n = 1 then 'oldest' end))"
ADD_NOTIFICATIONS = f"""
insert into notifications
    (id, owner, request_id, channel, user_id, template_id, status, message, headers, accepted_at, updated_at)
select lpad(n::text, 32, '0')::uuid, '', '', 'email', 'erased', '', 'scheduled', {_SENDER}, '{{}}',
    now(), now()
from generate_series(1, $1) as n
"""  # noqa: S608 - a constant of ours
ADD_SCHEDULES = f"""
insert into schedules
    (id, owner, sandbox, rrule, start_at_local, notification, status, zone, created_at, updated_at)
select lpad(n::text, 32, '0')::uuid, '', false, 'FREQ=DAILY', now(), {_SENDER}, 'paused', 'UTC', now(), now()
from generate_series(1, $1) as n
"""  # noqa: S608 - a constant of ours
