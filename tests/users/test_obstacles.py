"""Switches show what arrives, and turning one on either works or says why not."""

from uuid import UUID, uuid4

import pytest

from support.servers import SERVICE_SECRET
from tidings.client.internal.links import preferences_path, unsubscribe_path
from users.obstacles import choose, identify, obstacles_of, suppress, warned_fields
from users.pages import page_of
from users.test_opt_outs import ONE_CLICK, new_address

OFF = "category_switched_off"
NEWS_ON = {"marketing": {"email": True}}
NEWS_OFF = {"marketing": {"email": False}}
NEWS_FIELD = "$.categories['marketing'].email"


@pytest.fixture
def address():
    return new_address()


@pytest.fixture
async def ada(add_user, address):
    return await add_user(email=address)


@pytest.fixture
async def invoices(users):
    """A second sender, without categories."""
    sender = {"address": "invoices@shop.example", "name": "Invoices"}
    (await users.put("/senders/invoices", json=sender)).raise_for_status()
    yield "invoices"
    await users.delete("/senders/invoices")


async def save(users, user_id, address, sender=None, **turned):
    """Save the preference centre of a message to this address, and return the next page."""
    path = preferences_path(SERVICE_SECRET, UUID(user_id), sender, address=address)
    form = page_of(await users.get(path)).form(**turned)
    return page_of((await users.post(path, data=form)).raise_for_status())


def email_switches_on(page):
    return {value for (_, value), is_on in page.switches.items() if is_on and value.endswith("email")}


async def register(users, user_id, token):
    (
        await users.post(f"/users/{user_id}/tokens", json={"provider": "fcm", "token": token})
    ).raise_for_status()


async def test_switch_without_effect_warns(users, ada, address):
    """Turning on a channel or category warns if something else still stops its messages."""
    assert await choose(users, ada, email=False, categories=NEWS_ON) == []
    assert await choose(users, ada, by="caller", email=True, categories=NEWS_ON) == ["$.email", NEWS_FIELD]
    assert warned_fields(await users.put(f"/users/{ada}/preferences", json={})) == ["$.email"]
    assert await choose(users, ada, categories=NEWS_ON) == [NEWS_FIELD]
    assert await choose(users, ada, email=True, categories=NEWS_ON) == []
    await suppress(users, address, "unsubscribe")
    assert await choose(users, ada, email=True, categories=NEWS_ON) == ["$.email", NEWS_FIELD]


@pytest.mark.usefixtures("invoices")
@pytest.mark.parametrize(
    ("patch", "stopped"),
    [
        ({"email": True}, set()),
        ({"email": True, "categories": NEWS_ON}, set()),
        ({"categories": NEWS_ON}, {"general"}),
        ({"email": True, "by": "caller"}, {"general", "marketing"}),
        ({"email": True, "categories": {"sender:default": {"email": False}}}, {"general", "marketing"}),
    ],
)
async def test_recipient_ends_the_opt_out_from_a_sender(users, ada, address, patch, stopped):
    """A recipient's later choice ends an opt-out from a sender for what it turns on."""
    await save(users, ada, address, channel_email=False)
    assert (await obstacles_of(users, ada))["marketing"] == "sender_switched_off"
    await choose(users, ada, **patch)
    assert set(await obstacles_of(users, ada)) == stopped


@pytest.mark.parametrize("stop", ["suppression", "channel"])
@pytest.mark.parametrize(
    ("turned", "arriving"),
    [
        (["channel_email"], {"general", "marketing"}),
        (["channel_email", "marketing_email"], {"marketing"}),
        (["marketing_email"], {"marketing"}),
    ],
)
async def test_page_subscribes_again(users, ada, address, *, stop, turned, arriving):
    """After unsubscribing from all email, a recipient can turn categories on again on the page."""
    await (choose(users, ada, email=False) if stop == "channel" else suppress(users, address, "unsubscribe"))
    assert email_switches_on(await save(users, ada, address)) == set()
    page = await save(users, ada, address, **dict.fromkeys(turned, True))
    assert email_switches_on(page) == {"email", *(f"{one}/email" for one in arriving)}
    assert set(await obstacles_of(users, ada)) == {"general", "marketing"} - arriving


@pytest.mark.parametrize("reason", ["complaint", "hard_bounce"])
async def test_page_of_a_blocked_address_stores_no_opt_outs(users, ada, address, reason):
    """Saving the page of a blocked address leaves nothing turned off once the block is lifted."""
    entry = await suppress(users, address, reason)
    page = await save(users, ada, address)
    assert email_switches_on(page) == set()
    assert "Messages to your address are blocked" in page.words
    assert "Always on" not in page.words
    await users.delete(f"/suppressions/{entry}")
    assert await obstacles_of(users, ada) == {}


async def test_push_switch_of_a_sender_without_categories(users, ada, address, invoices):
    """Requests without an email come from the default sender."""
    await register(users, ada, uuid4().hex)
    await save(users, ada, address, invoices, channel_push=False, channel_email=False)
    assert set(await obstacles_of(users, ada, "push")) == {"general", "marketing"}
    assert set((await obstacles_of(users, ada, "push")).values()) == {"sender_switched_off"}
    assert set((await obstacles_of(users, ada)).values()) == {"category_switched_off"}
    await save(users, ada, address, invoices, channel_push=True)
    assert await obstacles_of(users, ada, "push") == {}


@pytest.mark.parametrize("off", [{"push": False}, {"categories": {"marketing": {"push": False}}}])
async def test_borrowed_phone_leaves_no_preference(users, ada, add_user, off):
    """The opt-outs of a borrowed device stop applying once its owner has it back."""
    hers = uuid4().hex
    bob = await add_user()
    await register(users, ada, hers)
    await choose(users, ada, **off)
    await register(users, bob, hers)
    await choose(users, bob, by="caller", sms=False)
    await save(users, bob, None, general_email=False)
    path = f"/users/{bob}/preferences"
    (await users.put(path, json=(await users.get(path)).json())).raise_for_status()
    assert "marketing" in await obstacles_of(users, bob, "push")
    await register(users, ada, hers)
    await register(users, bob, uuid4().hex)
    assert await obstacles_of(users, bob, "push") == {}


@pytest.mark.parametrize("then", ["corrects it", "is erased"])
async def test_unconfirmed_account_shares_no_opt_outs(users, ada, address, then):
    """Those of the address only stop the emails to it. His own also stop the guest there."""
    name = uuid4().hex
    await choose(users, ada, push=False, categories=NEWS_OFF)
    bob = await identify(users, name, email=address)
    await register(users, bob, uuid4().hex)
    assert (await users.get(f"/users/{bob}")).json()["opt_outs"] == []
    assert await obstacles_of(users, bob, "push") == {}
    warned = await choose(users, bob, categories=NEWS_ON | {"general": {"email": False}})
    assert warned == [NEWS_FIELD]
    assert email_switches_on(await save(users, bob, None, marketing_email=True)) == {"email"}
    if then == "corrects it":
        await identify(users, name, email=new_address())
        assert await obstacles_of(users, bob) == {"general": OFF}
    else:
        (await users.delete(f"/users/{bob}?include_paired=false")).raise_for_status()
    assert await obstacles_of(users, ada) == {"marketing": OFF, "general": OFF}


async def test_link_acts_for_an_unconfirmed_address(users, ada, address):
    """A link unsubscribes and resubscribes its address, even if the account has not confirmed it."""
    bob = await identify(users, uuid4().hex, email=address)
    link = unsubscribe_path(SERVICE_SECRET, UUID(bob), "marketing", address=address)
    await users.post(link, data=ONE_CLICK)
    assert [await obstacles_of(users, one) for one in (ada, bob)] == [{"marketing": OFF}] * 2
    await users.post(link, data={"resume": "1"})
    assert [await obstacles_of(users, one) for one in (ada, bob)] == [{}, {}]


@pytest.mark.parametrize("has_guest_left", [False, True])
async def test_account_can_undo_the_opt_out_of_its_own_link(users, ada, address, has_guest_left):
    """Its address need not be confirmed. The opt-out stays if the guest there has made it too."""
    bob = await identify(users, uuid4().hex, email=address)
    for user_id in [bob, ada] if has_guest_left else [bob]:
        link = unsubscribe_path(SERVICE_SECRET, UUID(user_id), "marketing", address=address)
        (await users.post(link, data=ONE_CLICK)).raise_for_status()
    warned = await choose(users, bob, categories=NEWS_ON)
    assert warned == ([NEWS_FIELD] if has_guest_left else [])
    left = {"marketing": OFF} if has_guest_left else {}
    assert [await obstacles_of(users, one) for one in (ada, bob)] == [left, left]


async def test_confirmation_shares_the_opt_outs(users, add_user, address):
    """Once an account confirms an address, its opt-outs apply to other users at that address."""
    name = uuid4().hex
    await choose(users, await identify(users, name, email=address), categories=NEWS_OFF)
    await identify(users, name, email=address, confirmed=True)
    assert await obstacles_of(users, await add_user(email=address)) == {"marketing": OFF}


async def test_moving_to_an_address_with_an_opt_out_warns_once(users, ada, address, add_user):
    """Only the write that moves a user to an address with an opt-out warns of it."""
    await choose(users, ada, email=False)
    path = f"/users/{await add_user()}"
    responses = [await users.patch(path, json={"email": one}) for one in (new_address(), address, address)]
    assert [warned_fields(one) for one in responses] == [[], ["$"], []]


async def test_confirming_the_first_address_keeps_its_opt_out_without_a_warning(users, ada, address):
    await choose(users, ada, categories=NEWS_OFF)
    account = {"external_id": uuid4().hex, "email": address}
    returned = await identify(users, **account)
    response = await users.post("/users/identify", json=account | {"confirmed": True})
    assert warned_fields(response) == []
    assert await obstacles_of(users, returned) == {"marketing": OFF}


async def test_confirming_a_later_address_with_an_opt_out_warns(users, ada, address):
    await choose(users, ada, categories=NEWS_OFF)
    account = {"external_id": uuid4().hex, "email": address}
    await identify(users, account["external_id"], email=new_address(), confirmed=True)
    await identify(users, **account, confirmed=False)
    response = await users.post("/users/identify", json=account | {"confirmed": True})
    assert warned_fields(response) == ["$"]


async def test_link_for_an_address_alone_leaves_the_account(users, ada, address, add_user):
    """An address-only link unsubscribes the address and gives no access to the account."""
    bob = await add_user()
    link = unsubscribe_path(SERVICE_SECRET, UUID(bob), "marketing", address=address, address_only=True)
    page = page_of(await users.post(link, data=ONE_CLICK))
    assert (page.links, page.buttons) == ([], 0)
    assert [await obstacles_of(users, one) for one in (ada, bob)] == [{"marketing": OFF}, {}]


async def test_links_of_a_merged_user_lead_to_the_remaining_one(users, ada, address, add_user):
    """The unsubscribe link and preference page of a merged user act on the remaining user."""
    remaining = await add_user()
    (await users.post(f"/users/{remaining}/merge", json={"from": ada})).raise_for_status()
    await users.post(
        unsubscribe_path(SERVICE_SECRET, UUID(ada), "marketing", address=address), data=ONE_CLICK
    )
    assert await obstacles_of(users, remaining) == {"marketing": OFF}
    await save(users, ada, address, marketing_email=True, general_email=False)
    assert await obstacles_of(users, remaining) == {"general": OFF}
