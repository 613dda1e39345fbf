"""One word for each state on every page, and the plurals of counts."""

import re
from importlib.resources import files
from pathlib import Path
from uuid import uuid4

from playwright.async_api import expect

from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.console.layout.words import MARKS, label_of, plural, state_words
from tidings.contracts.audiences import NewAudience
from tidings.contracts.broadcasts import BroadcastNotification, NewBroadcast
from tidings.contracts.codes import Channel, Status
from tidings.contracts.contents import InlineContent
from tidings.contracts.email import InlineEmail
from tidings.contracts.users import NewUser

CONSOLE = Path(str(files("tidings.console")))


def test_each_state_has_its_own_word():
    """No two states share a word, and filters use the same words as rows."""
    assert len({label_of(status).word for status in Status}) == len(Status)
    assert state_words("parked,dead_lettered") == "On hold, Dead-lettered"


def test_red_asks_for_action():
    """Only failures are red. Bounces, and notifications that were stopped on purpose, are not."""
    red = {state for state, label in MARKS.items() if label.tone == "bad"}
    assert red == {Status.FAILED, Status.DEAD_LETTERED}


def test_pages_take_states_from_the_table():
    """No page writes a state's code as its word, or leaves out the reason, which decides the word."""
    own_way = re.compile(r"\.status \| (?:words|capitalize|title|mark(?!\())|badge\([\w.]+\.status\)")
    found = {str(page): own_way.findall(page.read_text("utf-8")) for page in CONSOLE.rglob("*.html")}
    assert {page: places for page, places in found.items() if places} == {}


def test_plurals():
    """Only 1 has the singular."""
    counted = [plural(count, "reply", "replies") for count in (0, 1, 1_200)]
    assert [*counted, plural(2, "email")] == ["0 replies", "1 reply", "1,200 replies", "2 emails"]


async def test_rejected_recipient_has_bounced_on_every_page(stack, plain_page):
    """A 550 is `failed` in the API. All pages that show it say "Bounced", and none of them in red."""
    name = f"gone-{uuid4().hex[:8]}"
    await stack.faults({"provider": "smtp", "smtp_code": 550, "text": "5.1.1 no such mailbox", "match": name})
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(NewUser(email=f"{name}@example.com"))
        await tidings.audiences.put(name, NewAudience(name=name))
        await tidings.audiences.change_members(name, add=[user.id])
        content = InlineContent(email=InlineEmail(subject="News", text="News"))
        news = BroadcastNotification(channel=Channel.EMAIL, content=content)
        broadcast = await tidings.broadcasts.send(
            NewBroadcast(request_id=name, audience=name, notification=news)
        )
        found = []

        async def failed():
            search = tidings.notifications.find(user_id=str(user.id), status=[Status.FAILED])
            found[:] = [one async for one in search]
            return found

        await eventually(failed)
    await stack.faults()
    for path in (
        f"/notifications?user_id={user.id}&status=bounced",
        f"/notifications/{found[0].id}",
        f"/notifications/{found[0].id}?view=attempts",
        f"/people/{user.id}",
        f"/broadcasts/{broadcast.id}?outcome=failed",
    ):
        await plain_page.goto(path)
        badges = plain_page.locator("tbody .badge, [aria-label=Summary] .badge")
        await expect(badges.filter(has_text="Bounced").first, path).to_be_visible()
        await expect(badges.filter(has_text="Failed"), path).to_have_count(0)
        await expect(badges.and_(plain_page.locator(".bad")), path).to_have_count(0)
    await plain_page.get_by_role("link", name="Retry failures").click()
    await expect(plain_page.get_by_text("There are no failures that can be retried")).to_be_visible()


async def test_chips_without_scripts(plain_page):
    """Without scripts, a button applies the chips, also those that were folded."""
    await plain_page.goto("/notifications")
    await plain_page.get_by_label("State").select_option(label="On hold")
    await plain_page.get_by_text("More filters").click()
    await plain_page.get_by_label("Topic").fill("nothing:1")
    await plain_page.get_by_role("button", name="Show").click()
    await expect(plain_page.get_by_text("No notifications match these filters")).to_be_visible()
    await expect(plain_page.get_by_label("State")).to_have_value("parked")
    await expect(plain_page.get_by_label("Topic")).to_be_visible()
