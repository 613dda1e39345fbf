"""The suppression list in the console."""

from playwright.async_api import expect

from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.users import NewUser


async def test_unblocking_an_address(stack, page, check):
    """The entry shows the server's error and the notification. To remove the entry, a reason is needed."""
    address = "unblock@example.com"
    await stack.faults(
        {"provider": "smtp", "smtp_code": 550, "text": "5.1.1 no such mailbox", "times": 1, "match": address}
    )
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(NewUser(name="Ada", email=address))
        sent = await stack.accept(user_id=str(user.id))

        async def is_suppressed():
            return [one async for one in tidings.suppressions.find(email=address)]

        await eventually(is_suppressed)
        await page.goto("/suppressions")
        await page.get_by_label("Address or device").fill(address)
        await check()
        assert "unblock" not in page.url
        await page.get_by_role("link", name=address).click()
        await expect(page.get_by_text("a message bounced, because the address")).to_be_visible()
        await expect(page.get_by_text("Only security emails are sent there")).to_be_visible()
        await expect(page.get_by_text("a password reset, is tried immediately")).to_be_visible()
        await expect(page.get_by_text("5.1.1 no such mailbox")).to_be_visible()
        link = page.get_by_role("link", name="The notification “welcome”")
        await expect(link).to_have_attribute("href", f"/notifications/{sent}")
        await expect(page.get_by_text("Only the recipient can turn it on again")).to_be_visible()
        await check()
        await page.get_by_role("button", name="Remove from the list").click()
        await expect(page.get_by_text("Enter a reason")).to_be_visible()
        await page.get_by_label("Reason").fill("The mailbox works again")
        await page.get_by_role("button", name="Remove from the list").click()
        await expect(page.get_by_text("The entry was removed.")).to_be_visible()
        assert (await page.reload()).status == 200
        await check()
        assert await is_suppressed() == []
        entry = await anext(tidings.audit_log.find("users", action="suppression.removed"))
        assert entry.detail["why"] == "The mailbox works again"


async def test_adding_an_address(stack, page):
    """An invalid address has its error beside the field, and the typed text stays."""
    await page.goto("/suppressions")
    await page.get_by_role("link", name="Add entry").click()
    await page.get_by_label("Email address or phone number").fill("wanda at example dot com")
    await page.get_by_role("button", name="Add to the list").click()
    await expect(page.locator(".field .fault")).to_contain_text("Enter an email address")
    await page.get_by_label("Email address or phone number").fill("ada@nowhere@")
    await page.get_by_label("Explanation").fill("Her lawyer")
    await page.get_by_role("button", name="Add to the list").click()
    await expect(page.locator(".field .fault")).not_to_contain_text("Enter an email address")
    await page.get_by_label("Email address or phone number").fill("added@example.com")
    await page.get_by_role("button", name="Add to the list").click()
    await expect(page.get_by_role("heading", name="added@example.com")).to_be_visible()
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        (entry,) = [one async for one in tidings.suppressions.find(email="added@example.com")]
    assert (entry.reason, entry.source, entry.expires_at) == ("manual", "Her lawyer", None)
