"""Events and digests in searches, explanations, statistics, exports and repeats."""

from datetime import timedelta

import pytest

from support.polling import eventually
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive


async def test_filter_by_topic(discussion):
    """A topic finds only itself, and a prefix also all below it, for searching and cancelling."""
    ada, actor = await discussion.person(), await discussion.person()
    topics = ["a", "a/1", "a/ü/%", "a0", "a.", "A/1"]
    ids = [await discussion.comment(topic, user_id=ada, actor=actor) for topic in topics]
    below = f"{discussion.prefix}a/"
    assert await discussion.find(topic=discussion.prefix) == ids
    assert await discussion.find(topic=f"{discussion.prefix}a") == ids[:1]
    assert await discussion.find(topic=below, user_id=ada, status="scheduled") == ids[:3]
    found = await discussion.read(ids[1])
    assert (found["topic"], found["actor_id"], found["digest_id"]) == (f"{below}1", actor, None)
    await discussion.call("POST", "notifications/cancel", {"filter": {"topic": below}})
    assert await discussion.find(topic=discussion.prefix, status="cancelled") == ids[:3]


async def test_cancelling_a_large_group(discussion, admin):
    """Each request cancels up to 1,000, and no notification is counted twice."""
    first = await discussion.comment("1", user_id=await discussion.person())
    await admin.execute(
        """
        insert into notifications
        select (jsonb_populate_record(n, jsonb_build_object('id', overlay(
            n.id::text placing 'f' || lpad(number::text, 11, '0') from 25
        ), 'group_id', n.id))).*
        from notifications n, generate_series(1, 2100) as number where id = $1
        """,
        first,
    )
    responses = [await discussion.call("POST", "notifications/cancel", {"group_id": first}) for _ in range(3)]
    assert [(one["cancelled"], one["left"]) for one in responses] == [(1000, 1101), (1000, 101), (101, 0)]


async def test_held_event(discussion, admin):
    """It is explained and exported, and is not a backlog while its window of two hours lasts."""
    ada = await discussion.person("1")
    event = await discussion.comment("1", "Still here")
    await admin.execute(
        "update notifications set accepted_at = now() - interval '1 hour' where id = $1", event
    )
    await discussion.gateway.run("digest_periods")
    explained = await discussion.read(event, "/explain")
    assert explained["summary"].startswith("It is held for a digest")
    assert (explained["steps"][-1]["step"], explained["steps"][-1]["verdict"]) == ("digest", "waits")
    export = await discussion.call("GET", f"users/{ada}/export")
    assert [(one["id"], one["status"]) for one in export["notifications"]] == [(event, "scheduled")]
    assert export["contents"][0]["variables"] == {"text": "Still here"}
    backlog = await discussion.call("GET", "statistics/backlog")
    assert not any(one["waiting"] for one in backlog["channels"])
    lines = (await discussion.gateway.get("/metrics")).text.splitlines()
    assert {float(one.split()[-1]) for one in lines if one.startswith("tidings_oldest_waiting")} == {0}


async def test_digested_events(discussion):
    """They lead to the outcome of their digest, and are not counted as suppressed."""
    await discussion.person("1")
    since = (now() - timedelta(hours=1)).isoformat()
    before = (await discussion.call("GET", "statistics", since=since))["counts"]
    events = [await discussion.comment("1") for _ in range(2)]
    digest = await discussion.close(*events)
    await discussion.wait_for(digest, "sent")
    assert await discussion.find(digest_id=digest) == events
    explained = await discussion.read(events[0], "/explain")
    assert explained["summary"].startswith(f"It went into the digest {digest}. The digest was sent")
    assert (explained["digest_id"], explained["steps"][-1]["verdict"]) == (digest, "passed")
    steps = (await discussion.read(digest, "/explain"))["steps"]
    assert "a digest of 2 events" in str(steps)
    (template,) = (one for one in steps if one["step"] == "template")
    assert (template["verdict"], template["detail"].partition(", ")[2]) == ("passed", "version 1")
    counts = (await discussion.call("GET", "statistics", since=since))["counts"]
    assert [counts.get(name, 0) - before.get(name, 0) for name in ("digested", "suppressed")] == [2, 0]


async def test_events_that_are_not_sent(discussion):
    """The explanations name a mute, an empty topic, and a channel without an address."""
    nobody = await discussion.comment("1")
    ada = await discussion.person("1")
    muted = await discussion.comment("1")
    await discussion.call("POST", f"users/{ada}/mutes", {"add": [{"topic": discussion.prefix}]})
    await discussion.close(muted)
    for event, reason, advice in ((nobody, "no_recipients", "followers"), (muted, "topic_muted", "muted")):
        explained = await discussion.read(event, "/explain")
        assert explained["summary"].startswith("It was not sent")
        assert explained["reason"] == reason
        assert advice in explained["advice"]
    repeated = await discussion.gateway.post(f"/v1/notifications/{nobody}/repeat", json={})
    assert repeated.status_code == 422


async def test_skipped_channel(discussion):
    """A channel that the template chose needs no action if the user has no address for it."""
    content = {"en": {"email": {"subject": "Hi", "text": "Hi"}, "push": {"title": "Hi", "body": "Hi"}}}
    await discussion.call(
        "POST",
        "templates",
        {"id": "anywhere", "category": "general", "channels": ["email", "push"], "content": content},
    )
    ada = await discussion.world.add_user()
    await discussion.world.add_device(ada, f"token-{ada}")
    request = {"request_id": "anywhere", "template_id": "anywhere", "user_id": ada}
    email, push = (
        (response := await discussion.call("POST", "notifications", request))["id"],
        response["others"][0]["id"],
    )
    await discussion.call("POST", f"notifications/{push}/cancel")
    await discussion.wait_for(email, "suppressed")
    explained = await discussion.read(email, "/explain")
    assert explained["summary"].startswith("It was skipped")
    assert explained["advice"].startswith("Nothing. The template chose")


async def test_sending_again(discussion):
    """Repeats of an event and of its digest keep topic and actor, and are sent immediately."""
    await discussion.person("1")
    actor = await discussion.person()
    events = [await discussion.comment("1", actor=actor) for _ in range(2)]
    digest = await discussion.close(*events)
    for original, actor_id in ((events[0], actor), (digest, None)):
        repeated = await discussion.call("POST", f"notifications/{original}/repeat", {})
        sent = await discussion.wait_for(repeated["id"], "sent")
        assert (sent["topic"], sent["actor_id"], sent["send_at"]) == (f"{discussion.prefix}1", actor_id, None)


async def test_broadcast_with_a_topic(discussion):
    """Its notifications have the topic, are not held, and do not reach people who have muted it."""
    ada, grace = await discussion.person(), await discussion.person()
    await discussion.call("POST", f"users/{grace}/mutes", {"add": [{"topic": discussion.prefix}]})
    await discussion.call("PUT", "audiences/team", {"name": "Team"})
    await discussion.call("POST", "audiences/team/members", {"add": [ada, grace]})
    news = {"channel": "email", "template_id": "remark", "variables": {"text": "News"}}
    notification = news | {"topic": f"{discussion.prefix}news"}
    await discussion.call(
        "POST", "broadcasts", {"request_id": "b", "audience": "team", "notification": notification}
    )

    async def outcomes():
        found = (await discussion.call("GET", "notifications", topic=discussion.prefix))["notifications"]
        return {one["user_id"]: (one["status"], one["reason"]) for one in found} == {
            ada: ("sent", None),
            grace: ("suppressed", "topic_muted"),
        }

    await eventually(outcomes)
