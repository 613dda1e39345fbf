"""Destinations: their addresses stay secret, and several users can share one."""

import asyncio
import re
from functools import partial
from uuid import uuid4

import asyncpg
import msgspec
import pytest

from support.plugins import installed
from support.servers import SERVICE_SECRET, client_of
from tidings.contracts.kept_contacts import contact_key
from tidings.contracts.users import Contacts
from tidings.contracts.users.destinations import MAX_DESTINATIONS, unseal_destination
from tidings.kit.redis.cache import open_redis
from tidings.kit.security.standard_webhooks import new_secret
from tidings.users.app import open_app

pytestmark = pytest.mark.expensive


def fresh_url():
    return f"https://example.com/hooks/{uuid4().hex}"


def fresh_group():
    return -(10**12) - uuid4().int % 10**9


async def add(users, user_id, address=None, provider="webhook", **fields):
    body = {"provider": provider, "address": address or fresh_url(), **fields}
    return await users.post(f"/users/{user_id}/destinations", json=body)


async def sealed(users, user_id):
    answer = await users.post("/contacts", json={"user_ids": [user_id]})
    return msgspec.json.decode(answer.content, type=Contacts).contacts[user_id].destinations


async def opened(users, user_id, secret=SERVICE_SECRET):
    return [unseal_destination([secret], one) for one in await sealed(users, user_id)]


@pytest.fixture
async def database(users_settings):
    connection = await asyncpg.connect(users_settings.database_url, server_settings={"search_path": "users"})
    yield connection
    await connection.close()


async def test_only_workers_can_read_the_address_and_the_secret(users, add_user, database, valkey_url):
    """Responses, tables and the cache contain neither; a generated secret is shown once."""
    user_id, url = await add_user(), fresh_url()
    added = await add(users, user_id, url, name="Orders")
    secret = added.json()["secret"]

    assert (added.status_code, added.headers["cache-control"]) == (201, "no-store")
    assert added.json()["shown"] == f"example.com/…{url[-4:]}"
    async with open_redis(valkey_url) as redis:
        await redis.delete(contact_key(user_id))
        assert await opened(users, user_id) == [(url, secret)]
        seen = [repr(await redis.get(contact_key(user_id)))]
    for path in ("", "/destinations", "/export", "/contact"):
        seen += [(await users.get(f"/users/{user_id}{path}")).text]
    assert all("Orders" in text for text in seen)
    assert (await sealed(users, user_id))[0].sealed not in seen[-1]
    await users.post("/suppressions", json={"destination": url, "reason": "manual"})
    await users.delete(f"/users/{user_id}/destinations/{added.json()['id']}", params={"reason": f"404 {url}"})
    await add(users, user_id, url, secret=secret)
    for table in await database.fetch("select tablename from pg_tables where schemaname = 'users'"):
        seen.append(repr(await database.fetch(f"select * from {table[0]}")))  # noqa: S608 - our own tables
    assert not [text for text in seen if url[-20:] in text or secret in text]


async def test_the_same_address_keeps_its_id_name_and_secret(users, add_user):
    """Only a new secret replaces the old one. The user can be named by their external id."""
    external_id, url, own = uuid4().hex, fresh_url(), new_secret()
    user_id = await add_user(external_id=external_id)
    first = (await add(users, user_id, url, name="Orders")).json()

    again = await add(users, external_id, f" <{url}> ")

    assert (again.status_code, again.json()) == (200, first | {"secret": None})
    assert await opened(users, user_id) == [(url, first["secret"])]
    assert (await add(users, user_id, url, secret=own)).json()["secret"] is None
    assert await opened(users, user_id) == [(url, own)]


async def test_a_caller_removes_a_shared_destination_from_one_user(users, add_user):
    """Both have their own id and the same key. The export keeps the reason."""
    ada, bob, url = await add_user(), await add_user(), fresh_url()
    await asyncio.gather(add(users, ada, url), add(users, bob, url))
    (hers,), (his,) = await sealed(users, ada), await sealed(users, bob)
    assert (hers.key == his.key, hers.id == his.id) == (True, False)

    for wanted in (his.id, hers.id, hers.id):
        assert (await users.delete(f"/users/{ada}/destinations/{wanted}?reason=left")).status_code == 204

    assert (await sealed(users, ada), await sealed(users, bob)) == ([], [his])
    (removed,) = (await users.get(f"/users/{ada}/export")).json()["removed_destinations"]
    assert (removed["id"], removed["reason"]) == (str(hers.id), "left")


async def test_a_revoked_url_is_removed_for_all_who_share_it(users, add_user):
    """Two workers can report it at the same time."""
    people, url = [await add_user(), await add_user()], fresh_url()
    reports = [
        {"user_id": one, "id": (await add(users, one, url)).json()["id"], "reason": "no_service"}
        for one in people
    ]
    alone = (await add(users, people[0])).json()["id"]

    answers = await asyncio.gather(*(users.post("/destination-changes/gone", json=one) for one in reports))

    assert [answer.status_code for answer in answers] == [204, 204]
    assert [[str(one.id) for one in await sealed(users, user)] for user in people] == [[alone], []]


async def test_a_telegram_group_moves_for_all_who_share_it(users, add_user):
    """It keeps its ids. A user who already has the new address does not get it twice."""
    ada, bob, eve = [await add_user() for _ in range(3)]
    old, new = fresh_group(), fresh_group()
    ids = [(await add(users, one, old, "telegram")).json()["id"] for one in (ada, bob, eve)]
    ids[2] = (await add(users, eve, new, "telegram")).json()["id"]

    for _ in range(2):
        moved = {"user_id": ada, "id": ids[0], "address": str(new)}
        assert (await users.post("/destination-changes/moved", json=moved)).status_code == 204

    found = [one for user_id in (ada, bob, eve) for one in await sealed(users, user_id)]
    assert [str(one.id) for one in found] == ids
    assert len({one.key for one in found}) == 1
    assert await opened(users, bob) == [(str(new), None)]


async def test_a_user_has_at_most_twenty_destinations(users, add_user):
    """The limit also holds for simultaneous requests, and a known address is still accepted."""
    user_id, url = await add_user(), fresh_url()
    await add(users, user_id, url)

    answers = await asyncio.gather(*(add(users, user_id) for _ in range(MAX_DESTINATIONS)))

    assert [one.json()["code"] for one in answers if one.is_error] == ["too_many_destinations"]
    assert (await add(users, user_id, url)).status_code == 200
    path = f"/users/{user_id}/destinations"
    first = (await users.get(path, params={"limit": 15})).json()
    rest = (await users.get(path, params={"cursor": first["next_cursor"]})).json()
    assert len({one["id"] for one in first["destinations"] + rest["destinations"]}) == MAX_DESTINATIONS


async def test_a_suppressed_destination_is_left_out_of_all_contacts(users, add_user):
    """The entry is masked, is part of the export, and can be removed."""
    ada, bob, url = await add_user(), await add_user(), fresh_url()
    await asyncio.gather(add(users, ada, url), add(users, bob, url))

    entry = (await users.post("/suppressions", json={"destination": f"<{url}>", "reason": "manual"})).json()

    assert entry["destination"] == f"example.com/…{url[-4:]}"
    assert (await sealed(users, ada), await sealed(users, bob)) == ([], [])
    assert (await users.get(f"/users/{ada}/export")).json()["suppressions"] == [entry]
    await users.delete(f"/suppressions/{entry['id']}")
    assert len(await sealed(users, bob)) == 1


async def test_erasure_deletes_destinations(users, add_user, database):
    """Removed ones are deleted too, and no new one is accepted."""
    user_id = await add_user()
    await add(users, user_id)
    await users.delete(f"/users/{user_id}/destinations/{(await add(users, user_id)).json()['id']}")

    await users.delete(f"/users/{user_id}")

    export = (await users.get(f"/users/{user_id}/export")).json()
    assert (export["user"]["destinations"], export["removed_destinations"]) == ([], [])
    assert not await database.fetch("select from destinations where user_id = $1", user_id)
    assert (await add(users, user_id)).status_code == 410


async def test_audiences_count_a_destination_as_an_address(users, add_user):
    """A device does not count, and users who share a destination stay two recipients."""
    ada, bob, eve = people = [await add_user() for _ in range(3)]
    url = fresh_url()
    await asyncio.gather(add(users, ada, url), add(users, bob, url))
    await users.post(f"/users/{eve}/tokens", json={"provider": "fcm", "token": uuid4().hex})

    query = {"user_ids": people, "channel": "chat", "category": "general"}
    answer = await users.post("/reachable-users", json=query)

    assert answer.json()["address_keys"] == {ada: ada, bob: bob}


async def test_a_contact_without_destinations_has_no_bytes_for_them(users, add_user, valkey_url):
    """Neither in the cache, nor in the response to workers."""
    user_id = await add_user()

    answer = await users.post("/contacts", json={"user_ids": [user_id]})

    async with open_redis(valkey_url) as redis:
        assert b"destinations" not in answer.content + await redis.get(contact_key(user_id))


async def test_destinations_survive_a_new_service_secret(users, add_user, users_settings, service_token):
    """The key stays the same, and soon the old secret is not needed any more."""
    user_id, url, following = await add_user(), fresh_url(), "n" * 40
    first = (await add(users, user_id, url)).json()
    (before,) = await sealed(users, user_id)
    rotated = msgspec.structs.replace(
        users_settings, service_secret=following, old_service_secrets=(SERVICE_SECRET,)
    )

    async with (
        open_app(rotated, background=False) as app,
        client_of(app, partial(service_token, "users")) as client,
    ):
        await app.state.jobs.run("old_seals")
        assert await opened(client, user_id, following) == [(url, first["secret"])]
        assert (await add(client, user_id, url)).json() == first | {"secret": None}
        (current,) = await sealed(client, user_id)
        await app.state.jobs.run("old_seals")
        assert (current.key, await sealed(client, user_id)) == (before.key, [current])


DISCORD = "https://discord.com/api/webhooks/123/a-B_c"
TEAMS = "https://a1.2b.environment.api.powerplatform.com/workflows/9/invoke?api-version=1&sp=%2Frun"
SLACK = "https://hooks.slack.com/services/T1/B1/hidden"
SPACE = "https://chat.googleapis.com/v1/spaces/AAAAb-7wxyz/messages"
GOOGLE = f"{SPACE}?key=AIzaSy-hidden&token=a_B-hidden%3D"


@pytest.mark.parametrize(
    ("provider", "pasted", "stored"),
    [
        ("slack", f"\u200b <{SLACK}>\n", SLACK),
        ("slack", '"HTTPS://Talk.Example.com:443/hooks/aB#top"', "https://talk.example.com/hooks/aB"),
        ("discord", "https://discordapp.com/api/v10/webhooks/123/a-B_c/slack", DISCORD),
        ("discord", f"{DISCORD}?wait=false&amp;thread_id=77", f"{DISCORD}?thread_id=77"),
        ("teams", f"{TEAMS.replace('&', '&amp;')}\\u0026sig=a-\r\n  b", f"{TEAMS}&sig=a-b"),
        ("slack", f"{SLACK}/", SLACK),
        ("teams", re.sub(r"[?=&]", r"\\\g<0>", f"{TEAMS}&sig=a"), f"{TEAMS}&sig=a"),
        ("webhook", f"{TEAMS}&sig=a", f"{TEAMS}&sig=a"),
        ("slack", f"{TEAMS}&sig=a", f"{TEAMS}&sig=a"),  # a workflow can be written for any JSON
        ("teams", "http://[::1]:8025/flow?sig=1", "http://[::1]:8025/flow?sig=1"),
        ("google_chat", f"<{GOOGLE.replace('&', '&amp;')}>", GOOGLE),
        ("google_chat", f"{GOOGLE}&threadKey=orders", f"{GOOGLE}&threadKey=orders"),
        ("slack", GOOGLE, GOOGLE),
        ("webhook", SPACE, SPACE),
        ("telegram", -1001234567890, "-1001234567890"),
        ("telegram", " @Shop_News", "@shop_news"),
        ("telegram", "https://t.me/shop_news", "@shop_news"),
    ],
)
async def test_addresses_work_as_people_paste_them(users, add_user, provider, pasted, stored):
    """Workers get the normal form."""
    user_id = await add_user()

    await add(users, user_id, pasted, provider)

    assert [address for address, _ in await opened(users, user_id)] == [stored]


@pytest.mark.parametrize(
    ("provider", "address", "end"),
    [
        ("discord", f"{DISCORD}?thread_id=5", "-B_c"),
        ("teams", f"{TEAMS}&sig=0123wxyz&sv=1.0", "wxyz"),
        ("webhook", "https://example.com/in?token=0123wxyz&id=5", "wxyz"),
        ("google_chat", GOOGLE, "wxyz"),
    ],
)
async def test_shown_is_the_end_of_the_token(users, add_user, provider, address, end):
    """Other parameters may follow the token. Google Chat shows its space, and neither key nor token."""
    assert (await add(users, await add_user(), address, provider)).json()["shown"].endswith(f"/…{end}")


async def test_shown_hides_a_host_that_is_the_secret(users, add_user):
    """Without a path or a query, the first label of the host is the token."""
    added = await add(users, await add_user(), "https://eo1secret7wxyz.in.example.com", "webhook")

    assert added.json()["shown"] == "…wxyz.in.example.com"


async def test_a_trailing_slash_is_the_same_destination(users, add_user):
    """Requests go to the address that was given last, because a server may need the slash."""
    user_id, url = await add_user(), fresh_url()
    first = (await add(users, user_id, f"{url}?a=1")).json()

    again = await add(users, user_id, f"{url}/?a=1")

    assert (again.status_code, again.json()["id"]) == (200, first["id"])
    assert await opened(users, user_id) == [(f"{url}/?a=1", first["secret"])]


@pytest.mark.parametrize(
    ("fields", "cause"),
    [
        ({"address": "http://example.com/hidden"}, "https://"),
        ({"address": "https://example.com:hidden/"}, "port"),
        ({"address": "https://me:hidden@example.com/"}, "login"),
        ({"address": f"curl {SLACK}"}, "space"),
        ({"address": "https://example.com/…hidden"}, "shortened"),
        ({"address": "https://hooks.slack.com/services/hidden"}, "whole"),
        ({"address": "https://app.slack.com/client/hidden"}, "link opens the chat"),
        ({"address": f"{DISCORD}hidden"}, "`discord`"),
        ({"address": f"{DISCORD}?thread_id=hidden", "provider": "discord"}, "thread_id"),
        ({"address": f"{TEAMS}hidden", "provider": "teams"}, "`sig`"),
        ({"address": f"{TEAMS}hidden&sig=", "provider": "teams"}, "`sig`"),
        ({"address": f"{SPACE}?key=hidden", "provider": "google_chat"}, "URL in quotes"),
        ({"address": f"{SPACE}?key=&token=hidden", "provider": "google_chat"}, "not complete"),
        ({"address": GOOGLE.replace("/messages", ""), "provider": "google_chat"}, "not complete"),
        ({"address": "https://chat.google.com/room/hidden?cls=7", "provider": "google_chat"}, "opens"),
        ({"address": "https://mail.google.com/chat/u/0/#chat/hidden", "provider": "google_chat"}, "opens"),
        ({"provider": "google_chat"}, "`slack`"),
        ({"address": "slack", "provider": SLACK}, "`discord` `google_chat` `telegram`"),
        ({"address": "https://example.com/a\\hidden"}, "backslash"),
        ({"address": f"123456:{'hidden' * 6}", "provider": "telegram"}, "token of a bot"),
        ({"address": "https://t.me/+hidden", "provider": "telegram"}, "invitation"),
        ({"address": SLACK * 50}, "2000"),
        ({"name": SLACK}, "not secret"),
        ({"secret": "hidden"}, "Only the provider"),
        ({"address": "https://example.com/a", "provider": "webhook", "secret": "hidden"}, "whsec_"),
    ],
)
async def test_a_refusal_names_the_cause_and_not_the_address(users, add_user, fields, cause):
    """The caller may log the response."""
    answer = await add(users, await add_user(), **{"provider": "slack", "address": SLACK} | fields)

    assert answer.status_code == 422
    assert cause in answer.text.replace(",", "")
    assert "hidden" not in answer.text


async def test_installed_plugins_are_providers(users, users_settings, service_token, add_user):
    """The service never imports a plug-in. Without the package, stored destinations are still listed."""
    user_id = await add_user()
    with installed("raise SystemExit", chat={"acme.chat": "A", "nodot": "A"}, sms={"acme.sms": "A"}):
        async with (
            open_app(users_settings, background=False) as app,
            client_of(app, partial(service_token, "users")) as client,
        ):
            added = await add(client, user_id, provider="acme.chat")
            refused = await add(client, user_id, provider="acme.sms")

    assert added.status_code == 201
    assert (refused.status_code, refused.json()["code"]) == (422, "invalid_request")
    [error] = refused.json()["errors"]
    assert error["field"] == "$.provider"
    assert error["message"].endswith("`telegram`, `webhook`, `acme.chat`")
    assert (await add(users, user_id, provider="acme.chat")).status_code == 422
    [listed] = (await users.get(f"/users/{user_id}/destinations")).json()["destinations"]
    assert listed["provider"] == "acme.chat"


async def test_listed_hosts_can_use_http(users_settings, service_token, add_user):
    """The host and the port must both be listed. Such a destination can also be suppressed."""
    settings = msgspec.structs.replace(users_settings, chat_hosts=("ntfy:80", "talk.internal:8065"))
    expected = {
        "http://ntfy/orders": 201,
        "HTTP://Talk.Internal:8065/hooks/1": 201,
        "http://talk.internal/hooks/1": 422,
        "http://ntfy:8065/orders": 422,
        "http://ntfy.example.com/orders": 422,
        "ftp://ntfy:80/orders": 422,
    }
    user_id = await add_user()
    async with (
        open_app(settings, background=False) as app,
        client_of(app, partial(service_token, "users")) as client,
    ):
        for url, status in expected.items():
            assert (await add(client, user_id, url)).status_code == status, url
            suppressed = await client.post("/suppressions", json={"destination": url, "reason": "manual"})
            assert suppressed.status_code == status, url
        assert await sealed(client, user_id) == []
        await add(client, user_id, "http://ntfy:80/orders")
        assert await sealed(client, user_id) == []


async def test_replace_changes_a_url(users, add_user):
    """Only this user's other destinations of the provider are removed, even at the limit."""
    ada, bo = await add_user(), await add_user()
    old, new, group = fresh_url(), fresh_url(), fresh_group()
    await add(users, bo, old)
    await add(users, ada, group, "telegram")
    for url in (old, *(fresh_url() for _ in range(MAX_DESTINATIONS - 2))):
        (await add(users, ada, url)).raise_for_status()

    async def replace(address):
        body = {"provider": "webhook", "address": address}
        return await users.post(f"/users/{ada}/destinations", params={"replace": True}, json=body)

    assert (await replace("not a URL")).status_code == 422
    assert len(await opened(users, ada)) == MAX_DESTINATIONS
    first, again = await replace(new), await replace(new)
    assert (first.status_code, again.status_code, again.json()["id"]) == (201, 200, first.json()["id"])
    assert {address for address, _ in await opened(users, ada)} == {str(group), new}
    assert [address for address, _ in await opened(users, bo)] == [old]
