"""Senders in the console."""

from uuid import uuid4

import pytest
from playwright.async_api import expect

pytestmark = pytest.mark.long

LOGO = "https://cdn.shop.example/logo.svg"
PICTURE = '<svg xmlns="http://www.w3.org/2000/svg" width="40" height="20"/>'


async def add_sender(page, name):
    await page.goto("/new-sender")
    await page.get_by_label("Name", exact=True).fill(name)
    await page.get_by_label("Email address", exact=True).fill("shop@tidings.example")
    await page.get_by_role("button", name="Add sender").click()
    await page.get_by_text("Saved.").wait_for()


async def test_selecting_a_sender_for_a_key_and_a_notification(page, check):
    """Both forms offer the senders, and the pages of the key and the notification name the selected one."""
    sender = f"shop-{uuid4().hex[:8]}"
    await add_sender(page, sender)
    option = f"{sender} <shop@tidings.example>"
    await page.goto("/access/new")
    await page.get_by_label("Name", exact=True).fill(f"key of {sender}")
    await page.get_by_label("Sender of emails").select_option(option)
    await check()
    await page.get_by_role("button", name="Create key").click()
    await page.get_by_role("link", name="Permissions of this key").click()
    await page.get_by_role("link", name=sender, exact=True).wait_for()

    await page.goto("/send?user=ada@example.com&template=welcome")
    await page.get_by_label("Name optional").fill("Ada")
    await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    await page.get_by_label("Sender").select_option(option)
    await check()
    await page.get_by_role("button", name="Send", exact=True).click()
    await page.wait_for_url("**/notifications/*")
    await page.get_by_text(f"{sender}, shop@tidings.example", exact=True).wait_for()


async def test_adding_changing_and_deleting_a_sender(page, check):
    """The form names each invalid field, and the page shows the logo from its own host, and the colour."""
    await page.context.route(LOGO, lambda route: route.fulfill(body=PICTURE, content_type="image/svg+xml"))
    name = f"Shop {uuid4().hex[:8]}"
    await page.goto("/")
    await page.get_by_role("link", name="Senders", exact=True).click()
    await page.get_by_role("heading", name="Senders", exact=True).wait_for()
    await check()
    await page.get_by_role("link", name="Add sender").click()
    await page.get_by_label("Name", exact=True).fill(name)
    await page.get_by_label("Email address", exact=True).fill("shop@tidings.example")
    await page.get_by_label("Logo").fill(LOGO)
    await page.get_by_label("Colour").fill("green")
    await page.get_by_role("button", name="Add sender").click()
    await expect(page.get_by_label("Colour")).to_have_attribute("aria-invalid", "true")
    await check()
    await page.get_by_label("Colour").fill("#fffef0")
    await page.get_by_role("button", name="Add sender").click()
    await page.get_by_text("Saved.").wait_for()
    await check()
    logos = page.get_by_role("img", name=name)
    await expect(logos).to_have_count(2)
    assert await logos.first.evaluate("image => image.decode().then(() => image.naturalWidth)") == 40

    await page.goto("/new-sender")
    await page.get_by_label("Name", exact=True).fill(name)
    await page.get_by_role("button", name="Add sender").click()
    await page.get_by_text("There is already a sender with the ID").wait_for()

    await page.goto("/senders")
    await page.get_by_role("link", name=name).click()
    await page.get_by_label("Address for replies").fill("help@tidings.example")
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("Saved.").wait_for()
    await page.get_by_role("link", name="Change history").click()
    await page.get_by_role("cell", name=f"changed the sender {name}").wait_for()
    await page.go_back()
    await page.get_by_text("Delete sender…").click()
    await page.get_by_role("button", name=f"Delete {name}").click()
    await page.wait_for_url("**/senders")
    await expect(page.get_by_role("link", name=name)).to_have_count(0)
