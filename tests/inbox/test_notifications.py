"""Features that all channels share, on the inbox."""

from uuid import uuid4

import pytest

from support.polling import eventually


@pytest.fixture
async def titles(installation):
    """Reads the titles in the inbox of a user with this external id."""

    async def read(recipient):
        async with installation.browser(await installation.token_for(recipient)) as browser:
            return [one["title"] for one in (await browser.get("/v1/inbox")).json()["items"]]

    return read


async def test_what_happened_to_a_message(installation):
    """A dry run predicts the delivery. `explain`, the content and the statistics show it afterwards."""
    api, recipient, title = installation.api, uuid4().hex, uuid4().hex
    await installation.token_for(recipient)  # stores the user
    request = {
        "request_id": title,
        "channel": "inbox",
        "to": {"external_id": recipient},
        "category": "general",
        "content": {"inbox": {"title": title}},
    }
    dry = (await api.post("/v1/notifications", params={"dry_run": True}, json=request)).json()
    assert (dry["would"], dry["channels"][0]["channel"]) == ("send", "inbox"), dry

    path = f"/v1/notifications/{await installation.notify(recipient, title)}"

    async def is_sent():
        return (await api.get(path)).json()["status"] == "sent"

    await eventually(is_sent)
    assert (await api.get(path)).json()["subject"] == title
    steps = (await api.get(f"{path}/explain")).json()["steps"]
    assert {"contact", "category_preference", "provider"} <= {one["step"] for one in steps}
    assert (await api.get(f"{path}/content")).json()["inbox"]["title"] == title

    async def is_counted():
        found = (await api.get("/v1/statistics", params={"channel": "inbox", "status": "sent"})).json()
        return sum(found["counts"].values()) > 0

    await eventually(is_counted)


async def test_broadcast_to_inboxes(installation, titles):
    """Everyone in an audience gets the message once, also users without an address."""
    api, audience, title = installation.api, f"a{uuid4().hex}", uuid4().hex
    recipients = [uuid4().hex, uuid4().hex]
    for recipient in recipients:
        await installation.token_for(recipient)  # stores the user
    await api.put(f"/v1/audiences/{audience}", json={"name": "Two customers"})
    await api.post(f"/v1/audiences/{audience}/members", json={"add": recipients})
    notification = {"channel": "inbox", "content": {"inbox": {"title": title}}}
    body = {"request_id": audience, "audience": audience, "notification": notification}
    answer = await api.post("/v1/broadcasts", json=body)
    assert answer.is_success, answer.text
    for recipient in recipients:

        async def arrived(recipient=recipient):
            return await titles(recipient) == [title]

        await eventually(arrived)


async def test_preferences_apply_to_the_inbox(installation, titles):
    """A person who turns off a category in the app gets no messages in that category."""
    recipient = uuid4().hex
    async with installation.browser(await installation.token_for(recipient, preferences=True)) as browser:
        refused = {"categories": {"offers": {"inbox": False}}}
        assert (await browser.patch("/v1/inbox/preferences", json=refused)).is_success
    offer = await installation.notify(recipient, "Offer", category="offers")
    await installation.notify(recipient, "Shipped", category="orders")

    async def is_settled():
        found = (await installation.api.get(f"/v1/notifications/{offer}")).json()
        return (found["status"], found["reason"]) == ("suppressed", "category_switched_off")

    await eventually(is_settled)

    async def arrived():
        return await titles(recipient) == ["Shipped"]

    await eventually(arrived)
