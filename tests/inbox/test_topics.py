"""Topics and icons of messages: a workspace has its own part of an inbox."""

from uuid import uuid4

import httpx
import msgspec
import pytest

from inbox.conftest import a_message
from support.polling import eventually

WORKSPACE = {"topic": "workspace:4/"}


@pytest.fixture
async def newest(inboxes, user_id):
    """The id of the last of five messages."""
    await inboxes.deliver(user_id, "Issue", topic="workspace:4/issue:1")
    await inboxes.deliver(user_id, "Offer", topic="workspace:4/issue:17", category="offers")
    await inboxes.deliver(user_id, "Elsewhere", topic="workspace:44/issue:1")
    await inboxes.deliver(user_id, "No topic")
    [last] = await inboxes.deliver(user_id, "Workspace", topic="workspace:4")
    return str(last)


async def listed(client, path="/inbox", **query):
    page = (await client.get(path, params=query)).json()
    return [one["title"] for one in page["items"]], page["counts"]["unread"]


async def test_filter_by_topic(inboxes, user_id, person, newest):
    """A topic selects only itself, and a prefix also all below it, in lists and in counts."""
    assert await listed(person, **WORKSPACE) == (["Workspace", "Offer", "Issue"], 3)
    assert await listed(person, topic="workspace:4") == (["Workspace"], 1)
    assert await listed(person, topic="workspace:4/issue:1") == (["Issue"], 1)
    assert await listed(person, topic="workspace:_/") == ([], 0)
    assert await listed(person, **WORKSPACE, category="offers") == (["Offer"], 3)
    counts = (await person.get("/inbox/counts", params={**WORKSPACE, "category": "orders"})).json()
    assert (counts["unread"], counts["newest"]) == (2, newest)
    async with inboxes.as_service("notifications:read") as back_end:
        assert await listed(back_end, f"/users/{user_id}/inbox", **WORKSPACE) == (
            ["Workspace", "Offer", "Issue"],
            3,
        )
        assert (await back_end.get(f"/users/{user_id}/inbox/counts", params=WORKSPACE)).json()["unread"] == 3
    assert (await person.get("/inbox", params={"topic": "x" * 201})).is_client_error


async def test_marks_stay_in_their_topic(person, newest):
    """Marking all as read leaves other workspaces alone, and each response counts only this one."""
    marked = await person.post("/inbox/mark", params=WORKSPACE, json={"read": True, "up_to": newest})
    assert marked.json()["counts"]["unread"] == 0
    assert await listed(person, status="unread") == (["No topic", "Elsewhere"], 2)
    item = marked.json()["counts"]["newest"]
    changed = (await person.patch(f"/inbox/{item}", params=WORKSPACE, json={"read": False})).json()
    assert (changed["item"]["topic"], changed["counts"]["unread"]) == ("workspace:4", 1)


async def test_messages_after_a_revision(inboxes, user_id, person):
    """`after` lists the messages that are new since some counts, whatever was marked in between."""
    [old] = await inboxes.deliver(user_id, "Old")
    revision = (await person.get("/inbox/counts")).json()["revision"]
    await person.patch(f"/inbox/{old}", json={"read": True})
    await inboxes.deliver(user_id, "New")
    assert await listed(person, after=revision) == (["New"], 1)


async def test_streams_count_their_topic(installation):
    """Two streams of one person each get the counts of their own filter."""
    name = uuid4().hex

    async def unread(stream):
        async for line in stream.aiter_lines():
            if line.startswith("data: ") and (counts := msgspec.json.decode(line[6:]))["revision"] == 3:
                return counts["unread"]
        return None

    async with (
        installation.browser(await installation.token_for(name)) as browser,
        browser.stream("GET", "/v1/inbox/stream") as whole,
        browser.stream("GET", "/v1/inbox/stream", params={**WORKSPACE, "category": "orders"}) as part,
    ):
        for topic, category in (("4/a", "orders"), ("4/a", "offers"), ("5/a", "orders")):
            await installation.notify(name, "Hello", topic=f"workspace:{topic}", category=category)
        assert (await unread(whole), await unread(part)) == (3, 1)
        assert (await browser.get("/v1/inbox/stream", params={"topic": "x" * 201})).is_client_error


async def test_icon_is_https_or_left_out(installation):
    """A wrong icon is rejected where it is written. From a variable, the message arrives without it."""
    name, api, avatar = uuid4().hex, installation.api, "https://cdn.example/ada.png"
    template = {"id": name, "category": "orders", "default_locale": "en"}
    request = {"channel": "inbox", "to": {"external_id": name}}
    wrong = {"inbox": {"title": "Hello", "icon": "http://cdn.example/ada.png"}}
    for path, body in (
        ("/v1/notifications", {**request, "category": "general", "request_id": name, "content": wrong}),
        ("/v1/templates", {**template, "content": {"en": wrong}}),
    ):
        refused = await api.post(path, json=body)
        assert refused.status_code == httpx.codes.UNPROCESSABLE_ENTITY
        assert "is not an `https:` address" in refused.text
    content = {"en": {"inbox": {"title": "From {{ avatar }}", "icon": "{{ avatar }}"}}}
    (await api.post("/v1/templates", json={**template, "content": content})).raise_for_status()
    icons = {avatar: avatar, "javascript:alert(1)": None, "/ada.png": None, "": None}
    for given in icons:
        filled = {"request_id": uuid4().hex, "template_id": name, "variables": {"avatar": given}}
        (await api.post("/v1/notifications", json={**request, **filled})).raise_for_status()
    async with installation.browser(await installation.token_for(name)) as browser:

        async def arrived():
            return (await browser.get("/v1/inbox/counts")).json()["unread"] == len(icons)

        await eventually(arrived)
        items = (await browser.get("/v1/inbox")).json()["items"]
    assert {one["title"].removeprefix("From").strip(): one["icon"] for one in items} == icons


async def test_avatar_of_the_actor(installation, inboxes, user_id, person):
    """`actor.avatar` is the icon. If the actor has none, or there is no actor, the message still arrives."""
    name, api, avatar = uuid4().hex, installation.api, "https://cdn.example/grace.png"
    content = {"en": {"inbox": {"title": "From {{ actor.name }}", "icon": "{{ actor.avatar }}"}}}
    template = {"id": name, "category": "orders", "default_locale": "en", "content": content}
    (await api.post("/v1/templates", json=template)).raise_for_status()
    grace = await inboxes.world.add_user(name="Grace", attributes={"avatar": avatar})
    for actor in (str(grace), str(await inboxes.world.add_user(name="Bo")), None):
        message = a_message(user_id, "", actor_id=actor)
        await inboxes.send(msgspec.structs.replace(message, template_id=name, content=None))
        await inboxes.reports.settled(message.notification_id)
    items = (await person.get("/inbox")).json()["items"]
    assert [(one["title"], one["icon"]) for one in items] == [
        ("From Someone", None),
        ("From Bo", None),
        ("From Grace", avatar),
    ]
