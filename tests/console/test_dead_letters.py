"""Correcting and replaying dead letters in the console."""

import httpx
import pytest
from playwright.async_api import expect

from console.conftest import tab_to
from journeys.test_address_of_record import Mover
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.client.sdk import Tidings
from tidings.console.dead_letters.causes import causes_of
from tidings.contracts.codes import Channel, Reason
from tidings.contracts.contents import InlineContent, LocalContent
from tidings.contracts.dead_letters import DeadLetterFilter, DeadLetterGroup
from tidings.contracts.email import EmailContent, InlineEmail
from tidings.contracts.notifications import NewNotification
from tidings.contracts.templates import NewTemplate, TemplateContent
from tidings.contracts.users import NewUser, UserPatch
from tidings.kit.ids import new_id, now

SCHEMA = {
    "type": "object",
    "required": ["order", "items"],
    "properties": {
        "order": {"type": "string", "title": "Order number"},
        "items": {
            "type": "array",
            "items": {
                "type": "object",
                "required": ["title", "pieces"],
                "properties": {"title": {"type": "string"}, "pieces": {"type": "integer"}},
            },
        },
    },
}
PERSONAL = "{{ person.title|text }}"
"""With an attribute of the user, only the worker renders a template, so a wrong value is accepted."""
BROKEN = PERSONAL + "{% for one in items %}<p>{{ one.title }}: {{ 12 / one.pieces }}</p>{% endfor %}"
WHOLE = "{% for one in items %}<p>{{ one.title }}</p>{% endfor %}"


@pytest.fixture
async def tidings(stack):
    """The public API."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        yield tidings


@pytest.fixture
def die(tidings):
    """Creates dead letters: emails whose template divides by a zero in their variables."""

    async def failed(template, count=1):
        content = words_of(BROKEN)
        await tidings.authoring.create(
            NewTemplate(id=template, category="general", content=content, schema=SCHEMA)
        )
        ada = await tidings.users.add(NewUser(name="Ada", email=f"{template}@example.com"))
        variables = {"order": "A-17", "items": [{"title": "Tea", "pieces": 0}]}
        for _ in range(count):
            one = NewNotification(
                channel=Channel.EMAIL, user_id=str(ada.id), template_id=template, variables=variables
            )
            await tidings.notifications.send(one)
        return await letters_of(template, count)

    async def letters_of(template, count):
        wanted, found = DeadLetterFilter(template_id=template), []

        async def all_there():
            found[:] = (await tidings.dead_letters.page(wanted)).dead_letters
            return len(found) == count

        await eventually(all_there)
        return found

    return failed


def words_of(html):
    return {"en": LocalContent(email=EmailContent(subject="Your order {{ order }}", html=html))}


def test_causes_of_dead_letters():
    """Templates with the same cause are one row, which leads to all its dead letters if a filter can."""

    def group(name, reason, cause, template, count):
        return DeadLetterGroup(
            group=name,
            reason=reason,
            cause=cause,
            template_id=template,
            count=count,
            replayed=1,
            first_at=now(),
            last_at=now(),
            example_id=new_id(),
        )

    refused = Reason.CONTENT_REFUSED
    groups = [
        group("a", refused, "too large", "invoice", 5),
        group("b", Reason.NO_PUSH_TOKEN, "no device", "marketing", 4),
        group("c", refused, "spam", "marketing", 3),
        group("d", Reason.NO_PUSH_TOKEN, "no device", "alert", 2),
        group("e", refused, "spam", "alert", 1),
    ]
    causes = causes_of(groups, {"channel": "push"}, whole=True)
    assert [(one.count, one.replayed, one.query) for one in causes] == [
        (6, 2, "channel=push&reason=no_push_token&view=each"),
        (5, 1, "channel=push&group=a"),
        (4, 2, ""),
    ]
    assert causes[0].folded == "2 templates"
    assert [one.query for one in causes_of(groups[1:2], {}, whole=False)] == ["group=b"]


async def test_replaying_all_dead_letters(tidings, die, page, check):
    """One job replays all matching dead letters, even after several clicks. Its page shows each result."""
    first, *_ = await die("outage", 3)
    await tidings.authoring.publish(
        "outage", TemplateContent(category="general", content=words_of(WHOLE), schema=SCHEMA)
    )
    await tidings.dead_letters.replay(first.id)
    await page.goto("/dead-letters")
    await page.get_by_label("Template").fill("outage")
    await page.wait_for_url("**template_id=outage*")  # other templates have the same cause
    await page.get_by_role("link", name="The template could not be filled in").press("Enter")
    await expect(page.get_by_text("3 dead letters, 1 already replayed")).to_be_visible()
    await expect(page.get_by_text("2 of 3 would be sent again")).to_be_visible()
    await expect(page.get_by_text("1 would not: 1 already replayed")).to_be_visible()
    await check()
    form = page.locator("#plan")
    fields = dict(await form.evaluate("form => [...new FormData(form, form.querySelector('button.main'))]"))
    await page.get_by_role("button", name="Replay 2").press("Enter")
    await expect(page.get_by_role("heading", name="2 of 3 replayed", exact=True)).to_be_visible()
    await check()
    again = await page.request.post("/dead-letters/replays", form=fields, max_redirects=0)
    assert page.url.endswith(again.headers["location"])
    jobs = [job async for job in tidings.dead_letters.jobs() if job.filter.get("group") == first.group]
    assert [job.replayed for job in jobs] == [2]
    found = [one async for one in tidings.notifications.find(template_id="outage")]
    assert len([one for one in found if one.replay_of]) == 3


async def test_replay_offers_the_current_addresses(stack, tidings, page):
    """After an address was corrected, the preview of a replay offers to send there."""
    mover = Mover(stack, "email")
    await stack.faults({"provider": "smtp", "smtp_code": 550, "times": 1, "match": mover.old})
    failed = await mover.settled("notifications", mover.request(mover.old))
    await mover.move(mover.new)

    async def is_recorded():
        return (await tidings.dead_letters.page(DeadLetterFilter(user_id=mover.id))).dead_letters

    async def has_arrived():
        return await mover.arrivals() == [0, 1]

    await eventually(is_recorded)
    (letter,) = await is_recorded()
    await page.goto(f"/dead-letters?group={letter.group}&person={failed['user_id']}")
    await page.get_by_label("another address").select_option(label="Send to the current address")
    await page.get_by_role("button", name="Replay 1").click()
    await eventually(has_arrived)


async def test_stopping_a_replay(tidings, die, page):
    """A replay keeps the chosen rate, and sends nothing more after it was stopped."""
    await die("stopped", 20)
    await page.goto("/dead-letters?template_id=stopped")
    await page.get_by_label("Maximum rate").select_option("1")
    await page.get_by_role("button", name="Replay 20").click()
    stop = page.get_by_role("button", name="Stop")
    await expect(stop).to_be_visible()
    async with page.expect_navigation():  # the page's own updates can show the result earlier
        await stop.click()
    await expect(page.get_by_text("still among the dead letters")).to_be_visible()
    (job,) = [job async for job in tidings.dead_letters.jobs() if job.filter.get("template_id") == "stopped"]
    assert (job.state, job.rate) == ("cancelled", 1)
    await page.goto("/dead-letters?template_id=Stopped")
    await expect(page.get_by_text("“Stopped” is not a valid template id")).to_be_visible()


async def test_address_in_the_filter_stays_out_of_the_url(tidings, page):
    """The filter accepts a person's address, and the page's address then contains their ID."""
    person = await tidings.users.add(NewUser(email="filtered@example.com"))
    urls = []
    page.on("request", lambda request: urls.append(request.url))
    await page.goto("/dead-letters")
    await page.get_by_text("More filters").click()
    await page.get_by_label("User", exact=True).fill("filtered@example.com")
    await page.wait_for_url(f"**person={person.id}*")
    assert not [url for url in urls if "example.com" in url]


async def test_times_in_a_link_are_in_the_form(page):
    """Times in a link are read with any offset, even if another part of the link is invalid."""
    for rest in ("", "&person=nobody@example.com"):
        await page.goto(f"/dead-letters?since=2026-01-31T10:30:00%2B01:00{rest}")
        await expect(page.get_by_label("From", exact=True)).to_have_value("2026-01-31T09:30")


async def test_discarding_dead_letters_needs_a_typed_word(tidings, die, page):
    """The page shows how many dead letters would be deleted, and deletes them only once the word is typed."""
    await die("discarded", 2)
    await page.goto("/dead-letters?template_id=discarded")
    await page.get_by_role("link", name="Discard all matching dead letters").click()
    await page.get_by_role("button", name="Discard 2").click()
    left = DeadLetterFilter(template_id="discarded")
    assert len((await tidings.dead_letters.page(left)).dead_letters) == 2
    await page.get_by_label("Type “discard”").fill("discard")
    await page.get_by_role("button", name="Discard 2").click()
    await expect(page.get_by_text("2 discarded")).to_be_visible()
    assert (await tidings.dead_letters.page(left)).dead_letters == []


async def test_correcting_and_replaying_a_dead_letter(tidings, die, page, check):
    """The preview follows the typing, and the replay sends the corrected values."""
    (letter,) = await die("corrected")
    await page.goto(f"/dead-letters/{letter.id}")
    await expect(page.get_by_text("No preview yet")).to_be_visible()
    await check()
    await page.get_by_label("Pieces").fill("4")
    shown = page.frame_locator("iframe[title='Preview of the email']:not([hidden])")
    await expect(shown.get_by_text("Tea: 3")).to_be_visible()
    await page.get_by_role("button", name="Add to Items").click()
    await page.get_by_label("Title").nth(1).fill("Cups")
    await page.get_by_label("Pieces").nth(1).fill("2")
    await expect(shown.get_by_text("Cups: 6")).to_be_visible()
    await page.get_by_role("button", name="Save and replay").press("Enter")
    await page.wait_for_url("**/notifications/*")
    made = (await tidings.dead_letters.read(letter.id)).replays
    assert [page.url.endswith(str(one.id)) for one in made] == [True]
    assert (await tidings.notifications.wait(made[0].id)).status in {"sent", "delivered"}


async def test_correcting_a_dead_letter_without_a_template(tidings, page, check):
    """The content that came with the request is corrected in a form, and the replay sends it."""
    nobody = await tidings.users.add(NewUser(name="Grace"))
    email = InlineEmail(subject="Your order", html="<p>It is <b>hree</b></p>")
    one = NewNotification(
        channel=Channel.EMAIL,
        user_id=str(nobody.id),
        content=InlineContent(email=email),
        category="marketing",
    )
    accepted = await tidings.notifications.send(one)
    letters = []

    async def dead():
        wanted = DeadLetterFilter(user_id=str(nobody.id))
        letters[:] = (await tidings.dead_letters.page(wanted)).dead_letters
        return letters != []

    await eventually(dead)
    await tidings.users.change(nobody.id, UserPatch(email="grace-without@example.com"))
    await page.goto(f"/dead-letters/{letters[0].id}")
    shown = page.frame_locator("iframe[title='Original email']")
    await expect(shown.get_by_text("It is hree")).to_be_visible()
    await check()
    await page.get_by_label("Subject").fill(" ")
    await page.get_by_role("button", name="Save and replay").click()
    await expect(page.get_by_role("alert")).to_contain_text("The subject is empty")
    await page.get_by_label("Subject").fill("Your order is here")
    await page.get_by_label("HTML").fill("<p>It is <b>here</b></p>")
    await page.get_by_role("button", name="Save and replay").click()
    await page.wait_for_url("**/notifications/*")
    (made,) = (await tidings.dead_letters.read(letters[0].id)).replays
    assert (await tidings.notifications.wait(made.id)).status in {"sent", "delivered"}
    content = await tidings.notifications.content(made.id)
    assert (content.email.subject, content.email.text) == ("Your order is here", "It is here\n")
    await page.goto(f"/notifications/{accepted.id}?view=shown")
    await expect(page.get_by_text("The content came with the request")).to_be_visible()
    await check()


async def test_correcting_dead_letters_by_keyboard(die, page):
    """A dead letter is corrected, and the others of its cause are replayed, without a mouse."""
    letter, _ = await die("keys", 2)
    await page.goto(f"/dead-letters/{letter.id}")
    await tab_to(page, "Pieces")
    await page.keyboard.press("Control+A")
    await page.keyboard.type("4")
    await tab_to(page, "Save and replay")
    await page.keyboard.press("Enter")
    await page.wait_for_url("**/notifications/*")
    await page.goto("/dead-letters?template_id=keys")
    await tab_to(page, "Replay 1")
    await page.keyboard.press("Enter")
    await expect(page.get_by_role("heading", name="1 of 2 replayed", exact=True)).to_be_visible()


async def test_two_people_correct_one_dead_letter(tidings, die, page):
    """The second person to save is told about the first one's changes, and loses nothing."""
    (letter,) = await die("disputed")
    await page.goto(f"/dead-letters/{letter.id}")
    await page.get_by_label("Order number").fill("A-18")
    other = await page.context.new_page()
    await other.goto(f"/dead-letters/{letter.id}")
    await other.get_by_label("Order number").fill("B-1")
    await other.get_by_role("button", name="Save", exact=True).click()
    await expect(other.get_by_text("Saved.")).to_be_visible()
    await page.get_by_role("button", name="Save", exact=True).click()
    alert = page.get_by_role("alert").filter(has_text="A colleague changed this dead letter")
    await expect(alert).to_contain_text("B-1")
    await expect(page.get_by_label("Order number")).to_have_value("A-18")
    await page.get_by_role("button", name="Save", exact=True).click()
    await expect(page.get_by_text("Saved.")).to_be_visible()
    assert (await tidings.dead_letters.read(letter.id)).edits.variables["order"] == "A-18"


async def test_without_scripts(stack, tidings, die, plain_page):
    """A dead letter is corrected, previewed and sent without scripts. Test keys do not see it."""
    (letter,) = await die("plain")
    page = plain_page
    await page.goto(f"/dead-letters/{letter.id}")
    await page.get_by_role("button", name="Remove Items 1").click()
    await page.get_by_role("button", name="Add to Items").click()
    await page.get_by_label("Title").fill("Cups")
    await page.get_by_label("Pieces").fill("6")
    await page.get_by_role("button", name="Update the form and the preview").click()
    await page.get_by_role("button", name="Show the email").click()
    shown = page.frame_locator("iframe[title='Preview of the email']:not([hidden])")
    await expect(shown.get_by_text("Cups: 2")).to_be_visible()
    await page.get_by_role("button", name="Save and replay").click()
    assert len((await tidings.dead_letters.read(letter.id)).replays) == 1
    async with httpx.AsyncClient(base_url=stack.ready["console"]["url"], timeout=TIMEOUT) as client:
        await client.post("/sign-in", data={"key": stack.ready["test_api_key"]})
        assert (await client.get(f"/dead-letters/{letter.id}")).status_code == 404


async def test_correcting_a_dead_letter_keeps_secrets(stack, tidings, page):
    """A one-time code is hidden in the form and in the preview, but the replay sends it."""
    nobody = await tidings.users.add(NewUser(name="Grace"))
    variables = {"code": "482916", "valid_minutes": 10}
    one = NewNotification(
        channel=Channel.EMAIL, user_id=str(nobody.id), template_id="one-time-code", variables=variables
    )
    await tidings.notifications.send(one)
    letters = []

    async def dead():
        letters[:] = (await tidings.dead_letters.page(DeadLetterFilter(user_id=str(nobody.id)))).dead_letters
        return letters != []

    await eventually(dead)
    address = "grace-coded@example.com"
    await tidings.users.change(nobody.id, UserPatch(email=address))
    await page.goto(f"/dead-letters/{letters[0].id}")
    shown = page.frame_locator("iframe[title='Preview of the email']:not([hidden])")
    await expect(shown.get_by_text("••••••").first).to_be_visible()
    await expect(page.get_by_label("Code")).to_have_attribute("type", "password")
    await page.get_by_label("Valid minutes").fill("30")
    await page.get_by_role("button", name="Save and replay").click()
    await page.wait_for_url("**/notifications/*")
    (made,) = (await tidings.dead_letters.read(letters[0].id)).replays
    await tidings.notifications.wait(made.id)
    assert [email["subject"] for email in await stack.inbox(address)] == ["482916 is your code"]


async def test_corrected_amount_becomes_a_number(stack, tidings, page):
    """Without a schema, `12,50` corrected to `12.5` is replayed as a number. Other digits stay a text."""
    html = PERSONAL + '<p>{{ total|currency("EUR") }}</p>'
    await tidings.authoring.create(NewTemplate(id="comma", category="general", content=words_of(html)))
    variables = {"order": "17", "total": "12,50"}
    failed = await stack.accept(
        user_id=None, to="comma@example.com", template_id="comma", variables=variables
    )

    async def letter_id():
        return (await tidings.notifications.explain(failed)).dead_letter_id

    await eventually(letter_id)
    await page.goto(f"/dead-letters/{await letter_id()}")
    await page.locator('[name$=".total"]').fill("12.5")
    await page.get_by_role("button", name="Save and replay").click()
    await page.wait_for_url("**/notifications/*")
    assert (await stack.wait_settled(page.url.rpartition("/")[2]))["status"] == "sent"
    edits = (await tidings.dead_letters.read(await letter_id())).edits
    assert edits.variables == {"order": "17", "total": 12.5}
