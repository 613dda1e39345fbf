"""An application with a bell, in a real browser. Tidings is on another origin, behind nginx."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any
from uuid import uuid4

from aiohttp import web
from playwright.async_api import BrowserContext, Locator, Page, expect

from docs.markdown import ROOT
from inbox.conftest import Installation
from support.polling import eventually
from support.ports import free_port
from support.timeouts import TIMEOUT

PACKAGE = ROOT / "clients" / "inbox"
PORT = free_port()
SITE = f"http://shop.localhost:{PORT}"
PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>Shop</title>
<link rel="stylesheet" href="/style.css">
<script type="module" src="TIDINGS/inbox/tidings-inbox.js"></script>
<main><h1>Shop</h1><tidings-inbox token-url="/inbox-token"></tidings-inbox></main>
</html>"""
STYLE = ":root { color-scheme: light dark }"
# The strictest policy that a site with scripts and avatars can have.
POLICY = "default-src 'self' TIDINGS; img-src 'self' https://cdn.example; require-trusted-types-for 'script'"


@dataclass
class Site:
    """The application. In its `page` and `policy`, the word TIDINGS stands for the public URL."""

    installation: Installation
    context: BrowserContext
    person: str = field(default_factory=lambda: f"customer-{uuid4().hex[:8]}")
    errors: list[str] = field(default_factory=list)
    tokens: list[str] = field(default_factory=list)
    """Tokens that the back end returns before new ones."""
    preferences: bool = False
    """Whether new tokens open the preferences."""
    page: str = PAGE
    style: str = STYLE
    policy: str = POLICY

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

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        """Run the application's server. With routes of Playwright, the browser would send no preflights."""
        runner = web.ServerRunner(web.Server(self._respond, access_log=None))
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", PORT).start()
        try:
            yield
        finally:
            await runner.cleanup()

    async def _respond(self, request: web.BaseRequest) -> web.Response:
        if request.path == "/inbox-token":
            return web.json_response(self.tokens.pop(0) if self.tokens else await self._new_token())
        if request.path == "/style.css":
            return web.Response(text=self.style, content_type="text/css")
        url = self.installation.url
        headers = {"Content-Security-Policy": self.policy.replace("TIDINGS", url)}
        return web.Response(text=self.page.replace("TIDINGS", url), content_type="text/html", headers=headers)

    async def _new_token(self) -> str:
        return await self.installation.token_for(self.person, preferences=self.preferences)

    def _read(self, message: Any) -> None:
        # The browser also reports each response that is an error, which some tests cause.
        if message.type == "error" and "Failed to load resource" not in message.text:
            self.errors.append(message.text)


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
