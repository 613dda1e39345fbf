"""The page of a notification says what colleagues have done, and keeps them from doing it twice."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from uuid import uuid4

import pytest
from playwright.async_api import Page, expect

from console.conftest import open_context, start_session
from support.world import fresh_address
from tidings.client.sdk import Tidings
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Role
from tidings.contracts.users import NewUser, User

NEWS = {
    "template_id": None,
    "variables": None,
    "category": "marketing",
    "content": {"email": {"subject": "News", "text": "News"}},
}


@dataclass
class Colleague:
    name: str
    page: Page


@pytest.fixture
async def sam(stack, browser) -> AsyncIterator[Colleague]:
    """An operator with a key and a browser of their own."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        key = await tidings.api_keys.create(NewApiKey(name=f"Sam {uuid4().hex[:8]}", role=Role.OPERATOR))
    async with await open_context(stack, browser) as context:
        await start_session(context, key.key)
        yield Colleague(key.name, await context.new_page())


@pytest.fixture
async def ada(stack) -> User:
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        return await tidings.users.add(NewUser(email=fresh_address()))


async def send(stack, user, **fields):
    """The id of a finished email."""
    sent = await stack.accept(user_id=str(user.id), **fields)
    await stack.wait_settled(sent)
    return sent


async def press_send(page):
    await page.get_by_role("button", name="Send this notification again").click()


async def test_second_colleague_is_told_of_the_resend(stack, page, sam, ada, check):
    """Both have the form open. The second one sends only after confirming that it arrives twice."""
    sent = await send(stack, ada)

    async def count_repeats():
        found = await stack.http.get(f"{stack.gateway}/v1/notifications", params={"replay_of": sent})
        return len(found.json()["notifications"])

    for one in (page, sam.page):
        await one.goto(f"/notifications/{sent}?again=true")
    await press_send(sam.page)
    await sam.page.wait_for_url(lambda url: sent not in url)
    for _ in range(2):
        async with page.expect_response("**/repeat"):
            await press_send(page)
        await expect(page.get_by_role("alert")).to_contain_text("was sent again after you opened this page")
        await check()
    assert await count_repeats() == 1
    await page.get_by_label("Send it again anyway").check()
    await press_send(page)
    await page.wait_for_url(lambda url: sent not in url)
    assert await count_repeats() == 2


async def test_resend_names_the_colleague(stack, page, sam, ada):
    """The timeline of a resend names the colleague, although it belongs to the application's key."""
    sent = await send(stack, ada)
    await sam.page.goto(f"/notifications/{sent}?again=true")
    await press_send(sam.page)
    await sam.page.wait_for_url(lambda url: sent not in url)
    await page.goto(sam.page.url)
    accepted = page.get_by_role("region", name="Timeline").get_by_role("listitem").first
    await expect(accepted).to_contain_text(f"from {sam.name}, as a resend of a notification from bootstrap")


@pytest.mark.parametrize("switch", ["marketing/email", "/email"])
async def test_page_names_the_colleague_who_turned_it_off(*, stack, page, sam, ada, check, switch):
    """A colleague's change is not called the user's choice, and a later change does not take the blame."""
    await sam.page.goto(f"/people/{ada.id}/preferences")
    await sam.page.locator(f"[type=checkbox][value='{switch}']").uncheck()
    await sam.page.get_by_role("button", name="Save preferences").click()
    await sam.page.get_by_text("Saved.").wait_for()
    preferences = f"{stack.gateway}/v1/users/{ada.id}/preferences"
    other = {"categories": {"general": {"email": False}}}
    (await stack.http.patch(preferences, json=other)).raise_for_status()
    sent = await send(stack, ada, **NEWS)
    for choice in ({"email": True, "categories": {"marketing": {"email": True}}}, {"email": False}):
        (await stack.http.patch(preferences, json=choice)).raise_for_status()

    await page.goto(f"/notifications/{sent}")
    summary = page.get_by_role("region", name="Summary")
    await expect(summary).not_to_contain_text("The user has")
    await expect(summary).to_contain_text(f"Turned off by{sam.name}")
    await check()


async def test_opt_out_is_the_users_choice(stack, page, ada):
    """If the user has opted out, the page says so, and blames no colleague."""
    choice = {"categories": {"marketing": {"email": False}}}
    preferences = f"{stack.gateway}/v1/users/{ada.id}/preferences"
    (await stack.http.patch(preferences, params={"by": "recipient"}, json=choice)).raise_for_status()
    await page.goto(f"/notifications/{await send(stack, ada, **NEWS)}")
    summary = page.get_by_role("region", name="Summary")
    await expect(summary).to_contain_text("The user has turned off marketing by email")
    await expect(summary).to_contain_text("The user has chosen this")
    await expect(summary).not_to_contain_text("Turned off by")
