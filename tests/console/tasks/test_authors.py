"""Tasks of people who write templates. Each starts in the search box, and has a limit of clicks."""

import asyncio
from uuid import uuid4

import pytest
from playwright.async_api import expect

from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.templates import NewTemplate


def content(html):
    return {"en": LocalContent(email=EmailContent(subject="Our tea", html=html))}


async def test_changing_a_template_and_going_back(tidings, page, visit):
    """Five clicks: an author changes a sentence and publishes it. One more click restores the old version."""
    name = f"tea-{uuid4().hex[:8]}"
    await tidings.authoring.create(
        NewTemplate(id=name, category="general", content=content("<p>Our tea is green</p>"))
    )
    await visit.search(name)
    await page.get_by_role("link", name="Edit").click()
    email = page.frame_locator("iframe[title='The email']")
    await email.get_by_text("Our tea is green").click()
    await page.keyboard.type("Our tea is black")
    await email.get_by_text("Our tea is black").wait_for()
    await page.get_by_role("button", name="Review and publish").click()
    await page.get_by_role("button", name="Publish version 2").click()
    await page.get_by_text("Version 2 is live").wait_for()
    await visit.took(at_most=5)
    assert "black" in (await tidings.authoring.template(name)).value.content["en"].email.html

    await page.get_by_role("button", name="Restore version 1").click()
    await page.get_by_text("Version 3 is live").wait_for()
    await visit.took(at_most=1)
    assert "green" in (await tidings.authoring.template(name)).value.content["en"].email.html


@pytest.mark.long
async def test_publishing_a_changed_brand(tidings, page, visit):
    """Five clicks, as for one template: an author changes a partial in all templates that use it."""
    brand = f"brand-{uuid4().hex[:8]}"
    await tidings.authoring.put_partial(brand, "<p>Green Tea Ltd</p>")
    names = [f"{brand}-news", f"{brand}-offers"]
    for name in names:
        await tidings.authoring.create(
            NewTemplate(id=name, category="general", content=content(f'{{% include "{brand}" %}}'))
        )
    await visit.search(brand)
    await page.get_by_role("textbox", name="Source").fill("<p>Black Tea Ltd</p>")
    async with page.expect_navigation():
        await page.get_by_role("button", name="Save").click()
    await page.get_by_role("link", name="Publish them together").click()
    await page.get_by_role("button", name="Publish the selected templates").click()
    await page.get_by_role("status").first.get_by_text(f"Published: {', '.join(names)}").wait_for()
    await visit.took(at_most=5)
    for name in names:
        assert "Black Tea" in (await tidings.authoring.compiled(name)).forms["en"].email.html


@pytest.mark.long
async def test_changing_pictures_and_their_order(tidings, page, visit):
    """Authors change, move, copy and remove parts of an email in its preview, without reading the source."""
    name = f"tea-{uuid4().hex[:8]}"
    source = '<p>Green</p>\n<p><img src="data:image/gif;base64,R0" alt="Cup" width="40"></p>\n<h1>Black</h1>'
    await tidings.authoring.create(NewTemplate(id=name, category="general", content=content(source)))
    await visit.search(name)
    await page.get_by_role("link", name="Edit").click()
    email, written = (
        page.frame_locator("iframe[title='The email']"),
        page.get_by_role("textbox", name="Email"),
    )
    await email.get_by_role("img", name="Cup").click()
    await page.get_by_label("Picture address").fill("https://example.com/pot.png")
    await page.get_by_label("Description of the picture").fill('A "pot"')
    picture = '<img src="https://example.com/pot.png" alt="A &quot;pot&quot;" width="40">'
    await expect(written).to_have_value(f"<p>Green</p>\n<p>{picture}</p>\n<h1>Black</h1>")
    await email.get_by_role("heading", name="Black").click()
    await page.get_by_role("button", name="Move up").click()
    await page.get_by_role("button", name="Move up").click()
    await expect(page.get_by_role("button", name="Move up")).to_be_disabled()
    await page.get_by_role("button", name="Duplicate").click()
    await expect(written).to_have_value(f"<h1>Black</h1>\n<h1>Black</h1>\n<p>Green</p>\n<p>{picture}</p>")
    await page.get_by_role("button", name="Remove").click()
    await expect(written).to_have_value(f"<h1>Black</h1>\n<p>Green</p>\n<p>{picture}</p>")


@pytest.mark.long
async def test_large_and_slow_drafts(tidings, page):
    """The editor immediately shows that a pasted text is too long, and that a draft is being saved."""
    name = f"tea-{uuid4().hex[:8]}"
    await tidings.authoring.create(NewTemplate(id=name, category="general", content=content("<p>Green</p>")))
    await page.goto(f"/templates/{name}/edit")
    source = page.get_by_role("textbox", name="Email", exact=True)
    paste = """(area, length) => {
      area.value = "a".repeat(length);
      area.dispatchEvent(new Event("input", { bubbles: true }));
    }"""
    await source.evaluate(paste, 500_001)
    await page.get_by_text("This text has 500,001 characters. The limit is 500,000.").wait_for()
    await source.evaluate(paste, 110_000)
    await page.get_by_text("This email has 110 KB. Gmail hides everything after 102 KB").wait_for()
    await expect(page.get_by_text("The limit is 500,000")).to_have_count(0)

    answered = asyncio.Event()

    async def hang(route):
        await answered.wait()
        await route.continue_()

    await page.route(f"**/templates/{name}/edit", hang)
    await page.get_by_role("button", name="Save draft").click()
    await page.get_by_text("Saving…", exact=True).first.wait_for()
    answered.set()
    await page.get_by_role("status").get_by_text("Drafts are never sent").wait_for()
    await expect(page.locator("#state").get_by_text("Saving…")).to_have_count(0)


async def test_choosing_what_recipients_can_turn_off(tidings, page):
    """An author chooses the category of a newsletter by its name, and sees the subject before publishing."""
    name = f"news-{uuid4().hex[:8]}"
    await tidings.authoring.create(
        NewTemplate(id=name, category="general", content=content("<p>Green tea</p>"))
    )
    await page.goto(f"/templates/{name}/edit")
    await page.get_by_role("link", name="Settings").click()
    await page.get_by_label("Category").select_option(label="News and offers")
    await page.get_by_role("button", name="Review and publish").click()
    await page.wait_for_url("/templates/*/publish")
    await page.locator(".subject").filter(has_text="Our tea").wait_for()
    await page.get_by_role("button", name="Publish version 2").click()
    await page.get_by_text("Version 2 is live").wait_for()
    assert (await tidings.authoring.template(name)).value.category == "marketing"
