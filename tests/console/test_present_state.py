"""After a correction, a repeat or an erasure, the pages show the present state."""

import re
from collections.abc import AsyncIterator
from datetime import timedelta
from uuid import UUID, uuid4

import pytest
from playwright.async_api import expect

from support.commands import run_command
from support.polling import eventually
from support.world import fresh_address
from tidings.client.sdk import Tidings
from tidings.contracts.dead_letters import DeadLetterFilter
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Role
from tidings.contracts.users import NewSuppression, NewUser, SuppressionReason, UserPatch
from tidings.kit.ids import now


@pytest.fixture
async def tidings(stack) -> AsyncIterator[Tidings]:
    async with Tidings(stack.gateway, stack.ready["api_key"]) as client:
        yield client


async def fail_for(stack, tidings, user):
    """The dead letter of an email whose content the mail server has rejected."""
    rejection = {"provider": "smtp", "stage": "data", "smtp_code": 550, "text": "5.6.0 Content rejected"}
    await stack.faults(rejection | {"times": 1, "match": user.email})
    await stack.accept(user_id=str(user.id))
    wanted = DeadLetterFilter(user_id=str(user.id))

    async def is_recorded():
        return (await tidings.dead_letters.page(wanted)).dead_letters

    await eventually(is_recorded)
    (letter,) = await is_recorded()
    await stack.wait_settled(str(letter.notification_id))
    return letter


async def test_send_again_after_a_correction(stack, tidings, page, check):
    """The notification's button and the command both send what was saved in its dead letter."""
    user = await tidings.users.add(NewUser(email=fresh_address()))
    letter = await fail_for(stack, tidings, user)
    await page.goto(f"/dead-letters/{letter.id}")
    await page.locator("#writing").get_by_label("Name").fill("Corrected")
    await page.get_by_role("button", name="Save", exact=True).click()
    await page.get_by_text("Saved.").wait_for()
    await page.goto(f"/notifications/{letter.notification_id}?again=true")
    await check()
    await page.get_by_role("button", name="Send this notification again").click()
    await page.get_by_text("Resends an earlier notification").wait_for()
    await stack.wait_settled(page.url.rpartition("/")[2])
    (email,) = await stack.inbox(user.email)
    assert "Corrected" in email["subject"]
    code, shown = await run_command("repeat", str(letter.notification_id), env=stack.client_variables)
    assert code == 0, shown
    await stack.wait_settled(shown.strip())
    assert ["Corrected" in one["subject"] for one in await stack.inbox(user.email)] == [True, True]


async def test_corrected_address(stack, tidings, page, check):
    """The old address explains the notifications that used it, and the original shows its last repeat."""
    typo = fresh_address()
    user = await tidings.users.add(NewUser(name="Wanda Typo", email=typo))
    await tidings.suppressions.add(NewSuppression(email=typo, reason=SuppressionReason.HARD_BOUNCE))
    original = await stack.accept(user_id=str(user.id))
    await stack.wait_settled(original)
    repeat = await tidings.notifications.repeat(UUID(original))
    await stack.wait_settled(str(repeat.id))
    await tidings.users.change(user.id, UserPatch(email=fresh_address()))
    await page.goto(f"/notifications/{repeat.id}")
    await page.get_by_role("link", name="See why the address is suppressed").click()
    await expect(page.get_by_role("heading", name=typo)).to_be_visible()
    await page.locator("#search").fill(typo)
    await page.keyboard.press("Enter")
    await expect(page.get_by_text("It is a former address of")).to_be_visible()
    await expect(page.get_by_role("link", name="Wanda Typo", exact=True)).to_be_visible()
    await expect(page.get_by_text("Nothing is sent there")).to_be_visible()
    await check()
    await page.get_by_role("link", name="Wanda Typo", exact=True).click()
    for one in (original, repeat.id):
        await expect(page.locator(f"#sent a[href='/notifications/{one}']")).to_be_visible()
    last = await tidings.notifications.repeat(repeat.id)
    await stack.wait_settled(str(last.id))
    await page.goto(f"/notifications/{original}")
    link = page.get_by_role("link", name="See what happened to it")
    await expect(link).to_have_attribute("href", f"/notifications/{last.id}")
    await check()


async def test_suppression_list_claims_nothing_that_a_filter_hides(tidings, page, check):
    """A part of an address, or another reason, only finds no match. A second entry outlasts a removal."""
    address = fresh_address()
    for reason in (SuppressionReason.MANUAL, SuppressionReason.UNSUBSCRIBE):
        await tidings.suppressions.add(NewSuppression(email=address, reason=reason))
    await page.goto("/suppressions")
    await page.get_by_label("Address or device").fill(address[:5])
    await expect(page.get_by_text(f"No entry matches “{address[:5]}”")).to_be_visible()
    await check()
    await page.get_by_label("Address or device").fill(address)
    await expect(page.get_by_role("link", name=address)).to_have_count(2)
    await page.get_by_label("Reason").select_option("invalid")
    await expect(page.get_by_text("No entries match these filters")).to_be_visible()
    await page.get_by_label("Reason").select_option("manual")
    await page.get_by_role("link", name=address).click()
    await page.get_by_role("heading", name=address).wait_for()
    await page.get_by_label("Reason").fill("A mistake")
    await page.get_by_role("button", name="Remove from the list").click()
    await expect(page.get_by_text("this one still applies")).to_be_visible()
    await expect(page.get_by_text("Only required emails are sent there")).to_be_visible()
    await check()


async def test_erased_user_leaves_nothing_to_do(stack, tidings, page, check):
    """Their page has no subjects, and their dead letter is not among those that need attention."""
    user = await tidings.users.add(NewUser(name="Ada", email=fresh_address()))
    letter = await fail_for(stack, tidings, user)
    replayable = DeadLetterFilter(ids=[letter.id], redacted=False)
    assert (await tidings.dead_letters.groups(replayable)).groups
    await page.goto("/")
    alarms = page.locator(".needs a[href^='/dead-letters?']")
    await expect(alarms.first).to_have_attribute("href", re.compile("redacted=no"))
    await page.goto(f"/people/{user.id}/erase")
    await page.get_by_label("to confirm").fill(user.email)
    await page.get_by_role("button", name="Erase permanently").click()
    await page.get_by_text("This user was erased").wait_for()
    assert "Ada" not in await page.locator("main").inner_text()
    await check()

    async def is_redacted():
        return not (await tidings.dead_letters.groups(replayable)).groups

    await eventually(is_redacted)
    await page.goto(f"/notifications/{letter.notification_id}")
    await page.get_by_text("Content deleted").wait_for()
    await expect(page.locator("#again")).to_have_count(0)
    await check()
    for redacted, count in (("yes", 1), ("no", 0)):
        await page.goto(f"/dead-letters?view=each&redacted={redacted}")
        await expect(page.locator(f"a[href='/dead-letters/{letter.id}']")).to_have_count(count)


async def test_details_name_the_other_user_of_an_address(tidings, page, check):
    """Saving an address that another account has confirmed says whose it is."""
    address = fresh_address()
    await tidings.users.add(
        NewUser(name="Grace Owner", external_id=uuid4().hex, email=address, confirmed=True)
    )
    user = await tidings.users.add(NewUser(external_id=uuid4().hex))
    await page.goto(f"/people/{user.id}/details")
    await page.get_by_role("textbox", name="Email address").fill(address)
    await page.get_by_role("button", name="Save").click()
    await expect(page.get_by_text("is also used by Grace Owner")).to_be_visible()
    await check()


async def test_back_keeps_the_typed_filter(tidings, page):
    """The lists of users and suppressions show their filter and its results again."""
    address = f"{uuid4().hex}@example.com"
    for email in (address, fresh_address()):
        await tidings.users.add(NewUser(email=email))
        await tidings.suppressions.add(NewSuppression(email=email, reason=SuppressionReason.MANUAL))
    for path, label in (("/people", "Name, address or external ID"), ("/suppressions", "Address or device")):
        await page.goto(path)
        await page.get_by_label(label).fill(address)
        await expect(page.locator("tbody tr")).to_have_count(1)
        await page.get_by_role("link", name=address).click()
        await page.get_by_role("heading", name=address).wait_for()
        await page.go_back()
        await expect(page.get_by_label(label)).to_have_value(address)
        await expect(page.locator("tbody tr")).to_have_count(1)


async def test_back_after_sending_shows_a_whole_form(page):
    """The template that the browser restores has its fields and the button."""
    await page.goto("/send")
    await page.get_by_label("User").fill(fresh_address())
    await page.get_by_label("Template").select_option("welcome")
    await page.get_by_label("Link").fill("https://example.com/start")
    await page.get_by_role("button", name="Send", exact=True).click()
    await page.wait_for_url("**/notifications/*")
    await page.go_back()
    await expect(page.get_by_label("Link")).to_be_visible()
    await expect(page.get_by_role("button", name="Send", exact=True)).to_be_visible()


async def test_long_key_name_fits_a_phone(tidings, page, check):
    """No page about a key is wider than the screen."""
    key = await tidings.api_keys.create(NewApiKey(name=uuid4().hex * 3, role=Role.VIEWER))
    await page.set_viewport_size({"width": 360, "height": 740})
    for path in ("/access", f"/access/{key.id}/edit", f"/access/{key.id}"):
        await page.goto(path)
        assert await page.evaluate("document.documentElement.scrollWidth") <= 360, path
    await check()


async def test_scheduled_email_that_the_user_has_turned_off(stack, tidings, page, check):
    """Its page says that it will not be sent."""
    user = await tidings.users.add(NewUser(email=fresh_address()))
    content = {"email": {"subject": "Offer", "text": "Tea"}}
    inline = {"template_id": None, "variables": None, "content": content, "category": "marketing"}
    later = (now() + timedelta(days=2)).isoformat()
    scheduled = await stack.accept(user_id=str(user.id), send_at=later, **inline)
    choice = {"categories": {"marketing": {"email": False}}}
    response = await stack.http.patch(f"{stack.gateway}/v1/users/{user.id}/preferences", json=choice)
    response.raise_for_status()
    await page.goto(f"/notifications/{scheduled}")
    await expect(page.get_by_text("As things stand, it will not be sent")).to_be_visible()
    await check()
    await tidings.notifications.cancel(UUID(scheduled))
