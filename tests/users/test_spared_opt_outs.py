"""Opt-outs, mutes and left lists are copied, changed and ended only for their user, channel and category."""

from uuid import uuid4

import pytest

from support.world import fresh_address
from users.conftest import fresh_phone
from users.obstacles import choose, identify, suppress
from users.stored_rows import changed_since, read_rows
from users.test_erasing_people import channels_off, erase
from users.test_merges import add_audience, add_device, merge, post
from users.test_opt_outs import wanted
from users.test_subscriptions import change, lists_of

NEAR_MISSES = {("sms", "marketing", None), ("email", "general", None)}
"""Opt-outs that differ from one from marketing emails in one part. The third part is `narrowed_from`."""


async def add_opt_outs(connection, user_id, *opt_outs):
    """Store opt-outs under a user's id alone."""
    add = (
        "insert into opt_outs (subject, channel, category, narrowed_from) values (uuid_send($1), $2, $3, $4)"
    )
    await connection.executemany(add, [(user_id, *one) for one in opt_outs])


async def opt_outs_of(connection, user_id):
    query = "select channel, category, narrowed_from from opt_outs where subject = uuid_send($1)"
    return {tuple(row) for row in await connection.fetch(query, user_id)}


@pytest.fixture
async def add_category(users):
    """Adds a category for this test."""
    names = []

    async def add(name=None, **fields):
        names.append(name or uuid4().hex)
        (await users.put(f"/categories/{names[-1]}", json={"name": "News", **fields})).raise_for_status()
        return names[-1]

    yield add
    for name in names:
        await users.delete(f"/categories/{name}")


async def test_opt_in_ends_only_its_own_switch(users, add_user, connection):
    """Other channels and categories stay off, also at a former address. So does an unconfirmed number."""
    name, former, phone = uuid4().hex, fresh_address(), fresh_phone()
    await change(users, "unsubscribe", phone, await add_audience(users, category="marketing"))
    ada = await identify(users, name, email=former, confirmed=True)
    off = {"email": False, "sms": False, "push": False}
    await choose(users, ada, categories={"marketing": off, "general": off})
    await identify(users, name, email=fresh_address(), confirmed=True)
    await identify(users, name, phone=phone, confirmed=False)

    await choose(users, ada, categories={"marketing": {"email": True, "sms": True}})

    left = {("marketing", "push"), *(("general", channel) for channel in off)}
    assert {(category, channel) for channel, category, _ in await opt_outs_of(connection, ada)} == left
    heir = (await users.get(f"/users/{await add_user(email=former)}")).json()
    assert {(one["category"], one["channel"]) for one in heir["opt_outs"]} == left
    assert not await wanted(users, await add_user(phone=phone), "sms")


async def test_opt_in_keeps_the_subscription_of_another_user_at_the_address(users, add_user, add_category):
    """Only that user's switches that are off are reset."""
    address, on = fresh_address(), {await add_category(email=False): {"email": True}}
    twins = [await add_user(email=address) for _ in range(2)]
    for user_id in twins:
        await choose(users, user_id, categories=on)
    first = (await users.get(f"/users/{twins[0]}/preferences")).json()["categories"]
    assert [first[name]["email"] for name in on] == [True]


async def test_second_author_changes_only_the_shared_opt_out(connection):
    """An opt-out loses its author if another user makes it too, but not if the author repeats it."""
    ada, bob = uuid4(), uuid4()
    shared = (ada.bytes, "email", "a")
    others = {(bob.bytes, "email", "a"), (ada.bytes, "sms", "a"), (ada.bytes, "email", "b")}
    add = "insert into opt_outs values ($1, $2, $3, now(), $4) on conflict do nothing"
    await connection.executemany(add, [(*one, ada) for one in (shared, *others, *others)] + [(*shared, bob)])
    found = await connection.fetch("select subject, channel, category from opt_outs where said_by = $1", ada)
    assert {tuple(row) for row in found} == others


async def test_subscription_narrows_only_the_opt_outs_that_it_replaces(users, add_user, connection):
    """An opt-out from another channel, or from a deleted category, does not extend to later categories."""
    ada, bob = await add_user(), await add_user()
    spared = {("sms", "general", None), ("email", "deleted", None)}
    await add_opt_outs(connection, ada, ("email", "", None), *spared)
    await add_opt_outs(connection, bob, ("email", "general", None))

    await change(users, "subscribe", ada, await add_audience(users, category="marketing"))

    assert await opt_outs_of(connection, ada) >= {("email", "general", ""), *spared}
    assert await opt_outs_of(connection, bob) == {("email", "general", None)}


async def test_new_category_is_only_off_for_users_who_refuse_its_sender(
    users, add_user, add_category, connection
):
    """One user's earlier subscription to it spares no other user."""
    name = await add_category()
    narrowed = {"channel": "", "sender": "sender:default", "other sender": "sender:shop", "subscriber": ""}
    ids = {one: await add_user() for one in narrowed}
    await choose(users, ids["subscriber"], categories={name: {"email": True}})
    for one, narrowed_from in narrowed.items():
        await add_opt_outs(connection, ids[one], ("email", "general", narrowed_from))
    await users.delete(f"/categories/{name}")
    before = await read_rows(connection)

    await add_category(name)

    assert await changed_since(connection, before, ids) == {"channel", "sender"}


async def test_merge_widens_only_the_opt_out_that_both_users_have(users, add_user, connection):
    """The same opt-out of a third user stays as it is."""
    into, other, third = [await add_user() for _ in range(3)]
    for user_id in (into, third):
        await add_opt_outs(connection, user_id, ("email", "marketing", None), *NEAR_MISSES)
    await add_opt_outs(connection, other, ("email", "marketing", ""))
    await add_opt_outs(connection, await add_user(), ("sms", "marketing", ""))

    await merge(users, into, other)

    assert await opt_outs_of(connection, into) == {("email", "marketing", ""), *NEAR_MISSES}
    assert await opt_outs_of(connection, third) == {("email", "marketing", None), *NEAR_MISSES}


async def test_merge_takes_no_opt_out_that_only_some_devices_have(users, add_user, connection):
    """A user who is not merged does not get the opt-out of their only device under their id."""
    into, other, third = [await add_user() for _ in range(3)]
    refuse = (
        "insert into opt_outs (subject, channel) select token_sha256, 'push' from push_tokens where id = $1"
    )
    for user_id in (other, third):
        await connection.execute(refuse, (await add_device(users, user_id))["id"])
    await add_device(users, other)

    await merge(users, into, other)

    assert [await opt_outs_of(connection, one) for one in (into, third)] == [set(), set()]


async def test_opt_in_restores_only_the_lists_that_its_opt_out_has_left(users, add_user, connection):
    """A list on another channel or in another category stays left, and one that was never joined stays so."""
    ada = await add_user(phone=fresh_phone())
    ways = [("marketing", "email"), ("marketing", "sms"), ("general", "email")]
    lists = [await add_audience(users, category=category) for category, _ in ways]
    for name, (_, channel) in zip(lists, ways, strict=True):
        for action in ("subscribe", "unsubscribe"):
            await change(users, action, ada, name, channel=channel)
    member = await add_audience(users)
    await post(users, f"/audiences/{member}/members", {"add": [ada]})
    await change(users, "unsubscribe", ada, await add_audience(users, category="marketing"), channel="email")
    await post(users, f"/audiences/{await add_audience(users)}/members", {"remove": [ada]})

    assert await connection.fetchval("select count(*) from left_lists where user_id = $1", ada) == len(lists)
    await choose(users, ada, categories={"marketing": {"email": True}})

    assert set(await lists_of(users, ada)) == {lists[0], member}


@pytest.mark.parametrize("is_own", [True, False])
async def test_new_category_of_a_list_spares_other_users(users, add_user, add_category, connection, is_own):
    """Only the choices of its members about its old category are copied."""
    old = await add_category(push=False)
    news, other = [await add_audience(users, category=old) for _ in range(2)]
    new = news if is_own else await add_category()
    ids = {}

    async def add(name, audience=news, **fields):
        ids[name] = await add_user(**fields)
        await post(users, f"/audiences/{audience}/members", {"add": [ids[name]]})
        return ids[name]

    for audience, category in ((news, old), (other, old), (news, "general")):
        kind = "" if (audience, category) == (news, old) else f" ({audience}, {category})"
        await add_opt_outs(connection, await add(f"opted out{kind}", audience), ("email", category, None))
        await choose(
            users, await add(f"turned off{kind}", audience), "caller", categories={category: {"sms": False}}
        )
        await choose(
            users, await add(f"subscribed{kind}", audience), "caller", categories={category: {"push": True}}
        )
        mute = {"topic": "a", "category": category}
        await post(users, f"/users/{await add(f'muted{kind}', audience)}/mutes", {"add": [mute]})
    await choose(users, await add("on by default"), "caller", categories={old: {"email": True, "push": None}})
    await change(
        users, "unsubscribe", await add("left another list", other, email=None), other, channel="sms"
    )
    phone, email = fresh_phone(), fresh_address()
    account = await add_user(external_id=uuid4().hex, phone=phone)
    await choose(users, account, "caller", categories={old: {"email": False}, "general": {"sms": False}})
    await add("guest at an account's number", email=None, phone=phone)
    await add("account at a guest's address", external_id=uuid4().hex, email=email)
    await choose(users, await add_user(email=email), "caller", categories={old: {"email": False}})
    address = fresh_address()
    await change(users, "unsubscribe", address, other, category="general")
    before = await read_rows(connection)

    (await users.put(f"/audiences/{news}", json={"name": "News", "category": new})).raise_for_status()

    copied = {"opted out", "turned off", "muted", *(["subscribed"] if is_own else [])}
    assert await changed_since(connection, before, ids) == copied
    later = (await users.get(f"/users/{await add_user(email=address)}")).json()
    assert [one["category"] for one in later["opt_outs"]] == ["general"]
    await users.delete(f"/audiences/{news}")
    await users.delete(f"/categories/{new}")


async def test_own_category_only_ends_the_new_opt_outs_of_subscribers(users, add_user, connection):
    """A subscriber keeps other opt-outs from future categories, and one from the list's category itself."""
    news, other = [await add_audience(users, category="marketing") for _ in range(2)]
    subscriber, refuser, outsider, silent = ids = [await add_user() for _ in range(4)]
    for user_id, audience in zip(ids[:3], (news, news, other), strict=True):
        await change(users, "subscribe", user_id, audience)
    await post(users, f"/audiences/{news}/members", {"add": [silent]})
    narrowed = {("email", "general", ""), ("sms", "general", "")}
    for user_id in (subscriber, outsider, silent):
        await add_opt_outs(connection, user_id, *narrowed)
    await add_opt_outs(connection, refuser, ("email", news, None))

    (await users.put(f"/audiences/{news}", json={"name": "News", "category": news})).raise_for_status()

    by_sms, by_email = ("sms", news, ""), ("email", news, "")
    assert [await opt_outs_of(connection, one) for one in ids] == [
        {*narrowed, by_sms},
        {("email", news, None)},
        {*narrowed, by_sms, by_email},
        {*narrowed, by_sms, by_email},
    ]
    await users.delete(f"/audiences/{news}")
    await users.delete(f"/categories/{news}")


async def test_only_a_lasting_opt_out_follows_a_left_list(users, add_user, connection):
    """A user whose opt-out from the old category has ended gets none from the new one."""
    news = await add_audience(users, category="general")
    ada, bob, cy = [await add_user() for _ in range(3)]
    left = "insert into left_lists select $1, number, 'email', $2 from audiences where id = $3"
    await connection.executemany(left, [(ada, "marketing", news), (bob, "marketing", news), (cy, news, news)])
    await add_opt_outs(connection, ada, *NEAR_MISSES)
    await add_opt_outs(connection, bob, ("email", "marketing", None))

    (await users.put(f"/audiences/{news}", json={"name": "News", "category": news})).raise_for_status()

    assert await opt_outs_of(connection, ada) == NEAR_MISSES
    assert await opt_outs_of(connection, bob) == {("email", "marketing", None), ("email", news, None)}
    found = await connection.fetch("select user_id::text from left_lists where category = $1", news)
    assert {row["user_id"] for row in found} == {bob, cy}
    await users.delete(f"/audiences/{news}")
    await users.delete(f"/categories/{news}")


async def test_opt_out_stops_no_other_user_at_an_accounts_addresses(users, add_user):
    """Only a guest who is still at an unconfirmed address of this account is stopped, on that channel."""
    name, phone = uuid4().hex, fresh_phone()
    addresses = {
        one: fresh_address() for one in ("guest", "signed up", "moved", "confirmed", "of another account")
    }
    ids = {one: await add_user(email=address) for one, address in addresses.items()}
    ids["at the number"] = await add_user(email=None, phone=phone)
    bob, present = uuid4().hex, fresh_address()
    ids["at another account"] = await add_user(email=present)
    for email in (addresses["of another account"], present):
        await identify(users, bob, email=email)
    ids["account"] = await identify(users, uuid4().hex, email=addresses["guest"])
    ada = await identify(users, name, phone=phone)
    await identify(users, name, email=addresses["confirmed"], confirmed=True, merge=False)
    for one in ("signed up", "moved", "guest"):
        await identify(users, name, email=addresses[one], phone=fresh_phone())
    await users.patch(f"/users/{ids['signed up']}", json={"external_id": uuid4().hex})
    await users.patch(f"/users/{ids['moved']}", json={"email": fresh_address()})

    await choose(users, ada, email=False, sms=False)

    off = {one: await channels_off(users, user_id) for one, user_id in ids.items()}
    assert {one: channels for one, channels in off.items() if channels} == {"guest": ["email"]}


async def test_unsubscribing_erasure_spares_other_users(users, add_user, connection):
    """It stops neither the guest of another account, nor another account at the address."""
    ids = {}
    for whose in ("other", "own"):
        name, email = uuid4().hex, fresh_address()
        ids[f"{whose} account"] = await identify(users, name, email=email)
        ids[f"{whose} guest"] = await add_user(email=email)
    ids["stranger"] = await identify(users, uuid4().hex, email=email)
    before = await read_rows(connection)

    await erase(users, external_id=name, unsubscribe=True)

    assert await changed_since(connection, before, ids) == {"own account", "own guest"}


@pytest.mark.parametrize("end", ["switch", "confirmation", "erasure"])
async def test_end_of_a_switch_spares_other_rows(users, connection, end):
    """The account's opt-outs stay, also one that only an address has. So do another account's switches."""
    name = uuid4().hex
    ada, bob = [await identify(users, one, email=fresh_address()) for one in (name, uuid4().hex)]
    await choose(users, ada, categories={"general": {"email": False}})
    await choose(users, bob, "caller", email=False)
    await connection.execute(
        "insert into opt_outs values (sha256($1), 'email', 'a', now(), $2)", name.encode(), ada
    )
    query = "select subject, channel, category from opt_outs where subject <> uuid_send($1)"
    before = set(await connection.fetch(query, ada))
    await choose(users, ada, "caller", email=False)

    if end == "switch":
        await choose(users, ada, "caller", email=True)
    elif end == "confirmation":
        await identify(users, name, email=fresh_address(), confirmed=True)
    else:
        await erase(users, external_id=name)

    changed = before ^ set(await connection.fetch(query, ada))
    assert [row["category"] for row in changed] == (["general"] if end == "confirmation" else [])


async def test_opt_in_spares_the_switch_of_another_account_at_the_address(users):
    """Both have confirmed the address, but they only share its opt-outs."""
    email = fresh_address()
    ada, bob = [await identify(users, uuid4().hex, email=email, confirmed=True) for _ in range(2)]
    await choose(users, bob, "caller", email=False)

    await choose(users, ada, email=True)

    assert await channels_off(users, bob) == ["email"]


async def test_opt_out_reaches_only_own_devices_and_only_for_push(users, add_user, connection):
    """A user without an address gets one copy, at their device."""
    ada, bob = await add_user(email=None), await add_user()
    for user_id in (ada, bob):
        await add_device(users, user_id)

    await choose(users, ada, push=False, inbox=False)

    assert await connection.fetchval("select array_agg(channel) from opt_outs where said_by = $1", ada) == [
        "push"
    ]


async def test_move_takes_no_suppression_of_another_address(users, connection):
    """An expired entry of the account's own number does not count either."""
    name, phone = uuid4().hex, fresh_phone()
    ada = await identify(users, name, email=fresh_address(), phone=phone, confirmed=True)
    await suppress(users, fresh_address(), "complaint")
    for number in (phone, fresh_phone()):
        await post(users, "/suppressions", {"phone": number, "reason": "stopped"})
    await connection.execute("update suppressed_phones set expires_at = now() where phone = $1", phone)

    await identify(users, name, email=fresh_address(), phone=fresh_phone(), confirmed=True)

    assert await opt_outs_of(connection, ada) == set()
