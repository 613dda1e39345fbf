"""The list in the page around it: its styles, language, router and size."""

import pytest
from playwright.async_api import Locator, Page, Route, expect

from inbox.browser.shop import SITE, Site, bell_of, focus_in, opened
from support.browsers import assert_accessible
from support.polling import eventually

PHONE = {"width": 390, "height": 780}
BODY = "The parcel could not be delivered, because the door was locked. " * 6
BAR = {
    "white-space": "nowrap",
    "text-align": "end",
    "text-transform": "uppercase",
    "letter-spacing": "4px",
    "text-indent": "40px",
    "text-shadow": "1px 1px red",
    "font-weight": "900",
    "word-break": "break-all",
}
NOTE_CLICKS = """window.paths = [];
addEventListener("tidings-click", (event) => { event.preventDefault(); paths.push(event.detail.path); });"""


def part(page: Page, name: str) -> Locator:
    """A part of the element."""
    return page.locator(f'tidings-inbox [part~="{name}"]')


async def with_list(site: Site, count: int = 1) -> Page:
    """A page whose open list has so many messages."""
    page = await site.open()
    await opened(page)
    await expect(page.get_by_role("listitem")).to_have_count(count)
    return page


async def test_text_styles_are_not_inherited(site: Site) -> None:
    """The text styles of a bar change neither the list nor the number."""
    await site.ring()
    page = await with_list(site)
    read = "(one, names) => names.map((name) => getComputedStyle(one).getPropertyValue(name))"

    async def styles() -> list[list[str]]:
        return [await part(page, name).evaluate(read, list(BAR)) for name in ("title", "heading", "badge")]

    before = await styles()
    await page.locator("main").evaluate("(bar, style) => Object.assign(bar.style, style)", BAR)
    assert await styles() == before


async def test_path_is_only_for_routers(site: Site) -> None:
    """`path` is set for plain clicks on the own site, and is null whenever the browser has to act."""
    await site.ring("Relative", link="/orders/17?tab=2#top")
    await site.ring("Whole", link=f"{SITE}/orders/18")
    await site.ring("Outside", link="https://other.localhost/orders/17")
    await site.ring("Slashes", link=f"{SITE}//other.localhost/")
    await site.ring("Question", actions=[{"id": "yes", "title": "Agree"}])
    await site.context.add_init_script(NOTE_CLICKS)
    page = await with_list(site, 5)
    clicks = [(name, {}) for name in ("Relative", "Whole", "Outside", "Slashes", "Agree")]
    for name, how in [*clicks, ("Whole", {"modifiers": ["Control"]}), ("Whole", {"button": "middle"})]:
        await page.locator("a, button").filter(has_text=name).click(**how)
        await opened(page)
    assert await page.evaluate("paths") == ["/orders/17?tab=2#top", "/orders/18", *[None] * 5]


async def test_pressed_button_stays_pressed(site: Site) -> None:
    """A button shows that it was pressed, also on the next page."""
    await site.ring(actions=[{"id": "yes", "title": "Agree"}, {"id": "no", "title": "Refuse"}])
    page = await with_list(site)
    async with page.expect_response("**/click"):
        await page.get_by_role("button", name="Refuse").click()
    await expect(part(page, "pressed")).to_have_text("Refuse")
    await expect(part(await with_list(site), "pressed")).to_have_text("Refuse")


async def test_list_on_a_phone(site: Site) -> None:
    """Tab stays in the list that covers the page, and a link to the same page closes the list."""
    await site.ring(link="/#answer")
    page = await with_list(site)
    await page.set_viewport_size(PHONE)
    await page.get_by_role("button", name="Move to archive").focus()
    await page.keyboard.press("Tab")
    assert await focus_in(page) == "Mark all as read"
    await page.keyboard.press("Shift+Tab")
    assert await focus_in(page) == "Move to archive"
    await page.get_by_role("link").click()
    await expect(page.get_by_role("dialog")).to_be_hidden()
    await expect(page).to_have_url(f"{SITE}/#answer")


@pytest.mark.parametrize(("content", "button"), [({"link": "/parcel"}, "Read more"), ({}, "Unread: Parcel")])
async def test_long_text_can_be_read(site: Site, content: dict, button: str) -> None:
    """A text that is cut off unfolds, and stays among the unread ones until the person has finished."""
    await site.ring("Short", body="One line")
    await site.ring("Parcel", body=BODY, **content)
    page = await with_list(site, 2)
    await page.get_by_role("button", name="Unread", exact=True).click()
    await expect(page.get_by_role("button", name="Read more")).to_have_count(1)
    await page.get_by_role("button", name=button).click()
    await expect(page.get_by_role("button", name="Show less")).to_be_visible()
    assert await part(page, "body").first.evaluate("(body) => body.scrollHeight === body.clientHeight")
    await assert_accessible(page)
    await page.keyboard.press("Escape")
    await expect(bell_of(page)).to_have_text("1")


async def test_own_texts_and_language_of_the_page(site: Site) -> None:
    """The list follows the page's language and direction when they change, and shows own texts as text."""
    await site.ring()
    page = await with_list(site)
    await page.evaluate("document.documentElement.lang = 'de'")
    await expect(bell_of(page)).to_have_accessible_name("Benachrichtigungen. Ungelesen: 1")
    await page.evaluate("Object.assign(document.documentElement, { lang: 'he', dir: 'rtl' })")
    element = page.locator("tidings-inbox")
    await element.evaluate("(one, texts) => one.setAttribute('texts', texts)", '{"title": "התראות"}')
    await opened(page)
    await expect(page.get_by_role("dialog", name="התראות")).to_have_css("direction", "rtl")
    await expect(part(page, "time")).not_to_contain_text("now")
    async with page.expect_console_message(lambda one: "has no text titel" in one.text):
        await element.evaluate("(one) => { one.texts = { title: '<b>News</b>', titel: 'News' } }")
    await expect(bell_of(page)).to_have_accessible_name("<b>News</b>. Unread: 1")


async def test_open_list_follows_the_bell(site: Site) -> None:
    """The list stays below the bell when the page scrolls."""
    page = await with_list(site, 0)
    before = (await page.get_by_role("dialog").bounding_box())["y"]
    await page.evaluate("document.body.style.height = '300vh'; scrollTo(0, 40)")

    async def has_moved() -> bool:
        return round(before - (await page.get_by_role("dialog").bounding_box())["y"]) == 40

    await eventually(has_moved)


async def test_failed_change_is_visible(site: Site) -> None:
    """People who use no screen reader also learn that a change was not saved."""

    async def reject(route: Route) -> None:
        await (route.fulfill(status=403) if route.request.method == "PATCH" else route.fallback())

    await site.ring()
    page = await with_list(site)
    await site.context.route("**/v1/inbox/*", reject)
    await page.get_by_role("button", name="Mark as read").click()
    await expect(part(page, "problem")).to_have_text("Could not save the change")
    await expect(part(page, "problem")).to_be_in_viewport()
