"""An application with a bell, in a real browser. Its back end and its bell use a real gateway."""

from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlsplit
from uuid import uuid4

import pytest
from playwright.async_api import Browser, BrowserContext, Locator, Page, Route, expect

from docs.markdown import ROOT
from inbox.conftest import Installation
from support.browsers import open_browser
from support.polling import eventually
from support.timeouts import TIMEOUT

PACKAGE = ROOT / "clients" / "inbox"
SITE = "http://shop.localhost"
PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>Shop</title>
<link rel="stylesheet" href="/style.css">
<script type="module" src="/inbox/tidings-inbox.js"></script>
<main><h1>Shop</h1><tidings-inbox token-url="/inbox-token"></tidings-inbox></main>
</html>"""
STYLE = ":root { color-scheme: light dark }"
# The strictest policy that a site with scripts and avatars can have.
POLICY = "default-src 'self'; img-src 'self' https://cdn.example; require-trusted-types-for 'script'"


@dataclass
class Site:
    """The application. Its reverse proxy forwards the paths of the inbox to the gateway."""

    installation: Installation
    context: BrowserContext
    person: str = field(default_factory=lambda: f"customer-{uuid4().hex[:8]}")
    errors: list[str] = field(default_factory=list)
    tokens: list[str] = field(default_factory=list)
    """Tokens that the back end returns before new ones."""
    preferences: bool = False
    """Whether new tokens open the preferences."""

    async def open(self, path: str = "/") -> Page:
        """Open a page in a new tab."""
        page = await self.context.new_page()
        page.set_default_timeout(TIMEOUT * 1_000)
        page.on("pageerror", lambda error: self.errors.append(str(error)))
        page.on("console", self._read)
        await page.goto(f"{SITE}{path}")
        return page

    async def ring(self, title: str = "Order 7", **content: object) -> str:
        """Send a message to the inbox, and wait for it, so that the next one is newer. Returns its id."""
        notification_id = await self.installation.notify(
            self.person, title, content={"inbox": {"title": title, **content}}
        )

        async def has_arrived() -> bool:
            response = await self.installation.api.get(f"/v1/notifications/{notification_id}")
            return response.json()["status"] in {"sent", "delivered"}

        await eventually(has_arrived)
        return notification_id

    async def answer(self, route: Route) -> None:
        """Answer a request of the browser."""
        path = urlsplit(route.request.url).path
        if path.startswith(("/inbox/", "/v1/")):
            await route.continue_(url=self.forwarded(route))
        elif path == "/inbox-token":
            await route.fulfill(json=self.tokens.pop(0) if self.tokens else await self._new_token())
        elif path == "/style.css":
            await route.fulfill(body=STYLE, content_type="text/css")
        else:
            headers = {"Content-Security-Policy": POLICY, "Content-Type": "text/html"}
            await route.fulfill(body=PAGE, headers=headers)

    def forwarded(self, route: Route) -> str:
        """The address of a request at the gateway."""
        return route.request.url.replace(SITE, self.installation.url)

    async def _new_token(self) -> str:
        return await self.installation.token_for(self.person, preferences=self.preferences)

    def _read(self, message: Any) -> None:
        # The browser also reports each response that is an error, which some tests cause.
        if message.type == "error" and "Failed to load resource" not in message.text:
            self.errors.append(message.text)


@pytest.fixture(scope="session")
async def browser() -> AsyncIterator[Browser]:
    """One browser for the suite."""
    async with open_browser() as browser:
        yield browser


@pytest.fixture
async def site(installation: Installation, browser: Browser) -> AsyncIterator[Site]:
    """The application, with a new person. Errors of scripts, or against its policy, fail the test."""
    context = await browser.new_context()
    site = Site(installation, context)
    await context.route(f"{SITE}/**", site.answer)
    yield site
    await context.unroute_all(behavior="ignoreErrors")  # the page may have sent another request
    await context.close()
    assert site.errors == []


def bell_of(page: Page) -> Locator:
    """The button with the bell, whose name contains the number of unread messages."""
    return page.locator("tidings-inbox").get_by_role("button").first


async def opened(page: Page) -> None:
    """Open the list with a click, and wait until it is loaded."""
    await bell_of(page).click()
    await expect(page.get_by_role("list")).to_have_attribute("aria-busy", "false")


def focus_in(page: Page) -> Any:
    """The name of the element that has the focus."""
    return page.evaluate(_FOCUSED)


_FOCUSED = """() => {
  const element = document.activeElement.shadowRoot?.activeElement ?? document.activeElement;
  return element.ariaLabel ?? element.textContent;
}"""


def without_signature(token: str) -> str:
    """A token of the same person that the gateway rejects, like one that has expired."""
    return f"{token.rpartition('.')[0]}.AAAA"
