"""The events of a closed digest are judged one by one, at each attempt, replay and repeat."""

from urllib.parse import urlsplit
from uuid import UUID, uuid4

import httpx
import pytest

from delivery.outside import emails_to, misbehave
from support.ledger_claims import claim_send, release_send
from support.polling import eventually
from support.timeouts import TIMEOUT
from support.world import fresh_address
from tidings.delivery.ledger.entries import Claim, UnconfirmedSend
from tidings.delivery.ledger.store import open_ledger
from tidings.kit.redis.cache import open_redis
from users.pages import page_of

pytestmark = pytest.mark.expensive


async def address_of(discussion, user_id):
    return (await discussion.call("GET", f"users/{user_id}"))["email"]


async def outcomes(discussion, *events):
    """The state that a lookup shows for each event."""
    found = (await discussion.call("POST", "notifications/lookup", {"ids": events}))["notifications"]
    by_id = {one["id"]: one["counts"][0]["status"] for one in found}
    return [by_id[one] for one in events]


async def end_as(discussion, events, expected):
    async def is_there():
        return await outcomes(discussion, *events) == expected

    await eventually(is_there)


async def texts(outside, address):
    return sorted(one["text"].strip() for one in await emails_to(outside, address))


async def fail(discussion, outside, user_id, events):
    """Let a digest become a dead letter; returns the path that replays it."""
    await misbehave(
        outside,
        {
            "provider": "smtp",
            "smtp_code": 554,
            "stage": "data",
            "text": "5.6.0 Not like this",
            "match": await address_of(discussion, user_id),
        },
    )
    await discussion.wait_for(await discussion.close(*events), "failed")

    async def letters():
        return (await discussion.call("GET", "dead-letters", user_id=user_id))["dead_letters"]

    await eventually(letters)
    await misbehave(outside)
    return f"dead-letters/{(await letters())[0]['id']}/replay"


@pytest.mark.parametrize(
    ("muted", "expected", "arrived"),
    [
        ("a/", ["suppressed", "suppressed", "sent"], ["b/1"]),
        ("a/1", ["suppressed", "sent", "sent"], ["2: a/2 b/1"]),
        ("", ["suppressed"] * 3, []),
    ],
)
async def test_mute_after_closing(*, discussion, closing, outside, muted, expected, arrived):
    """Only the events that are not muted arrive. A single one has its own template."""
    ada = await discussion.person()
    events = [await discussion.comment(topic, topic, user_id=ada) for topic in ("a/1", "a/2", "b/1")]
    async with closing(events):
        await discussion.call("POST", f"users/{ada}/mutes", {"add": [{"topic": discussion.prefix + muted}]})
    await end_as(discussion, events, expected)
    assert await texts(outside, await address_of(discussion, ada)) == arrived


@pytest.mark.parametrize("way", ["attempt", "replay", "unchanged"])
async def test_new_address_splits_a_digest(discussion, closing, outside, way):
    """Events that named the old address go there, and the others to the new one."""
    ada, new = await discussion.person(), fresh_address()
    old = await address_of(discussion, ada)
    events = [await discussion.comment("1", "named", to=old)]
    events += [await discussion.comment("1", "own", user_id=ada) for _ in range(2)]
    if way == "replay":
        replay = await fail(discussion, outside, ada, events)
        await discussion.call("PATCH", f"users/{ada}", {"email": new})
        await discussion.call("POST", replay, {"to_current_address": False})
    else:
        async with closing(events):
            await discussion.call("PATCH", f"users/{ada}", {"email": new if way == "attempt" else old})
    await end_as(discussion, events, ["sent"] * 3)
    expected = [["3: named own own"], []] if way == "unchanged" else [["named"], ["2: own own"]]
    assert [await texts(outside, one) for one in (old, new)] == expected


@pytest.mark.parametrize("names", [("Acme", "Acme"), ("Bo via Acme", "Cy via Acme"), (None, None)])
async def test_digest_offers_its_workspace(discussion, outside, names):
    """One click in a digest about two documents mutes their workspace, if the digest has its name."""
    ada, users = await discussion.person(), discussion.world.users.http
    events = [
        await discussion.comment(f"doc:{number}", user_id=ada, email={"from_name": name})
        for number, name in enumerate(names)
    ]
    await discussion.wait_for(await discussion.close(*events), "sent")
    [email] = await emails_to(outside, await address_of(discussion, ada))
    headers = (await outside.http.get(f"/api/inbox/{email['id']}")).json()["headers"]
    link = urlsplit({one["name"].lower(): one["value"] for one in headers}["list-unsubscribe"].strip("<> "))
    async with httpx.AsyncClient(base_url=discussion.world.users.url, timeout=TIMEOUT) as browser:
        page = page_of(await browser.post(link.path, data={"List-Unsubscribe": "One-Click"}))
    mutes = (await users.get(f"/users/{ada}/contact")).json()["mutes"]
    assert "You have unsubscribed" in page.words
    assert [one["topic"] for one in mutes] == ([discussion.prefix] if "Acme" in names else [])


async def test_template_without_the_channel(discussion, outside):
    """If the digest's template has lost the channel, the events are sent singly, without a dead letter."""
    name, ada = f"notes-{uuid4().hex}", await discussion.person()
    category = {"name": "Notes", "digest": {"template_id": f"{name}-digest", "every": "2h"}}
    await discussion.call("PUT", f"categories/{name}", category)
    content = {"en": {"email": {"subject": "Note", "text": "{{ text }}"}}}
    await discussion.world.templates.add("/templates", {"id": name, "category": name, "content": content})
    events = [await discussion.comment("1", text, user_id=ada, template_id=name) for text in "ab"]
    await discussion.world.add_template(f"{name}-digest", {"push": {"title": "{{ count }}"}})
    await discussion.close(*events)
    await end_as(discussion, events, ["sent"] * 2)
    assert await texts(outside, await address_of(discussion, ada)) == ["a", "b"]
    assert (await discussion.call("GET", "dead-letters", user_id=ada))["dead_letters"] == []


async def test_replay_leaves_out_removed_events(discussion, outside, admin):
    """Long after the removal, a replay has only the other events. Their lookup and explanation follow it."""
    ada = await discussion.person("1", "2")
    events = [await discussion.comment(topic, topic) for topic in "122"]
    replay = await fail(discussion, outside, ada, events)
    await discussion.call("DELETE", f"users/{ada}/topics", topic=f"{discussion.prefix}1")
    await admin.execute("delete from removals")
    await discussion.call("POST", replay, {})
    await end_as(discussion, events, ["failed", "sent", "sent"])
    assert await texts(outside, await address_of(discussion, ada)) == ["2: 2 2"]
    assert "The digest was sent" in (await discussion.read(events[1], "/explain"))["summary"]
    await discussion.call("DELETE", f"users/{ada}/topics", topic=discussion.prefix)
    refused = await discussion.gateway.post(f"/v1/{replay}", json={"again": True})
    assert (refused.status_code, refused.json()["code"]) == (409, "removed_from_topic")


async def test_repeat_is_judged_event_by_event(discussion, outside):
    """A repeat leaves out removed and muted events. All events keep the digest that was sent."""
    ada = await discussion.person("1", "2", "3")
    events = [await discussion.comment(topic, topic) for topic in "1233"]
    digest, address = await discussion.close(*events), await address_of(discussion, ada)
    await discussion.wait_for(digest, "sent")
    await discussion.call("DELETE", f"users/{ada}/topics", topic=f"{discussion.prefix}1")
    await discussion.call("POST", f"users/{ada}/mutes", {"add": [{"topic": f"{discussion.prefix}2"}]})
    await discussion.call("POST", f"notifications/{digest}/repeat", {})

    async def has_arrived():
        return await texts(outside, address) == ["2: 3 3", "4: 1 2 3 3"]

    await eventually(has_arrived)
    assert await discussion.find(digest_id=digest) == events


async def test_erasure_after_a_replay(discussion, outside, admin):
    """An erased actor leaves the failed digest too. An erased user's removals are forgotten."""
    ada, bo = await discussion.person("1"), await discussion.person("2")
    events = [await discussion.comment("1", actor=bo) for _ in range(2)]
    await discussion.call("POST", await fail(discussion, outside, ada, events), {})
    await end_as(discussion, events, ["sent"] * 2)
    await discussion.call("DELETE", f"users/{bo}/topics", topic=discussion.prefix)
    await discussion.call("DELETE", f"users/{bo}")
    is_gone = """
    select not exists (select from notifications where strpos(message::text, $1) > 0)
        and not exists (select from past_removals where user_id = $1)
    """
    await eventually(lambda: admin.fetchval(is_gone, bo))


async def parked(discussion, closing, user_id, events):
    """Close a digest that then waits for quiet hours; returns its id."""
    async with closing(events):
        await discussion.sleep(user_id)
    return (await discussion.wait_for((await discussion.read(events[0]))["digest_id"], "parked"))["id"]


async def test_removal_after_an_unknown_outcome(discussion, closing, engines):
    """A digest that may have arrived gets no further attempt, and no other digest replaces it."""
    ada = await discussion.person("1", "2")
    events = [await discussion.comment(topic) for topic in "122"]
    digest = await parked(discussion, closing, ada, events)
    async with open_redis(engines.cache_url) as redis, open_ledger(redis) as ledger:
        await release_send(ledger, UUID(digest), "email", UnconfirmedSend("smtp", 1))
        await discussion.call("DELETE", f"users/{ada}/topics", topic=f"{discussion.prefix}1")
        assert await claim_send(ledger, UUID(digest), "email", "smtp") is Claim.STOPPED
    assert {(await discussion.read(one))["digest_id"] for one in events} == {digest}


async def test_unreadable_event_of_a_replaced_digest(discussion, closing, admin):
    """The other events are sent singly."""
    ada = await discussion.person("1", "2")
    _, unreadable, kept = events = [await discussion.comment(topic) for topic in "122"]
    digest = await parked(discussion, closing, ada, events)
    await admin.execute(
        """update notifications set message = message || '{"locale": 1}' where id = $1""", unreadable
    )
    await discussion.call("DELETE", f"users/{ada}/topics", topic=f"{discussion.prefix}1")
    assert (await discussion.read(kept))["digest_id"] != digest
