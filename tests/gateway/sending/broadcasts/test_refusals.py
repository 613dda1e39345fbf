"""Invalid broadcasts are rejected before any recipient gets them."""

from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import UUID

import asyncpg
import httpx
import pytest

from gateway.sending.broadcasts.conftest import NEWS, Audience, Caster, add_newsletter, people
from support.world import World

pytestmark = pytest.mark.expensive

LATER = datetime.now(UTC) + timedelta(hours=1)


@pytest.mark.parametrize(
    ("changed", "code", "field"),
    [
        ({"audience": "nobody-knows"}, "unknown_audience", "$.audience"),
        ({"request_id": None}, "missing_request_id", "$.request_id"),
        ({"notification": {"priority": "critical"}}, "invalid_request", "$.notification.priority"),
        ({"notification": {"user_id": "x"}}, "invalid_request", "$.notification.user_id"),
        ({"notification": {"content": None}}, "invalid_request", "$.notification.template_id"),
        (
            {"notification": {"content": None, "template_id": "nothing"}},
            "unknown_template",
            "$.notification.template_id",
        ),
        (
            {"notification": {"content": None, "template_id": "welcome"}},
            "missing_variable",
            "$.notification.variables.name",
        ),
        (
            {"notification": {"variables": {"person": {}}}},
            "invalid_request",
            "$.notification.variables.person",
        ),
        (
            {"notification": {"email": {"attachments": [{"filename": "a.txt", "content": "YQ=="}]}}},
            "invalid_request",
            "$.notification.email.attachments[0].content",
        ),
        (
            {"notification": {"email": {"cc": ["boss@example.com"]}}},
            "invalid_request",
            "$.notification.email.cc",
        ),
        (
            {"notification": {"email": {"bcc": ["boss@example.com"]}}},
            "invalid_request",
            "$.notification.email.bcc",
        ),
        ({"notification": {"email": {"sender": "nobody"}}}, "unknown_sender", "$.notification.email.sender"),
        ({"send_at": "2027-01-01T00:00:00"}, "naive_time", "$.send_at"),
        ({"send_at": (LATER + timedelta(days=400)).isoformat()}, "too_far_ahead", "$.send_at"),
        ({"send_at_local": LATER.replace(tzinfo=None).isoformat()}, "invalid_request", "$.late"),
        ({"late": "now"}, "invalid_request", "$.late"),
        ({"per_second": 0}, "invalid_request", "$.per_second"),
    ],
)
async def test_invalid_broadcasts(
    caster: Caster, audience: Audience, changed: dict[str, Any], code: str, field: str
):
    """The error names the field, with its path in the request."""
    response = await caster.post(audience, **changed)
    assert response.status_code == httpx.codes.UNPROCESSABLE_ENTITY, response.text
    assert (response.json()["code"], response.json()["errors"][0]["field"]) == (code, field)


async def test_large_content(caster: Caster, audience: Audience):
    """Content that would be copied for each recipient has a limit."""
    large = {"email": {"subject": "News", "text": "x" * 40_000}}
    response = await caster.post(audience, notification={"content": large})
    assert (response.status_code, response.json()["code"]) == (413, "body_too_large")


async def test_required_category(caster: Caster, audience: Audience, world: World):
    """A category that recipients cannot turn off needs a confirmation."""
    category = {"name": "Account", "required": True}
    assert (await world.users.http.put("/categories/account", json=category)).is_success
    response = await caster.post(audience, notification={"category": "account"})
    assert (response.status_code, response.json()["code"]) == (422, "required_category")
    confirmed = await caster.post(audience, notification={"category": "account"}, confirm_required=True)
    assert confirmed.status_code == httpx.codes.ACCEPTED
    await caster.wait_for(confirmed.json()["id"], "finished", people=0)


async def test_unknown_category(caster: Caster, audience: Audience, world: World):
    """A broadcast, its dry run and its test reject an unknown category alike, until it is added."""
    await world.templates.add(
        "/templates", {"id": audience.id, "category": audience.id, "content": {"en": NEWS}}
    )
    for field, content in (
        ("category", {"content": NEWS, "category": audience.id}),
        ("template_id", {"content": None, "template_id": audience.id}),
    ):
        test = {"to": f"{audience.id}@example.com", "notification": {"channel": "email", **content}}
        for response in (
            await caster.post(audience, notification=content),
            await caster.post(audience, notification=content, dry_run=True),
            await caster.http.post("/v1/broadcasts/test", json=test),
        ):
            assert (response.status_code, response.json()["code"]) == (422, "unknown_category")
            assert response.json()["errors"][0]["field"] == f"$.notification.{field}"
    assert (await world.users.http.put(f"/categories/{audience.id}", json={"name": "News"})).is_success
    await caster.send(audience, notification={"category": audience.id})


@pytest.mark.parametrize(
    "schema",
    [
        {"properties": {"person": {"properties": {"pin": {"writeOnly": True}}}}},
        {"properties": {"person": {"writeOnly": True}}},
        {
            "properties": {"person": {"$ref": "#/$defs/person"}},
            "$defs": {"person": {"properties": {"pin": {"writeOnly": True}}}},
        },
    ],
)
async def test_secret_attributes(caster: Caster, audience: Audience, world: World, schema: dict[str, Any]):
    """A template that marks an attribute of the recipient as secret is rejected, also in a test."""
    content = {"en": {"email": {"subject": "Your PIN", "text": "{{ person.pin | default(0) }}"}}}
    await world.templates.add(
        "/templates", {"id": audience.id, "category": "marketing", "content": content, "schema": schema}
    )
    test = {
        "to": f"{audience.id}@example.com",
        "notification": {"channel": "email", "template_id": audience.id},
    }
    for response in (
        await caster.post(audience, notification={"content": None, "template_id": audience.id}),
        await caster.http.post("/v1/broadcasts/test", json=test),
    ):
        assert (response.status_code, response.json()["errors"][0]["field"]) == (
            422,
            "$.notification.template_id",
        )


async def test_stored_broadcast_with_secret_attributes(
    caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection
):
    """A broadcast with secret attributes that an earlier release accepted is paused before it sends any."""
    await audience.join(*people(1))
    content = {"en": {"email": {"subject": "Your PIN", "text": "{{ person.pin | default(0) }}"}}}
    schema = {"properties": {"person": {"properties": {"pin": {"writeOnly": True}}}}}
    await world.templates.add("/templates", {"id": audience.id, "category": "marketing", "content": content})
    await world.templates.add(
        "/templates",
        {"id": f"{audience.id}-pin", "category": "marketing", "content": content, "schema": schema},
    )
    notification = {"content": None, "template_id": audience.id}
    broadcast_id = await caster.send(audience, notification=notification, send_at=LATER.isoformat())
    start_with_secret = """
        update broadcasts
        set listing_at = now(), message = jsonb_set(message, '{template_id}', to_jsonb($2::text))
        where id = $1
        """
    await admin.execute(start_with_secret, UUID(broadcast_id), f"{audience.id}-pin")
    assert "as secret" in (await caster.wait_for(broadcast_id, "paused"))["status_because"]
    assert await caster.notifications(broadcast_id) == []


async def test_dry_run(caster: Caster, audience: Audience, world: World):
    """A dry run counts who would get the broadcast and why the others would not, and sends nothing."""
    _, opted_out, *_ = await audience.join(*people(3), {})
    off = {"categories": {"marketing": {"email": False}}}
    assert (await world.users.http.put(f"/users/{opted_out}/preferences", json=off)).is_success
    response = await caster.post(audience, request_id=None, dry_run=True)
    assert response.status_code == httpx.codes.OK, response.text
    plan = response.json()
    assert (plan["recipients"], plan["skipped"], plan["exact"]) == (
        2,
        {"no_address": 1, "opted_out": 1},
        True,
    )


async def test_test_to_yourself(caster: Caster, audience: Audience, world: World):
    """The same notification can be sent to one recipient first, with their own details."""
    newsletter = f"test-{audience.id}"
    await add_newsletter(world, newsletter, {"email": {"subject": "News", "text": "Hello {{ person.name }}"}})
    (user_id,) = await audience.join(*people(1, name="Ada"))
    body = {"notification": {"channel": "email", "template_id": newsletter}, "user_id": user_id}
    response = await caster.http.post("/v1/broadcasts/test", json=body)
    assert response.status_code == httpx.codes.ACCEPTED, response.text
    found = (await caster.http.get(f"/v1/notifications/{response.json()['id']}")).json()
    assert (found["user_id"], found["priority"], found["broadcast_id"]) == (user_id, "normal", None)
    to = {"notification": {"channel": "email", "content": NEWS}, "to": "somebody-new@example.com"}
    assert (await caster.http.post("/v1/broadcasts/test", json=to)).status_code == httpx.codes.ACCEPTED
    nobody = {
        "notification": {"channel": "email", "template_id": "nothing"},
        "to": f"{audience.id}@example.com",
    }
    refused = await caster.http.post("/v1/broadcasts/test", json=nobody)
    assert refused.json()["errors"][0]["field"] == "$.notification.template_id"
    stored = await world.users.http.get("/users", params={"email": nobody["to"]})
    assert stored.json()["users"] == []


async def test_other_api_keys_see_nothing(caster: Caster, audience: Audience):
    """Only the API key that sent a broadcast, and those with the scope `*`, can read or change it."""
    broadcast_id = await caster.send(audience)
    new = {"name": "other", "scopes": ["notifications:read", "notifications:write"]}
    key = (await caster.http.post("/v1/api-keys", json=new)).json()["key"]
    other = {"Authorization": f"Bearer {key}"}
    path = f"/v1/broadcasts/{broadcast_id}"
    responses = [
        await caster.http.request(method, path + rest, headers=other)
        for method, rest in (("GET", ""), ("GET", "/recipients"), ("POST", "/pause"), ("DELETE", ""))
    ]
    assert {(response.status_code, response.json()["code"]) for response in responses} == {
        (404, "unknown_broadcast")
    }
    assert (await caster.http.get("/v1/broadcasts", headers=other)).json()["broadcasts"] == []
    listed = (await caster.http.get("/v1/broadcasts", params={"limit": 1})).json()
    assert [one["id"] for one in listed["broadcasts"]] == [broadcast_id]
