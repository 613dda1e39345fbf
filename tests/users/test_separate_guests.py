"""An account's opt-outs stop the guest at its unconfirmed address. Its export leaves that guest out."""

from datetime import timedelta
from uuid import uuid4

import pytest

from support.world import fresh_address
from users.conftest import fresh_phone
from users.obstacles import choose, obstacles_of
from users.test_erasing_people import identify
from users.test_replies import warnings_of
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
    return await identify(users, email=email.upper(), confirmed=False)


async def by_call(users, news, account, *, wanted):
    action = "subscribe" if wanted else "unsubscribe"
    return await users.post(f"/audiences/{news}/{action}", json={"to": account["id"]})


async def by_switch(users, _news, account, *, wanted):
    body = {"categories": {"marketing": {"email": wanted}}}
    return await users.patch(f"/users/{account['id']}/preferences?by=recipient", json=body)


EVERY_WAY = pytest.mark.parametrize("turn", [by_call, by_switch])


@EVERY_WAY
async def test_opt_out_stops_the_guest_until_the_account_takes_it_back(
    *, users, news, email, guest, ada, turn
):
    """Other accounts at the address are not stopped, and there is no warning."""
    others = [await identify(users, email=email, confirmed=one, merge=False) for one in (False, True)]
    assert await obstacles_of(users, guest) == {}
    assert "Tidings-Warning" not in (await turn(users, news, ada, wanted=False)).raise_for_status().headers
    assert await obstacles_of(users, guest) == {"marketing": OFF}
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
    assert await obstacles_of(users, guest) == {"marketing": OFF}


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
    assert await obstacles_of(users, guest) == {"marketing": OFF}
    await change(users, "subscribe", ada["id"], news)
    assert await obstacles_of(users, guest) == {}
    await users.post(
        "/users/identify", json={"external_id": ada["external_id"], "email": email, "confirmed": True}
    )
    assert await obstacles_of(users, ada["id"]) == {}


@pytest.mark.parametrize("has_token", [False, True])
async def test_subscription_of_a_new_id_takes_over_no_guest(users, news, email, guest, has_token):
    """The address is unconfirmed, as after `identify`, also if an inbox token has named the id before."""
    external_id = uuid4().hex
    if has_token:
        wanted = {"to": {"external_id": external_id}, "actor": "test", "id_is_enough": True}
        found = await users.post("/recipients?for_token=true", json={"recipients": [wanted]})
        assert found.raise_for_status().json()["recipients"][0]["placeholder"]
    await change(users, "unsubscribe", email, news)
    for _ in range(2):
        result = await change(users, "subscribe", {"external_id": external_id, "email": email}, news)
        assert result["user_id"] != guest
    assert (await users.get(f"/users/{external_id}")).json()["confirmed"] == {"email": False}
    assert await obstacles_of(users, guest) == {"marketing": OFF}


async def test_subscription_of_a_known_id_leaves_its_address_unstated(users, add_user, news, email):
    """Only a new id makes `confirmed` default to false."""
    to = {"external_id": uuid4().hex, "email": email}
    account = await add_user(**to)
    await change(users, "subscribe", to, news)
    assert (await change(users, "subscribe", email, news))["user_id"] == account


@pytest.mark.parametrize("confirmed", [False, True])
async def test_guest_stays_stopped_when_the_account_changes_its_address(
    *, users, news, email, guest, ada, confirmed
):
    """The owner of the address can subscribe again, which leaves the account's opt-out alone."""
    await change(users, "unsubscribe", ada["id"], news)
    await move(users, ada, confirmed=confirmed)
    assert await obstacles_of(users, guest) == {"marketing": OFF}
    assert (await change(users, "subscribe", email, news))["obstacle"] is None
    assert await obstacles_of(users, ada["id"]) == {"marketing": OFF}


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


@EVERY_WAY
@pytest.mark.parametrize("confirmed", [False, True])
async def test_opt_out_stops_the_guest_at_a_former_address(*, users, news, email, ada, turn, confirmed):
    """Also after a second move, until the account takes it back. Not after a corrected typo."""
    guest = await import_subscriber(users, news, email)
    for _ in range(2):
        await move(users, ada, confirmed=confirmed)
    assert await obstacles_of(users, guest) == {}
    await turn(users, news, ada, wanted=False)
    assert await obstacles_of(users, guest) == ({} if confirmed else {"marketing": OFF})
    await turn(users, news, ada, wanted=True)
    assert await obstacles_of(users, guest) == {}


async def make_older(connection, account, days):
    await connection.execute(
        "update users set created_at = created_at - $2::interval where id = $1",
        account["id"],
        timedelta(days=days),
    )


@EVERY_WAY
@pytest.mark.parametrize(("days", "is_stopped"), [(29, False), (31, True)])
async def test_older_account_stops_its_guest_after_confirming_a_new_address(
    *, users, connection, news, guest, ada, turn, days, is_stopped
):
    """Only a change within 30 days counts as the correction of a mistyped sign-up."""
    await make_older(connection, ada, days)
    await move(users, ada, confirmed=True)
    await turn(users, news, ada, wanted=False)
    assert await obstacles_of(users, guest) == ({"marketing": OFF} if is_stopped else {})
    await turn(users, news, ada, wanted=True)
    assert await obstacles_of(users, guest) == {}


@EVERY_WAY
@pytest.mark.parametrize("has_just_signed_up", [False, True])
async def test_imported_account_counts_as_an_older_one(
    *, users, news, email, guest, turn, has_just_signed_up
):
    """Its change of address is a move from the first day. An import makes no stored account older."""
    external_id = uuid4().hex
    if has_just_signed_up:
        await move(users, {"external_id": external_id}, email=email)
    response = await users.post(
        "/users/import?confirmed=false",
        content=f"external_id,email\n{external_id},{email}\n",
        headers={"Content-Type": "text/csv"},
    )
    response.raise_for_status()
    account = (await move(users, {"external_id": external_id}, confirmed=True)).json()
    await turn(users, news, account, wanted=False)
    assert await obstacles_of(users, guest) == ({} if has_just_signed_up else {"marketing": OFF})


@pytest.mark.parametrize("days", [0, 100])
@pytest.mark.parametrize("at_once", [False, True])
async def test_guest_keeps_its_lists_when_the_account_confirms_a_new_address(
    *, users, connection, news, email, guest, ada, days, at_once
):
    """A stranger may have signed up with the guest's address, so the account's age makes no difference."""
    await make_older(connection, ada, days)
    moved = await move(users, ada, confirmed=at_once)
    await move(users, ada, email=moved.json()["email"], confirmed=True)
    assert (await lists_of(users, guest), await lists_of(users, ada["id"])) == ([news], [])
    assert (await users.get(f"/users/{guest}")).json()["email"] == email


async def test_corrected_typo_spares_the_guest_later_too(users, connection, news, guest, ada):
    """The time of the correction counts, and not that of the opt-out or of a further move."""
    await move(users, ada, confirmed=True)
    await make_older(connection, ada, 100)
    await move(users, ada, confirmed=True)
    await by_call(users, news, ada, wanted=False)
    assert await obstacles_of(users, guest) == {}


async def test_last_time_that_an_address_was_left_counts(*, users, connection, news, email, guest, ada):
    """An account that returns to its address gets no warning there, and has not mistyped it."""
    await move(users, ada)
    await move(users, ada, email=email)
    assert "Tidings-Warning" not in (await by_call(users, news, ada, wanted=True)).headers
    await make_older(connection, ada, 100)
    await move(users, ada, confirmed=True)
    await by_call(users, news, ada, wanted=False)
    assert await obstacles_of(users, guest) == {"marketing": OFF}


@pytest.mark.parametrize("was_typo", [False, True])
async def test_merge_does_not_turn_a_typo_into_a_move(*, users, connection, news, guest, ada, was_typo):
    """The age of the account that left the address counts, and not that of the remaining one."""
    other = await identify(users, email=fresh_address(), confirmed=True)
    await make_older(connection, other if was_typo else ada, 100)
    await move(users, ada, confirmed=True)
    (await users.post(f"/users/{other['id']}/merge", json={"from": ada["id"]})).raise_for_status()
    await by_call(users, news, other, wanted=False)
    assert await obstacles_of(users, guest) == ({} if was_typo else {"marketing": OFF})


@pytest.mark.usefixtures("guest")
async def test_subscription_reveals_no_other_list(users, news, ada, service_token):
    """There is no warning for a list that the guest is not on, or for a key that cannot read users."""
    await move(users, ada, confirmed=True)
    other = f"other-{news}"
    (await users.put(f"/audiences/{other}", json={"name": "Other", "category": "general"})).raise_for_status()
    writer = {"Authorization": f"Bearer {service_token('users', 'users:write')}"}
    for name, headers in ((other, {}), (news, writer)):
        response = await users.post(f"/audiences/{name}/subscribe", json={"to": ada["id"]}, headers=headers)
        assert "Tidings-Warning" not in response.raise_for_status().headers


@pytest.mark.parametrize("confirmed", [False, True])
async def test_subscription_warns_while_a_former_address_gets_the_list(users, news, guest, ada, confirmed):
    """There is no warning for a guest who is stopped, or after a merge."""

    async def names_guest(*, wanted):
        response = (await by_call(users, news, ada, wanted=wanted)).raise_for_status()
        return guest in response.headers.get("Tidings-Warning", "")

    await move(users, ada, confirmed=confirmed)
    assert await names_guest(wanted=False) == confirmed
    assert await names_guest(wanted=True)
    (await users.post(f"/users/{ada['id']}/merge", json={"from": guest})).raise_for_status()
    assert not await names_guest(wanted=True)


@pytest.mark.parametrize("is_stored", [False, True])
async def test_later_subscriber_at_a_former_address_is_not_stopped(
    *, users, add_user, news, email, ada, is_stored
):
    """The address may have a new owner. A move away from a guest who is on no list gives no warning."""
    if is_stored:
        await add_user(email=email)
    assert "Tidings-Warning" not in (await move(users, ada)).headers
    guest = await import_subscriber(users, news, email)
    await change(users, "unsubscribe", ada["id"], news)
    assert await obstacles_of(users, guest) == {}


async def test_guest_at_a_former_address_subscribes_again(users, news, email, guest, ada):
    """The account cannot stop that guest a second time."""
    await move(users, ada)
    await change(users, "unsubscribe", ada["id"], news)
    await change(users, "subscribe", email, news)
    await change(users, "unsubscribe", ada["id"], news)
    assert await obstacles_of(users, guest) == {}


@pytest.mark.parametrize("has_moved", [False, True])
async def test_merged_account_still_stops_its_guest(users, news, guest, ada, has_moved):
    """The account may also lose the address in the merge."""
    if has_moved:
        await move(users, ada)
    other = await identify(users, email=fresh_address(), confirmed=False)
    (await users.post(f"/users/{other['id']}/merge", json={"from": ada["id"]})).raise_for_status()
    await change(users, "unsubscribe", other["id"], news)
    assert await obstacles_of(users, guest) == {"marketing": OFF}


@pytest.mark.parametrize("confirmed", [False, True])
async def test_move_warns_of_the_subscriber_and_a_merge_moves_it(users, news, guest, ada, confirmed):
    """The list then has one member, at the new address. Other writes give no warning."""
    assert "Tidings-Warning" not in (await move(users, ada, email=ada["email"].lower())).headers
    moved = await move(users, ada, confirmed=confirmed)
    assert guest in warnings_of(moved)["subscriber_not_moved"]
    assert "Tidings-Warning" not in (await move(users, ada, confirmed=False)).headers
    email = (await move(users, ada, confirmed=confirmed)).json()["email"]
    await change(users, "subscribe", ada["id"], news)
    (await users.post(f"/users/{ada['id']}/merge", json={"from": guest})).raise_for_status()
    user = (await users.get(f"/users/{guest}")).json()
    assert (user["id"], user["email"]) == (ada["id"], email)
    assert (await lists_of(users, ada["id"]), await obstacles_of(users, ada["id"])) == ([news], {})


async def test_warning_names_the_subscriber_only_for_readers(users, guest, ada, service_token):
    """A key that can only write still learns that a subscriber stays."""
    headers = {"Authorization": f"Bearer {service_token('users', 'users:write')}"}
    response = await users.patch(f"/users/{ada['id']}", json={"email": fresh_address()}, headers=headers)
    assert guest not in warnings_of(response)["subscriber_not_moved"]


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
        assert await obstacles_of(users, guest) == {"marketing": OFF}
    assert (await users.get(f"/users/{guest}/preferences")).json()["sms"] is True
    await change(users, "subscribe", ada["id"], news)
    assert await obstacles_of(users, guest) == {}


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
    assert await obstacles_of(users, guest) == {"marketing": OFF}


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
