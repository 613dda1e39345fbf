"""Stored templates, schedules and API keys that the gateway would refuse if they were new."""

from datetime import timedelta
from uuid import uuid4

import pytest

from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

EMAIL = {"email": {"subject": "News", "text": "Hello"}}


async def findings_about(subject, open_gateway, **settings):
    """Asks a new gateway, because each one keeps its diagnosis for a while."""
    async with open_gateway(**settings) as fresh:
        findings = (await fresh.get("/v1/diagnosis")).raise_for_status().json()["findings"]
    return [one for one in findings if one["subject"] == subject]


async def test_templates_without_their_category(gateway, open_gateway, world):
    """Sends are refused, so this is an error until the category is added. Archived templates do not count."""
    name = f"orders-{uuid4().hex}"
    templates = world.templates.http
    template = {"category": name, "content": {"en": EMAIL}}
    for suffix in ("live", "archived"):
        (await templates.put(f"/templates/{name}-{suffix}", json=template)).raise_for_status()
    (await templates.delete(f"/templates/{name}-archived")).raise_for_status()
    await world.add_template(f"{name}-edited", EMAIL)
    (await templates.put(f"/templates/{name}-edited/draft", json=template)).raise_for_status()
    await world.templates.add("/templates?draft=true", {"id": f"{name}-new", **template})
    request = {"request_id": name, "to": f"{name}@example.com", "template_id": f"{name}-live"}
    assert (await gateway.post("/v1/notifications", json=request)).json()["code"] == "unknown_category"

    [found] = await findings_about(f"category {name}", open_gateway)
    assert found["severity"] == "error"
    assert found["detail"].endswith(
        f"refused: {name}-live. It is named by the draft of {name}-edited, the draft of {name}-new"
    )
    assert f"PUT /v1/categories/{name}" in found["remedy"]

    (await gateway.put(f"/v1/categories/{name}", json={"name": "Orders"})).raise_for_status()
    assert await findings_about(f"category {name}", open_gateway) == []
    (await gateway.delete(f"/v1/categories/{name}")).raise_for_status()


async def test_schedule_without_its_category(gateway, open_gateway, world):
    """It still goes out, so this is a warning. An ended schedule does not count."""
    name = f"reports-{uuid4().hex}"
    (await gateway.put(f"/v1/categories/{name}", json={"name": "Reports"})).raise_for_status()

    async def add_schedule():
        schedule = {
            "rrule": "FREQ=DAILY",
            "start_at_local": f"{now() + timedelta(days=2):%Y-%m-%d}T09:00:00",
            "time_zone": "UTC",
            "notification": {"to": f"{uuid4().hex}@example.com", "category": name, "content": EMAIL},
        }
        response = await gateway.post("/v1/schedules", json=schedule)
        return response.raise_for_status().json()["id"]

    active, ended = await add_schedule(), await add_schedule()
    (await gateway.delete(f"/v1/schedules/{ended}")).raise_for_status()
    (await world.users.http.delete(f"/categories/{name}")).raise_for_status()

    [found] = await findings_about(f"category {name}", open_gateway)
    assert found["severity"] == "warning"
    assert found["detail"].endswith(f"It is named by the schedule {active}")


async def test_test_key_with_a_scope_for_live_data(gateway, open_gateway):
    """In production, the key is named until it is revoked."""
    key = {"name": "Staging", "mode": "test", "scopes": ["notifications:write", "users:write"]}
    async with open_gateway(environment="development") as development:
        staging, live, revoked = [
            (await development.post("/v1/api-keys", json=key | {"mode": mode}))
            .raise_for_status()
            .json()["id"]
            for mode in ("test", "live", "test")
        ]
    (await gateway.delete(f"/v1/api-keys/{revoked}")).raise_for_status()
    subject = f"API key {staging}"

    [found] = await findings_about(subject, open_gateway, environment="production")
    assert (found["severity"], "cannot use users:write in" in found["detail"]) == ("warning", True)
    assert await findings_about(subject, open_gateway, environment="development") == []
    for spared in (live, revoked):
        assert await findings_about(f"API key {spared}", open_gateway, environment="production") == []
