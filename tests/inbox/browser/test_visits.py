"""Many visits to a page with the bell do not wear out the recommended installation."""

import psutil
import pytest
from playwright.async_api import expect

from inbox.browser.shop import SITE, bell_of, opened
from support.connections import http_client

pytestmark = pytest.mark.long

PREFLIGHT = {
    "Origin": SITE,
    "Access-Control-Request-Method": "GET",
    "Access-Control-Request-Headers": "authorization",
}
VISITS = 200
PREFLIGHTS_PER_VISIT = 100
FIRST_VISITS = 10


async def test_visits_and_preflights(stack, site):
    """No request fails, and the memory stays within a tenth of that after the first thousand preflights."""
    failures, memory = [], []
    site.context.on("response", lambda one: one.status >= 400 and failures.append((one.status, one.url)))
    async with http_client(stack.gateway, headers=PREFLIGHT) as other_browsers:
        for number in range(VISITS):
            site.person = f"visitor-{number}"
            await site.ring()
            async with await site.open() as page:
                await expect(bell_of(page)).to_have_accessible_name("Notifications. Unread: 1")
                await opened(page)
                await page.get_by_role("button", name="Mark as read").click()
                await expect(bell_of(page)).to_have_accessible_name("Notifications")
            for _ in range(PREFLIGHTS_PER_VISIT):
                assert (await other_browsers.options("/v1/inbox/counts")).status_code == 204
            memory.append(psutil.Process(stack.pid).memory_info().rss)
    assert failures == []
    assert memory[-1] <= 1.1 * memory[FIRST_VISITS - 1]
