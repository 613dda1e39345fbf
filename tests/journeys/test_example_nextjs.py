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
from journeys.test_example_apps import email_to, is_erased, lists_of
from support.browsers import open_browser
from support.npm import NEXT, NODE, OPTIONS, install, run
from support.polling import eventually
from support.ports import free_port
from support.stack import Stack, default_stack
from support.timeouts import TIMEOUT
from tidings_client import AsyncTidings

pytestmark = [pytest.mark.journey, pytest.mark.long]

EXAMPLE = ROOT / "examples" / "nextjs"
SECRET = f"whsec_{b64encode(bytes(range(32))).decode()}"
BOUNCES = "bounced@simulator.tidings.test"
ROUTE = """import { tidings } from "tidings-client";

export const runtime = "%s";

export async function POST(request: Request) {
  const message = { category: "general", subject: "Hello", text: "It works." };
  return Response.json(await tidings.send(await request.text(), message));
}
"""
RUNTIMES = ("nodejs", "edge")
NEWSLETTERS = ("weekly", "offers")
WARNINGS = "stderr.txt"


@pytest.fixture
def project(tmp_path: Path) -> Iterator[Path]:
    """The built example, with one more route for each runtime. The build has no API key."""
    install(EXAMPLE, tmp_path)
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
    """An installation that the README's program has set up, and a client of the running example."""
    port = free_port()
    url = f"http://127.0.0.1:{port}"
    async with (
        default_stack(TIDINGS_CALLBACK_HOSTS=f"127.0.0.1:{port}") as stack,
        httpx.AsyncClient(base_url=url, timeout=TIMEOUT) as http,
    ):
        settings = {
            "SHOP_URL": url,
            "TIDINGS_URL": stack.gateway,
            "TIDINGS_API_KEY": stack.ready["api_key"],
            "TIDINGS_CALLBACK_SECRET": SECRET,
            "TIDINGS_PATIENCE": str(TIMEOUT),
        }
        program = re.search(r" -e '(.+?)'", (EXAMPLE / "README.md").read_text("utf-8"), re.DOTALL)[1]
        program = program.replace("http://127.0.0.1:3000", url)
        set_up = await asyncio.to_thread(run, project, NODE, "--input-type=module", "-e", program, **settings)
        assert set_up.stderr == ""
        with (project / WARNINGS).open("wb") as warnings:
            server = await asyncio.create_subprocess_exec(
                *(NODE, NEXT, "start", "--hostname", "127.0.0.1", "--port", str(port)),
                cwd=project,
                env=OPTIONS | settings,
                stderr=warnings,
            )

        async def responds() -> bool:
            assert server.returncode is None, (project / WARNINGS).read_text("utf-8")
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


async def find_link(stack: Stack, address: str) -> str:
    return re.search(r"http\S+/confirm\?\S+", await email_to(stack, address, "Confirm"))[0]


async def send_newsletters(stack: Stack, *addresses: str) -> list[tuple[str, str]]:
    """Send an issue of each newsletter. Returns each list and address that it has reached."""
    issue = secrets.token_hex(6)
    async with AsyncTidings(stack.gateway, stack.ready["api_key"], patience=TIMEOUT) as client:
        for name in NEWSLETTERS:
            subject = f"{name} {issue}"
            sent = await client.send_broadcast(
                name, subject=subject, text="Unsubscribe: {{ unsubscribe_url }}", request_id=f"{name}-{issue}"
            )

            async def is_finished(broadcast_id=sent.id) -> bool:
                return (await client.read_broadcast(broadcast_id)).status == "finished"

            await eventually(is_finished)
    emails = [(one["subject"], address) for address in addresses for one in await stack.inbox(address)]
    return sorted((subject.split()[0], address) for subject, address in emails if issue in subject)


async def play_life(stack: Stack, http: httpx.AsyncClient, page: Page, project: Path) -> None:
    """Sign up, join two newsletters, leave one, change the address, delete the account, and return."""
    first, second = (f"{secrets.token_hex(6)}@example.com" for _ in range(2))
    await sign_up(page, first, "<Ada>")
    link = await find_link(stack, first)
    assert (await http.get(link)).status_code == 403, "the link works without the customer's session"
    await page.goto(link)
    assert "<Ada>" in await email_to(stack, first, "Welcome")
    await expect(page.get_by_role("button", name="Unread: 1")).to_be_visible()
    users = await stack.http.get(f"{stack.gateway}/v1/users", params={"email": first})
    [user] = users.json()["users"]
    assert user["confirmed"]["email"]

    await press(page, "Subscribe to Weekly news", "You have subscribed to Weekly news")
    await press(page, "Subscribe to Offers", "You have subscribed to Offers")
    assert await send_newsletters(stack, first) == [("offers", first), ("weekly", first)]
    await press(page, "Unsubscribe from Offers", "You have unsubscribed from Offers")
    assert await lists_of(stack, user["id"]) == ["weekly"]

    await page.get_by_label("Email").fill(second)
    await press(page, "Change address", "Please open the link")
    link = await find_link(stack, second)
    assert await is_erased(stack, second), "the link has left a guest"
    assert await send_newsletters(stack, first, second) == [("weekly", first)]
    await page.goto(link)
    assert await send_newsletters(stack, first, second) == [("weekly", second)]

    await page.get_by_role("button", name="Delete account").click()
    await email_to(stack, second, "Goodbye")
    await eventually(lambda: is_erased(stack, second))
    assert await is_erased(stack, first)
    assert await send_newsletters(stack, first, second) == []
    assert (project / WARNINGS).read_text("utf-8") == ""

    await stack.clear()
    await sign_up(page, second, "Ada")
    await page.goto(await find_link(stack, second))
    await email_to(stack, second, "Welcome")
    users = await stack.http.get(f"{stack.gateway}/v1/users", params={"email": second})
    [user] = users.json()["users"]
    assert [one["category"] for one in user["opt_outs"]] == ["offers"], "the deletion has added one"
    await press(page, "Subscribe to Weekly news", "You have subscribed to Weekly news")
    assert await send_newsletters(stack, first, second) == [("weekly", second)]


async def test_nextjs_example(shop: tuple[Stack, httpx.AsyncClient], project: Path) -> None:
    """A customer's whole life works. A bounce shows at the bell. Both runtimes send."""
    stack, http = shop
    assert (await http.get("/inbox-token")).status_code == 401
    assert (await http.post("/callback", json={"type": "notification.bounced"})).status_code == 401

    async with open_browser() as browser:
        page = await browser.new_page()
        page.set_default_timeout(TIMEOUT * 1_000)
        errors = []
        page.on("pageerror", lambda error: errors.append(str(error)))
        await page.goto(str(http.base_url))
        await play_life(stack, http, page, project)

        await page.context.clear_cookies()
        await page.reload()
        await sign_up(page, BOUNCES, "Bo")
        await page.get_by_role("button", name="Unread: 1").click()
        await expect(page.get_by_role("listitem")).to_have_count(1)
        await expect(page.get_by_text(f"Our email to {BOUNCES} was returned.")).to_be_visible()
        await page.reload()  # the open bell may cover the button
        await page.get_by_role("button", name="Delete account").click()
        await eventually(lambda: is_erased(stack, BOUNCES))
        assert errors == []
    assert (project / WARNINGS).read_text("utf-8") == ""

    for runtime in RUNTIMES:
        assert (await http.post(f"/{runtime}", content=f"{runtime}@example.com")).is_success
        assert "It works." in await email_to(stack, f"{runtime}@example.com", "Hello")
