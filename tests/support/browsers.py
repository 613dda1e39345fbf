"""A browser for tests of web pages."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
from playwright.async_api import Browser, async_playwright, expect

from push.browser.chromium import lean_chromium

SECONDS = 30.0
"""How long a page may take until it shows what a test expects."""

# Pages that a test answers itself may use the servers on this machine.
FLAGS = ("--disable-gpu", "--disable-features=LocalNetworkAccessChecks")


@asynccontextmanager
async def open_browser(tested: str) -> AsyncIterator[Browser]:
    """Chromium. Without it, the test is skipped, or fails in CI. `tested` names what was not tried then."""
    command = lean_chromium()
    if command is None:
        reason = f"CHROMIUM IS NOT INSTALLED: {tested} WAS NOT TRIED IN A BROWSER"
        (pytest.fail if "CI" in os.environ else pytest.skip)(reason)
    expect.set_options(timeout=SECONDS * 1_000)
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=command, args=FLAGS)
        yield browser
        await browser.close()
