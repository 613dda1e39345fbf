"""The inbox of a user, as the back end of an application uses it through the gateway."""

from datetime import timedelta
from uuid import uuid4

import httpx
import pytest

from inbox.conftest import API_KEY, TEST_API_KEY
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive


async def test_withdrawing_a_message(installation):
    """The back end reads what the user sees, and withdraws a message. The audit log says who did it."""
    recipient = uuid4().hex
    notification = await installation.notify(recipient, "Sold out")
    user = (await installation.api.get(f"/v1/notifications/{notification}")).json()["user_id"]
    inbox = f"/v1/users/{user}/inbox"

    async def arrived():
        return (await installation.api.get(f"{inbox}/counts")).json()["unread"] == 1

    await eventually(arrived)
    page = (await installation.api.get(inbox, params={"limit": 1})).json()
    assert [one["title"] for one in page["items"]] == ["Sold out"]
    assert (await installation.api.delete(f"{inbox}/{notification}")).status_code == httpx.codes.NO_CONTENT
    assert (await installation.api.get(inbox)).json()["items"] == []
    for log in ("inbox", "all"):
        asked = {"service": log, "subject": notification}
        entries = (await installation.api.get("/v1/audit-log", params=asked)).json()["entries"]
        assert [one["action"] for one in entries] == ["inbox_message.withdrawn"]


async def arrived(installation, notification):
    """The notification, once it is in the inbox."""

    async def is_sent():
        return (await installation.api.get(f"/v1/notifications/{notification}")).json()["status"] == "sent"

    await eventually(is_sent)
    return (await installation.api.get(f"/v1/notifications/{notification}")).json()


async def test_withdrawing_cancels_the_fallback(installation):
    """The fallback of a withdrawn message is not sent. A wrong user or a test key cancels nothing."""
    api, recipient = installation.api, uuid4().hex
    notification = await installation.notify(
        recipient,
        "Offer",
        to={"external_id": recipient, "email": f"{recipient}@example.com"},
        fallback={"channel": "email", "after_seconds": 3600, "unless": "displayed"},
        content={"email": {"subject": "Offer", "text": "Only today"}},
    )
    first = await arrived(installation, notification)
    item, fallback = f"/v1/users/{first['user_id']}/inbox/{notification}", first["fallback_id"]
    assert (await api.delete(f"/v1/users/{uuid4()}/inbox/{notification}")).status_code == 404
    assert (await api.delete(item, headers={"Authorization": f"Bearer {TEST_API_KEY}"})).status_code == 404
    assert (await api.get(f"/v1/notifications/{fallback}")).json()["status"] == "scheduled"
    assert (await api.delete(item)).status_code == httpx.codes.NO_CONTENT
    last = (await api.get(f"/v1/notifications/{fallback}")).json()["timeline"][-1]
    assert (last["status"], last["detail"]) == ("cancelled", "The message in the inbox was withdrawn")


async def test_live_key_reaches_test_messages(installation):
    """With `sandbox`, a live key lists and counts the messages of test keys. It can also withdraw them."""
    api, name = installation.api, uuid4().hex
    content = {"inbox": {"title": "Test"}}
    request = {
        "request_id": name,
        "channel": "inbox",
        "to": {"external_id": name},
        "category": "general",
        "content": content,
    }
    sent = await api.post(
        "/v1/notifications", json=request, headers={"Authorization": f"Bearer {TEST_API_KEY}"}
    )
    test = await arrived(installation, sent.json()["id"])
    inbox = f"/v1/users/{test['user_id']}/inbox"
    assert (await api.get(inbox)).json()["items"] == []
    assert [one["id"] for one in (await api.get(f"{inbox}?sandbox=true")).json()["items"]] == [test["id"]]
    assert (await api.get(f"{inbox}/counts?sandbox=true")).json()["unread"] == 1
    assert (await api.delete(f"{inbox}/{test['id']}")).status_code == httpx.codes.NO_CONTENT
    assert (await api.get(f"{inbox}?sandbox=true")).json()["items"] == []


async def test_links_of_test_notifications_open_no_user(installation):
    """A test key can read the links in its notifications, so they neither show nor change a real user."""
    api, name = installation.api, f"t{uuid4().hex}"
    inbox = {"title": "News", "link": "{{ unsubscribe_url }}", "body": "{{ preferences_url }}"}
    template = {"id": name, "category": "offers", "content": {"en": {"inbox": inbox}}}
    assert (await api.post("/v1/templates", json=template)).is_success
    request = {"request_id": name, "channel": "inbox", "to": f"{name}@example.com", "template_id": name}
    sent = await api.post(
        "/v1/notifications", json=request, headers={"Authorization": f"Bearer {TEST_API_KEY}"}
    )
    user = f"/v1/users/{(await arrived(installation, sent.json()['id']))['user_id']}"
    [item] = (await api.get(f"{user}/inbox?sandbox=true")).json()["items"]
    before = (await api.get(f"{user}/preferences")).json()
    for link in (item["link"], item["body"]):
        page = await api.post(httpx.URL(link).path, data={"List-Unsubscribe": "One-Click"})
        assert "This link is from a test message" in page.text
    assert (await api.get(f"{user}/preferences")).json() == before


async def test_export_contains_what_still_waits(installation):
    """The export lists schedules without their secrets, and waiting broadcasts. A test key gets neither."""
    api, name = installation.api, f"e{uuid4().hex}"
    user = (await api.post("/v1/users", json={"external_id": name, "time_zone": "UTC"})).json()["id"]
    await api.put(
        f"/v1/audiences/{name}", json={"name": "One", "filter": {"field": "external_id", "is": name}}
    )
    notification = {"channel": "inbox", "category": "marketing", "content": {"inbox": {"title": "kqzwvhx"}}}
    later = f"{now() + timedelta(days=2):%Y-%m-%dT09:00}"
    repeated = {**notification, "user_id": user, "confidential": True}
    schedule = await api.post(
        "/v1/schedules",
        json={"rrule": "FREQ=DAILY", "start_at_local": f"{later}:00", "notification": repeated},
    )
    soon = f"{now() + timedelta(hours=2):%Y-%m-%dT%H:%M:00}"
    request = {"request_id": name, "audience": name, "send_at_local": soon, "late": "skip"}
    request |= {"time_zone": "UTC"}
    broadcast = await api.post("/v1/broadcasts", json={**request, "notification": notification})
    assert (schedule.is_success, broadcast.is_success) == (True, True), (schedule.text, broadcast.text)

    async def exported(key):
        export = await api.get(f"/v1/users/{user}/export", headers={"Authorization": f"Bearer {key}"})
        assert "kqzwvhx" not in export.text
        return [[one["id"] for one in export.json()[part]] for part in ("schedules", "broadcasts")]

    async def lists_both():
        return await exported(API_KEY) == [[schedule.json()["id"]], [broadcast.json()["id"]]]

    await eventually(lists_both)
    assert await exported(TEST_API_KEY) == [[], []]


async def test_description_of_the_inbox(installation):
    """The API page lists the paths for people and for back ends, and none for other services."""
    # The first request makes four services build their descriptions, one after the other in this process.
    async with httpx.AsyncClient(base_url=installation.url, timeout=TIMEOUT) as client:
        assert 'href="schema/inbox"' in (await client.get("/schema")).text
        document = (await client.get("/schema/inbox/openapi.json")).json()
    assert {path.split("/")[2] for path in document["paths"]} == {"inbox", "users"}
    assert "/v1/users/{user_id}/inbox/{item_id}" in document["paths"]
