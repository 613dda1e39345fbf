"""A browser for tests of web pages."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from axe_playwright_python.base import AXE_SCRIPT, AxeResults
from playwright.async_api import Browser, Page, async_playwright, expect

from push.browser.chromium import CHEAP_FLAGS, COSTLY_FEATURES, chromium, lean_chromium
from support.certificates import trusted_certificates
from support.timeouts import TIMEOUT

DISABLED_FEATURES = (
    "LocalNetworkAccessChecks",  # pages that a test answers itself may use the servers on this machine
    *COSTLY_FEATURES,
)
FLAGS = (*CHEAP_FLAGS, f"--disable-features={','.join(DISABLED_FEATURES)}")
_KEEPING_PAGES = (
    "--enable-features=CacheControlNoStoreEnterBackForwardCache:level/restore-unless-cookie-change",
)


@asynccontextmanager
async def open_browser(*, keeps_pages: bool = False) -> AsyncIterator[Browser]:
    """Chromium, which trusts the certificate of `support.nginx`. Without it, the test is skipped.

    With `keeps_pages`, Back shows pages from memory, even those with `no-store`, as Chrome does for users.
    """
    command = chromium() if keeps_pages else lean_chromium()
    flags = _KEEPING_PAGES if keeps_pages else FLAGS
    ignored = ["--disable-back-forward-cache"] if keeps_pages else None
    trust = f"--ignore-certificate-errors-spki-list={trusted_certificates().key_digest('good')}"
    expect.set_options(timeout=TIMEOUT * 1_000)
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(
            executable_path=command, args=[*flags, trust], ignore_default_args=ignored
        )
        yield browser
        await browser.close()


async def assert_accessible(page: Page) -> None:
    """Fails if axe-core finds a problem on the page."""
    if not await page.evaluate("'axe' in window"):
        # `page.evaluate` uses `eval`, which would compile the script again for each page.
        session = await page.context.new_cdp_session(page)
        await session.send("Runtime.evaluate", {"expression": f"{AXE_SCRIPT}\n;undefined"})
        await session.detach()
    results = AxeResults(await page.evaluate("axe.run({ reporter: 'no-passes' })"))
    assert results.violations_count == 0, results.generate_report()
