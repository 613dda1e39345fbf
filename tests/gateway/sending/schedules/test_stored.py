"""Schedules that release 1.4 has stored keep sending, even those that would be refused as new ones."""

import json
from importlib.resources import files
from uuid import uuid4

import pytest

from gateway.sending.accept.crowds import add_crowd
from gateway.sending.schedules.conftest import made_by

CONTENT = {"email": {"subject": "Hours", "text": "Please enter them"}}
MIGRATION = files("tidings.gateway") / "migrations" / "0096_schedule_categories.sql"


@pytest.fixture
def upgraded(add, admin, user_id):
    """Stores a schedule without a time zone as 1.4 did, and migrates it. Returns its id."""

    async def store(**fields):
        schedule_id = (await add())["id"]
        notification = json.dumps({"channel": "email", "user_id": user_id} | fields)
        change = "update schedules set notification = $2, time_zone = null where id = $1"
        await admin.execute(change, schedule_id, notification)
        await admin.execute(MIGRATION.read_text())
        return schedule_id

    return store


@pytest.mark.parametrize(
    ("stored", "expected"),
    [
        ({"content": CONTENT}, ("general", None)),
        ({"content": CONTENT, "category": None, "confidential": None}, ("general", None)),
        ({"content": CONTENT, "category": "transactional"}, ("transactional", None)),
        ({"content": CONTENT, "category": "marketting"}, ("marketting", None)),
        ({"content": CONTENT, "category": "security"}, ("security", False)),
        ({"content": CONTENT, "category": "security", "confidential": True}, ("security", True)),
        ({"template_id": "welcome", "variables": {"name": "Ada"}}, (None, None)),
        ({"template_id": "welcome", "variables": {"name": "Ada"}, "content": None}, (None, None)),
    ],
)
async def test_stored_schedule_sends(upgraded, overdue, read, stored, expected):
    """It has the category and the protection that it had, and stays in UTC."""
    schedule_id = await upgraded(**stored)
    before = await read(schedule_id)
    await overdue(schedule_id, hours=1)
    after = await read(schedule_id)
    assert (after["made"], after["last_problem"], after["next_at"]) == (1, None, before["next_at"])
    assert (after["notification"]["category"], after["notification"]["confidential"]) == expected


async def test_stored_topic_reaches_only_the_recipient(gateway, upgraded, overdue, world):
    """A schedule with a `topic` is stored without `to`, and does not go to the followers."""
    crowd = await add_crowd(world, 2)
    schedule_id = await upgraded(content=CONTENT, topic=crowd.topic, user_id=crowd.ids[0])
    await overdue(schedule_id, hours=1)
    assert [one["user_id"] for one in await made_by(gateway, schedule_id)] == crowd.ids[:1]


async def test_stored_fallback_has_the_default(upgraded, read):
    """A fallback without `unless` is not sent once the first channel has reached the user."""
    schedule_id = await upgraded(content=CONTENT | {"push": {"title": "Hours"}}, fallback={"channel": "push"})
    assert (await read(schedule_id))["notification"]["fallback"]["unless"] == "reached"


async def test_stored_time_without_offset(gateway, upgraded, overdue, read, world):
    """The schedule is resumed and sends, although a time has no offset and no time zone is known."""
    email = {"subject": "Table", "text": '{{ at|time("HH:mm", "Europe/Berlin") }}'}
    template_id = await world.add_template(uuid4().hex, {"email": email})
    schedule_id = await upgraded(template_id=template_id, variables={"at": "2027-01-31T19:00:00"})
    for action in ("pause", "resume"):
        (await gateway.post(f"/v1/schedules/{schedule_id}/{action}")).raise_for_status()
    await overdue(schedule_id, hours=1)
    assert (await read(schedule_id))["made"] == 1


async def test_raw_tag_only_stops_a_new_schedule(gateway, upgraded, overdue, read):
    """The stored one sends, and its notification can be sent again."""
    content = {"email": {"subject": "Hours", "text": "{{ unsubscribe_url }}"}}
    schedule_id = await upgraded(content=content)
    await overdue(schedule_id, hours=1)
    (made,) = await made_by(gateway, schedule_id)
    (await gateway.post(f"/v1/notifications/{made['id']}/repeat", json={})).raise_for_status()

    stored = await read(schedule_id)
    new = {name: stored[name] for name in ("rrule", "start_at_local", "notification")}
    refusal = (await gateway.post("/v1/schedules", json=new | {"time_zone": "UTC"})).json()
    assert refusal["code"] == "unfilled_tag"
    assert refusal["errors"][0]["field"] == "$.notification.content.email.text"
