"""Events and their fallbacks follow the outcome of their closed digest."""

import asyncio
from datetime import timedelta
from uuid import UUID, uuid4

import pytest
from msgspec.structs import replace

from gateway.conftest import step
from gateway.sending.digests.conftest import DIGESTED, NOT_NEEDED, QUEUED, WAITING
from support.ledger_claims import release_send
from tidings.contracts.codes import Reason, Status
from tidings.delivery.ledger.entries import UnconfirmedSend
from tidings.delivery.ledger.store import open_ledger
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

pytestmark = pytest.mark.expensive


async def send_pushes(comments, *topics, unless="displayed", **fields):
    """Send push events that have emails as fallbacks; returns the events and the fallbacks."""
    await comments.site.world.add_device(comments.user_id, uuid4().hex)
    fields["fallback"] = {"channel": "email", "after_seconds": 300, "unless": unless}
    pairs = [await comments.send_all(channel="push", topic=topic, **fields) for topic in topics]
    return map(list, zip(*pairs, strict=True))


async def pass_time(comments, minutes, *ids):
    """Bring waiting notifications forward, each by the same time, and do all work."""
    earlier = (
        "update notifications set send_at = send_at - $2::interval, dispatch_at = send_at - $2::interval"
    )
    await comments.site.admin.execute(f"{earlier} where id = any($1)", ids, timedelta(minutes=minutes))
    await comments.site.gateway.drain()


async def close_pushes(comments, *topics, **fields):
    """Close a push digest whose events have emails as fallbacks; returns it, the events and the fallbacks."""
    events, fallbacks = await send_pushes(comments, *topics, **fields)
    await pass_time(comments, 10, *events, *fallbacks)
    return (await comments.read(events[0]))["digest_id"], events, fallbacks


async def mute(comments, topic):
    body = {"add": [{"topic": topic, "channel": "push"}]}
    (await comments.site.gateway.post(f"/v1/users/{comments.user_id}/mutes", json=body)).raise_for_status()


async def remove(comments, topic, gateway=None):
    path = f"/v1/users/{comments.user_id}/topics"
    (await (gateway or comments.site.gateway).delete(path, params={"topic": topic})).raise_for_status()


@pytest.mark.parametrize(
    ("status", "reason", "expected"),
    [
        (Status.FAILED, Reason.RECIPIENT_REFUSED, DIGESTED),
        (Status.SUPPRESSED, Reason.FREQUENCY_CAPPED, DIGESTED),
        (Status.DEAD_LETTERED, Reason.ATTEMPTS_EXHAUSTED, DIGESTED),
        (Status.RETRYING, Reason.PROVIDER_UNAVAILABLE, WAITING),
        (Status.SENT, None, NOT_NEEDED),
        (Status.CANCELLED, None, ("cancelled", None)),
    ],
)
async def test_fallbacks_follow_the_digest(comments, status, reason, expected):
    """Each fallback is decided as if its event had the outcome of the digest."""
    digest, events, fallbacks = await close_pushes(comments, "1", "2", unless="sent")
    assert await comments.states(*events, *fallbacks) == [DIGESTED] * 2 + [WAITING] * 2
    await comments.report(digest, status, reason)
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks) == [expected] * 2


@pytest.mark.parametrize(("expects_no_receipt", "expected"), [(True, NOT_NEEDED), (False, WAITING)])
async def test_digest_reaches_the_user(comments, expects_no_receipt, expected):
    """For `reached`, a later send to a device that reports nothing is enough."""
    digest, _, fallbacks = await close_pushes(comments, "1", "2", unless="reached")
    await comments.report(digest, Status.SENT)
    await comments.site.gateway.drain()
    sent = replace(step(UUID(digest), Status.SENT, 2), target="app", expects_no_receipt=expects_no_receipt)
    await comments.site.tracking.track([sent])
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks) == [expected] * 2


async def test_fallbacks_wait_for_the_digest_to_be_seen(comments):
    """Their time counts from the closing. One that is due is sent, and a click cancels the other."""
    before = now()
    digest, _, fallbacks = await close_pushes(comments, "1", "2", unless="clicked")
    assert before <= await comments.time_of(fallbacks[1]) - timedelta(seconds=300) <= now()
    await comments.report(digest, Status.DELIVERED, Reason.DISPLAYED)
    await comments.close(fallbacks[0])
    await comments.report(digest, Status.DELIVERED, Reason.CLICKED)
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks) == [QUEUED, NOT_NEEDED]


async def test_fallbacks_of_an_unseen_digest_share_one(comments):
    """They keep their time, and take along neither later fallbacks nor the user's open email digest."""
    digest, events, fallbacks = await close_pushes(comments, "1", "2", "3")
    _, later_events, later = await close_pushes(comments, "4", "5")
    assert len({await comments.time_of(one) for one in fallbacks}) == 1
    await comments.report(digest, Status.SENT)
    await comments.choose(every="day")
    await comments.site.gateway.run("moves")
    emails = await comments.send()
    await pass_time(comments, 5, *fallbacks)
    assert await comments.listed() == [events, later_events, fallbacks]
    assert await comments.states(*later, *emails) == [WAITING] * 3


async def test_fallbacks_of_muted_events_share_a_digest(comments):
    """If the user mutes the first channel while events wait, their fallbacks arrive together."""
    events, fallbacks = await send_pushes(comments, "1", "1")
    await mute(comments, "1")
    await comments.close(*events)
    assert await comments.listed() == [fallbacks]


async def test_fallbacks_with_email_options_go_singly(comments):
    """A digest could not keep the options of each email."""
    digest, _, fallbacks = await close_pushes(comments, "1", "2", email={"headers": {"X-Order": "7"}})
    await comments.report(digest, Status.FAILED, Reason.RECIPIENT_REFUSED)
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks) == [QUEUED] * 2


async def test_fallbacks_keep_brands_apart(comments):
    """Fallbacks that are due together have a digest for each brand."""
    groups = [
        await close_pushes(comments, "1", "2", variables={"text": "Hello", "sender": {"id": one}})
        for one in ("acme", "globex")
    ]
    await comments.close(*groups[0][2], *groups[1][2])
    assert sorted((await comments.listed())[2:]) == [fallbacks for *_, fallbacks in groups]


async def test_due_fallbacks_wait_for_a_known_outcome(comments):
    """No job sends fallbacks while the outcome of their digest has not been applied."""
    digest, _, fallbacks = await close_pushes(comments, "1", "2", unless="sent")
    await comments.report(digest, Status.SENT)
    await comments.make_due(*fallbacks)
    await comments.site.gateway.run("sweep.normal", "publish.email.queue")
    await comments.site.gateway.run("digests")
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks) == [NOT_NEEDED] * 2


@pytest.mark.parametrize("topics", ["122", "12"], ids=["digest", "single"])
async def test_fallbacks_follow_a_replacement(comments, topics):
    """Two gateways replace a digest once. The muted event's fallback is sent, and the others follow it."""
    digest, events, fallbacks = await close_pushes(comments, *topics, unless="sent")
    await mute(comments, "1")
    await comments.report(digest, Status.SUPPRESSED, Reason.DIGESTED)
    await asyncio.gather(comments.site.gateway.drain(), comments.site.other.drain())
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks) == [QUEUED] + [WAITING] * (len(topics) - 1)
    pushes = (
        "select array_agg(id::text order by id) from notifications where user_id = $1 and channel = 'push'"
    )
    *earlier, new = await comments.site.admin.fetchval(pushes, comments.user_id)
    assert {*earlier} == {*events, digest}
    assert [(await comments.read(one))["digest_id"] for one in events] == [digest] + [new] * (len(topics) - 1)
    await comments.report(new, Status.SENT)
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks[1:]) == [NOT_NEEDED] * (len(topics) - 1)


async def test_removal_keeps_the_other_fallbacks(comments):
    """A removal cancels the digest, but only the fallback of the removed event."""
    digest, events, fallbacks = await close_pushes(comments, "1", "2", "2")
    await comments.site.admin.execute(
        "insert into withdrawn_digests values ($1, $2)", digest, comments.user_id
    )
    await comments.report(digest, Status.CANCELLED)
    await remove(comments, "1")
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks) == [("cancelled", None), WAITING, WAITING]
    assert [one["id"] for one in (await comments.digests())[-1]["variables"]["events"]] == events[1:]


@pytest.mark.parametrize("topics", ["12", "123", "1233"], ids=["nothing", "single", "digest"])
@pytest.mark.parametrize("ender", ["removal", "worker"])
async def test_fallbacks_after_a_mute_and_a_removal(comments, topics, ender):
    """The fallback of a muted event is sent, and the fallback of a removed event is cancelled."""
    digest, _, fallbacks = await close_pushes(comments, *topics, unless="sent")
    await mute(comments, "1")
    if ender == "removal":
        withdraw = "insert into withdrawn_digests values ($1, $2)"
        await comments.site.admin.execute(withdraw, digest, comments.user_id)
        await comments.report(digest, Status.CANCELLED)
    else:
        await comments.report(digest, Status.SUPPRESSED, Reason.DIGESTED)
    await remove(comments, "2")
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks) == [QUEUED, ("cancelled", None)] + [WAITING] * (len(topics) - 2)


@pytest.mark.parametrize(("action", "other"), [("cancel", ("cancelled", None)), ("removal", QUEUED)])
async def test_fallbacks_after_an_unknown_outcome(comments, world, open_quiet, action, other):
    """Cancelling a digest that may have arrived cancels all fallbacks. A removal only cancels its event's."""
    async with (
        open_redis(world.cache_url) as redis,
        open_ledger(redis) as ledger,
        open_quiet(cache_url=world.cache_url) as gateway,
    ):
        *_, unrelated = await close_pushes(comments, "3", "4", unless="sent")
        digest, _, fallbacks = await close_pushes(comments, "1", "2", unless="sent")
        await release_send(ledger, UUID(digest), "device", UnconfirmedSend("fcm", 1))
        if action == "cancel":
            response = await gateway.post(f"/v1/notifications/{digest}/cancel", json={})
            assert response.json()["code"] == "already_sending"
        else:
            await remove(comments, "1", gateway)
    await comments.report(digest, Status.FAILED, Reason.OUTCOME_UNKNOWN)
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks, *unrelated) == [("cancelled", None), other, WAITING, WAITING]


async def test_removal_after_a_cancellation_sends_no_fallback(comments):
    """The caller has cancelled every event of the digest, including the muted one."""
    digest, _, fallbacks = await close_pushes(comments, *"123", unless="sent")
    await mute(comments, "1")
    await comments.report(digest, Status.CANCELLED)
    await remove(comments, "2")
    await comments.site.gateway.drain()
    assert await comments.states(*fallbacks) == [("cancelled", None)] * 3


@pytest.mark.parametrize(
    ("topics", "common"),
    [
        (["acme/doc:1", "acme/doc:2"], "acme/"),
        (["acme/a/1", "acme/a/1/2", "acme/a/3"], "acme/a/"),
        (["acme/1", "acme-2/1"], None),
        (["acme", "acme/1"], "acme/"),
        (["acme", "acme"], "acme"),
        (["acme", "acme-2", "acme/1"], None),
        (["acme/1", None], None),
        (["https://one.example/1", "https://two.example/1"], None),
    ],
)
async def test_digest_has_the_common_prefix(comments, topics, common):
    """The topic of a digest is the longest prefix of all its events that has a name."""
    events = [(await comments.send(topic=topic))[0] for topic in topics]
    await comments.close(*events)
    [digest] = await comments.digests()
    assert (await comments.read(digest["notification_id"]))["topic"] == common


async def test_muted_prefix_covers_its_own_topic(comments):
    """A mute of `acme/` also stops what is about `acme` itself, and nothing with a similar name."""
    events = [(await comments.send(topic=topic))[0] for topic in ("acme", "acme-2", "acme2")]
    users = comments.site.world.users.http
    muted = await users.post(f"/users/{comments.user_id}/mutes", json={"add": [{"topic": "acme/"}]})
    muted.raise_for_status()
    await comments.close(*events)
    assert [reason for _, reason in await comments.states(*events)] == ["topic_muted", "digested", "digested"]


async def test_digest_has_no_sender_that_differs(comments):
    """A text variable `sender` is only passed on if the events agree on it."""
    events = [(await comments.send(variables={"text": "Hello", "sender": one}))[0] for one in ("Bo", "Cy")]
    await comments.close(*events)
    [digest] = await comments.digests()
    assert "sender" not in digest["variables"]


async def test_cancel_digests_by_prefix(comments):
    """A filter with a prefix finds the closed digest whose events are all below it."""
    digests = []
    for topics in (["acme/doc:1", "acme/doc:2"], ["acme/doc:1", "globex/doc:1"]):
        events = [(await comments.send(topic=topic))[0] for topic in topics]
        await comments.close(*events)
        digests.append((await comments.read(events[0]))["digest_id"])
    wanted = {"filter": {"user_id": comments.user_id, "topic": "acme/"}}
    response = await comments.site.gateway.post("/v1/notifications/cancel", json=wanted)
    assert [one["id"] for one in response.json()["items"]] == digests[:1]
