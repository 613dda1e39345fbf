"""A cancel with `withdraw` takes a thing back from inboxes, digests and fallbacks."""

import asyncio
import signal
from dataclasses import dataclass, field
from datetime import timedelta
from uuid import uuid4

import asyncpg
import httpx
import msgspec
import pytest

from inbox.conftest import API_KEY, TEST_API_KEY, Installation
from support.locks import until_waiting
from support.polling import eventually
from support.ports import free_port
from support.servers import provision
from support.serving import service_process, serving
from support.timeouts import TIMEOUT
from tidings.gateway.app import open_app
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

CANCEL = "/v1/notifications/cancel"
WAITING = "status in ('accepted', 'queued', 'retrying', 'parked')"
BASIC_FIELDS = ("user_id", "channel", "template_id", "reason", "since", "until")
DIGESTS = """
select jsonb_path_query_array(message, '$.variables.events[*].variables.text')::text
from gateway.notifications where topic ^@ $1 and channel = 'email' and status in ('accepted', 'queued')
"""


@dataclass
class Wiki:
    """An application of one test. Its topics, request ids and users begin with `name`."""

    installation: Installation
    admin: asyncpg.Connection
    name: str = field(default_factory=lambda: uuid4().hex)

    async def post(self, path, body, key=API_KEY):
        headers = {"Authorization": f"Bearer {key}"}
        response = await self.installation.api.post(path, json=body, headers=headers)
        assert response.is_success, response.text
        return response.json()

    async def send(self, title, topic, *, to="ada", key=API_KEY, **fields):
        """Send an inbox message, whose request id ends with its title."""
        request = {
            "request_id": self.name + title,
            "channel": "inbox",
            "to": {"external_id": self.name + to},
            "topic": self.name + topic,
            "category": "general",
            "content": {"inbox": {"title": title}},
        }
        return await self.post("/v1/notifications", request | fields, key)

    async def comment(self, text):
        """Tell the followers of the page in their inboxes, and in their digests."""
        request = {
            "request_id": self.name + text,
            "channel": "inbox",
            "also": ["email"],
            "to": {"followers": True},
            "topic": f"{self.name}/page",
            "template_id": "wiki-comment",
            "variables": {"text": text},
        }
        await self.post("/v1/notifications", request)

    async def add_followers(self, count):
        names = [f"{self.name}{number}" for number in range(count)]
        for name in names:
            await self.installation.world.add_user(external_id=name, email=f"{name}@example.com")
        await self.post(f"/v1/topics/{self.name}%2Fpage/followers", {"add": names})

    async def withdraw(self, key=API_KEY, **wanted):
        """Select as the clients do."""
        given = {name: self.name + value for name, value in wanted.items()}
        which = {"request_ids": [given["request_id"]]} if [*given] == ["request_id"] else {"filter": given}
        return await self.post(CANCEL, {**which, "withdraw": True}, key)

    async def titles(self, user="ada", **query):
        page = await self.installation.api.get(f"/v1/users/{self.name}{user}/inbox", params=query)
        return sorted(one["title"] for one in page.json()["items"])

    async def count(self, table, condition):
        statement = f"select count(*) from {table} where topic ^@ $1 and {condition}"  # noqa: S608 - our texts
        return await self.admin.fetchval(statement, self.name)

    async def until_none(self, condition=f"channel = 'inbox' and {WAITING}"):
        """Wait until no notification meets the condition: by default, until all messages have arrived."""

        async def is_done():
            return not await self.count("gateway.notifications", condition)

        await eventually(is_done)

    async def close_digests(self):
        """Close the digests, which then wait for an email service. Returns the texts in each."""
        due = "update gateway.notifications set send_at = now(), dispatch_at = now()"
        await self.admin.execute(f"{due} where topic ^@ $1 and status = 'scheduled'", self.name)
        await self.until_none("status = 'scheduled'")
        return await self.digests()

    async def digests(self):
        return [msgspec.json.decode(row[0]) for row in await self.admin.fetch(DIGESTS, self.name)]

    async def new_key(self, *scopes):
        return (await self.post("/v1/api-keys", {"name": uuid4().hex, "scopes": scopes}))["key"]


@pytest.fixture(scope="module")
async def comments(world):
    category = {"name": "Comments", "digest": {"template_id": "wiki-digest", "every": "2h"}}
    (await world.users.http.put("/categories/wiki", json=category)).raise_for_status()
    comment = {"email": {"subject": "News", "text": "{{ text }}"}, "inbox": {"title": "{{ text }}"}}
    digest = {"email": {"subject": "News", "text": "{{ count }}"}}
    for name, content in (("wiki-comment", comment), ("wiki-digest", digest)):
        await world.templates.add("/templates", {"id": name, "category": "wiki", "content": {"en": content}})


@pytest.fixture
def admin_url(gateway_settings):
    return gateway_settings.database_url.replace("tidings_gateway", "postgres")


@pytest.fixture
async def wiki(installation, admin_url, comments):
    del comments
    admin = await asyncpg.connect(admin_url)
    yield Wiki(installation, admin)
    await admin.close()


async def test_comment_for_many_followers(wiki):
    """One call takes a comment out of 200 inboxes and digests. Open bells update, and it is audited."""
    await wiki.add_followers(200)
    for text in ("first", "rude", "last"):
        await wiki.comment(text)
    await wiki.until_none()
    token = await wiki.installation.token_for(f"{wiki.name}0")
    async with wiki.installation.browser(token) as browser, browser.stream("GET", "/v1/inbox/stream") as bell:
        unread = (
            msgspec.json.decode(line[6:])["unread"]
            async for line in bell.aiter_lines()
            if line.startswith("data: ")
        )
        assert await anext(unread) == 3
        answer = await wiki.withdraw(request_id="rude")
        while await anext(unread) != 2:
            pass
    assert (answer["cancelled"], answer["withdrawn"], answer["left"]) == (200, 200, 0)
    assert await wiki.titles("199") == ["first", "last"]
    assert await wiki.close_digests() == [["first", "last"]] * 200
    again = await wiki.withdraw(request_id="rude")
    assert (again["cancelled"], again["withdrawn"], again["left"]) == (0, 0, 0)
    log = await wiki.installation.api.get(
        "/v1/audit-log?service=inbox&action=inbox_messages.withdrawn&limit=2"
    )
    assert sum(one["detail"]["withdrawn"] for one in log.json()["entries"]) == 200


async def test_closed_digest_is_replaced(wiki):
    """A digest that is built but not sent is replaced by one without the comment."""
    await wiki.add_followers(2)
    for text in ("first", "rude", "last"):
        await wiki.comment(text)
    await wiki.until_none()
    assert await wiki.close_digests() == [["first", "rude", "last"]] * 2
    assert (await wiki.withdraw(request_id="rude", user_id="0"))["left"] == 0
    assert sorted(await wiki.digests()) == [["first", "last"], ["first", "rude", "last"]]
    assert (await wiki.withdraw(request_id="rude"))["cancelled"] == 1
    assert await wiki.digests() == [["first", "last"]] * 2
    await wiki.withdraw(topic="/")
    assert await wiki.digests() == []


async def test_many_closed_digests_take_several_calls(wiki):
    """One call replaces 25 closed digests, and says how many are left."""
    await wiki.add_followers(27)
    for text in ("first", "rude", "last"):
        await wiki.comment(text)
    await wiki.until_none()
    await wiki.close_digests()
    answers = [await wiki.withdraw(request_id="rude") for _ in range(2)]
    assert [(one["cancelled"], one["left"]) for one in answers] == [(25, 2), (2, 0)]
    assert await wiki.digests() == [["first", "last"]] * 27


async def test_digests_that_a_request_has_left_behind(wiki):
    """A digest that a failed request has cancelled is replaced, and one that was too late is forgotten."""
    await wiki.add_followers(2)
    for text in ("first", "last"):
        await wiki.comment(text)
    await wiki.close_digests()
    end_and_note = """
    with ended as (
        update gateway.notifications set status = $2, updated_at = now() - interval '1 hour'
        where id = (
            select id from gateway.notifications
            where topic ^@ $1 and channel = 'email' and status in ('accepted', 'queued') order by id limit 1
        )
        returning id, user_id
    )
    insert into gateway.withdrawn_digests select * from ended
    """
    for status in ("sent", "cancelled"):
        await wiki.admin.execute(end_and_note, wiki.name, status)
    await eventually(lambda: wiki.admin.fetchval("select count(*) = 0 from gateway.withdrawn_digests"))
    assert await wiki.digests() == [["first", "last"]]


async def test_request_id_of_a_test_key(wiki):
    """A live key with all scopes does not cancel a waiting test notification with the same request id."""
    later = (now() + timedelta(days=1)).isoformat()
    for key in (API_KEY, TEST_API_KEY):
        await wiki.send("a", "/1", key=key, send_at=later)
    for key in (API_KEY, TEST_API_KEY):
        assert (await wiki.withdraw(key, request_id="a"))["cancelled"] == 1


async def test_prefix_withdraws_its_own_topic(wiki):
    """The message about a workspace itself goes with those below it. Similar names stay."""
    for topic in ("acme", "acme/1", "acme-2", "acme2"):
        await wiki.send(topic, topic)
    await wiki.until_none()
    assert (await wiki.withdraw(topic="acme/"))["withdrawn"] == 2
    assert await wiki.titles() == ["acme-2", "acme2"]


async def test_only_matching_messages(wiki):
    """Other users, workspaces and sandboxes keep their messages. So does everyone without the option."""
    await wiki.send("a", "acme/1")
    await wiki.send("b", "acme-2/1")
    await wiki.send("c", "acme/1", to="bob")
    await wiki.send("d", "acme/1", key=TEST_API_KEY)
    await wiki.send("e", "acme/10")
    await wiki.until_none()
    assert "withdrawn" not in await wiki.post(CANCEL, {"filter": {"topic": f"{wiki.name}acme/"}})
    counted = await wiki.post(
        f"{CANCEL}/dry-run", {"filter": {"topic": f"{wiki.name}acme/"}, "withdraw": True}
    )
    assert (counted["left"], counted["withdrawn"]) == (3, 0)
    assert (await wiki.withdraw(user_id="unknown"))["withdrawn"] == 0
    assert (await wiki.withdraw(topic="acme/1", user_id="ada"))["withdrawn"] == 1
    assert [await wiki.titles(), await wiki.titles(sandbox=True)] == [["b", "e"], ["d"]]
    assert (await wiki.withdraw(TEST_API_KEY, topic="acme/"))["withdrawn"] == 1
    assert [await wiki.titles("bob"), await wiki.titles(sandbox=True)] == [["c"], []]
    assert (await wiki.withdraw(topic="acme/"))["withdrawn"] == 2
    assert await wiki.titles() == ["b"]


async def test_message_outlives_its_notification(wiki):
    """Without the notification, a key withdraws its own message by its request id, and no other key's."""
    own, other = [await wiki.new_key("notifications:write") for _ in range(2)]
    await wiki.send("a", "/1", key=own)
    await wiki.send("a", "/1", key=other, to="bob")
    await wiki.until_none()
    await wiki.admin.execute("delete from gateway.notifications where topic ^@ $1", wiki.name)
    await wiki.post(CANCEL, {"request_ids": [f"{wiki.name}a"], "withdraw": True}, own)
    assert [await wiki.titles(), await wiki.titles("bob")] == [[], ["a"]]
    request = {"filter": {"topic": f"{wiki.name}/"}, "withdraw": True}
    refused = await wiki.installation.api.post(
        CANCEL, json=request, headers={"Authorization": f"Bearer {own}"}
    )
    assert refused.json()["code"] == "missing_scope"


async def test_old_message_of_a_merged_user(wiki):
    """A message that release 1.3 has stored is found by its user, also after a merge."""
    for title, user in (("a", "bob"), ("b", "bob"), ("c", "ada")):
        await wiki.send(title, "/1", to=user)
    await wiki.until_none()
    await wiki.admin.execute(
        "update inbox.items set request_id = null, owner = null where topic ^@ $1", wiki.name
    )
    await wiki.post(f"/v1/users/{wiki.name}ada/merge", {"from": f"{wiki.name}bob"})
    assert (await wiki.withdraw(user_id="ada"))["withdrawn"] == 3


async def test_fallback_is_cancelled(wiki):
    """The email that waits in case the message is not seen is cancelled."""
    await wiki.add_followers(1)
    content = {"inbox": {"title": "a"}, "email": {"subject": "a", "text": "a"}}
    fallback = {"channel": "email", "after_seconds": 3600, "unless": "displayed"}
    await wiki.send("a", "/1", to="0", content=content, fallback=fallback)
    await wiki.until_none()
    answer = await wiki.withdraw(request_id="a")
    assert (answer["cancelled"], answer["withdrawn"]) == (1, 1)


@pytest.mark.parametrize("wanted", [{"topic": "/1"}, {"request_id": "a"}])
async def test_message_that_is_being_stored(wiki, admin_url, wanted):
    """A message whose worker is too far to be cancelled never appears."""
    other = await asyncpg.connect(admin_url)
    # Only the statement that stores messages waits for this lock, before it locks an inbox.
    await other.execute("""
        create function inbox.hold() returns trigger language plpgsql as $$ begin
            if current_query() like '%as latest%' then
                set local lock_timeout = 0;
                perform pg_advisory_xact_lock(126);
            end if;
            return null;
        end $$;
        create trigger hold before insert on inbox.inboxes for each statement execute function inbox.hold();
        select pg_advisory_lock(126)
    """)
    try:
        await wiki.send("a", "/1")
        await until_waiting(wiki.admin, "with given as")
        assert (await wiki.withdraw(**wanted))["refused"] == 1
    finally:
        await other.close()
        await wiki.admin.execute("drop function inbox.hold cascade")
    await wiki.until_none()
    assert await wiki.titles() == []


async def test_many_messages_are_paged(wiki):
    """A request withdraws 1,000 messages, and `left` counts the others."""
    fill = """
    insert into inbox.items (user_id, id, sandbox, arrived, category, content, created_at, topic)
    select gen_random_uuid(), gen_random_uuid(), false, 0, 'orders', '{}', now(), $1
    from generate_series(1, 1200)
    """
    await wiki.admin.execute(fill, f"{wiki.name}/1")
    pages = [await wiki.withdraw(topic="/") for _ in range(2)]
    assert [(one["withdrawn"], one["left"]) for one in pages] == [(1000, 200), (200, 0)]


@pytest.mark.parametrize(
    "selection",
    [
        {"group_id": str(uuid4())},
        {"filter": {"topic": "a", "template_id": "b"}},
        {"filter": {"topic": "a"}, "before": str(uuid4())},
        {"filter": {}},
        {"filter": {"topic": "a"} | dict.fromkeys(BASIC_FIELDS)},
    ],
)
async def test_selection_that_an_inbox_cannot_follow(installation, selection):
    """It is rejected, so that no more and no less is withdrawn than the caller meant."""
    response = await installation.api.post(CANCEL, json={**selection, "withdraw": True})
    assert response.status_code == httpx.codes.UNPROCESSABLE_ENTITY


async def test_inbox_service_without_the_call(installation, gateway_settings):
    """If the inbox service answers 404, as an older release does, the request fails."""
    settings = msgspec.structs.replace(
        gateway_settings, port=free_port(), inbox_url=f"{gateway_settings.inbox_url}/older"
    )
    async with (
        open_app(settings, background=False) as app,
        serving(app, settings.port) as url,
        httpx.AsyncClient(base_url=url, headers=installation.api.headers, timeout=TIMEOUT) as api,
    ):
        response = await api.post(CANCEL, json={"filter": {"topic": "a"}, "withdraw": True})
    assert (response.status_code, response.json()["code"]) == (503, "inbox_unavailable")


@pytest.mark.long
async def test_worker_is_killed(wiki, settings, gateway_settings, admin_url):
    """Of a thousand messages that are on their way when a worker is killed, none stays or appears later."""
    await wiki.add_followers(250)
    doomed_settings = msgspec.structs.replace(
        settings,
        port=free_port(),
        broker_url=gateway_settings.broker_url,
        database_url=await provision(admin_url, "inbox"),
    )
    request = {"channel": "inbox", "to": {"followers": True}, "topic": f"{wiki.name}/page"}
    request |= {"category": "general", "content": {"inbox": {"title": "News"}}}
    async with service_process("inbox", doomed_settings) as doomed:
        await asyncio.gather(
            *(wiki.post("/v1/notifications", {**request, "request_id": uuid4().hex}) for _ in range(4))
        )
        await eventually(lambda: wiki.count("inbox.items", "true"))
        await doomed.end(signal.SIGKILL)
    assert await wiki.count("gateway.notifications", WAITING)
    while (await wiki.withdraw(topic="/"))["left"]:
        pass
    assert await wiki.count("inbox.items", "not hidden") == 0
    await wiki.until_none()
    assert await wiki.count("inbox.items", "not hidden") == 0
