"""Subscribing and unsubscribing are one call each, and count as the recipient's choice."""

import asyncio
import json
from uuid import uuid4

import pytest

from users.conftest import fresh_phone, keep_addresses
from users.obstacles import choose, identify, obstacles_of, suppress
from users.test_opt_outs import new_address

OFF = "category_switched_off"


@pytest.fixture(scope="module", autouse=True)
async def _lists(users):
    for path, body in {
        "/categories/tips": {"name": "Tips"},
        "/audiences/weekly": {"name": "Weekly", "category": "marketing"},
        "/audiences/tips": {"name": "Tips", "category": "tips"},
        "/audiences/plain": {"name": "Plain"},
    }.items():
        (await users.put(path, json=body)).raise_for_status()


async def change(users, action, to, audience="weekly", **fields):
    response = await users.post(f"/audiences/{audience}/{action}", json={"to": to, **fields})
    assert response.status_code == 200, response.text
    return response.json()


async def lists_of(users, user_id):
    return (await users.get(f"/users/{user_id}/export")).json()["audiences"]


async def test_lists_of_a_user(users, add_user):
    """A user's lists come first, then those that they left. A list that a caller took them off is missing."""
    ada = await add_user(email=new_address())

    async def lists():
        found = (await users.get(f"/users/{ada}/lists")).json()["lists"]
        return [(one["name"], one["member"], one["left_at"]) for one in found]

    assert await lists() == []
    for audience in ("weekly", "tips"):
        await change(users, "subscribe", ada, audience)
    await change(users, "unsubscribe", ada, "tips")
    (opt_out,) = (await users.get(f"/users/{ada}")).json()["opt_outs"]
    assert await lists() == [("Weekly", True, None), ("Tips", False, opt_out["since"])]
    await users.post("/audiences/tips/members", json={"add": [ada]})
    await users.post("/audiences/weekly/members", json={"remove": [ada]})
    assert await lists() == [("Tips", True, None)]


async def test_guest_subscribes_again(users):
    """Each call can be repeated, and leaves a list with another category alone."""
    address = new_address()
    guest = (await change(users, "subscribe", address, "tips"))["user_id"]
    same = {
        "user_id": guest,
        "audience": "weekly",
        "category": "marketing",
        "channel": "email",
        "obstacle": None,
    }
    for subscribes in (True, True, False, False, True):
        result = await change(users, "subscribe" if subscribes else "unsubscribe", address.upper())
        assert result == same | {"subscribed": subscribes}
        assert await obstacles_of(users, guest) == ({} if subscribes else {"marketing": OFF})
        assert await lists_of(users, guest) == (["tips", "weekly"] if subscribes else ["tips"])


@pytest.mark.parametrize("stop", ["channel", "sender", "suppression", "caller"])
async def test_other_categories_stay_off(users, add_user, stop):
    """They also do for another user of the address. A caller's switch does not become an opt-out."""
    address = new_address()
    ada = await add_user(email=address)
    twin = await add_user(email=address)
    if stop == "suppression":
        await suppress(users, address, "unsubscribe")
    elif stop == "sender":
        await choose(users, twin, categories={"sender:default": {"email": False}})
    elif stop == "channel":
        await choose(users, twin, email=False)
    else:
        await choose(users, ada, by="caller", email=False)

    results = await asyncio.gather(*(change(users, "subscribe", ada, one) for one in ("weekly", "tips")))

    assert [one["obstacle"] for one in results] == [None, None]
    assert await obstacles_of(users, ada) == {"general": OFF}
    assert await obstacles_of(users, twin) == ({} if stop == "caller" else {"general": OFF})


async def test_other_categories_stay_off_at_a_former_address(users, add_user):
    """Subscribing to one category leaves the others off at the user's former address."""
    old = new_address()
    ada = await add_user(email=old)
    await choose(users, ada, email=False)
    await users.patch(f"/users/{ada}", json={"email": new_address()})
    await change(users, "subscribe", ada)
    assert await obstacles_of(users, await add_user(email=old)) == {"general": OFF, "tips": OFF}


@pytest.fixture
async def add_later_category(users):
    name = f"later-{uuid4().hex}"

    async def add_category():
        (await users.put(f"/categories/{name}", json={"name": "Later"})).raise_for_status()
        return name

    yield add_category
    await users.delete(f"/categories/{name}")


@pytest.mark.parametrize("then", ["stays", "moves and is stored again", "is merged"])
@pytest.mark.parametrize("off", [{"email": False}, {"categories": {"sender:default": {"email": False}}}])
async def test_later_category_stays_off(users, add_user, add_later_category, off, then):
    """This also holds for a caller who turns it on, but not for an opt-out from a single category."""
    ada = await add_user(email=new_address())
    bob = await add_user(email=new_address())
    await choose(users, bob, categories={one: {"email": False} for one in ("general", "tips")})
    await choose(users, ada, **off)
    await change(users, "subscribe", ada)
    if then == "is merged":
        (await users.post(f"/users/{bob}/merge", json={"from": ada})).raise_for_status()
    elif then != "stays":
        address = new_address()
        (await users.patch(f"/users/{ada}", json={"email": address})).raise_for_status()
        (await users.delete(f"/users/{ada}")).raise_for_status()
        ada = await add_user(email=address)
    (await users.get(f"/users/{ada}/contact")).raise_for_status()

    later = await add_later_category()

    contact = (await users.get(f"/users/{ada}/contact")).json()
    assert contact["preferences"]["categories"][later]["email"] is False
    await choose(users, ada, by="caller", categories={later: {"email": True}})
    assert set(await obstacles_of(users, ada)) == {"general", "tips", later}
    assert (later in await obstacles_of(users, bob)) == (then == "is merged")


async def test_category_that_is_stored_again_keeps_its_subscribers(users, add_user, add_later_category):
    """Replacing a category, or deleting and adding it, does not turn it off for a subscriber."""
    ada = await add_user(email=new_address())
    await choose(users, ada, email=False)
    await change(users, "subscribe", ada)
    later = await add_later_category()
    await change(users, "subscribe", ada, category=later)
    await add_later_category()
    (await users.delete(f"/categories/{later}")).raise_for_status()
    await add_later_category()
    assert later not in await obstacles_of(users, ada)


async def test_complaint_remains_an_obstacle(users):
    """Subscribing does not lift a complaint, and reports it as an obstacle and a warning."""
    address = new_address()
    await suppress(users, address, "complaint")
    response = await users.post("/audiences/weekly/subscribe", json={"to": address})
    assert response.json()["obstacle"]["reason"] == "complaint"
    assert [one["field"] for one in json.loads(response.headers["Tidings-Warning"])] == ["$.to"]


async def test_phone_number_subscribes_to_text_messages(users):
    """The default channel for a phone number is SMS."""
    phone = fresh_phone()
    assert (await change(users, "subscribe", phone))["channel"] == "sms"
    assert (await change(users, "subscribe", phone, channel="email"))["obstacle"]["reason"] == "no_address"


async def test_unknown_address_only_leaves_its_opt_out(users, add_user):
    """Unsubscribing an unknown address stores an opt-out and an audit entry, but no user."""
    address = new_address()
    assert (await change(users, "unsubscribe", address))["user_id"] is None
    log = await users.get("/audit-log", params={"action": "address.unsubscribed"})
    assert {one["subject"] for one in log.json()["entries"]} == {"weekly"}
    assert (await users.get("/users", params={"email": address})).json()["users"] == []
    assert await obstacles_of(users, await add_user(email=address)) == {"marketing": OFF}


async def test_former_address_unsubscribes_the_account_and_subscribes_a_guest(users):
    """A former address can unsubscribe its account, but cannot subscribe it again."""
    name = uuid4().hex
    old = new_address()
    ada = await identify(users, name, email=old, confirmed=True)
    await change(users, "subscribe", name)
    await identify(users, name, email=new_address(), confirmed=True)
    assert (await change(users, "unsubscribe", old))["user_id"] == ada

    guest = (await change(users, "subscribe", old))["user_id"]

    assert [await lists_of(users, one) for one in (ada, guest)] == [[], ["weekly"]]
    assert [await obstacles_of(users, one) for one in (ada, guest)] == [{"marketing": OFF}, {}]


@pytest.mark.parametrize("account", ["new", "without addresses", "with a phone", "merged"])
async def test_first_address_ends_no_opt_out(users, account):
    """An account's first address is unconfirmed, so the guest who has left the list there stays off."""
    name = uuid4().hex
    address = new_address()
    guest = (await change(users, "subscribe", address))["user_id"]
    await change(users, "unsubscribe", address)
    if account != "new":
        await identify(users, name, phone=fresh_phone() if account == "with a phone" else None)
    if account == "merged":
        remaining = await identify(users, uuid4().hex)
        (await users.post(f"/users/{remaining}/merge", json={"from": name})).raise_for_status()
    subscription = await change(users, "subscribe", {"external_id": name, "email": address})
    assert subscription["obstacle"]
    assert await obstacles_of(users, guest) == {"marketing": OFF}


async def test_account_subscribes_again_at_its_kept_address(users, connection):
    """An address that was stored before the upgrade, without `confirmed`, still means its account."""
    account = {"external_id": uuid4().hex, "email": new_address()}
    (await users.post("/users", json=account)).raise_for_status()
    await keep_addresses(connection, account["external_id"])
    await change(users, "unsubscribe", account["email"])
    assert (await change(users, "subscribe", account))["obstacle"] is None


async def test_unconfirmed_account_subscribes_only_itself(users):
    """An account can stop the guest at its unconfirmed address, but cannot end a suppression there."""
    name = uuid4().hex
    address = new_address()
    guest = (await change(users, "subscribe", address))["user_id"]
    await identify(users, name, email=address)
    await change(users, "unsubscribe", {"external_id": name, "email": address})
    assert await obstacles_of(users, guest) == {"marketing": OFF}
    await suppress(users, address, "unsubscribe")
    assert (await change(users, "subscribe", name))["obstacle"]["reason"] == "unsubscribe"


@pytest.mark.parametrize("action", ["subscribe", "unsubscribe"])
@pytest.mark.parametrize(
    ("audience", "fields", "code"),
    [
        ("missing", {}, "unknown_audience"),
        ("everyone", {}, "audience_has_filter"),
        ("plain", {}, "invalid_request"),
        ("weekly", {"category": "missing"}, "invalid_request"),
        ("weekly", {"to": "ada@"}, "invalid_request"),
        ("weekly", {"to": {}}, "invalid_request"),
        ("weekly", {"to": "missing"}, "unknown_user"),
        ("weekly", {"to": {"external_id": "missing"}}, "unknown_user"),
    ],
)
async def test_rejected_change_stores_no_user(users, action, audience, fields, code):
    """A rejected request to subscribe or unsubscribe creates no user."""
    address = new_address()
    response = await users.post(f"/audiences/{audience}/{action}", json={"to": address, **fields})
    assert response.json()["code"] == code
    assert (await users.get("/users", params={"email": address})).json()["users"] == []


def warning_codes(response):
    return [
        one["code"] for one in json.loads(response.raise_for_status().headers.get("Tidings-Warning", "[]"))
    ]


@pytest.mark.parametrize(
    ("then", "lists"),
    [("repeat", ["weekly"]), ("merge", ["weekly"]), ("remove", []), ("subscribe", ["plain"])],
)
async def test_ending_the_opt_out_restores_the_membership(users, add_user, then, lists):
    """A removal by the caller, or a subscription to another list, keeps the user off the list."""
    ada = (await change(users, "subscribe", new_address()))["user_id"]
    await change(users, "unsubscribe", ada)
    if then == "repeat":
        await change(users, "unsubscribe", ada)
    elif then == "merge":
        (await users.post(f"/users/{await add_user()}/merge", json={"from": ada})).raise_for_status()
    elif then == "remove":
        await users.post("/audiences/weekly/members", json={"remove": [ada]})
    else:
        await change(users, "subscribe", ada, "plain", category="marketing")
    for wanted in (False, True):
        await choose(users, ada, categories={"marketing": {"email": wanted}})
    assert await lists_of(users, ada) == lists


@pytest.mark.parametrize("wanted", [True, False])
async def test_stopping_a_list_warns(users, wanted):
    """A merge and a confirmation warn if the account's opt-out stops the guest's list."""
    account = {"external_id": uuid4().hex, "email": new_address()}
    ada = await identify(users, **account)
    await choose(users, ada, categories={"marketing": {"email": wanted}})
    guest = (await change(users, "subscribe", account["email"]))["user_id"]
    preview = await users.post(f"/users/{ada}/merge/dry-run", json={"from": guest})
    confirmed = await users.post("/users/identify", json=account | {"confirmed": True})
    assert preview.json()["stopped_audiences"] == ([] if wanted else ["weekly"])
    assert warning_codes(preview) == warning_codes(confirmed) == ([] if wanted else ["list_stopped"])


async def test_shared_category_warns(users):
    """Storing the second list warns, and so does leaving one list while on the other."""
    stored = await users.put("/audiences/offers", json={"name": "Offers", "category": "marketing"})
    assert warning_codes(stored) == ["shared_category"]
    address = new_address()
    for audience, codes in (("offers", []), ("weekly", ["shared_category"])):
        await change(users, "subscribe", address, audience)
        assert warning_codes(await users.post("/audiences/offers/unsubscribe", json={"to": address})) == codes


async def test_subscribe_explains_addresses(users):
    """An unconfirmed address with an opt-out gets a remedy."""
    account = {"external_id": uuid4().hex, "email": new_address()}
    await change(users, "unsubscribe", account["email"])
    ada = await identify(users, **account)
    assert "Confirm the address" in (await change(users, "subscribe", ada))["obstacle"]["message"]


@pytest.mark.parametrize(("kind", "fresh"), [("email", new_address), ("phone", fresh_phone)])
async def test_subscription_at_another_address_is_refused(users, kind, fresh):
    """The list would go to the confirmed address, so nothing is stored. `confirmed` stores the new one."""
    name = uuid4().hex
    ada = await identify(users, name, **{kind: fresh()}, confirmed=True)
    to = {"external_id": name, kind: fresh()}
    before = (await users.get(f"/users/{ada}")).json()
    refused = await users.post("/audiences/weekly/subscribe", json={"to": to | {"name": "Eve"}})
    assert (refused.status_code, refused.json()["code"]) == (422, "address_not_stored")
    assert (await users.get(f"/users/{ada}")).json() == before
    assert refused.json()["errors"][0]["field"] == f"$.to.{kind}"
    assert await lists_of(users, ada) == []
    await change(users, "subscribe", to | {"confirmed": True})
    assert await lists_of(users, ada) == ["weekly"]
    assert (await users.get(f"/users/{ada}")).json()[kind] == to[kind]


async def test_obstacles_only_on_request(users, add_user):
    """Without `include_obstacles`, the choices have no such field."""
    ada = await add_user()
    assert await obstacles_of(users, ada, "push")
    assert "obstacles" not in (await users.get(f"/users/{ada}/choices")).json()


async def test_address_unsubscribes_unconfirmed_members(users):
    """The member stays off at a new address. An account that is not on the list gets no opt-out."""
    address = new_address()
    names = [uuid4().hex, uuid4().hex]
    ada, bob = [await identify(users, name, email=address) for name in names]
    await change(users, "subscribe", ada)
    await change(users, "unsubscribe", address.upper())
    for name in names:
        await identify(users, name, email=new_address())
    assert await lists_of(users, ada) == []
    assert [await obstacles_of(users, one) for one in (ada, bob)] == [{"marketing": OFF}, {}]


async def test_id_unsubscribes_on_the_subscribed_channel(users):
    """A subscriber by SMS keeps their email, even if the request is repeated."""
    name = uuid4().hex
    phone = fresh_phone()
    await change(users, "subscribe", phone)
    ada = await identify(users, name, email=new_address(), phone=phone, confirmed=True)
    for to in (name, {"external_id": name}):
        assert (await change(users, "unsubscribe", to))["channel"] == "sms"
    assert await obstacles_of(users, ada) == {}
    assert (await users.get(f"/users/{ada}/preferences")).json()["categories"]["marketing"]["sms"] is False
    assert await lists_of(users, ada) == []


@pytest.mark.parametrize("channels", [["push"], ["inbox"], ["push", "sms"]])
async def test_id_unsubscribes_from_email_that_is_on_by_default(users, add_user, channels):
    """A member who has only turned on other channels is opted out of email too."""
    ada = await add_user(email=new_address())
    await users.post("/audiences/weekly/members", json={"add": [ada]})
    await choose(users, ada, categories={"marketing": dict.fromkeys(channels, True)})
    assert (await change(users, "unsubscribe", ada))["channel"] == "email"
    assert await obstacles_of(users, ada) == {"marketing": OFF}
    assert await lists_of(users, ada) == []


@pytest.mark.parametrize("channels", [["email"], ["email", "sms"], ["sms", "email"]])
async def test_member_leaves_with_the_last_channel(users, add_user, channels):
    """Neither a default, the inbox nor a channel without an address keeps the member."""
    ada = await add_user(email=new_address(), phone=fresh_phone())
    await choose(users, ada, categories={"marketing": {"inbox": True, "push": True}})
    for channel in channels:
        await change(users, "subscribe", ada, channel=channel)
    for channel in channels:
        assert await lists_of(users, ada) == ["weekly"]
        await change(users, "unsubscribe", ada, channel=channel)
    assert await lists_of(users, ada) == []


async def test_subscribing_by_id_warns_of_a_channel_that_stays_off(users, add_user):
    """Without `channel`, an id means email, also for a former subscriber by SMS."""
    ada = await add_user(email=new_address(), phone=fresh_phone())
    await change(users, "subscribe", ada, channel="sms")
    await change(users, "unsubscribe", ada)
    for _ in range(2):
        response = await users.post("/audiences/weekly/subscribe", json={"to": ada})
        assert response.json()["channel"] == "email"
        assert "channel_still_off" in response.headers["Tidings-Warning"]
    assert (await change(users, "subscribe", ada, channel="sms"))["obstacle"] is None


async def test_national_number_gets_a_hint(users):
    """An unknown id that looks like a phone number is answered with advice."""
    response = await users.post("/audiences/weekly/subscribe", json={"to": "0170 123456"})
    assert "country code" in response.json()["detail"]
