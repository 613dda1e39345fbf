"""A list gets its own category in one call, and users who have left it stay unsubscribed."""

import asyncio
import signal
from uuid import UUID, uuid4

import httpx
import msgspec
import pytest

from support.connections import http_client
from support.locks import until_waiting
from support.ports import free_port
from support.servers import SERVICE_SECRET
from support.serving import service_process
from support.timeouts import TIMEOUT
from tidings.client.internal.links import unsubscribe_path
from tidings.kit.ids import first_id_at, new_id, now
from tidings.kit.security.auth import ServiceTokens
from tidings.users.opt_outs.rules import padded_keys
from users.obstacles import choose, identify, obstacles_of
from users.test_opt_outs import new_address
from users.test_subscriptions import change, lists_of, warning_codes

pytestmark = pytest.mark.expensive

OFF = "category_switched_off"
NO_MARKETING = {"marketing": {"email": False}}
ADD_MEMBERS = """
    with added as (
        insert into users (id, email, created_at, updated_at, preferences)
        select gen_random_uuid(), $1 || '-' || place || '@example.com', now(), now(),
            case when place % 10 in (0, 1) then '{"categories": {"marketing": {"email": false}}}'
                else '{"categories": {"marketing": {"email": true}}}' end::jsonb
        from generate_series(1, $2::int) as place
        returning id, email, right(split_part(email, '@', 1), 1) as digit
    ), members as (
        insert into audience_members select number, added.id from audiences, added where audiences.id = $1
    )
    insert into opt_outs (subject, channel, category, said_at, said_by)
    select uuid_send(id), 'email', 'marketing', now() - interval '1 day', null from added where digit = '0'
    union all
    select address_digest(email, $3), 'email', 'marketing', now() - interval '1 day', id from added
    where digit in ('0', '2')
"""
"""A tenth of the members have left by a link, a tenth through the caller, and a tenth at their address."""


@pytest.fixture
async def news(users):
    """The id of a list in `marketing`."""
    name = f"news-{uuid4().hex}"
    (await put(users, name, "marketing")).raise_for_status()
    yield name
    await users.delete(f"/audiences/{name}")
    await users.delete(f"/categories/{name}")


async def put(users, audience, category, headers=None):
    body = {"name": "News", "category": category}
    return await users.put(f"/audiences/{audience}", json=body, headers=headers)


async def add_members(users, audience, *user_ids):
    (await users.post(f"/audiences/{audience}/members", json={"add": user_ids})).raise_for_status()


async def find_stopped(users, category, *user_ids, channel="email"):
    return [one for one in user_ids if (await obstacles_of(users, one, channel)).get(category) == OFF]


def headers_of(**limits):
    tokens = ServiceTokens("gateway", SERVICE_SECRET)
    return {"Authorization": f"Bearer {tokens.sign('users', ['users:write'], on_behalf_of='key', **limits)}"}


async def test_missing_category_with_the_id_of_the_list_is_created(users):
    """It gets the list's name, and a repeated request does not change it. Any other id is rejected."""
    assert (await put(users, "own", "onw")).json()["code"] == "unknown_category"
    assert (await users.get("/audiences/own")).status_code == 404
    created = await put(users, "own", "own")
    assert (created.status_code, created.json()["category"], warning_codes(created)) == (201, "own", [])
    category = (await users.get("/categories/own")).json()
    assert (category["name"], category["required"], category["email"]) == ("News", False, True)
    await users.put("/categories/own", json={"name": "Renamed"})
    assert (await put(users, "own", "own")).status_code == 200
    assert (await users.get("/categories/own")).json()["name"] == "Renamed"


@pytest.mark.parametrize("old", ["marketing", None])
async def test_own_category_is_off_for_sms(users, add_user, news, old):
    """Only those who subscribe by SMS get text messages, also if they did so before the category existed."""
    await users.delete(f"/audiences/{news}")
    await put(users, news, old)
    earlier, by_email, by_sms = [await add_user(phone=f"+1202555014{digit}") for digit in range(3)]
    await change(users, "subscribe", earlier, news, category="marketing", channel="sms")
    await put(users, news, news)
    await change(users, "subscribe", by_email, news)
    await change(users, "subscribe", by_sms, news, channel="sms")
    query = {"user_ids": [earlier, by_email, by_sms], "channel": "sms", "category": news}
    reachable = (await users.post("/reachable-users", json=query)).json()["address_keys"]
    assert reachable.keys() == {earlier, by_sms}


@pytest.mark.parametrize("between", [[], [None], ["transactional", None], ["general"]])
async def test_each_kind_of_refusal_follows_the_list(users, add_user, news, between):
    """This holds for cached contacts, and after a time without an optional category. Others get the list."""
    addresses = [new_address() for _ in range(3)]
    by_link, by_caller, stays = [await add_user() for _ in range(3)]
    await choose(users, by_link, categories=NO_MARKETING)
    await choose(users, by_caller, by="caller", categories=NO_MARKETING)
    await change(users, "unsubscribe", addresses[0], news)
    at_address = await identify(users, uuid4().hex, email=addresses[0])
    borrowing = await add_user(email=addresses[1])
    await choose(users, await identify(users, uuid4().hex, email=addresses[1]), categories=NO_MARKETING)
    account = await add_user(email=addresses[2], external_id=uuid4().hex)
    guest = await add_user(email=addresses[2])
    await choose(users, account, by="caller", categories=NO_MARKETING)
    leavers = [by_link, by_caller, at_address, borrowing, guest]
    await add_members(users, news, stays, *leavers)
    assert await find_stopped(users, "marketing", stays, *leavers) == leavers
    (await users.get(f"/users/{by_link}/contact")).raise_for_status()

    for category in (*between, news):
        (await put(users, news, category)).raise_for_status()

    assert await find_stopped(users, news, stays, *leavers) == leavers
    assert await find_stopped(users, news, *leavers, channel="push") == []
    contact = (await users.get(f"/users/{by_link}/contact")).json()
    assert contact["preferences"]["categories"][news]["email"] is False
    await change(users, "subscribe", by_link, news)
    (await put(users, news, news)).raise_for_status()
    assert await obstacles_of(users, by_link) == dict.fromkeys(
        {"marketing", *between} & {"marketing", "general"}, OFF
    )


@pytest.mark.parametrize("old", ["marketing", None])
async def test_unsubscribed_user_can_be_added_again(users, news, old):
    """The list stays off for a removed member. Turning the new category on restores the membership."""
    await users.delete(f"/audiences/{news}")
    await put(users, news, old)
    ada, bob = [
        (await change(users, "subscribe", new_address(), news, category="marketing"))["user_id"] for _ in "ab"
    ]
    for one in (ada, bob):
        await change(users, "unsubscribe", one, news, category="marketing")
    await put(users, news, news)
    await add_members(users, news, ada)
    await choose(users, bob, categories={news: {"email": True}})
    assert await find_stopped(users, news, ada, bob) == [ada]
    assert await lists_of(users, bob) == [news]


async def test_own_category_reaches_the_same_members(users, add_user, news):
    """It has the old defaults, and stays on for subscribers, even if they want no other categories."""
    await users.put("/categories/on-request", json={"name": "On request", "push": False})
    await put(users, news, "on-request")
    by_push, only_this, silent = [await add_user() for _ in range(3)]
    await choose(users, only_this, email=False)
    await change(users, "subscribe", only_this, news)
    await change(users, "subscribe", by_push, news, channel="push")
    await add_members(users, news, silent)
    (await put(users, news, news)).raise_for_status()
    assert await find_stopped(users, news, by_push, only_this, silent) == []
    assert await find_stopped(users, news, by_push, silent, channel="push") == [silent]


async def test_own_category_reaches_a_subscriber_who_was_erased(users, add_user, news):
    """Only the address has the opt-outs from future categories. They still apply to another member."""
    await users.put("/categories/other-news", json={"name": "Other news"})
    addresses = [new_address(), new_address()]
    for address in addresses:
        erased = await add_user(email=address)
        await choose(users, erased, email=False)
        (await users.delete(f"/users/{erased}")).raise_for_status()
    ada = (await change(users, "subscribe", addresses[0], news))["user_id"]
    bob = (await change(users, "subscribe", addresses[1], news, category="other-news"))["user_id"]
    assert await find_stopped(users, "marketing", ada, bob) == [bob]
    (await put(users, news, news)).raise_for_status()
    assert await find_stopped(users, news, ada, bob) == [bob]


@pytest.mark.parametrize("is_own", [True, False])
async def test_list_without_a_category_counts_as_marketing(users, add_user, news, is_own):
    """Its members stay unsubscribed if its own category is created. An existing one gets no opt-outs."""
    await users.delete(f"/audiences/{news}")
    await put(users, news, None)
    ada, bob = await add_user(), await add_user()
    await add_members(users, news, ada, bob)
    await choose(users, ada, categories=NO_MARKETING)
    category = news if is_own else "general"
    (await put(users, news, category)).raise_for_status()
    assert await find_stopped(users, category, ada, bob) == ([ada] if is_own else [])


async def test_filter_gets_no_category_of_its_own(users):
    """A filter has no members whose opt-outs could be copied."""
    body = {"name": "Pro", "filter": {"field": "attributes.plan", "is": "pro"}, "category": "pro-plan"}
    assert (await users.put("/audiences/pro-plan", json=body)).json().get("code") == "unknown_category"


async def test_subscribing_to_the_old_category_reports_the_obstacle(users, news):
    """The call turns on only the category that it names, but broadcasts have that of the list."""
    ada = (await change(users, "subscribe", new_address(), news))["user_id"]
    await change(users, "unsubscribe", ada, news)
    await put(users, news, news)
    returned = await change(users, "subscribe", ada, news, category="marketing")
    assert (returned["category"], returned["obstacle"]["reason"]) == ("marketing", OFF)
    assert news in returned["obstacle"]["message"]
    assert await obstacles_of(users, ada) == {news: OFF}
    assert (await change(users, "subscribe", ada, news))["obstacle"] is None


async def test_link_of_an_earlier_email_still_leaves_the_list(users, add_user, news):
    """A later email in the old category is not the list's, and a stranger to the list gets no opt-out."""
    ada, bob, cy = await add_user(), await add_user(), await add_user()
    await add_members(users, news, ada, bob)
    earlier = new_id()
    await put(users, news, news)
    later = first_id_at(now(), shift_ms=1)
    links = {
        user: unsubscribe_path(SERVICE_SECRET, UUID(user), "marketing", notification_id=sent)
        for user, sent in {ada: earlier, bob: later, cy: earlier}.items()
    }
    for link in links.values():
        (await users.post(link)).raise_for_status()
    assert await find_stopped(users, "marketing", ada, bob, cy) == [ada, bob, cy]
    assert await find_stopped(users, news, ada, bob, cy) == [ada]
    (await users.post(links[ada], data={"resume": "1"})).raise_for_status()
    assert await obstacles_of(users, ada) == {}


@pytest.mark.parametrize("is_own", [True, False])
async def test_address_that_is_not_on_the_list_stays_unsubscribed(users, add_user, news, is_own):
    """It is added later, as by an import. A shared category gets no opt-out, because it has other uses."""
    address = new_address()
    await change(users, "unsubscribe", address, news)
    category = news if is_own else "general"
    (await put(users, news, category)).raise_for_status()
    ada = await add_user(email=address)
    await add_members(users, news, ada)
    assert await find_stopped(users, category, ada) == ([ada] if is_own else [])


async def test_refused_sender_and_mutes_follow_the_list(users, add_user, news):
    """A category of another sender stays off, and a muted topic stays muted."""
    await users.put("/senders/shop", json={"name": "Shop", "address": "shop@example.com"})
    (await users.put(f"/categories/{news}", json={"name": "News", "sender": "shop"})).raise_for_status()
    ada, bob = await add_user(), await add_user()
    await choose(users, ada, categories={"sender:default": {"email": False}})
    mute = {"topic": "trips", "category": "marketing"}
    (await users.post(f"/users/{bob}/mutes", json={"add": [mute]})).raise_for_status()
    await add_members(users, news, ada, bob)
    await put(users, news, news)
    assert await find_stopped(users, news, ada, bob) == [ada]
    mutes = (await users.get(f"/users/{bob}/contact")).json()["mutes"]
    assert [one["category"] for one in mutes] == ["marketing", news]


async def test_limited_key_creates_no_category_of_another_sender(users, news):
    """The new category would have the sender of the old one."""
    await users.put("/senders/shop", json={"name": "Shop", "address": "shop@example.com"})
    await users.put("/categories/of-shop", json={"name": "Shop", "sender": "shop"})
    await put(users, news, "of-shop")
    assert (await put(users, news, news, headers_of(senders=["blog"]))).json()["code"] == "sender_not_allowed"
    await put(users, news, news, headers_of(senders=["shop"]))
    assert (await users.get(f"/categories/{news}")).json()["sender"] == "shop"


async def count_opted_out(users, audience, category):
    """The members who refuse a category, as a broadcast's dry run counts them."""
    query = {"category": category, "channel": "email"}
    count = 0
    while True:
        part = (await users.post(f"/audience-reach/{audience}", json=query)).raise_for_status().json()
        count += part["opted_out"]
        if not part.get("next"):
            return count
        query |= {"after": part["next"], "up_to": part["up_to"]}


async def test_member_who_leaves_during_the_change(users, add_user, connection, news):
    """An opt-out that is stored while the others are copied is copied too."""
    ada, bob = await add_user(), await add_user()
    await choose(users, ada, categories=NO_MARKETING)
    await add_members(users, news, ada, bob)
    async with connection.transaction():
        await connection.execute("insert into opt_outs values (uuid_send($1), 'email', $2)", ada, news)
        changing = asyncio.create_task(put(users, news, news))
        await until_waiting(connection, "insert into opt_outs")
        await choose(users, bob, categories=NO_MARKETING)
    (await changing).raise_for_status()
    assert await find_stopped(users, news, ada, bob) == [ada, bob]


@pytest.mark.parametrize("members", [100, pytest.param(250_000, marks=pytest.mark.long)])
async def test_killed_service_loses_no_opt_out(
    *, users, users_settings, service_token, connection, news, members
):
    """A change that is killed after it has copied the opt-outs leaves nothing, and can be sent again."""
    await connection.execute(ADD_MEMBERS, news, members, padded_keys(SERVICE_SECRET))
    settings = msgspec.structs.replace(users_settings, port=free_port())
    headers = {"Authorization": f"Bearer {service_token('users')}"}
    async with http_client(f"http://127.0.0.1:{settings.port}") as http:
        http.timeout = TIMEOUT
        async with service_process("users", settings) as process, connection.transaction():
            await connection.execute("lock table left_lists")
            changing = asyncio.create_task(put(http, news, news, headers))
            await until_waiting(connection, "delete from left_lists")
            await process.end(signal.SIGKILL)
            with pytest.raises(httpx.TransportError):
                await changing
        assert (await users.get(f"/audiences/{news}")).json()["category"] == "marketing"
        assert (await users.get(f"/categories/{news}")).status_code == 404
        async with service_process("users", settings):
            (await put(http, news, news, headers)).raise_for_status()
    assert await count_opted_out(users, news, news) == members * 3 // 10


async def test_category_of_a_list_is_not_deleted(users, news):
    """The error names the list. Once the list has another category, its former one can be deleted."""
    (await put(users, news, news)).raise_for_status()
    refused = await users.delete(f"/categories/{news}")
    assert (refused.status_code, refused.json()["code"]) == (409, "category_in_use")
    assert f"News ({news})" in refused.json()["detail"]
    (await put(users, news, "marketing")).raise_for_status()
    assert (await users.delete(f"/categories/{news}")).status_code == 204


async def test_marketing_is_not_deleted(users):
    """Broadcasts without a category need it. The error also names its first ten lists."""
    lists = [f"0-{place:02}" for place in range(11)]
    responses = [await users.delete("/categories/marketing")]
    for one in lists:
        (await put(users, one, "marketing")).raise_for_status()
    responses.append(await users.delete("/categories/marketing"))
    for one in lists:
        await users.delete(f"/audiences/{one}")
    assert [(one.status_code, one.json()["code"]) for one in responses] == [(409, "built_in_category")] * 2
    assert "News (0-08), News (0-09), and " in responses[1].json()["detail"]


async def name_after_renaming(users, audience, category, headers=None):
    """Rename a list; returns the name that a category has then."""
    (await users.put(f"/audiences/{audience}", json={"name": "Recipes"}, headers=headers)).raise_for_status()
    return (await users.get(f"/categories/{category}")).json()["name"]


async def test_renaming_a_list_renames_its_own_category(users, news):
    """The category keeps its other fields, and the audit log has the change."""
    await put(users, news, news)
    before = (await users.put(f"/categories/{news}", json={"description": "Weekly"})).json()
    await name_after_renaming(users, news, news)
    assert (await users.get(f"/categories/{news}")).json() == before | {"name": "Recipes"}
    log = (await users.get("/audit-log", params={"subject": news, "action": "category.replaced"})).json()
    assert log["entries"][0]["detail"]["name"] == "Recipes"


async def test_renaming_a_list_spares_a_name_that_was_chosen_for_readers(users, news):
    """The name of the list may then be an internal one."""
    await put(users, news, news)
    await users.put(f"/categories/{news}", json={"name": "Our letter"})
    assert await name_after_renaming(users, news, news) == "Our letter"


async def test_renaming_a_list_spares_its_former_category(users, news):
    """The category still has the list's id and name."""
    await put(users, news, news)
    await put(users, news, "marketing")
    assert await name_after_renaming(users, news, news) == "News"


async def test_limited_key_renames_a_list_without_a_shared_category(users, news):
    """It cannot change a category that all senders share."""
    await put(users, news, news)
    assert await name_after_renaming(users, news, news, headers_of(senders=["shop"])) == "News"
