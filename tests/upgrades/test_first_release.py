"""Data of the first release still works."""

from functools import partial

import pytest

from support.polling import eventually
from support.servers import PATIENCE, SERVICE_SECRET, client_of, provision
from support.world import open_world
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings

API_KEY = "tdg_live_" + "o" * 32
SECOND_KEY = "tdg_live_LsXYyOD--DV4o8RmjTNKErznx8NKO4gj-4FFJCQAvUg"
ADA = "01a2875f-ebfb-7465-9ec9-94b1fd613549"
ERASED = "01a2875f-ec6e-7794-90cb-e0d64e4b0917"
HELLO = {"channel": "email", "user_id": ADA, "template_id": "hello", "variables": {"name": "Ada"}}
SENT = {
    **HELLO,
    "request_id": "sent",
    "email": {"attachments": [{"filename": "terms.txt", "content": "QmUga2luZC4="}]},
    "metadata": {"order": "17"},
}


@pytest.fixture(scope="module")
async def settings(postgres_admin_url, service_token, database):
    """The settings of a gateway with current user and template services."""
    async with open_world(postgres_admin_url, service_token, database=database) as world:
        yield GatewaySettings(
            port=0,
            service_secret=SERVICE_SECRET,
            database_url=await provision(database, "gateway"),
            broker_url=world.broker_url,
            cache_url=world.cache_url,
            users_url=world.users.url,
            templates_url=world.templates.url,
            database_seconds=PATIENCE,
            look_up_seconds=PATIENCE,
            retention_days=0,
        )


@pytest.fixture(scope="module")
async def gateway(settings):
    """A client of the current gateway, with an API key of the first release."""
    async with open_app(settings) as app, client_of(app, API_KEY) as client:
        yield client


async def read(gateway, path):
    answer = await gateway.get(path)
    assert answer.status_code == 200, answer.text
    return answer.json()


async def status_of(gateway, notification_id):
    return (await read(gateway, f"/v1/notifications/{notification_id}"))["status"]


async def test_notifications_of_the_first_release(gateway):
    """Each keeps its state, its timeline and its reasons."""
    listed = (await read(gateway, "/v1/notifications?limit=100"))["notifications"]
    assert {(one["request_id"], one["channel"]): one["status"] for one in listed} == {
        ("sent", "email"): "sent",
        ("suppressed", "email"): "suppressed",
        ("pushed", "push"): "sent",
        ("dead", "email"): "dead_lettered",
        ("later", "email"): "scheduled",
        ("later", "push"): "scheduled",
        ("cancelled", "email"): "cancelled",
        ("tested", "email"): "delivered",
    }
    dead = next(one["id"] for one in listed if one["request_id"] == "dead")
    timeline = (await read(gateway, f"/v1/notifications/{dead}"))["timeline"]
    assert [step["status"] for step in timeline] == [
        "accepted",
        "queued",
        *["retrying"] * 3,
        "dead_lettered",
    ]
    assert "contact" in {
        one["step"] for one in (await read(gateway, f"/v1/notifications/{dead}/explain"))["steps"]
    }


async def test_repeated_requests_of_the_first_release(gateway):
    """They return the same notification, and a used key is recognised."""
    again = await gateway.post("/v1/notifications", json=SENT)
    assert (again.status_code, again.headers["idempotent-replayed"]) == (202, "true")
    assert again.json()["id"] == "01a2875f-eed3-72a0-9ce8-1933a9b675a6"
    made = await gateway.post(
        "/v1/api-keys",
        json={"name": "billing", "role": "developer"},
        headers={"Idempotency-Key": "make-billing"},
    )
    assert made.json()["key"] == SECOND_KEY


async def test_credentials_of_the_first_release(gateway):
    """API keys keep their permissions, and the signing key still signs tokens."""
    token = (await gateway.post("/v1/tokens", json={"scopes": ["*"]})).json()["access_token"]
    for credential in (SECOND_KEY, token):
        headers = {"Authorization": f"Bearer {credential}"}
        assert (await gateway.get("/v1/notifications", headers=headers)).status_code == 200


async def test_users_of_the_first_release(gateway):
    """Devices, preferences, erasures and suppressions are the same, and the search finds words of names."""
    found = await gateway.post("/v1/users/search", json={"text": "Lovelace, Ada"})
    assert [one["id"] for one in found.json()["users"]] == [str(ADA)]
    user = await read(gateway, f"/v1/users/{ADA}")
    assert (user["external_id"], user["attributes"]) == ("ada", {"plan": "pro"})
    assert [one["provider"] for one in user["tokens"]] == ["fcm"]
    preferences = await read(gateway, f"/v1/users/{ADA}/preferences")
    assert preferences["categories"]["marketing"]["email"] is False
    assert preferences["quiet_hours"][0]["start"] == "22:00"
    assert (await read(gateway, f"/v1/users/{ERASED}"))["erased_at"] == "2026-12-18T04:19:00.370290Z"
    assert [one["email"] for one in (await read(gateway, "/v1/suppressions"))["suppressions"]] == [
        "ceo@example.com"
    ]


async def test_templates_of_the_first_release(gateway):
    """Versions render in the same way, and the draft can be published."""
    body = {"variables": {"name": "Ada"}, "version": 1}
    rendered = (await gateway.post("/v1/templates/hello/render", json=body)).json()
    assert rendered["email"]["html"] == "<p>Hello Ada. Yours, Tidings</p>"
    assert (await gateway.post("/v1/templates/hello/publish")).json()["version"] == 3


async def test_scheduled_and_failed_notifications(gateway):
    """Old notifications can be cancelled, dead letters replayed, and callbacks keep their history."""
    (schedule,) = (await read(gateway, "/v1/schedules"))["schedules"]
    assert (schedule["status"], schedule["next_at"]) == ("active", ["2099-11-01T09:00:00Z"])
    later = (await read(gateway, "/v1/notifications?request_id=later"))["notifications"][-1]["id"]
    assert (await gateway.post(f"/v1/notifications/{later}/cancel", json={})).status_code == 200
    (letter,) = (await read(gateway, "/v1/dead-letters"))["dead_letters"]
    replayed = (await gateway.post(f"/v1/dead-letters/{letter['id']}/replay", json={})).json()
    await eventually(partial(is_queued, gateway, replayed["notification_id"]))
    (endpoint,) = (await read(gateway, "/v1/callback-endpoints"))["endpoints"]
    delivered = await read(gateway, f"/v1/callback-endpoints/{endpoint['id']}/deliveries")
    assert [one["status"] for one in delivered["deliveries"]] == ["delivered"] * 3


async def is_queued(gateway, notification_id):
    return await status_of(gateway, notification_id) == "queued"


async def test_audit_log(gateway):
    """The audit log of the first release can still be read."""
    actions = {one["action"] for one in (await read(gateway, "/v1/audit-log?limit=100"))["entries"]}
    assert {"api_key.created", "schedule.created", "callback_endpoint.created"} <= actions
