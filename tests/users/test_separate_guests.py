"""What an account turns off stops the guest at its unconfirmed address. Its export leaves that guest out."""

import asyncio
from uuid import uuid4

import pytest

from support.locks import until_waiting
from support.world import fresh_address
from users.conftest import fresh_phone
from users.obstacles import choose, obstacles_of
from users.test_erasing_people import channels_off, erase, identify
from users.test_recipients import ids_of
from users.test_subscriptions import OFF, change, lists_of


@pytest.fixture
async def news(users):
    name = f"news-{uuid4().hex}"
    (await users.put(f"/audiences/{name}", json={"name": "News", "category": "marketing"})).raise_for_status()
    return name


@pytest.fixture
def email():
    return fresh_address()


@pytest.fixture
async def guest(users, news, email):
    return (await change(users, "subscribe", email, news))["user_id"]


@pytest.fixture
async def ada(users, email):
    return await identify(users, email=email.upper())


async def by_call(users, news, account, *, wanted):
    action = "subscribe" if wanted else "unsubscribe"
    return await users.post(f"/audiences/{news}/{action}", json={"to": account["id"]})


async def by_switch(users, _news, account, *, wanted):
    body = {"categories": {"marketing": {"email": wanted}}}
    return await users.patch(f"/users/{account['id']}/preferences?by=recipient", json=body)


async def by_caller(users, _news, account, *, wanted):
    body = {"categories": {} if wanted else {"marketing": {"email": False}}}
    return await users.put(f"/users/{account['id']}/preferences", json=body)


EVERY_WAY = pytest.mark.parametrize("turn", [by_call, by_switch, by_caller])
STOPPED = {"marketing": OFF}


@EVERY_WAY
async def test_opt_out_stops_the_guest_until_the_account_takes_it_back(
    *, users, news, email, guest, ada, turn
):
    """Other accounts at the address are not stopped, and there is no warning."""
    others = [await identify(users, email=email, confirmed=one, merge=False) for one in (False, True)]
    assert await obstacles_of(users, guest) == {}
    assert "Tidings-Warning" not in (await turn(users, news, ada, wanted=False)).raise_for_status().headers
    assert await obstacles_of(users, guest) == STOPPED
    assert [await obstacles_of(users, one["id"]) for one in others] == [{}, {}]
    assert "Tidings-Warning" not in (await turn(users, news, ada, wanted=True)).raise_for_status().headers
    assert [await obstacles_of(users, one) for one in (guest, ada["id"])] == [{}, {}]
    assert await lists_of(users, guest) == [news]


@pytest.mark.parametrize("is_guest_first", [True, False])
async def test_account_cannot_end_the_guests_own_opt_out(users, news, guest, ada, is_guest_first):
    """It does not matter who opted out first."""
    for to in (guest, ada["id"]) if is_guest_first else (ada["id"], guest):
        await change(users, "unsubscribe", to, news)
    assert (await change(users, "subscribe", ada["id"], news))["obstacle"]["reason"] == OFF
    assert await obstacles_of(users, guest) == STOPPED


@pytest.mark.parametrize("turn", [by_call, by_switch])
async def test_account_cannot_end_a_concurrent_no(*, users, connection, news, email, guest, ada, turn):
    """The second account says the same "no" before the first has committed."""
    bob = await identify(users, email=email)
    async with asyncio.TaskGroup() as requests, connection.transaction():
        await connection.execute("lock table audit_log in share mode")
        for account, statement in ((ada, "audit_log"), (bob, "opt_outs")):
            requests.create_task(turn(users, news, account, wanted=False))
            await until_waiting(connection, statement)
    (await turn(users, news, ada, wanted=True)).raise_for_status()
    assert [await obstacles_of(users, one) for one in (ada["id"], bob["id"], guest)] == [{}, STOPPED, STOPPED]


@pytest.mark.parametrize("returns", [True, False])
async def test_latest_choice_holds_after_the_confirmation(*, users, news, email, guest, ada, returns):
    """The merge brings back no opt-out that the account has ended."""
    await change(users, "unsubscribe", ada["id"], news)
    if returns:
        await change(users, "subscribe", ada["id"], news)
    await users.post(
        "/users/identify", json={"external_id": ada["external_id"], "email": email, "confirmed": True}
    )
    assert (await users.get(f"/users/{guest}")).json()["id"] == ada["id"]
    assert await obstacles_of(users, ada["id"]) == ({} if returns else {"marketing": OFF})


async def test_guests_other_choice_does_not_keep_the_accounts_opt_out(users, news, email, guest, ada):
    """The account can still take its opt-out back, and the merge does not bring it back."""
    await change(users, "unsubscribe", ada["id"], news)
    await change(users, "subscribe", email, news, category="general")
    assert await obstacles_of(users, guest) == STOPPED
    await change(users, "subscribe", ada["id"], news)
    assert await obstacles_of(users, guest) == {}
    await users.post(
        "/users/identify", json={"external_id": ada["external_id"], "email": email, "confirmed": True}
    )
    assert await obstacles_of(users, ada["id"]) == {}


async def test_subscription_of_a_new_id_ends_no_opt_out_of_the_guest(users, news, email, guest):
    """The address is unconfirmed, as after `identify`."""
    external_id = uuid4().hex
    await change(users, "unsubscribe", email, news)
    for _ in range(2):
        result = await change(users, "subscribe", {"external_id": external_id, "email": email}, news)
        assert result["user_id"] != guest
    assert (await users.get(f"/users/{external_id}")).json()["confirmed"] == {"email": False}
    assert await obstacles_of(users, guest) == STOPPED


@pytest.mark.parametrize("confirmed", [False, True])
async def test_guest_stays_stopped_when_the_account_changes_its_address(
    *, users, news, email, guest, ada, confirmed
):
    """The owner of the address can subscribe again, which leaves the account's opt-out alone."""
    await change(users, "unsubscribe", ada["id"], news)
    await move(users, ada, confirmed=confirmed)
    assert await obstacles_of(users, guest) == STOPPED
    assert (await change(users, "subscribe", email, news))["obstacle"] is None
    assert await obstacles_of(users, ada["id"]) == STOPPED


async def test_opt_out_only_stops_the_guest_on_its_own_channel(users, add_user, email, guest):
    """An opt-out from text messages stops the guest at the number, and not the one at the email address."""
    phone = fresh_phone()
    by_phone = await add_user(phone=phone)
    account = await identify(users, email=email, phone=phone, confirmed=False)
    await choose(users, account["id"], sms=False)
    switches = [(await users.get(f"/users/{one}/preferences")).json()["sms"] for one in (by_phone, guest)]
    assert switches == [False, True]


async def move(users, account, **fields):
    """Give the account a new address; returns the response."""
    body = {"external_id": account["external_id"], "email": fresh_address(), **fields}
    return (await users.post("/users/identify", json=body)).raise_for_status()


@pytest.mark.parametrize("at_once", [False, True])
async def test_guest_keeps_its_lists_when_the_account_confirms_a_new_address(
    *, users, news, email, guest, ada, at_once
):
    """A stranger may have signed up with the guest's address."""
    moved = await move(users, ada, confirmed=at_once)
    await move(users, ada, email=moved.json()["email"], confirmed=True)
    assert (await lists_of(users, guest), await lists_of(users, ada["id"])) == ([news], [])
    assert (await users.get(f"/users/{guest}")).json()["email"] == email


@pytest.mark.parametrize("confirmed", [False, True])
async def test_merge_moves_the_subscriber_at_a_former_address(users, news, guest, ada, confirmed):
    """The list then has one member, at the new address."""
    email = (await move(users, ada, confirmed=confirmed)).json()["email"]
    await change(users, "subscribe", ada["id"], news)
    (await users.post(f"/users/{ada['id']}/merge", json={"from": guest})).raise_for_status()
    user = (await users.get(f"/users/{guest}")).json()
    assert (user["id"], user["email"]) == (ada["id"], email)
    assert (await lists_of(users, ada["id"]), await obstacles_of(users, ada["id"])) == ([news], {})


@EVERY_WAY
async def test_no_stops_a_later_guest(users, news, email, ada, turn):
    """The address alone may be stored after the account has said no."""
    await turn(users, news, ada, wanted=False)
    (guest,) = await ids_of(users, email)
    assert await obstacles_of(users, guest) == STOPPED
    await turn(users, news, ada, wanted=True)
    assert await obstacles_of(users, guest) == {}


@EVERY_WAY
async def test_check_of_an_address_finds_the_no_until_an_account_confirms_it(users, news, email, ada, turn):
    """A copy of an email is checked by the address alone, which may have no guest yet."""
    await turn(users, news, ada, wanted=False)
    found = (await users.post("/suppressions/check", json={"emails": [email]})).json()
    assert [one["category"] for one in found["opt_outs"][email]] == ["marketing"]
    await identify(users, email=email, confirmed=True)
    assert "opt_outs" not in (await users.post("/suppressions/check", json={"emails": [email]})).json()


@pytest.mark.parametrize("by", ["caller", "recipient"])
async def test_no_stops_a_later_guest_at_a_phone_number(users, add_user, by):
    """The account can take it back there too."""
    phone = fresh_phone()
    account = await identify(users, phone=phone)
    await choose(users, account["id"], by, sms=False, email=False)
    guest = await add_user(email=None, phone=phone)
    assert await channels_off(users, guest) == ["sms"]
    await choose(users, account["id"], by, sms=True)
    assert await channels_off(users, guest) == []


@EVERY_WAY
async def test_no_follows_a_change_of_address(*, users, add_user, news, guest, ada, turn):
    """It stops the guests at both addresses, until the account takes it back."""
    email = fresh_address()
    guests = [guest, await add_user(email=email)]
    await turn(users, news, ada, wanted=False)
    assert [await obstacles_of(users, one) for one in guests] == [STOPPED, {}]
    await move(users, ada, email=email)
    assert [await obstacles_of(users, one) for one in guests] == [STOPPED, STOPPED]
    await turn(users, news, ada, wanted=True)
    assert [await obstacles_of(users, one) for one in guests] == [{}, {}]


@EVERY_WAY
async def test_later_no_spares_the_guest_at_a_former_address(users, news, guest, ada, turn):
    """The address may have been a typo."""
    await move(users, ada)
    await turn(users, news, ada, wanted=False)
    assert await obstacles_of(users, guest) == {}


@EVERY_WAY
async def test_no_follows_a_merge_of_accounts(*, users, add_user, news, guest, ada, turn):
    """The remaining account can take it back at both addresses."""
    other = await identify(users, email=fresh_address())
    guests = [guest, await add_user(email=other["email"])]
    await turn(users, news, ada, wanted=False)
    (await users.post(f"/users/{other['id']}/merge", json={"from": ada["id"]})).raise_for_status()
    assert [await obstacles_of(users, one) for one in guests] == [STOPPED, STOPPED]
    await turn(users, news, other, wanted=True)
    assert [await obstacles_of(users, one) for one in guests] == [{}, {}]


@EVERY_WAY
async def test_guest_who_subscribes_again_stays_subscribed(*, users, news, email, guest, ada, turn):
    """The account's other choices and its new phone number do not repeat the no."""
    await turn(users, news, ada, wanted=False)
    await change(users, "subscribe", email, news)
    for by in ("caller", "recipient"):
        await choose(users, ada["id"], by, push=False)
    await move(users, ada, email=email, phone=fresh_phone())
    assert [await obstacles_of(users, one) for one in (guest, ada["id"])] == [{}, STOPPED]


@EVERY_WAY
@pytest.mark.parametrize("is_guest_erased", [False, True])
async def test_strangers_no_never_reaches_an_account(
    *, users, news, email, guest, ada, turn, is_guest_erased
):
    """Neither the merge nor the erasure of the stopped guest passes it on."""
    await turn(users, news, ada, wanted=False)
    await choose(users, guest, push=False)
    if is_guest_erased:
        await erase(users, addresses=[email])
    owner = await identify(users, email=email, confirmed=True)
    assert await obstacles_of(users, owner["id"]) == {}


@pytest.mark.parametrize("merge", [False, True])
async def test_confirmation_turns_no_switch_into_an_opt_out(*, users, news, email, guest, ada, merge):
    """The caller can still turn it on. A guest who is not merged no longer follows it."""
    await by_caller(users, news, ada, wanted=False)
    assert await obstacles_of(users, guest) == STOPPED
    await move(users, ada, email=email, confirmed=True, merge=merge)
    assert await obstacles_of(users, guest) == (STOPPED if merge else {})
    await by_caller(users, news, ada, wanted=True)
    assert await obstacles_of(users, ada["id"]) == {}


async def test_switch_stays_at_the_address_that_is_not_confirmed(users, news, guest, ada):
    """A confirmed phone number says nothing about the guest at the email address."""
    await by_caller(users, news, ada, wanted=False)
    await identify(users, external_id=ada["external_id"], phone=fresh_phone(), confirmed=True)
    assert await obstacles_of(users, guest) == STOPPED


@EVERY_WAY
async def test_erasure_ends_switches_and_keeps_opt_outs(users, news, guest, ada, turn):
    """Only the recipient's own choice outlives the account."""
    await turn(users, news, ada, wanted=False)
    assert await obstacles_of(users, guest) == STOPPED
    await erase(users, external_id=ada["external_id"], addresses=[])
    assert await obstacles_of(users, guest) == ({} if turn is by_caller else STOPPED)


async def test_listed_account_stops_later_guests(*, users, users_app, connection, email, ada):
    """A migration cannot compute digests, so a job writes the rows for switches that were stored before."""
    await connection.execute("""update users set preferences = '{"email": false}' where id = $1""", ada["id"])
    await connection.execute("insert into opt_outs_to_spread values ($1)", ada["id"])
    await users_app.state.jobs.run("opt_outs")
    (guest,) = await ids_of(users, email)
    assert await channels_off(users, guest) == ["email"]


async def import_subscriber(users, news, email):
    """Import one address into the list; returns the id of its guest."""
    headers = {"Content-Type": "text/csv"}
    params = {"audience": news}
    response = await users.post("/users/import", params=params, content=f"email\n{email}\n", headers=headers)
    response.raise_for_status()
    found = (await users.get("/users", params={"email": email})).json()["users"]
    (guest,) = [one["id"] for one in found if one["external_id"] is None]
    return guest


@pytest.mark.parametrize("is_stored", [False, True])
async def test_earlier_opt_out_stops_an_imported_guest(*, users, add_user, news, email, ada, is_stored):
    """The guest may be new, or stored since the opt-out. The account can still take its opt-out back."""
    await change(users, "unsubscribe", ada["id"], news)
    await choose(users, ada["id"], sms=False)
    if is_stored:
        await obstacles_of(users, await add_user(email=email))
    for _ in range(2):
        guest = await import_subscriber(users, news, email)
        assert await obstacles_of(users, guest) == STOPPED
    assert (await users.get(f"/users/{guest}/preferences")).json()["sms"] is True
    await change(users, "subscribe", ada["id"], news)
    assert await obstacles_of(users, guest) == {}


async def test_imported_opt_out_of_an_account_stops_its_guest(users, email, guest):
    """It does not stop another account at the address."""
    other = await identify(users, email=email)
    content = f"external_id,email,unsubscribed\n{uuid4()},{email},yes\n"
    assert await channels_off(users, guest) == []
    response = await users.post("/users/import", content=content, headers={"Content-Type": "text/csv"})
    response.raise_for_status()
    assert [await channels_off(users, one) for one in (guest, other["id"])] == [["email"], []]


async def test_import_does_not_stop_a_guest_who_has_subscribed_since(users, news, email, ada):
    """The later choice holds."""
    await change(users, "unsubscribe", ada["id"], news)
    await change(users, "subscribe", email, news)
    assert await obstacles_of(users, await import_subscriber(users, news, email)) == {}


async def test_opt_outs_of_two_accounts_stop_an_imported_guest(users, news, email, ada):
    """One account cannot end the opt-out of the other."""
    for account in (ada, await identify(users, email=email, confirmed=False)):
        await change(users, "unsubscribe", account["id"], news)
    guest = await import_subscriber(users, news, email)
    await change(users, "subscribe", ada["id"], news)
    assert await obstacles_of(users, guest) == STOPPED


async def test_guest_leaves_the_list_of_a_required_category(users, news, guest, ada):
    """No opt-out could stop that list."""
    await change(users, "unsubscribe", ada["id"], news, category="transactional")
    assert await lists_of(users, guest) == []


@pytest.mark.parametrize("confirmed", [False, True])
async def test_export_warns_of_a_separate_guest(users, email, guest, confirmed):
    """Only an unconfirmed address leaves a guest."""
    account = await identify(users, email=email, confirmed=confirmed)
    response = (await users.get(f"/users/{account['id']}/export")).raise_for_status()
    assert (guest in response.headers.get("Tidings-Warning", "")) != confirmed


async def test_export_and_merge_by_address_ask_for_an_id(users, add_user):
    """The error does not claim that no user has the address."""
    email = fresh_address()
    guest = await add_user(email=email)
    for response in (
        await users.get(f"/users/{email}/export"),
        await users.post(f"/users/{guest}/merge", json={"from": email}),
    ):
        assert response.status_code == 404
        assert "needs an id, not an address" in response.json()["detail"]
