"""`<tidings-inbox>` in a real browser, on a page with the strictest content policy."""

import asyncio
import re

import pytest
from playwright.async_api import APIResponse, Route, expect

from inbox.browser.shop import SITE, Site, bell_of, focus_in, opened
from support.browsers import assert_accessible
from support.languages import LANGUAGES, SIMPLIFIED_CHINESE, TRADITIONAL_CHINESE
from support.polling import eventually

TITLES = {
    "ar": "الإشعارات",
    "de-AT": "Benachrichtigungen",
    "en": "Notifications",
    "es": "Notificaciones",
    "fr-CA": "Notifications",
    "pt-BR": "Notificações",
    "uk-UA": "Сповіщення",
    "is": "Notifications",
    **dict.fromkeys(SIMPLIFIED_CHINESE, "通知"),
    **dict.fromkeys(TRADITIONAL_CHINESE, "Notifications"),
}
LIST = re.compile(r"/v1/inbox\?status=")
ITEM = re.compile(r"/v1/inbox/[0-9a-f-]{36}")
CONNECTED = "document.querySelector('tidings-inbox').inbox.getState().counts.revision >= 0"
LONG = "All work and no play makes Jack a dull boy. " * 227
PAGE_SIZE = 20
FITS = """(element) => {
  const text = new Range();
  text.selectNodeContents(element);
  return text.getBoundingClientRect().width <= element.getBoundingClientRect().width + 0.02;
}"""
PRESS_ALL = """(buttons) => {
  const notice = buttons[0].getRootNode().querySelector('[part~="notice"]');
  buttons.forEach((button) => button.click());
  return notice.textContent;
}"""


async def test_bell_rings(site: Site) -> None:
    """A new message changes the number and is announced, on a page that only allows its own files."""
    page = await site.open()
    await eventually(lambda: page.evaluate(CONNECTED))
    await site.ring()
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 1")
    await expect(bell_of(page)).to_have_text("1")
    await expect(page.get_by_role("status")).to_have_text("New notification. Unread: 1")


async def test_inbox_is_accessible(site: Site) -> None:
    """axe-core finds no problem: closed, open, on a phone, dark, and in Arabic."""
    await site.ring(body="It is on its way", link="/orders/7", actions=[{"id": "track", "title": "Track"}])
    await site.ring("Your password was changed")
    page = await site.open()
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 2")
    await assert_accessible(page)
    await opened(page)
    await assert_accessible(page)
    await page.set_viewport_size({"width": 390, "height": 800})
    await page.emulate_media(color_scheme="dark")
    await assert_accessible(page)
    await page.evaluate("document.querySelector('tidings-inbox').lang = 'ar'")
    await opened(page)
    await assert_accessible(page)


async def test_keyboard_is_enough(site: Site) -> None:
    """The arrow keys move through the list, and the focus never gets lost."""
    for title in ("First", "Second", "Third"):
        await site.ring(title)
    page = await site.open()
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 3")
    await page.keyboard.press("Tab")
    await page.keyboard.press("Enter")
    await expect(page.get_by_role("listitem")).to_have_count(3)
    for _ in range(5):
        await page.keyboard.press("Tab")
    assert await focus_in(page) == "Unread: Third"
    await page.keyboard.press("ArrowDown")
    assert await focus_in(page) == "Unread: Second"
    await page.keyboard.press("Tab")
    await page.keyboard.press("Tab")
    assert await focus_in(page) == "Move to archive"
    await page.keyboard.press("Enter")
    await expect(page.get_by_role("listitem")).to_have_text([re.compile("Third"), re.compile("First")])
    assert await focus_in(page) == "Move to archive"
    await page.keyboard.press("Escape")
    await expect(page.get_by_role("dialog")).to_be_hidden()
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 2")
    assert await focus_in(page) == "Notifications. Unread: 2"


async def test_focus_stays_if_newer_message_leaves(site: Site) -> None:
    """A message is archived on another device, while the one below it has the focus."""
    await site.ring("First")
    newer = await site.ring("Second")
    page = await site.open()
    await opened(page)
    await page.get_by_role("button", name="First").focus()
    async with site.installation.browser(await site.installation.token_for(site.person)) as other_device:
        await other_device.patch(f"/v1/inbox/{newer}", json={"archived": True})
    await expect(page.get_by_role("listitem")).to_have_count(1)
    assert await focus_in(page) == "Unread: First"


@pytest.mark.parametrize(("shown", "tool"), [("All", "Move to archive"), ("Unread", "Mark as read")])
async def test_emptied_list_shows_older_messages(site: Site, shown: str, tool: str) -> None:
    """If all messages of the first page leave, the list loads the rest and does not claim to be empty."""
    await site.ring("Oldest")
    await asyncio.gather(*(site.ring() for _ in range(PAGE_SIZE)))
    page = await site.open()
    await opened(page)
    await page.get_by_role("button", name=shown, exact=True).click()
    await expect(page.get_by_role("listitem")).to_have_count(PAGE_SIZE)
    # All clicks and the look at the notice happen before the server can respond.
    assert await page.get_by_role("button", name=tool).evaluate_all(PRESS_ALL) == ""
    await expect(page.get_by_role("listitem")).to_have_text([re.compile("Oldest")])
    await page.get_by_role("button", name=tool).click()
    await expect(page.locator('[part~="notice"]')).to_have_text(re.compile("No .*notifications"))


async def test_texts_stay_text(site: Site) -> None:
    """HTML is shown as it is written, and a very long text takes three lines until it is opened."""
    await site.ring("<img src=x onerror=alert(1)>", body="<script>alert(1)</script>")
    await site.ring("Long", body=LONG)
    page = await site.open()
    await opened(page)
    long, html = page.get_by_role("listitem").nth(0), page.get_by_role("listitem").nth(1)
    await expect(html).to_contain_text("<img src=x onerror=alert(1)><script>alert(1)</script>")
    assert (await long.bounding_box())["height"] < 200
    await long.get_by_role("button", name="Long").click()
    assert (await long.bounding_box())["height"] > 1_000


async def test_only_pages_are_linked(site: Site) -> None:
    """Even if the API returned other addresses, there would be no link."""
    links = ["javascript:alert(1)", "java\nscript:alert(1)", "data:text/html,x"]

    async def change(route: Route) -> None:
        response = await route.fetch()
        page = await response.json()
        items = [{**page["items"][0], "id": link, "link": link} for link in links]
        await route.fulfill(json={**page, "items": items})

    await site.ring()
    await site.context.route(LIST, change)
    page = await site.open()
    await opened(page)
    await expect(page.get_by_role("button", name="Unread: Order 7", exact=True)).to_have_count(len(links))
    await expect(page.get_by_role("listitem").get_by_role("link")).to_have_count(0)


async def test_link_marks_as_read(site: Site) -> None:
    """A click opens the page and marks the message as read. An application can use its own router."""
    await site.ring(link="/orders/7")
    page = await site.open()
    await page.evaluate("""addEventListener("tidings-click", (event) => {
        event.preventDefault();
        document.title = event.detail.link;
    }, { once: true })""")
    await opened(page)
    await page.get_by_role("link", name="Order 7").click()
    await expect(page).to_have_title(f"{SITE}/orders/7")
    await expect(bell_of(page)).to_have_accessible_name("Notifications")
    await site.ring("Order 8", link="/orders/8")
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 1")
    await bell_of(page).click()
    await page.get_by_role("link", name="Order 8").click()
    await page.wait_for_url(f"{SITE}/orders/8")
    await expect(bell_of(page)).to_have_accessible_name("Notifications")


async def test_click_does_not_wait_for_earlier_changes(site: Site) -> None:
    """A click that leaves the page is reported, even if the mark as seen is still on its way."""
    await site.ring(link="/orders/7")
    held: list[Route] = []
    await site.context.route("**/v1/inbox/mark", lambda route: held.append(route), times=1)  # noqa: PLW0108 - needs a function
    page = await site.open()
    await opened(page)
    await eventually(lambda: len(held) == 1)
    async with site.context.expect_event("request", lambda one: one.url.endswith("/click")):
        await page.get_by_role("link", name="Order 7").click()
    await page.wait_for_url(f"{SITE}/orders/7")


async def test_click_waits_for_mark_as_unread(site: Site) -> None:
    """A click after a change to unread is sent after it, so that the message ends as read."""
    await site.ring()
    page = await site.open()
    async with page.expect_response("**/v1/inbox/mark"):
        await opened(page)
    events: list[str] = []
    page.on("request", lambda one: ITEM.search(one.url) and events.append(one.method))
    page.on("response", lambda one: ITEM.search(one.url) and events.append("response"))
    await page.evaluate("""async () => {
      const { inbox } = document.querySelector("tidings-inbox");
      const [{ id }] = inbox.getState().items;
      await Promise.all([inbox.change(id, { read: false }), inbox.click(id)]);
    }""")
    await eventually(lambda: len(events) == 4)
    assert events == ["PATCH", "response", "POST", "response"]


async def test_button_without_link_opens_link_of_message(site: Site) -> None:
    """A button leads to its own link, and otherwise to that of the message."""
    actions = [{"id": "yes", "title": "Accept", "link": "/accept"}, {"id": "no", "title": "Decline"}]
    await site.ring(link="/orders/7", actions=actions)
    page = await site.open()
    await opened(page)
    await expect(page.get_by_role("link", name="Accept")).to_have_attribute("href", f"{SITE}/accept")
    await page.get_by_role("link", name="Decline").click()
    await page.wait_for_url(f"{SITE}/orders/7")


async def test_languages(site: Site) -> None:
    """A language applies in any region. Unknown languages and Traditional Chinese get English."""
    page = await site.open()
    names = {}
    for language in TITLES:
        await page.evaluate("(lang) => { document.querySelector('tidings-inbox').lang = lang }", language)
        names[language] = await bell_of(page).get_attribute("aria-label")
    assert names == TITLES


async def test_double_click_archives_one_message(site: Site) -> None:
    """The second click does not reach the message that has moved under the pointer."""
    for title in ("Older", "Newer"):
        await site.ring(title)
    page = await site.open()
    await opened(page)
    await page.get_by_role("button", name="Move to archive").first.dblclick()
    await expect(page.locator('[part~="title"] bdi')).to_have_text(["Older"])
    await page.get_by_role("button", name="Archive", exact=True).click()
    await expect(page.locator('[part~="title"] bdi')).to_have_text(["Newer"])


@pytest.mark.parametrize("width", [320, 360])
async def test_heading_is_whole_on_a_phone(site: Site, width: int) -> None:
    """On a narrow screen, "Mark all as read" wraps before the heading loses a letter."""
    await site.ring()
    page = await site.open()
    await page.set_viewport_size({"width": width, "height": 640})
    for language in LANGUAGES:
        await page.evaluate("(lang) => { document.querySelector('tidings-inbox').lang = lang }", language)
        await opened(page)
        await expect(page.locator('[part~="read-all"]')).to_be_in_viewport(ratio=1)
        assert await page.locator('[part~="heading"]').evaluate(FITS), language


async def test_older_list_does_not_overtake(site: Site) -> None:
    """A list that was requested before a message was read does not show it as unread again."""
    await site.ring()
    page = await site.open()
    await opened(page)
    held: list[tuple[Route, APIResponse]] = []

    async def hold(route: Route) -> None:
        held.append((route, await route.fetch()))

    await site.context.route(LIST, hold, times=1)
    await page.keyboard.press("Escape")
    await bell_of(page).click()
    await eventually(lambda: len(held) == 1)
    await page.get_by_role("button", name="Mark as read").click()
    await expect(bell_of(page)).to_have_accessible_name("Notifications")
    [(route, response)] = held
    await route.fulfill(response=response)
    await expect(page.get_by_role("button", name="Mark as unread")).to_be_visible()
    await site.ring("Order 8")
    for name in ("Unread: Order 8", "Order 7"):
        await expect(page.get_by_role("button", name=name, exact=True)).to_be_visible()


async def test_list_waits_for_all_changes(site: Site) -> None:
    """A list that is loaded between two changes would bring back the message that the second one archives."""
    await site.ring()
    page = await site.open()
    async with page.expect_response("**/v1/inbox/mark"):
        await opened(page)
    held: list[Route] = []
    await site.context.route(ITEM, lambda route: held.append(route), times=1)  # noqa: PLW0108 - needs a function
    await page.get_by_role("button", name="Mark as read").click()
    await eventually(lambda: len(held) == 1)
    await site.ring("Order 8")
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 2")
    await page.get_by_role("button", name="Move to archive").click()
    async with page.expect_request(lambda one: ITEM.search(one.url) or LIST.search(one.url)) as following:
        await held[0].continue_()
    assert (await following.value).post_data_json == {"archived": True}
    await expect(page.get_by_role("listitem")).to_have_text([re.compile("Order 8")])
