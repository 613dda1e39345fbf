"""A schedule that would send twice, at the wrong time or in the wrong category is refused."""

import asyncio
from datetime import datetime, timedelta
from uuid import uuid4

import pytest

from gateway.keys import add_key
from gateway.sending.schedules.conftest import EVERY_MINUTE, turn_back, wall
from support.locks import until_waiting
from support.world import fresh_address

CONTENT = {"template_id": None, "variables": {}, "content": {"email": {"subject": "Hours", "text": "Enter"}}}


@pytest.fixture
def daily(new_schedule):
    """The body of a schedule that is not due during the test."""
    return new_schedule(rrule="FREQ=DAILY", start_at_local=wall(hours=-12))


@pytest.mark.parametrize(
    ("changed", "code", "field"),
    [
        ({"notification": CONTENT}, "missing_category", "$.notification.category"),
        (
            {"notification": CONTENT | {"category": "marketting"}},
            "unknown_category",
            "$.notification.category",
        ),
        ({"notification": {"user_id": None}}, "missing_recipient", "$.notification.to"),
        ({"notification": {"user_id": None, "topic": "post:1"}}, "missing_recipient", "$.notification.to"),
        ({"time_zone": None, "rrule": "FREQ=DAILY"}, "missing_time_zone", "$.time_zone"),
        ({"time_zone": None, "rrule": "FREQ=HOURLY;INTERVAL=6"}, "missing_time_zone", "$.time_zone"),
    ],
)
async def test_schedule_lacks_a_value(gateway, new_schedule, changed, code, field):
    """The error names the field, and no default takes its place."""
    problem = (await gateway.post("/v1/schedules", json=new_schedule(**changed))).json()
    assert (problem["status"], problem["code"], problem["errors"][0]["field"]) == (422, code, field)


async def test_schedule_to_followers(gateway, new_schedule):
    """The error says why a schedule lacks a field that a notification has."""
    body = new_schedule(notification={"user_id": None, "to": {"followers": True}, "topic": "post:1"})
    problem = (await gateway.post("/v1/schedules", json=body)).json()
    assert (problem["status"], "cannot send to followers" in problem["detail"]) == (422, True)


async def test_time_without_offset(gateway, new_schedule, world):
    """A time that the template would show in another zone needs its offset."""
    email = {"subject": "Table", "text": '{{ at|time("HH:mm", "Europe/Berlin") }}'}
    template_id = await world.add_template(uuid4().hex, {"email": email})
    body = new_schedule(notification={"template_id": template_id, "variables": {"at": "2027-01-31T19:00:00"}})
    problem = (await gateway.post("/v1/schedules", json=body)).json()
    assert (problem["code"], problem["errors"][0]["field"]) == (
        "time_without_offset",
        "$.notification.variables.at",
    )


async def test_same_schedule_again(gateway, daily):
    """The response names the schedule that exists, also if it is paused, until it has ended."""
    first = await gateway.post("/v1/schedules", json=daily)
    path = first.headers["Location"]
    for status in ("active", "paused"):
        again = await gateway.post("/v1/schedules", json=daily | {"start_at_local": later(daily, days=1)})
        assert (again.status_code, again.json()["code"]) == (409, "duplicate_schedule")
        assert again.headers["Location"] == path
        assert f"{status} schedule {first.json()['id']}" in again.json()["detail"]
        await gateway.post(f"{path}/pause")
    await gateway.delete(path)
    assert (await gateway.post("/v1/schedules", json=daily)).status_code == 201


async def test_same_schedule_while_it_is_due(gateway, new_schedule, admin):
    """An occurrence that no gateway has sent yet does not hide the schedule."""
    body = new_schedule(rrule=EVERY_MINUTE)
    first = (await gateway.post("/v1/schedules", json=body)).json()
    await turn_back(admin, first["id"], minutes=2)
    assert (await gateway.post("/v1/schedules", json=body)).status_code == 409


async def test_similar_schedules(gateway, trying, daily, admin, world):
    """Another name, rule, time, text, recipient, API key or mode makes it another schedule."""
    other_user = await world.add_user(email=fresh_address())
    changes = [
        {},
        {"name": "Second"},
        {"rrule": "FREQ=DAILY;COUNT=5"},
        {"start_at_local": later(daily, hours=8)},
        {"time_zone": "Asia/Tokyo"},
        {"notification": daily["notification"] | {"variables": {"name": "Grace"}}},
        {"notification": daily["notification"] | {"user_id": other_user}},
    ]
    responses = [await trying.post("/v1/schedules", json=daily)]
    responses += [await gateway.post("/v1/schedules", json=daily | change) for change in changes]
    other_key = {
        "Authorization": f"Bearer {await add_key(admin, 'notifications:read', 'notifications:write')}"
    }
    responses.append(await gateway.post("/v1/schedules", json=daily, headers=other_key))
    assert [one.status_code for one in responses] == [201] * len(responses)


async def test_same_schedule_concurrently(gateway, second_gateway, daily, admin):
    """If the second request comes before the first has committed, only one is stored."""
    async with admin.transaction():
        await admin.execute("lock table schedules in share mode")
        first = asyncio.create_task(gateway.post("/v1/schedules", json=daily))
        await until_waiting(admin, "insert into schedules")
        second = asyncio.create_task(second_gateway.post("/v1/schedules", json=daily))
        await until_waiting(admin, "'.schedules'")
    assert [(await one).status_code for one in (first, second)] == [201, 409]


async def test_retry_with_an_idempotency_key(gateway, daily):
    """A retry gets the first response, and another key gets the refusal."""
    key = uuid4().hex
    first, retry, other = [
        await gateway.post("/v1/schedules", json=daily, headers={"Idempotency-Key": one})
        for one in (key, key, uuid4().hex)
    ]
    assert (retry.status_code, retry.json()) == (201, first.json())
    assert other.status_code == 409


def later(body, **ahead):
    """The start of a schedule, moved ahead."""
    return (datetime.fromisoformat(body["start_at_local"]) + timedelta(**ahead)).isoformat()
