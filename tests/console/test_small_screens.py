"""The console on a phone."""

from uuid import uuid4

import pytest
from playwright.async_api import expect

from tidings.client.sdk import Tidings
from tidings.console.layout.navigation import NAVIGATION
from tidings.contracts.users import NewUser

pytestmark = pytest.mark.long

PHONE = {"width": 390, "height": 844}
WORD = "Donaudampfschifffahrtsgesellschaftskapitän"


async def test_navigation_is_a_menu(plain_page):
    """On a phone, a button opens the links to all pages, even without scripts."""
    page = plain_page
    links, menu = (
        page.get_by_role("navigation", name="Console pages").get_by_role("link"),
        page.get_by_role("button", name="Menu"),
    )
    await page.goto("/results")
    await expect(menu).to_be_hidden()
    await page.set_viewport_size(PHONE)
    await expect(links).to_have_count(0)
    await menu.click()
    await expect(links).to_have_count(len(NAVIGATION))
    await expect(links.last).to_be_in_viewport()
    await links.filter(has_text="Templates").click()
    await page.get_by_role("heading", name="Templates").wait_for()
    await expect(links).to_have_count(0)


async def test_no_page_scrolls_sideways(stack, page):
    """Long words and addresses are wrapped or cut, so that each page is as wide as the screen."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(
            NewUser(name=f"{WORD} {WORD}", email=f"{uuid4().hex}@{WORD[:30].lower()}.example")
        )
    await stack.accept(user_id=str(user.id), variables={"name": WORD, "link": "https://example.com"})
    await page.set_viewport_size(PHONE)
    too_wide = {}
    for path in (*(path for path, _, _ in NAVIGATION), f"/people/{user.id}", "/templates/welcome/edit"):
        await page.goto(path)
        width = await page.evaluate("document.documentElement.scrollWidth")
        if width > PHONE["width"]:
            too_wide[path] = width
    assert too_wide == {}
