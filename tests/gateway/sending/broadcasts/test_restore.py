"""`tidings after-restore`, on a database with unfinished broadcasts and overdue schedules."""

import re
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta

import asyncpg
import pytest

from gateway.conftest import OpenGateway
from gateway.sending.broadcasts.conftest import Audience, Caster, people
from gateway.sending.schedules.conftest import made_by, read_schedule, wall
from support.commands import run_command
from support.polling import eventually
from support.servers import create_database, provision
from support.world import World

pytestmark = pytest.mark.expensive

TOMORROW = (datetime.now(UTC) + timedelta(days=1)).isoformat()


@pytest.fixture
async def database(postgres_admin_url: str) -> AsyncIterator[tuple[str, asyncpg.Connection]]:
    """The URL of a gateway's database that no other test uses, and a superuser's connection to it."""
    admin_url = await create_database(postgres_admin_url)
    url = await provision(admin_url, "gateway")
    connection = await asyncpg.connect(admin_url, server_settings={"search_path": "gateway"})
    yield url, connection
    await connection.close()


async def after_restore(url: str) -> tuple[int, str]:
    """The exit code and the output of the command, without the log lines of the services in this process."""
    code, shown = await run_command("after-restore", env={"TIDINGS_GATEWAY_DATABASE_URL": url})
    return code, re.sub(r"(?m)^\d{4}-\d\d-\d\d[T ].*\n", "", shown)


async def test_restored_work_is_paused(
    *, open_gateway: OpenGateway, world: World, caster: Caster, audience: Audience, database
):
    """Broadcasts and overdue schedules are paused, listed and audited once, and continue only on request."""
    url, admin = database
    users = await audience.join(*people(3))
    notification = {"channel": "email", "user_id": users[0], "template_id": "welcome"}
    notification["variables"] = {"name": "Ada"}
    async with open_gateway(background=True, database_url=url, cache_url=world.cache_url) as http:
        before = Caster(http, caster.broker)
        running, stopped = await before.send(audience), await before.send(audience)
        scheduled = await before.send(audience, send_at=TOMORROW)
        first, _ = await before.created(running, 3), await before.created(stopped, 3)
        rule = {
            "rrule": "FREQ=DAILY",
            "time_zone": "UTC",
            "start_at_local": wall(days=2),
            "notification": notification,
        }
        overdue, future = [
            (await http.post("/v1/schedules", json=rule | {"name": name})).json()["id"] for name in "ab"
        ]
        single = {**notification, "request_id": "single", "send_at": TOMORROW}
        assert (await http.post("/v1/notifications", json=single)).is_success
    # The backup was taken just after a stop, and time has passed since.
    await admin.execute("update broadcasts set status = 'stopped', due_at = now() where id = $1", stopped)
    await admin.execute("update schedules set next_at = now(), due_at = now() where id = $1", overdue)
    await admin.execute("update notifications set dispatch_at = now() where request_id = 'single'")
    await until_disconnected(admin)

    code, shown = await after_restore(url)
    assert code == 0, shown
    listed = [one for one in (running, stopped, scheduled, overdue, future) if one in shown]
    assert listed == [running, scheduled, overdue]
    assert "Not paused: 1 scheduled notification " in shown
    await until_disconnected(admin)
    assert await after_restore(url) == (0, shown)
    # Neither `tidings requeue` nor a starting gateway finds a notification of a broadcast to publish.
    left = await admin.fetch("select request_id from notifications where status <> 'cancelled'")
    assert [row["request_id"] for row in left] == ["single"]

    async with open_gateway(background=True, database_url=url, cache_url=world.cache_url) as http:
        after = Caster(http, caster.broker)
        entries = (await http.get("/v1/audit-log", params={"actor": "tidings"})).json()["entries"]
        # The gateway also audits its first keys, and the erasures of tests that share the user service.
        own = [one for one in entries if one["action"] not in {"user_history.erased", "api_key.created"}]
        assert sorted((one["action"], one["subject"]) for one in own) == [
            ("broadcast.paused", running),
            ("broadcast.paused", scheduled),
            ("schedule.paused", overdue),
        ]
        assert "backup" in (await after.wait_for(running, "paused", waiting=3))["status_because"]
        await after.wait_for(stopped, "stopped", waiting=0)
        assert (await read_schedule(http, future))["status"] == "active"
        assert (await http.post(f"/v1/schedules/{overdue}/resume")).json()["status"] == "active"
        assert await made_by(http, overdue) == []
        await after.change(running, "resume")
        again = await after.created(running, 3)
        assert sorted(one["user_id"] for one in again) == sorted(users)
        assert {one["id"] for one in again}.isdisjoint(one["id"] for one in first)


async def test_restore_command_beside_a_gateway(caster: Caster, audience: Audience, settings):
    """If a gateway runs already, the command warns, and the gateway cancels what no worker has taken."""
    await audience.join(*people(2))
    broadcast_id = await caster.send(audience)
    first, _ = await caster.created(broadcast_id, 2)
    code, shown = await after_restore(settings.database_url)
    assert (code, broadcast_id in shown, "A gateway is connected" in shown) == (0, True, True), shown
    await caster.created(broadcast_id, 0)
    timeline = (await caster.http.get(f"/v1/notifications/{first['id']}")).json()["timeline"]
    assert timeline[-1]["detail"].startswith("The broadcast was paused")


@pytest.mark.parametrize("schema_exists", [True, False])
async def test_restore_command_rejects_an_empty_database(database, schema_exists):
    """After a failed restore, the command fails too, and creates nothing that would block the next one."""
    url, admin = database
    if not schema_exists:
        await admin.execute("drop schema gateway")
    code, shown = await after_restore(url)
    assert (code, "has not been restored" in shown, "paused" in shown) == (1, True, False), shown
    assert await admin.fetch("select tablename from pg_tables where schemaname = 'gateway'") == []


async def until_disconnected(admin: asyncpg.Connection) -> None:
    """Wait until PostgreSQL has ended the sessions that were closed."""
    sessions = "select count(*) = 1 from pg_stat_activity where datname = current_database()"
    await eventually(lambda: admin.fetchval(f"{sessions} and backend_type = 'client backend'"))
