"""The search box finds subjects and phone numbers."""

import asyncio
from random import randrange
from uuid import uuid4

from msgspec import convert
from playwright.async_api import expect

from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.notifications import NewNotification
from tidings.contracts.users import NewUser


async def test_subjects_and_phone_numbers(page, stack, check):
    """Words of a subject find a notification unless it is confidential, and a national number a person."""
    word, digits = f"parcel{uuid4().hex[:12]}", randrange(100_000, 1_000_000)  # noqa: S311 - no secret
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(NewUser(email=f"{uuid4().hex}@example.com", phone=f"+447900{digits}"))
        for subject, confidential in ((f"Your {word} is here", False), (f"Code for {word}", True)):
            content = {"email": {"subject": subject, "text": "Hello"}}
            request = {
                "user_id": str(user.id),
                "category": "general",
                "content": content,
                "confidential": confidential,
            }
            sent = await tidings.notifications.send(convert(request, NewNotification))
            await stack.wait_settled(str(sent.id))

    async def search(text):
        await page.get_by_role("combobox", name="Search").fill(text)
        await page.keyboard.press("Enter")

    await page.goto("/search")
    await search(word.upper())
    await expect(page.locator("main a.whole")).to_have_text([f"Your {word} is here"])
    await check()
    await search(f"(07900) {digits}")
    await page.wait_for_url(f"**/people/{user.id}")

    await page.goto("/notifications")
    await page.get_by_role("link", name="Search subjects").click()
    await page.wait_for_url("**/search/subjects")
    await page.get_by_label("Subject contains").fill(f"code {word}")
    await (
        page.get_by_text("No subject contains these words")
        .or_(page.get_by_text("No matches so far"))
        .wait_for()
    )
    older = {"text": word, "cursor": str(sent.id)}
    assert f"Your {word} is here" in await (await page.request.post("/search/subjects", form=older)).text()


async def test_late_refresh_keeps_the_results(page):
    """If the overview's refresh arrives after the results of a search have replaced it, the results stay."""
    refreshes = asyncio.Queue()
    await page.goto("/")
    await page.route("/", refreshes.put)
    refresh = await refreshes.get()
    await page.get_by_role("combobox", name="Search").fill(f"parcel{uuid4().hex[:12]}")
    await page.keyboard.press("Enter")
    await page.wait_for_url("/search")
    await page.evaluate(
        "navigation.onnavigate = (event) => { event.preventDefault(); window.left = true; }; 0"
    )
    await refresh.continue_()
    await eventually(lambda: page.evaluate("pending.size === 0"))
    assert not await page.evaluate("window.left")
