"""A visit to the console that counts the clicks of a task."""

import re
from collections.abc import AsyncIterator

import pytest
from playwright.async_api import Page

from tidings.client.sdk import Tidings

_COUNT = """
const count = () => { sessionStorage.clicks = Number(sessionStorage.clicks ?? 0) + 1; };
addEventListener("click", ({ detail, target }) => {
  const field = target.closest("label")?.control;  // a click on a label is followed by one on its field
  // A key that presses a button causes a click without `detail`.
  if (detail && (!field || field === target)) count();
});
addEventListener("pointed", count);  // a click in the preview of an email, which runs no scripts
"""


class Visit:
    """A person does a task, which starts on the overview or in the search box.

    The pages count the clicks themselves. Typing is free, and so is moving to the field to type in.
    """

    def __init__(self, page: Page) -> None:
        self._page = page

    async def search(self, text: str) -> None:
        """Paste a text into the search box, and press Enter."""
        await self._page.goto("/senders")  # every page has the box, and the overview costs the most
        await self._page.keyboard.press("/")
        await self._page.keyboard.insert_text(text)
        await self._page.keyboard.press("Enter")

    async def open(self, name: str) -> None:
        """Click the name of a page in the navigation."""
        await self._page.goto("/")
        pages = self._page.get_by_role("navigation", name="Console pages")
        await pages.get_by_role("link", name=re.compile(rf"^{name}\b")).click()

    async def took(self, *, at_most: int) -> None:
        """Fail if the task took more clicks than this. The count then begins again."""
        clicks = await self._page.evaluate("Number(sessionStorage.clicks ?? 0)")
        assert clicks <= at_most, f"{clicks} clicks instead of {at_most}"
        await self._page.evaluate("sessionStorage.clicks = 0")


@pytest.fixture
async def visit(page: Page) -> Visit:
    """A person in the console."""
    await page.add_init_script(_COUNT)
    return Visit(page)


@pytest.fixture
async def tidings(stack) -> AsyncIterator[Tidings]:
    """The public API, to prepare data and to check results."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        yield tidings
