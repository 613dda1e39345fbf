"""Due schedules: each occurrence creates one notification, even if gateways are killed."""

import asyncio
import signal
from datetime import datetime, timedelta
from typing import Any

import asyncpg
import httpx
import msgspec
import pytest

from gateway.conftest import Gateway, OpenGateway
from gateway.sending.schedules.conftest import (
    EVERY_MINUTE,
    Add,
    NewSchedule,
    Overdue,
    Read,
    has,
    made_by,
    turn_back,
    wall,
)
from support.migrated import create_migrated_database
from support.polling import eventually
from support.ports import free_port
from support.servers import provision
from support.serving import service_process
from support.world import World, fresh_address
from tidings.gateway.settings import GatewaySettings

pytestmark = pytest.mark.background_jobs


async def test_occurrence_creates_notification(
    gateway: httpx.AsyncClient, add: Add, admin: asyncpg.Connection, read: Read
) -> None:
    """The notification is sent like any other, and contains its schedule and the time of the occurrence."""
    added = await add(notification={"priority": "bulk", "metadata": {"report": "7"}})
    await turn_back(admin, added["id"], hours=1)
    await eventually(lambda: has(read, added["id"], made=1))
    (notification,) = await made_by(gateway, added["id"])
    assert notification["schedule_id"] == added["id"]
    assert (notification["priority"], notification["metadata"]) == ("bulk", {"report": "7"})
    schedule, _, moment = notification["request_id"].partition("/")
    assert schedule == added["id"]
    assert moment < added["next_at"][0]
    schedule_now = await read(added["id"])
    assert schedule_now["next_at"] == added["next_at"]
    await eventually(lambda: is_queued(gateway, notification["id"]))


async def test_schedule_without_a_template(
    gateway: httpx.AsyncClient, add: Add, overdue: Overdue, read: Read
) -> None:
    """A schedule can contain its content, which each occurrence sends."""
    content = {"email": {"subject": "Hello", "text": "Here it is"}}
    sent = {"template_id": None, "variables": {}, "content": content, "category": "general"}
    added = await add(notification=sent)
    assert added["notification"]["content"] == content
    await overdue(added["id"], hours=1)
    assert await has(read, added["id"], made=1)
    (notification,) = await made_by(gateway, added["id"])
    assert notification["template_id"] == "inline-content"
    listed = (await gateway.get("/v1/schedules", params={"template_id": "inline-content"})).json()
    assert added["id"] in [one["id"] for one in listed["schedules"]]


async def is_queued(gateway: httpx.AsyncClient, notification_id: str) -> bool:
    return bool((await gateway.get(f"/v1/notifications/{notification_id}")).json()["status"] == "queued")


async def test_missed_occurrences(gateway: httpx.AsyncClient, add: Add, overdue: Overdue, read: Read) -> None:
    """If no gateway ran for hours, the newest occurrence is sent, and the others count as skipped."""
    added = await add()
    await overdue(added["id"], hours=5)
    assert await has(read, added["id"], made=1, skipped=4)
    assert len(await made_by(gateway, added["id"])) == 1


async def test_occurrence_missed_for_too_long(add: Add, overdue: Overdue, read: Read) -> None:
    """An occurrence that is later than the grace period is skipped."""
    added = await add(rrule="FREQ=DAILY", start_at_local=wall(days=-9, hours=-2))
    await overdue(added["id"], days=3)
    assert await has(read, added["id"], made=0, skipped=3)
    assert (await read(added["id"]))["next_at"] == added["next_at"]


async def test_occurrence_planned_by_older_zone_rules(
    add: Add, overdue: Overdue, read: Read, admin: asyncpg.Connection
) -> None:
    """If new rules move an occurrence into the past, it is sent at its planned time, and not skipped."""
    added = await add(rrule="FREQ=DAILY", start_at_local=wall(days=-9, hours=-2))
    planned_later = "update schedules set next_at = next_at + interval '2 hours' where id = $1"
    await admin.execute(planned_later, added["id"])
    await overdue(added["id"], days=1)
    assert await has(read, added["id"], made=1, skipped=0, next_at=added["next_at"])


async def test_many_missed_occurrences(add: Add, overdue: Overdue, read: Read) -> None:
    """However many occurrences were missed, the newest is sent."""
    added = await add(rrule=EVERY_MINUTE, start_at_local=wall(days=-9))
    await overdue(added["id"], days=2)

    async def is_made() -> bool:  # another occurrence is due in the next minute
        return bool((await read(added["id"]))["made"] >= 1)

    await eventually(is_made)
    assert 2_879 <= (await read(added["id"]))["skipped"] <= 2_881


async def test_schedule_ends_after_last_occurrence(
    add: Add, overdue: Overdue, read: Read, admin: asyncpg.Connection
) -> None:
    """A schedule without further occurrences has ended."""
    added = await add(rrule="FREQ=HOURLY;COUNT=3", start_at_local=wall(hours=-2, minutes=1))
    await admin.execute("update schedules set rrule = 'FREQ=HOURLY;COUNT=2' where id = $1", added["id"])
    await overdue(added["id"], hours=1)
    assert await has(read, added["id"], made=1, status="ended", next_at=[])


async def test_rejected_occurrences_pause_the_schedule(
    add: Add, overdue: Overdue, read: Read, admin: asyncpg.Connection
) -> None:
    """The schedule contains the reason. After three in a row, it is paused, which is audited."""
    schedule_id = (await add())["id"]
    await admin.execute(
        "update schedules set notification = jsonb_set(notification, '{variables}', '{}') where id = $1",
        schedule_id,
    )
    for refused in (1, 2):
        await overdue(schedule_id, hours=1)
        assert await has(read, schedule_id, skipped=refused)
    found = await read(schedule_id)
    assert (found["status"], found["last_problem"]["code"]) == ("active", "missing_variable")
    await overdue(schedule_id, hours=1)
    assert await has(read, schedule_id, status="paused", made=0, skipped=3, next_at=[])
    assert "missing_variable" in (await read(schedule_id))["paused_because"]
    entries = await admin.fetch("select actor, action from audit_log where subject = $1", schedule_id)
    assert ("gateway", "schedule.paused") in [(one["actor"], one["action"]) for one in entries]


async def test_paused_schedule_sends_nothing(
    gateway: Gateway, add: Add, read: Read, admin: asyncpg.Connection
) -> None:
    """An occurrence that was leased before the pause creates no notification after it."""
    schedule_id, other = (await add())["id"], (await add())["id"]
    await gateway.post(f"/v1/schedules/{schedule_id}/pause")
    at_start = """
        update schedules set due_at = now(), next_local = start_at_local, next_at = began_at where id = $1
    """
    await admin.execute(at_start, schedule_id)
    await admin.execute(at_start, other)
    await gateway.run("schedules")
    assert await has(read, other, made=1)
    assert await made_by(gateway, schedule_id) == []


async def test_schedule_follows_a_moving_recipient(
    add: Add, overdue: Overdue, read: Read, world: World, admin: asyncpg.Connection
) -> None:
    """Without a `time_zone`, a schedule uses the recipient's new one, and sends nothing too early."""
    user_id = await world.add_user(email=fresh_address(), time_zone="Asia/Tokyo")
    added = await add(
        rrule="FREQ=DAILY", start_at_local=wall(days=3), time_zone=None, notification={"user_id": user_id}
    )
    moved = await world.users.http.patch(f"/users/{user_id}", json={"time_zone": "America/Bogota"})
    assert moved.status_code == 200, moved.text
    await overdue(added["id"])
    await eventually(lambda: moved_by_14_hours(admin, added))  # the job `moves` may hold the row
    found = await read(added["id"])
    assert (found["made"], found["skipped"]) == (0, 0)


async def test_schedule_keeps_a_cleared_time_zone(
    gateway: httpx.AsyncClient, add: Add, overdue: Overdue, world: World, admin: asyncpg.Connection
) -> None:
    """If the recipient loses the time zone, the schedule does not move to UTC, even when it is resumed."""
    user_id = await world.add_user(email=fresh_address(), time_zone="Asia/Tokyo")
    added = await add(
        rrule="FREQ=DAILY", start_at_local=wall(days=3), time_zone=None, notification={"user_id": user_id}
    )
    path = f"/v1/schedules/{added['id']}"
    await world.users.http.patch(f"/users/{user_id}", json={"time_zone": None})
    await overdue(added["id"])
    checked = "select due_at > now() from schedules where id = $1"
    await eventually(lambda: admin.fetchval(checked, added["id"]))
    for action in ("pause", "resume"):
        assert (await gateway.post(f"{path}/{action}")).status_code == 200
    assert (await gateway.get(path)).json()["next_at"] == added["next_at"]


async def moved_by_14_hours(admin: asyncpg.Connection, schedule: dict[str, Any]) -> bool:
    query = "select next_at - $2::text::timestamptz = interval '14 hours' from schedules where id = $1"
    return bool(await admin.fetchval(query, schedule["id"], schedule["next_at"][0]))


async def test_move_past_an_occurrence(
    gateway: httpx.AsyncClient, add: Add, read: Read, world: World
) -> None:
    """A user who moves east past an occurrence gets it immediately, and the next one a day later."""
    user_id = await world.add_user(email=fresh_address(), time_zone="UTC")
    added = await add(
        rrule="FREQ=DAILY", start_at_local=wall(hours=2), time_zone=None, notification={"user_id": user_id}
    )
    moved = await world.users.http.patch(f"/users/{user_id}", json={"time_zone": "Etc/GMT-5"})
    assert moved.status_code == 200, moved.text
    await eventually(lambda: has(read, added["id"], made=1, skipped=0))
    assert len(await made_by(gateway, added["id"])) == 1
    planned, follows = (datetime.fromisoformat(one["next_at"][0]) for one in (added, await read(added["id"])))
    assert follows - planned == timedelta(hours=24 - 5)


async def test_schedule_while_user_service_is_down(
    open_gateway: OpenGateway, new_schedule: NewSchedule, postgres_admin_url: str, world: World
) -> None:
    """The schedule uses the recipient's last known time zone."""
    user_id = await world.add_user(email=fresh_address(), time_zone="Asia/Tokyo")
    body = new_schedule(time_zone=None, notification={"user_id": user_id})
    own = await create_migrated_database(postgres_admin_url)
    url = await provision(own, "gateway")
    async with open_gateway(database_url=url) as gateway:
        added = (await gateway.post("/v1/schedules", json=body)).json()
    connection = await asyncpg.connect(own, server_settings={"search_path": "gateway"})
    await connection.execute(_AN_HOUR_AGO, [added["id"]])
    async with open_gateway(database_url=url, users_url=f"http://127.0.0.1:{free_port()}") as gateway:
        await gateway.run("schedules")
    assert await all_made(connection, [added["id"]])
    await connection.close()


async def test_gateways_share_schedules(
    open_gateway: OpenGateway, add: Add, admin: asyncpg.Connection
) -> None:
    """Two gateways create one notification for each occurrence."""
    async with open_gateway() as one, open_gateway() as other:
        ids = await copies(admin, (await add())["id"], 300)
        await admin.execute(_AN_HOUR_AGO, ids)
        await asyncio.gather(one.run("schedules"), other.run("schedules"))
        await eventually(lambda: all_made(admin, ids))
    assert await counts(admin, ids) == {1}


@pytest.mark.expensive
async def test_gateway_killed_during_schedules(
    settings: GatewaySettings, open_gateway: OpenGateway, new_schedule: NewSchedule, postgres_admin_url: str
) -> None:
    """Whenever a gateway dies, each occurrence becomes one notification."""
    own = await create_migrated_database(postgres_admin_url)
    url = await provision(own, "gateway")
    async with open_gateway(database_url=url) as gateway:
        added = (await gateway.post("/v1/schedules", json=new_schedule())).json()
    connection = await asyncpg.connect(own, server_settings={"search_path": "gateway"})
    ids = await copies(connection, added["id"], 500)
    await connection.execute(_STOP_HALF_WAY)
    killed = msgspec.structs.replace(settings, database_url=url, port=free_port())
    async with service_process("gateway", killed) as process:
        await connection.execute(_AN_HOUR_AGO, ids)
        await eventually(lambda: some_made(connection, ids))
        await process.end(signal.SIGKILL)
    assert await counts(connection, ids) == {0, 1}
    await connection.execute("select pg_advisory_unlock(1)")
    # As after the end of its leases in half a minute.
    await connection.execute(
        "update schedules set due_at = now() where id = any($1::uuid[]) and made = 0", ids
    )
    async with open_gateway(background=True, database_url=url):
        await eventually(lambda: all_made(connection, ids))
    assert await counts(connection, ids) == {1}
    await connection.close()


# However late the gateway is killed, a transaction is running.
_STOP_HALF_WAY = """
create sequence begun;
create function stop_half_way() returns trigger security definer set search_path from current as $$
begin
    if nextval('begun') > 250 then
        perform pg_advisory_xact_lock(1);
    end if;
    return new;
end
$$ language plpgsql;
create trigger stop_half_way before insert on notifications for each row execute function stop_half_way();
select pg_advisory_lock(1);
"""


async def some_made(admin: asyncpg.Connection, ids: list[str]) -> bool:
    found = "select exists (select from schedules where id = any($1::uuid[]) and made > 0)"
    return bool(await admin.fetchval(found, ids))


async def copies(admin: asyncpg.Connection, schedule_id: str, count: int) -> list[str]:
    """Insert copies of this schedule that are not due; returns their ids."""
    columns = """
        owner, sandbox, rrule, start_at_local, notification, status, zone, next_local, next_at,
        created_at, updated_at
    """
    rows = await admin.fetch(
        f"""
        insert into schedules (id, {columns})
        select gen_random_uuid(), {columns} from schedules, generate_series(1, $2) where id = $1 returning id
        """,  # noqa: S608 - our own columns
        schedule_id,
        count,
    )
    return [str(row["id"]) for row in rows]


_AN_HOUR_AGO = """
update schedules
set next_local = next_local - interval '1 hour', next_at = next_at - interval '1 hour', due_at = now()
where id = any($1::uuid[])
"""


async def all_made(admin: asyncpg.Connection, ids: list[str]) -> bool:
    left = "select count(*) from schedules where id = any($1::uuid[]) and made = 0"
    return not await admin.fetchval(left, ids)


async def counts(admin: asyncpg.Connection, ids: list[str]) -> set[int]:
    """The number of notifications of each schedule."""
    rows = await admin.fetch(
        """
        select count(n.id) as count from unnest($1::uuid[]) as wanted (id)
        left join notifications n on n.schedule_id = wanted.id group by wanted.id
        """,
        ids,
    )
    return {row["count"] for row in rows}


async def test_schedule_of_erased_user(
    gateway: Gateway, world: World, add: Add, read: Read, admin: asyncpg.Connection
) -> None:
    """The user's schedules end, and their content is deleted."""
    user_id = await world.add_user(email=fresh_address())
    added = await add(name="For Ada", notification={"user_id": user_id, "metadata": {"who": "Ada"}})
    problem = {"at": "2026-01-31T09:00:00Z", "code": "invalid_variables", "detail": "Ada is no number"}
    statement = "update schedules set last_problem = $2 where id = $1"
    await admin.execute(statement, added["id"], msgspec.json.encode(problem).decode())
    erased = await world.users.http.delete(f"/users/{user_id}")
    assert erased.is_success, erased.text
    await gateway.run("receive_erasures", "apply_erasures")
    assert await has(read, added["id"], status="ended", name=None)
    assert "Ada" not in await admin.fetchval("select s::text from schedules s where id = $1", added["id"])
