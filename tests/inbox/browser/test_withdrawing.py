"""An application withdraws a deleted comment while its followers look at their bells."""

import asyncio
import re
import subprocess
import sys
from collections.abc import AsyncIterator
from uuid import uuid4

import pytest
from playwright.async_api import Browser, expect

from inbox.browser.shop import Site, bell_of, opened
from support.hosted import HostedStack
from support.polling import eventually
from support.timeouts import TIMEOUT

STATE = "document.querySelector('tidings-inbox').inbox.getState()"
APPLICATION = """
import sys
from tidings_client import tidings
print(tidings.withdraw(request_id=sys.argv[1]).withdrawn)
"""


@pytest.fixture
async def colleague(site: Site, browser: Browser) -> AsyncIterator[Site]:
    """The same application in the browser of another user."""
    async with await browser.new_context() as context:
        other = Site(site.installation, context, errors=site.errors)
        token = await site.installation.token_for(other.person)
        await context.route("**/inbox-token", lambda route: route.fulfill(json=token))
        yield other


async def test_withdrawn_comment_leaves_open_bells(stack: HostedStack, site: Site, colleague: Site) -> None:
    """One call of the client removes a comment from two followers' open bells, and leaves the other."""
    api, topic = site.installation.api, f"page:{uuid4()}"
    pages = [await site.open(), await colleague.open()]
    for page in pages:
        await opened(page)
    followers = {"add": [site.person, colleague.person]}
    (await api.post(f"/v1/topics/{topic}/followers", json=followers)).raise_for_status()
    for title in ("Kept", "Deleted"):
        request = {"request_id": f"{topic}-{title}", "to": {"followers": True}, "topic": topic}
        await site.installation.notify(None, title, **request)
    for page in pages:
        await expect(page.get_by_role("listitem")).to_have_count(2)

    printed = await asyncio.to_thread(
        subprocess.check_output,
        [sys.executable, "-c", APPLICATION, f"{topic}-Deleted"],
        env=stack.client_variables | {"TIDINGS_PATIENCE": "60"},
        text=True,
        timeout=TIMEOUT,
    )

    assert printed == "2\n"
    for page in pages:
        await expect(page.get_by_role("listitem")).to_have_text([re.compile("Kept")])
        await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 1")


async def test_withdrawn_message_leaves_without_a_stream(site: Site) -> None:
    """Marking all as read changes nothing on the server, but shows the bell that something else has."""
    await site.context.route("**/v1/inbox/stream*", lambda route: route.abort())
    api = site.installation.api
    deleted = await site.ring("Deleted")
    await site.ring("Kept")
    page = await site.open()
    await opened(page)
    await eventually(lambda: page.evaluate(f"{STATE}.counts.unseen === 0"))
    await page.get_by_role("button", name="Mark as read").first.click()
    await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 1")
    await site.context.route("**/v1/inbox/counts*", lambda route: route.abort())

    request_id = (await api.get(f"/v1/notifications/{deleted}")).json()["request_id"]
    withdrawal = {"request_ids": [request_id], "withdraw": True}
    assert (await api.post("/v1/notifications/cancel", json=withdrawal)).json()["withdrawn"] == 1
    await page.get_by_role("button", name="Mark all as read").click()

    await expect(page.locator('[part~="title"] bdi')).to_have_text(["Kept"])
