"""Topics, digests and the channels of templates in the console."""

import asyncio
from uuid import uuid4

import msgspec
import pytest
from msgspec.structs import replace
from playwright.async_api import expect

from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.digests import Digest
from tidings.contracts.notifications import FOLLOWERS, NewNotification
from tidings.contracts.templates import NewTemplate
from tidings.contracts.topics import Mute
from tidings.contracts.users import NewCategory, NewUser

pytestmark = pytest.mark.long


@pytest.fixture
async def tidings(stack):
    """A client of the running system."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        yield tidings


@pytest.fixture
async def name(tidings):
    """The id of a category with a digest, and of its template. The template chooses its channels."""
    name = f"comments-{uuid4().hex[:8]}"
    digest = {"email": {"subject": "{{ count }} new comments", "text": "Read them"}}
    comment = {
        "email": {"subject": "New comment", "text": "{{ text }}"},
        "push": {"title": "{{ title }}"},
        "inbox": {"title": "New comment"},
    }
    every = Digest(template_id=f"{name}-digest", every="10s", per_topic=True)
    await tidings.categories.put(name, NewCategory(name=name, digest=every))
    for template in (
        {"id": f"{name}-digest", "content": {"en": digest}, "sample": {"count": 2}},
        {
            "id": name,
            "content": {"en": comment},
            "sample": {"text": "Looks good", "title": "Issue 17"},
            "channels": ["inbox", "push"],
            "fallback": {"channel": "email", "after_seconds": 3_600},
        },
    ):
        await tidings.authoring.create(msgspec.convert({**template, "category": name}, NewTemplate))
    return name


@pytest.fixture
async def ada(tidings, name):
    """A user with an email address."""
    return await tidings.users.add(NewUser(name="Ada", email=f"{name}@example.com"))


async def test_digest_and_its_events(tidings, name, ada, page, check):
    """An event shows its topic, actor and digest, and the digest its events. Lists call them digested."""
    bob, topic = await tidings.users.add(NewUser(name="Bob", email=f"bob-{name}@example.com")), f"{name}/17"
    fields = {"channel": "email", "template_id": name, "topic": topic, "variables": {"text": "Hi"}}
    request = {**fields, "user_id": str(ada.id), "actor": str(bob.id)}
    async with asyncio.TaskGroup() as requests:
        for key in "ab":
            event = msgspec.convert({**request, "request_id": name + key}, NewNotification)
            requests.create_task(tidings.notifications.send(event))

    async def digested():
        return [one async for one in tidings.notifications.find(topic=topic, digested=True)]

    await eventually(digested)
    for state, rows in (("suppressed", 0), ("lost", 0), ("digested", 2)):
        await page.goto(f"/notifications?topic={name}/&status={state}")
        await expect(page.get_by_role("cell", name="Digested")).to_have_count(rows)
    await check()
    await page.goto(f"/people/{ada.id}?status=digested")
    await page.get_by_role("link", name="New comment", exact=True).first.click()
    await expect(page.get_by_role("link", name="Bob")).to_be_visible()
    await expect(page.get_by_role("link", name=topic)).to_be_visible()
    await check()
    await page.get_by_role("link", name="See what happened to the digest").click()
    await expect(page.get_by_role("region", name="In this digest").get_by_role("link")).to_have_count(2)
    await expect(page.get_by_role("region", name="Details")).to_contain_text(f"{name}-digest, version 1")
    await check()
    await page.goto("/")
    await expect(page.get_by_role("link", name="Digested")).to_be_visible()
    await check()
    await page.goto(f"/search?q={topic}")
    await expect(page.get_by_role("cell", name="Digested")).to_have_count(2)


async def test_event_without_recipients(tidings, name, page, check):
    """An event that no one gets has a page and a row, without a link to a person."""
    variables = {"text": "Done", "title": "Issue 17"}
    event = {"request_id": name, "template_id": name, "topic": name, "variables": variables}
    sent = await tidings.notifications.send(replace(msgspec.convert(event, NewNotification), to=FOLLOWERS))
    for path in (f"/notifications/{sent.id}", f"/notifications?topic={name}"):
        await page.goto(path)
        await expect(page.get_by_text("no one was left to get it").last).to_be_visible()
        await expect(page.locator("main a[href='/people/']")).to_have_count(0)
        await check()


async def test_topics_and_digests_of_a_person(tidings, name, ada, page, check):
    """A person's page lists their topics and mutes. Saving other preferences keeps the digest's frequency."""
    await tidings.topics.change_followers("workspace:4/issue:17", add=[ada.id])
    await tidings.topics.change_mutes(ada.id, add=[Mute(topic="workspace:5/", category=name)])
    await page.goto(f"/people/{ada.id}/topics")
    await expect(page.get_by_role("region", name="Followed topics")).to_contain_text("workspace:4/issue:17")
    await expect(page.get_by_role("row", name="workspace:5/")).to_contain_text(name)
    await check()
    await page.get_by_role("link", name="Preferences").click()
    await page.get_by_role("combobox", name=name).select_option(label="Daily")
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_text("Saved.").wait_for()
    await check()
    await page.goto(f"/people/{ada.id}/preferences")
    await expect(page.get_by_role("combobox", name=name)).to_have_value(f"{name}=day")
    await page.get_by_label(f"Push: {name}").uncheck()
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_text("Saved.").wait_for()
    choice = (await tidings.users.read(ada.id)).preferences.categories[name]
    assert (choice.every, choice.push) == ("day", False)


async def test_digest_of_a_category(tidings, name, page, check):
    """The form keeps the unchanged parts of a digest, names a wrong time, and removes a digest."""
    await page.goto(f"/categories/{name}")
    for every, answer in (("5s", "from 10s to 7d"), ("2h", "Saved.")):
        await page.get_by_label("Collect for").fill(every)
        await page.get_by_role("button", name="Save").click()
        await page.get_by_text(answer).wait_for()
        await check()
    digest = (await tidings.categories.read(name)).digest
    assert (digest.template_id, digest.every, digest.per_topic) == (f"{name}-digest", "2h", True)
    await page.goto(f"/categories/{name}")
    await page.get_by_label("Collect for").clear()
    await page.get_by_label("Template of the digest").clear()
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("Saved.").wait_for()
    assert (await tidings.categories.read(name)).digest is None


async def test_editing_the_channels_of_a_copy(tidings, name, page, check):
    """A copy has the channels and the fallback of its original, and the editor changes them."""
    await page.goto(f"/new-template?copy={name}")
    await page.locator("[name=id]").fill(f"{name}-copy")
    await page.locator("[name=id]").press("Enter")
    await page.get_by_role("link", name="Settings").click()
    await expect(page.get_by_label("Channels", exact=True)).to_have_value("inbox, push")
    await page.get_by_label("Channels", exact=True).fill("push")
    await check()
    await page.get_by_role("button", name="Save").first.click()

    async def saved():
        draft = (await tidings.authoring.draft(f"{name}-copy")).value
        return (draft.channels, draft.fallback.after_seconds) == (["push"], 3_600)

    await eventually(saved)


async def test_sending_on_the_channels_of_a_template(tidings, name, ada, page, check):
    """The form asks for the variables of all the template's channels, and sends on each of them."""
    await page.goto(f"/send?user={ada.id}&template={name}")
    await expect(page.get_by_text("Email, as the fallback")).to_be_visible()
    await page.get_by_label("Text", exact=True).fill("Hi")
    await page.get_by_label("Title", exact=True).fill("Issue 18")
    await check()
    await page.get_by_role("button", name="Send", exact=True).click()
    await page.wait_for_url("**/notifications/*")
    sent = [one.channel async for one in tidings.notifications.find(user_id=str(ada.id))]
    assert sorted(sent) == ["email", "inbox", "push"]
