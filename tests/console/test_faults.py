"""The console during an outage of the gateway, and after a session has ended: typed text is never lost."""

import os
import signal
from contextlib import asynccontextmanager
from datetime import timedelta

import pytest
from playwright.async_api import expect

from console.conftest import open_context, sign_in, start_session
from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Role
from tidings.kit.ids import new_id, now

SEND = "/send?user=demo&template=welcome"


@asynccontextmanager
async def without(service, stack):
    """Prevents a restart of a service until the block ends."""
    os.kill(stack.pid, signal.SIGSTOP)
    killed = stack.kill(service)
    try:
        yield
    finally:
        os.kill(stack.pid, signal.SIGCONT)
        await eventually(lambda: stack.service_pid(service) != killed)
        await eventually(lambda: stack.is_up(service))


async def end_sessions_of(context, stack):
    """End the session of this browser without telling it."""
    (token,) = [one["value"] for one in await context.cookies() if "session" in one["name"]]
    async with Tidings(stack.gateway, token) as tidings:
        await tidings.sessions.end()


@pytest.mark.up
async def test_gateway_is_down(stack, page):
    """The page reports the outage and recovers automatically. A form keeps its text, and can be sent then."""
    other = await page.context.new_page()
    await page.goto(SEND)
    await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    await page.get_by_label("Name optional").fill("Typed before the outage")
    async with without("gateway", stack):
        await other.goto("/notifications")
        await expect(other.get_by_role("heading", name="The gateway is not responding")).to_be_visible()
        await page.get_by_role("button", name="Send", exact=True).click()
        # The preview of the typed text shows the same message in its own place.
        refused = page.locator("[role=alert][data-of='']")
        await expect(refused).to_contain_text("The gateway is not responding")
        await expect(page.get_by_label("Name optional")).to_have_value("Typed before the outage")
    await expect(other.get_by_role("heading", name="Notifications")).to_be_visible()
    await page.get_by_role("button", name="Send", exact=True).click()
    await page.wait_for_url("**/notifications/*")


@pytest.mark.up
async def test_audit_log_while_the_user_service_is_down(stack, page):
    """The log shows the changes in the other services, and says which are missing, but offers no file."""
    async with without("users", stack):
        await page.goto("/audit-log?subject=welcome")
        await page.get_by_text("This list is not complete. Changes to users").wait_for()
        await page.get_by_role("row").filter(has_text="created the template welcome").wait_for()
        await expect(page.get_by_role("link", name="Download as CSV")).to_have_count(0)
        answer = await page.request.get("/audit-log.csv")
        assert "This list is not complete" in await answer.text()


@pytest.mark.up
async def test_lists_while_the_user_service_hangs(stack, page):
    """Lists are shown without names, before the gateway gives up on the service for the third time."""
    await stack.accept()
    hanging = stack.service_pid("users")
    os.kill(hanging, signal.SIGSTOP)
    try:
        await page.goto("/notifications", timeout=20_000)
        await page.get_by_role("heading", name="Notifications").wait_for()
    finally:
        os.kill(hanging, signal.SIGCONT)


@pytest.mark.up
async def test_scheduled_notification_while_its_forecast_hangs(stack, page):
    """The page is shown without the forecast, before the gateway gives up on the service."""
    scheduled = await stack.accept(send_at=(now() + timedelta(days=1)).isoformat())
    hanging = stack.service_pid("email")
    os.kill(hanging, signal.SIGSTOP)
    try:
        await page.goto(f"/notifications/{scheduled}", timeout=20_000)
        await expect(page.locator(".answer")).to_contain_text("It is due")
    finally:
        os.kill(hanging, signal.SIGCONT)


async def test_unknown_addresses(page):
    """The page for a damaged or deleted link has the navigation, and says when notifications are deleted."""
    for name in ("damaged", new_id()):
        answer = await page.request.get(f"/notifications/{name}")
        assert answer.status == 404
        text = await answer.text()
        assert "Console pages" in text
        assert "deleted after 90 days" in text


async def test_missing_permission(stack, browser):
    """The page says in words what the person's role does not allow."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        key = await tidings.api_keys.create(NewApiKey(name="Only looks", role=Role.VIEWER))
    context = await open_context(stack, browser)
    await start_session(context, key.key)
    answer = await context.request.get("/access")
    assert answer.status == 403
    assert "Your role does not allow you to read API keys" in await answer.text()
    await context.close()


async def test_session_expires_while_a_form_is_open(stack, browser):
    """The form keeps its text and offers to sign in. Then it can be sent."""
    context = await open_context(stack, browser)
    page = await context.new_page()
    await start_session(context, stack.ready["api_key"])
    await page.goto(SEND)
    await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    await page.get_by_label("Name optional").fill("Typed before the end")
    await end_sessions_of(context, stack)
    await page.get_by_role("button", name="Send", exact=True).click()
    async with context.expect_page() as opened:
        # The preview of the typed text may show the same message before.
        await page.locator("[role=alert][data-of='']").get_by_role("link", name="Sign in").click()
    await sign_in(await opened.value, stack.ready["api_key"])
    await expect(page.get_by_label("Name optional")).to_have_value("Typed before the end")
    await page.get_by_role("button", name="Send", exact=True).click()
    await page.wait_for_url("**/notifications/*")
    await context.close()


async def test_without_javascript(stack, browser):
    """The same works without the script: after signing in, the page offers the typed text again."""
    context = await open_context(stack, browser, java_script_enabled=False)
    page = await context.new_page()
    await start_session(context, stack.ready["api_key"])
    await page.goto(SEND)
    await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    await page.get_by_label("Name optional").fill("Typed without a script")
    await end_sessions_of(context, stack)
    await page.get_by_role("button", name="Send", exact=True).click()
    await expect(page.get_by_role("alert")).to_contain_text("what you typed is still here")
    await page.get_by_label("API key").fill(stack.ready["api_key"])
    await page.get_by_role("button", name="Sign in").click()
    await page.get_by_role("button", name="Submit").click()
    await page.wait_for_url("**/notifications/*")
    await stack.wait_settled(page.url.rpartition("/")[2])
    assert any("Typed without a script" in email["subject"] for email in await stack.inbox())
    await context.close()
