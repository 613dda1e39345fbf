"""Chat destinations and chat messages in the console."""

from uuid import uuid4

from msgspec import convert
from playwright.async_api import expect

from tidings.client.sdk import Tidings
from tidings.contracts.notifications import NewNotification
from tidings.contracts.users import NewDestination, NewUser


async def test_message_to_the_channel_of_a_team(stack, page, check):
    """An operator adds a destination, writes to it and removes it. No page contains its URL."""
    name, secret = f"team-{uuid4().hex[:8]}", uuid4().hex
    url = f"{stack.simulator}/chat/slack/services/T1/B1/{secret}"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        team = await tidings.users.put(name, NewUser())
        await page.goto(f"/people/{team.id}/destinations")
        for address in (f"ftp://example.com/{secret}", url):
            await page.get_by_label("Address").fill(address)
            await page.get_by_label("Name").fill("#orders <b>")
            await page.get_by_role("button", name="Add destination").click()
            await expect(
                page.get_by_role("status") if address == url else page.locator(".fault")
            ).to_be_visible()
            assert secret not in await page.content()
        await expect(page.get_by_role("row", name="#orders <b>")).to_contain_text(secret[-4:])
        await expect(page.locator(".reach dl > div", has_text="#orders <b>")).to_contain_text("Reachable")
        await check()

        await page.request.post("/new-template", form={"id": name, "source": "chat", "category": "general"})
        await page.goto(f"/templates/{name}/edit")
        await page.get_by_label("Button 1", exact=True).fill("Open {{ name }}")
        await page.get_by_label("Link of button 1").fill("https://shop.example/orders/7")
        await expect(page.locator(".post .button")).to_have_text("Open Ada")
        await page.locator('[name="en.chat.more"]').fill(
            '{"fields": [{"name": "To", "value": "{{ name }}"}]}'
        )
        await expect(page.locator(".post dd")).to_have_text("Ada")

        other = NewDestination(provider="webhook", address=f"{stack.simulator}/chat/webhook/{secret}")
        await tidings.users.add_destination(team.id, other)
        content = {"chat": {"title": "Order 7 has shipped", "fields": [{"name": "Parcels", "value": "2"}]}}
        sent = await tidings.notifications.send(
            convert({"user_id": str(team.id), "category": "general", "content": content}, NewNotification)
        )
        await stack.wait_settled(str(sent.id))
        await page.goto(f"/notifications/{sent.id}")
        await expect(page.locator(".post dd")).to_have_text("2")
        await page.goto(f"/notifications/{sent.id}?view=attempts")
        await expect(page.get_by_role("row", name="slack")).to_contain_text("to #orders <b>")
        assert secret not in await page.content()
        for view in ("attempts", ""):
            await page.goto(f"/notifications/{sent.id}?view={view}")
            step = page.locator("tbody tr, .steps > li").filter(has_text="to #orders")
            assert (await step.inner_text()).count(f"…{secret[-4:]}") == 1

    await page.goto(f"/people/{team.id}/destinations")
    await page.get_by_text("Remove #orders").click()
    await page.get_by_role("button", name="Remove this destination").click()
    await expect(page.get_by_role("row", name="Slack")).to_have_count(0)
    await page.goto("/audit-log?action=destination.removed")
    await expect(page.get_by_role("row", name=name)).to_contain_text("removed a destination of")
    assert secret not in await page.content()


async def test_address_is_not_kept_after_a_session_has_ended(page):
    """The page for signing in again keeps the other fields of the form, but not the address."""
    await page.context.clear_cookies()
    form = {"provider": "slack", "unkept_address": "https://chat.example/hidden", "name": "#orders"}
    text = await (await page.request.post(f"/people/{uuid4()}/destinations", form=form)).text()
    assert "#orders" in text
    assert "chat.example" not in text


async def test_google_chat_and_unknown_providers(stack, page):
    """The form offers Google Chat. The user service decides about other names."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        team = await tidings.users.put(f"team-{uuid4().hex[:8]}", NewUser())
    path = f"/people/{team.id}/destinations"
    await page.goto(path)
    await page.get_by_label("Provider").select_option(label="Google Chat")
    await page.get_by_label("Address").fill(f"{stack.simulator}/chat/{uuid4().hex}")
    await page.get_by_role("button", name="Add destination").click()
    await expect(page.get_by_role("row", name="Google Chat")).to_be_visible()

    form = {"provider": "acme.chat", "unkept_address": f"{stack.simulator}/chat/room"}
    assert "This is not one of" in await (await page.request.post(path, form=form)).text()
