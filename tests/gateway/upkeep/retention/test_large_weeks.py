"""A week is dropped without being read, and the notifications that outlive it stay whole."""

import asyncio
from datetime import datetime, timedelta
from urllib.parse import urlsplit

import asyncpg
import pytest
from structlog.testing import capture_logs

from gateway.conftest import OpenGateway
from gateway.upkeep.retention.stored import Stored, days_ago, storing
from support.pgbouncer import pgbouncer, through
from support.polling import eventually
from support.servers import provision
from tidings.gateway.upkeep.retention.partitions import MAX_KEPT, PartitionStore, Week
from tidings.gateway.upkeep.retention.worker import DROP_TRIES
from tidings.kit.postgres.database import open_database

pytestmark = pytest.mark.expensive

OLD = days_ago(100)
FINISHED = 2_000


async def fill(stored: Stored, count: int, *, changed: datetime = OLD) -> None:
    """Add finished notifications to the old week."""
    await stored.connection.execute(
        """
        insert into notifications (id, owner, request_id, channel, user_id, template_id, status, message,
            headers, accepted_at, updated_at)
        select (left($1::uuid::text, 24) || lpad(to_hex(n), 12, '0'))::uuid, '', 'filled', 'email',
            'somebody', 'welcome', 'sent', '{}', '{}', $2, $3
        from generate_series(1, $4) as n
        """,
        await stored.notification(OLD, changed=changed),
        OLD,
        changed,
        count - 1,
    )


async def size_of(stored: Stored, week: str) -> int:
    return await stored.connection.fetchval("select pg_relation_size($1::text)", f"notifications_{week}")


@pytest.fixture
async def week(stored: Stored) -> str:
    """The suffix of an old week with finished notifications."""
    suffix = await stored.week(OLD)
    await fill(stored, FINISHED)
    return suffix


async def test_kept_notifications_stay_whole(opened: OpenGateway, stored: Stored, week: str) -> None:
    """The week's disk space is freed. Waiting and recently changed ones keep their rows, events and files."""
    waiting = ("accepted", "scheduled", "queued", "retrying", "parked")
    kept = [await stored.notification(OLD, status=one) for one in waiting]
    kept.append(await stored.notification(OLD, changed=days_ago(89)))
    await stored.notification(OLD, changed=days_ago(91))
    kept.append(unmarked := await stored.notification(OLD))
    await stored.connection.execute("update notifications set dispatch_at = now() where id = $1", unmarked)
    rows = "select n::text, e::text from notifications n join events e on e.notification_id = n.id"
    rows += " where n.id = any($1) order by n.id"
    full = await size_of(stored, week)
    async with opened() as gateway:

        async def read() -> list[object]:
            found = [(await gateway.get(f"/v1/notifications/{one}")).json() for one in kept]
            changes = [await stored.count(table) for table in ("outcome_changes", "result_changes")]
            return [*found, *changes, *await stored.connection.fetch(rows, kept)]

        before = await read()
        for _ in range(2):
            await gateway.run("retention")
            assert await stored.ids() == set(kept)
        assert await read() == before
    assert await stored.count("attachments") == await stored.count("events") == len(kept)
    assert await size_of(stored, week) < full / 10
    assert await stored.actions("partition.dropped") == [f"notifications_{week}"]


async def test_kept_reminders_are_sent_and_cancelled(opened: OpenGateway, stored: Stored, week: str) -> None:
    """After their week was dropped, one reminder is published when it is due, and another is cancelled."""
    due, unwanted = [await stored.notification(OLD, status="scheduled") for _ in range(2)]
    async with opened() as gateway:
        await gateway.run("retention")
        assert await stored.actions("partition.dropped") == [f"notifications_{week}"]
        make_due = "update notifications set send_at = now(), dispatch_at = now() where id = $1"
        await stored.connection.execute(make_due, due)
        cancel = await gateway.post(f"/v1/notifications/{unwanted}/cancel")
        assert cancel.status_code == 200, cancel.text
        await gateway.drain()
        found = [(await gateway.get(f"/v1/notifications/{one}")).json() for one in (due, unwanted)]
    assert [one["status"] for one in found] == ["queued", "cancelled"]
    counted = "select (select sum(change) from outcome_changes), (select sum(count) from outcomes)"
    assert sum(filter(None, await stored.connection.fetchrow(counted))) == 1


async def test_older_snapshot_sees_kept_reminders(
    opened: OpenGateway, stored: Stored, database_url: str, week: str
) -> None:
    """A reader that began just before the drop does not miss them."""
    reminder = await stored.notification(OLD, status="scheduled")
    async with (
        opened() as gateway,
        storing(database_url) as reader,
        reader.connection.transaction(isolation="repeatable_read"),
    ):
        await reader.count("api_keys")
        await gateway.run("retention")
        assert await stored.actions("partition.dropped") == [f"notifications_{week}"]
        assert await reader.ids() == {reminder}
        assert await reader.count("events") == 1


async def test_change_during_the_drop_is_kept(
    opened: OpenGateway, stored: Stored, database_url: str, week: str
) -> None:
    """A late report that is committed after the reminders were chosen keeps its notification too."""
    reminder, late = await stored.notification(OLD, status="scheduled"), await stored.notification(OLD)
    report = "update notifications set status = 'delivered', updated_at = now() where id = $1"
    # The trigger runs when the gateway begins to copy the reminder.
    await stored.connection.execute(
        """
        create function pause() returns event_trigger language plpgsql
            as $$ begin perform pg_advisory_xact_lock(1); end $$;
        create event trigger pause on ddl_command_start when tag in ('CREATE TABLE') execute function pause()
        """
    )
    async with opened() as gateway, storing(database_url) as writer:
        async with writer.connection.transaction():
            await writer.connection.execute("select pg_advisory_xact_lock(1)")
            dropping = asyncio.create_task(gateway.run("retention"))
            await eventually(lambda: stored.connection.fetchval(WAITING, "advisory"))
            await writer.connection.execute(report, late)
        await dropping
        await gateway.run("retention")
    assert await stored.ids() == {reminder, late}
    assert await stored.actions("partition.dropped") == [f"notifications_{week}"]


async def test_interrupted_drops_end_in_deleting_rows(
    opened: OpenGateway, stored: Stored, database_url: str, week: str
) -> None:
    """If a writer waits for a copied reminder in each try, retention warns and deletes the old rows."""
    reminder = await stored.notification(OLD, status="scheduled")
    change = "update notifications set updated_at = now() where id = $1"
    # The trigger stops the gateway after it has locked and copied the reminder, before its events.
    await stored.connection.execute(
        f"""
        create function pause() returns event_trigger language plpgsql as $$ begin
            if to_regclass('kept_notifications_{week}') is not null then
                perform pg_advisory_xact_lock(1);
            end if;
        end $$;
        create event trigger pause on ddl_command_start when tag in ('CREATE TABLE') execute function pause()
        """
    )
    is_blocked = "select cardinality(pg_blocking_pids($1)) > 0"
    async with opened() as gateway, storing(database_url) as writer:
        pid = writer.connection.get_server_pid()
        with capture_logs() as logs:
            for _ in range(DROP_TRIES):
                assert await stored.count("notifications") == FINISHED + 1
                await stored.connection.execute("select pg_advisory_lock(1)")
                dropping = asyncio.create_task(gateway.run("retention"))
                await eventually(lambda: stored.connection.fetchval(WAITING, "advisory"))
                writing = asyncio.create_task(writer.connection.execute(change, reminder))
                await eventually(lambda: stored.connection.fetchval(is_blocked, pid))
                await stored.connection.execute("select pg_advisory_unlock(1)")
                await asyncio.gather(dropping, writing)
    levels = [one["log_level"] for one in logs if one["event"] == "partition_in_use"]
    assert levels == ["info", "info", "warning"]
    assert await stored.ids() == {reminder}
    assert await stored.count("events") == 1


async def test_week_waits_for_its_index(opened: OpenGateway, stored: Stored, week: str) -> None:
    """Without its index, a week is not searched. Retention warns, and drops it once the index exists."""
    definition = await stored.connection.fetchval(
        "select pg_get_indexdef('notifications_changed_late'::regclass)"
    )
    async with opened() as gateway:
        await stored.connection.execute("drop index notifications_changed_late")
        with capture_logs() as logs:
            for _ in range(DROP_TRIES):
                await gateway.run("retention")
        assert [one["log_level"] for one in logs if one["event"] == "partition_in_use"][-1] == "warning"
        assert await stored.count("notifications") == FINISHED
        await stored.connection.execute(definition.replace(" ON ONLY ", " ON "))
        await gateway.run("retention")
    assert not await stored.has_week(week)


async def test_drop_through_pgbouncer(
    stored: Stored, database_url: str, postgres_admin_url: str, week: str
) -> None:
    """A week is dropped and its reminder is kept through a pooler in transaction mode."""
    reminder = await stored.notification(OLD, status="scheduled")
    url = await provision(database_url, "gateway")
    with pgbouncer(postgres_admin_url, [urlsplit(url).username]) as port:
        async with open_database(
            through(port, url), direct_url=url, schema="gateway", package="tidings.gateway", min_timeout=20
        ) as database:
            store = PartitionStore(database)
            await store.drop((await store.partitions())[0], unchanged_since=days_ago(90))
    assert await stored.ids() == {reminder}
    assert await stored.actions("partition.dropped") == [f"notifications_{week}"]


async def test_week_is_not_read(opened: OpenGateway, stored: Stored, week: str) -> None:
    """PostgreSQL reads only the rows that stay."""
    await stored.notification(OLD, status="scheduled")
    # The trigger records the statistics of the gateway's transaction, just before the table goes.
    await stored.connection.execute(
        f"""
        create table reads (count bigint);
        create function note() returns event_trigger language plpgsql security definer as $$ begin
            insert into gateway.reads select seq_tup_read + idx_tup_fetch from pg_stat_xact_user_tables
            where relname = 'notifications_{week}';
        end $$;
        create event trigger note on ddl_command_start when tag in ('DROP TABLE') execute function note()
        """  # noqa: S608 - our own name
    )
    async with opened() as gateway:
        await gateway.run("retention")
    assert 0 < await stored.connection.fetchval("select count from reads") < FINISHED / 10


async def test_backup_delays_no_request(
    opened: OpenGateway, stored: Stored, database_url: str, week: str
) -> None:
    """While a backup uses the tables, retention asks for no lock that requests would have to wait behind."""
    last = Week.of(days_ago(-28)).suffix
    await stored.connection.execute(f"drop table events_{last}, notifications_{last}")
    async with storing(database_url) as backup:
        async with backup.connection.transaction():
            await backup.connection.execute("lock table notifications, events in access share mode")
            async with opened() as gateway:
                retention = asyncio.create_task(gateway.run("retention"))
                waits = []
                while not retention.done():
                    waits.append(await stored.connection.fetchval(WAITING, "relation"))
                await retention
        assert not any(waits)
        assert await stored.has_week(week)
    async with opened() as gateway:
        await gateway.run("retention")
    assert not await stored.has_week(week)
    assert await stored.has_week(last)


async def test_vacuum_of_another_week(opened: OpenGateway, stored: Stored, week: str) -> None:
    """A week is dropped while the current one has the lock of a vacuum."""
    async with opened() as gateway, stored.connection.transaction():
        current = Week.of(days_ago(0)).suffix
        await stored.connection.execute(f"lock table notifications_{current} in share update exclusive mode")
        await gateway.run("retention")
    assert not await stored.has_week(week)


async def test_failing_step_stops_no_other(opened: OpenGateway, stored: Stored, week: str) -> None:
    """If a week cannot be dropped, old dead letters are still deleted, and notifications are redacted."""
    await stored.dead_letter(OLD, await stored.notification(OLD))
    recent = await stored.notification(days_ago(40))
    await stored.connection.execute(f"create view report as select from notifications_{week}")
    async with opened(redact_after_days=30) as gateway:
        with pytest.raises(asyncpg.DependentObjectsStillExistError):
            await gateway.run("retention")
    assert await stored.count("dead_letters") == 0
    redacted = "select redacted_at is not null from notifications where id = $1"
    async with opened(redact_after_days=30, background=True):
        await eventually(lambda: stored.connection.fetchval(redacted, recent))
    assert await stored.has_week(week)


@pytest.mark.long
@pytest.mark.parametrize(("days", "left"), [(0, MAX_KEPT + 1 + FINISHED), (8, MAX_KEPT + 1)])
async def test_too_many_to_copy(opened: OpenGateway, stored: Stored, week: str, days: int, left: int) -> None:
    """A week waits if it can be dropped within seven days. Otherwise its old rows are deleted."""
    monday = Week.of(days_ago(90)).monday
    await fill(stored, MAX_KEPT + 1, changed=monday + timedelta(days=7 + days, microseconds=-1))
    async with opened() as gateway:
        await gateway.run("retention")
    assert await stored.count(f"notifications_{week}") == left


WAITING = """
select exists (
    select from pg_locks where not granted and locktype = $1
        and database = (select oid from pg_database where datname = current_database())
)
"""
