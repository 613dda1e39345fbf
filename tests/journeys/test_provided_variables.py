"""Templates with `person`, `actor`, `sender` and `mute_url`, from the request to the email."""

from datetime import UTC, datetime
from uuid import uuid4

import asyncpg
import pytest

from support.polling import eventually

pytestmark = pytest.mark.journey

SUBJECT = "{{ actor.name }} to {{ person.name }} ({{ person.plan }}) from {{ sender.name }}"


@pytest.fixture
def call(stack):
    async def request(path, body=None, method="POST"):
        response = await stack.http.request(method, f"{stack.gateway}/v1{path}", json=body)
        assert response.is_success, response.text
        return response.json() if response.content else None

    return request


@pytest.fixture
async def ada(call):
    return await call(
        "/users", {"name": "Ada", "email": f"{uuid4()}@example.com", "attributes": {"plan": "pro"}}
    )


@pytest.fixture
async def bo(call):
    return (await call("/users", {"name": "Bo"}))["id"]


@pytest.fixture
async def template_id(call):
    local = {"email": {"subject": SUBJECT, "text": "{{ mute_url }}"}, "push": {"title": SUBJECT}}
    body = {
        "id": f"provided-{uuid4()}",
        "category": "marketing",
        "content": {"en": local},
        "channels": ["push", "email"],
    }
    return (await call("/templates", body))["id"]


async def emails(stack, user, count):
    async def have_arrived():
        return len(await stack.inbox(to=user["email"])) == count

    await eventually(have_arrived)
    return await stack.inbox(to=user["email"])


async def test_provided_variables_in_every_way(stack, call, ada, bo, template_id):
    """Batches, schedules, broadcasts and test emails need no values for provided variables."""
    message, to = {"channel": "email", "template_id": template_id}, {"user_id": ada["id"]}
    await call(
        "/notifications/batch", {"notifications": [{"request_id": str(uuid4()), "actor": bo} | to | message]}
    )
    await call(f"/audiences/{template_id}", {"name": "Ada"}, "PUT")
    await call(f"/audiences/{template_id}/members", {"add": [ada["id"]]})
    await call("/broadcasts", {"request_id": str(uuid4()), "audience": template_id, "notification": message})
    await call(f"/templates/{template_id}/test", {"to": ada["email"]})
    rule = {
        "rrule": "FREQ=DAILY",
        "start_at_local": f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S}",
        "time_zone": "UTC",
    }
    schedule = await call("/schedules", rule | {"notification": to | message})
    database = await asyncpg.connect(stack.ready["database"])
    try:
        await database.execute(
            "update gateway.schedules set due_at = now(), next_at = next_at - interval '24 hours',"
            " next_local = next_local - interval '24 hours' where id = $1",
            schedule["id"],
        )
    finally:
        await database.close()

    assert sorted(one["subject"] for one in await emails(stack, ada, 4)) == [
        "Bo to Ada (Plan) from Tidings",
        "Bo to Ada (pro) from Tidings",
        *["Someone to Ada (pro) from Tidings"] * 2,
    ]


async def test_event_with_the_channels_of_its_template(stack, call, ada, bo, template_id):
    """Push is skipped, the email's link mutes the topic, and the content forgets an erased actor."""
    event = {"template_id": template_id, "user_id": ada["id"], "actor": bo, "topic": f"issue:{uuid4()}"}
    dry_run = await call("/notifications?dry_run=true", event | {"request_id": str(uuid4())})
    accepted = await call("/notifications", event | {"request_id": str(uuid4())})
    push, (email,) = await stack.wait_settled(accepted["id"]), await emails(stack, ada, 1)

    assert [(one["would"], one["reason"]) for one in dry_run["channels"]] == [
        ("not_send", "no_push_token"),
        ("send", None),
    ]
    assert (push["status"], push["reason"]) == ("suppressed", "no_push_token")

    link = (await stack.http.get(f"{stack.simulator}/api/inbox/{email['id']}")).json()["text"].strip()
    assert (await stack.http.post(link)).is_success
    muted = await call("/notifications", event | {"request_id": str(uuid4()), "channel": "email"})
    assert (await stack.wait_settled(muted["id"]))["reason"] == "topic_muted"

    await call(f"/users/{bo}", method="DELETE")
    content = await call(f"/notifications/{accepted['id']}/content", method="GET")
    assert content["push"]["title"] == "Someone to Ada (pro) from Tidings"
