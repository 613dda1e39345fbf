"""How bells stay up to date: many tabs, silence, expired tokens, and other people in the same browser."""

import re

from playwright.async_api import Page, Request, Route, expect

from inbox.browser.shop import SITE, Site, bell_of, opened, without_signature
from support.polling import eventually

ONE, TWO = (f"Notifications. Unread: {number}" for number in (1, 2))
STREAM = "/v1/inbox/stream"
SHOW = """state => {
  Object.defineProperty(document, "visibilityState", { configurable: true, get: () => state });
  document.dispatchEvent(new Event("visibilitychange"));
}"""
SIGN_IN = """() => {
  const getToken = async () => (await fetch("/inbox-token")).json();
  document.querySelector("tidings-inbox").getToken = getToken;
}"""


async def test_tabs_share_one_stream(site: Site) -> None:
    """Of eight tabs, one has a stream and informs the others. When it closes, another one takes over."""
    readers: list[Page] = []

    def note(request: Request) -> None:
        if STREAM in request.url:
            readers.append(request.frame.page)

    site.context.on("request", note)
    pages = [await site.open() for _ in range(8)]
    await eventually(lambda: len(readers) == 1)
    await site.ring()
    for page in pages:
        await expect(bell_of(page)).to_have_accessible_name(ONE)
    assert len(readers) == 1
    await readers[0].close()
    await eventually(lambda: len(readers) == 2)
    await site.ring()
    for page in pages:
        if page is not readers[0]:
            await expect(bell_of(page)).to_have_accessible_name(TWO)


async def test_silent_stream(site: Site) -> None:
    """Behind a proxy that buffers, or after sleep, the bell requests the counts, and then a new stream."""
    held = []
    await site.context.route(f"**{STREAM}", held.append, times=1)
    page = await site.context.new_page()
    await page.clock.install()
    await page.goto(SITE)
    await expect(bell_of(page)).to_have_accessible_name("Notifications")
    await eventually(lambda: len(held) == 1)
    await site.ring()
    async with page.expect_request(f"**{STREAM}"):
        await page.clock.fast_forward("08:00:00")
    await expect(bell_of(page)).to_have_accessible_name(ONE)
    await site.ring()
    await expect(bell_of(page)).to_have_accessible_name(TWO)


async def test_hidden_tab_ends_its_stream(site: Site) -> None:
    """A hidden tab has no stream. When it is shown again, it is up to date."""
    page = await site.context.new_page()
    await page.clock.install()
    async with page.expect_response(lambda response: STREAM in response.url):
        await page.goto(SITE)
    await page.evaluate(SHOW, "hidden")
    async with page.expect_event("requestfailed", lambda request: STREAM in request.url):
        await page.clock.fast_forward("01:00")
    await site.ring()
    await page.evaluate(SHOW, "visible")
    await expect(bell_of(page)).to_have_accessible_name(ONE)


async def test_rejected_token_is_replaced(site: Site) -> None:
    """If a token has expired, the page gets another one, and the person notices nothing."""
    site.tokens.append(without_signature(await site.installation.token_for(site.person)))
    await site.ring()
    page = await site.open()
    await expect(bell_of(page)).to_have_accessible_name(ONE)
    assert site.tokens == []


async def test_page_without_a_token_says_why(site: Site) -> None:
    """The console names the address, for example if the application responds with its sign-in page."""

    async def sign_in(route: Route) -> None:
        await route.fulfill(content_type="text/html", body="<p>Sign in</p>")

    await site.context.route(f"{SITE}/inbox-token", sign_in)
    async with site.context.expect_console_message(lambda one: one.type == "warning") as message:
        await site.open()
    assert f"{SITE}/inbox-token did not respond with JSON" in (await message.value).text


async def test_failed_change_is_repeated(site: Site) -> None:
    """A message that is read while the gateway restarts is read afterwards."""
    failed: list[Route] = []

    async def fail_once(route: Route) -> None:
        if route.request.method != "PATCH" or failed:
            await route.fallback()
            return
        failed.append(route)
        await route.fulfill(status=503)

    await site.ring()
    page = await site.open()
    await bell_of(page).click()
    await site.context.route("**/v1/inbox/*", fail_once)
    await page.get_by_role("button", name="Mark as read").click()
    await expect(bell_of(page)).to_have_accessible_name("Notifications")
    assert len(failed) == 1


async def test_other_person_in_same_browser(site: Site) -> None:
    """After another person has signed in, the bell shows nothing of the previous person."""
    await site.ring()
    page = await site.open()
    await expect(bell_of(page)).to_have_accessible_name(ONE)
    site.person = f"{site.person}-2"
    await page.evaluate(SIGN_IN)
    await expect(bell_of(page)).to_have_accessible_name("Notifications")


async def test_paths_forwarded_by_the_application(site: Site) -> None:
    """If the application forwards the paths of the inbox, its policy need not name Tidings."""

    async def forward(route: Route) -> None:
        if route.request.url.endswith(STREAM):  # Playwright can only pass on responses that end
            await route.abort()
        else:
            url = route.request.url.replace(SITE, site.installation.url)
            await route.fulfill(response=await route.fetch(url=url))

    site.page = site.page.replace("TIDINGS", "")
    site.policy = site.policy.replace("TIDINGS", "")
    for path in ("/inbox/", "/v1/inbox"):
        await site.context.route(re.compile(f"^{SITE}{path}"), forward)
    await site.ring()
    page = await site.open()
    await opened(page)
    await expect(page.get_by_role("listitem")).to_contain_text("Order 7")
