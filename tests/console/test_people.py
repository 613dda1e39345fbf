"""People in the console: finding them, reading their details, and changing them."""

import asyncio
import json
from collections.abc import AsyncIterator
from uuid import uuid4

import pytest
from playwright.async_api import expect

from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.audiences import NewAudience
from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent
from tidings.contracts.inbox import InlineInbox
from tidings.contracts.notifications import NewNotification
from tidings.contracts.subscriptions import SubscriptionRequest
from tidings.contracts.users import (
    ChannelChoicePatch,
    Identification,
    NewCategory,
    NewPushToken,
    NewSuppression,
    NewUser,
    PreferencesPatch,
    SuppressionReason,
    User,
    UserPatch,
)


@pytest.fixture
async def tidings(stack) -> AsyncIterator[Tidings]:
    """The public API, to prepare data and to check results."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        yield tidings


@pytest.fixture
async def ada(tidings) -> User:
    """A person with an address and a phone."""
    name = uuid4().hex
    ada = await tidings.users.add(
        NewUser(external_id=name, name="Ada Lovelace", email=f"{name}@example.com", locale="en")
    )
    await tidings.users.add_device(ada.id, NewPushToken(provider="fcm", token=name, platform="android"))
    return await tidings.users.read(ada.id)


async def test_a_person_is_found_by_their_address(page, tidings, ada, check):
    """An address leads to the person, whether they can be reached, and what was sent to them."""
    news = f"news-{uuid4().hex}"
    await tidings.categories.put(news, NewCategory(name="Weekly letter"))
    refused = PreferencesPatch(categories={news: ChannelChoicePatch(**dict.fromkeys(Channel, False))})
    await tidings.users.change_preferences(ada.id, refused, by_recipient=True)
    sent = await tidings.notifications.send(
        NewNotification(
            channel=Channel.EMAIL,
            user_id=str(ada.id),
            template_id="welcome",
            variables={"name": "Ada", "link": "https://example.com"},
        )
    )
    await page.goto("/people")
    await page.get_by_label("Name, address or external ID").fill(ada.email.upper()[:20])
    await page.get_by_role("row").filter(has_text=ada.email).get_by_role("link").click()
    channels = page.get_by_role("region", name="Channels")
    for address in (ada.email, "1 device"):
        row = channels.locator("dl > div", has_text=address)
        await expect(row).to_contain_text("Partly off")
        await expect(row).to_contain_text("Opted out of Weekly letter since today")
    await expect(channels.locator("dl > div", has_text="Not set up")).to_contain_text("SMS and Chat")
    assert await page.locator(f'a[href="/notifications/{sent.id}"]').count() == 1
    await check()
    await page.get_by_label("Channel", exact=True).select_option("push")
    await page.get_by_text("No notifications match these filters").wait_for()
    assert "channel=push" in page.url


async def test_own_id_opens_the_page_of_a_person(page, ada):
    """An application can link to a person by its own id, even if that id looks like one of Tidings."""
    await page.goto(f"/people/{ada.external_id}?channel=push")
    assert page.url.endswith(f"/people/{ada.id}?channel=push")


async def test_a_suppressed_address(page, tidings, ada):
    """The page says why nothing is sent to an address, and links to the entry."""
    await tidings.suppressions.add(NewSuppression(email=ada.email, reason=SuppressionReason.HARD_BOUNCE))
    await page.goto(f"/people/{ada.id}")
    row = page.get_by_role("region", name="Channels").locator("dl > div", has_text=ada.email)
    await expect(row).to_contain_text("Suppressed")
    await expect(row).to_contain_text("It is on the suppression list, because it bounced.")
    await page.get_by_role("link", name="on the suppression list").click()
    await page.get_by_role("heading", name=ada.email).wait_for()
    assert "?" not in page.url


async def test_categories_that_do_not_arrive_are_not_shown_as_on(page, tidings, ada, check):
    """The page names each cause, and saving it turns nothing off."""
    await tidings.suppressions.add(NewSuppression(email=ada.email, reason=SuppressionReason.UNSUBSCRIBE))
    before = await tidings.users.change_preferences(ada.id, PreferencesPatch(push=False))
    await page.goto(f"/people/{ada.id}/preferences")
    row = page.get_by_role("row").filter(has=page.locator('[value="marketing/inbox"]'))
    for cause in ("Email not sent (suppressed)", "not sent (channel is off)"):
        await expect(row).to_contain_text(cause)
    await expect(row.get_by_role("checkbox", checked=True)).to_have_count(len(Channel) - 2)
    await expect(page.get_by_text("To prevent that, select “Keep off”.")).to_be_visible()
    await check()
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_text("Saved.").wait_for()
    assert await tidings.users.preferences(ada.id) == before


async def test_categories_that_do_not_arrive_can_be_turned_off(page, tidings, ada):
    """They then stay off when the suppression ends, or the person gets a phone number."""
    await tidings.suppressions.add(NewSuppression(email=ada.email, reason=SuppressionReason.HARD_BOUNCE))
    await page.goto(f"/people/{ada.id}/preferences")
    await page.locator('[name="off"][value="marketing/email"]').check()
    await page.locator('[value="marketing/sms"]').uncheck()
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_text("Saved.").wait_for()
    choices = (await tidings.users.preferences(ada.id)).categories
    assert {name: (one.email, one.sms) for name, one in choices.items()} == {"marketing": (False, False)}


async def test_two_users_are_merged_after_a_preview(page, tidings, ada, check):
    """The preview changes nothing. After the merge, the other user's page leads to the person."""
    other = await tidings.users.add(
        NewUser(name="<b>A. King</b>", email=f"king-{ada.email}", attributes={"plan": "pro"})
    )
    await page.goto(f"/people/{ada.id}/details")
    await page.get_by_role("link", name="Merge with another user").click()
    await page.get_by_label("Address or ID of the other user").fill(ada.email)
    await page.get_by_role("button", name="Preview merge").click()
    await page.get_by_text("No other user has this address or ID").wait_for()
    await page.get_by_label("Address or ID of the other user").fill(other.email)
    await page.get_by_role("button", name="Preview merge").click()
    names = page.get_by_role("row", name="Name").get_by_role("cell")
    await expect(names).to_have_text([ada.name, other.name, ada.name])
    await check()
    assert (await tidings.users.read(other.id)).id == other.id
    await page.get_by_role("button", name="Merge users").click()
    await page.get_by_text("The two users are now one").wait_for()
    assert (await tidings.users.read(ada.id)).attributes == {"plan": "pro"}
    await page.goto(f"/people/{other.id}")
    assert page.url.endswith(f"/people/{ada.id}")
    for tab in ("details", "erase"):
        await page.goto(f"/people/{ada.id}/{tab}")
        await page.get_by_text("also covers 1 merged user").wait_for()


async def test_merge_preview_names_opt_outs_and_stopped_lists(page, tidings, ada):
    """The person's opt-out would stop a list that the other user gets."""
    news = f"news-{uuid4().hex}"
    await tidings.audiences.put(news, NewAudience(name="News", category="marketing"))
    other = await tidings.audiences.subscribe(news, SubscriptionRequest(to=f"king-{ada.email}"))
    refused = PreferencesPatch(sms=False, categories={"marketing": ChannelChoicePatch(email=False)})
    await tidings.users.change_preferences(ada.id, refused, by_recipient=True)
    await page.goto(f"/people/{ada.id}/merge/{other.user_id}")
    after_merge = page.get_by_role("row", name="Opt-outs").get_by_role("cell").last
    for opt_out in ("all text messages", "emails in “marketing”"):
        await expect(after_merge).to_contain_text(opt_out)
    await expect(page.get_by_text("The merge stops")).to_contain_text(news)


async def test_unconfirmed_account_links_its_separate_guest(page, tidings):
    """The preview marks the unconfirmed address, and a confirmation merges the guest."""
    guest = await tidings.users.add(NewUser(email=f"{uuid4().hex}@example.com"))
    account = await tidings.users.identify(Identification(external_id=f"id-{uuid4()}", email=guest.email))
    await page.goto(f"/people/{account.id}")
    await expect(page.get_by_role("link", name="A guest")).to_have_attribute("href", f"/people/{guest.id}")
    await page.get_by_role("link", name="merge them").click()
    await page.get_by_role("cell", name=f"{guest.email} (not confirmed)").first.wait_for()
    await page.goto(f"/people/{account.id}/details")
    await page.get_by_label("Confirm the email address").check()
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("Saved.").wait_for()
    saved = await tidings.users.read(account.id)
    assert (saved.confirmed, saved.merged_ids) == ({"email": True}, [guest.id])


async def test_confirmation_covers_only_the_selected_address(page, tidings, ada, check):
    """An empty field cannot be confirmed, and another new address is not confirmed with the selected one."""
    await page.goto(f"/people/{ada.id}/details")
    save = page.get_by_role("button", name="Save")
    await page.locator("input[name=email]").fill(f"new-{ada.email}")
    await page.get_by_label("Confirm the phone number").check()
    await save.click()
    for fault in ("An empty field cannot be confirmed", "Save this change separately"):
        await page.get_by_text(fault).wait_for()
    await check()
    await page.get_by_label("Confirm the phone number").uncheck()
    await page.get_by_label("Confirm the email address").check()
    await save.click()
    await page.get_by_text("Saved.").wait_for()
    saved = await tidings.users.read(ada.id)
    assert (saved.email, saved.confirmed) == (f"new-{ada.email}", {"email": True})


async def test_replacing_a_confirmed_address_warns(page, tidings):
    """The warning is written for support staff, and names no field of the API."""
    email = f"{uuid4().hex}@example.com"
    account = await tidings.users.identify(
        Identification(external_id=uuid4().hex, email=email, confirmed=True)
    )
    await page.goto(f"/people/{account.id}/details")
    await page.locator("input[name=email]").fill(f"new-{email}")
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("The new address is not confirmed, but now gets").wait_for()
    assert await page.get_by_text("confirmed: false").count() == 0


async def test_changing_preferences(page, tidings, ada, check):
    """Channels, categories and quiet hours can be changed. The person's own opt-outs have no switch."""
    news, offers = f"news-{uuid4().hex}", f"offers-{uuid4().hex}"
    await tidings.categories.put(news, NewCategory(name=f"Letter {news}"))
    await tidings.categories.put(offers, NewCategory(name=f"Offers {offers}"))
    refused = PreferencesPatch(categories={news: ChannelChoicePatch(email=False)})
    await tidings.users.change_preferences(ada.id, refused, by_recipient=True)
    await page.goto(f"/people/{ada.id}")
    await page.get_by_role("link", name="Preferences").click()
    letter = page.get_by_role("row").filter(has_text=news)
    await letter.get_by_text("email off since today (opted out)").wait_for()
    assert await letter.get_by_role("checkbox").count() == len(Channel) - 1
    assert await letter.get_by_label("email").count() == 0
    # Another change to a switch meanwhile must stay.
    await tidings.users.change_preferences(ada.id, PreferencesPatch(push=False))
    await page.get_by_role("row").filter(has_text=offers).get_by_label("email").uncheck()
    await page.get_by_label("From").last.fill("22:00")
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_role("alert").filter(has_text="Quiet hours need a start time").wait_for()
    assert await page.get_by_label("From").first.input_value() == "22:00"
    await page.get_by_label("to", exact=True).first.fill("07:00")
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_role("alert").filter(has_text="Quiet hours need a time zone").wait_for()
    await check()
    await tidings.users.change(ada.id, UserPatch(time_zone="Asia/Tokyo"))
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_text("Saved.").wait_for()
    wanted = await tidings.users.preferences(ada.id)
    assert (wanted.email, wanted.push) == (True, False)
    assert (wanted.categories[offers].email, wanted.categories[offers].push) == (False, None)
    assert [(hours.start, hours.end) for hours in wanted.quiet_hours] == [("22:00", "07:00")]


async def test_quiet_hours_for_whole_days(page, tidings, ada):
    """Quiet hours from midnight to midnight are saved for a weekend, but not for the whole week."""
    await tidings.users.change(ada.id, UserPatch(time_zone="Asia/Tokyo"))
    await page.goto(f"/people/{ada.id}/preferences")
    await page.get_by_label("From").first.fill("00:00")
    await page.get_by_label("to", exact=True).first.fill("00:00")
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_role("alert").filter(has_text="leave no time in the week").wait_for()
    for day in ("Mon", "Tue", "Wed", "Thu", "Fri"):
        await page.get_by_role("checkbox", name=day, exact=True).first.uncheck()
    await page.get_by_role("button", name="Save preferences").click()
    await page.get_by_text("Saved.").wait_for()
    (hours,) = (await tidings.users.preferences(ada.id)).quiet_hours
    assert (hours.days, hours.start, hours.end) == (("sat", "sun"), "00:00", "00:00")


async def test_the_inbox_of_a_person(page, tidings, ada, check):
    """Support staff see the messages in an inbox, and can withdraw one."""
    content = InlineContent(inbox=InlineInbox(title="<b>Sold</b> out"))
    sent = await tidings.notifications.send(
        NewNotification(channel=Channel.INBOX, user_id=str(ada.id), category="general", content=content)
    )

    async def arrived():
        return (await tidings.inboxes.counts(ada.id)).unread == 1

    await eventually(arrived)
    await page.goto(f"/people/{ada.id}")
    await page.get_by_role("link", name="Inbox").click()
    await page.get_by_text("1 unread, 1 of them not seen yet.").wait_for()
    link = page.get_by_role("link", name="<b>Sold</b> out")
    assert await link.get_attribute("href") == f"/notifications/{sent.id}"
    await check()
    await page.get_by_text("Withdraw “").click()
    await page.get_by_role("button", name="Withdraw this message").click()
    await page.get_by_text("The inbox is empty").wait_for()


async def test_details_and_devices(page, tidings, ada, check):
    """An invalid field has its error beside it, attributes are merged, and a device can be removed."""
    await tidings.users.change(ada.id, UserPatch(attributes={"plan": "gold", "old": 1}))
    await page.goto(f"/people/{ada.id}/details")
    await page.get_by_label("Time zone").fill("Atlantis")
    await page.get_by_label("Attributes").fill('{"plan": "silver"}')
    await page.get_by_role("button", name="Save").click()
    await page.locator(".field").filter(has_text="Time zone").locator(".fault").wait_for()
    await check()
    await page.get_by_label("Time zone").fill("Europe/Lisbon")
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("Saved.").wait_for()
    await page.get_by_role("link", name="Devices").click()
    await page.get_by_text("Remove the android device").click()
    await page.get_by_role("button", name="Remove this device").click()
    await page.get_by_text("No devices registered", exact=True).wait_for()
    user = await tidings.users.read(ada.id)
    assert (user.time_zone, user.attributes, user.tokens) == ("Europe/Lisbon", {"plan": "silver"}, [])


@pytest.mark.parametrize("choice", ["Also erase the guests", "unsubscribe the guest", "Erase only"])
async def test_support_decides_about_the_guest(*, page, tidings, ada, check, choice):
    """The erasure page offers three choices, selects none, and keeps the choice after a typing mistake."""
    guest = await tidings.users.add(NewUser(email=ada.email))
    await page.goto(f"/people/{ada.id}/erase")
    await expect(page.get_by_role("link", name="A guest")).to_have_attribute("href", f"/people/{guest.id}")
    await expect(page.get_by_role("radio", checked=False)).to_have_count(3)
    await check()
    await page.get_by_label(choice).check()
    for typed, result in (("ada", "This does not match"), (ada.email, "This user was erased")):
        await page.get_by_label(f"Type {ada.email}").fill(typed)
        await page.get_by_role("button", name="Erase permanently").click()
        await page.get_by_text(result).wait_for()
    is_erased = (await tidings.users.read(guest.id)).erased_at is not None
    assert is_erased is (choice == "Also erase the guests")
    if not is_erased:
        opt_outs = (await tidings.users.read(guest.id)).opt_outs
        assert bool(opt_outs) is (choice == "unsubscribe the guest")


async def test_erasure_asks_about_a_guest_at_a_former_address(page, tidings, ada, check):
    """The refusal leads to the question, and the page says that this guest stays."""
    guest = await tidings.users.add(NewUser(email=ada.email))
    moved = await tidings.users.change(ada.id, UserPatch(email=f"new-{ada.email}"))
    await page.goto(f"/people/{ada.id}/erase")
    await page.get_by_label(f"Type {moved.email}").fill(moved.email)
    await page.get_by_role("button", name="Erase permanently").click()
    await page.get_by_role("alert").filter(has_text="Nothing has been erased yet").wait_for()
    await page.get_by_text("A guest at an earlier address always stays").wait_for()
    await check()
    assert (await tidings.users.read(ada.id)).erased_at is None
    await page.get_by_label("Erase only this user").check()
    await page.get_by_role("button", name="Erase permanently").click()
    await page.get_by_text("This user was erased").wait_for()
    assert (await tidings.users.read(guest.id)).erased_at is None


async def test_unconfirmed_address_does_not_choose_the_account(page, ada, check):
    """The page for sending offers that account, and takes it only on request."""
    await page.goto(f"/send?user={ada.email}&template=welcome")
    await page.get_by_text("who will be added as a new user").wait_for()
    await check()
    await page.get_by_role("button", name=f"Choose the account {ada.name}").click()
    await expect(page.get_by_role("link", name=ada.name)).to_have_attribute("href", f"/people/{ada.id}")


async def test_a_person_is_exported_and_erased(page, tidings, ada, check):
    """The exported file contains all data. Erasing needs the address, and the page then shows its time."""
    await page.goto(f"/people/{ada.id}/details")
    async with page.expect_download() as begun:
        await page.get_by_role("link", name="Export data").click()
    file = await (await begun.value).path()
    known = json.loads(await asyncio.to_thread(file.read_text))
    assert (known["user"]["email"], len(known["user"]["tokens"])) == (ada.email, 1)
    await page.get_by_role("link", name="Erase user").click()
    await page.get_by_text("with 1 device").wait_for()
    await check()
    for typed in ("ada", ada.email):
        assert (await tidings.users.read(ada.id)).erased_at is None
        await page.get_by_label(f"Type {ada.email}").fill(typed)
        await page.get_by_role("button", name="Erase permanently").click()
        if typed == "ada":
            await page.get_by_text("This does not match").wait_for()
    await page.get_by_text("This user was erased").wait_for()
    await page.get_by_role("heading", name="Erased user").wait_for()
    assert ada.email not in await page.content()
    assert (await tidings.users.read(ada.id)).erased_at is not None


async def test_channels_name_a_category_that_the_address_opted_out_of(page, tidings):
    """The opt-out is shown although it belongs to the address, and not to the account."""
    name = uuid4().hex
    email = f"{name}@example.com"
    account = await tidings.users.identify(Identification(external_id=name, email=email))
    await tidings.audiences.put(name, NewAudience(name="News", category="marketing"))
    await tidings.audiences.unsubscribe(name, SubscriptionRequest(to=email))
    await page.goto(f"/people/{account.id}")
    row = page.get_by_role("region", name="Channels").locator("dl > div", has_text=email)
    await expect(row).to_contain_text("Turned off: News and offers")


async def test_editing_an_imported_person(page, tidings, check):
    """The first name follows a correction, and the page says what is removed or cannot be read."""
    name = uuid4().hex
    await tidings.users.import_file(
        f"ext id,first name,last name,attributes.member\n{name},Jon,Lee,yes".encode()
    )
    await page.goto(f"/people/{(await tidings.users.read_external(name)).id}/details")
    save = page.get_by_role("button", name="Save")
    await page.get_by_label("Name", exact=True).fill("John Lee")
    await page.get_by_label("Attributes").fill('{"member": "nope"}')
    await save.click()
    await page.get_by_text("The first name is now “John”").wait_for()
    await page.get_by_text("was imported as yes or no").wait_for()
    await check()
    await page.get_by_label("Name", exact=True).fill("John")
    await save.click()
    await page.get_by_text("The last name “Lee” is not a part of the new name").wait_for()
    await page.get_by_label("Last name").fill("Li")
    await page.get_by_label("Attributes").fill('{"member": "no"}')
    await save.click()
    await page.wait_for_url("**/details?saved=true")
    user = await tidings.users.read_external(name)
    assert user.attributes == {"first_name": "John", "last_name": "Li", "member": "no"}
