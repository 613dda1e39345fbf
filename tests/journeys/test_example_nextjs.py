"""`examples/nextjs`, built outside the repository with both npm packages, and used in a browser."""

import asyncio
import re
import secrets
import shutil
from base64 import b64encode
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import httpx
import pytest
from playwright.async_api import Page, expect

from docs.markdown import ROOT
from journeys.test_example_apps import email_to, is_erased, lists_of, put_newsletter
from support.browsers import open_browser
from support.npm import NEXT, NODE, OPTIONS, install, run
from support.polling import eventually
from support.ports import free_port
from support.stack import Stack, default_stack
from support.timeouts import TIMEOUT

pytestmark = [pytest.mark.journey, pytest.mark.long]

SECRET = f"whsec_{b64encode(bytes(range(32))).decode()}"
BOUNCES = "bounced@simulator.tidings.test"
ROUTE = """import { tidings } from "tidings-client";

export const runtime = "%s";

export async function POST(request: Request) {
  return Response.json(await tidings.send(await request.text(), { subject: "Hello", text: "It works." }));
}
"""
RUNTIMES = ("nodejs", "edge")


@pytest.fixture
def project(tmp_path: Path) -> Iterator[Path]:
    """The built example, with one more route for each runtime. The build has no API key."""
    install(ROOT / "examples" / "nextjs", tmp_path)
    packed = run(tmp_path, "npm", "pack", ROOT / "clients" / "typescript", ROOT / "clients" / "inbox")
    run(tmp_path, "npm", "install", *(f"./{name}" for name in packed.stdout.split()))
    for runtime in RUNTIMES:
        (tmp_path / "app" / runtime).mkdir()
        (tmp_path / "app" / runtime / "route.ts").write_text(ROUTE % runtime)
    run(tmp_path, NODE, NEXT, "build")
    yield tmp_path
    shutil.rmtree(tmp_path / "node_modules")


@pytest.fixture
async def shop(project: Path) -> AsyncIterator[tuple[Stack, httpx.AsyncClient]]:
    """An installation, and a client of the running example, which gets its callbacks."""
    port = free_port()
    url = f"http://127.0.0.1:{port}"
    async with (
        default_stack(TIDINGS_CALLBACK_HOSTS=f"127.0.0.1:{port}") as stack,
        httpx.AsyncClient(base_url=url, timeout=TIMEOUT) as http,
    ):
        endpoint = {"url": f"{url}/callback", "events": ["notification.bounced"], "secret": SECRET}
        added = await stack.http.put(f"{stack.gateway}/v1/callback-endpoints/named/shop", json=endpoint)
        assert added.is_success, added.text
        await put_newsletter(stack)
        settings = {
            "SHOP_URL": url,
            "TIDINGS_URL": stack.gateway,
            "TIDINGS_API_KEY": stack.ready["api_key"],
            "TIDINGS_CALLBACK_SECRET": SECRET,
        }
        server = await asyncio.create_subprocess_exec(
            *(NODE, NEXT, "start", "--hostname", "127.0.0.1", "--port", str(port)),
            cwd=project,
            env=OPTIONS | settings,
        )

        async def responds() -> bool:
            assert server.returncode is None, "Next.js has ended"
            try:
                return (await http.get("/")).is_success
            except httpx.TransportError:
                return False

        try:
            await eventually(responds)
            yield stack, http
        finally:
            if server.returncode is None:
                server.kill()
            await server.wait()


async def sign_up(page: Page, address: str, name: str) -> None:
    """Send the form, and wait for its response."""
    await page.get_by_label("Email").fill(address)
    await page.get_by_label("Name").fill(name)
    await page.get_by_role("button", name="Sign up").click()
    await expect(page.get_by_text(f"Please confirm {address}")).to_be_visible()


async def press(page: Page, button: str, notice: str) -> None:
    """Press a button, and wait for its response."""
    await page.get_by_role("button", name=button, exact=True).click()
    await expect(page.locator("output")).to_contain_text(notice)


async def test_nextjs_example(shop: tuple[Stack, httpx.AsyncClient]) -> None:
    """A customer confirms, subscribes and is erased. A bounce shows at the bell. Both runtimes send."""
    stack, http = shop
    assert (await http.get("/inbox-token")).status_code == 401
    assert (await http.post("/callback", json={"type": "notification.bounced"})).status_code == 401
    for runtime in RUNTIMES:
        assert (await http.post(f"/{runtime}", content=f"{runtime}@example.com")).is_success
        assert "It works." in await email_to(stack, f"{runtime}@example.com", "Hello")

    async with open_browser() as browser:
        page = await browser.new_page()
        page.set_default_timeout(TIMEOUT * 1_000)
        errors = []
        page.on("pageerror", lambda error: errors.append(str(error)))
        await page.goto(str(http.base_url))
        address = f"{secrets.token_hex(6)}@example.com"
        await sign_up(page, address, "<Ada>")
        link = re.search(r"http\S+/confirm\?\S+", await email_to(stack, address, "Confirm"))[0]
        assert (await http.get(link)).status_code == 403, "the link works without the customer's session"
        await page.goto(link)
        assert "<Ada>" in await email_to(stack, address, "Welcome")
        await expect(page.get_by_role("button", name="Unread: 1")).to_be_visible()

        users = await stack.http.get(f"{stack.gateway}/v1/users", params={"email": address})
        [user] = users.json()["users"]
        assert user["confirmed"]["email"]
        await press(page, "Subscribe", "You have subscribed")
        assert await lists_of(stack, user["id"]) == ["newsletter"]
        await press(page, "Unsubscribe", "You have unsubscribed")
        assert await lists_of(stack, user["id"]) == []
        await page.get_by_role("button", name="Delete account").click()
        await email_to(stack, address, "Goodbye")
        await eventually(lambda: is_erased(stack, address))

        await sign_up(page, BOUNCES, "Bo")
        await page.get_by_role("button", name="Unread: 1").click()
        await expect(page.get_by_role("listitem")).to_have_count(1)
        await expect(page.get_by_text(f"Our email to {BOUNCES} was returned.")).to_be_visible()
        await page.reload()  # the open bell may cover the button
        await page.get_by_role("button", name="Delete account").click()
        await expect(page.get_by_text("You never confirmed your address")).to_be_visible()
        assert errors == []
