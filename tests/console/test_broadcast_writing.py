"""Writing the text of a broadcast in the console: formatting, fields, drafts and copies."""

import re
from contextlib import asynccontextmanager
from datetime import timedelta
from uuid import uuid4

import pytest
from playwright.async_api import expect

from console.conftest import open_context, start_session
from console.newsletters import GREETING, publish_greeting
from support.browsers import assert_accessible
from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.audiences import NewAudience
from tidings.contracts.broadcasts import BroadcastNotification, NewBroadcast
from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent
from tidings.contracts.dead_letters import DeadLetterFilter, DeadLetterPatch
from tidings.contracts.email import EmailOptions, InlineEmail
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Role, Scope
from tidings.contracts.users import NewUser
from tidings.kit.ids import now

HIDDEN = "tidings-broadcast."
PICTURE = "https://pictures.example/spring.svg"
FROM_MAILCHIMP = """<html><head><title>*|MC:SUBJECT|*</title></head><body>
<!--*|IF:MC_PREVIEW_TEXT|*--><span hidden>*|MC_PREVIEW_TEXT|*</span><!--*|END:IF|*-->
<a href="*|ARCHIVE|*" target="_blank"><b>Read it online</b></a>
<p>Dear *|FNAME|*, *|IF:PLAN|*thanks for paying*|ELSE:|*try a plan*|END:IF|*</p>
<p>© *|CURRENT_YEAR|* *|LIST:COMPANY|*</p>
*|IFNOT:ARCHIVE_PAGE|* *|LIST:DESCRIPTION|* Write to us: *|HTML:LIST_ADDRESS_HTML|* *|END:IF|*
<p>For *|EMAIL|* <a href="*|ABOUT_LIST|*">Why?</a> <a href=*|FORWARD|*>Pass it on</a> *|LIST:ADDRESSLINE|*</p>
<a href="*|UPDATE_PROFILE|*">Choose</a> <a href="*|UNSUB|*">Leave</a>
<a href="*|UNSUB:https://example.com/bye|*">Leave now</a>
*|IF:REWARDS|* *|HTML:REWARDS|* *|END:IF|*
</body></html>"""
PHONE = {"width": 390, "height": 844}


@pytest.fixture
async def tidings(stack):
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        yield tidings


@pytest.fixture
async def audience(tidings):
    """A list of Bo, who has only an address, and Ada. Its id is also the host of their addresses."""
    name = f"list-{uuid4().hex[:8]}"
    details = {"first_name": "Ada", "plan": "*pro* <b>"}
    bo = await tidings.users.add(NewUser(email=f"bo@{name}.example"))
    ada = await tidings.users.add(NewUser(name="Ada King", email=f"ada@{name}.example", attributes=details))
    await tidings.audiences.put(name, NewAudience(name=name))
    await tidings.audiences.change_members(name, add=[bo.id, ada.id])
    return name


@pytest.fixture
async def operator(stack, browser, tidings):
    """Opens a new browser for one colleague, who cannot write templates."""
    key = await tidings.api_keys.create(NewApiKey(name=f"Olga {uuid4().hex}", role=Role.OPERATOR))

    @asynccontextmanager
    async def open_page():
        async with await open_context(stack, browser) as context:
            await start_session(context, key.key)
            yield await context.new_page()

    return open_page


def text_of(page):
    return page.get_by_label("Text", exact=True)


def shown_email(page):
    return page.frame_locator("iframe:not([hidden])")


async def press(page, *names):
    for name in names:
        await page.get_by_role("button", name=name).click()


async def write(page, audience, subject, text):
    await page.goto(f"/broadcasts/new?audience={audience}&source=own")
    await press(page, "Continue")
    await page.get_by_label("Subject", exact=True).fill(subject)
    await text_of(page).fill(text)


async def insert_field(page, into, label):
    buttons = page.get_by_role("group", name=f"Insert into {into}")
    await buttons.get_by_role("button", name="field…").click()
    await buttons.get_by_role("combobox").select_option(label=label)
    await buttons.get_by_role("button", name="Insert field").click()


async def only_email(stack, address):
    await eventually(lambda: stack.inbox(address))
    [summary] = await stack.inbox(address)
    return (await stack.http.get(f"{stack.simulator}/api/inbox/{summary['id']}")).json()


async def send_without_a_plan(page, tidings, audience):
    """Send a text that fails for Bo; returns the broadcast and Bo's dead letter."""
    await write(page, audience, audience, "Your plan: {{ person.plan }}")
    await press(page, "Continue", "Check before sending", "Send to")
    await page.get_by_text("Finished").wait_for()
    broadcast = await tidings.broadcasts.read(page.url.rpartition("/")[2])
    wanted = DeadLetterFilter(template_id=broadcast.notification.template_id)

    async def dead_letters():
        return [one async for one in tidings.dead_letters.find(wanted)]

    await eventually(dead_letters)
    [letter] = await dead_letters()
    return broadcast, letter


async def test_writing_a_newsletter_over_two_visits(stack, operator, audience):
    """An operator formats a personal text, closes the browser, continues, tests, sends and copies it."""
    async with operator() as page:
        await write(page, audience, f"{audience} for ", "Hi ")
        await insert_field(page, "the first line", "Name")
        await insert_field(page, "the message", "First name")
        await page.keyboard.type(", it is ")
        await press(page, "Bold")
        await page.keyboard.type("spring")
        await expect(shown_email(page).get_by_text("Hi Ada, it is spring")).to_be_visible()
        await page.get_by_text("Draft saved").wait_for()
        await assert_accessible(page)
    async with operator() as page:
        await page.set_viewport_size(PHONE)
        await page.goto("/broadcasts")
        await assert_accessible(page)
        await page.get_by_role("link", name=f"Continue {audience} for …").click()
        written = await text_of(page).input_value() + '\n\nYour plan: {{ person.plan or "free" }}'
        await text_of(page).fill(written)
        assert await page.evaluate("document.documentElement.scrollWidth") <= PHONE["width"]
        await page.get_by_label("Your address, phone number or ID").fill(f"me@{audience}.example")
        await press(page, "Send test")
        assert "Hi there" in (await only_email(stack, f"me@{audience}.example"))["text"]
        await press(page, "Continue", "Check before sending")
        await page.get_by_role("button", name="Send to").dblclick()
        await page.get_by_text("Finished").wait_for()
        await press(page, "Copy")
        await expect(page.get_by_label("Name", exact=True)).to_have_value("")
        await press(page, "Continue")
        await expect(text_of(page)).to_have_value(written)
        await page.goto("/broadcasts")
        await expect(page.get_by_role("link", name=f"Continue {audience} for …")).to_have_count(1)
    ada, bo = [await only_email(stack, f"{name}@{audience}.example") for name in ("ada", "bo")]
    assert (ada["subject"], bo["subject"]) == (f"{audience} for Ada King", f"{audience} for there")
    assert re.search(r"Hi Ada, it is <strong[^>]*>spring</strong>", ada["html"])
    assert "Your plan: *pro* &lt;b&gt;" in ada["html"]
    assert "/unsubscribe/" in ada["html"]
    assert "Your plan: free" in bo["text"]


async def test_mistakes_are_explained_at_their_field(page, check, audience):
    """A broken field blocks the next step. One without a default is named, with the users who lack it."""
    notes = page.locator("[id='own.text-notes']")
    await write(page, audience, "News", "Hello,\n\n{{ person.name")
    await expect(notes).to_contain_text("Line 3: a field in braces is incomplete")
    await check()
    await text_of(page).fill("{{ discount }} off")
    await expect(notes).to_contain_text("no value for discount (line 1)")
    form = await page.query_selector("#broadcast")
    await press(page, "Continue")
    await page.wait_for_function("form => !form.isConnected", arg=form)
    await expect(notes).to_contain_text("no value for discount (line 1)")
    await text_of(page).fill("*|FNAME|*, your plan: {{ person.plan }}{% if person.seats > 1 %}!{% endif %}")
    await expect(notes).to_contain_text("Users without a value for “Plan” will not get this")
    await expect(notes).not_to_contain_text("“Seats”")
    await press(page, "Continue", "Check before sending")
    await page.get_by_text("contains placeholders of another product").wait_for()
    await page.get_by_text("1 of 2 recipients has no value for person.plan").wait_for()


async def test_unfilled_tag_names_the_checkbox(page, audience):
    """The error for a tag in a literal text offers the form's control, and not the API's field."""
    await page.goto(f"/broadcasts/new?audience={audience}&source=literal")
    await press(page, "Continue")
    await page.get_by_label("Subject", exact=True).fill("News")
    await text_of(page).fill("Hi {{ name }}")
    await press(page, "Continue", "Check before sending")
    await page.get_by_text("To send all tags as they are, select the checkbox below").wait_for()
    await page.get_by_label("Send all tags as they are").check()
    await press(page, "Continue", "Check before sending")
    await page.get_by_text("Nothing has been sent yet").wait_for()


@pytest.mark.parametrize("words", [9_000, pytest.param(90_000, marks=pytest.mark.long)])
async def test_pasted_html_replaces_the_text(stack, page, check, audience, words):
    """Long HTML is sent instead of the text, with fields in place of another product's placeholders."""
    html = f'<p>Dear *|FNAME|*</p><p>{"word " * words}</p><a href="*|UNSUB|*">Leave</a>'
    await write(page, audience, "News", "An earlier text")
    await page.get_by_text("Formatted version").click()
    await page.get_by_label("HTML").fill(html)
    await page.get_by_text("This text is not sent").wait_for()
    await check()
    await press(page, "Replace placeholders with fields")
    await expect(shown_email(page).get_by_text("Dear Ada")).to_be_visible()
    await press(page, "Continue", "Check before sending")
    await page.get_by_text("The pasted HTML").wait_for()
    await press(page, "Send to")
    email = await only_email(stack, f"bo@{audience}.example")
    assert email["html"].count("word ") == words
    assert "Dear there" in email["text"]
    assert "An earlier text" not in email["text"] + email["html"]


async def paste(page, audience, html):
    await write(page, audience, "News", "")
    await page.get_by_text("Formatted version").click()
    await page.get_by_label("HTML").fill(html)


async def test_export_from_mailchimp_can_be_sent(stack, page, audience):
    """All its placeholders are named. After one click, only the sender's postal address is missing."""
    notes = page.locator("[id='own.html-notes']")
    await paste(page, audience, FROM_MAILCHIMP)
    await expect(notes).to_contain_text(re.compile(r"The HTML has placeholders.*FNAME.*HTML:REWARDS"))
    await press(page, "Replace placeholders with fields")
    await expect(shown_email(page).get_by_text("Dear Ada, thanks for paying")).to_be_visible()
    await expect(notes).to_have_text("")
    assert 'Dear {{ person|first_name or "there" }},' in await page.get_by_label("HTML").input_value()
    await press(page, "Continue", "Check before sending")
    await page.get_by_role("cell", name="Name", exact=True).wait_for()
    await expect(page.locator("#broadcast .note")).to_have_text([re.compile("shows no postal address")])
    await press(page, "Send to")
    email = await only_email(stack, f"bo@{audience}.example")
    assert re.search(r"(?s)Dear there, try a plan.*© 2\d{3}.*Write to us.*For bo@", email["text"])
    assert not re.search(r"\*\||Read it online|Why|Pass it on", email["html"])


async def test_remaining_placeholders_are_named_together(page, audience):
    """One error lists those without an equivalent, with their lines, even inside a condition."""
    html = "<p>*|COUPON|*</p>\n*|IF:VIP|* *|LIST:PHONE|* *|END:IF|*\n*|COUPON|* *|HTML:OFFER|* *|FNAME|*"
    await paste(page, audience, html)
    await press(page, "Replace placeholders with fields")
    await expect(page.locator("[id='own.html-notes']")).to_contain_text(
        "There is no value for coupon (lines 1, 3), list_phone (line 2), html_offer (line 3). Delete each"
    )


async def test_first_name_from_a_whole_name(stack, page, tidings, audience):
    """The first name is its first word. The preview is for a user who has it, even if newer ones do not."""
    await tidings.audiences.put(f"{audience}-b", NewAudience(name="Whole names"))
    for name in ("Cy Young", None):
        user = await tidings.users.add(NewUser(name=name, email=f"{uuid4().hex}@{audience}.example"))
        await tidings.audiences.change_members(f"{audience}-b", add=[user.id])
    await write(page, f"{audience}-b", "News", "Hi ")
    await insert_field(page, "the message", "First name")
    await page.keyboard.type("!")
    await expect(shown_email(page).get_by_text("Hi Cy!")).to_be_visible()
    await expect(page.get_by_text("will not get this")).to_have_count(0)
    await page.get_by_label("Your address, phone number or ID").fill(f"me@{audience}.example")
    await press(page, "Send test")
    assert "Hi there!" in (await only_email(stack, f"me@{audience}.example"))["text"]


async def test_sender_is_shown_before_sending(page, check, audience):
    """The writing step links to the sender's missing details, and the confirmation shows From."""
    await write(page, audience, "News", "Hello")
    note = page.get_by_text("This email lacks your company name and your postal address")
    await expect(note.get_by_role("link")).to_have_attribute("href", "/senders/default")
    await check()
    await press(page, "Continue", "Check before sending")
    await expect(page.locator("dt:text-is('From') + dd")).to_contain_text("@")


async def test_other_channels_have_fields(page, audience):
    """A push notification gets fields, but no Markdown. The email's text survives the other channel."""
    await write(page, audience, "News", "For the email")
    await page.get_by_label("Channel").select_option("push")
    await page.get_by_label("Title", exact=True).fill("**For** ")
    await insert_field(page, "the first line", "First name")
    await page.locator("#outlook").get_by_text("**For** Ada").wait_for()
    await page.get_by_label("Channel").select_option("email")
    await page.get_by_label("Subject").wait_for()
    await expect(text_of(page)).to_have_value("For the email")


async def test_drafts_without_scripts(plain_page, audience):
    """Buttons save, continue and delete a draft."""
    page = plain_page
    await write(page, audience, audience, "It starts on **Monday**.")
    await press(page, "Save draft")
    await page.get_by_text("Draft saved").wait_for()
    await page.goto("/broadcasts")
    await page.get_by_role("link", name=f"Continue {audience}").click()
    await expect(text_of(page)).to_have_value("It starts on **Monday**.")
    await page.goto("/broadcasts")
    await page.get_by_text(f"Delete {audience}").click()
    await press(page, "Delete this draft")
    await expect(page.get_by_role("link", name=f"Continue {audience}")).to_have_count(0)


async def test_two_pages_do_not_overwrite_each_other(page, check, audience):
    """The page that saves second is told so, and can keep its text as another draft."""
    await write(page, audience, audience, "First")
    await page.get_by_text("Draft saved").wait_for()
    other = await page.context.new_page()
    await other.goto(page.url)
    await text_of(other).fill("Second")
    await other.get_by_text("Draft saved").wait_for()
    await text_of(page).fill("Third")
    await page.get_by_text("This draft was saved from another page").wait_for()
    await check()
    await press(page, "Save yours as a new draft")
    await page.get_by_text("Draft saved").wait_for()
    for one, text in ((page, "Third"), (other, "Second")):
        await one.reload()
        await expect(text_of(one)).to_have_value(text)


@pytest.mark.parametrize("source", ["source=own&own.subject=News&own.text=News", f"template={GREETING}"])
async def test_sending_the_same_form_again(stack, page, audience, source):
    """The second request leads to the broadcast of the first, and leaves no draft."""
    await publish_greeting(stack)
    await page.goto(f"/broadcasts/new?audience={audience}&name={audience}&{source}")
    await press(page, "Continue")
    await page.get_by_role("heading", name="What they get").wait_for()
    if "template" in source:
        await page.get_by_label("Name optional").fill("all")
        await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    await press(page, "Continue", "Check before sending")
    await page.get_by_role("button", name="Send to").wait_for()
    form = await page.evaluate("Object.fromEntries(new FormData(document.forms.broadcast))") | {"do": "send"}
    first, second = [await page.request.post("/broadcasts/new", form=form) for _ in range(2)]
    assert first.url == second.url != f"{stack.ready['console']['url']}/broadcasts/new"
    await page.goto("/broadcasts")
    await expect(page.get_by_role("link", name=audience)).to_have_count(1)


async def test_copy_of_literal_content_stays_literal(stack, page, tidings, audience):
    """The copy starts immediately, keeps braces, asterisks and brackets, and names what it leaves out."""
    text = "Write {{ name }}, *2* < 3"
    news = BroadcastNotification(
        channel=Channel.EMAIL,
        content=InlineContent(
            email=InlineEmail(subject="On {{ tags }}", text=text), fill_unsubscribe_url=False
        ),
        email=EmailOptions(headers={"X-Season": "spring"}),
    )
    later = now() + timedelta(days=1)
    sent = await tidings.broadcasts.send(NewBroadcast(audience=audience, notification=news, send_at=later))
    await tidings.broadcasts.stop(sent.id)
    await page.goto(f"/broadcasts/{sent.id}")
    await press(page, "Copy", "Continue")
    await page.get_by_text("This copy leaves out what the form cannot show: headers").wait_for()
    await press(page, "Continue", "Check before sending", "Send to")
    email = await only_email(stack, f"ada@{audience}.example")
    assert (email["subject"], email["text"].strip()) == ("On {{ tags }}", text)


async def test_correcting_a_written_text(stack, operator, audience):
    """A test of a correction changes nothing. Saving it changes the message, and the name that follows it."""
    async with operator() as page:
        await write(page, audience, "Sprnig sale", "On **Monday**")
        await press(page, "Continue")
        await page.get_by_label("Time", exact=True).fill(f"{now() + timedelta(days=2):%Y-%m-%dT09:00}")
        await expect(page.get_by_label("At a time in your time zone")).to_be_checked()
        await press(page, "Check before sending", "Schedule for")
        await page.get_by_role("link", name="Edit").click()
        await page.get_by_text("You cannot change the audience or the start").wait_for()
        await text_of(page).fill("On **Sunday**")
        await page.get_by_label("Your address, phone number or ID").fill(f"me@{audience}.example")
        await press(page, "Send test")
        assert "Sunday" in (await only_email(stack, f"me@{audience}.example"))["text"]
        await page.get_by_role("link", name="Cancel").click()
        await press(page, "Pause")
        await page.get_by_role("button", name="Resume", exact=True).wait_for()
        await expect(page.get_by_text("newest")).to_have_count(0)
        await page.get_by_role("link", name="Edit").click()
        await expect(text_of(page)).to_have_value("On **Monday**")
        await page.get_by_label("Subject").fill("Spring sale")
        await text_of(page).fill("On **Friday**")
        await assert_accessible(page)
        await press(page, "Save changes")
        await page.get_by_role("heading", name="Spring sale", level=1).wait_for()
        await page.get_by_role("link", name="Message").click()
        await expect(shown_email(page).locator("strong")).to_have_text("Friday")


async def test_literal_content_can_become_a_written_text(page, tidings, audience):
    """A scheduled broadcast gets formatting only if the person chooses that."""
    news = BroadcastNotification(
        channel=Channel.EMAIL, content=InlineContent(email=InlineEmail(subject=audience, text="**Sale**"))
    )
    later = now() + timedelta(days=1)
    sent = await tidings.broadcasts.send(NewBroadcast(audience=audience, notification=news, send_at=later))
    await page.goto(f"/broadcasts/{sent.id}/edit")
    await page.locator("#outlook").get_by_text("**Sale**").wait_for()
    await page.get_by_label("Write it here").check()
    await page.get_by_role("button", name="Bold").wait_for()
    await press(page, "Save changes")
    await page.get_by_role("link", name="Message").click()
    await expect(shown_email(page).locator("strong")).to_have_text("Sale")
    await page.goto("/broadcasts")
    await expect(page.get_by_role("link", name=f"Continue {audience}")).to_have_count(0)


async def test_pages_do_not_show_the_hidden_template(page, tidings, audience):
    """A written broadcast, its notifications and its dead letter never name or link to its template."""
    broadcast, letter = await send_without_a_plan(page, tidings, audience)
    broadcast_id = broadcast.id
    sent = [one.notification_id async for one in tidings.broadcasts.recipients(broadcast_id)]
    paths = ["/", "/broadcasts", f"/broadcasts/{broadcast_id}", f"/broadcasts/{broadcast_id}/message"]
    paths += [f"/broadcasts/{broadcast_id}/retry", "/templates", "/audit-log", "/results"]
    paths += [f"/results?broadcast_id={broadcast_id}", f"/notifications?broadcast_id={broadcast_id}"]
    paths += ["/dead-letters", f"/dead-letters?group={letter.group}", f"/dead-letters/{letter.id}"]
    paths += [f"/notifications/{one}{view}" for one in sent for view in ("", "?view=shown")]
    paths += [f"/notifications{view}?template_id={letter.template_id}" for view in ("", "/stop")]
    shown = []
    for path in paths:
        await page.goto(path)
        await expect(page.locator("[aria-busy]")).to_have_count(0)
        lines = [await page.title(), *(await page.locator("main").inner_text()).splitlines()]
        lines += await page.locator("main input:visible").evaluate_all("all => all.map(one => one.value)")
        shown += [(path, line) for line in lines if HIDDEN in line]
        links = await page.locator(f"a[href^='/templates/{HIDDEN}']").all_inner_texts()
        shown += [(path, link) for link in links]
    await tidings.dead_letters.discard(DeadLetterFilter(template_id=letter.template_id))
    assert shown == []


async def test_replay_does_not_send_a_tested_correction(stack, page, tidings, audience):
    """The console offers no newest version of a written text. In the API, it means that of the broadcast."""
    broadcast, letter = await send_without_a_plan(page, tidings, audience)
    await page.goto(f"/broadcasts/{broadcast.id}/edit")
    await text_of(page).fill("Only a test")
    await page.get_by_label("Your address, phone number or ID").fill(f"me@{audience}.example")
    await press(page, "Send test")
    await only_email(stack, f"me@{audience}.example")
    await page.goto(f"/dead-letters?group={letter.group}")
    await page.get_by_text("Edit the message of the broadcast").wait_for()
    await page.goto(f"/dead-letters/{letter.id}")
    await expect(page.get_by_label("Template version")).to_have_count(0)
    gold = {"person": {"plan": "gold"}}
    await tidings.dead_letters.edit(letter.id, DeadLetterPatch(template_version=None, variables=gold))
    await page.reload()
    await press(page, "Save and replay")
    assert "Your plan: gold" in (await only_email(stack, f"bo@{audience}.example"))["text"]


async def test_key_that_cannot_read_users_sends_literal_content(stack, browser, tidings, audience):
    """It is not offered a written text, and a link to one leads on to content that is sent as typed."""
    scopes = [Scope.NOTIFICATIONS_WRITE]
    key = await tidings.api_keys.create(NewApiKey(name=audience, scopes=scopes))
    async with await open_context(stack, browser) as context:
        await start_session(context, key.key)
        page = await context.new_page()
        await page.goto(f"/broadcasts/new?audience={audience}")
        await press(page, "Continue")
        await page.get_by_label("Send it exactly as typed").wait_for()
        await expect(page.get_by_label("Write it here")).to_have_count(0)
        await write(page, audience, "News", "On **Monday**")
        await press(page, "Continue")
        await page.get_by_text("can only be sent with the permission to read users").wait_for()
        await page.get_by_label("Send it exactly as typed").check()
        await page.get_by_text("No other tag is filled in").wait_for()
        await press(page, "Continue", "Check before sending", "Send to")
        await page.wait_for_url(re.compile(r"/broadcasts/[0-9a-f-]+$"))
    assert (await only_email(stack, f"ada@{audience}.example"))["text"].strip() == "On **Monday**"


async def test_confirmation_of_a_draft_that_was_changed_since(stack, page, audience):
    """It sends nothing. As a new draft, it sends its own text, and not the one that another page tested."""
    await write(page, audience, audience, "Confirmed")
    await page.get_by_text("Draft saved").wait_for()
    await press(page, "Continue", "Check before sending")
    await page.get_by_role("button", name="Send to").wait_for()
    other = await page.context.new_page()
    await other.goto(page.url)
    await text_of(other).fill("Unfinished")
    await other.get_by_label("Your address, phone number or ID").fill(f"me@{audience}.example")
    await press(other, "Send test")
    await only_email(stack, f"me@{audience}.example")
    await press(page, "Send to")
    await page.get_by_text("This draft was saved from another page").wait_for()
    await press(page, "Save yours as a new draft", "Send to")
    assert "Confirmed" in (await only_email(stack, f"ada@{audience}.example"))["text"]


async def test_draft_of_a_colleague_opens_as_a_copy(page, operator, audience):
    """The changes become a new draft, and the author's one stays."""
    await write(page, audience, audience, "By the author")
    await page.get_by_text("Draft saved").wait_for()
    async with operator() as other:
        await other.goto("/broadcasts")
        await other.get_by_role("link", name=f"Open {audience}").click()
        await other.get_by_text("This is your own copy").wait_for()
        await text_of(other).fill("By a colleague")
        await other.get_by_text("Draft saved").wait_for()
        for one, text in ((page, "By the author"), (other, "By a colleague")):
            await one.reload()
            await expect(text_of(one)).to_have_value(text)
        await press(other, "Continue", "Check before sending")
        await other.get_by_role("button", name="Send to").wait_for()
        await expect(other.get_by_text("The original stays")).to_have_count(1)
        await other.goto("/broadcasts")
        await other.get_by_role("link", name=f"Continue {audience}").wait_for()


async def test_confirmation_names_what_a_colleague_has_sent(page, check, operator, audience):
    """If the colleague sends while the page is open, it has to be confirmed again."""
    await write(page, audience, "Mine", "News")
    await press(page, "Continue", "Check before sending")
    await page.get_by_role("button", name="Send to").wait_for()
    await expect(page.locator("#recent")).to_have_count(0)
    async with operator() as other:
        await write(other, audience, "Theirs", "Other words")
        await press(other, "Continue", "Check before sending", "Send to")
        await other.get_by_text("Finished").wait_for()
        path = f"/broadcasts/{other.url.rpartition('/')[2]}"
    await press(page, "Send to")
    await page.get_by_text("Not sent yet").wait_for()
    await expect(page.locator("#recent")).to_contain_text(
        re.compile(r"Theirs by Olga \w+: finished, started")
    )
    await expect(page.get_by_role("link", name="Theirs")).to_have_attribute("href", path)
    await check()
    await press(page, "Send to")
    await page.get_by_role("heading", name="Mine", level=1).wait_for()


async def test_confirmation_names_scheduled_broadcasts(operator, tidings, audience):
    """One that was stopped before its start is left out."""
    news = BroadcastNotification(
        channel=Channel.EMAIL, content=InlineContent(email=InlineEmail(subject="Later", text="News"))
    )
    later = NewBroadcast(audience=audience, notification=news, send_at=now() + timedelta(hours=5))
    stopped, scheduled = [await tidings.broadcasts.send(later) for _ in range(2)]
    await tidings.broadcasts.stop(stopped.id)
    async with operator() as page:
        await write(page, audience, "Mine", "News")
        await press(page, "Continue", "Check before sending")
        await expect(page.locator("#recent li")).to_have_text([re.compile(r"Later by .+: scheduled, starts")])
    await tidings.broadcasts.stop(scheduled.id)


async def test_field_goes_to_the_end_of_a_reopened_text(page, audience):
    """After the person has placed the cursor, the field goes there."""
    subject = page.get_by_label("Subject", exact=True)
    await write(page, audience, "For ", "Hi")
    await page.get_by_text("Draft saved").wait_for()
    await page.reload()
    await insert_field(page, "the first line", "Name")
    await expect(subject).to_have_value('For {{ person.name or "there" }}')
    await subject.press("Home")
    await insert_field(page, "the first line", "First name")
    await expect(subject).to_have_value(re.compile(r"^\{\{ person\|first_name or"))


async def test_preview_prefers_a_user_who_has_not_unsubscribed(stack, page, tidings, audience):
    """Even if the newest user has all fields."""
    file = f"email,name,subscribed\ngone@{audience}.example,Gone Away,no"
    headers = {"Authorization": f"Bearer {stack.ready['api_key']}", "Content-Type": "text/csv"}
    url = f"{stack.gateway}/v1/users/import?audience={audience}"
    (await stack.http.post(url, content=file, headers=headers)).raise_for_status()
    assert "Gone Away" in [one.name async for one in tidings.audiences.members(audience)]
    await write(page, audience, "News", "Hi {{ person.name }}")
    await page.get_by_text("This is an example with the details of Ada King").wait_for()


async def test_saving_continues_after_an_interruption(stack, browser, audience):
    """The text stays without a network and without a session, and is saved when both are back."""
    async with await open_context(stack, browser) as context:
        await start_session(context, stack.ready["api_key"])
        page = await context.new_page()
        await write(page, audience, audience, "First")
        await page.get_by_text("Draft saved").wait_for()
        await context.set_offline(True)
        await text_of(page).fill("Second")
        await page.get_by_text("No connection. Your text is still here").first.wait_for()
        await context.clear_cookies()
        await context.set_offline(False)
        await text_of(page).fill("Third")
        await page.get_by_text("Your session has ended").first.wait_for()
        await expect(page.get_by_text("Saving…")).to_be_hidden()
        await start_session(context, stack.ready["api_key"])
        await page.get_by_text("Draft saved").wait_for()
        await page.reload()
        await expect(text_of(page)).to_have_value("Third")


async def test_leaving_saves_the_last_words(page, tidings, audience):
    """The browser asks first. If the person leaves anyway, the draft is saved without the usual pause."""
    await write(page, audience, audience, "First")
    await page.get_by_text("Draft saved").wait_for()
    draft_id = page.url.rpartition("/")[2]
    await text_of(page).press_sequentially("Last. ")
    page.on("dialog", lambda dialog: dialog.accept())
    await page.close(run_before_unload=True)

    async def is_saved():
        return "Last." in (await tidings.broadcast_drafts.read(draft_id)).values["own.text"]

    await eventually(is_saved)


@pytest.fixture
async def picture_requests(page):
    """The addresses below `PICTURE` that the page has loaded."""
    requests = []

    async def serve(route):
        requests.append(route.request.url)
        drawing = '<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>'
        await route.fulfill(body=drawing, content_type="image/svg+xml")

    await page.context.route(f"{PICTURE}*", serve)
    return requests


@pytest.mark.usefixtures("picture_requests")
async def test_buttons_write_a_newsletter(stack, page, audience):
    """The form opens with the editor, whose preview shows pictures. The sent message's page does not."""
    await page.goto(f"/broadcasts/new?audience={audience}")
    await press(page, "Continue")
    await page.get_by_label("Subject", exact=True).fill("News")
    await text_of(page).fill("Spring")
    await press(page, "Heading", "Picture")
    await page.keyboard.insert_text(PICTURE)
    picture = shown_email(page).get_by_alt_text("description")
    await expect(picture).to_have_js_property("naturalWidth", 7)
    for button, words in (("List", "Tulips"), ("Table", "Roses")):
        await page.keyboard.press("ControlOrMeta+End")
        await press(page, button)
        await page.keyboard.insert_text(words)
    await expect(shown_email(page).get_by_role("heading", name="Spring")).to_be_visible()
    await expect(shown_email(page).get_by_role("listitem")).to_have_text(["Tulips", "Second item"])
    await expect(shown_email(page).get_by_role("cell", name="Roses", exact=True)).to_be_visible()
    await page.get_by_label("Footer language").select_option("de")
    await press(page, "Continue", "Check before sending", "Send to")
    html = (await only_email(stack, f"ada@{audience}.example"))["html"]
    assert re.search(r"abmelden|abbestellen", html, re.IGNORECASE)
    await page.get_by_role("link", name="Message").click()
    await page.get_by_role("complementary", name="Details").get_by_text("Channel").wait_for()
    await expect(picture).to_have_js_property("complete", True)
    await expect(picture).to_have_js_property("naturalWidth", 0)


async def test_list_button_marks_whole_lines(page, audience):
    """The text below stays outside the list, and a second click removes the signs."""
    await write(page, audience, "News", "Tea\nCake\nBye")
    for written in ("- Tea\n- Cake\n\nBye", "Tea\nCake\n\nBye"):
        await text_of(page).evaluate("area => area.setSelectionRange(2, area.value.indexOf('ke'))")
        await press(page, "List")
        await expect(text_of(page)).to_have_value(written)


async def test_pictures_never_get_the_details_of_a_user(page, audience, picture_requests):
    """If the address of a picture contains a field, the preview uses examples instead of a real user."""
    picture = shown_email(page).get_by_alt_text("Pixel")
    await write(page, audience, "News", f"![Pixel\nof two lines]({PICTURE}?(1)={{{{ person.email }}}})")
    await expect(picture).to_have_js_property("naturalWidth", 7)
    await page.get_by_text("Formatted version").click()
    html = page.get_by_label("HTML")
    await html.fill(f'<img alt="Pixel" src="{PICTURE}?html={{{{ person.email }}}}">')
    await expect(picture).to_have_attribute("src", re.compile("html="))
    await expect(picture).to_have_js_property("naturalWidth", 7)
    await html.fill(f'<p style="background: url({PICTURE}?css={{{{ person.email }}}})">Hello</p>')
    await eventually(lambda: any("css=" in one for one in picture_requests))
    await html.fill(f'<img alt="Logo" src="{{{{ "{PICTURE}" }}}}"><p>Hello {{{{ person.name }}}}</p>')
    await expect(shown_email(page).get_by_text("Hello Ada King")).to_be_visible()
    assert [one for one in picture_requests if audience in one] == []


async def test_footer_languages(stack, page, audience):
    """Only translated languages are offered. A draft in another language keeps it, and can be sent."""
    options = page.get_by_label("Footer language").get_by_role("option")
    await write(page, audience, audience, "Hello")
    await expect(options).to_have_count(16)
    await expect(options).to_contain_text(["Arabic", "English", "German", "Polish", "Ukrainian"])
    await page.get_by_label("Footer language").evaluate("list => list.add(new Option('', 'fi'))")
    await page.get_by_label("Footer language").select_option("fi")
    await press(page, "Continue")
    await page.get_by_role("heading", name="When they get it").wait_for()
    await page.goto("/broadcasts")
    await page.get_by_role("link", name=f"Continue {audience}").click()
    await expect(page.get_by_label("Footer language")).to_have_value("fi")
    await press(page, "Continue", "Check before sending", "Send to")
    assert 'lang="fi"' in (await only_email(stack, f"ada@{audience}.example"))["html"]


async def test_test_after_an_unsubscribe_says_why_it_has_not_arrived(page, check, stack, audience):
    """The form shows the outcome of a test, not only that it was accepted."""
    address = f"me@{audience}.example"
    await write(page, audience, "Mine", "News")
    await page.get_by_label("Your address, phone number or ID").fill(address)

    async def says(words):
        """Send a test. On a busy machine, the form may stop waiting before the outcome is known."""
        async with page.expect_response(lambda one: "tested" in one.request.headers.get("x-region", "")):
            await press(page, "Send test")
        await expect(page.locator("#tested[aria-busy]")).to_have_count(0)
        return words in await page.locator("#tested").inner_text()

    await eventually(lambda: says("The test was sent"))
    summary, *_ = await stack.inbox(address)
    email = (await stack.http.get(f"{stack.simulator}/api/inbox/{summary['id']}")).json()
    link = re.search(r"https://[\w.:]+/unsubscribe/[\w.~-]+", email["text"])[0]
    (await stack.http.post(link, data={"List-Unsubscribe": "One-Click"})).raise_for_status()
    await eventually(lambda: says("The test has not arrived"))
    await expect(page.locator("#tested")).to_contain_text(re.compile("turned off|opted out", re.IGNORECASE))
    await check()


async def test_broadcast_that_reaches_no_one_says_so(page, check, tidings):
    """A broadcast without a sent notification is not shown as a success."""
    name = f"list-{uuid4().hex[:8]}"
    await tidings.audiences.put(name, NewAudience(name=name))
    content = InlineContent(email=InlineEmail(subject="News", text="News"))
    news = BroadcastNotification(channel=Channel.EMAIL, content=content)
    sent = await tidings.broadcasts.send(NewBroadcast(request_id=name, audience=name, notification=news))
    await page.goto(f"/broadcasts/{sent.id}")
    await page.get_by_text("Finished, but reached no one").wait_for()
    await check()
