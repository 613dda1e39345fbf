"""Mutes: through the API, by the link in a message, and in the preference centre."""

import re
from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import UTC, datetime
from uuid import UUID, uuid4

import asyncpg
import httpx
import pytest

from support.servers import SERVICE_SECRET, client_of
from tidings.client.internal.links import (
    MUTE,
    TEST_USER,
    UNSUBSCRIBE,
    UNSUBSCRIBED_FROM,
    mute_path,
    preferences_path,
    read_link,
    unsubscribe_path,
    with_inert_links,
)
from tidings.contracts.codes import Channel
from tidings.contracts.followers import MAX_MUTES
from tidings.kit.ids import new_id
from tidings.kit.security.signed_links import InvalidLink, as_text, sign
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings
from users.obstacles import obstacles_of
from users.pages import page_of

AddUser = Callable[..., Awaitable[str]]

TOPIC = 'acme/<b>"site"/issue:17'
ONE_CLICK = {"List-Unsubscribe": "One-Click"}
NARROW = {"topic": "acme/", "category": "general", "channel": "email"}


@pytest.fixture(scope="module")
async def browser(users_settings: UsersSettings) -> AsyncIterator[httpx.AsyncClient]:
    """A recipient without a credential."""
    async with open_app(users_settings, background=False) as app, client_of(app) as client:
        yield client


async def change(users: httpx.AsyncClient, user_id: str, **changes: list[dict]) -> httpx.Response:
    return await users.post(f"/users/{user_id}/mutes", json=changes)


async def mutes(users: httpx.AsyncClient, user_id: str) -> list[dict]:
    """The mutes in the user's contact, which workers apply."""
    return (await users.get(f"/users/{user_id}/contact")).json()["mutes"]


async def test_mute_and_unmute(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A cached contact shows each change immediately. The audit log gets numbers, and no topics."""
    user_id, wanted = await add_user(), [{"topic": "acme/"}, NARROW, {"topic": TOPIC}]
    assert await mutes(users, user_id) == []
    answers = [await change(users, user_id, add=[*reversed(wanted), NARROW]) for _ in range(2)]
    assert [answer.json()["added"] for answer in answers] == [3, 0]
    assert await mutes(users, user_id) == wanted
    first = (await users.get(f"/users/{user_id}/mutes", params={"limit": 1})).json()
    rest = (await users.get(f"/users/{user_id}/mutes", params={"cursor": first["next_cursor"]})).json()
    assert (first["mutes"], rest) == (wanted[:1], {"mutes": wanted[1:], "next_cursor": None})
    assert (await change(users, user_id, remove=wanted[:1])).json() == {"added": 0, "removed": 1}
    assert await mutes(users, user_id) == wanted[1:]
    log = await users.get("/audit-log", params={"subject": user_id, "action": "mutes.changed"})
    assert [one["detail"] for one in log.json()["entries"]] == [
        {"added": 0, "removed": 1},
        {"added": 3, "removed": 0},
    ]


async def test_following_again_does_not_unmute(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Both lists mark a topic whose prefix is muted, but not one that is only muted for a category."""
    user_id, space = await add_user(), uuid4().hex
    await change(users, user_id, add=[{"topic": f"{space}/a/"}, {**NARROW, "topic": f"{space}/"}])
    for topic in ("a", "a/1", "b/1"):
        for changes in ("add", "remove", "add"):
            await users.post(f"/topics/{space}/{topic}/followers", json={changes: [user_id]})
    topics = (await users.get(f"/users/{user_id}/topics")).json()["topics"]
    pages = [(await users.get(f"/topics/{one['topic']}/followers")).json() for one in topics]
    assert (
        [one["muted"] for one in topics]
        == [page["followers"][0]["muted"] for page in pages]
        == [True, True, False]
    )


@pytest.mark.parametrize("category", ["misspelt", "security"])
async def test_mute_without_effect(users: httpx.AsyncClient, add_user: AddUser, category: str) -> None:
    """A mute for an unknown or a required category is rejected."""
    answer = await change(users, await add_user(), add=[{"topic": TOPIC, "category": category}])
    assert (answer.status_code, answer.json()["errors"][0]["field"]) == (422, "$.add[0].category")


async def test_limit(users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser) -> None:
    """The API and the page name the limit. Mutes can still be replaced by their prefix."""
    user_id, many = await add_user(), [{"topic": f"old/{number}"} for number in range(MAX_MUTES)]
    assert (await change(users, user_id, add=many)).is_success
    refused = await change(users, user_id, add=[NARROW])
    page = await browser.post(mute_path(SERVICE_SECRET, UUID(user_id), TOPIC))
    assert (refused.json()["code"], page.status_code) == ("too_many_mutes", 409)
    assert "2,000" in refused.json()["detail"]
    assert "2,000" in page_of(page).words
    await change(users, user_id, add=[{"topic": "old/"}], remove=many)
    assert await mutes(users, user_id) == [{"topic": "old/"}]


@pytest.mark.parametrize("channel", [Channel.EMAIL, Channel.SMS])
async def test_link(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, channel: Channel
) -> None:
    """GET changes nothing. Each button mutes the topic or a prefix on all channels, and can be undone."""
    user_id = await add_user()
    link = mute_path(SERVICE_SECRET, UUID(user_id), TOPIC, channel=channel)
    asked = page_of(await browser.get(link))
    assert TOPIC in asked.words
    assert await mutes(users, user_id) == []
    for position, topic in enumerate([TOPIC, 'acme/<b>"site"/', "acme/"]):
        done = page_of(await browser.post(link, data=dict([asked.submits[position]])))
        assert "You have muted this" in done.words
        assert await mutes(users, user_id) == [{"topic": topic}]
        undone = page_of(await browser.post(link, data=dict([done.submits[position]])))
        assert ("Your settings are saved" in undone.words, undone.submits) == (True, asked.submits)
        assert await mutes(users, user_id) == []


async def test_link_is_only_for_its_topic(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser
) -> None:
    """The button of another page changes nothing. The link is not valid for unsubscribing or preferences."""
    user_id = await add_user()
    link, other = (mute_path(SERVICE_SECRET, UUID(user_id), topic) for topic in (TOPIC, "other"))
    await browser.post(link, data=dict(page_of(await browser.get(other)).submits))
    await browser.post(link, data=dict(page_of(await browser.post(other)).submits))
    assert await mutes(users, user_id) == [{"topic": "other"}]
    assert (await browser.get(link.replace("/unsubscribe/", "/preferences/"))).status_code == 404
    with pytest.raises(InvalidLink):  # as earlier releases read this path
        read_link([SERVICE_SECRET], UNSUBSCRIBE, link.rpartition("/")[2])


async def test_inert_links(users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser) -> None:
    """Links in tests and in copies lead to a notice."""
    user_id = await add_user()
    real, test = (mute_path(SERVICE_SECRET, one, TOPIC) for one in (UUID(user_id), TEST_USER))
    for link in (with_inert_links(real), test):
        assert "from a test message or a copy" in page_of(await browser.post(link)).words
    assert await mutes(users, user_id) == []


async def test_unsubscribing_in_one_workspace(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser
) -> None:
    """Each button of the page says how far it reaches. Afterwards, the link shows what holds."""
    user_id = await add_user()
    link, flat = (
        unsubscribe_path(SERVICE_SECRET, UUID(user_id), "general", topic=one) for one in (TOPIC, "a")
    )
    assert "workspace" not in page_of(await browser.get(flat)).words
    asks = "Stop these emails? General Unsubscribe only in this workspace Unsubscribe in all workspaces"
    in_one = (
        "in this workspace. Other workspaces are not affected. "
        "Unsubscribe in all workspaces Get these emails again in this workspace"
    )
    in_all = "in any workspace. Get these emails again, also in other workspaces"
    for form, words, muted, stopped in [
        ({"workspace": "1"}, in_one, [NARROW], []),
        ({"resume": "workspace"}, asks, [], []),
        (ONE_CLICK, in_one, [NARROW], []),
        ({}, in_all, [NARROW], ["general"]),
        ({"resume": "1"}, asks, [], []),
        ({}, in_all, [], ["general"]),
        ({"resume": "workspace"}, in_all, [], ["general"]),  # from an outdated page
    ]:
        await browser.post(link, data=form)
        assert words in page_of(await browser.get(link)).words
        assert (await mutes(users, user_id), list(await obstacles_of(users, user_id))) == (muted, stopped)


async def test_workspace_button_at_a_shared_address(users, browser, add_user):
    """It stops the workspace for both users, and nothing else. Only the one who pressed it can undo it."""
    address = f"{uuid4().hex}@example.com"
    both = [await add_user(email=address), await add_user(email=address, external_id=uuid4().hex)]
    links = [
        unsubscribe_path(SERVICE_SECRET, UUID(one), "general", topic=TOPIC, address=address) for one in both
    ]
    assert await mutes(users, both[1]) == []  # the contact is cached from here on
    await browser.post(links[0], data={"workspace": "1"})
    assert [(await mutes(users, one), await obstacles_of(users, one)) for one in both] == [([NARROW], {})] * 2
    assert ["again" in page_of(await browser.get(one)).words for one in links] == [True, False]


def link_of_2_0(user_id: str, category: str, purpose: str = UNSUBSCRIBE) -> str:
    """A link with the prefix `acme/`, which 2.0 added whoever the sender of the email was."""
    claims = {"u": as_text(UUID(user_id).bytes), "c": category, "t": "acme/"}
    return f"/unsubscribe/{sign(SERVICE_SECRET, purpose, claims)}"


@pytest.mark.parametrize("category", ["general", "marketing"])
async def test_one_click_with_an_unknown_sender(users, browser, add_user, category):
    """It stops the category. The page still offers the workspace, except in `marketing`."""
    user_id = await add_user()
    link = link_of_2_0(user_id, category)
    assert ("only in this workspace" in page_of(await browser.get(link)).words) is (category == "general")
    await browser.post(link, data=ONE_CLICK)
    assert (await mutes(users, user_id), list(await obstacles_of(users, user_id))) == ([], [category])


async def test_workspace_button_on_a_page_of_2_0(users, browser, add_user):
    """It mutes its category and channel, and not the whole workspace."""
    user_id = await add_user()
    done = page_of(await browser.post(link_of_2_0(user_id, "general", MUTE)))
    assert "Everything in \u2068acme\u2069 · General · Email" in done.words
    assert await mutes(users, user_id) == [NARROW]


async def test_one_click_stops_only_the_workspace(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser
) -> None:
    """A mail program's request mutes the category in the workspace, in both encodings, and is counted."""
    user_id = await add_user()
    email_id = new_id()
    link = unsubscribe_path(SERVICE_SECRET, UUID(user_id), "general", topic=TOPIC, notification_id=email_id)
    for form in ({"files": {"List-Unsubscribe": (None, "One-Click")}}, {"data": ONE_CLICK}):
        response = await browser.post(link, **form)
        contact = (await users.get(f"/users/{user_id}/contact")).json()
        assert (response.status_code, response.headers[UNSUBSCRIBED_FROM]) == (200, str(email_id))
        assert (contact["mutes"], contact["preferences"]["categories"]) == ([NARROW], {})


@pytest.mark.parametrize("topic", [None, "issue:17", "https://example.com/17", "full/17"])
async def test_one_click_without_a_mute_stops_the_category(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, topic: str | None
) -> None:
    """If the email has no workspace, or the user cannot mute anything more, one click is an opt-out."""
    user_id = await add_user()
    if topic == "full/17":
        for half in "ab":
            await change(users, user_id, add=[{"topic": f"{half}{one}"} for one in range(MAX_MUTES // 2)])
    link = unsubscribe_path(SERVICE_SECRET, UUID(user_id), "general", topic=topic)
    assert (await browser.post(link, data=ONE_CLICK)).status_code == 200
    preferences = (await users.get(f"/users/{user_id}/preferences")).json()
    assert preferences["categories"]["general"]["email"] is False


async def click(browser: httpx.AsyncClient, user_id: str, address: str) -> None:
    """Unsubscribe in a mail program from a workspace's email."""
    link = unsubscribe_path(SERVICE_SECRET, UUID(user_id), "general", topic=TOPIC, address=address)
    assert (await browser.post(link, data=ONE_CLICK)).status_code == 200


async def is_stopped(users: httpx.AsyncClient, user_id: str) -> bool:
    """Whether the emails of `click` are off for a user."""
    contact = (await users.get(f"/users/{user_id}/contact")).json()
    opted_out = contact["preferences"]["categories"].get("general", {}).get("email") is False
    return opted_out or NARROW in contact["mutes"]


@pytest.mark.parametrize("clicking", ["account", "guest"])
async def test_one_click_at_a_shared_address(users, browser, add_user, clicking):
    """It stops both an account and the guest at its unconfirmed address."""
    address = f"{uuid4().hex}@example.com"
    both = {"guest": await add_user(email=address)}
    both["account"] = await add_user(email=address, external_id=uuid4().hex)
    await click(browser, both[clicking], address)
    assert [await is_stopped(users, one) for one in both.values()] == [True, True]


@pytest.mark.parametrize("clicking", ["account", "guest"])
async def test_one_click_stops_a_later_user_at_the_address(users, browser, add_user, clicking):
    """The later user does not get the first one's other mutes, and can neither list nor remove this one."""
    address = f"{uuid4().hex}@example.com"
    ids = {"account": {"external_id": uuid4().hex}, "guest": {}}
    first = await add_user(email=address, **ids.pop(clicking))
    await change(users, first, add=[{"topic": "other/"}])
    await click(browser, first, address)
    later = await add_user(email=address.upper(), **ids.popitem()[1])
    await change(users, later, remove=[NARROW])
    assert await mutes(users, later) == [NARROW]
    assert (await users.get(f"/users/{later}/mutes")).json()["mutes"] == []
    await change(users, first, remove=[NARROW])
    assert await mutes(users, later) == []


async def test_one_click_moves_with_its_user(users, browser, add_user):
    """The next owner of the old address is not stopped by a mute that they could never remove."""
    address = f"{uuid4().hex}@example.com"
    first = await add_user(email=address, external_id=uuid4().hex)
    await click(browser, first, address)
    await users.patch(f"/users/{first}", json={"email": f"new-{address}"})
    later = await add_user(email=address, external_id=uuid4().hex)
    assert [await is_stopped(users, one) for one in (first, later)] == [True, False]


async def test_one_click_at_a_former_address(users, browser, add_user):
    """It holds at the address that got the email."""
    address = f"{uuid4().hex}@example.com"
    await click(browser, await add_user(external_id=uuid4().hex), address)
    assert await is_stopped(users, await add_user(email=address))


@pytest.mark.parametrize("is_undone", [False, True])
async def test_one_click_outlives_a_merge_and_an_erasure(users, browser, add_user, is_undone):
    """The address keeps it as an opt-out, unless it was undone. The application's mutes are forgotten."""
    address = f"{uuid4().hex}@example.com"
    first = await add_user(email=address, external_id=uuid4().hex)
    second = await add_user(external_id=uuid4().hex)
    await click(browser, first, address)
    if is_undone:
        await change(users, first, remove=[NARROW])
        await change(users, first, add=[NARROW])
    assert (await users.post(f"/users/{second}/merge", json={"from": first})).is_success
    assert (await users.delete(f"/users/{second}")).is_success
    assert await is_stopped(users, await add_user(email=address)) is not is_undone


@pytest.mark.parametrize("mute", [NARROW, {"topic": "acme/"}])
async def test_unsubscribe_page_shows_a_muted_workspace(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, mute: dict
) -> None:
    """If the workspace is already muted, the page offers to get these emails again, and no others."""
    user_id = await add_user()
    await change(users, user_id, add=[mute, {"topic": "other/"}])
    link = unsubscribe_path(SERVICE_SECRET, UUID(user_id), "general", topic=TOPIC)
    page = page_of(await browser.get(link))
    assert ("You have unsubscribed" in page.words, "only in" in page.words) == (True, False)
    after = page_of(await browser.post(link, data=dict(page.submits)))
    assert "You will get these emails again" in after.words
    switches = (await users.get(f"/users/{user_id}/choices?topic=acme/")).json()["preferences"]["categories"]
    assert (switches["general"]["email"], switches["marketing"]["email"]) == (True, mute == NARROW)
    assert {"topic": "other/"} in await mutes(users, user_id)


@pytest.mark.parametrize("topic", ["https://example.com/17", "/issues/7", "a//b"])
async def test_prefixes_without_a_name_are_not_offered(
    browser: httpx.AsyncClient, add_user: AddUser, topic: str
) -> None:
    """Neither the scheme of a URL nor the first slash of a path gets a button."""
    user_id = UUID(await add_user())
    page = page_of(await browser.get(unsubscribe_path(SERVICE_SECRET, user_id, "general", topic=topic)))
    assert ("only in" in page.words) is (topic == "a//b")
    page = page_of(await browser.get(mute_path(SERVICE_SECRET, user_id, topic)))
    assert page.words.count("Everything in") == 1


@pytest.mark.parametrize("bare", ["01a2e0da-529c-715c-8d3e-5f0b7c9a1e42", "4711"])
async def test_pages_show_no_bare_ids(browser: httpx.AsyncClient, add_user: AddUser, bare: str) -> None:
    """Words stand for a topic of UUIDs or numbers, and each of its prefixes has its own."""
    user_id = UUID(await add_user())
    topic = f"{bare}/{bare}/{bare}"
    link = unsubscribe_path(SERVICE_SECRET, user_id, "general", topic=topic)
    assert "Unsubscribe only in this workspace" in page_of(await browser.get(link)).words
    muted = page_of(await browser.post(mute_path(SERVICE_SECRET, user_id, topic))).words
    assert "This topic Unmute Everything in this section Mute Everything in this workspace Mute" in muted
    listed = page_of(await browser.get(preferences_path(SERVICE_SECRET, user_id))).words
    assert re.search(r"This topic \w+ \d+, \d{4}, \d+:\d\d\s[AP]M UTC Unmute", listed)


async def test_mutes_without_names_differ(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, users_settings: UsersSettings
) -> None:
    """A mute of an id shows its time in the user's zone. If that is not enough, it shows the id's end."""
    user_id = await add_user(time_zone="Asia/Tokyo")
    await change(users, user_id, add=[{"topic": "4711"}, {"topic": "990815"}])
    words = page_of(await browser.get(preferences_path(SERVICE_SECRET, UUID(user_id)))).words
    assert re.search(r"M …4711 Unmute This topic .*M …0815 Unmute", words)
    connection = await asyncpg.connect(users_settings.database_url)
    await connection.execute(
        "update users.mutes set muted_at = case topic when '4711' then $2::timestamptz end "
        "where user_id = $1",
        UUID(user_id),
        datetime(2026, 5, 3, 12, 30, tzinfo=UTC),
    )
    await connection.close()
    words = page_of(await browser.get(preferences_path(SERVICE_SECRET, UUID(user_id)))).words
    assert re.search(r"This topic May 3, 2026, 9:30\sPM Unmute This topic …0815 Unmute", words)


async def test_preference_centre(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser
) -> None:
    """The page lists mutes. Saving removes none. Sent without switches, as by 2.0, a button turns none."""
    user_id = await add_user()
    await change(users, user_id, add=[NARROW, {"topic": TOPIC}])
    link = preferences_path(SERVICE_SECRET, UUID(user_id))
    page = page_of(await browser.post(link, data=page_of(await browser.get(link)).form()))
    after = page_of(await browser.post(link, data=dict(page.submits[1:])))
    assert (TOPIC in page.words, TOPIC in after.words, after.switches) == (True, False, page.switches)
    assert await mutes(users, user_id) == [NARROW]


async def test_unmuting_saves_the_switches(users, browser, add_user):
    """A switch that was turned off before a mute is removed is stored too."""
    user_id = await add_user()
    await change(users, user_id, add=[NARROW])
    link = preferences_path(SERVICE_SECRET, UUID(user_id))
    page = page_of(await browser.get(link))
    after = page_of(await browser.post(link, data=page.form(marketing_email=False) | dict(page.submits)))
    assert after.switches == page.switches | {("on", "marketing/email"): False}
    assert await mutes(users, user_id) == []


async def test_wildcard_is_refused(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """A mute or a removal with `/*` is told how a prefix ends. No topic can have such a name."""
    user_id = await add_user()
    answers = [
        await change(users, user_id, add=[{"topic": "acme/*"}]),
        await users.delete(f"/users/{user_id}/topics", params={"topic": "acme/*"}),
        await users.post("/topics/acme/*/followers", json={"add": [user_id]}),
        await users.post("/topics/acme/*/followers", json={"remove": [user_id]}),
    ]
    assert [(one.status_code, "prefix ends with `/`" in one.text) for one in answers] == [(422, True)] * 4
    assert (await change(users, user_id, add=[{"topic": "acme/*/a*"}])).json()["added"] == 1
