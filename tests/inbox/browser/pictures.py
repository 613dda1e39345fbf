"""Creates the pictures docs/images/inbox….png: a shop with a bell, on a desktop and on a phone.

Run it with `.venv/bin/python tests/inbox/browser/pictures.py`.
"""

import asyncio
import sys
from datetime import timedelta
from pathlib import Path

import asyncpg
import httpx
from playwright.async_api import Browser, async_playwright, expect

sys.path.insert(0, str(Path(__file__).parents[2]))

from inbox.browser.shop import Site, bell_of
from inbox.conftest import Installation
from push.browser.chromium import lean_chromium
from support.browsers import FLAGS
from support.stack import Stack, default_stack
from support.timeouts import TIMEOUT
from tidings.kit.ids import now

IMAGES = Path(__file__).parents[3] / "docs" / "images"
SIZES = {"": {"width": 760, "height": 600}, "-phone": {"width": 360, "height": 600}}
AVATAR = "https://cdn.example/grace.svg"
FACE = """<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 36 36" fill="#7a3b5c">
<path fill="#f3cfe0" d="M0 0h36v36H0Z"/><circle cx="18" cy="14" r="7"/><circle cx="18" cy="37" r="14"/>
</svg>"""
MESSAGES = [
    ("Welcome to the shop", "Your account is ready.", {"link": "/start"}, timedelta(days=9)),
    ("Your invoice for November", "€84.50, due on 5 January.", {"link": "/invoices/42"}, timedelta(days=2)),
    (
        "Grace asked about your review",
        "“Does the lamp also fit a low ceiling?”",
        {"link": "/r", "icon": AVATAR},
        timedelta(hours=3),
    ),
    ("New sign-in from Lisbon", "If this was not you, change your password.", {}, timedelta(minutes=31)),
    (
        "Your order is on its way",
        "It arrives tomorrow between 9:00 and 12:00.",
        {
            "link": "/orders/1041",
            "actions": [{"id": "track", "title": "Track parcel"}, {"id": "time", "title": "Change time"}],
        },
        timedelta(minutes=4),
    ),
]
READ = 2
"""This many of the oldest messages have been read."""
PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>Shop</title>
<link rel="stylesheet" href="/style.css">
<script type="module" src="TIDINGS/inbox/tidings-inbox.js"></script>
<header><b>Northwind</b>
<tidings-inbox token-url="/inbox-token" tabs='{"orders": "Orders", "reviews": "Reviews"}'></tidings-inbox>
<i>AL</i></header>
<main><h1>Your orders</h1><p></p><p></p><p></p></main>
</html>"""
STYLE = """
:root { color-scheme: light dark; --box: light-dark(#fff, #1a1c21); --line: light-dark(#e4e6eb, #34373f) }
body { margin: 0; font: 15px/1.5 system-ui, sans-serif; background: light-dark(#f6f7f9, #121317) }
header { display: flex; align-items: center; gap: 12px; padding: 8px 20px; background: var(--box) }
header { border-bottom: 1px solid var(--line) }
b { flex: 1; font-size: 17px }
i { width: 32px; line-height: 32px; border-radius: 50%; text-align: center; font: 600 12px/32px system-ui }
i { background: light-dark(#dfe7fb, #2b3a5f) }
main { padding: 4px 28px }
h1 { font-size: 22px }
p { height: 110px; border: 1px solid var(--line); border-radius: 12px; background: var(--box) }
"""


async def fill(stack: Stack, site: Site) -> None:
    """Send the messages, and give them their ages and marks."""
    for title, body, fields, _ in MESSAGES:
        notification = await site.ring(title, body=body, **fields)
        await stack.wait_settled(notification)
    connection = await asyncpg.connect(stack.ready["database"])
    rows = await connection.fetch("select id from inbox.items order by arrived")
    for number, (row, (*_, age)) in enumerate(zip(rows, MESSAGES, strict=True)):
        read_at = now() if number < READ else None
        await connection.execute(
            "update inbox.items set created_at = $1, seen_at = $2, read_at = $2 where id = $3",
            now() - age,
            read_at,
            row["id"],
        )
    await connection.close()


async def take(installation: Installation, browser: Browser, person: str) -> None:
    """Take a picture of each size, light and dark."""
    for name, size in SIZES.items():
        for scheme, ending in (("light", ""), ("dark", "-dark")):
            context = await browser.new_context(
                viewport=size, color_scheme=scheme, device_scale_factor=2, has_touch=name == "-phone"
            )
            site = Site(installation, context, person, preferences=True, page=PAGE, style=STYLE)
            await context.route(AVATAR, lambda route: route.fulfill(body=FACE, content_type="image/svg+xml"))
            async with site.serving():
                page = await site.open()
                await bell_of(page).click()
                await expect(page.get_by_role("listitem")).to_have_count(len(MESSAGES))
                await page.mouse.move(500, 200)
                await page.screenshot(path=IMAGES / f"inbox{name}{ending}.png")
                await context.close()


async def main() -> None:
    """Start the system, fill an inbox, and take the pictures."""
    async with default_stack() as stack, async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=lean_chromium(), args=FLAGS)
        headers = {"Authorization": f"Bearer {stack.ready['api_key']}"}
        async with httpx.AsyncClient(base_url=stack.gateway, headers=headers, timeout=TIMEOUT) as api:
            installation = Installation(None, stack.gateway, api)
            site = Site(installation, await browser.new_context())
            await fill(stack, site)
            await take(installation, browser, site.person)
        await browser.close()


if __name__ == "__main__":
    asyncio.run(main())
