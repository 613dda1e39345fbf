"""Writing Markdown in the template editor."""

from uuid import uuid4

import pytest
from playwright.async_api import expect

from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.templates import NewTemplate


@pytest.mark.long
async def test_buttons_for_markdown(tidings, page):
    """Authors choose Markdown, insert bold text, a link and a field with its default, undo, and publish."""
    name = f"tea-{uuid4().hex[:8]}"
    content = {"en": LocalContent(email=EmailContent(subject="Tea for ", html="Green"))}
    await tidings.authoring.create(NewTemplate(id=name, category="marketing", content=content))
    await page.goto(f"/templates/{name}/edit")
    source = page.get_by_role("textbox", name="Email", exact=True)
    buttons = page.get_by_role("group", name="Insert into the email")
    await expect(buttons.get_by_role("button", name="Bold")).to_be_hidden()
    await page.get_by_label("Format").select_option("Markdown")

    await source.select_text()
    await buttons.get_by_role("button", name="Bold").click()
    await expect(source).to_have_value("**Green**")
    await buttons.get_by_role("button", name="Link").press("Enter")
    await expect(source).to_have_value("**[Green](https://)**")
    await page.keyboard.press("ControlOrMeta+z")
    await expect(source).to_have_value("**Green**")
    await expect(page.frame_locator("iframe[title='The email']").locator("strong")).to_have_text("Green")

    await page.get_by_label("Subject", exact=True).press("End")
    buttons = page.get_by_role("group", name="Insert into the subject")
    await buttons.get_by_role("button", name="Recipient").click()
    await buttons.get_by_role("combobox").select_option("First name")
    await buttons.get_by_label("If it is empty").fill('"you"')
    await page.keyboard.press("Enter")
    await page.get_by_role("button", name="Review and publish").click()
    await page.get_by_role("button", name="Publish version 2").click()
    await page.get_by_text("Version 2 is live").wait_for()
    email = (await tidings.authoring.template(name)).value.content["en"].email
    assert email.fields() == {
        "subject": r'Tea for {{ person|first_name or "\"you\"" }}',
        "markdown": "**Green**",
    }
