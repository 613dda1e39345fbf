"""Links of an erased or unknown user can opt their address out, and never in: it may be someone else's."""

import asyncio
from uuid import UUID, uuid4

import msgspec
import pytest

from support.locks import until_waiting
from support.servers import SERVICE_SECRET
from tidings.client.internal.links import mute_path, preferences_path, unsubscribe_path
from tidings.contracts.codes import Channel
from tidings.users.settings import UsersSettings
from users.conftest import fresh_phone
from users.pages import page_of
from users.test_opt_outs import ONE_CLICK, choose, new_address, wanted


@pytest.fixture(scope="module")
def users_settings(users_settings: UsersSettings):
    """An installation with text messages."""
    return msgspec.structs.replace(users_settings, sms_url="http://127.0.0.1:1")


@pytest.fixture
def address():
    return new_address()


@pytest.fixture(params=["erased", "lost in a restore"])
async def erased(request, users, add_user, address):
    """The id of a former user who had `address`."""
    if request.param != "erased":
        return uuid4()
    user_id = await add_user(email=address, name="Ada")
    (await users.delete(f"/users/{user_id}")).raise_for_status()
    return UUID(user_id)


@pytest.mark.parametrize("is_on", [True, False])
@pytest.mark.parametrize("form", [ONE_CLICK, {}])
async def test_unsubscribing_counts_for_the_address(users, add_user, *, address, erased, is_on, form):
    """It reaches users who have the address now or later, is audited once, and restores nothing."""
    category = f"offers-{uuid4().hex}"
    (await users.put(f"/categories/{category}", json={"name": "Offers", "email": is_on})).raise_for_status()

    async def read_former_user():
        return (await users.get(f"/users/{erased}")).json() | {"correlation_id": None}

    other, before = await add_user(email=address), await read_former_user()
    stranger = await add_user(email=new_address())
    await users.get(f"/users/{other}/contact")  # the cache must forget it
    path = unsubscribe_path(SERVICE_SECRET, erased, category, address=address, topic="workspace:4/issue:17")
    assert page_of(await users.get(path)).buttons == 1  # none for the workspace alone

    for sent in (form, form, {"resume": "1"}):
        page = page_of(await users.post(path, data=sent))
        assert ("You have unsubscribed" in page.words, page.buttons) == (True, 0)

    for user_id in (other, await add_user(email=address)):
        contact = (await users.get(f"/users/{user_id}/contact")).json()
        assert contact["preferences"]["categories"][category]["email"] is False
    assert await read_former_user() == before
    assert (await users.get(f"/users/{stranger}")).json()["opt_outs"] == []
    query = {"subject": str(erased), "action": "preferences.changed"}
    (entry,) = (await users.get("/audit-log", params=query)).json()["entries"]
    assert (entry["actor"], entry["detail"]["refused"]) == ("recipient", [f"{category}/email"])


async def test_preference_centre_only_turns_off(users, add_user, address, erased):
    """The opt-out of the address's new user stays, and its switch is disabled."""
    other = await add_user(email=address)
    await choose(users, other, "push", wants=False)
    path = preferences_path(SERVICE_SECRET, erased, address=address)
    opened = await users.get(path)
    assert opened.text.count('push" disabled') == 1

    form = page_of(opened).form(marketing_email=False, marketing_push=True)
    saved = page_of(await users.post(path, data=form))

    assert [saved.switches["on", f"marketing/{one}"] for one in ("email", "push")] == [False, False]
    for user_id in (other, await add_user(email=address)):
        assert [await wanted(users, user_id, one) for one in ("email", "push")] == [False, False]
    assert [one["category"] for one in (await users.get(f"/users/{other}")).json()["opt_outs"]] == [
        "marketing"
    ] * 2


async def test_preference_centre_of_a_phone_number(users, add_user):
    """It has no switches for channels whose opt-outs do not stay with a number."""
    phone = fresh_phone()
    user_id = await add_user(phone=phone)
    await users.delete(f"/users/{user_id}")
    path = preferences_path(SERVICE_SECRET, UUID(user_id), channel=Channel.SMS, address=phone)
    page = page_of(await users.get(path))
    assert [value for name, value in page.switches if name == "channel"] == ["sms"]
    await users.post(path, data=page.form(channel_sms=False))
    assert not await wanted(users, await add_user(phone=phone), "sms")


async def test_muting_leads_to_the_preference_centre(users, add_user, address, erased):
    """A mute needs a user, and must not turn into an opt-out from everything."""
    other = await add_user(email=address)
    path = mute_path(SERVICE_SECRET, erased, "workspace:4/", address=address)
    for answer, status in ((await users.get(path), 200), (await users.post(path), 410)):
        page = page_of(answer)
        assert (answer.status_code, page.buttons) == (status, 0)
        assert page_of(await users.get(page.links[0].removeprefix(".."))).switches
    assert await wanted(users, other)


@pytest.mark.parametrize("way", ["link", "list"])
async def test_opt_out_during_the_erasure_counts_for_the_address(users, add_user, connection, address, way):
    """The request has found the user, who is erased before the choice is stored."""
    user_id = UUID(await add_user(email=address))
    await users.put("/audiences/offers", json={"name": "Offers", "category": "marketing"})
    if way == "link":
        path = unsubscribe_path(SERVICE_SECRET, user_id, "marketing", address=address)
        request = users.post(path, data=ONE_CLICK)
    else:
        request = users.post("/audiences/offers/unsubscribe", json={"to": address})
    async with connection.transaction():
        await connection.execute("update users set email = null, erased_at = now() where id = $1", user_id)
        leaving = asyncio.create_task(request)
        await until_waiting(connection, "with locked as")
    assert (await leaving).status_code == 200
    assert not await wanted(users, await add_user(email=address))
