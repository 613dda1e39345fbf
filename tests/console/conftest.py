"""A running system with a browser on its console. The tests of the console share both."""

from collections.abc import AsyncIterator, Awaitable, Callable

import pytest
from playwright.async_api import Browser, BrowserContext, Page, StorageState, expect

from console.callback_receiver import Receiver, callback_receiver
from support.browsers import assert_accessible, open_browser
from support.hosted import SMS_PROVIDERS, hosted_stack
from support.openid_provider import CLIENT, OpenIdProviderProcess, openid_provider
from support.ports import free_port
from support.stack import Stack, default_stack
from support.timeouts import TIMEOUT

OFFERS = "+12025550102"


@pytest.fixture(scope="session")
def receiver_port() -> int:
    """The hosts on which a test can receive callbacks."""
    return free_port()


@pytest.fixture
async def receiver(receiver_port: int) -> AsyncIterator[Receiver]:
    """A server to which the gateway may send callbacks."""
    async with callback_receiver(receiver_port) as receiver:
        yield receiver


@pytest.fixture(scope="session")
async def provider() -> AsyncIterator[OpenIdProviderProcess]:
    """The OpenID provider for signing in."""
    async with openid_provider() as provider:
        yield provider


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """The tests share `tidings serve` behind nginx. Those with the mark `up` share a `tidings up`."""
    if "stack" in metafunc.fixturenames:
        system = "@separate" if metafunc.definition.get_closest_marker("up") else "@console"
        metafunc.parametrize("stack", [system], indirect=True, scope="session")


@pytest.fixture(scope="session")
async def stack(
    request: pytest.FixtureRequest, receiver_port: int, provider: OpenIdProviderProcess
) -> AsyncIterator[Stack]:
    """An installation in which callbacks are retried after an hour, and one number is for advertising."""
    table = "[providers.simulator]\n"
    start = default_stack if request.param == "@separate" else hosted_stack
    async with start(
        TIDINGS_SMS_PROVIDERS=SMS_PROVIDERS.replace(table, f'{table}advertising_from = ["{OFFERS}"]\n'),
        TIDINGS_CALLBACK_HOSTS=f"127.0.0.1:{receiver_port}",
        TIDINGS_GATEWAY_CALLBACK_RETRY_DELAYS="3600",
        TIDINGS_OPENID_ISSUER=provider.url,
        TIDINGS_OPENID_CLIENT_ID=CLIENT,
        TIDINGS_CONSOLE_OPENID_CLIENT_SECRET="shown by the provider",
    ) as stack:
        yield stack


@pytest.fixture(scope="session")
async def browser() -> AsyncIterator[Browser]:
    """One browser for the suite."""
    async with open_browser() as browser:
        yield browser


@pytest.fixture(scope="session")
async def signed_in(stack: Stack, browser: Browser) -> StorageState:
    """The cookies of a user who has signed in with the first key."""
    async with await open_context(stack, browser) as context:
        await sign_in(await context.new_page(), str(stack.ready["api_key"]))
        return await context.storage_state()


@pytest.fixture
async def page(stack: Stack, browser: Browser, signed_in: StorageState) -> AsyncIterator[Page]:
    """A page for that user. An error in a script fails the test."""
    async with await open_context(stack, browser, storage_state=signed_in) as context:
        page, errors = await context.new_page(), []
        page.on("pageerror", errors.append)
        yield page
    assert errors == []


@pytest.fixture
async def plain_page(stack: Stack, browser: Browser, signed_in: StorageState) -> AsyncIterator[Page]:
    """A page for that user that runs no scripts."""
    context = await open_context(stack, browser, storage_state=signed_in, java_script_enabled=False)
    async with context:
        yield await context.new_page()


@pytest.fixture
def check(page: Page) -> Callable[[], Awaitable[None]]:
    """Fails if axe-core finds a problem on the page, or if a name in it is not marked as code."""

    async def find_nothing() -> None:
        await expect(page.locator("[aria-busy]")).to_have_count(0)
        await assert_accessible(page)
        assert await page.evaluate(_RAW_NAMES) == []

    return find_nothing


_RAW_NAMES = """() => {
  const main = document.querySelector("main").cloneNode(true);
  for (const one of main.querySelectorAll("code, pre, textarea")) one.remove();
  return main.textContent.match(/`[^`]*`/g) ?? [];
}"""


async def open_context(stack: Stack, browser: Browser, **options: object) -> BrowserContext:
    """A new browser on the console."""
    context = await browser.new_context(base_url=stack.ready["console"]["url"], **options)
    context.set_default_timeout(TIMEOUT * 1_000)
    return context


async def start_session(context: BrowserContext, key: str) -> None:
    """Sign in without loading a page."""
    answer = await context.request.post("/sign-in", form={"key": key}, max_redirects=0)
    assert answer.status == 303


async def sign_in(page: Page, key: str) -> None:
    """Sign in as a person does."""
    await page.goto("/")
    await page.get_by_label("API key").fill(key)
    await page.get_by_role("button", name="Sign in").click()
    await page.wait_for_url(lambda url: "/sign-in" not in url)


async def tab_to(page: Page, name: str) -> None:
    """Press Tab until the element with this name has the focus."""
    for _ in range(150):
        await page.keyboard.press("Tab")
        if name in await page.evaluate(_FOCUSED):
            return
    raise AssertionError(f"Tab does not lead to {name!r}")


_FOCUSED = """() => {
  const one = document.activeElement;  // a frame, while something in it has the focus
  const labels = [...(one.labels ?? [])].map((label) => label.textContent);
  return [one.ariaLabel, ...labels, one.textContent].join(" ");
}"""
