"""A notification that another transaction has locked delays only its own events."""

import pytest
from structlog.testing import capture_logs

from gateway.conftest import step
from support.polling import eventually
from tidings.contracts.codes import Status

pytestmark = pytest.mark.background_jobs


@pytest.mark.parametrize("column", ["id", "fallback_of"])
async def test_locked_notification_delays_no_other(workers, admin, column):
    """The rest of its report and later reports are stored. Its own event follows after the lock."""
    fallback = {"channel": "push", "unless": "sent"}
    locked = await workers.accept(fallback=fallback, variables={"name": "Ada", "link": "/"})
    beside, later = await workers.accept(), await workers.accept()

    async def is_sent(one):
        return (await workers.gateway.get(f"/v1/notifications/{one}")).json()["status"] == "sent"

    async with admin.transaction():
        await admin.execute(f"select from notifications where {column} = $1 for update", locked)
        await workers.report([step(locked, Status.SENT), step(beside, Status.SENT)])
        await eventually(lambda: is_sent(beside))
        await workers.report([step(later, Status.SENT)])
        await eventually(lambda: is_sent(later))
    await eventually(lambda: is_sent(locked))
    assert (
        await admin.fetchval("select status from notifications where fallback_of = $1", locked) == "cancelled"
    )


async def test_long_lock_is_not_an_outage(workers, admin):
    """The tracker gives up its wait and tries again, without reporting that PostgreSQL is down."""
    locked, waits = await workers.accept(), set()
    query = "select xact_start from pg_stat_activity where pg_backend_pid() = any(pg_blocking_pids(pid))"

    async def has_tried_again():
        await admin.execute("select pg_stat_clear_snapshot()")
        waits.update(row[0] for row in await admin.fetch(f"{query} and query like '%redacted_at%'"))
        return len(waits) > 1

    with capture_logs() as logs:
        async with admin.transaction():
            await admin.execute("select from notifications where id = $1 for update", locked)
            await workers.report([step(locked, Status.SENT)])
            await eventually(has_tried_again)
    assert "database_unavailable" not in {line["event"] for line in logs}
    await eventually(
        lambda: admin.fetchval("select status = 'sent' from notifications where id = $1", locked)
    )
