"""The back end of an application marks a topic in a user's inbox."""

from uuid import uuid4

import httpx
import msgspec
import pytest

from inbox.conftest import TEST_API_KEY
from support.polling import eventually

pytestmark = pytest.mark.expensive

READ = {"read": True}
AS_TEST_KEY = {"Authorization": f"Bearer {TEST_API_KEY}"}


async def unread(client, inbox, **query):
    page = (await client.get(inbox, params={"status": "unread", **query})).json()
    return sorted(one["title"] for one in page["items"])


async def wait_for_unread(client, inbox, count, **query):
    async def arrived():
        return len(await unread(client, inbox, **query)) == count

    await eventually(arrived)


async def test_marks_stay_in_their_topic_and_inbox(inboxes, world, user_id, person):
    """A topic marks only itself and a prefix all that it covers, by `ids` and `category`, for one user."""
    other = await world.add_user()
    await inboxes.deliver(other, "Other", topic="acme/1")
    topics = ("acme/1", "acme/17", "acme/2", "acme", "acme-2/1", None)
    ids = [str((await inboxes.deliver(user_id, str(topic), topic=topic))[0]) for topic in topics]
    await inboxes.deliver(user_id, "Offer", topic="acme/2", category="offers")
    async with inboxes.as_service("notifications:read", "notifications:write") as back_end:
        for topic, narrowed, left in (
            ("acme/1", {}, ["Offer", "acme", "acme/17", "acme/2"]),
            ("acme/", {"category": "offers,news"}, ["acme", "acme/17", "acme/2"]),
            ("acme/", {"ids": ids[2:]}, ["acme/17"]),
            ("acme/", {}, []),
        ):
            marked = await back_end.post(
                f"/users/{user_id}/inbox/mark", params={"topic": topic}, json=READ | narrowed
            )
            assert marked.json()["counts"]["unread"] == len([one for one in left if topic == "acme/"])
            assert await unread(person, "/inbox", topic="acme/") == left
        assert await unread(back_end, f"/users/{other}/inbox") == ["Other"]
    assert await unread(person, "/inbox") == ["None", "acme-2/1"]


async def test_invalid_marks_change_nothing(inboxes, user_id, person):
    """A mark needs a topic, a mark to set and the scope to write. It takes no `up_to`."""
    [item] = await inboxes.deliver(user_id, "Kept", topic="acme/1")
    mark = f"/users/{user_id}/inbox/mark"
    async with inboxes.as_service("notifications:write") as back_end:
        for query, body in (
            ("", READ),
            ("?topic=", READ),
            ("?topic=acme/*", READ),
            ("?topic=acme/", {}),
            ("?topic=acme/", {"read": False}),
            ("?topic=acme/", READ | {"up_to": str(item)}),
        ):
            assert (await back_end.post(mark + query, json=body)).status_code in {400, 422}, (query, body)
    async with inboxes.as_service("notifications:read") as reader:
        for client in (reader, person):
            assert (await client.post(f"{mark}?topic=acme/", json=READ)).status_code == httpx.codes.FORBIDDEN
    assert await unread(person, "/inbox") == ["Kept"]


async def test_mark_has_the_effects_of_the_users_own(installation):
    """An open bell updates and the fallback is cancelled. The audit log names only a mark that changes."""
    api, name = installation.api, uuid4().hex
    inbox = f"/v1/users/{name}x/inbox"
    notification = await installation.notify(
        name,
        "Comment",
        to={"external_id": f"{name}x", "email": f"{name}@example.com"},
        topic="acme/1",
        fallback={"channel": "email", "after_seconds": 3600, "unless": "displayed"},
        content={"email": {"subject": "Comment", "text": "Hello"}},
    )
    await wait_for_unread(api, inbox, 1)
    async with (
        installation.browser(await installation.token_for(f"{name}x")) as browser,
        browser.stream("GET", "/v1/inbox/stream") as stream,
    ):
        counts = (msgspec.json.decode(one[6:]) async for one in stream.aiter_lines() if one[:6] == "data: ")
        before = await anext(counts)
        for _ in range(2):
            (await api.post(f"{inbox}/mark?topic=acme/", json=READ)).raise_for_status()
        assert (await anext(one async for one in counts if one["revision"] > before["revision"]))[
            "unread"
        ] == 0
    first = (await api.get(f"/v1/notifications/{notification}")).json()

    async def is_cancelled():
        return (await api.get(f"/v1/notifications/{first['fallback_id']}")).json()["status"] == "cancelled"

    await eventually(is_cancelled)
    asked = {"service": "inbox", "subject": first["user_id"]}
    entries = (await api.get("/v1/audit-log", params=asked)).json()["entries"]
    assert [one["action"] for one in entries] == ["inbox_messages.marked"]


async def test_marks_keep_the_sandbox_apart(installation):
    """A test key marks only test messages. A live key marks them only with `sandbox`."""
    api, name = installation.api, f"s{uuid4().hex}"
    inbox = f"/v1/users/{name}/inbox"
    for topic in ("a", "b", "c"):
        await installation.notify(name, topic, topic=topic)
        request = {"request_id": name + topic, "channel": "inbox", "to": {"external_id": name}}
        request |= {"topic": topic, "category": "general", "content": {"inbox": {"title": topic}}}
        (await api.post("/v1/notifications", json=request, headers=AS_TEST_KEY)).raise_for_status()
    await wait_for_unread(api, inbox, 3)
    await wait_for_unread(api, inbox, 3, sandbox=True)
    await api.post(f"{inbox}/mark?topic=a", json=READ)
    await api.post(f"{inbox}/mark?topic=b", json=READ, headers=AS_TEST_KEY)
    await api.post(f"{inbox}/mark?topic=c&sandbox=true", json=READ)
    assert (await unread(api, inbox), await unread(api, inbox, sandbox=True)) == (["b", "c"], ["a"])


async def test_mark_follows_a_merge(installation):
    """Right after a merge, a mark reaches the messages of the user who was merged."""
    api, kept, merged = installation.api, f"k{uuid4().hex}", f"m{uuid4().hex}"
    for name in (kept, merged):
        await installation.notify(name, "Comment", topic="acme/1")
        await wait_for_unread(api, f"/v1/users/{name}/inbox", 1)
    (await api.post(f"/v1/users/{kept}/merge", json={"from": merged})).raise_for_status()
    (await api.post(f"/v1/users/{kept}/inbox/mark?topic=acme/", json=READ)).raise_for_status()
    items = (await api.get(f"/v1/users/{kept}/inbox")).json()["items"]
    assert [bool(one["read_at"]) for one in items] == [True, True]
