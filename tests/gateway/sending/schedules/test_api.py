"""Owners add, read, pause, resume and end schedules."""

import asyncio
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from typing import Any

import asyncpg
import httpx
import pytest

from gateway.conftest import TEST_API_KEY, OpenGateway
from gateway.keys import add_key
from gateway.sending.schedules.conftest import Add, NewSchedule, made_by, read_schedule, turn_back, wall
from gateway.sending.schedules.test_worker import copies
from gateway.sending.spared import after_updates, unchanged
from support.locks import until_waiting
from support.ports import free_port
from support.world import World, fresh_address
from tidings.contracts.secrets import HIDDEN
from tidings.gateway.sending.schedules.store import MAX_SCHEDULES

SCOPES = ("notifications:read", "notifications:write")


def moments(schedule: dict[str, Any]) -> list[datetime]:
    return [datetime.fromisoformat(one) for one in schedule["next_at"]]


async def actions(admin: asyncpg.Connection, schedule_id: str) -> list[str]:
    """The actions in the audit log for a schedule."""
    rows = await admin.fetch("select action from audit_log where subject = $1 order by id", schedule_id)
    return [row["action"] for row in rows]


async def test_adding_a_schedule(gateway: httpx.AsyncClient, new_schedule: NewSchedule) -> None:
    """The response contains the next time, and equals what is read later."""
    body = new_schedule(name="Report", rrule="FREQ=DAILY", start_at_local=wall(days=2), time_zone="UTC")
    response = await gateway.post("/v1/schedules", json=body)
    schedule = response.json()
    assert (response.status_code, schedule["status"], schedule["name"]) == (201, "active", "Report")
    first = datetime.fromisoformat(body["start_at_local"]).replace(tzinfo=UTC)
    assert moments(schedule) == [first + timedelta(days=days) for days in range(5)]
    assert (await gateway.get(response.headers["Location"])).json() == schedule


async def test_omitted_fields_are_not_stored(add: Add, admin: asyncpg.Connection) -> None:
    """The schedule therefore follows the defaults."""
    schedule = await add()
    stored = await admin.fetchval(
        "select array(select jsonb_object_keys(notification)) from schedules where id = $1", schedule["id"]
    )
    assert {"channel", "template_id"} <= set(stored)
    assert not {"also", "fallback", "email", "locale"} & set(stored)


async def test_schedule_with_start_in_the_past(add: Add) -> None:
    """It continues from now on, and earlier occurrences count."""
    schedule = await add(rrule="FREQ=DAILY;COUNT=4", start_at_local=wall(days=-2, minutes=-1))
    assert len(schedule["next_at"]) == 1
    assert datetime.now(UTC) < moments(schedule)[0]


async def test_default_time_zone_of_a_schedule(add: Add, world: World) -> None:
    """Without a `time_zone`, a schedule uses the recipient's."""
    tokyo = {"user_id": await world.add_user(email=fresh_address(), time_zone="Asia/Tokyo")}
    start = wall(days=3)
    at = datetime.fromisoformat(start).replace(tzinfo=UTC)
    theirs = await add(start_at_local=start, notification=tokyo, time_zone=None)
    own = await add(start_at_local=start, notification=tokyo, time_zone="America/Bogota")
    assert moments(theirs)[0] == at - timedelta(hours=9)
    assert moments(own)[0] == at + timedelta(hours=5)


async def test_schedules_are_stored_in_standard_spelling(add: Add) -> None:
    """So every process can read them, including those of the previous release."""
    schedule = await add(
        rrule="RRULE:freq=weekly; byday=Monday,THU;", time_zone="europe/berlin", start_at_local=wall()[:16]
    )
    assert (schedule["rrule"], schedule["time_zone"]) == ("FREQ=WEEKLY;BYDAY=MO,TH", "Europe/Berlin")


@pytest.mark.parametrize(
    ("changed", "code", "field"),
    [
        ({"rrule": "FREQ=SECONDLY"}, "invalid_rule", "$.rrule"),
        ({"rrule": "FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30"}, "no_occurrence", "$.rrule"),
        ({"rrule": "FREQ=DAILY;UNTIL=20260101"}, "no_occurrence", "$.rrule"),
        ({"start_at_local": "9999-12-31T23:59:59"}, "too_far_ahead", "$.start_at_local"),
        ({"start_at_local": "0001-01-01T00:00:00"}, "invalid_request", "$.start_at_local"),
        ({"start_at_local": "2027-01-01T00:00:00Z"}, "invalid_request", "$.start_at_local"),
        ({"time_zone": "Mars/Olympus"}, "invalid_request", "$.time_zone"),
        ({"time_zone": "Europe"}, "invalid_request", "$.time_zone"),
        ({"notification": {"user_id": "nobody"}}, "unknown_user", "$.notification.user_id"),
        ({"notification": {"variables": {}}}, "missing_variable", "$.notification.variables.name"),
        ({"notification": {"also": ["email"]}}, "repeated_channel", "$.notification.also[0]"),
        (
            {"notification": {"fallback": {"channel": "email"}}},
            "repeated_channel",
            "$.notification.fallback.channel",
        ),
        ({"notification": {"also": ["push"]}}, "missing_variable", "$.notification.variables.link"),
        ({"notification": {"request_id": "mine"}}, "invalid_request", "$.notification.request_id"),
        ({"notification": {"metadata": {"a": "\0"}}}, "invalid_request", "$.notification.metadata.a"),
        ({"name": "\0"}, "invalid_request", "$.name"),
        (
            {"notification": {"email": {"attachments": [{"filename": "a.txt", "content": "YQ=="}]}}},
            "invalid_request",
            "$.notification.email.attachments[0].content",
        ),
    ],
)
async def test_invalid_schedules(
    gateway: httpx.AsyncClient,
    new_schedule: NewSchedule,
    changed: dict[str, Any],
    code: str,
    field: str | None,
) -> None:
    """A schedule that can never be sent, or has no occurrence, is rejected with the field."""
    response = await gateway.post("/v1/schedules", json=new_schedule(**changed))
    assert (response.status_code, response.json()["code"]) == (422, code)
    assert [fault["field"] for fault in response.json().get("errors", [])] == ([field] if field else [])


async def test_listing_schedules(
    open_gateway: OpenGateway, new_schedule: NewSchedule, admin: asyncpg.Connection
) -> None:
    """A key lists its own schedules, newest first, page by page, with or without a filter."""
    async with open_gateway() as gateway:
        gateway.headers["Authorization"] = f"Bearer {await add_key(admin, *SCOPES)}"
        ids = [(await gateway.post("/v1/schedules", json=new_schedule())).json()["id"] for _ in range(3)]
        first = (await gateway.get("/v1/schedules", params={"limit": 2})).json()
        query = {"limit": 2, "cursor": first["next_cursor"]}
        second = (await gateway.get("/v1/schedules", params=query)).json()
        assert [one["id"] for one in first["schedules"] + second["schedules"]] == ids[::-1]
        assert second["next_cursor"] is None
        await gateway.post(f"/v1/schedules/{ids[0]}/pause")
        paused = (await gateway.get("/v1/schedules", params={"status": "paused"})).json()
        assert [one["id"] for one in paused["schedules"]] == ids[:1]
        for template_id, expected in (
            (new_schedule()["notification"]["template_id"], ids[::-1]),
            ("other", []),
        ):
            found = await gateway.get("/v1/schedules", params={"template_id": template_id})
            assert [one["id"] for one in found.json()["schedules"]] == expected


async def test_schedules_belong_to_the_api_key(
    gateway: httpx.AsyncClient, add: Add, admin: asyncpg.Connection
) -> None:
    """Neither a test key nor a key that cannot read notifications reaches the schedules of another key."""
    path = f"/v1/schedules/{(await add())['id']}"
    sender = {"Authorization": f"Bearer {await add_key(admin, 'notifications:write')}"}
    tester = {"Authorization": f"Bearer {TEST_API_KEY}"}
    for headers in (sender, tester):
        for method, end in (("POST", "/pause"), ("POST", "/resume"), ("DELETE", "")):
            response = await gateway.request(method, path + end, headers=headers)
            assert (response.status_code, response.json()["code"]) == (404, "unknown_schedule")
    assert (await gateway.get(path, headers=sender)).status_code == 403
    assert (await gateway.get(path, headers=tester)).status_code == 404
    listed = await gateway.get("/v1/schedules", params={"all_keys": True}, headers=tester)
    assert listed.json()["schedules"] == []
    assert (await gateway.get(path)).json()["status"] == "active"


async def test_key_that_can_cancel_notifications_can_end_schedules(gateway, add, admin):
    """It finds another key's schedule by its user and ends it, but lists it only if it asks for all keys."""
    added = await add()
    headers = {"Authorization": f"Bearer {await add_key(admin, *SCOPES)}"}

    async def find(**params):
        response = await gateway.get("/v1/schedules", params=params, headers=headers)
        return [one["id"] for one in response.raise_for_status().json()["schedules"]]

    user_id = added["notification"]["user_id"]
    assert await find() == await find(user_id=user_id) == await find(user_id="nobody", all_keys=True) == []
    assert added["id"] in await find(user_id=user_id, all_keys=True)
    path = f"/v1/schedules/{added['id']}"
    paused = (await gateway.post(f"{path}/pause", headers=headers)).json()
    assert (paused["status"], set(paused["notification"]["variables"].values())) == ("paused", {HIDDEN})
    (await gateway.delete(path, headers=headers)).raise_for_status()
    assert (await gateway.get(path)).json()["status"] == "ended"


async def test_pausing_and_resuming(gateway: httpx.AsyncClient, add: Add, admin: asyncpg.Connection) -> None:
    """A paused schedule has no next time. Resumed, it continues as planned. Both are audited."""
    added = await add()
    path = f"/v1/schedules/{added['id']}"
    for _ in range(2):
        paused = (await gateway.post(f"{path}/pause")).json()
        assert (paused["status"], paused["next_at"]) == ("paused", [])
        assert paused["paused_because"]
    for _ in range(2):
        resumed = (await gateway.post(f"{path}/resume")).json()
        assert (resumed["status"], resumed["paused_because"]) == ("active", None)
        assert resumed["next_at"] == added["next_at"]
    assert await actions(admin, added["id"]) == ["schedule.created", "schedule.paused", "schedule.resumed"]


async def test_pausing_does_not_show_variables(gateway: httpx.AsyncClient, add: Add) -> None:
    """The response only contains variables with the scope `notifications:read`."""
    added = await add()
    assert added["notification"]["variables"]
    asked = await gateway.post("/v1/tokens", json={"scopes": ["notifications:write"]})
    sender = {"Authorization": f"Bearer {asked.json()['access_token']}"}
    paused = (await gateway.post(f"/v1/schedules/{added['id']}/pause", headers=sender)).json()
    assert (paused["status"], paused["notification"]["variables"]) == ("paused", {})


async def test_ending_a_schedule(gateway: httpx.AsyncClient, add: Add, admin: asyncpg.Connection) -> None:
    """An ended schedule can still be read, but neither resumed nor ended again."""
    schedule_id = (await add())["id"]
    path = f"/v1/schedules/{schedule_id}"
    for _ in range(2):
        assert (await gateway.delete(path)).status_code == 204
    for change in ("pause", "resume"):
        response = await gateway.post(f"{path}/{change}")
        assert (response.status_code, response.json()["code"]) == (409, "schedule_ended")
    ended = (await gateway.get(path)).json()
    assert (ended["status"], ended["next_at"]) == ("ended", [])
    assert await actions(admin, schedule_id) == ["schedule.created", "schedule.ended"]


async def test_resuming_after_the_last_occurrence(
    gateway: httpx.AsyncClient, add: Add, admin: asyncpg.Connection
) -> None:
    """A paused schedule whose rule has ended meanwhile cannot be resumed."""
    schedule_id = (await add())["id"]
    await gateway.post(f"/v1/schedules/{schedule_id}/pause")
    await admin.execute("update schedules set rrule = 'FREQ=HOURLY;COUNT=1' where id = $1", schedule_id)
    response = await gateway.post(f"/v1/schedules/{schedule_id}/resume")
    assert (response.status_code, response.json()["code"]) == (422, "no_occurrence")


async def test_unknown_time_zone_of_recipient(open_gateway: OpenGateway, new_schedule: NewSchedule) -> None:
    """If the recipient's time zone cannot be looked up, only schedules with a `time_zone` are accepted."""
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as gateway:
        refused = await gateway.post("/v1/schedules", json=new_schedule(time_zone=None))
        assert (refused.status_code, refused.json()["code"]) == (503, "users_unavailable")
        taken = await gateway.post("/v1/schedules", json=new_schedule(time_zone="Europe/Lisbon"))
        assert taken.status_code == 201
        assert all(one < other for one, other in pairwise(moments(taken.json())))


async def test_secrets_of_a_schedule_are_hidden(
    gateway: httpx.AsyncClient, world: World, new_schedule: NewSchedule, admin: asyncpg.Connection
) -> None:
    """Responses contain dots for values that the template marks as secret. The value is stored."""
    schema = {"properties": {"pin": {"type": "integer", "writeOnly": True}}}
    content = {"en": {"email": {"subject": "Gate", "text": "{{ name }}, the gate opens with {{ pin }}"}}}
    await world.templates.add(
        "/templates", {"id": "gate", "category": "general", "content": content, "schema": schema}
    )
    body = new_schedule()
    body["notification"] |= {"template_id": "gate", "variables": {"name": "Ada", "pin": 4711}}
    added = await gateway.post("/v1/schedules", json=body)
    path = added.headers["Location"]
    responses = [added, await gateway.get(path), await gateway.post(f"{path}/pause")]
    listed = (await gateway.get("/v1/schedules", params={"template_id": "gate"})).json()["schedules"]
    shown = [
        one["notification"]["variables"] for one in (*(response.json() for response in responses), *listed)
    ]
    assert shown == [{"name": "Ada", "pin": "••••••"}] * 4
    kept = await admin.fetchval("select notification from schedules where id = $1", added.json()["id"])
    assert "4711" in str(kept)


async def test_life_of_a_schedule_spares_the_others(gateway, add, admin, world):
    """No step up to the erasure of its user touches an active, a paused or an ended schedule."""
    user_id = await world.add_user(email=fresh_address())
    _, paused, ended = others = [(await add(start_at_local=wall(days=2)))["id"] for _ in range(3)]
    await gateway.post(f"/v1/schedules/{paused}/pause")
    await gateway.delete(f"/v1/schedules/{ended}")
    assert [(await read_schedule(gateway, one))["status"] for one in others] == ["active", "paused", "ended"]
    async with unchanged(admin, others, "schedules.id"):
        ours, last = [(await add(notification={"user_id": user_id}))["id"] for _ in range(2)]
        await turn_back(admin, ours, hours=1)
        await gateway.run("schedules")
        for method, end in (("POST", "/pause"), ("POST", "/resume"), ("DELETE", "")):
            (await gateway.request(method, f"/v1/schedules/{ours}{end}")).raise_for_status()
        (await world.users.http.delete(f"/users/{user_id}")).raise_for_status()
        await gateway.run("receive_erasures", "apply_erasures")
    assert await actions(admin, last) == ["schedule.created", "schedule.ended"]

    # An erasure is repeated for days, which must not postpone the deletion of its schedules.
    async with unchanged(admin, [ours, last], "schedules.id"):
        await admin.execute("update erasures set look_again_at = now() where user_id = $1", user_id)
        await gateway.run("apply_erasures")


async def test_move_only_concerns_schedules_that_follow_the_user(gateway, add, admin, world):
    """Paused schedules, those with a time zone and those of other users do not become due."""
    user_id = await world.add_user(email=fresh_address(), time_zone="UTC")
    later = {"start_at_local": wall(days=2)}
    following, paused, fixed = [
        (await add(**later, notification={"user_id": user_id}, time_zone=zone))["id"]
        for zone in (None, None, "UTC")
    ]
    await gateway.post(f"/v1/schedules/{paused}/pause")
    async with unchanged(admin, [paused, fixed, (await add(**later))["id"]], "schedules.id"):
        await world.users.http.patch(f"/users/{user_id}", json={"time_zone": "Asia/Tokyo"})
        await gateway.run("moves")
    assert await admin.fetchval("select due_at < next_at from schedules where id = $1", following)


async def test_pause_after_the_lease(gateway, add, admin):
    """A schedule that is paused while a gateway prepares its occurrence sends nothing."""
    schedule_id = (await add())["id"]
    await turn_back(admin, schedule_id, hours=1)
    async with after_updates(admin, "schedules", "update schedules set status = 'paused' where id = new.id"):
        await gateway.run("schedules")
    await gateway.delete(f"/v1/schedules/{schedule_id}")
    assert await made_by(gateway, schedule_id) == []


async def test_end_while_a_schedule_is_resumed(gateway, add, admin):
    """A schedule that ends after the request has read it stays ended."""
    schedule_id = (await add())["id"]
    path = f"/v1/schedules/{schedule_id}"
    await gateway.post(f"{path}/pause")
    async with admin.transaction():
        await admin.execute("update schedules set status = 'ended' where id = $1", schedule_id)
        resuming = asyncio.create_task(gateway.post(f"{path}/resume"))
        await until_waiting(admin, "set status = 'active'")
    await resuming
    assert (await gateway.get(path)).json()["status"] == "ended"


@pytest.mark.expensive
async def test_limit_of_schedules(gateway, new_schedule, add, admin):
    """Only the key's own schedules count, and only until they have ended."""
    key = {"Authorization": f"Bearer {await add_key(admin, *SCOPES)}"}

    async def post():
        return await gateway.post(
            "/v1/schedules", json=new_schedule(start_at_local=wall(days=2)), headers=key
        )

    first = (await post()).json()["id"]
    ids = await copies(admin, first, MAX_SCHEDULES - 1)
    assert (await post()).json().get("code") == "too_many_schedules"
    await add()
    await gateway.delete(f"/v1/schedules/{first}")
    assert (await post()).status_code == 201
    await admin.execute("delete from schedules where id = any($1)", ids)
