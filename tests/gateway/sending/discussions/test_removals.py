"""A user who is removed from a topic gets nothing that was waiting."""

import asyncio
from datetime import timedelta
from urllib.parse import quote

import pytest

from gateway.conftest import TEST_API_KEY
from gateway.sending.discussions.test_closed_digests import parked
from support.locks import until_waiting
from support.polling import eventually
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive


async def leave(discussion, user_id, topic=""):
    return await discussion.call("DELETE", f"users/{user_id}/topics", topic=discussion.prefix + topic)


async def test_removal_from_a_prefix(discussion):
    """Held, scheduled and parked notifications are cancelled, but not those of other people or topics."""
    ada, grace = await discussion.person("a/1"), await discussion.person()
    await discussion.sleep(ada)
    later = (now() + timedelta(days=1)).isoformat()
    gone = [
        await discussion.comment("a/1"),
        await discussion.comment("a", user_id=ada, send_at=later),
        await discussion.comment("a/1", template_id="mention"),
    ]
    kept = [await discussion.comment("a1", user_id=ada), await discussion.comment("a/1", user_id=grace)]
    await discussion.wait_for(gone[2], "parked")
    changed = await leave(discussion, ada, "a/")
    assert (changed["removed"], changed["cancelled"]) == (1, 3)
    assert await discussion.states(*gone, *kept) == ["cancelled"] * 3 + ["scheduled"] * 2
    assert "removed from the topic" in (await discussion.read(gone[0], "/explain"))["summary"]


async def test_removal_needs_a_live_key(discussion, monkeypatch):
    """A test key removes no follower. A live key does, and cancels test notifications too."""
    ada = await discussion.person("1")
    live = await discussion.comment("1")
    with monkeypatch.context() as changes:
        changes.setitem(discussion.gateway.headers, "Authorization", f"Bearer {TEST_API_KEY}")
        test = await discussion.comment("1")
        refused = await discussion.gateway.delete(
            f"/v1/users/{ada}/topics", params={"topic": discussion.prefix}
        )
    assert (refused.status_code, await discussion.states(live)) == (403, ["scheduled"])
    changed = await leave(discussion, ada)
    assert await discussion.states(live, test) == ["cancelled", "cancelled"]
    assert (changed["removed"], changed["cancelled"]) == (1, 2)


async def test_removal_is_repeated_after_a_crash(discussion):
    """If only the user service got the first request, the second one cancels."""
    ada = await discussion.person("1")
    event = await discussion.comment("1")
    path = f"topics/{discussion.prefix}1/followers"
    (await discussion.world.users.http.post(f"/{path}", json={"remove": [ada]})).raise_for_status()
    responses = [await discussion.call("POST", path, {"remove": [ada]}) for _ in range(2)]
    assert [(one["removed"], one["cancelled"]) for one in responses] == [(0, 1), (0, 0)]
    assert await discussion.states(event) == ["cancelled"]


async def test_event_that_is_committed_after_the_removal(discussion, admin):
    """It has read the followers before, and is cancelled before it is published."""
    ada = await discussion.person("1")
    async with admin.transaction():
        await admin.execute("lock table stored_responses in share mode")
        sending = asyncio.create_task(discussion.comment("1", template_id="mention"))
        await until_waiting(admin, "insert into stored_responses")
        assert (await leave(discussion, ada))["cancelled"] == 0
    event = await discussion.read(await sending)
    assert (event["user_id"], event["status"]) == (ada, "cancelled")


async def test_late_event_of_a_gateway_that_died(discussion, admin):
    """A job cancels it, but not an event from after the removal. Then the removal is forgotten."""
    ada = await discussion.person("1")
    await leave(discussion, ada)
    late, new = [await discussion.comment("1", user_id=ada) for _ in range(2)]
    earlier = "update notifications set accepted_at = now() - interval '1 hour' where id = $1"
    await admin.execute(earlier, late)
    await admin.execute(
        "update removals set removed_at = removed_at - interval '1 minute', look_again_at = '-infinity'"
    )
    await eventually(lambda: admin.fetchval("select not exists (select from removals)"))
    assert await discussion.states(late, new) == ["cancelled", "scheduled"]


async def test_closed_digest_is_replaced(discussion, closing):
    """The other events get one new digest, also after two removals at once. The old one cannot be sent."""
    ada = await discussion.person("1", "2", "3")
    events = [await discussion.comment(topic, f"on{topic}") for topic in "1233"]
    old = await parked(discussion, closing, ada, events)
    await asyncio.gather(leave(discussion, ada, "1"), leave(discussion, ada, "2"))
    new = (await discussion.read(events[2]))["digest_id"]
    await discussion.wait_for(new, "parked")
    assert await discussion.find(user_id=ada, status=["accepted", "queued", "parked"]) == [new]
    assert await discussion.find(digest_id=new) == events[2:]
    assert (await discussion.read(new, "/content"))["email"]["text"].strip() == "2: on3 on3"
    summary = (await discussion.read(events[0], "/explain"))["summary"]
    assert summary.endswith("The digest was cancelled: The user was removed from the topic.")
    assert (await discussion.gateway.post(f"/v1/notifications/{old}/repeat", json={})).status_code == 410


async def test_replacing_a_digest_survives_a_crash(discussion, admin, closing):
    """If the digest was cancelled, but not replaced, a repeated request replaces it."""
    ada = await discussion.person("1", "2")
    events = [await discussion.comment(topic) for topic in "122"]
    old = await parked(discussion, closing, ada, events)
    await admin.execute("insert into withdrawn_digests values ($1, $2)", old, ada)
    await discussion.call("POST", f"notifications/{old}/cancel")
    await leave(discussion, ada, "1")
    new = (await discussion.wait_for(events[1], "suppressed"))["digest_id"]
    assert [await discussion.find(digest_id=one) for one in (old, new)] == [events[:1], events[1:]]


@pytest.mark.parametrize("status", ["dead_lettered", "sent"])
async def test_cancelled_copy_of_a_digest(discussion, admin, status):
    """Its other events get a new digest, even a single one, unless the original has been sent."""
    ada = await discussion.person("1", "2")
    events = [await discussion.comment(topic) for topic in "12"]
    old = await discussion.close(*events)
    await discussion.wait_for(old, "sent")
    await discussion.sleep(ada)
    copy = (await discussion.call("POST", f"notifications/{old}/repeat", {}))["id"]
    await discussion.wait_for(copy, "parked")
    await admin.execute("update notifications set status = $2 where id = $1", old, status)
    await leave(discussion, ada, "1")
    assert await discussion.states(copy) == ["cancelled"]
    new = (await discussion.read(events[1]))["digest_id"]
    assert await discussion.find(digest_id=new) == (events if status == "sent" else events[1:])
    assert (new == old) == (status == "sent")


async def test_sent_digest_stays(discussion):
    """A removal changes nothing about a digest that was sent."""
    ada = await discussion.person("1", "2")
    events = [await discussion.comment(topic) for topic in "12"]
    digest = await discussion.close(*events)
    await discussion.wait_for(digest, "sent")
    assert (await leave(discussion, ada, "1"))["cancelled"] == 0
    assert await discussion.find(user_id=ada) == [*events, digest]


async def test_repeat_of_a_repeated_digest(discussion):
    """A waiting copy of a digest is cancelled, however many repeats lie between it and its events."""
    ada = await discussion.person("1")
    digest = await discussion.close(*[await discussion.comment("1") for _ in range(2)])
    await discussion.wait_for(digest, "sent")
    first = (await discussion.call("POST", f"notifications/{digest}/repeat", {}))["id"]
    await discussion.wait_for(first, "sent")
    await discussion.sleep(ada)
    second = (await discussion.call("POST", f"notifications/{first}/repeat", {}))["id"]
    await discussion.wait_for(second, "parked")
    await leave(discussion, ada, "1")
    assert await discussion.states(second) == ["cancelled"]


async def test_topic_with_signs_of_an_address(discussion):
    """A removal also cancels if the topic in its path has signs with a meaning in URLs."""
    topic, ada = f"#general?{discussion.prefix}/50%2F", await discussion.person()
    body = {"request_id": ada, "channel": "email", "template_id": "remark", "variables": {"text": "Hello"}}
    await discussion.call("POST", "notifications", body | {"topic": topic, "user_id": ada})
    changed = await discussion.call("POST", f"topics/{quote(topic)}/followers", {"remove": [ada]})
    assert (changed["topic"], changed["cancelled"]) == (topic, 1)
