"""Templates in the console: editing with a preview, publishing with a note, and restoring."""

import os
import signal
from itertools import count

import pytest
from playwright.async_api import expect

from console.conftest import open_context, sign_in
from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.expiry import ExpiresAfter
from tidings.contracts.templates import NewTemplate, RenderRequest, TemplateContent

pytestmark = pytest.mark.long

numbers = count()


def words(text="Hello {{ name }}", subject="Hello", **more):
    email = EmailContent(subject=subject, html=f"<p>{text}</p>")
    content = {"en": LocalContent(email=email)}
    return {"content": content, "category": "general", "sample": {"name": "Ada"}} | more


@pytest.fixture
async def authoring(stack):
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        yield tidings.authoring


@pytest.fixture
async def template_id(authoring):
    """Version 1 of a template with a greeting."""
    created = await authoring.create(NewTemplate(id=f"greeting-{next(numbers)}", **words()))
    return created.value.id


def source_in(page):
    return page.get_by_role("textbox", name="Email", exact=True)


async def test_editing_publishing_and_rolling_back_a_template(page, stack, authoring, check):
    """A template starts from a ready-made one, is edited, previewed, tested, published and rolled back."""
    name = f"hello-{next(numbers)}"
    await page.goto("/templates")
    await check()
    await page.get_by_role("link", name="Create template").click()
    await check()
    await page.get_by_role("textbox", name="Name").fill(name)
    await page.get_by_text("Greets a new user").click()
    await page.get_by_role("button", name="Create template").click()

    shown = page.frame_locator("iframe[title='The email']")
    await shown.get_by_text("Your account is ready, and").click()
    await page.keyboard.type("Everything is ready")
    await shown.get_by_text("Everything is ready").wait_for()
    await check()
    await page.get_by_text("Phone", exact=True).click()
    await page.get_by_text("Dark", exact=True).click()
    background = "getComputedStyle(document.querySelector('iframe').contentDocument.body).backgroundColor"
    assert await page.evaluate(background) == "rgb(16, 19, 24)"
    await page.get_by_role("group", name="Show as").get_by_text("Text").click()
    await page.locator("pre", has_text="Welcome, Ada").wait_for()
    await page.get_by_role("group", name="Show as").get_by_text("Push").click()
    await page.locator(".banner", has_text="Welcome, Ada").first.wait_for()

    await page.get_by_text("Send a test email").click()
    await page.get_by_label("Address", exact=True).fill(f"{name}@example.com")
    await page.keyboard.press("Enter")
    await page.get_by_text(f"Sent to {name}@example.com").wait_for()
    assert len(await stack.inbox(to=f"{name}@example.com")) == 1

    await page.get_by_role("button", name="Save draft").click()
    await page.locator("#state[data-saved]").get_by_text("Drafts are never sent").wait_for()
    assert await authoring.template(name) is None
    for note in ("Our first greeting", "A shorter subject"):
        if note != "Our first greeting":
            await page.get_by_role("link", name="Edit").click()
            await page.get_by_role("textbox", name="Subject").fill("Hi")
        await page.get_by_role("button", name="Review and publish").click()
        await page.get_by_label("Note").fill(note)
        await check()
        await page.get_by_role("button", name="Publish version").click()
        await page.get_by_role("listitem").filter(has_text=note).wait_for()
    await page.get_by_text("No results in the last seven days").wait_for()
    assert (await authoring.template(name)).value.content["en"].email.subject == "Hi"

    await check()
    await page.get_by_role("link", name="Version 1", exact=True).click()
    await page.get_by_text("You are looking at an older version").wait_for()
    await page.get_by_role("button", name="Restore version 1").click()
    await page.get_by_role("listitem").filter(has_text="Restored version 1").wait_for()
    newest = (await authoring.template(name)).value
    assert (newest.version, newest.content["en"].email.subject.startswith("Welcome")) == (3, True)
    assert "Everything is ready" in newest.content["en"].email.mjml
    history = [(one.note, one.published_by) async for one in authoring.versions(name)]
    assert history == [
        ("Restored version 1", "bootstrap"),
        ("A shorter subject", "bootstrap"),
        ("Our first greeting", "bootstrap"),
    ]


async def test_editor_keeps_changes_and_removes_the_expiry(page, authoring):
    """Saving another field keeps the expiry. Its own fields change it, and an empty amount removes it."""
    name = f"expiring-{next(numbers)}"
    await authoring.create(NewTemplate(id=name, expires_after=ExpiresAfter(hours=2), **words()))

    async def saved_expiry():
        await page.get_by_role("button", name="Save draft").click()
        await page.locator("#state[data-saved]").get_by_text("Drafts are never sent").wait_for()
        expiry = (await authoring.draft(name)).value.expires_after
        await page.reload()
        return expiry.amounts if expiry else None

    await page.goto(f"/templates/{name}/edit")
    await page.get_by_role("textbox", name="Subject").fill("Hi")
    assert await saved_expiry() == {"hours": 2}
    for amount, expected in (("5", {"hours": 5}), ("", None)):
        await page.get_by_role("link", name="Settings").click()
        await page.get_by_label("Expires after").fill(amount)
        assert await saved_expiry() == expected


async def test_rolling_back_warns_about_a_changed_partial(page, authoring):
    """The page names a partial that the rollback has not restored."""
    name = f"footer-{next(numbers)}"
    await authoring.put_partial(name, "right")
    await authoring.create(NewTemplate(id=name, **words(f"{{% include '{name}' %}}")))
    await authoring.put_partial(name, "wrong")
    await authoring.publish(name, TemplateContent(**words(f"{{% include '{name}' %}}")))
    await page.goto(f"/templates/{name}")
    await page.get_by_role("button", name="Restore version 1").click()
    await page.get_by_role("alert").get_by_text(f"The partial {name} has changed since version 1").wait_for()


MAILCHIMP = """<!doctype html><html><head><title>*|MC:SUBJECT|*</title>
<link rel="stylesheet" href="https://fonts.example.com/css?family=Lora">
<style>@media (prefers-color-scheme: dark) { body { background: #101318 } }</style></head>
<body><h1>Hello *|FNAME|*</h1>{% for item in order.items %}<p>{{ item.title }}</p>{% endfor %}
<a href="*|UNSUB|*">Unsubscribe</a></body></html>"""


async def test_preview_if_the_editor_loads_last(page, template_id):
    """The preview is filled even if its frame is ready before the script of the editor runs."""

    def frame():
        return next((one for one in page.frames if one.url.endswith("/preview-frame")), None)

    async def after_the_frame(route):
        await eventually(lambda: frame() is not None)
        await frame().wait_for_load_state()
        await route.continue_()

    await page.route("**/editor.js*", after_the_frame)
    await page.goto(f"/templates/{template_id}/edit")
    await page.frame_locator("iframe[title='The email']").get_by_text("Hello Ada").wait_for()


async def test_review_names_lost_protection(page, authoring, check):
    """Before a draft is published, the page names its weaker category."""
    name = f"password-reset-{next(numbers)}"
    email = EmailContent(subject="Reset", text="{{ link|default }}")
    content = {"en": LocalContent(email=email)}
    await authoring.publish(name, TemplateContent(content=content, category="security"))
    await authoring.save_draft(name, TemplateContent(content=content, category="general"))

    await page.goto(f"/templates/{name}/publish")

    await page.get_by_text("protects recipients less than version 1").wait_for()
    await page.get_by_text("the category changes from security to general").wait_for()
    await check()


async def test_pasted_html_becomes_a_template(page, authoring, check):
    """Placeholders become variables with sample values, which can be edited without JSON."""
    await page.goto("/new-template")
    name = f"spring-letter-{next(numbers)}"
    await page.get_by_role("textbox", name="Name").fill(name.capitalize().replace("-", " "))
    await page.get_by_text("Greets a new user").click()  # in MJML
    await page.get_by_role("button", name="Create template").click()
    await source_in(page).fill(MAILCHIMP)
    await page.get_by_role("button", name="Fill in sample values").click()
    await page.get_by_text("Each variable has a sample value").wait_for()
    await page.get_by_role("button", name="Replace them with variables").click()
    shown = page.frame_locator("iframe[title='The email']")
    await shown.get_by_role("heading", name="Hello Ada").wait_for()
    await page.get_by_role("link", name="Change the sample values").click()
    await page.get_by_role("button", name="Add to Items").click()
    await page.locator("#samples").get_by_label("Title").nth(1).fill("Biscuits")
    await shown.get_by_text("Biscuits").wait_for()
    await check()
    await page.get_by_text("Dark", exact=True).click()
    background = "getComputedStyle(document.querySelector('iframe').contentDocument.body).backgroundColor"
    assert await page.evaluate(background) == "rgb(16, 19, 24)"
    await check()

    await page.get_by_role("link", name="Add a language").click()
    await page.get_by_label("Language", exact=True).fill("Japanese")
    await page.get_by_role("button", name="Add language").click()
    await page.locator("#in-ja").get_by_role("textbox", name="Subject").fill("春")
    await page.get_by_role("button", name="Review and publish").click()
    await page.get_by_text("Japanese has the same text as English").wait_for()
    await check()
    await page.get_by_role("button", name="Publish version 1").click()
    await page.get_by_text("Version 1 is live").wait_for()
    published = (await authoring.template(name)).value
    assert "Hello {{ fname|default(person|first_name)" in published.content["en"].email.html
    items = [{"title": "Title"}, {"title": "Biscuits"}]
    assert ("fname" in published.sample, published.sample["order"]) == (False, {"items": items})


async def test_handlebars_are_translated(page, authoring, template_id):
    """A SendGrid template is translated with one click, and parts without an equivalent are named."""
    await page.goto(f"/templates/{template_id}/edit")
    source = "<p>Hi {{firstName}}</p>\n{{#each order.items}}<p>{{this.title}}</p>{{/each}}"
    await source_in(page).fill(source + "{{#shout}}{{/shout}}")
    await page.get_by_role("button", name="Convert placeholders").click()
    await page.locator("#state").get_by_role("link", name="English: email, line 2").first.wait_for()
    assert await source_in(page).input_value() == source + "{{#shout}}{{/shout}}"
    await source_in(page).fill(source)
    await page.get_by_role("button", name="Convert placeholders").click()
    shown = page.frame_locator("iframe[title='The email']")
    await shown.get_by_text("Hi Ada").wait_for()
    await shown.get_by_text("Title").wait_for()
    await page.get_by_role("button", name="Save draft").click()
    await page.get_by_role("status").get_by_text("Drafts are never sent").wait_for()
    assert await page.locator("form[data-changed]").count() == 0  # the page does not ask before leaving
    assert (
        "{{ firstName|default(person|first_name)"
        in (await authoring.draft(template_id)).value.content["en"].email.html
    )


async def test_copying_a_template(page, authoring, template_id):
    """To copy a template, it is enough to type its name."""
    await page.goto("/new-template")
    await page.get_by_role("textbox", name="Name").fill(f"{template_id} again")
    await page.get_by_role("combobox", name="Template to copy").fill(template_id)
    await page.get_by_role("button", name="Create template").click()
    await source_in(page).wait_for()
    copied = (await authoring.draft(f"{template_id}-again")).value.content
    assert copied == (await authoring.template(template_id)).value.content


async def test_template_without_an_email(page, authoring, check):
    """A template can start as a push notification, and is shown as one. Its author must choose a category."""
    await page.goto("/new-template")
    name = f"parcel-{next(numbers)}"
    await page.get_by_role("textbox", name="Name").fill(name)
    await page.get_by_text("A push notification").click()
    await page.get_by_role("button", name="Create template").click()
    await page.get_by_role("alert").get_by_text("Choose a category").wait_for()
    await check()
    await page.get_by_label("Category").select_option("transactional")
    await page.get_by_role("button", name="Create template").click()
    await page.get_by_role("textbox", name="Title").fill("Your parcel is here, {{ name }}")
    await page.locator(".banner", has_text="Your parcel is here, Ada").wait_for()
    await page.get_by_role("button", name="Review and publish").click()
    await page.get_by_role("button", name="Publish version 1").click()
    await page.get_by_text("Version 1 is live").wait_for()
    published = (await authoring.template(name)).value
    local = published.content["en"]
    assert published.category == "transactional"
    assert (local.email, local.push.title) == (None, "Your parcel is here, {{ name }}")


async def test_emails_side_by_side(page, authoring, template_id, check):
    """Before publishing, the live email and the new one are shown beside each other."""
    await authoring.save_draft(template_id, TemplateContent(**words("Welcome back, {{ name }}")))
    await page.goto(f"/templates/{template_id}/publish")
    await page.frame_locator("iframe[title='The live email']").get_by_text("Hello Ada").wait_for()
    await page.frame_locator("iframe[title='The new email']").get_by_text("Welcome back, Ada").wait_for()
    await check()


async def test_pictures_of_templates(page, template_id, check):
    """The list of templates can show a picture of each email."""
    await page.goto(f"/templates?search={template_id}")
    await page.get_by_role("link", name="Pictures").click()
    await page.frame_locator(f"iframe[title='The email {template_id}']").get_by_text("Hello Ada").wait_for()
    await check()
    await page.get_by_role("link", name=template_id, exact=True).click()
    await page.get_by_text("Version 1 is live").wait_for()


async def test_breaking_changes_are_named_before_publishing(page, stack, authoring, template_id, check):
    """A publication that would break requests needs a confirmation. A partial names affected templates."""
    await stack.accept(template_id=template_id, variables={"name": "Ada", "citty": "Rome"})
    partial = f"footer-{next(numbers)}"
    await authoring.put_partial(partial, "<p>Bye</p>")
    await page.goto(f"/templates/{template_id}/edit")
    await source_in(page).fill(f'<p>Hello {{{{ name }}}} in {{{{ city }}}}{{% include "{partial}" %}}</p>')
    await page.get_by_text("`city` has no value").or_(page.get_by_text("city has no value")).wait_for()
    await page.get_by_role("button", name="Fill in sample values").click()
    await page.get_by_text("Each variable has a sample value").wait_for()
    await page.get_by_role("button", name="Review and publish").click()
    await page.get_by_text("One change can affect").wait_for()
    await page.get_by_text("city is required: requests without it are rejected").wait_for()
    await page.get_by_text("1 of the newest 1 requests would have been rejected").wait_for()
    await page.get_by_text("Did you mean citty?").wait_for()
    await check()
    refused = await page.request.post(f"/templates/{template_id}/publish", form={})
    assert "Tick the box" in await refused.text()
    await page.get_by_label("Publish it although").check()
    await page.get_by_role("button", name="Publish version 2").click()
    await page.get_by_text("Version 2 is live").wait_for()

    await page.goto(f"/partials/{partial}")
    await page.get_by_text("One template uses this partial").wait_for()
    await page.get_by_role("link", name=template_id).wait_for()
    await check()
    await page.get_by_role("textbox", name="Source").fill("<p>\n{% if %}")
    await page.get_by_role("button", name="Save").click()
    await page.get_by_role("link", name="Source, line 2").wait_for()
    await page.get_by_role("textbox", name="Source").fill("<p>Goodbye</p>")
    async with page.expect_navigation():
        await page.get_by_role("button", name="Save").click()
    await eventually(lambda: says(authoring, partial, "<p>Goodbye</p>"))
    await page.get_by_role("link", name="review and publish").click()
    await page.get_by_text(f"Partial {partial}").wait_for()
    await page.get_by_role("button", name="Publish version 3").click()
    await page.get_by_text("Version 3 is live").wait_for()
    assert "Goodbye" in (await authoring.compiled(template_id)).forms["en"].email.html

    second = await authoring.create(
        NewTemplate(id=f"{template_id}-2", **words(f'{{% include "{partial}" %}}'))
    )
    await authoring.put_partial(partial, "<p>See you</p>")
    await page.goto(f"/partials/{partial}")
    await page.get_by_role("link", name="Publish them together").click()
    await expect(page.get_by_role("heading", level=1)).to_have_text("Publish 2 templates")
    await check()
    await authoring.put_partial(partial, "<p>See you soon</p>")
    await page.get_by_role("button", name="Publish the selected templates").click()
    await expect(page.get_by_role("alert")).to_contain_text(["was changed after you opened this page"] * 2)
    await page.get_by_role("button", name="Publish the selected templates").click()
    await expect(page.get_by_role("status").first).to_contain_text(
        f"Published: {template_id}, {second.value.id}"
    )
    assert "See you soon" in (await authoring.compiled(template_id)).forms["en"].email.html


async def says(authoring, partial, source):
    return (await authoring.partial(partial)).value.source == source


async def test_source_editor(page, template_id):
    """Tab indents and can be undone, a search selects the result, and an error links to its line."""
    await page.goto(f"/templates/{template_id}/edit")
    source = source_in(page)
    selected = (
        "[...document.querySelectorAll('textarea')].map(a => a.value.slice(a.selectionStart, a.selectionEnd))"
    )
    await source.fill("<p>\n{{ name }}\n</p>")
    await source.select_text()
    await page.keyboard.press("Tab")
    assert await source.input_value() == "  <p>\n  {{ name }}\n  </p>"
    await page.keyboard.press("Shift+Tab")
    assert await source.input_value() == "<p>\n{{ name }}\n</p>"
    await page.get_by_role("searchbox", name="Find in Email").fill("name }}")
    await page.keyboard.press("Enter")
    assert "name }}" in await page.evaluate(selected)
    await source.fill("<p>\n{{ name | nothing }}\n</p>")
    await page.get_by_role("link", name="English: email, line 2").click()
    assert "{{ name | nothing }}" in await page.evaluate(selected)


async def test_changing_a_button_in_the_preview(page, template_id):
    """A click on a button in the preview changes it, also in the plain text. A search asks first."""
    await page.goto(f"/templates/{template_id}/edit")
    await source_in(page).fill('<p><a title="Open it" href="https://example.com">Open it</a> today</p>')
    await page.get_by_text("Plain text", exact=True).first.click()
    await page.get_by_label("Plain text of the email").fill("Open it today: https://example.com")
    button = page.frame_locator("iframe[title='The email']").get_by_role("link")
    await button.click()
    await page.keyboard.type("Read it")
    await page.get_by_label("Link address").fill("https://example.com/new")
    await expect(button).to_have_attribute("href", "https://example.com/new")
    changed = '<p><a title="Open it" href="https://example.com/new">Read it</a> today</p>'
    await expect(source_in(page)).to_have_value(changed)
    plain = page.get_by_label("Plain text of the email")
    await expect(plain).to_have_value("Read it today: https://example.com/new")

    asked = []

    async def stay(dialog):
        asked.append(dialog.type)
        await dialog.dismiss()

    page.once("dialog", stay)
    await page.get_by_role("combobox", name="Search", exact=True).fill("Ada")
    await page.keyboard.press("Enter")
    await eventually(lambda: asked == ["beforeunload"])
    await expect(source_in(page)).to_have_value(changed)


async def test_publishing_warns_of_an_outdated_plain_text(page, authoring, template_id):
    """The page for publishing quotes a sentence that is only left in the plain text."""
    email = EmailContent(subject="Hello", html="<p>Hi {{ name }}</p>", text="Hello {{ name }}")
    await authoring.save_draft(
        template_id, TemplateContent(**words(content={"en": LocalContent(email=email)}))
    )
    await page.goto(f"/templates/{template_id}/publish")
    await expect(page.get_by_text("English: the plain text still says “Hello {{ name }}”")).to_be_visible()


async def test_two_people_edit_one_template(page, authoring, template_id, check):
    """The second person to save sees who changed what and where both did, and saves the merged text."""
    await page.goto(f"/templates/{template_id}/edit")
    theirs = TemplateContent(**words("Hello {{ name }}, says Grace", subject="Good morning"))
    await authoring.save_draft(template_id, theirs, published_by="Grace")
    await source_in(page).fill("<p>Hello {{ name }}, says Ada</p>")
    await page.get_by_role("button", name="Save draft").click()
    alert = page.get_by_role("alert").filter(has_text="Grace saved this template")
    await alert.get_by_text("Only they changed: English: subject").wait_for()
    assert await alert.locator("mark").all_inner_texts() == ["Grace", "Ada"]
    await check()
    assert await source_in(page).input_value() == "<p>Hello {{ name }}, says Ada</p>"
    await page.get_by_role("button", name="Save both").click()
    await page.get_by_role("status").get_by_text("Draft, saved").wait_for()
    email = (await authoring.draft(template_id)).value.content["en"].email
    assert (email.subject, email.html) == ("Good morning", "<p>Hello {{ name }}, says Ada</p>")


@pytest.mark.up
async def test_typed_template_survives_an_outage(stack, browser, authoring, template_id):
    """While the template service is down, and after the session has ended, the typed text stays."""
    context = await open_context(stack, browser)
    page = await context.new_page()
    await sign_in(page, stack.ready["api_key"])
    await page.goto(f"/templates/{template_id}/edit")
    await page.get_by_role("textbox", name="Subject").fill("Typed")
    os.kill(stack.pid, signal.SIGSTOP)  # so that the service is not restarted
    try:
        stack.kill("templates")
        await page.get_by_role("button", name="Save draft").click()
        await page.get_by_role("alert").filter(has_text="The template service is not responding").wait_for()
    finally:
        os.kill(stack.pid, signal.SIGCONT)
    await eventually(lambda: stack.is_up("templates"))
    await context.set_offline(True)
    await page.get_by_role("button", name="Review and publish").click()
    await page.get_by_role("alert").filter(has_text="No connection. Your text is still here").wait_for()
    await context.set_offline(False)
    await context.clear_cookies()
    await page.get_by_role("button", name="Save draft").click()
    await page.get_by_role("alert").filter(has_text="Your session has ended").wait_for()
    async with context.expect_page() as opened:
        await page.get_by_role("link", name="Sign in").click()
    await sign_in(await opened.value, stack.ready["api_key"])
    await page.get_by_role("button", name="Save draft").click()
    await page.get_by_role("status").get_by_text("Drafts are never sent").wait_for()
    assert (await authoring.draft(template_id)).value.content["en"].email.subject == "Typed"
    await context.close()


async def test_typed_template_survives_a_crash(page, authoring, template_id, check):
    """After a crash, the page offers the unsaved text with its new language. After saving, it does not."""
    page.on("dialog", lambda dialog: dialog.accept())
    await page.goto(f"/templates/{template_id}/edit")
    await page.get_by_role("link", name="Add a language").click()
    await page.get_by_label("Language", exact=True).fill("German")
    await page.get_by_role("button", name="Add language").click()
    await page.locator("#in-de").get_by_role("textbox", name="Subject").fill("Getippt")
    await page.reload()  # immediately
    await page.get_by_role("button", name="Restore").wait_for()
    await check()
    await page.get_by_role("button", name="Restore").click()
    await page.get_by_role("link", name="German").click()
    await page.get_by_role("button", name="Save draft").click()
    await page.get_by_role("status").get_by_text("Drafts are never sent").wait_for()
    assert (await authoring.draft(template_id)).value.content["de"].email.subject == "Getippt"
    await page.reload()
    await source_in(page).wait_for()
    assert await page.get_by_role("button", name="Restore").count() == 0


async def test_template_of_two_mebibytes(page, authoring):
    """The largest possible template can be opened, changed in the middle, and saved."""
    # Long paragraphs, because compiling takes time for each tag, and that time has a limit.
    name, line = f"large-{next(numbers)}", f"<p>{'One of very many sentences. ' * 30}</p>\n"
    html = line * (490_000 // len(line))
    local = LocalContent(email=EmailContent(subject="Large", html=html))
    await authoring.create(
        NewTemplate(id=name, category="general", content=dict.fromkeys(["en", "de", "es", "fr"], local))
    )
    await page.goto(f"/templates/{name}/edit")
    source = source_in(page)
    await source.evaluate("area => { area.focus(); area.setSelectionRange(0, 0); }")
    await page.keyboard.type("<h1>Typed</h1>")
    await page.frame_locator("iframe[title='The email']").get_by_role("heading", name="Typed").wait_for()
    await page.get_by_role("button", name="Save draft").click()
    await expect(page.locator("#state")).to_contain_text("Drafts are never sent")
    assert (await authoring.draft(name)).value.content["en"].email.html == f"<h1>Typed</h1>{html}"


async def test_without_scripts(stack, browser, authoring, template_id):
    """Editing, previewing and publishing work without scripts."""
    context = await open_context(stack, browser, java_script_enabled=False)
    page = await context.new_page()
    await sign_in(page, stack.ready["api_key"])
    await page.goto(f"/templates/{template_id}/edit")
    await source_in(page).fill("<p>Good evening {{ name }}</p>")
    await page.get_by_role("button", name="Show preview").click()
    await page.frame_locator("iframe[title='The email']").get_by_text("Good evening Ada").wait_for()
    await page.get_by_label("Language", exact=True).fill("de")
    await page.get_by_role("button", name="Add language").click()
    await page.locator("#in-de").get_by_role("textbox", name="Subject").fill("Hallo")
    await page.get_by_role("button", name="Review and publish").click()
    await page.get_by_role("button", name="Publish version 2").click()
    await page.get_by_text("Version 2 is live").wait_for()
    content = (await authoring.template(template_id)).value.content
    assert content["en"].email.html == "<p>Good evening {{ name }}</p>"
    assert (content["de"].email.subject, content["de"].email.html) == ("Hallo", content["en"].email.html)
    await context.close()


async def test_new_language_has_its_own_plain_text_and_lang(page, check, authoring):
    """Nothing of the default language stays hidden in a translated email. The review names the language."""
    name = f"welcome-{next(numbers)}"
    await authoring.duplicate("welcome", name)
    await page.goto(f"/templates/{name}/edit")
    await page.get_by_role("link", name="Add a language").click()
    await page.get_by_label("Language", exact=True).fill("French")
    await page.get_by_role("button", name="Add language").click()
    french = page.get_by_role("region", name="French")
    await french.get_by_role("textbox", name="Subject").fill("Bienvenue")
    source = source_in(french)
    await source.fill((await source.input_value()).replace("Your account is ready", "Votre compte est prêt"))
    await page.get_by_role("button", name="Review and publish").click()
    await page.get_by_text("It changes French.").wait_for()
    await check()
    await page.get_by_role("button", name="Publish version").click()
    await page.get_by_text("Version 2 is live").wait_for()
    email = (await authoring.render(name, RenderRequest(locale="fr"))).email
    assert "Votre compte est prêt" in email.text
    assert 'lang="fr"' in email.html
    assert 'lang="en"' not in email.html


async def test_review_names_an_untranslated_language(page, authoring):
    """A new language has another `lang` and no plain text, which does not make it a translation."""
    name = f"welcome-{next(numbers)}"
    await authoring.duplicate("welcome", name)
    await page.goto(f"/templates/{name}/edit")
    await page.get_by_role("link", name="Add a language").click()
    await page.get_by_label("Language", exact=True).fill("French")
    await page.get_by_role("button", name="Add language").click()
    await page.get_by_role("region", name="French").get_by_role("textbox", name="Subject").fill("Bienvenue")
    await page.get_by_role("button", name="Review and publish").click()
    await page.get_by_text("French has the same text as English").wait_for()


async def test_deleting_a_partial_asks(page, check, authoring):
    """The first click only says what is lost."""
    name = f"footer-{next(numbers)}"
    await authoring.put_partial(name, "Goodbye")
    await page.goto(f"/partials/{name}")
    await page.get_by_text("Delete partial…").click()
    await page.get_by_text("Its source is lost").wait_for()
    await check()
    await page.get_by_role("button", name=f"Delete {name}").click()
    await page.wait_for_url("**/partials")
    assert await authoring.partial(name) is None
