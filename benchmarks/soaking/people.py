"""People in Chromium: an operator in the console, and users on a site with the bell."""

import asyncio
import random
import re
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from itertools import cycle
from urllib.parse import urlsplit

from aiohttp import web
from playwright.async_api import Browser, BrowserContext, Error, Page, Request, Response, expect

from inbox.browser.shop import bell_of, opened
from soaking.application import Application
from soaking.record import Record
from support.ports import free_port
from tidings.console.layout.navigation import NAVIGATION

SECONDS_ON_CONSOLE_PAGE = 5
SECONDS_OF_VISIT = (5, 40)
_PATIENCE_MS = 30_000
_WITH_UNREAD = re.compile("Unread")
_SITE = """<!doctype html>
<title>Shop</title>
<script type="module" src="{url}/inbox/tidings-inbox.js"></script>
<tidings-inbox token-url="{reader}/token"></tidings-inbox>"""


async def use_console(browser: Browser, record: Record, url: str, api_key: str) -> None:
    """Sign in once. Then open each page of the navigation in turn, and a notification's timeline."""
    page = await (await _watched_context(browser, record, url)).new_page()
    await page.goto(f"{url}/sign-in")
    await page.get_by_label("API key").fill(api_key)
    await page.get_by_role("button", name="Sign in").click()
    await page.wait_for_url(f"{url}/")
    paths = cycle(path for path, _, _ in NAVIGATION)
    while not record.is_over:
        with _recording_errors(record, "The console"):
            await _view(page, url + next(paths))
            if page.url == f"{url}/notifications":
                newest = page.locator('a[href^="/notifications/"]').first
                await _view(page, f"{url}{await newest.get_attribute('href')}")
    await page.context.close()


async def come_and_go(browser: Browser, record: Record, url: str, page_url: str) -> None:
    """Visit the site again and again with an empty cache, and read the messages in the bell."""
    lengths = random.Random(urlsplit(page_url).path)  # noqa: S311 - only the length of a visit
    while not record.is_over:
        with _recording_errors(record, "A visit"):
            async with await _watched_context(browser, record, url) as context:
                page = await context.new_page()
                await page.goto(page_url)
                await asyncio.sleep(lengths.uniform(*SECONDS_OF_VISIT))
                await _read_messages(page, record)


async def stay(browser: Browser, record: Record, url: str, page_url: str) -> None:
    """Keep one tab open for the whole time, so that its bell needs new tokens and streams."""
    page = await (await _watched_context(browser, record, url)).new_page()
    await page.goto(page_url)
    while not record.is_over:
        await asyncio.sleep(max(SECONDS_OF_VISIT))
        with _recording_errors(record, "The open tab"):
            await _read_messages(page, record)
    await page.context.close()


@asynccontextmanager
async def serving_site(application: Application, url: str) -> AsyncIterator[str]:
    """Run the application's site on an origin of its own. Each user has the page `/<id>`."""

    async def respond(request: web.BaseRequest) -> web.Response:
        reader, _, rest = request.path.strip("/").partition("/")
        if rest == "token":
            return web.json_response(await application.inbox_token(reader))
        return web.Response(text=_SITE.format(url=url, reader=reader), content_type="text/html")

    runner, port = web.ServerRunner(web.Server(respond, access_log=None)), free_port()
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    try:
        yield f"http://shop.localhost:{port}"
    finally:
        await runner.cleanup()


async def _view(page: Page, url: str) -> None:
    """Open a page of the console. If the session has ended, the console leads elsewhere."""
    await page.goto(url)
    await asyncio.sleep(SECONDS_ON_CONSOLE_PAGE)
    await expect(page).to_have_url(url, timeout=_PATIENCE_MS)


async def _read_messages(page: Page, record: Record) -> None:
    """Wait until the bell shows a new message, and mark all as read."""
    if record.elapsed + _PATIENCE_MS / 1_000 > record.seconds:
        return  # the last message may have been read
    await expect(bell_of(page)).to_have_accessible_name(_WITH_UNREAD, timeout=_PATIENCE_MS)
    await opened(page)
    await page.get_by_role("button", name="Mark all as read").click()
    await bell_of(page).click()


@contextmanager
def _recording_errors(record: Record, activity: str) -> Iterator[None]:
    try:
        yield
    except (AssertionError, Error) as error:
        record.fail(f"{activity}: {str(error).splitlines()[0]}")


async def _watched_context(browser: Browser, record: Record, url: str) -> BrowserContext:
    """A browser profile whose requests to Tidings are recorded."""

    async def record_size(request: Request) -> None:
        if request.url.startswith(url) and not urlsplit(request.url).path.endswith("/stream"):
            with suppress(Error):  # the tab was closed
                sizes = await request.sizes()
                size = sizes["responseHeadersSize"] + sizes["responseBodySize"]
                if size > 0:  # not from the cache
                    record.add_response(_kind_of(request), size)

    def check_status(response: Response) -> None:
        if response.status >= 400:  # noqa: PLR2004 - the first status of an error
            record.fail(f"{response.status} for {urlsplit(response.url).path}")

    def check_failure(request: Request) -> None:
        if request.failure != "net::ERR_ABORTED":  # the person left the page
            record.fail(f"{request.failure} for {urlsplit(request.url).path}")

    context = await browser.new_context()
    context.on("requestfinished", record_size)
    context.on("response", check_status)
    context.on("requestfailed", check_failure)
    context.on("weberror", lambda one: record.fail(f"A script: {one.error}"))
    return context


def _kind_of(request: Request) -> str:
    path = urlsplit(request.url).path
    return f"bell, {path}" if path.startswith(("/inbox/", "/v1/inbox")) else "console"
