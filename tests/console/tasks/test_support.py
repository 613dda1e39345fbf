"""Tasks of support staff. Each starts in the search box or on the overview, and has a limit of clicks."""

import json
from datetime import timedelta
from uuid import uuid4

import pytest
from playwright.async_api import expect

from tidings.contracts.audiences import NewAudience
from tidings.contracts.codes import Channel
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.notifications import NewNotification
from tidings.contracts.subscriptions import SubscriptionRequest
from tidings.contracts.templates import NewTemplate
from tidings.contracts.users import (
    ChannelChoicePatch,
    NewCategory,
    NewSuppression,
    NewUser,
    PreferencesPatch,
    SuppressionReason,
)
from tidings.kit.ids import now

WRONG = {"en": LocalContent(email=EmailContent(subject="Welcome, %NAME%", html="<p>Hello %NAME%</p>"))}
WELCOME = {"name": "Ada", "link": "https://example.com/start"}


@pytest.fixture
async def ada(tidings):
    """A person whom a search by name or address finds alone."""
    name = uuid4().hex[:12]
    return await tidings.users.add(NewUser(name=f"Ada {name}", email=f"{name}@example.com"))


@pytest.fixture
def send(tidings, ada):
    """Sends her an email, and waits until it is finished. Returns it."""

    async def finished():
        email = NewNotification(
            channel=Channel.EMAIL, user_id=str(ada.id), template_id="welcome", variables=WELCOME
        )
        return await tidings.notifications.wait((await tidings.notifications.send(email)).id)

    return finished


async def test_reason_why_a_person_got_no_email(tidings, page, visit, ada, send):
    """One click: with the address or the name from a ticket, support finds the reason."""
    await tidings.suppressions.add(NewSuppression(email=ada.email, reason=SuppressionReason.HARD_BOUNCE))
    sent = await send()
    await visit.search(ada.email)
    await expect(page.get_by_role("main")).to_contain_text("on the suppression list, because it bounced")
    await page.locator(f"a[href='/notifications/{sent.id}']").click()
    summary = page.get_by_role("region", name="Summary")
    await expect(summary).to_contain_text("The address is on the suppression list, because it bounced")
    await visit.took(at_most=1)

    await page.keyboard.press("/")
    await page.keyboard.type(ada.name)
    await page.get_by_role("option", name=ada.name).click()
    await page.get_by_role("heading", name=ada.name).wait_for()
    await expect(page.get_by_role("main")).to_contain_text("on the suppression list, because it bounced")
    await visit.took(at_most=1)


async def test_reason_why_a_person_got_no_newsletter(tidings, page, visit, ada, check):
    """No click: the user's page says that they are on no list, have opted out, or have left the list."""
    weekly = f"weekly-{uuid4().hex}"
    await tidings.audiences.put(weekly, NewAudience(name="Weekly", category=weekly))
    rows = page.get_by_role("region", name="Lists and channels").locator("dl > div")
    await visit.search(ada.email)
    await expect(rows.first).to_contain_text("On no list")
    await expect(rows.filter(has_text=ada.email)).to_contain_text("Reachable")

    await tidings.audiences.subscribe(weekly, SubscriptionRequest(to=ada.email))
    await page.reload()
    await expect(rows.first.locator("dd")).to_have_text("On Weekly")

    refused = PreferencesPatch(categories={weekly: ChannelChoicePatch(email=False)})
    await tidings.users.change_preferences(ada.id, refused, by_recipient=True)
    await page.reload()
    await expect(rows.first).to_contain_text("On Weekly, but does not get its emails")
    await expect(rows.filter(has_text=ada.email)).to_contain_text("Opted out of Weekly since today")

    await tidings.audiences.unsubscribe(weekly, SubscriptionRequest(to=ada.email))
    await page.reload()
    await expect(rows.first.locator(".line")).to_have_text(["On no list", "Left Weekly (today)"])
    await check()
    await visit.took(at_most=0)


async def test_reading_a_sent_email(page, visit, ada, send):
    """Two clicks: support reads the email that a person got."""
    sent = await send()
    await visit.search(ada.name)
    await page.locator(f"a[href='/notifications/{sent.id}']").click()
    email = page.frame_locator("iframe[title='Preview of the email']")
    await expect(email.get_by_text("we are glad that you")).to_be_visible()
    await visit.took(at_most=2)


async def test_sending_an_email_again(tidings, page, visit, ada, send):
    """Two clicks: a person deleted an email, and support sends it again."""
    sent = await send()
    await visit.search(ada.email)
    await page.get_by_role("link", name="Send again").click()
    await page.get_by_label("Reason").fill("She deleted it")
    await page.get_by_role("button", name="Send this notification again").click()
    await page.get_by_role("link", name="Original notification").wait_for()
    await visit.took(at_most=2)
    assert [one.note async for one in tidings.notifications.find(replay_of=sent.id)] == ["She deleted it"]


async def test_finding_out_that_an_email_was_sent_again(tidings, page, visit, ada, send):
    """One click: support does not send an email a third time, because the first one names the second."""
    sent = await send()
    again = await tidings.notifications.repeat(sent.id)
    await visit.search(ada.email)
    row = page.get_by_role("row").filter(has_text="sent again")
    await row.locator(f"a[href='/notifications/{sent.id}']").click()
    summary = page.get_by_role("region", name="Summary")
    await expect(summary.get_by_role("link", name="See what happened to it")).to_have_attribute(
        "href", f"/notifications/{again.id}"
    )
    await expect(page.get_by_role("region", name="Details")).to_contain_text("because it is not set in")
    await visit.took(at_most=1)


async def test_explaining_one_notification(page, visit, send):
    """One click: with an id from a log or an email, a developer reads what happened."""
    sent = await send()
    await visit.search(f"<{sent.id}@mail.example.com>")
    await expect(page.get_by_role("region", name="Summary")).to_contain_text("It was sent")
    await expect(page.get_by_role("region", name="Timeline").get_by_text("Accepted")).to_be_visible()
    await visit.took(at_most=1)


async def test_cancelling_waiting_notifications(tidings, page, visit, ada):
    """Three clicks: before a wrong email goes out, support cancels all that are waiting."""
    template = f"wrong-{uuid4().hex[:8]}"
    await tidings.authoring.create(NewTemplate(id=template, category="general", content=WRONG))
    later = now() + timedelta(hours=1)
    email = NewNotification(channel=Channel.EMAIL, user_id=str(ada.id), template_id=template, send_at=later)
    for _ in range(2):
        await tidings.notifications.send(email)
    await page.goto("/")
    await page.locator(".figures div").filter(has_text="Waiting now").get_by_role("link").click()
    await page.get_by_label("Template").fill(template)
    await expect(page.locator("#found tbody tr")).to_have_count(2)
    await page.get_by_role("link", name="Cancel waiting notifications").click()
    await page.get_by_role("button", name="Cancel 2 notifications").click()
    await expect(page.get_by_role("status").first).to_contain_text("2 notifications cancelled")
    await visit.took(at_most=3)


async def test_unblocking_a_persons_address(tidings, page, visit, ada):
    """Three clicks: a mailbox works again, and support removes it from the suppression list."""
    await tidings.suppressions.add(NewSuppression(email=ada.email, reason=SuppressionReason.HARD_BOUNCE))
    await visit.search(ada.email)
    await page.get_by_role("link", name="on the suppression list").click()
    await page.get_by_label("Reason").fill("The mailbox works again")
    await page.get_by_role("button", name="Remove from the list").click()
    await expect(page.get_by_text("The entry was removed.")).to_be_visible()
    await visit.took(at_most=3)


@pytest.mark.long
async def test_preferences_export_and_erasure(tidings, page, visit, ada):
    """Two or three clicks each: a person asks for fewer emails, for their data, and to be erased."""
    category = f"news-{uuid4().hex[:8]}"
    await tidings.categories.put(category, NewCategory(name=category))
    await visit.search(ada.email)
    await page.get_by_role("link", name="Preferences").click()
    await page.get_by_role("row").filter(has_text=category).get_by_label("email").uncheck()
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_text("Saved.").wait_for()
    await visit.took(at_most=3)
    assert not (await tidings.users.preferences(ada.id)).categories[category].email

    await visit.search(ada.email)
    await page.get_by_role("link", name="Details").click()
    async with page.expect_download() as begun:
        await page.get_by_role("link", name="Export data").click()
    file = await (await begun.value).path()
    assert json.loads(file.read_text())["user"]["email"] == ada.email
    await visit.took(at_most=2)

    await visit.search(ada.email)
    await page.get_by_role("link", name="Details").click()
    await page.get_by_role("link", name="Erase user").click()
    await page.get_by_label(f"Type {ada.email}").fill(ada.email)
    await page.get_by_role("button", name="Erase permanently").click()
    await page.get_by_text("This user was erased").wait_for()
    await visit.took(at_most=3)
