"""The console for people who may read, but not change anything."""

from collections.abc import AsyncIterator
from datetime import timedelta
from uuid import uuid4

import pytest
from playwright.async_api import Page, expect

from console.conftest import open_context, start_session
from tidings.client.sdk import Tidings
from tidings.console.app import PAGES
from tidings.contracts.broadcasts import BroadcastNotification, NewBroadcast
from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent
from tidings.contracts.email import InlineEmail
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Role
from tidings.kit.ids import now


@pytest.fixture
async def viewer(stack, browser) -> AsyncIterator[Page]:
    """The browser of a person with the role `viewer`."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        key = await tidings.api_keys.create(NewApiKey(name=f"Mona {uuid4().hex}", role=Role.VIEWER))
    async with await open_context(stack, browser) as context:
        await start_session(context, key.key)
        yield await context.new_page()


async def test_pages_with_forms_say_at_once_who_can_use_them(viewer):
    """A page whose form the gateway would reject shows no form, but the roles that can use it."""
    paths = {
        path for route in PAGES if "GET" in route.http_methods for path in route.paths if "{" not in path
    }
    refused = set()
    for path in paths - {"/notifications.csv", "/audit-log.csv"}:
        answer = await viewer.request.get(path)
        html = await answer.text()
        if answer.status == 403:
            refused.add(path)
            assert "Ask a colleague with the role " in html, path
        else:
            assert '<button class="main"' not in html, path
    assert {"/send", "/broadcasts/new", "/new-template", "/access/new", "/audit-log"} <= refused


async def test_broadcasts_of_colleagues(stack, browser):
    """An operator reads a colleague's broadcast, finds its name in Results, and can only copy it."""
    name, content = f"News {uuid4().hex}", InlineContent(email=InlineEmail(subject="News", text="News"))
    news = BroadcastNotification(channel=Channel.EMAIL, content=content)
    later = now() + timedelta(days=1)
    async with (
        Tidings(stack.gateway, stack.ready["api_key"]) as tidings,
        await open_context(stack, browser) as context,
    ):
        key = await tidings.api_keys.create(NewApiKey(name=f"Olga {uuid4().hex}", role=Role.OPERATOR))
        sent = await tidings.broadcasts.send(
            NewBroadcast(
                request_id=uuid4().hex, name=name, audience="everyone", notification=news, send_at=later
            )
        )
        await start_session(context, key.key)
        page = await context.new_page()
        await page.goto("/results")
        await expect(page.get_by_role("option", name=name)).to_have_count(1)
        await page.goto("/broadcasts")
        await page.get_by_role("link", name=name).click()
        await expect(page.locator("#doing")).to_contain_text("Only its creator and admins can change")
        await expect(page.locator("#doing").locator("button, .button")).to_have_text(["Copy"])
        await tidings.broadcasts.stop(sent.id)


@pytest.mark.parametrize("path", ["/audiences/everyone", "/categories/general"])
async def test_forms_that_only_show_data_cannot_be_filled_in(viewer, path):
    """A form that the person can read, but not save, says who can save it, and its fields are locked."""
    await viewer.goto(path)
    await viewer.get_by_text("You can only read this. To change it, ask a colleague with the role").wait_for()
    await expect(viewer.get_by_label("Name", exact=True).first).to_be_disabled()
