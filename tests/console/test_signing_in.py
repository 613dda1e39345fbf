"""Signing in and out of the console, and text that was typed before a session ended."""

from html import unescape

import httpx
import pytest

from console.conftest import open_context, sign_in
from support.timeouts import TIMEOUT
from tidings.client.sdk import Tidings


async def test_signing_in_opens_the_requested_page(stack, browser):
    """A link leads to the sign-in page, and then to its own page. A wrong key causes an error message."""
    context = await open_context(stack, browser)
    page = await context.new_page()
    await page.goto("/?period=day")
    await page.get_by_label("API key").fill("tdg_live_nobody")
    await page.get_by_role("button", name="Sign in").click()
    await page.get_by_role("alert").filter(has_text="This key is unknown").wait_for()
    await page.get_by_label("API key").fill(stack.ready["api_key"])
    await page.get_by_role("button", name="Sign in").click()
    await page.wait_for_url("**/?period=day")
    (cookie,) = [one for one in await context.cookies() if "session" in one["name"]]
    assert (cookie["httpOnly"], cookie["sameSite"]) == (True, "Lax")
    assert cookie["value"] != stack.ready["api_key"]
    await context.close()


async def test_signing_in_behind_a_proxy_that_hides_referrers(stack, browser):
    """A proxy's `Referrer-Policy: no-referrer` does not make our own forms look like those of other sites."""

    async def add_policy(route):
        response = await route.fetch()
        await route.fulfill(response=response, headers=response.headers | {"referrer-policy": "no-referrer"})

    async with await open_context(stack, browser) as context:
        page = await context.new_page()
        await page.route("**/sign-in", add_policy, times=1)
        await page.goto("/sign-in")
        await page.get_by_label("API key").fill(stack.ready["api_key"])
        async with page.expect_response("**/sign-in") as signing_in:
            await page.get_by_role("button", name="Sign in").click()
        assert (await signing_in.value).status == 303


async def test_sign_in_page_shows_how_to_get_a_key(stack):
    """The page names the first key's variable, marked as code."""
    async with httpx.AsyncClient(base_url=stack.ready["console"]["url"], timeout=TIMEOUT) as client:
        assert "<code>TIDINGS_GATEWAY_BOOTSTRAP_API_KEY</code>" in (await client.get("/sign-in")).text


async def test_signing_in_without_tls_names_the_public_address(stack):
    """Browsers drop the cookie at an http address, unless it is a tunnel on their own machine."""
    url, form = stack.ready["console"]["url"], {"key": stack.ready["api_key"]}
    async with httpx.AsyncClient(base_url=f"http://127.0.0.1:{stack.port_base}", timeout=TIMEOUT) as client:
        plain, tunnel = [
            await client.post("/sign-in", data=form, headers={"Host": host, "Origin": f"http://{host}"})
            for host in ("app.platform.example", "127.0.0.1:9000")
        ]
    assert (plain.status_code, "set-cookie" in plain.headers, tunnel.status_code) == (422, False, 303)
    assert f"Open {url}" in unescape(plain.text)


async def test_signing_out_ends_the_session(stack, browser):
    """After signing out, the old cookie does not work, neither here nor in the gateway."""
    context = await open_context(stack, browser)
    page = await context.new_page()
    await sign_in(page, stack.ready["api_key"])
    (token,) = [one["value"] for one in await context.cookies() if "session" in one["name"]]
    await page.get_by_role("banner").locator("summary").click()
    await page.get_by_role("button", name="Sign out").click()
    await page.get_by_label("API key").wait_for()
    async with Tidings(stack.gateway, token) as tidings:
        with pytest.raises(Exception, match="unknown_api_key"):
            await tidings.sessions.current()
    await context.close()


async def test_forms_of_other_sites_are_refused(stack):
    """A form that comes from another site changes nothing, and no button here would send it again."""
    url = stack.ready["console"]["url"]
    async with httpx.AsyncClient(
        base_url=url, headers={"Origin": "https://elsewhere.example"}, timeout=TIMEOUT
    ) as client:
        for path in ("/sign-in", "/sign-out", "/access/01990c3e-0000-7000-8000-000000000000/revoke"):
            answer = await client.post(path, data={"key": stack.ready["api_key"]})
            assert (answer.status_code, "<form" in answer.text) == (403, False)
            assert "set-cookie" not in answer.headers


async def test_signing_out_of_an_expired_session(stack):
    """A person whose session has already ended can still sign out."""
    async with httpx.AsyncClient(base_url=stack.ready["console"]["url"], timeout=TIMEOUT) as client:
        await client.post("/sign-in", data={"key": stack.ready["api_key"]})
        async with Tidings(stack.gateway, client.cookies["__Host-tidings_session"]) as tidings:
            await tidings.sessions.end()
        answer = await client.post("/sign-out")
    assert (answer.status_code, answer.headers["location"]) == (303, "/sign-in")


async def test_invalid_input_never_causes_a_server_error(stack):
    """Invalid times, numbers and ids in addresses and hidden fields never cause a 500."""
    wrong = {"stopped": "x", "before": "y", "version": "9" * 999, "count": "x", "owner": "z", "since": "x"}
    async with httpx.AsyncClient(base_url=stack.ready["console"]["url"], timeout=TIMEOUT) as client:
        client.cookies.set("time_zone", "Asia/Tokyo")
        await client.post("/sign-in", data={"key": stack.ready["api_key"]})
        for path in (
            "/audit-log.csv?since=x",
            "/notifications?since=0001-01-01T00:00",
            "/dead-letters?since=x",
        ):
            assert (await client.get(path)).status_code < 500, path
        for path in ("/notifications/stop", "/templates/welcome/rollback", "/callbacks/new"):
            assert (await client.post(path, data=wrong)).status_code < 500, path


async def test_forged_sign_in_link_stays_on_the_console(stack):
    """After signing in with a forged link, people stay on the console, however often the link was encoded."""
    url = stack.ready["console"]["url"]
    leads = {
        "https://elsewhere.example": "/",
        "//elsewhere.example": "/",
        "/\\elsewhere.example": "/",
        "/%2felsewhere.example": "/",
        "/%25255celsewhere.example": "/",
        "/%09/elsewhere.example": "/",
        "/people/a%2Fb?name=50%25&next=//x": "/people/a%2Fb?name=50%25&next=//x",
    }
    async with httpx.AsyncClient(base_url=url, timeout=TIMEOUT) as client:
        for where, there in leads.items():
            answer = await client.post("/sign-in", data={"key": stack.ready["api_key"], "next": where})
            assert (answer.status_code, answer.headers["location"]) == (303, there)


async def test_large_forms_need_a_session(stack):
    """Large forms of people who are not signed in are rejected unread, and so are forms with many fields."""
    large, many = b"name=%41" + b"%C3%A4" * 400_000, b"a=&" * 300_000
    headers = {"Content-Type": "application/x-www-form-urlencoded"}
    async with httpx.AsyncClient(
        base_url=stack.ready["console"]["url"], headers=headers, timeout=TIMEOUT
    ) as client:
        client.cookies.set("tidings_session", "tdg_session_made_up")
        for path, form in (("/sign-in", large), ("/access/new", large), ("/sign-in", many)):
            answer = await client.post(path, content=form)
            assert (answer.status_code, "<form" in answer.text) == (413, False)
        client.cookies.clear()
        await client.post("/sign-in", data={"key": stack.ready["api_key"]})
        answer = await client.post("/access/new", content=large)
        assert (answer.status_code, f'value="A{"ä" * 400_000}"' in answer.text) == (422, True)
