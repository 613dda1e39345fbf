"""A doubtful reply, from the gateway's webhook to the console and to callbacks."""

from playwright.async_api import expect

from console.conftest import OFFERS
from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.callbacks import EventType, NewCallbackEndpoint
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Role, Scope
from tidings.contracts.users import NewUser

PHONE, TEXT = "+447400123499", "Cancel <b>my order</b>"


async def test_doubtful_reply_is_read_and_erased(stack, page, check, receiver):
    """People and endpoints that can read users get the reply, and an erasure removes it everywhere."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(NewUser(phone=PHONE))
        other = await tidings.api_keys.create(NewApiKey(name="orders", scopes=[Scope.NOTIFICATIONS_WRITE]))
        viewer = await tidings.api_keys.create(NewApiKey(name="support", role=Role.VIEWER))
        reader, blind = [
            await tidings.callbacks.create(
                NewCallbackEndpoint(url=receiver.url, events=[EventType.REPLY_RECEIVED], owner=owner)
            )
            for owner in (viewer.id, other.id)
        ]
        webhook = f"{stack.gateway}/webhooks/sms/simulator?token=reports-of-the-simulator"
        (
            await stack.http.post(webhook, json={"from": PHONE[1:], "to": "15005550006", "text": TEXT})
        ).raise_for_status()
        await eventually(lambda: bool(receiver.got))

        async def texts_for(endpoint):
            found = [one async for one in tidings.callbacks.deliveries(endpoint.id)]
            return [
                (await tidings.callbacks.delivery(endpoint.id, one.id)).body["data"]["text"] for one in found
            ]

        assert (await texts_for(reader), await texts_for(blind)) == ([TEXT], [])
        await page.goto("/replies")
        await expect(page.get_by_text(TEXT)).to_be_visible()
        await expect(page.get_by_text("to +15005550006")).to_be_visible()
        await check()
        await page.get_by_role("button", name="Treat as STOP").click()
        await expect(page.get_by_role("button", name="Remove from the list")).to_be_visible()
        entry = await anext(tidings.suppressions.find(phone=PHONE))
        assert entry.reason == "stopped"
        await page.goto("/replies")
        card = page.locator(".card", has_text=TEXT).first
        link = card.get_by_role("link", name="on the suppression list")
        await expect(link).to_have_attribute("href", f"/suppressions/{entry.id}")
        await expect(card.get_by_role("button", name="Treat as STOP")).to_have_count(0)
        await check()

        async def is_redacted():
            return await texts_for(reader) == [""]

        (await stack.http.delete(f"{stack.gateway}/v1/users/{user.id}")).raise_for_status()
        await eventually(is_redacted)
        await page.goto("/replies")
        await expect(page.get_by_text("No replies to read")).to_be_visible()
        await tidings.suppressions.remove(entry.id)
        for endpoint in (reader, blind):
            await tidings.callbacks.delete(endpoint.id)


async def test_reply_shows_its_keyword(stack, page):
    """The list says that a kept reply has also suppressed its number, and does not offer to do it again."""
    phone = "+447400123498"
    webhook = f"{stack.gateway}/webhooks/sms/simulator?token=reports-of-the-simulator"
    (await stack.http.post(webhook, json={"from": phone, "text": "Please cancel"})).raise_for_status()
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:

        async def kept():
            return [one async for one in tidings.replies.find(phone=phone)]

        await eventually(kept)
        await page.goto("/replies")
        await expect(page.get_by_text("Tidings treated this reply as STOP")).to_be_visible()
        card = page.locator(".card", has_text=phone)
        await card.get_by_text("Delete reply…").click()
        await expect(card.get_by_role("button")).to_have_text(["Delete this reply"])
        await tidings.replies.delete((await kept())[0].id)
        await tidings.suppressions.remove((await anext(tidings.suppressions.find(phone=phone))).id)


async def test_reply_to_advertising_is_treated_as_a_stop_to_that_number(stack, page):
    """The entry lets required categories through, and a START to that number ends it."""
    phone = "+447400123497"
    webhook = f"{stack.gateway}/webhooks/sms/simulator?token=reports-of-the-simulator"
    reply = {"from": phone, "to": OFFERS}
    (await stack.http.post(webhook, json={**reply, "text": "Enough"})).raise_for_status()
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:

        async def kept():
            return [one async for one in tidings.replies.find(phone=phone)]

        async def reasons():
            return [one.reason async for one in tidings.suppressions.find(phone=phone)]

        async def is_ended():
            return not await reasons()

        await eventually(kept)
        await page.goto("/replies")
        await page.locator(".card", has_text=phone).get_by_role("button", name="Treat as STOP").click()
        await expect(page.get_by_role("button", name="Remove from the list")).to_be_visible()
        await tidings.replies.delete((await kept())[0].id)
        assert await reasons() == ["unsubscribe"]
        (await stack.http.post(webhook, json={**reply, "text": "START"})).raise_for_status()
        await eventually(is_ended)
