"""Replies to text messages: storage, export, erasure and retention."""

import json
from datetime import timedelta
from uuid import uuid4

import msgspec
import pytest

from support.polling import eventually
from tidings.kit.ids import now
from tidings.users.app import open_app
from users.conftest import fresh_phone, keep_addresses


async def receive(users, phone, text, *, days_ago=0, event_id=None):
    at = (now() - timedelta(days=days_ago)).isoformat()
    reply = {"event_id": event_id or uuid4().hex, "at": at, "provider": "main", "phone": phone, "text": text}
    (await users.post("/reply-changes/received", json=reply)).raise_for_status()


async def texts_from(users, phone):
    found = (await users.get("/replies", params={"phone": phone})).raise_for_status().json()
    return [one["text"] for one in found["replies"]]


async def test_replies_are_exported_and_erased_with_their_user(users, add_user):
    """Replies from before the user was stored and from an earlier phone are included, each once."""
    first, second = fresh_phone(), fresh_phone()
    await receive(users, second, "Who is this?")
    user_id = await add_user(phone=first)
    for _ in range(2):
        await receive(users, first, "Cancel my order", event_id=first)
    (await users.patch(f"/users/{user_id}", json={"phone": second})).raise_for_status()
    export = (await users.get(f"/users/{user_id}/export")).json()
    assert [one["text"] for one in export["replies"]] == ["Who is this?", "Cancel my order"]
    (await users.delete(f"/users/{user_id}")).raise_for_status()
    assert [await texts_from(users, one) for one in (first, second)] == [[], []]


async def test_old_replies_are_deleted(users, users_settings):
    """With a retention of 30 days, earlier replies are deleted."""
    phone = fresh_phone()
    await receive(users, phone, "older", days_ago=31)
    await receive(users, phone, "newer", days_ago=29)

    async def is_deleted():
        return await texts_from(users, phone) == ["newer"]

    async with open_app(msgspec.structs.replace(users_settings, retention_days=30)):
        await eventually(is_deleted)


async def test_late_announcement_does_not_hide_a_deletion(users):
    """If a slow gateway announces a reply after its deletion, gateways are told of the deletion again."""
    phone = fresh_phone()
    await receive(users, phone, "Hello")
    [reply] = (await users.get("/replies", params={"phone": phone})).json()["replies"]
    (await users.delete(f"/replies/{reply['id']}")).raise_for_status()
    for applied, pending in (("deleted_replies", False), ("replies", True)):
        (await users.post("/changes/applied", json={applied: [reply["id"]]})).raise_for_status()
        assert (reply["id"] in (await users.get("/changes")).json()["deleted_replies"]) is pending


@pytest.mark.parametrize("is_merged", [False, True])
@pytest.mark.parametrize("confirmed", [False, True])
async def test_unconfirmed_phone_gives_an_account_no_replies(users, add_user, confirmed, is_merged):
    """They may be a stranger's, so they are neither exported nor erased with the account."""
    phone = fresh_phone()
    name = uuid4().hex
    await receive(users, phone, "before")
    user_id = await add_user(external_id=name, phone=phone, confirmed=confirmed)
    await receive(users, phone, "after")
    if is_merged:
        name = uuid4().hex
        await add_user(external_id=name, phone=fresh_phone(), confirmed=True)
        (await users.post(f"/users/{name}/merge", json={"from": user_id})).raise_for_status()
    export = (await users.get(f"/users/{name}/export")).json()
    assert [one["text"] for one in export["replies"]] == (["before", "after"] if confirmed else [])
    (await users.post("/users/erase", json={"external_id": name, "addresses": []})).raise_for_status()
    assert await texts_from(users, phone) == ([] if confirmed else ["after", "before"])
    (await users.post("/users/erase", json={"addresses": [phone]})).raise_for_status()
    assert await texts_from(users, phone) == []


async def add_account(add_user, phone, **more):
    return await add_user(external_id=uuid4().hex, phone=phone, **more)


async def exported(users, user_id):
    export = (await users.get(f"/users/{user_id}/export")).raise_for_status().json()
    return [one["text"] for one in export["replies"]]


async def erase(users, user_id):
    name = (await users.get(f"/users/{user_id}")).json()["external_id"]
    (await users.post("/users/erase", json={"external_id": name, "addresses": []})).raise_for_status()


async def move(users, user_id):
    (await users.patch(f"/users/{user_id}", json={"phone": fresh_phone()})).raise_for_status()


@pytest.mark.parametrize("has_moved", [False, True])
async def test_reply_stays_with_its_user(users, add_user, has_moved):
    """An account that gets or shares the number later neither exports nor erases it."""
    phone = fresh_phone()
    first = await add_account(add_user, phone, confirmed=True)
    await receive(users, phone, "mine")
    if has_moved:
        await move(users, first)
    second = await add_account(add_user, phone, confirmed=True)
    assert await exported(users, second) == []
    await erase(users, second)
    assert await exported(users, first) == ["mine"]


@pytest.mark.parametrize("erased", [0, 1])
async def test_reply_from_a_shared_number_names_no_user(users, add_user, erased):
    """No export has it. It is erased with each sharer, even after a move and a merge, but with no other."""
    phone = fresh_phone()
    await receive(users, phone, "before")
    sharers = [await add_account(add_user, phone, confirmed=True) for _ in range(2)]
    await receive(users, phone, "shared")
    found = (await users.get("/replies", params={"phone": phone})).json()["replies"]
    assert [one["user_id"] for one in found] == [None, None]
    assert [await exported(users, one) for one in sharers] == [[], []]
    await erase(users, await add_account(add_user, phone, confirmed=True))
    await move(users, sharers[1 - erased])
    into = await add_account(add_user, fresh_phone(), confirmed=True)
    (await users.post(f"/users/{into}/merge", json={"from": sharers[erased]})).raise_for_status()
    assert [await exported(users, one) for one in (into, sharers[1 - erased])] == [[], []]
    assert await texts_from(users, phone) == ["shared"]
    await erase(users, into)
    assert await texts_from(users, phone) == []


async def test_merged_sharers_get_their_reply(users, add_user):
    """After the merge, it cannot be another user's."""
    phone = fresh_phone()
    into, other = [await add_account(add_user, phone, confirmed=True) for _ in range(2)]
    await receive(users, phone, "shared")
    (await users.post(f"/users/{into}/merge", json={"from": other})).raise_for_status()
    assert await exported(users, into) == ["shared"]


async def test_account_with_a_kept_number_gets_no_replies_of_the_guest(users, add_user, connection):
    """The two are users who share a number, until the account confirms it."""
    phone, name = fresh_phone(), uuid4().hex
    guest = await add_user(phone=phone, email=None)
    await receive(users, phone, "guest")
    await add_user(external_id=name, phone=phone)
    await keep_addresses(connection, name)
    await receive(users, phone, "shared")
    assert [await exported(users, one) for one in (guest, name)] == [["guest"], []]
    (await users.patch(f"/users/{name}", json={"phone": phone, "confirmed": True})).raise_for_status()
    assert await exported(users, name) == ["guest", "shared"]


@pytest.mark.parametrize("erased", ["confirmed", "unconfirmed", "unconfirmed earlier"])
async def test_unconfirmed_account_shares_the_number(users, add_user, erased):
    """No export has the reply. Erasing the unconfirmed account deletes it only if the number is named."""
    phone, name = fresh_phone(), uuid4().hex
    holder = await add_account(add_user, phone, confirmed=True)
    other = await add_user(external_id=name, phone=phone, confirmed=False)
    await receive(users, phone, "shared")
    [reply] = (await users.get("/replies", params={"phone": phone})).json()["replies"]
    assert reply["user_id"] is None
    assert [await exported(users, one) for one in (holder, other)] == [[], []]
    if erased == "unconfirmed earlier":
        await erase(users, other)
        assert await texts_from(users, phone) == ["shared"]
        assert await exported(users, holder) == []
    if erased == "confirmed":
        await erase(users, holder)
    else:
        (
            await users.post("/users/erase", json={"external_id": name, "addresses": [phone]})
        ).raise_for_status()
    assert await texts_from(users, phone) == []


async def test_later_account_does_not_get_the_reply_of_an_unconfirmed_one(users, add_user):
    """The reply stays out of its export, even after the unconfirmed account has left the number."""
    phone = fresh_phone()
    first = await add_account(add_user, phone, confirmed=False)
    await receive(users, phone, "first")
    await move(users, first)
    assert await exported(users, await add_account(add_user, phone, confirmed=True)) == []


def warnings_of(response):
    warnings = json.loads(response.raise_for_status().headers.get("Tidings-Warning", "[]"))
    return {one["code"]: one["message"] for one in warnings}


@pytest.mark.parametrize("has_guest", [False, True])
async def test_export_warns_of_replies_from_an_unconfirmed_number(users, add_user, has_guest):
    """After the confirmation that it advises, the export has the reply and no warning."""
    phone, name = fresh_phone(), uuid4().hex
    await add_user(external_id=name, phone=phone, confirmed=False)
    path = f"/users/{name}/export"
    assert warnings_of(await users.get(path)) == {}
    if has_guest:
        await add_user(phone=phone, email=None)
    await receive(users, phone, "mine")
    assert "confirm it" in warnings_of(await users.get(path))["guest_not_covered"]
    confirmation = {"external_id": name, "phone": phone, "confirmed": True}
    (await users.post("/users/identify", json=confirmation)).raise_for_status()
    assert warnings_of(await users.get(path)) == {}
    assert await exported(users, name) == ["mine"]


@pytest.mark.parametrize("is_other_confirmed", [False, True])
async def test_export_warns_of_replies_from_a_shared_number(users, add_user, is_other_confirmed):
    """The export says that it leaves them out, also after the user has got another number."""
    phone = fresh_phone()
    owner = await add_account(add_user, phone, confirmed=True)
    await add_account(add_user, phone, confirmed=is_other_confirmed)
    path = f"/users/{owner}/export"
    assert warnings_of(await users.get(path)) == {}
    await receive(users, phone, "one of us")
    await move(users, owner)
    assert await exported(users, owner) == []
    assert "several users shared" in warnings_of(await users.get(path))["guest_not_covered"]


async def test_shared_number_that_is_confirmed_later(users, add_user):
    """After a merge into an account that has confirmed the number, the reply is warned of, and erased."""
    phone = fresh_phone()
    await add_account(add_user, phone, confirmed=True)
    earlier = await add_account(add_user, phone, confirmed=False)
    await receive(users, phone, "one of us")
    later = await add_account(add_user, phone, confirmed=True)
    (await users.post(f"/users/{later}/merge", json={"from": str(earlier)})).raise_for_status()
    warnings = warnings_of(await users.get(f"/users/{later}/export"))
    assert "several users shared" in warnings["guest_not_covered"]
    (await users.delete(f"/users/{later}")).raise_for_status()
    assert (await users.get("/replies", params={"phone": phone})).json()["replies"] == []


async def test_erasure_is_refused_for_replies_from_an_unconfirmed_number(users, add_user):
    """Both calls that erase need a decision. A call that names the number deletes the replies."""
    name, phone = uuid4().hex, fresh_phone()
    await add_user(external_id=name, phone=phone)
    await receive(users, phone, "mine")
    for response in (
        await users.post("/users/erase", json={"external_id": name}),
        await users.delete(f"/users/{name}"),
    ):
        assert (response.status_code, response.json()["code"]) == (409, "guest_at_address")
    (await users.post("/users/erase", json={"external_id": name, "addresses": [phone]})).raise_for_status()
    assert await texts_from(users, phone) == []
