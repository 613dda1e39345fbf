"""Requests and jobs leave the rows of other users alone, and those that are not ready for them."""

import asyncio
from types import SimpleNamespace
from uuid import uuid4

import pytest

from support.locks import until_waiting
from support.servers import SERVICE_SECRET
from support.world import fresh_address
from tidings.kit.ids import now
from tidings.users.audiences.store import BATCH
from tidings.users.erased_addresses import find_erased_addresses
from tidings.users.opt_outs.rules import padded_keys
from users.conftest import fresh_phone
from users.obstacles import choose, identify, suppress
from users.stored_rows import changed_since, read_rows, rows_with
from users.test_destinations import fresh_group
from users.test_erasing_people import GOODBYE, erase
from users.test_merges import add_audience, add_destination, add_device, merge, post
from users.test_recipients import ids_of
from users.test_replies import receive, texts_from
from users.test_suppression_causes import DROP, report, try_email

JOBS = ("deleted_audiences", "opt_outs", "removed_devices", "old_replies", "old_seals", "overdue_erasures")
SIGNED_OUT = "token-of-all"
CSV = {"Content-Type": "text/csv"}
FILLED = {
    *("users", "merges", "moves", "erasures", "pending_erasures", "left_addresses"),
    *("push_tokens", "removed_push_tokens", "destinations", "removed_destinations", "destination_news"),
    *("opt_outs", "mutes", "followers", "audience_members", "left_lists", "replies"),
    *("suppressions", "suppressed_phones", "erased_addresses", "audiences"),
}
"""The tables in which the other users have rows."""


async def send(users, method, path, body=None):
    return (await users.request(method, path, json=body)).raise_for_status()


async def store_account(users, add_user, lists):
    """An account with rows in each table. All such accounts use the same lists, topics and categories."""
    one = SimpleNamespace(
        name=uuid4().hex, email=fresh_address(), phone=fresh_phone(), former=fresh_address()
    )
    one.guest = await add_user(email=one.former)
    one.id = await identify(users, one.name, email=one.former)
    await identify(users, one.name, email=one.email, phone=one.phone, time_zone="Asia/Tokyo", confirmed=True)
    one.merged = await add_user(external_id=uuid4().hex, confirmed=True)
    await merge(users, one.id, one.merged)
    await choose(users, one.id, email=False)
    for action, audience in (("subscribe", lists[0]), ("subscribe", lists[1]), ("unsubscribe", lists[1])):
        await post(users, f"/audiences/{audience}/{action}", {"to": one.id})
    await post(users, "/topics/a/followers", {"add": [one.id]})
    for user_id, topic in ((one.id, "a"), (one.guest, "b")):
        await post(users, f"/users/{user_id}/mutes", {"add": [{"topic": topic}]})
    one.device, removed = [await add_device(users, one.id) for _ in range(2)]
    await send(users, "DELETE", f"/users/{one.id}/tokens/{removed['id']}")
    await users.delete(f"/users/{one.id}/tokens/{SIGNED_OUT}")
    one.destination, gone = [await add_destination(users, one.id, uuid4().hex) for _ in range(2)]
    await send(users, "POST", "/destination-changes/gone", {"user_id": one.id, "id": gone, "reason": "gone"})
    await receive(users, one.phone, "Hello")
    await add_audience(users, filter={"field": "external_id", "is": one.name})
    return one


async def store_guests(users, connection):
    """Users and addresses in the states that an account cannot have. Returns the ids of the users."""
    erased, used, unused, waiting = addresses = [fresh_address() for _ in range(4)]
    guests = await ids_of(users, *({"email": one, "locale": "de"} for one in addresses))
    await erase(users, addresses=[erased])
    age = "update users set origin = 'test_send', used_at = now() - interval '60 days' where email = $1"
    await connection.execute(age, used)
    await send(users, "GET", f"/users/{(await ids_of(users, used))[0]}/contact")
    await connection.execute(age, unused)
    await erase(users, addresses=[waiting], after=GOODBYE)
    unsubscribed, bounced = fresh_address(), fresh_address()
    await suppress(users, unsubscribed, "unsubscribe")
    await report(users, bounced, "hard_bounce")
    await try_email(users, bounced, GOODBYE)
    await report(users, unused, "hard_bounce")
    await connection.execute("update suppressions set expires_at = now() where email = $1", unused)
    phone = fresh_phone()
    await post(users, "/suppressions", {"phone": phone, "reason": "invalid"})
    await connection.execute("update suppressed_phones set expires_at = now() where phone = $1", phone)
    await receive(users, phone, "Who is this?")
    return guests


async def change_own_data(users, _add_user, ada, lists):
    path = f"/users/{ada.id}"
    await send(users, "DELETE", f"{path}/tokens/{ada.device['token']}")
    await send(users, "DELETE", f"{path}/destinations/{ada.destination}")
    room = await post(users, f"{path}/destinations", {"provider": "telegram", "address": fresh_group()})
    moved = {"user_id": ada.id, "id": room["id"], "address": str(fresh_group())}
    await send(users, "POST", "/destination-changes/moved", moved)
    await post(users, "/topics/a/followers", {"remove": [ada.id]})
    await send(users, "DELETE", f"{path}/topics?topic=a")
    await post(users, f"{path}/mutes", {"remove": [{"topic": "a"}]})
    await choose(users, ada.id, categories={"general": {"email": True}})
    await post(users, f"/audiences/{lists[1]}/members", {"remove": [ada.id]})
    (reply,) = (await users.get("/replies", params={"phone": ada.phone})).json()["replies"]
    await send(users, "DELETE", f"/replies/{reply['id']}")
    await send(users, "POST", "/changes/applied", {"deleted_replies": [reply["id"]]})
    await send(users, "DELETE", f"/suppressions/{await suppress(users, ada.email, 'manual')}")
    await report(users, ada.email, "hard_bounce")
    await try_email(users, ada.email)
    await report(users, ada.email, "hard_bounce", **DROP)
    unused = {"email": ada.email, "notification_id": GOODBYE}
    await send(users, "POST", "/suppression-causes/unused-tries", unused)
    await send(users, "POST", "/suppressions/success", {"email": ada.email})
    await suppress(users, ada.email, "unsubscribe")
    await post(users, f"/audiences/{lists[0]}/subscribe", {"to": ada.email})
    lines = f"external_id,time_zone\n{ada.name},\n"
    cleared = await users.post("/users/import?empty_cells=clear", content=lines, headers=CSV)
    assert "cleared" in cleared.text


async def merge_and_erase(users, add_user, ada, _lists):
    into = await add_user(external_id=uuid4().hex)
    await merge(users, into, ada.id)
    await send(users, "DELETE", f"/users/{into}?include_paired=false")
    await erase(users, addresses=[ada.former, ada.phone])


async def erase_later(users, _add_user, ada, _lists):
    earlier = (await users.get("/erasures/pending")).json()
    await erase(users, external_id=ada.name, addresses=[ada.email], after=GOODBYE, unsubscribe=True)
    (own,) = [one for one in (await users.get("/erasures/pending")).json() if one not in earlier]
    await send(users, "POST", f"/erasures/pending/{own['id']}/completion")


async def delete_shared_things(users, _add_user, _ada, _lists):
    name = uuid4().hex
    await send(users, "PUT", f"/senders/{name}", {"name": "Shop", "address": "shop@example.com"})
    for category in ("marketing", name):
        await send(users, "PUT", f"/audiences/{name}", {"name": "News", "category": category})
    for kind in ("audiences", "categories", "senders"):
        await send(users, "DELETE", f"/{kind}/{name}")


@pytest.mark.parametrize("step", [change_own_data, merge_and_erase, erase_later, delete_shared_things])
async def test_other_users_keep_their_rows(users_app, users, add_user, connection, step):
    """No earlier row changes while a second set of users is stored and changed, and while the jobs run."""
    lists = [await add_audience(users, category=one) for one in ("marketing", "general")]
    await send(users, "PUT", f"/senders/{lists[0]}", {"name": "Blog", "address": "blog@example.com"})
    await users_app.state.jobs.run(*JOBS)
    earlier = await read_rows(connection)
    bob = await store_account(users, add_user, lists)
    left = await connection.fetchval("select address from left_addresses where user_id = $1", bob.id)
    expire = "update suppressions set expires_at = now() where id = $1"
    await connection.execute(expire, await suppress(users, left, "manual"))
    before = await read_rows(connection)
    others = [bob.id, bob.guest, bob.merged, *await store_guests(users, connection)]
    others.append(await add_user(email=bob.email))
    before |= await read_rows(connection)
    assert {row.partition(" ")[0] for row in before - earlier} == FILLED

    await store_guests(users, connection)
    await step(users, add_user, await store_account(users, add_user, lists), lists)
    await users_app.state.jobs.run(*JOBS)

    after = await read_rows(connection)
    assert before - after == set()
    assert await find_erased_addresses(connection, [bob.email], [padded_keys(SERVICE_SECRET)]) == set()
    # A new category is turned off for users who only want certain ones.
    assert {row for row in rows_with(after - before, *others) if step is not delete_shared_things} == set()


REPLIES = {
    "recent": "pending = false",
    "old": "pending = false, received_at = 'epoch'",
    "just deleted": "pending = false, received_at = 'epoch', deleted_at = now()",
    "deleted": "pending = false, deleted_at = now() - interval '25 hours'",
    "deletion not announced": "pending = true, deleted_at = now() - interval '25 hours'",
}


async def test_retention_of_replies(users_app, users, connection):
    """A reply is deleted once. Its empty row stays for a day, and until gateways know of the deletion."""
    ids = {name: uuid4() for name in REPLIES}
    for name, change in REPLIES.items():
        await connection.execute(
            "insert into replies (id, provider, received_at) values ($1, '', now())", ids[name]
        )
        # The trigger makes a deletion pending, so `pending` is set on its own too.
        for columns in (change, change.partition(",")[0]):
            await connection.execute(f"update replies set {columns} where id = $1", ids[name])  # noqa: S608 - our text
    before = await read_rows(connection)

    await send(users, "DELETE", f"/replies/{ids['just deleted']}")
    await users_app.state.jobs.run("old_replies")

    assert await changed_since(connection, before, ids) == {"old", "deleted"}


async def test_applied_changes_are_not_listed_again(users, add_user):
    """An announced reply is not pending any more, and the changes that were not named stay."""
    ada, phone = await add_user(), fresh_phone()
    for text in "ab":
        await receive(users, phone, text)
        gone = {"user_id": ada, "id": await add_destination(users, ada, uuid4().hex), "reason": "gone"}
        await send(users, "POST", "/destination-changes/gone", gone)
    before = (await users.get("/changes")).json()
    applied = {kind: [before[kind].pop()["id"]] for kind in ("replies", "removed_destinations")}

    await send(users, "POST", "/changes/applied", applied)

    assert (await users.get("/changes")).json() == before


@pytest.mark.parametrize(
    "owners", [[True], [True, True], [True, False]], ids=["one", "shared", "unconfirmed"]
)
async def test_replies_of_earlier_owners_stay(users, connection, owners):
    """A later user of the number takes them neither along in a merge, nor into an erasure of the number."""
    phone = fresh_phone()
    for confirmed in owners:
        await identify(users, uuid4().hex, phone=phone, confirmed=confirmed)
    await receive(users, phone, "Hello")
    query = "select * from replies where phone = $1"
    before = await connection.fetch(query, phone)
    later, name = await identify(users, uuid4().hex, phone=phone, confirmed=True), uuid4().hex

    await merge(users, await identify(users, name), later)
    await erase(users, external_id=name, addresses=[phone])

    assert await connection.fetch(query, phone) == before


async def test_merge_claims_no_reply_of_an_unconfirmed_stranger(users):
    """Another account had the number unconfirmed when the reply came."""
    phone = fresh_phone()
    await identify(users, uuid4().hex, phone=phone)
    await receive(users, phone, "Hello")
    into = await identify(users, uuid4().hex)

    await merge(users, into, await identify(users, uuid4().hex, phone=phone, confirmed=True))

    assert (await users.get(f"/users/{into}/export")).json()["replies"] == []
    assert await texts_from(users, phone) == ["Hello"]


async def test_sign_out_keeps_other_devices_and_records(users, add_user):
    """A repeated sign-out only replaces its own record, and not that of the removal."""
    ada = await add_user()
    kept, removed = [(await add_device(users, ada))["token"] for _ in range(2)]
    for token in ("unknown", removed, removed, removed):
        await users.delete(f"/users/{ada}/tokens/{token}")

    export = (await users.get(f"/users/{ada}/export")).json()
    assert [one["token"] for one in export["user"]["tokens"]] == [kept]
    assert sorted(one["token"] for one in export["removed_tokens"]) == [removed, removed, "unknown"]


async def test_older_sign_in_loses_a_race_for_a_new_device(users, add_user, connection):
    """The later sign-in commits after the older one has found no owner."""
    ada, bob, token = await add_user(), await add_user(), uuid4().hex
    older = {"provider": "fcm", "token": token, "written_at": now().isoformat()}
    async with connection.transaction():
        await connection.execute("insert into push_tokens values ($1, $1, 'fcm', $2, '')", bob, token)
        signing_in = asyncio.create_task(users.post(f"/users/{ada}/tokens", json=older))
        await until_waiting(connection, "insert into push_tokens")
    assert (await signing_in).json()["code"] == "outdated_sign_in"


async def test_emptying_deleted_lists_spares_other_lists(users_app, users, add_user, connection):
    """Each deleted list is emptied, and so is that of a broadcast if it is a week old and in no filter."""
    ada = await add_user()
    lists = [await add_audience(users) for _ in range(3)]
    for name in lists:
        await post(users, f"/audiences/{name}/members", {"add": [ada]})
    kept = await connection.fetchval("select number from audiences where id = $1", lists[0])
    earlier = (
        "insert into audience_members select $1, lpad(n::text, 32, '0')::uuid from generate_series(1, $2) n"
    )
    await connection.execute(earlier, kept, BATCH)
    recent, named, unused = broadcasts = [uuid4() for _ in range(3)]
    numbers = {one: await post(users, f"/broadcast-receivers/{one}", {"add": [ada]}) for one in broadcasts}
    await add_audience(users, filter={"field": "broadcast", "is": str(named)})
    age = "update broadcast_lists set updated_at = now() - make_interval(days => $2) where broadcast_id = $1"
    await connection.executemany(age, [(recent, 6), (named, 8), (unused, 8)])

    for name in lists[1:]:
        await send(users, "DELETE", f"/audiences/{name}")
    await post(users, f"/broadcast-receivers/{uuid4()}", {})
    await users_app.state.jobs.run("deleted_audiences")

    left = await connection.fetch("select audience from audience_members where user_id = $1", ada)
    assert {row["audience"] for row in left} == {kept, numbers[recent], numbers[named]}


async def test_removing_a_follower_keeps_their_other_topics(users, add_user):
    """Removing a mute also keeps the mutes that differ in one part."""
    ada = await add_user()
    mute = {"topic": "a", "category": "marketing", "channel": "email"}
    others = [mute | {"category": "general"}, mute | {"channel": "sms"}, mute | {"topic": "b"}]
    await post(users, f"/users/{ada}/mutes", {"add": [mute, *others]})
    for topic in "ab":
        await post(users, f"/topics/{topic}/followers", {"add": [ada]})

    await post(users, "/topics/a/followers", {"remove": [ada]})
    await post(users, f"/users/{ada}/mutes", {"remove": [mute]})

    export = (await users.get(f"/users/{ada}/export")).json()
    assert ([one["topic"] for one in export["topics"]], export["mutes"]) == (["b"], others)


async def test_bounce_ends_without_the_other_entries_of_its_address(users, connection):
    """A new bounce keeps an expired entry with another reason. A confirmation keeps a complaint."""
    address = fresh_address()
    expired = await suppress(users, address, "manual")
    await connection.execute("update suppressions set expires_at = now() where id = $1", expired)
    await report(users, address, "complaint")
    await report(users, address, "hard_bounce")
    await try_email(users, address)

    await identify(users, uuid4().hex, email=address, confirmed=True)

    left = await connection.fetch("select * from suppressions where email = $1 order by reason", address)
    assert [row["reason"] for row in left] == ["complaint", "manual"]


async def test_erasure_keeps_an_address_that_another_account_had_confirmed(users):
    """Its other former addresses stay too."""
    name = uuid4().hex
    confirmed, mistyped, unnamed, present = addresses = [fresh_address() for _ in range(4)]
    for address in addresses:
        await identify(users, name, email=address, confirmed=address in {confirmed, present})
    for address in (mistyped, fresh_address()):
        await identify(users, f"{name}-owner", email=address, confirmed=True)

    await erase(users, addresses=[confirmed, mistyped])

    assert set((await users.get(f"/users/{name}/export")).json()["former_addresses"]) == {confirmed, unnamed}


async def test_former_addresses_outlast_the_changes_of_other_users(users, add_user, connection):
    """An account that gets a number unconfirmed, or by a merge, does not take it from its last owner."""
    phone, email, ada, bob = fresh_phone(), fresh_address(), uuid4().hex, uuid4().hex
    await identify(users, ada, phone=phone, confirmed=True)
    await identify(users, bob, email=email, confirmed=True)
    left = {
        phone: await identify(users, ada, phone=fresh_phone()),
        email: await identify(users, bob, email=fresh_address()),
    }

    for number in (phone, None):
        await identify(users, bob, phone=number)
    await merge(users, bob, await add_user(email=None, phone=phone))

    query = "select address, user_id::text from left_addresses where address = any($1)"
    assert dict(await connection.fetch(query, list(left))) == left


async def test_opt_out_that_another_process_gives_up_is_spread(users_app, connection):
    """The job runs only once, so it waits for that process instead of leaving the user to it."""
    locked, free = uuid4(), uuid4()
    await connection.execute("insert into opt_outs_to_spread values ($1), ($2)", locked, free)
    async with connection.transaction():
        await connection.execute("select from opt_outs_to_spread where user_id = $1 for update", locked)
        spreading = asyncio.create_task(users_app.state.jobs.run("opt_outs"))
        await until_waiting(connection, "opt_outs_to_spread")
    await spreading
    assert await connection.fetch("table opt_outs_to_spread") == []
