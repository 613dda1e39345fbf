"""Tasks of operators and developers. Each starts on the overview, and has a limit of clicks."""

import csv
import io
import re
from uuid import uuid4

import pytest
from playwright.async_api import expect

from support.polling import eventually
from tidings.contracts.callbacks import NewCallbackEndpoint
from tidings.contracts.codes import Channel
from tidings.contracts.contents import LocalContent
from tidings.contracts.dead_letters import DeadLetterFilter
from tidings.contracts.email import EmailContent
from tidings.contracts.keys import NewApiKey
from tidings.contracts.notifications import NewNotification
from tidings.contracts.scopes import Role
from tidings.contracts.templates import NewTemplate, TemplateContent
from tidings.contracts.users import NewCategory, NewUser


def content(html):
    return {"en": LocalContent(email=EmailContent(subject="Your tea", html=html))}


@pytest.fixture
async def broken(tidings):
    """A template that needs an attribute which the user lacks, and two dead letters because of it."""
    name = f"tea-{uuid4().hex[:8]}"
    await tidings.authoring.create(
        NewTemplate(
            id=name, category="general", content=content("<p>Your {{ cups or person.usual_cups }} cups</p>")
        )
    )
    ada = await tidings.users.add(NewUser(name=f"Ada {name}", email=f"{name}@example.com"))
    email = NewNotification(
        channel=Channel.EMAIL, user_id=str(ada.id), template_id=name, variables={"cups": 0}
    )
    for _ in range(2):
        await tidings.notifications.send(email)

    async def are_dead():
        return len((await tidings.dead_letters.page(DeadLetterFilter(template_id=name))).dead_letters) == 2

    await eventually(are_dead)
    return name


async def test_replaying_dead_letters_after_a_fix(tidings, page, visit, broken):
    """Two clicks: an operator finds the cause of dead letters, and replays those that can be sent."""
    await visit.open("Dead letters")
    await page.get_by_label("Template").fill(broken)
    plan = page.locator("#plan").filter(has=page.locator(f"[name=template_id][value={broken}]"))
    await plan.wait_for()
    await expect(page.locator("#letters tbody")).to_contain_text("The template could not be filled in")
    await tidings.authoring.publish(
        broken, TemplateContent(category="general", content=content("<p>{{ cups }} cups</p>"))
    )
    await plan.get_by_role("button", name="Replay 2", exact=True).click()
    await page.get_by_role("heading", name="2 of 2 replayed", exact=True).wait_for()
    await visit.took(at_most=2)


async def test_correcting_one_dead_letter(page, visit, broken):
    """Three clicks: an operator looks at one dead letter, corrects a value, and replays it."""
    await visit.search(f"Ada {broken}")
    await page.get_by_role("row", name=broken).get_by_role("link").first.click()
    await page.get_by_role("link", name="Open the dead letter").click()
    await page.get_by_label("Cups").fill("4")
    await page.get_by_role("button", name="Save and replay").click()
    await page.wait_for_url("**/notifications/*")
    await visit.took(at_most=3)


async def test_state_on_the_overview(stack, page, visit):
    """No click: the overview shows the share that was sent, the backlog, and problems."""
    await stack.wait_settled(await stack.accept())
    await page.goto("/")
    await expect(page.locator(".figures")).to_contain_text(
        re.compile(r"Sent\s*[\d.]+%.*or failed\s*[\d.]+%.*Waiting now\s*\d", re.DOTALL)
    )
    await page.get_by_role("heading", name="Needs attention").wait_for()
    await visit.took(at_most=0)


async def test_list_of_api_keys(tidings, page, visit):
    """One click: an administrator sees every API key, its role, its last use and who created it."""
    name = f"Shop {uuid4().hex}"
    await tidings.api_keys.create(NewApiKey(name=name, role=Role.DEVELOPER))
    await visit.open("Access")
    row = page.get_by_role("row").filter(has_text=name)
    await expect(row).to_contain_text(re.compile("developer.*never.*by bootstrap", re.DOTALL))
    await visit.took(at_most=1)


@pytest.mark.long
async def test_sending_failed_callbacks_again(stack, tidings, page, visit, receiver):
    """Three clicks: after an outage of an endpoint, a developer sends all its events again."""
    endpoint = await tidings.callbacks.create(NewCallbackEndpoint(url=receiver.url))
    receiver.answers = 503
    await stack.accept()

    async def is_failing():
        return (await tidings.callbacks.backlog(endpoint.id)).waiting == 1

    await eventually(is_failing)
    receiver.answers = 200
    await visit.open("Callbacks")
    await page.locator(f"a[href='/callbacks/{endpoint.id}']").click()
    await page.get_by_role("button", name=re.compile("Send .+ again")).click()
    await page.get_by_role("status").get_by_text(re.compile("events? (was|were) delivered")).wait_for()
    await visit.took(at_most=3)
    await tidings.callbacks.delete(endpoint.id)


async def test_changes_in_the_audit_log(tidings, page, visit):
    """One click: an administrator sees who did what."""
    category = f"tea-{uuid4().hex[:8]}"
    await tidings.categories.put(category, NewCategory(name=category))
    await visit.open("Audit log")
    await page.get_by_label("ID of the changed item").fill(category)
    await expect(page.locator("#entries tbody tr")).to_have_count(1)
    await expect(page.locator("#entries tbody tr")).to_contain_text("bootstrap")
    await visit.took(at_most=1)


@pytest.mark.long
async def test_missing_dns_records(page, visit):
    """One click: an operator sees which DNS records are missing."""
    await visit.open("Email domain")
    await page.get_by_text("sent from the example domain tidings.example").wait_for()
    await visit.took(at_most=1)


async def test_exporting_a_list(page, visit, broken):
    """One click: the people who did not get an email are exported for a spreadsheet."""
    await visit.search("notifications")
    await page.get_by_label("State").select_option("Not delivered")
    await page.get_by_label("Template").fill(broken)
    await expect(page.locator("#found tbody tr")).to_have_count(2)
    async with page.expect_download() as begun:
        await page.get_by_role("link", name="Download as CSV").click()
    file = await (await begun.value).path()
    rows = csv.DictReader(io.StringIO(file.read_text("utf-8-sig")))
    assert [row["email"] for row in rows] == [f"{broken}@example.com"] * 2
    await visit.took(at_most=1)


async def test_sending_one_email_by_hand(stack, page, visit):
    """Two clicks: a colleague sends one email to one person."""
    address = f"{uuid4().hex}@example.com"
    await visit.open("Send")
    await page.get_by_label("User", exact=True).fill(address)
    await page.get_by_label("Template").select_option("welcome")
    await page.get_by_label("Name optional").fill("Ada")
    await page.get_by_label("Link", exact=True).fill("https://example.com/start")
    await page.get_by_role("button", name="Send", exact=True).click()
    await page.wait_for_url("**/notifications/*")
    await visit.took(at_most=2)
    await eventually(lambda: stack.inbox(address))
