"""Broadcasts in the console."""

import re
from datetime import timedelta
from uuid import uuid4

import pytest
from playwright.async_api import expect

from console.conftest import open_context, start_session
from console.newsletters import GREETING, publish_greeting
from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.audiences import NewAudience
from tidings.contracts.broadcasts import BroadcastNotification, BroadcastStatus, NewBroadcast
from tidings.contracts.codes import Channel
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.keys import NewApiKey
from tidings.contracts.notifications import NewNotification
from tidings.contracts.scopes import Role
from tidings.contracts.templates import NewTemplate, TemplateContent
from tidings.contracts.users import NewUser
from tidings.kit.ids import now

WELCOME = {"name": "all", "link": "https://example.com/start"}


@pytest.fixture
async def audience(stack):
    """A list of three people, one of them without an address. Its id is also the host of their addresses."""
    await publish_greeting(stack)
    name = f"list-{uuid4().hex[:8]}"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        addresses = [f"ada@{name}.example", f"grace@{name}.example", None]
        people = [await tidings.users.add(NewUser(name="Reader", email=one)) for one in addresses]
        await tidings.audiences.put(name, NewAudience(name=name))
        await tidings.audiences.change_members(name, add=[one.id for one in people])
    return name


async def write(page, audience, *, scripts=True):
    """Fill in the first two steps of the open form."""
    await page.get_by_label("Audience", exact=True).select_option(audience)
    await page.get_by_label("Name", exact=True).fill(f"News for {audience}")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_label("Use a template").check()
    if not scripts:
        await page.get_by_role("button", name="Update the form").click()
    await page.get_by_label("Template", exact=True).select_option(GREETING)


async def test_sending_a_broadcast(stack, page, check, audience):
    """The form has three steps, a test and a confirmation with the number of people. Each gets one email."""
    await page.goto("/")
    await page.get_by_role("link", name="Broadcasts", exact=True).click()
    await page.get_by_role("link", name="New broadcast").click()
    await write(page, audience)
    await page.get_by_label("Name optional").fill("all of you")
    await page.get_by_role("button", name="Send test").click()
    await page.get_by_text("Complete the notification first").wait_for()
    await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    shown = page.frame_locator("iframe:not([hidden])")
    await expect(shown.get_by_text("Welcome, all of you").first).to_be_visible()
    await page.get_by_label("Your address, phone number or ID").fill(f"me@{audience}.example")
    await page.get_by_role("button", name="Send test").click()
    await page.get_by_role("link", name="See what happened to it").wait_for()
    await eventually(lambda: stack.inbox(f"me@{audience}.example"))
    await check()
    await page.get_by_role("button", name="Continue").click()
    await check()
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_role("row", name="No address or device 1").wait_for()
    await check()
    await page.get_by_role("button", name="Send to at most 2 users").dblclick()
    await page.wait_for_url(lambda url: "/broadcasts/" in url and "new" not in url)
    await page.get_by_text("Finished").wait_for()
    await check()
    await page.get_by_role("link", name="Skipped 1").click()
    await page.get_by_role("link", name="No address or device 1").click()
    await expect(page.locator("tbody tr")).to_have_count(1)
    for reader in ("ada", "grace"):
        assert len(await stack.inbox(f"{reader}@{audience}.example")) == 1
    await page.get_by_role("link", name="Show all notifications").click()
    await expect(page.locator("tbody tr")).to_have_count(2)


@pytest.mark.parametrize("includes", [False, True])
async def test_one_off_recipients_are_left_out_unless_included(stack, page, check, audience, includes):
    """The confirmation shows how many addresses have only received a message."""
    domain = f"{audience}.example"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.notifications.send(
            NewNotification(channel=Channel.EMAIL, to=f"bo@{domain}", template_id=GREETING, variables=WELCOME)
        )
        await tidings.audiences.put(
            domain, NewAudience(name=domain, filter={"field": "domain", "is": domain})
        )
    await page.goto(f"/broadcasts/new?audience={domain}&source=own")
    await page.get_by_label("Include one-off recipients").set_checked(includes)
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_label("Subject").fill("Spring sale")
    await page.get_by_label("Text", exact=True).fill("It starts on Monday.")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_role("button", name=f"Send to at most {3 if includes else 2} users").wait_for()
    await expect(page.get_by_role("row", name="in the first step 1")).to_have_count(0 if includes else 1)
    await check()


async def test_the_category_of_a_list_is_preselected(page, check, audience):
    """A list gets its category on its own page."""
    await page.goto(f"/audiences/{audience}")
    await page.get_by_label("Category").select_option("marketing")
    await page.get_by_role("button", name="Save", exact=True).click()
    await page.get_by_text("Saved.").wait_for()
    await check()
    await page.goto(f"/broadcasts/new?audience={audience}&source=own")
    await page.get_by_role("button", name="Continue").click()
    await expect(page.get_by_label("Category")).to_have_value("marketing")
    await page.goto(f"/audiences/{audience}")
    await page.get_by_label("Category").select_option("")
    await page.get_by_role("button", name="Save", exact=True).click()
    await page.get_by_text("Saved.").wait_for()
    await expect(page.get_by_label("Category")).to_have_value("")


@pytest.fixture
async def newsletters(stack):
    """The ids of two lists with their own categories. Ada and Bo read the first, Bo and Cy the second."""
    tea, coffee = (f"{name}-{uuid4().hex[:8]}" for name in ("tea", "coffee"))
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        for list_id, readers in ((tea, ("ada", "bo")), (coffee, ("bo", "cy"))):
            await tidings.audiences.put(list_id, NewAudience(name=list_id, category=list_id))
            for reader in readers:
                path = f"{stack.gateway}/v1/audiences/{list_id}/subscribe"
                (await stack.http.post(path, json={"to": f"{reader}@{tea}.example"})).raise_for_status()
    return tea, coffee


async def add_filter(stack, condition):
    name = f"filter-{uuid4().hex[:8]}"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.audiences.put(name, NewAudience(name=name, filter=condition))
    return name


async def test_part_of_a_list_has_its_category(stack, page, check, newsletters):
    """The form offers no category that would be refused, and follows a change of the audience."""
    tea, _ = newsletters
    part = await add_filter(
        stack, {"all": [{"field": "audience", "is": tea}, {"field": "has", "is": "email"}]}
    )
    await page.goto("/broadcasts/new?audience=everyone&source=own")
    await page.get_by_role("button", name="Continue").click()
    category = page.get_by_label("Category")
    await expect(category).to_have_value("marketing")
    await expect(category.locator("[value=general]")).to_have_count(0)
    await page.get_by_role("button", name="Back").click()
    await page.get_by_label("Audience", exact=True).select_option(part)
    await page.get_by_role("button", name="Continue").click()
    await expect(category).to_have_value(tea)
    await expect(category.locator("[value=marketing]")).to_have_count(0)
    await check()
    await page.get_by_label("Subject").fill("Tasting")
    await page.get_by_label("Text", exact=True).fill("It starts on Monday.")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_role("button", name="Send to at most 2 users").wait_for()


async def test_leavers_get_no_broadcast_to_either_list(stack, page, newsletters):
    """The link in a list's email stops only that list. The link in an email to both stops the next one."""
    tea, coffee = newsletters
    either = await add_filter(stack, {"field": "audience", "in": [tea, coffee]})

    async def send(audience, subject):
        """Send a broadcast with the defaults; returns the emails by their readers."""
        await page.goto(f"/broadcasts/new?audience={audience}&source=own&own.subject={subject}&own.text=News")
        for button in ("Continue", "Continue", "Check before sending", "Send to"):
            async with page.expect_navigation():
                await page.get_by_role("button", name=button).click()
        await page.get_by_text("Finished").wait_for()
        inboxes = {reader: await stack.inbox(f"{reader}@{tea}.example") for reader in ("ada", "bo", "cy")}
        return {
            reader: one for reader, found in inboxes.items() for one in found if one["subject"] == subject
        }

    async def unsubscribe(email):
        (link,) = set(re.findall(r"https?://\S+/unsubscribe/[\w.-]*\w", email["text"]))
        (await stack.http.post(link, data={"List-Unsubscribe": "One-Click"})).raise_for_status()

    for email in (await send(tea, "Tea")).values():
        await unsubscribe(email)
    emails = await send(either, "First")
    assert emails.keys() == {"bo", "cy"}
    await unsubscribe(emails["cy"])
    assert (await send(either, "Second")).keys() == {"bo"}


async def test_template_in_general_is_refused(page, check, audience):
    """The form returns to the template, and says which category to give it."""
    await page.goto(f"/broadcasts/new?audience={audience}&template=welcome")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    await page.get_by_label("Name optional").fill("all")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_text("Give the template another category, such as marketing").wait_for()
    await check()


@pytest.mark.parametrize("signs_out", [True, False])
async def test_unsaved_correction_is_not_offered_to_the_next_person(stack, browser, audience, signs_out):
    """The text survives the end of a session. Signing out deletes it, and so does another person's visit."""
    news = BroadcastNotification(channel=Channel.EMAIL, template_id=GREETING, variables=WELCOME)
    new = NewBroadcast(audience=audience, notification=news, send_at=now() + timedelta(days=1))
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        other = await tidings.api_keys.create(NewApiKey(name=f"Olga {uuid4().hex}", role=Role.ADMIN))
        broadcast = await tidings.broadcasts.send(new)
    async with await open_context(stack, browser) as context:
        page = await context.new_page()
        name = page.get_by_label("Name of the broadcast")

        async def offers_to(key):
            await context.clear_cookies()
            await start_session(context, key)
            await page.goto(f"/broadcasts/{broadcast.id}/edit")
            return await page.get_by_role("button", name="Restore").count()

        await offers_to(stack.ready["api_key"])
        await name.fill("Closing the shop")
        assert await offers_to(stack.ready["api_key"]) == 1
        await page.get_by_role("button", name="Restore").click()
        await expect(name).to_have_value("Closing the shop")
        if signs_out:
            await page.locator(".who summary").click()
            await page.get_by_role("button", name="Sign out").click()
            await page.get_by_label("API key").wait_for()
        assert await offers_to(stack.ready["api_key"] if signs_out else other.key) == 0


async def test_writing_a_broadcast_without_scripts(stack, plain_page, audience):
    """Each step is a page, which keeps what was typed in the others and names what is missing."""
    page = plain_page
    await page.goto("/broadcasts/new")
    await write(page, audience, scripts=False)
    await page.get_by_role("button", name="Update the form").click()
    await page.get_by_role("button", name="Continue").click()
    await expect(page.get_by_text("Fill in this field")).to_have_count(1)
    await page.get_by_label("Name optional").fill("all")
    await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_label("Time", exact=True).fill(f"{now() + timedelta(days=2):%Y-%m-%dT09:00}")
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_text("Choose above in which time zone this is").wait_for()
    await page.get_by_label("At a time in the time zone of each user").check()
    await page.get_by_label("Time zone for users without one").fill("Asia/Tokyo")
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_text("09:00 in the time zone of each user, otherwise in Asia/Tokyo").wait_for()
    await page.get_by_role("button", name="Back").click()
    await page.get_by_role("button", name="Back").click()
    await expect(page.get_by_label("Name optional")).to_have_value("all")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_role("button", name="Check before sending").click()
    key = await page.locator("[name=key]").input_value()
    await page.get_by_role("button", name="Schedule for at most 2 users").click()
    await page.get_by_text("Scheduled").wait_for()
    await page.get_by_text("otherwise in Asia/Tokyo").wait_for()

    # The user goes back, and changes the form that was sent.
    typed = {f"$.variables.{name}": value for name, value in WELCOME.items()}
    typed |= {"key": key, "audience": audience, "template": GREETING, "made_for": GREETING, "do": "send"}
    origin = {"Origin": stack.ready["console"]["url"]}
    again = await page.request.post("/broadcasts/new", form=typed, headers=origin)
    assert "This form has already sent a broadcast." in await again.text()


async def test_pausing_and_stopping_a_broadcast(stack, page, audience):
    """The buttons change the broadcast, and disappear when it has ended."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        news = BroadcastNotification(channel=Channel.EMAIL, template_id=GREETING, variables=WELCOME)
        later = now() + timedelta(days=1)
        new = NewBroadcast(request_id=audience, audience=audience, notification=news, send_at=later)
        broadcast = await tidings.broadcasts.send(new)
        await page.goto(f"/broadcasts/{broadcast.id}")
        await page.get_by_role("button", name="Pause").click()
        await page.get_by_role("button", name="Resume").wait_for()
        await page.get_by_role("button", name="Resume").click()
        await page.get_by_role("button", name="Pause").wait_for()
        await page.get_by_text("Stop…").click()
        await page.get_by_role("button", name="Stop this broadcast").click()
        await page.get_by_text("Stopped").wait_for()
        await expect(page.get_by_role("button", name="Pause")).to_have_count(0)
        assert (await tidings.broadcasts.read(broadcast.id)).status is BroadcastStatus.STOPPED


async def test_publishing_names_broadcasts_that_keep_their_version(stack, page, audience):
    """Before a template is corrected, the page says that its scheduled broadcast will not change."""
    content = {"en": LocalContent(email=EmailContent(subject="News", text="News"))}
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.authoring.create(NewTemplate(id=audience, category="marketing", content=content))
        news = BroadcastNotification(channel=Channel.EMAIL, template_id=audience)
        later = now() + timedelta(days=1)
        new = NewBroadcast(request_id=audience, audience=audience, notification=news, send_at=later)
        await tidings.broadcasts.send(new)
        await tidings.authoring.save_draft(audience, TemplateContent(category="marketing", content=content))
    await page.goto(f"/templates/{audience}/publish")
    await expect(page.get_by_role("note").filter(has_text="keep their version")).to_contain_text(audience)


async def test_preview_is_in_the_language_of_its_reader(stack, page):
    """The preview of a personal text shows what one person will get, in this person's language."""
    name = f"list-{uuid4().hex[:8]}"
    words = {"en": "Dear", "de": "Liebe"}
    content = {
        locale: LocalContent(email=EmailContent(subject=f"{greeting} {{{{ person.name }}}}", text="…"))
        for locale, greeting in words.items()
    }
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.authoring.create(NewTemplate(id=name, category="marketing", content=content))
        marta = await tidings.users.add(NewUser(name="Marta", email=f"marta@{name}.example", locale="de-AT"))
        await tidings.audiences.put(name, NewAudience(name=name))
        await tidings.audiences.change_members(name, add=[marta.id])
    await page.goto(f"/broadcasts/new?audience={name}&template={name}")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_text("Liebe Marta").wait_for()
    await page.get_by_text("Users without a name will not get this").wait_for()
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_text("has no visible link to unsubscribe").wait_for()


async def test_confirmation_says_for_whom_the_time_has_passed(page, audience):
    """A local time that has passed in some time zones is announced. After the last one, it is rejected."""
    await page.goto("/broadcasts/new")
    await write(page, audience)
    await page.get_by_label("Name optional").fill("all")
    await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_label("At a time in the time zone of each user").check()
    time = page.get_by_label("Time", exact=True)
    await time.fill(f"{now() - timedelta(hours=13):%Y-%m-%dT%H:%M}")
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_text("This time has passed. Choose a later one").wait_for()
    await time.fill(f"{now() + timedelta(hours=13):%Y-%m-%dT%H:%M}")
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_text("already passed in some time zones. Users for whom it has passed get").wait_for()
