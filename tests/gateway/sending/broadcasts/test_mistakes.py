"""A broadcast that would go out wrong is refused before it starts. A stored one goes on."""

from datetime import timedelta
from hashlib import sha256
from typing import Any
from uuid import UUID

import asyncpg
import msgspec
import pytest

from gateway.sending.broadcasts.conftest import NEWS, Audience, Caster, add_newsletter, people
from gateway.sending.broadcasts.test_warnings import LINK, email
from support.world import World
from tidings.contracts.codes import Reason, Status
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

_AS_GENERAL = """
    update broadcasts set request = request #- '{notification,category}',
        message = jsonb_set(message, '{content,category}', '"general"')
    where id = $1
"""


def tomorrow() -> str:
    return (now() + timedelta(days=1)).isoformat()


async def refusal(caster: Caster, audience: Audience, notification: dict[str, Any]) -> tuple[str, str, str]:
    """The code, field and message, which a broadcast, its dry runs, its test and an edit must all get."""
    whole = {"channel": "email", **notification}
    body = {"request_id": audience.id, "audience": audience.id, "notification": whole}
    part = {"email": NEWS["email"], "push": {"title": "News"}}[whole["channel"]]
    valid = {"channel": whole["channel"], "content": {whole["channel"]: part}}
    scheduled = await caster.send(audience, notification=valid, send_at=tomorrow())
    test = {"to": f"{audience.id}@example.com", "notification": whole}
    responses = [
        *[await caster.http.post(f"/v1/broadcasts{one}", json=body) for one in ("", "/dry-run", "/dry-runs")],
        await caster.http.post("/v1/broadcasts/test", json=test),
        await caster.edit(scheduled, notification=whole),
    ]
    assert [one.status_code for one in responses] == [422] * 5
    (found,) = {
        (problem["code"], problem["errors"][0]["field"].removeprefix("$.notification."), problem["detail"])
        for problem in (one.json() for one in responses)
    }
    return found


@pytest.mark.parametrize(
    ("notification", "code", "field", "quoted"),
    [
        (email("general", text=LINK), "general_category", "category", "such as marketing"),
        (email(text=f"Hi {{{{ name }}}} {LINK}"), "unfilled_tag", "content.email.text", "`{{ name }}`"),
        (email(text="{% if vip %}Hello{% endif %}"), "unfilled_tag", "content.email.text", "`{% if vip %}`"),
        (email(text=f"Hello *|FNAME|* {LINK}"), "unfilled_tag", "content.email.text", "`*|FNAME|*`"),
        (email(text="{{unsubscribe_url}}"), "unfilled_tag", "content.email.text", f"exactly `{LINK}`"),
        (
            {"channel": "push", "content": {"push": {"title": "Sale", "body": "{{ a }} {{ b }}"}}},
            "unfilled_tag",
            "content.push.body",
            "`{{ a }}`, `{{ b }}`",
        ),
        (
            email(html=f'<a href="http://{LINK}">Stop</a>'),
            "broken_unsubscribe_link",
            "content.email.html",
            "Remove `http://`",
        ),
    ],
)
async def test_mistake_in_own_content(caster, audience, *, notification, code, field, quoted):
    """The error names the field, and says what to correct."""
    *found, message = await refusal(caster, audience, notification)
    assert (found, quoted in message) == ([code, field], True), message


@pytest.mark.parametrize(
    ("category", "german", "code", "field"),
    [
        ("general", LINK, "general_category", "template_id"),
        ("marketing", f"https://{LINK}", "broken_unsubscribe_link", "template_id"),
        ("marketing", '{{ at|time("HH:mm", "Europe/Berlin") }}', "time_without_offset", "variables.at"),
    ],
)
async def test_mistake_in_a_template(caster, audience, world, *, category, german, code, field):
    """Each language of the template counts."""
    texts = {"en": LINK, "de": german}
    content = {locale: {"email": {"subject": "News", "text": text}} for locale, text in texts.items()}
    await world.templates.add("/templates", {"id": audience.id, "category": category, "content": content})
    notification = {"template_id": audience.id, "variables": {"at": "2031-07-01T19:00:00"}}
    assert (await refusal(caster, audience, notification))[:2] == (code, field)


async def test_newest_version_with_a_mistake(caster: Caster, audience: Audience, world: World):
    """The broadcast cannot change to that version, and can still be resumed with its own."""
    template_id = await add_newsletter(world, audience.id, NEWS)
    notification = {"content": None, "template_id": template_id}
    broadcast_id = await caster.send(audience, notification=notification, send_at=tomorrow())
    await caster.change(broadcast_id, "pause")
    broken = {"content": {"en": {"email": {"subject": "News", "text": f"https://{LINK}"}}}}
    (await world.templates.http.put(f"/templates/{template_id}", json=broken)).raise_for_status()
    refused = await caster.http.post(f"/v1/broadcasts/{broadcast_id}/resume?newest_template=true")
    assert refused.json()["code"] == "broken_unsubscribe_link"
    assert (await caster.change(broadcast_id, "resume"))["status"] == "scheduled"


async def test_literal_braces(caster: Caster, audience: Audience):
    """With `fill_unsubscribe_url` off, all tags are sent unchanged, also after an edit of what was read."""
    content = {"email": {"subject": "Tips", "text": "Write {{ name }}"}, "fill_unsubscribe_url": False}
    broadcast_id = await caster.send(audience, notification={"content": content}, send_at=tomorrow())
    notification = (await caster.read(broadcast_id))["notification"]
    notification["content"]["email"]["subject"] = "More tips"
    assert (await caster.edit(broadcast_id, notification=notification)).json()["revision"] == 2


async def test_list_in_general(caster: Caster, world: World, audience: Audience):
    """The error says that the list needs another category."""
    readers = Audience(world, f"list-{audience.id}")
    await world.users.http.put(f"/audiences/{readers.id}", json={"name": "Readers", "category": "general"})
    for category in (None, "general"):
        refused = (await caster.post(readers, notification={"category": category})).json()
        assert (refused["code"], "a category of its own" in refused["detail"]) == ("general_category", True)
    refused = (await caster.post(readers, notification={"category": "marketing"})).json()
    assert "a category of its own" in refused["detail"]


async def test_edit_without_a_category_keeps_it(caster: Caster, audience: Audience, world: World):
    """Users who have turned the category off do not get the corrected broadcast."""
    await world.users.http.put(f"/categories/{audience.id}", json={"name": "Offers"})
    broadcast_id = await caster.send(audience, notification={"category": audience.id}, send_at=tomorrow())
    edited = await caster.edit(broadcast_id, notification={"channel": "email", **email(None, text=LINK)})
    assert edited.json()["notification"]["category"] == audience.id


async def test_stored_broadcast_in_general(caster: Caster, audience: Audience, admin: asyncpg.Connection):
    """A stored broadcast in `general` can be paused, corrected, resumed and retried, and stays in it."""
    await audience.join(*people(1))
    broadcast_id = await caster.send(audience, send_at=tomorrow())
    await admin.execute(_AS_GENERAL, UUID(broadcast_id))
    await caster.change(broadcast_id, "pause")
    edited = await caster.edit(broadcast_id, notification={"channel": "email", **email(None, text=LINK)})
    assert edited.json()["notification"]["category"] == "general"
    await admin.execute("update broadcasts set listing_at = now() where id = $1", UUID(broadcast_id))
    await caster.change(broadcast_id, "resume")
    await caster.report(await caster.created(broadcast_id, 1), Status.FAILED, Reason.CONTENT_REFUSED)
    await caster.wait_for(broadcast_id, "finished", failed=1)
    assert (await caster.change(broadcast_id, "retry"))["recipients"] == 1
    await caster.send_all(broadcast_id)


@pytest.mark.parametrize("option", [{}, {"skip_one_off": False}, {"skip_one_off": True}])
async def test_retry_of_a_stored_request(caster, audience, admin, option):
    """The request gets its broadcast, although a new one would be refused."""
    broadcast_id = await caster.send(audience, request_id=audience.id, send_at=tomorrow())
    notification = {"channel": "email", **email("general", text="Hi {{ name }}")}
    body = {"request_id": audience.id, "audience": audience.id, "notification": notification}
    stored = body | {name: value for name, value in option.items() if value}
    fingerprint = sha256(msgspec.json.encode(stored, order="deterministic")).digest()
    await admin.execute(
        "update broadcasts set fingerprint = $2 where id = $1", UUID(broadcast_id), fingerprint
    )
    assert (await caster.http.post("/v1/broadcasts", json=body | option)).json()["id"] == broadcast_id


async def test_local_time_needs_a_zone(caster: Caster, audience: Audience):
    """If a recipient has no time zone, the broadcast needs one. A user without an address does not count."""
    times = {"send_at_local": (now() + timedelta(days=3)).replace(tzinfo=None).isoformat(), "late": "now"}
    await audience.fill(*people(1, time_zone="Asia/Tokyo"), {})
    broadcast_id = await caster.send(audience, **times)
    await audience.fill(*people(1))
    for dry_run in (True, False):
        refused = (await caster.post(audience, dry_run=dry_run, **times)).json()
        assert (refused["code"], refused["errors"][0]["field"]) == ("missing_time_zone", "$.time_zone")
    await caster.send(audience, time_zone="UTC", **times)
    edited = await caster.edit(broadcast_id, notification={"channel": "email", **email(text=LINK)})
    assert edited.is_success, edited.text
