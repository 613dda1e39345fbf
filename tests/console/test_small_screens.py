"""The console on a phone and on a laptop."""

from uuid import uuid4

import pytest
from playwright.async_api import expect

from tidings.client.sdk import Tidings
from tidings.console.layout.navigation import NAVIGATION
from tidings.contracts.audiences import NewAudience
from tidings.contracts.users import NewCategory, NewUser

pytestmark = pytest.mark.long

PHONE = {"width": 390, "height": 844}
WORD = "Donaudampfschifffahrtsgesellschaftskapitän"
LAPTOP = {"width": 1280, "height": 720}
OVERFLOW = """(time, text) => {
  time.textContent = text;
  return time.scrollWidth - time.clientWidth;
}"""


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
        long_id = f"a{uuid4().hex}{uuid4().hex[:30]}"
        await tidings.audiences.put(long_id, NewAudience(name=f"{WORD} {WORD}"))
        await tidings.categories.put(long_id, NewCategory(name=f"{WORD} {WORD}"))
    await stack.accept(user_id=str(user.id), variables={"name": WORD, "link": "https://example.com"})
    await page.set_viewport_size(PHONE)
    too_wide = {}
    for path in (*(path for path, _, _ in NAVIGATION), f"/people/{user.id}", "/templates/welcome/edit"):
        await page.goto(path)
        width = await page.evaluate("document.documentElement.scrollWidth")
        if width > PHONE["width"]:
            too_wide[path] = width
    assert too_wide == {}


async def test_times_fit_beside_a_timeline(stack, page):
    """A time with its day stays in its column, instead of running into the text of the step."""
    sent = await stack.accept()
    await stack.wait_settled(sent)
    await page.set_viewport_size(LAPTOP)
    await page.route("**/events", lambda route: route.abort())  # an update would replace the times
    await page.goto(f"/notifications/{sent}")
    times = page.locator(".steps > li > time")
    for place, text in enumerate(("yesterday 23:58:57", "28 May 2026 23:58:57")):
        assert await times.nth(place).evaluate(OVERFLOW, text) == 0
