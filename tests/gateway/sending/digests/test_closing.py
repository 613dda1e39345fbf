"""What a digest contains, and what becomes of its events and their fallbacks."""

from datetime import timedelta
from uuid import uuid4

import msgspec
import pytest

from gateway.conftest import TEST_API_KEY
from gateway.keys import add_key
from gateway.sending.digests.conftest import DIGESTED, NOT_NEEDED, QUEUED, WAITING, Comments, new_comments
from support.polling import eventually
from support.ports import free_port
from support.senders import serving_domains
from support.world import fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.contracts.digests import MAX_LISTED
from tidings.contracts.messages import DeliveryMessage
from tidings.gateway.sending.digests.store import MAX_EVENTS
from tidings.kit.ids import new_id

TO_EMAIL = {"channel": "email", "after_seconds": 60, "unless": "displayed"}


async def copy(comments: Comments, event: str, count: int) -> None:
    """Store many events like one that was accepted."""
    await comments.site.admin.execute(
        """
        insert into notifications
        select copy.* from notifications n, unnest($2::uuid[]) as new_id, jsonb_populate_record(
            n, jsonb_build_object(
                'id', new_id, 'message', n.message || jsonb_build_object('notification_id', new_id)
            )
        ) as copy where n.id = $1
        """,
        event,
        [new_id() for _ in range(count)],
    )


async def test_digest_takes_all_waiting_events(comments):
    """When the first event is due, one digest with all of them is published, and each names that digest."""
    actor = await comments.site.world.add_user(email=fresh_address())
    events = await comments.send(2, topic="issue:1", actor=actor)
    events += await comments.send(variables={"text": "Last"}, topic="issue:2")
    await comments.close(events[0])
    [digest] = await comments.digests()
    digest_id, variables = digest["notification_id"], digest["variables"]
    await eventually(lambda: bool(comments.site.emails.of(digest_id)))
    published = msgspec.json.decode(comments.site.emails.of(digest_id)[0].message.body, type=DeliveryMessage)
    assert published == msgspec.convert(digest, DeliveryMessage)
    assert (digest["template_id"], digest["topic"]) == ("comments-digest", None)
    assert (variables["category"], variables["count"], variables["actor_count"]) == (comments.name, 3, 1)
    assert [(one["id"], one["actor_id"], one["topic"], one["variables"]) for one in variables["events"]] == [
        (events[0], actor, "issue:1", {"text": "Hello"}),
        (events[1], actor, "issue:1", {"text": "Hello"}),
        (events[2], None, "issue:2", {"text": "Last"}),
    ]
    for event in events:
        found = await comments.read(event)
        assert (found["status"], found["reason"], found["digest_id"]) == (*DIGESTED, digest_id)
        assert found["timeline"][-1]["reason"] == "digested"
        assert not comments.site.emails.of(event)


async def test_callbacks_name_the_digest(comments, open_quiet):
    """The closing transaction stores a callback for each event, with the id of its digest."""
    host = f"127.0.0.1:{free_port()}"
    async with open_quiet(callback_hosts=(host,)) as gateway:
        endpoint = (await gateway.post("/v1/callback-endpoints", json={"url": f"http://{host}/"})).json()
        events = await comments.send(2)
        await comments.make_due(*events)
        await gateway.run("subscriptions", "digests")
        bodies = "select body from callback_deliveries where notification_id = any($1)"
        rows = await comments.site.admin.fetch(bodies, events)
        (await gateway.delete(f"/v1/callback-endpoints/{endpoint['id']}")).raise_for_status()
    [digest] = await comments.digests()
    news = [msgspec.json.decode(row["body"])["data"] for row in rows]
    assert [(one["reason"], one["digest_id"]) for one in news] == [
        ("digested", digest["notification_id"])
    ] * 2


async def test_single_event_is_sent_as_itself(comments):
    """If the other events were cancelled, the last one is sent with its own template."""
    event, cancelled = await comments.send(2)
    await comments.site.gateway.post(f"/v1/notifications/{cancelled}/cancel")
    await comments.close(event)
    await eventually(lambda: bool(comments.site.emails.of(event)))
    assert await comments.states(event, cancelled) == [QUEUED, ("cancelled", None)]
    assert await comments.digests() == []


async def test_digests_are_kept_apart(site):
    """Each API key, test key, sender, channel, brand, topic, user and category has its own digest."""
    comments, other = await new_comments(site, per_topic=True), await new_comments(site)
    sender = {"name": "Other", "address": "other@example.com"}
    (await site.world.users.http.put(f"/senders/{comments.name}", json=sender)).raise_for_status()
    brands = [{"variables": {"text": "Hello", "sender": {"id": name}}} for name in ("acme", "other")]
    groups = [
        await comments.send(2, **fields)
        for fields in (
            {},
            {"email": {"sender": comments.name}},
            {"channel": "push"},
            *brands,
            {"topic": "issue:1"},
            {"template_id": other.name},
        )
    ]
    for key in (TEST_API_KEY, await add_key(site.admin, "notifications:write")):
        usual, site.other.headers["Authorization"] = site.other.headers["Authorization"], f"Bearer {key}"
        groups.append(await comments.send(2, site.other))
        site.other.headers["Authorization"] = usual
    others = await other.send(2, template_id=comments.name)
    await comments.close(others[0], *(group[0] for group in groups))
    assert sorted(await comments.listed()) == sorted(groups)
    assert await other.listed() == [others]
    digests = {one["variables"]["events"][0]["id"]: one for one in await comments.digests()}
    plain, named, push, branded, _, topic, _, test, _ = (digests[group[0]] for group in groups)
    assert (named["email"], push["channel"]) == ({"sender": comments.name}, "push")
    assert (topic["topic"], test["sandbox"]) == ("issue:1", True)
    assert branded["variables"]["sender"] == {"id": "acme"}
    assert "sender" not in plain["variables"]


@pytest.mark.parametrize(("older", "shown"), [("Bo", "Bo"), ("Ada", None), (None, None)])
async def test_digest_has_a_from_name_only_if_all_events_do(comments, older, shown):
    """The comments of several users do not seem to come from the last of them."""
    events = await comments.send(email={"from_name": older})
    events += await comments.send(email={"from_name": "Bo"})
    await comments.close(events[0])
    [digest] = await comments.digests()
    assert (digest["variables"]["count"], digest["email"].get("from_name")) == (2, shown)


async def test_each_from_address_has_its_own_digest(comments, open_quiet):
    """No customer's events go out in the name of another."""
    addresses = ["mill@shop.example", "farm@shop.example"]
    async with serving_domains("hello@shop.example") as url, open_quiet(email_url=url) as gateway:
        events = [await comments.send_all(gateway, email={"from": one}) for one in addresses * 2]
    await comments.close(*(one for (one,) in events))
    found = {one["email"]["from_address"]: one["variables"]["count"] for one in await comments.digests()}
    assert found == dict.fromkeys(addresses, 2)


async def test_one_mailbox_has_one_digest(comments):
    """Events share a digest whether they name the user's address, in any case, or no address."""
    address = fresh_address()
    await comments.change_user(email=address)
    events = [*await comments.send(to=address), *await comments.send(to=address.upper())]
    events += await comments.send()
    await comments.close(events[0])
    assert await comments.listed() == [events]
    assert (await comments.digests())[0]["address"].lower() == address


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        (["Ann", None, "Ann"], {"Ann": 3}),
        (["Ann", "Ben", "Ann", "Ben", None, None], {"Ann": 2, "Ben": 2, None: 2}),
    ],
)
async def test_each_name_of_a_guest_has_its_own_digest(comments, names, expected):
    """People who share a mailbox do not get each other's events under their own name."""
    address = fresh_address()
    await comments.change_user(email=address)
    events = [await comments.send_all(to={"email": address, "name": name}) for name in names]
    await comments.close(*(one for (one,) in events))
    assert {one.get("guest_name"): one["variables"]["count"] for one in await comments.digests()} == expected


async def test_address_changes_while_events_wait(comments):
    """Events that named the old address still go there, at their own time. The others follow the user."""
    old, new = fresh_address(), fresh_address()
    await comments.change_user(email=old)
    named, events = await comments.send(2, to=old), await comments.send()
    await comments.change_user(email=new)
    events += await comments.send(to=new)
    await comments.close(events[0])
    assert await comments.states(*named) == [WAITING] * 2
    await comments.close(named[0])
    assert await comments.listed() == [events, named]
    assert [one["address"] for one in await comments.digests()] == [new, old]


async def test_digest_that_cannot_be_built_stops_no_other(comments):
    """If an event cannot be read, the events of its digest are sent singly, and other digests close."""
    other = await new_comments(comments.site)
    events, others = await comments.send(2), await other.send(2)
    spoil = """update notifications set message = message || '{"schema": 99}' where id = $1"""
    await comments.site.admin.execute(spoil, events[0])
    await comments.close(*events, *others)
    await eventually(lambda: all(map(comments.site.emails.of, events)))
    assert (await comments.listed(), await other.listed()) == ([], [others])


@pytest.mark.expensive
async def test_count_is_exact_and_the_list_is_limited(comments):
    """A digest takes 10,000 events and lists the newest 100. The others go into the next digest."""
    [event] = await comments.send()
    await comments.make_due(event)
    await copy(comments, event, MAX_EVENTS + 1)
    await comments.site.gateway.drain()
    digests = [one["variables"] for one in await comments.digests()]
    assert [(one["count"], len(one["events"])) for one in digests] == [(MAX_EVENTS, MAX_LISTED), (2, 2)]


@pytest.mark.parametrize(("size", "listed"), [(100_000, 2), (300_000, 1)])
async def test_large_events_shorten_the_list(comments, size, listed):
    """The list has the newest events that fit into 256 KiB, and at least one."""
    events = await comments.send(3, variables={"text": "x" * size})
    await comments.close(*events)
    assert await comments.listed() == [events[-listed:]]
    assert (await comments.digests())[0]["variables"]["count"] == 3


async def test_muted_events_are_left_out(comments):
    """An event is left out if its topic was muted while it waited."""
    [muted], events = await comments.send(topic="team:1/issue:1"), await comments.send(2, topic="team:2/a")
    mutes = {"add": [{"topic": "team:1/"}]}
    await comments.site.world.users.http.post(f"/users/{comments.user_id}/mutes", json=mutes)
    await comments.close(muted)
    assert await comments.states(muted) == [("suppressed", "topic_muted")]
    assert await comments.listed() == [events]


async def test_erased_user_gets_no_digest(comments):
    """The events of an erased user are cancelled, even if the gateway has not received the erasure yet."""
    events = await comments.send(2)
    (await comments.site.world.users.http.delete(f"/users/{comments.user_id}")).raise_for_status()
    await comments.close(*events)
    assert await comments.states(*events) == [("cancelled", "user_erased")] * 2
    assert await comments.digests() == []


@pytest.mark.parametrize("fields", [{"also": ["email"]}, {"fallback": TO_EMAIL}], ids=["also", "fallback"])
async def test_events_that_were_read_are_left_out(comments, fields):
    """An email beside an inbox message, or as its fallback, is left out if the user has seen that message."""
    (seen, read), *unread = [await comments.send_all(channel="inbox", **fields) for _ in range(3)]
    await comments.report(seen, Status.DELIVERED, Reason.DISPLAYED)
    await comments.report(unread[0][0], Status.DELIVERED)
    await comments.close(unread[0][1])
    assert await comments.states(read) == [NOT_NEEDED]
    assert await comments.listed() == [[email for _, email in unread]]


async def test_reading_counts_only_for_the_reader(comments):
    """If one recipient of an event sees it in the inbox, the other still gets the email."""
    name, topic = str(uuid4()), str(uuid4())
    people = [{"external_id": f"{name}-{number}", "email": fresh_address()} for number in range(2)]
    await comments.send(to=people, topic=topic, channel="inbox", also=["email"])
    ids = "select array_agg(id::text order by user_id) from notifications where topic = $1 and channel = $2"
    seen, _ = await comments.site.admin.fetchval(ids, topic, "inbox")
    emails = await comments.site.admin.fetchval(ids, topic, "email")
    await comments.report(seen, Status.DELIVERED, Reason.DISPLAYED)
    await comments.close(*emails)
    assert await comments.states(*emails) == [NOT_NEEDED, QUEUED]


async def test_held_fallback_keeps_its_time(comments):
    """If the first channel fails, a fallback still waits for its digest."""
    first, email = await comments.send_all(channel="inbox", fallback=TO_EMAIL)
    await comments.report(first, Status.FAILED, Reason.CONTENT_REFUSED)
    await comments.site.gateway.drain()
    assert await comments.states(email) == [WAITING]
    assert await comments.time_of(email) - await comments.time_of(email, "accepted_at") == timedelta(
        minutes=10
    )


async def test_fallback_of_a_single_event_counts_from_its_sending(comments):
    """An event that is sent as itself has the whole time before its fallback."""
    await comments.site.world.add_device(comments.user_id, uuid4().hex)
    push, email = await comments.send_all(channel="push", fallback=TO_EMAIL)
    await comments.choose(every="now")
    await comments.site.gateway.run("moves")
    await comments.site.gateway.drain()
    assert await comments.states(push) == [QUEUED]
    assert abs((await comments.time_of(email) - await comments.time_of(push)).total_seconds() - 60) < 30


async def test_fallbacks_follow_if_no_digest_can_arrive(comments):
    """If the user has turned off the first channel, the fallbacks of its events share a digest."""
    await comments.site.world.add_device(comments.user_id, uuid4().hex)
    pairs = [await comments.send_all(channel="push", fallback=TO_EMAIL) for _ in range(2)]
    await comments.choose(push=False)
    await comments.close(pairs[0][0])
    digest = (await comments.read(pairs[0][0]))["digest_id"]
    await comments.report(digest, Status.SUPPRESSED, Reason.CHANNEL_SWITCHED_OFF)
    await comments.site.gateway.drain()
    assert await comments.listed() == [list(same) for same in zip(*pairs, strict=True)]
    later = await comments.send_all(channel="push", fallback=TO_EMAIL)
    assert await comments.states(*later) == [("accepted", None), WAITING]


async def test_events_keep_the_order_of_their_variables(comments):
    """A digest's template can loop over the variables of an event, so the order of their names counts."""
    variables = {"text": "Hello", "by": "Ada"}
    await comments.close(*await comments.send(2, variables=variables))
    [digest] = await comments.digests()
    events = msgspec.convert(digest, DeliveryMessage).variables["events"]
    assert [list(one["variables"]) for one in events] == [list(variables)] * 2
