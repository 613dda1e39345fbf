"""Correcting and retrying a broadcast in the console."""

import csv
from datetime import timedelta
from uuid import uuid4

import asyncpg
import pytest
from playwright.async_api import expect

from console.newsletters import GREETING, publish_greeting
from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.audiences import NewAudience
from tidings.contracts.broadcasts import BroadcastNotification, NewBroadcast
from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent, LocalContent
from tidings.contracts.email import EmailContent, EmailOptions, InlineEmail
from tidings.contracts.templates import NewTemplate, TemplateContent
from tidings.contracts.users import NewUser
from tidings.contracts.warm_up import WarmUp
from tidings.kit.ids import now


@pytest.fixture
async def faults(stack):
    """Sets the faults of the simulator, and removes them after the test."""
    yield stack.faults
    await stack.faults()


def figure(page, label):
    return page.locator(".figures > div").filter(has=page.get_by_text(label, exact=True)).locator("dd")


async def correct_before_the_retry(page):
    await page.get_by_role("link", name="Retry failures").click()
    await page.get_by_text("Some failed because of the message").wait_for()
    await page.get_by_role("link", name="Edit the message").click()
    await page.get_by_label("Text", exact=True).fill("It starts on Friday. {{ unsubscribe_url }}")
    await page.get_by_role("button", name="Save changes").click()
    await page.get_by_role("heading", name="Retry failures").wait_for()
    await expect(page.get_by_text("Some failed because of the message")).to_have_count(0)


async def test_from_a_spreadsheet_to_the_results(stack, page, check, faults):
    """People from a file get one email each, although the broadcast is paused, corrected and retried."""
    name = f"list-{uuid4().hex[:8]}"
    addresses = [f"reader{number}@{name}.example" for number in range(6)]
    lines = "\r\n".join(["Name,Email", *(f"Reader,{one}" for one in addresses)])

    async def subjects():
        return {one: [mail["subject"] for mail in await stack.inbox(one)] for one in addresses}

    await page.goto("/import-people")
    file = {"name": f"{name}.csv", "mimeType": "text/csv", "buffer": lines.encode()}
    await page.get_by_label("File", exact=True).set_input_files(file)
    await page.get_by_role("button", name="Import 6 users").click()
    await page.get_by_role("link", name="Send a broadcast to these users").click()
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_label("Write it here").check()
    await page.get_by_label("Subject").fill("Sprnig sale")
    await page.get_by_label("Text", exact=True).fill("It starts on Monday. {{ unsubscribe_url }}")
    await page.get_by_role("button", name="Continue").click()
    # Only two emails leave in the first 24 hours, so the pause always comes before the others.
    await page.get_by_text("Warm up a new domain").click()
    await page.get_by_label("First limit").fill("2")
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_role("button", name="Send to at most 6 users").click()
    await page.get_by_text("2 of 6 users done").wait_for()
    await page.get_by_role("button", name="Pause").click()

    early = [one for one, got in (await subjects()).items() if got]
    rejected, unknown, *others = (one for one in addresses if one not in early)
    await faults(
        {"provider": "smtp", "smtp_code": 554, "stage": "data", "text": "5.6.0 No", "match": rejected},
        {"provider": "smtp", "smtp_code": 550, "match": unknown},
    )
    await page.get_by_role("link", name="Edit").click()
    await page.get_by_text("2 users have already got it").wait_for()
    await check()
    await page.get_by_label("Subject").fill("Spring sale")
    await page.get_by_label("First limit").fill("")
    await page.get_by_role("button", name="Save changes").click()
    await page.get_by_role("button", name="Resume").click()
    await page.get_by_text("Finished").wait_for()
    await expect(figure(page, "Failed")).to_have_text("16.7% 1 user")

    await faults()
    await correct_before_the_retry(page)
    await expect(page.get_by_role("row", name="bounced permanently")).to_contain_text("1")
    await page.get_by_role("button", name="Send again to 1 user").click()
    await expect(figure(page, "Sent")).to_have_text("83.3% 5 users")
    await page.get_by_text("Finished").wait_for()
    await expect(figure(page, "Bounced")).to_have_text("16.7% 1 user")
    await expect(figure(page, "Failed")).to_have_text("0.0%")
    await expect(figure(page, "Unsubscribed")).to_have_text("0.0%")
    await check()
    late = {one: ["Spring sale"] for one in (rejected, *others)}
    assert await subjects() == {**{one: ["Sprnig sale"] for one in early}, **late, unknown: []}

    export = await page.request.get(await page.get_by_role("link", name="Download CSV").get_attribute("href"))
    rows = csv.DictReader((await export.body()).decode("utf-8-sig").splitlines())
    assert sorted((row["revision"], row["address"], row["reason"]) for row in rows) == sorted(
        (
            "1" if one in early else "3" if one == rejected else "2",
            one,
            "recipient_refused" if one == unknown else "",
        )
        for one in addresses
    )
    await page.get_by_role("link", name="Revision 1").first.click()
    await page.get_by_text("Sprnig sale", exact=True).wait_for()


async def scheduled(tidings, **notification):
    """A broadcast to everyone that starts tomorrow. The caller stops it."""
    news, later = BroadcastNotification(channel=Channel.EMAIL, **notification), now() + timedelta(days=1)
    new = NewBroadcast(request_id=uuid4().hex, audience="everyone", notification=news, send_at=later)
    return await tidings.broadcasts.send(new)


async def test_correcting_only_the_text(stack, page, check):
    """The form warns that the HTML is unchanged, sends a test, and saves only after a confirmation."""
    email, me = InlineEmail(subject="Sale", text="Monday", html="<p>Monday</p>"), f"{uuid4().hex}@example.com"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        sent = await scheduled(tidings, content=InlineContent(email=email))
        await page.goto(f"/broadcasts/{sent.id}/edit")
        await page.get_by_label("Subject").fill("Spring sale")
        await page.get_by_label("Text", exact=True).fill("Friday")
        await page.get_by_text("You have changed the text, but not the formatted version").wait_for()
        await page.get_by_label("Your address, phone number or ID").fill(me)
        await page.get_by_role("button", name="Send test").click()
        await eventually(lambda: stack.inbox(me))
        assert [mail["subject"] for mail in await stack.inbox(me)] == ["Spring sale"]
        await page.get_by_role("button", name="Save changes").click()
        await page.get_by_text("You have changed only one part").wait_for()
        await check()
        await page.get_by_label("Change only this part").check()
        await page.get_by_role("button", name="Save changes").click()
        await page.get_by_role("link", name="Summary").wait_for()
        saved = (await tidings.broadcasts.stop(sent.id)).notification.content.email
    assert (saved.text, saved.html) == ("Friday", "<p>Monday</p>")


async def test_empty_variable_stays_in_a_correction(stack, plain_page):
    """A variable that the API accepted as an empty text needs no value, and does not get the sample's."""
    name = f"note-{uuid4().hex[:8]}"
    content = {"en": LocalContent(email=EmailContent(subject="Sale", text="Hello {{ note }}"))}
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.authoring.create(
            NewTemplate(id=name, category="marketing", content=content, sample={"note": "Sample"})
        )
        sent = await scheduled(tidings, template_id=name, variables={"note": ""})
        await plain_page.goto(f"/broadcasts/{sent.id}/edit")
        await plain_page.get_by_label("Maximum speed").fill("5")
        await plain_page.get_by_role("button", name="Save changes").click()
        await plain_page.get_by_text("At most 5 a second").wait_for()
        saved = await tidings.broadcasts.stop(sent.id)
    assert (saved.revision, saved.notification.variables) == (1, {"note": ""})


@pytest.mark.long
async def test_choosing_a_new_version(stack, plain_page):
    """The form sends a newer version only if it is chosen, and keeps the values that it does not show."""
    page, name = plain_page, f"list-{uuid4().hex[:8]}"

    def saying(subject):
        return {"en": LocalContent(email=EmailContent(subject=subject, text="{{ day }}"))}

    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.authoring.create(
            NewTemplate(id=name, category="marketing", content=saying("Sprnig sale"))
        )
        news = BroadcastNotification(
            channel=Channel.EMAIL,
            template_id=name,
            variables={"day": "Monday"},
            metadata={"team": "shop"},
            email=EmailOptions(headers={"X-Season": "spring"}),
        )
        later, slow = now() + timedelta(days=1), WarmUp(limit=50, growth=1.5)
        new = NewBroadcast(
            request_id=name, audience="everyone", notification=news, send_at=later, warm_up=slow
        )
        sent = await tidings.broadcasts.send(new)
        await tidings.authoring.publish(
            name, TemplateContent(category="marketing", content=saying("Spring sale"))
        )

        await page.goto(f"/broadcasts/{sent.id}/edit")
        await page.get_by_label("Maximum speed").fill("fast")
        await page.get_by_role("button", name="Save changes").click()
        await page.get_by_text("Enter a whole number").wait_for()
        await page.get_by_label("Maximum speed").fill("5")
        await page.get_by_role("button", name="Save changes").click()
        await page.get_by_text("At most 5 a second").wait_for()
        await page.get_by_text("50 a day at first, then 1.5 times as many each day").wait_for()
        assert (await tidings.broadcasts.read(sent.id)).revision == 1

        await page.get_by_role("link", name="Edit").click()
        await page.get_by_label("Version").select_option("2")
        await page.get_by_role("button", name="Save changes").click()
        await page.get_by_role("link", name="Message").click()
        await page.get_by_text("Spring sale").wait_for()
        changed = await tidings.broadcasts.stop(sent.id)
        assert (changed.template_version, changed.notification, changed.warm_up) == (2, news, slow)


@pytest.mark.long
async def test_complete_count(stack, page, check):
    """The page of a complete dry run follows it to its end, and names the values that people lack."""
    name = f"list-{uuid4().hex[:8]}"
    content = {"en": LocalContent(email=EmailContent(subject="{{ person.plan }}", text="News"))}
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.authoring.create(NewTemplate(id=name, category="marketing", content=content))
        reader = await tidings.users.add(NewUser(email=f"ada@{name}.example"))
        await tidings.audiences.put(name, NewAudience(name=name))
        await tidings.audiences.change_members(name, add=[reader.id])
        news = BroadcastNotification(channel=Channel.EMAIL, template_id=name)
        run = await tidings.broadcasts.start_dry_run(NewBroadcast(audience=name, notification=news))
    await page.goto(f"/broadcasts/counts/{run.id}")
    await expect(page.get_by_text("Counting everyone")).to_have_count(0)
    await expect(page.get_by_role("row", name="plan")).to_contain_text("1")
    await check()


@pytest.mark.long
async def test_writing_without_a_template(page, check):
    """Own HTML is shown in a frame, other channels have their own fields, and an empty message is refused."""
    await page.goto("/broadcasts/new?audience=everyone&source=own")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_label("Subject").wait_for()
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_text("The subject is empty").wait_for()
    await page.get_by_label("Subject").fill("News")
    await page.get_by_text("Formatted version").click()
    await page.get_by_label("HTML").fill("<h1>Large news</h1>")
    await expect(page.frame_locator("iframe:not([hidden])").get_by_role("heading")).to_have_text("Large news")
    await page.get_by_label("Channel").select_option("push")
    await page.get_by_label("Title").fill("Small news")
    await page.locator("#outlook").get_by_text("Small news").wait_for()
    await check()


async def test_list_shows_the_results_of_a_small_broadcast(stack, plain_page):
    """Its shares of spam reports and unsubscriptions are shown, although 200 other broadcasts are larger."""
    await publish_greeting(stack)
    name, larger = f"small-{uuid4().hex[:8]}", [uuid4() for _ in range(200)]
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(NewUser(email=f"{name}@example.com"))
        await tidings.audiences.put(name, NewAudience(name=name))
        await tidings.audiences.change_members(name, add=[user.id])
        news = BroadcastNotification(
            channel=Channel.EMAIL, template_id=GREETING, variables=stack.request()["variables"]
        )
        broadcast = await tidings.broadcasts.send(
            NewBroadcast(request_id=name, audience=name, notification=news)
        )

        async def sent():
            return (await tidings.statistics.results(broadcast_id=broadcast.id)).counts.sent

        await eventually(sent)
    count = """
    insert into gateway.result_changes (hour, sandbox, channel, template_id, broadcast_id, status, change)
    select date_trunc('hour', $3::timestamptz, 'UTC'), false, 'email', '', unnest($1::uuid[]), 'sent', $2
    """
    connection, at = await asyncpg.connect(stack.ready["database"]), now()
    try:
        await connection.execute(count, larger, 2, at)
        await plain_page.goto("/broadcasts")
    finally:
        await connection.execute(count, larger, -2, at)
        await connection.close()
    row = plain_page.get_by_role("row").filter(has_text=name)
    await expect(row.locator("[data-label='Spam reports'], [data-label=Unsubscribed]")).to_have_text(
        ["0.00%", "0.0%"]
    )
