"""Signing in to the console with an OpenID provider."""

import httpx
import pytest

from console.conftest import open_context
from support.timeouts import TIMEOUT
from tidings.client.sdk import Tidings
from tidings.console.sessions.provider import challenge_of


@pytest.fixture
async def context(stack, browser):
    """A browser whose user is not signed in."""
    context = await open_context(stack, browser)
    yield context
    await context.close()


@pytest.mark.long
async def test_signing_in_with_a_provider(context, stack, provider):
    """After signing in, people return to the page that they requested, with their own name and role."""
    await provider.add("grace", email="grace@example.com", roles=["developer"])
    page = await context.new_page()
    await page.goto("/people?locale=de")
    await page.get_by_role("link", name="Sign in with your work account").click()
    await page.get_by_placeholder("sub").fill("grace")
    await page.get_by_role("button", name="Authorize", exact=True).click()
    await page.wait_for_url("**/people?locale=de")
    await page.locator("summary").filter(has_text="grace@example.com").click()
    await page.get_by_text("developer").wait_for()
    assert await page.get_by_role("link", name="Audit log").count() == 0
    (cookie,) = [one for one in await context.cookies() if one["name"] == "__Host-tidings_session"]
    assert (cookie["httpOnly"], cookie["sameSite"]) == (True, "Lax")
    async with Tidings(stack.gateway, cookie["value"]) as hers:
        session = await hers.sessions.current()
    assert (session.person, session.role, session.api_key_id) == ("grace@example.com", "developer", None)


@pytest.mark.long
async def test_return_link_stays_on_the_console(stack, provider):
    """A forged return link leads to the console's first page, a real one to the page that it names."""
    await provider.add("joan", email="joan@example.com", roles=["viewer"])
    url = stack.ready["console"]["url"]
    for where, there in (
        ("/%252f/elsewhere.example", "/"),
        ("/people%3Fname%3D50%2525", "/people?name=50%25"),
    ):
        async with httpx.AsyncClient(base_url=url, timeout=TIMEOUT) as client:
            to_provider = await client.get(f"/sign-in/openid?next={where}")
            back = await client.post(to_provider.headers["location"], data={"sub": "joan"})
            answer = await client.get(back.headers["location"])
        assert (answer.status_code, answer.headers["location"]) == (303, there)


@pytest.mark.long
async def test_signing_in_without_a_role(context, provider):
    """People without a role are told so, and so are those whom the provider sends back without a code."""
    await provider.add("guest", email="guest@example.com")
    page = await context.new_page()
    await page.goto("/senders")
    await page.get_by_role("link", name="Sign in with your work account").click()
    await page.get_by_placeholder("sub").fill("guest")
    await page.get_by_role("button", name="Authorize", exact=True).click()
    await (
        page.get_by_role("alert")
        .filter(has_text="guest@example.com has no role in this installation")
        .wait_for()
    )
    assert await page.locator("[name=next]").input_value() == "/senders"
    await page.get_by_role("link", name="Sign in with your work account").click()
    await page.get_by_role("button", name="Deny").click()
    await page.get_by_role("alert").filter(has_text="You were not signed in").wait_for()


@pytest.mark.long
async def test_forged_sign_in_code(context):
    """A link with another person's code signs in nobody."""
    page = await context.new_page()
    await page.goto("/sign-in/openid/done?code=somebody-elses&state=guessed")
    await page.get_by_role("alert").filter(has_text="started in another browser").wait_for()


def test_the_challenge():
    """The challenge is the one in RFC 7636, appendix B."""
    verifier = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"
    assert challenge_of(verifier) == "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"
