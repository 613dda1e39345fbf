"""Creates the pictures docs/images/<id>.png: the email of each ready-made template, with its sample.

Run it with `.venv/bin/python tests/templates/pictures.py`.
"""

import asyncio
import json
import sys
from pathlib import Path

from playwright.async_api import async_playwright

sys.path.insert(0, str(Path(__file__).parents[1]))

from push.browser.chromium import lean_chromium
from support.browsers import FLAGS
from support.commands import run_command

ROOT = Path(__file__).parents[2]
IMAGES = ROOT / "docs" / "images"
READY_MADE = ROOT / "src" / "tidings" / "templates" / "ready_made"
SIZE = {"width": 640, "height": 720}
SENDER = {"id": "default", "name": "Tidings", "postal_address": "1 Example Street, London EC1A 1AA"}
"""The name is that of the sender of `make up`, because the tutorial shows one of these pictures."""
ALSO_DARK = {"invoice"}


async def render(template: str) -> str:
    """The HTML of a template's email."""
    code, output = await run_command(
        *("templates", "render", template, "--file", "--folder", str(READY_MADE)),
        *("--show", "html", "--variables", json.dumps({"sender": SENDER})),
    )
    assert code == 0, output
    return output


async def main() -> None:
    """Take a picture of each email."""
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=lean_chromium(), args=FLAGS)
        for template in sorted(path.parent.name for path in READY_MADE.glob("*/template.yaml")):
            page = await browser.new_page(viewport=SIZE)
            await page.set_content(await render(template))
            await page.screenshot(path=IMAGES / f"{template}.png", full_page=True)
            if template in ALSO_DARK:
                await page.emulate_media(color_scheme="dark")
                await page.screenshot(path=IMAGES / f"{template}-dark.png", full_page=True)
            await page.close()
        await browser.close()


if __name__ == "__main__":
    asyncio.run(main())
