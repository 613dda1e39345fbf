"""The brand of the default sender in the console."""

from uuid import uuid4

import pytest
from playwright.async_api import expect

from support.polling import eventually
from tidings.cli.setup.templates import ready_made
from tidings.client.sdk import Tidings
from tidings.contracts.notifications import NewNotification
from tidings.contracts.senders import NewBrand
from tidings.contracts.templates import RenderRequest
from tidings.contracts.templates import TestRequest as TrialRequest


@pytest.fixture
async def tidings(stack):
    """A client. After the test, the default sender has no brand again."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as client:
        yield client
        await client.senders.put_default_brand(
            NewBrand(name=None, logo_url=None, postal_address=None, color=None, reply_to=None)
        )


async def test_saving_the_brand(stack, page, check, tidings):
    """A colleague fills in the form, and the ready-made emails get the brand."""
    newsletter = ready_made().templates["digest"]

    await page.goto("/senders")
    await page.get_by_role("link", name="Default sender").click()
    await page.get_by_label("Name", exact=True).fill("Mill & Co")
    await page.get_by_label("Postal address").fill("5 Mill Lane, Leeds")
    await page.get_by_label("Colour", exact=True).fill("#0a7f5a")
    await page.get_by_label("Address for replies").fill("Help <help@mill.example>")
    await page.get_by_label("Logo").fill("logo.png")
    await page.get_by_role("button", name="Save").click()
    await expect(page.get_by_label("Logo")).to_have_attribute("aria-invalid", "true")
    await page.get_by_label("Logo").fill("")
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("Saved.").wait_for()
    await expect(page.locator(".look.light rect")).to_have_attribute("fill", "#0a7f5a")
    await check()
    assert (await tidings.senders.default_brand()).reply_to == "Help <help@mill.example>"

    async def shows_the_brand():
        address = f"reader-{uuid4().hex[:8]}@brand.example"
        request = NewNotification(
            request_id=uuid4().hex, to=address, template_id="digest", variables=newsletter.sample
        )
        assert (await tidings.notifications.send(request)).warnings == []
        await eventually(lambda: stack.inbox(address))
        (mail,) = await stack.inbox(address)
        has_foot = "\nMill & Co\n5 Mill Lane, Leeds\n" in mail["text"].replace("\r", "")
        return has_foot and 'bgcolor="#0a7f5a"' in mail["html"]

    await eventually(shows_the_brand)


async def test_previews_and_test_emails_show_the_brand(stack, tidings):
    """Without a brand, they show the name in From, as real emails do. Neither shows an example."""
    source = ready_made().templates["digest"]

    async def shows(text):
        rendered = await tidings.authoring.render("digest", RenderRequest(source=source))
        return text in rendered.email.text

    await eventually(lambda: shows("--\nTidings\n\n"))
    await tidings.senders.put_default_brand(NewBrand(name="Mill & Co", postal_address="5 Mill Lane"))
    await eventually(lambda: shows("--\nMill & Co\n5 Mill Lane\n"))
    address = f"author-{uuid4().hex[:8]}@brand.example"
    await tidings.authoring.send_test("digest", TrialRequest(to=address, source=source))
    await eventually(lambda: stack.inbox(address))
    (mail,) = await stack.inbox(address)
    assert "Mill & Co" in mail["text"]
