"""The installation, the browser and the application that the tests of the bell share."""

from collections.abc import AsyncIterator

import pytest
from playwright.async_api import Browser

from inbox.browser.shop import Site
from inbox.conftest import Installation
from support.browsers import open_browser
from support.connections import http_client
from support.hosted import HostedStack, hosted_stack


@pytest.hookimpl(tryfirst=True)
def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """All tests share one system."""
    if "stack" in metafunc.fixturenames:
        metafunc.parametrize("stack", ["@bell"], indirect=True, scope="session")


@pytest.fixture(scope="session")
async def stack() -> AsyncIterator[HostedStack]:
    """The recommended installation."""
    async with hosted_stack() as stack:
        yield stack


@pytest.fixture(scope="session")
async def installation(stack: HostedStack) -> AsyncIterator[Installation]:
    """Its API, with two categories."""
    async with http_client(stack.gateway, headers=stack.http.headers) as api:
        for name in ("Orders", "Offers"):
            (await api.put(f"/v1/categories/{name.lower()}", json={"name": name})).raise_for_status()
        yield Installation(None, stack.gateway, api)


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
    async with site.serving():
        yield site
        await context.unroute_all(behavior="ignoreErrors")  # the page may have sent another request
        await context.close()
    assert site.errors == []
