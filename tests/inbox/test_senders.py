"""The senders of an API key also limit a channel that shows no sender."""

from uuid import uuid4

from inbox.conftest import a_message
from tidings.contracts.codes import Reason
from tidings.contracts.email import EmailParts


async def test_category_got_a_foreign_sender(inboxes, world, user_id):
    """A waiting message is not sent if its category now belongs to a sender that its API key cannot use."""
    await world.users.http.put("/categories/of-default", json={"name": "News", "sender": "default"})
    message = a_message(user_id, "News", category="of-default", email=EmailParts(key_senders=["shop"]))
    await inboxes.send(message)
    event = await inboxes.reports.next_of(message.notification_id)
    assert event.reason == Reason.SENDER_NOT_ALLOWED


async def test_bell_lists_no_category_of_another_sender(installation):
    """The token of a key that is limited to a sender shows its categories, and those without a sender."""
    users, ours, theirs = installation.world.users.http, uuid4().hex, uuid4().hex
    for name in (ours, theirs):
        (
            await users.put(f"/senders/{name}", json={"address": "a@example.com", "name": name})
        ).raise_for_status()
        (await users.put(f"/categories/{name}", json={"name": name, "sender": name})).raise_for_status()
    key = await installation.api.post("/v1/api-keys", json={"name": ours, "scopes": ["*"], "senders": [ours]})
    limited = {"Authorization": f"Bearer {key.json()['key']}"}
    for headers, expected in ((limited, {ours, "orders"}), ({}, {ours, theirs, "orders"})):
        wanted = {"recipient": uuid4().hex, "preferences": True}
        token = await installation.api.post("/v1/tokens/inbox", json=wanted, headers=headers)
        async with installation.browser(token.json()["access_token"]) as browser:
            shown = {one["id"] for one in (await browser.get("/v1/inbox/choices")).json()["categories"]}
        assert shown & {ours, theirs, "orders"} == expected
    for name in (ours, theirs):
        (await users.delete(f"/categories/{name}")).raise_for_status()
