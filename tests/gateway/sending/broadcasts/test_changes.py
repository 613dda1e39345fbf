"""Audiences, categories and senders change after a broadcast was accepted."""

from datetime import UTC, datetime, timedelta
from uuid import UUID

import asyncpg
import pytest

from gateway.conftest import OpenGateway
from gateway.sending.broadcasts.conftest import NEWS, Audience, Caster, people
from support.ports import free_port
from support.world import World
from tidings.contracts.codes import Reason, Status

pytestmark = pytest.mark.expensive

TOMORROW = (datetime.now(UTC) + timedelta(days=1)).isoformat()
START = "update broadcasts set listing_at = now() where id = $1"


async def add_sender(world: World, sender_id: str) -> None:
    sender = {"name": "Shop", "address": f"{sender_id}@example.com"}
    response = await world.users.http.put(f"/senders/{sender_id}", json=sender)
    assert response.is_success, response.text


async def test_filter_changes_after_the_start(caster: Caster, audience: Audience, world: World):
    """Users who were imported just before the start do not get it if the filter is changed to match them."""
    others = f"{audience.id}-others"
    await audience.join(*people(2, attributes={"group": others}), *people(1))
    broadcast_id = await caster.send(audience)
    made = await caster.created(broadcast_id, 1)
    await caster.wait_for(broadcast_id, complete=True)
    changed = {"name": "Others", "filter": {"field": "attributes.group", "is": others}}
    assert (await world.users.http.put(f"/audiences/{audience.id}", json=changed)).is_success
    await caster.report(made)
    await caster.wait_for(broadcast_id, "finished", people=1, sent=1)


@pytest.mark.parametrize("in_template", [False, True])
async def test_deleted_category_pauses(
    *, caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection, in_template: bool
):
    """A broadcast sends nothing while its category does not exist, and says why."""
    await audience.join(*people(1))
    path, notification = f"/categories/{audience.id}", {"category": audience.id}
    assert (await world.users.http.put(path, json={"name": "News"})).is_success
    if in_template:
        await world.templates.add("/templates", {"id": audience.id, **notification, "content": {"en": NEWS}})
        notification = {"content": None, "template_id": audience.id}
    broadcast_id = await caster.send(audience, notification=notification, send_at=TOMORROW)
    assert (await world.users.http.delete(path)).is_success
    await admin.execute(START, UUID(broadcast_id))
    found = await caster.wait_for(broadcast_id, "paused", waiting=1)
    assert found["status_because"].startswith(f"There is no category {audience.id}.")
    assert await caster.notifications(broadcast_id) == []
    assert (await world.users.http.put(path, json={"name": "News"})).is_success
    await caster.change(broadcast_id, "resume")
    await caster.report(await caster.created(broadcast_id, 1))
    await caster.wait_for(broadcast_id, "finished", sent=1)


async def test_deleted_sender_pauses(caster: Caster, audience: Audience, world: World):
    """If the sender is gone, a running broadcast is paused and takes back its waiting notifications."""
    await audience.join(*people(1))
    await add_sender(world, audience.id)
    broadcast_id = await caster.send(audience, notification={"email": {"sender": audience.id}})
    await caster.created(broadcast_id, 1)
    assert (await world.users.http.delete(f"/senders/{audience.id}")).is_success
    found = await caster.wait_for(broadcast_id, "paused")
    assert found["status_because"].startswith(f"There is no sender {audience.id}.")
    await caster.created(broadcast_id, 0)


async def test_audience_and_sender_of_a_scheduled_broadcast_stay(
    caster: Caster, audience: Audience, world: World
):
    """An audience and a sender cannot be deleted while a broadcast needs them. The error names it."""
    await add_sender(world, audience.id)
    broadcast_id = await caster.send(
        audience, notification={"email": {"sender": audience.id}}, send_at=TOMORROW
    )
    for kind in ("audience", "sender"):
        response = await caster.http.delete(f"/v1/{kind}s/{audience.id}")
        assert (response.status_code, response.json()["code"]) == (409, f"{kind}_in_use")
        assert broadcast_id in response.json()["detail"]
    assert (await caster.http.delete(f"/v1/broadcasts/{broadcast_id}")).is_success
    for kind in ("audience", "sender"):
        assert (await caster.http.delete(f"/v1/{kind}s/{audience.id}")).is_success


@pytest.mark.parametrize("in_template", [False, True])
@pytest.mark.parametrize("work", ["broadcasts", "schedules", "notifications"])
async def test_what_scheduled_work_needs_stays(
    *, caster: Caster, audience: Audience, world: World, work: str, in_template: bool
):
    """Its category and sender stay until the work has ended, and so does the template of a schedule."""
    name, spared = audience.id, f"{audience.id}-spared"
    for one in (name, spared):
        await add_sender(world, one)
        assert (await world.users.http.put(f"/categories/{one}", json={"name": "News"})).is_success
        await world.templates.add("/templates", {"id": one, "category": one, "content": {"en": NEWS}})
    content = {"template_id": name} if in_template else {"content": NEWS, "category": name}
    notification = {"channel": "email", "email": {"sender": name}, **content}
    to_user = {**notification, "user_id": await world.add_user(email=f"{name}@example.com")}
    daily = {"rrule": "FREQ=DAILY", "start_at_local": TOMORROW[:19], "time_zone": "UTC"}
    bodies = {
        "broadcasts": {"name": "Issue 1", "audience": name, "notification": notification},
        "notifications": to_user,
    }
    later = {"request_id": name, "send_at": TOMORROW}
    body = bodies[work] | later if work in bodies else {**daily, "notification": to_user}
    work_id = (await caster.http.post(f"/v1/{work}", json=body)).raise_for_status().json()["id"]
    paths = {"category": "/v1/categories", "sender": "/v1/senders", "template": "/v1/templates"}
    for kind, path in paths.items():
        assert (await caster.http.delete(f"{path}/{spared}")).status_code == 204
        response = await caster.http.delete(f"{path}/{name}")
        if kind == "template" and not (in_template and work == "schedules"):
            assert response.status_code == 204
        else:
            assert (response.status_code, response.json()["code"]) == (409, f"{kind}_in_use")
            assert ("“Issue 1”" if work == "broadcasts" else work_id) in response.json()["detail"]
    method, suffix = ("POST", "/cancel") if work == "notifications" else ("DELETE", "")
    assert (await caster.http.request(method, f"/v1/{work}/{work_id}{suffix}")).is_success
    for path in paths.values():
        assert (await caster.http.delete(f"{path}/{name}")).status_code == 204


async def test_refusal_hides_the_name_of_an_unreadable_broadcast(caster: Caster, audience: Audience):
    """A key that can delete audiences, but cannot read the broadcast, only learns its id."""
    broadcast_id = await caster.send(audience, name="Merger", send_at=TOMORROW)
    key = await caster.http.post("/v1/api-keys", json={"name": audience.id, "scopes": ["users:write"]})
    other = {"Authorization": f"Bearer {key.json()['key']}"}
    response = await caster.http.delete(f"/v1/audiences/{audience.id}", headers=other)
    assert f"is needed by the broadcast {broadcast_id}. " in response.json()["detail"]


async def test_template_stays_while_digests_are_unknown(open_gateway: OpenGateway, world: World):
    """Without the user service, the gateway cannot know whether a digest needs a template."""
    await world.add_template("weekly-digest-of-tips", NEWS)
    async with open_gateway(users_url=f"http://127.0.0.1:{free_port()}") as gateway:
        response = await gateway.delete("/v1/templates/weekly-digest-of-tips")
    assert (response.status_code, response.json()["code"]) == (503, "users_unavailable")


async def test_limited_key_cannot_resume_another_brand(caster: Caster, audience: Audience, world: World):
    """A key that is limited to some senders resumes only broadcasts from these, even with the scope `*`."""
    own, other = f"{audience.id}-own", f"{audience.id}-other"
    for sender in (own, other):
        await add_sender(world, sender)
    key = await caster.http.post("/v1/api-keys", json={"name": own, "scopes": ["*"], "senders": [own]})
    limited = {"Authorization": f"Bearer {key.json()['key']}"}
    results = []
    for options in ({"sender": own}, {"sender": other}, None):
        broadcast_id = await caster.send(audience, notification={"email": options}, send_at=TOMORROW)
        await caster.change(broadcast_id, "pause")
        response = await caster.http.post(f"/v1/broadcasts/{broadcast_id}/resume", headers=limited)
        results.append((response.json().get("code"), (await caster.read(broadcast_id))["status"]))
    assert results == [(None, "scheduled"), *[("sender_not_allowed", "paused")] * 2]


async def test_no_end_while_a_budget_is_spent(caster: Caster, audience: Audience):
    """A broadcast whose notifications wait for a budget does not promise an end."""
    await audience.join(*people(3))
    broadcast_id = await caster.send(audience)
    sent, held, _ = await caster.created(broadcast_id, 3)
    await caster.report([sent])
    assert (await caster.wait_for(broadcast_id, sent=1, complete=True))["progress"]["ends_at"]
    await caster.report([held], Status.PARKED, Reason.BUDGET_SPENT)
    await caster.wait_for(broadcast_id, "running", on_hold=1, waiting=1, ends_at=None)


async def test_outage_is_named(open_gateway: OpenGateway, caster: Caster, audience: Audience):
    """While the service of its channel is down, a broadcast names that cause and promises no end."""
    await audience.join(*people(2))
    broadcast_id = await caster.send(audience)
    await caster.report((await caster.created(broadcast_id, 2))[:1])
    assert (await caster.wait_for(broadcast_id, sent=1, complete=True))["progress"]["ends_at"]
    async with open_gateway(email_url=f"http://127.0.0.1:{free_port()}") as gateway:
        found = (await gateway.get(f"/v1/broadcasts/{broadcast_id}")).json()
    assert found["waiting_because"] == "the email service is not responding"
    assert found["progress"]["ends_at"] is None
