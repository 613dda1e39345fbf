"""Scheduled and paused broadcasts are corrected for the recipients who have not got them."""

import asyncio
from collections import Counter
from uuid import UUID

import msgspec
import pytest

from gateway.conftest import TEST_API_KEY
from gateway.sending.broadcasts.conftest import NEWS, Audience, Caster, add_newsletter, people
from gateway.sending.broadcasts.test_changes import TOMORROW, add_sender
from support.polling import eventually
from support.world import World
from tidings.contracts.messages import DeliveryMessage

pytestmark = pytest.mark.expensive

FIXED = {"channel": "email", "content": {"email": {"subject": "News", "text": "There is news"}}}
MESSAGE = "select whole_message(message, shared_part, id, user_id)::text from notifications where id = $1"


async def test_corrected_broadcast(caster: Caster, audience: Audience, admin):
    """After a correction, each recipient has one notification, and shows the revision in it."""
    ids = await audience.join(*people(3))
    broadcast_id = await caster.send(audience)
    first, *_ = await caster.created(broadcast_id, 3)
    await caster.report([first])
    await caster.wait_for(broadcast_id, sent=1)
    assert (await caster.edit(broadcast_id, notification=FIXED)).json()["code"] == "broadcast_running"
    await caster.change(broadcast_id, "pause")
    await caster.created(broadcast_id, 1)
    for _ in range(2):
        found = (await caster.edit(broadcast_id, notification=FIXED, name="Fixed")).json()
        assert (found["revision"], found["name"], found["status"]) == (2, "Fixed", "paused")
    assert [one["notification"]["content"] for one in found["revisions"]] == [NEWS, FIXED["content"]]
    await caster.change(broadcast_id, "resume")
    await caster.send_all(broadcast_id)
    made = await caster.created(broadcast_id, 3)
    assert Counter(one["user_id"] for one in made) == Counter(ids)
    revisions = {one["id"]: one["revision"] for one in await caster.recipients(broadcast_id)}
    assert revisions == {one["id"]: 1 if one["id"] == first["id"] else 2 for one in made}
    for one in made:
        assert ("There is news" in await admin.fetchval(MESSAGE, UUID(one["id"]))) == (
            one["id"] != first["id"]
        )
    audit = await caster.http.get(
        "/v1/audit-log", params={"subject": broadcast_id, "action": "broadcast.edited"}
    )
    assert [one["detail"] for one in audit.json()["entries"]] == [
        {"edited_fields": ["name", "notification"], "revision": 2}
    ]


async def test_correction_replaces_what_the_pause_left(caster: Caster, audience: Audience, admin):
    """Waiting notifications get the correction, even if the pause was too short to cancel them."""
    await audience.join(*people(2))
    broadcast_id = await caster.send(audience)
    old = {one["id"] for one in await caster.created(broadcast_id, 2)}
    # As if the gateway had died after the pause.
    await admin.execute(
        "update broadcasts set status = 'paused', round = round + 1, due_at = null where id = $1",
        UUID(broadcast_id),
    )
    assert (await caster.edit(broadcast_id, notification=FIXED)).is_success
    await caster.change(broadcast_id, "resume")

    async def are_replaced() -> bool:
        return [one["revision"] for one in await caster.recipients(broadcast_id)] == [2, 2]

    await eventually(are_replaced)
    assert old.isdisjoint(one["id"] for one in await caster.created(broadcast_id, 2))


async def test_version_that_adds_the_person(caster: Caster, audience: Audience, world: World, admin):
    """The version only changes on request. If it adds `person`, recipients who are listed get their own."""
    await audience.join(*people(1, name="Grace"))
    template_id = await add_newsletter(world, audience.id, {"email": {"subject": "Hi", "text": "{{ day }}"}})
    notification = {"channel": "email", "template_id": template_id, "variables": {"day": "Monday"}}
    broadcast_id = await caster.send(audience, notification={**notification, "content": None})
    await caster.created(broadcast_id, 1)
    await caster.change(broadcast_id, "pause")
    await caster.created(broadcast_id, 0)
    content = {"en": {"email": {"subject": "Hi", "text": "{{ person.name }}: {{ day }}"}}}
    response = await world.templates.http.put(f"/templates/{template_id}", json={"content": content})
    assert response.is_success, response.text
    kept = await caster.edit(broadcast_id, notification={**notification, "variables": {"day": "Friday"}})
    assert kept.json()["template_version"] == 1
    unknown = (await caster.edit(broadcast_id, template_version=9)).json()
    assert (unknown["code"], unknown["errors"][0]["field"]) == ("unknown_version", "$.template_version")
    assert (
        await caster.edit(broadcast_id, notification={**notification, "variables": {}})
    ).status_code == 422
    newest = (await caster.edit(broadcast_id, template_version=None)).json()
    assert [one["template_version"] for one in newest["revisions"]] == [1, 1, 2]
    await caster.change(broadcast_id, "resume")
    (made,) = await caster.created(broadcast_id, 1)
    assert "Grace" in (sent := await admin.fetchval(MESSAGE, UUID(made["id"])))
    assert "Friday" in sent


async def test_rejected_changes(caster: Caster, audience: Audience):
    """A change must pass the checks of a new broadcast. Only a new notification is a revision."""
    broadcast_id = await caster.send(audience, send_at=TOMORROW, per_second=5, request_id=audience.id)
    for patch, code in (
        ({"notification": {**FIXED, "category": "no-such"}}, "unknown_category"),
        ({"notification": {**FIXED, "email": {"cc": ["a@example.com"]}}}, "invalid_request"),
        ({"notification": {"channel": "inbox", "content": {"inbox": {"title": "Hi"}}}}, "invalid_request"),
        ({"template_version": 2}, "invalid_request"),
        ({"warm_up": {"limit": 10, "per": "day", "max_limit": 5}}, "invalid_request"),
        ({"name": "Stale", "revision": 2}, "broadcast_changed"),
    ):
        assert (await caster.edit(broadcast_id, **patch)).json().get("code") == code, patch
    found = (await caster.edit(broadcast_id, per_second=None, warm_up={"limit": 10, "per": "day"})).json()
    assert (found["revision"], found["per_second"], found["warm_up"]["limit"]) == (1, None, 10)
    assert await caster.send(audience, send_at=TOMORROW, per_second=5, request_id=audience.id) == broadcast_id
    both = [
        caster.edit(broadcast_id, notification={**FIXED, "locale": one}, revision=1) for one in ("de", "fr")
    ]
    assert sorted(one.status_code for one in await asyncio.gather(*both)) == [200, 409]
    for number in range(19):
        response = await caster.edit(broadcast_id, notification={**FIXED, "metadata": {"try": str(number)}})
    assert response.json()["code"] == "too_many_revisions"


async def test_correction_keeps_the_limits_of_the_key(
    caster: Caster, audience: Audience, world: World, admin
):
    """A test key's broadcast stays a test, and no key gains a sender or content through a correction."""
    own, other = f"{audience.id}-own", f"{audience.id}-other"
    for sender in (own, other):
        await add_sender(world, sender)
    body = {
        "audience": audience.id,
        "notification": {"channel": "email", "content": NEWS},
        "send_at": TOMORROW,
    }

    async def send(key: str) -> str:
        headers = {"Authorization": f"Bearer {key}", "Idempotency-Key": audience.id}
        return str((await caster.http.post("/v1/broadcasts", json=body, headers=headers)).json()["id"])

    tried = await send(TEST_API_KEY)
    assert (await caster.edit(tried, notification=FIXED)).is_success
    assert (
        await admin.fetchval("select message ->> 'sandbox' from broadcasts where id = $1", UUID(tried))
        == "true"
    )
    wanted = {"name": own, "scopes": ["notifications:write"], "senders": [own]}
    key = (await caster.http.post("/v1/api-keys", json=wanted)).json()["key"]
    limited, headers = await send(key), {"Authorization": f"Bearer {key}"}
    foreign = {**FIXED, "email": {"sender": other}}
    assert (await caster.edit(limited, notification=foreign)).json()["code"] == "sender_not_allowed"
    patch = {"notification": FIXED}
    shown = await caster.http.patch(f"/v1/broadcasts/{limited}", json=patch, headers=headers)
    assert (shown.json()["revision"], "There" in shown.text) == (2, False)
    assert (
        await caster.http.patch(f"/v1/broadcasts/{tried}", json=patch, headers=headers)
    ).status_code == 404


async def test_corrections_keep_the_order_of_keys(caster: Caster, audience: Audience, world: World, admin):
    """Another order is a correction. It survives a change of the version, also beside `person`."""
    await audience.join(*people(2, name="Grace"))
    content = {"email": {"subject": "Hi", "text": "{% for name in totals %}{{ name }}{% endfor %}"}}
    notification = {"channel": "email", "template_id": await add_newsletter(world, audience.id, content)}
    old = notification | {"variables": {"totals": {"Total": 3, "Subtotal": 2, "Tax": 1}}}
    new = notification | {"variables": {"totals": {"Subtotal": 2, "Tax": 1, "Total": 3}}}
    broadcast_id = await caster.send(audience, notification=old | {"content": None})
    await caster.created(broadcast_id, 2)
    await caster.change(broadcast_id, "pause")
    await caster.created(broadcast_id, 0)
    for notification, revision in ((old, 1), (new, 2)):
        assert (await caster.edit(broadcast_id, notification=notification)).json()["revision"] == revision
    content["email"]["subject"] = "Hi {{ person.name }}"
    path = f"/templates/{notification['template_id']}"
    (await world.templates.http.put(path, json={"content": {"en": content}})).raise_for_status()
    found = (await caster.edit(broadcast_id, template_version=None)).json()
    assert found["revision"] == 3
    assert list(found["notification"]["variables"]["totals"]) == ["Subtotal", "Tax", "Total"]
    await caster.change(broadcast_id, "resume")
    for one in await caster.created(broadcast_id, 2):
        message = msgspec.json.decode(await admin.fetchval(MESSAGE, UUID(one["id"])), type=DeliveryMessage)
        assert list(message.variables["totals"]) == ["Subtotal", "Tax", "Total"]
        assert message.variables["person"]["name"] == "Grace"
