"""The bell follows the application: people sign out and in, and frameworks render again."""

import re

import pytest
from playwright.async_api import APIResponse, Page, Route, expect

from inbox.browser.shop import SITE, Site, bell_of, opened
from support.polling import eventually

ELEMENT = "document.querySelector('tidings-inbox')"
RENDER = f"() => {{ {ELEMENT}.getToken = async () => (await fetch('/inbox-token')).json() }}"
NOTE_COUNTS = """window.counted = [];
addEventListener("tidings-counts", (event) => counted.push(event.detail.unread));"""
OWN_LIST = """async () => {
  const { Inbox } = await import(document.scripts[0].src);
  window.inbox = new Inbox({ getToken: async () => (await fetch("/inbox-token")).json() });
  window.mount = () => {
    window.shown = [];
    window.unmount = inbox.subscribe(({ items }) => shown.push(...(items ?? []).map(({ title }) => title)));
    inbox.open();
  };
  mount();
}"""


async def with_open_list(site: Site) -> Page:
    """A page that shows a message for Ada, and notes the counts that it gets."""
    await site.ring("For Ada")
    await site.context.add_init_script(NOTE_COUNTS)
    page = await site.open()
    await expect(bell_of(page)).to_have_text("1")
    await opened(page)
    await expect(page.get_by_role("listitem")).to_contain_text("For Ada")
    return page


async def bob_signs_in(site: Site) -> None:
    """The back end now returns the tokens of another person, who has a message."""
    site.person += "-bob"
    await site.ring("For Bob")


async def test_next_subscriber_gets_own_inbox(site: Site) -> None:
    """After the last subscriber has left, the next one never sees the messages of the previous person."""
    await site.ring("For Ada")
    page = await site.open()
    await page.evaluate(OWN_LIST)
    await eventually(lambda: page.evaluate("shown.includes('For Ada')"))
    await page.evaluate("unmount()")
    assert await page.evaluate("inbox.getState().items") is None
    await bob_signs_in(site)
    await page.evaluate("mount()")
    await eventually(lambda: page.evaluate("shown.length > 0"))
    assert set(await page.evaluate("shown")) == {"For Bob"}


async def test_reset_drops_late_responses(site: Site) -> None:
    """`reset` empties the bell immediately, and a list that was still on its way is not shown."""
    page = await with_open_list(site)
    held: list[tuple[Route, APIResponse]] = []

    async def hold(route: Route) -> None:
        held.append((route, await route.fetch()))

    await site.context.route(re.compile(r"/v1/inbox\?status="), hold, times=1)
    await page.get_by_role("button", name="Unread", exact=True).click()
    await eventually(lambda: len(held) == 1)
    await bob_signs_in(site)
    assert await page.evaluate(f"({ELEMENT}.reset(), counted.at(-1))") == 0
    await bell_of(page).click()
    await expect(page.get_by_role("listitem")).to_contain_text("For Bob")
    await held[0][0].fulfill(response=held[0][1])
    await site.ring("Also for Bob")
    await expect(page.get_by_role("listitem")).to_contain_text(["Also for Bob", "For Bob"])
    await expect(page.get_by_text("For Ada")).to_have_count(0)


async def test_reset_reaches_other_tabs(site: Site) -> None:
    """After `reset` in one tab, an open list in another tab has nothing of the previous person."""
    other = await with_open_list(site)
    page = await site.open()
    await expect(bell_of(page)).to_have_text("1")
    await bob_signs_in(site)
    await page.evaluate(f"{ELEMENT}.reset()")
    await expect(other.get_by_role("listitem")).to_contain_text("For Bob")
    await expect(other.get_by_text("For Ada")).to_have_count(0)


@pytest.mark.parametrize("title", ["For Ada", "For Bob"])
async def test_opening_the_list_checks_the_person(site: Site, title: str) -> None:
    """A list that opens shows no messages until a new token says who is signed in."""
    page = await with_open_list(site)
    await page.keyboard.press("Escape")
    if title == "For Bob":
        await bob_signs_in(site)
    held: list[Route] = []
    await site.context.route(f"{SITE}/inbox-token", held.append, times=1)
    await bell_of(page).click()
    await eventually(lambda: len(held) == 1)
    assert await page.get_by_role("listitem").count() == 0
    await held[0].continue_()
    await expect(page.get_by_role("listitem")).to_contain_text(title)


async def test_opening_an_own_list_checks_the_person(site: Site) -> None:
    """`Inbox.open` notices another person, also without `close`, and shows nothing of the previous one."""
    await site.ring("For Ada")
    page = await site.open()
    await page.evaluate(OWN_LIST)
    await eventually(lambda: page.evaluate("shown.includes('For Ada')"))
    await bob_signs_in(site)
    assert await page.evaluate("shown = [], inbox.open(), inbox.getState().items") is None
    await eventually(lambda: page.evaluate("shown.length > 0"))
    assert set(await page.evaluate("shown")) == {"For Bob"}


@pytest.mark.parametrize("response", [{"status": 401}, {"content_type": "text/html", "body": "Sign in"}])
async def test_no_token_no_messages(site: Site, response: dict) -> None:
    """If the token has expired and the person has signed out, the number and the list are emptied."""
    await site.context.clock.install()
    page = await with_open_list(site)
    await site.context.route(f"{SITE}/inbox-token", lambda route: route.fulfill(**response))
    await page.clock.fast_forward("20:00")
    await expect(page.get_by_text("Could not load your notifications")).to_be_visible()
    await expect(page.get_by_role("listitem")).to_have_count(0)
    await expect(bell_of(page)).to_have_accessible_name("Notifications")


async def test_bell_follows_token_url(site: Site) -> None:
    """The bell ends when `token-url` is removed, and starts when it arrives."""
    page = await with_open_list(site)
    await page.evaluate(f"{ELEMENT}.removeAttribute('token-url')")
    await expect(page.get_by_role("button")).to_have_count(0)
    assert await page.evaluate("counted.at(-1)") == 0
    await bob_signs_in(site)
    await page.evaluate(f"{ELEMENT}.setAttribute('token-url', '/inbox-token')")
    await opened(page)
    await expect(page.get_by_role("listitem")).to_contain_text("For Bob")


async def test_rendering_again_keeps_the_list(site: Site) -> None:
    """New functions, equal texts and another badge keep the list, and no count of 0 is invented."""
    page = await with_open_list(site)
    async with page.expect_response("**/v1/inbox/counts"):
        for _ in range(3):
            await page.evaluate(RENDER)
            await page.evaluate(f"{ELEMENT}.texts = {{}}; {ELEMENT}.setAttribute('badge', 'unread')")
    await expect(page.get_by_role("listitem")).to_be_visible()
    await page.evaluate(f"document.body.append({ELEMENT})")  # as Turbo does with a permanent element
    await expect(bell_of(page)).to_have_text("1")
    assert 0 not in await page.evaluate("counted")


@pytest.mark.parametrize("response", [{"status": 404}, {"content_type": "text/html", "body": "Shop"}])
async def test_missing_url_is_named(site: Site, response: dict) -> None:
    """If the own site responds instead of Tidings, the console names the attribute."""
    await site.context.route("**/v1/**", lambda route: route.fulfill(**response))
    async with site.context.expect_console_message(lambda one: one.type == "warning") as message:
        await site.open()
    assert "Set `url` to the address of your gateway" in (await message.value).text
