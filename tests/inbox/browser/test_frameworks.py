"""The examples of the inbox's two pages, exactly as printed, in projects with Next.js, React and Vue.

The folder `frameworks` contains the applications around them.
"""

import json
import re
import shutil
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.async_api import Route, expect

from docs.markdown import ROOT, blocks
from inbox.browser.shop import PACKAGE, SITE, Site, bell_of
from support.npm import NEXT, NODE, install, run
from support.polling import eventually

pytestmark = pytest.mark.long

GATEWAY = "https://notify.example.com"
VITE = "node_modules/vite/bin/vite.js"
START_PAGES = {"next": "next/index.html", "react": "vite/react.html", "vue": "vite/vue.html"}


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """The installed project. It has examples/bell, and the guide's example, whose first line names it."""
    folder = tmp_path_factory.mktemp("frameworks")
    install(Path(__file__).with_name("frameworks"), folder)
    clone = tmp_path_factory.mktemp("clone")
    (clone / "dist").mkdir()
    run(clone / "dist", "npm", "pack", str(PACKAGE))  # `make dist` would also build the three other packages
    shutil.copytree(ROOT / "examples/bell", folder, dirs_exist_ok=True)
    for block in blocks(ROOT / "docs/inbox.md"):
        if block.info == "tsx":
            (folder / block.text.split()[1]).write_text(block.text, "utf-8")
        elif "npm install" in block.text:
            run(folder, "sh", "-ec", block.text.replace("/path/to/tidings", str(clone)))
    yield folder
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def built(project):
    """The folder with the applications. Next.js checks the types of all TSX files, and renders its pages."""
    run(project, NODE, NEXT, "build")
    assert "import.meta.url" not in run(project, NODE, VITE, "build").stderr
    return project / "built"


@pytest.mark.parametrize("framework", START_PAGES)
async def test_examples_in_a_browser(built: Path, site: Site, framework: str) -> None:
    """A link goes through the router, and after a sign-out the next person sees only their own inbox."""
    start = built / START_PAGES[framework]

    async def serve(route: Route) -> None:
        path = urlsplit(route.request.url).path
        file = start if path == "/" else start.parent / path[1:]
        if path == "/inbox-token":
            await route.fallback()
        else:
            await (route.fulfill(path=file) if file.is_file() else route.fulfill(status=404))

    async def forward(route: Route) -> None:
        if route.request.url.endswith("/stream"):  # Playwright can only pass on responses that end
            await route.abort()
        else:
            url = route.request.url.replace(GATEWAY, site.installation.url)
            await route.fulfill(response=await route.fetch(url=url))

    async def has_arrived() -> bool:
        async with site.installation.browser(await site.installation.token_for(site.person)) as browser:
            return (await browser.get("/v1/inbox/counts")).json()["unread"] == 1

    await site.context.route(f"{SITE}/**", serve)
    await site.context.route(f"{GATEWAY}/**", forward)
    await site.ring("For Ada", link="/orders/17")
    await eventually(has_arrived)
    page = await site.open()
    await page.evaluate("window.isFirstPage = true")
    await page.get_by_role("button", name="1 unread").click()
    await expect(page.get_by_role("listitem")).to_have_text("For Ada")
    await bell_of(page).click()
    await page.get_by_role("link", name="For Ada").click()
    await expect(page.get_by_role("heading")).to_have_text("Order 17")
    await expect(bell_of(page)).to_have_accessible_name("Notifications")
    assert await page.evaluate("window.isFirstPage")

    await page.get_by_role("button", name="Sign out").click()
    site.person += "-bob"
    await site.ring("For Bob")
    await eventually(has_arrived)
    await page.get_by_role("button", name="Sign in").click()
    await page.get_by_role("button", name="1 unread").click()
    await bell_of(page).click()
    await expect(page.get_by_role("listitem")).to_contain_text(["For Bob", "For Bob"])
    await expect(page.get_by_text("For Ada")).to_have_count(0)


def test_examples_on_a_server(project: Path) -> None:
    """React and Vue render the examples without a browser, and no timer is left."""
    run(project, NODE, VITE, "build", "--ssr", "server.js", "--outDir", "built/server")
    rendered = json.loads(run(project, NODE, "built/server/server.js").stdout)
    assert rendered.pop("timers") == []
    for html in rendered.values():
        assert "<tidings-inbox" in html
        assert "0 unread" in re.sub("<!--.*?-->", "", html)


def test_types_need_no_react(project: Path) -> None:
    """The types are valid in a project that does not have React."""
    options = ("--noEmit", "--strict", "--lib", "es2022,dom")
    run(PACKAGE, NODE, project / "node_modules/typescript/bin/tsc", *options, "tidings-inbox.d.ts")
