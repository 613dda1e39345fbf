"""Which notifications wait for a digest, and until when."""

from datetime import datetime, time, timedelta
from importlib.resources import files
from uuid import uuid4
from zoneinfo import ZoneInfo

import pytest

from gateway.sending.digests.conftest import COMMENT, DIGESTED, QUEUED, WAITING, new_comments
from support.polling import eventually
from support.ports import free_port
from support.serving import serving
from support.world import fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.contracts.digests import Frequency
from tidings.contracts.users import Contact, Preferences
from tidings.gateway.sending.digests.timing import due_time
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

WINDOW = timedelta(minutes=10)
TOKYO, LAGOS = ZoneInfo("Asia/Tokyo"), ZoneInfo("Africa/Lagos")


@pytest.mark.parametrize(
    ("frequency", "zone", "start", "due"),
    [
        ("hour", "Asia/Kolkata", "2026-03-04T10:20+05:30", "2026-03-04T11:00+05:30"),
        ("hour", "Europe/Berlin", "2026-10-25T02:20+02:00", "2026-10-25T02:00+01:00"),
        ("hour", "Europe/Berlin", "2026-10-25T02:20+01:00", "2026-10-25T03:00+01:00"),
        ("hour", "Australia/Lord_Howe", "2027-04-04T01:10+11:00", "2027-04-04T02:00+10:30"),
        ("hour", "Australia/Lord_Howe", "2027-04-04T01:40+10:30", "2027-04-04T02:00+10:30"),
        ("hour", "Australia/Lord_Howe", "2027-10-03T01:10+10:30", "2027-10-03T03:00+11:00"),
        ("hour", "Pacific/Chatham", "2027-04-04T02:50+12:45", "2027-04-04T03:00+12:45"),
        ("hour", "Pacific/Chatham", "2027-09-26T03:50+13:45", "2027-09-26T04:00+13:45"),
        ("hour", None, "2027-01-01T10:00Z", "2027-01-01T11:00Z"),
        ("day", "Europe/Berlin", "2026-03-04T07:59+01:00", "2026-03-04T08:00+01:00"),
        ("day", "Europe/Berlin", "2026-03-28T08:00+01:00", "2026-03-29T08:00+02:00"),
        ("day", None, "2026-03-04T09:00Z", "2026-03-05T08:00Z"),
        ("week", "Asia/Tokyo", "2026-03-02T07:00+09:00", "2026-03-02T08:00+09:00"),
        ("week", "Asia/Tokyo", "2026-03-02T08:01+09:00", "2026-03-09T08:00+09:00"),
    ],
)
def test_due_times_follow_the_clock_of_the_user(frequency, zone, start, due):
    """An hour ends at the next full hour, a day at 08:00 and a week on Monday, also when clocks change."""
    contact = Contact(user_id=uuid4(), time_zone=zone, preferences=Preferences())
    found = due_time(Frequency(frequency), contact, datetime.fromisoformat(start), None)
    assert found == datetime.fromisoformat(due)


def with_policy(where, policy):
    """The fields of a template with `when_ambiguous`, for the whole template or for its text message."""
    if where == "sms":
        return {"content": {"en": {**COMMENT, "sms": {"text": "Hi", "manner": {"when_ambiguous": policy}}}}}
    return {"content": {"en": COMMENT}, "when_ambiguous": policy}


@pytest.mark.parametrize(
    ("where", "of_event", "of_digest", "is_held"),
    [
        ("template", "give_up", "retry", False),
        ("template", "give_up", "wait", False),
        ("template", "give_up", None, False),
        ("template", "wait", "retry", False),
        ("template", "give_up", "give_up", True),
        ("template", "retry", "fail_over", True),
        ("sms", "give_up", "retry", False),
        ("sms", "give_up", "give_up", True),
    ],
)
async def test_careful_events_are_never_held(comments, where, of_event, of_digest, is_held):
    """An event does not wait for a digest that would risk more duplicates after an unknown outcome."""
    own, digest, add = f"{comments.name}-own", f"{comments.name}-all", comments.site.world.templates.add
    await comments.set_digest("10m", template_id=digest)
    await add("/templates", {"id": own, "category": comments.name, **with_policy(where, of_event)})
    if of_digest:
        await add("/templates", {"id": digest, "category": comments.name, **with_policy(where, of_digest)})
    [event] = await comments.send(template_id=own)
    assert await comments.states(event) == [WAITING if is_held else ("accepted", None)]


async def test_event_waits_for_the_window_of_its_category(comments):
    """Without a choice of the user, an event is scheduled for the end of the category's window."""
    [event] = await comments.send()
    await comments.site.gateway.drain()
    assert await comments.states(event) == [WAITING]
    assert await comments.time_of(event) - await comments.time_of(event, "accepted_at") == WINDOW


@pytest.mark.parametrize(
    "fields",
    [
        {"priority": "critical"},
        {"expires_at": (now() + timedelta(days=30)).isoformat()},
        {"send_at": (now() - timedelta(seconds=2)).isoformat()},
        {"send_at_local": "2020-01-01T08:00:00"},
        {"email": {"cc": ["help@example.com"]}},
        {"channel": "inbox"},
    ],
    ids=lambda fields: next(iter(fields)),
)
async def test_some_requests_are_never_held(comments, fields):
    """Urgent notifications, those with options that a digest would lose, and inbox messages do not wait."""
    [event] = await comments.send(**fields)
    assert await comments.states(event) == [("accepted", None)]


async def test_each_reply_to_has_its_digest(comments):
    """Emails with the same addresses for replies are combined, and their digest keeps these."""
    eve, bo = "eve@example.com", "bo@example.com"
    groups = [await comments.send(2, email={"reply_to": one}) for one in (eve, [eve, bo], None)]
    await comments.close(*(one for group in groups for one in group))
    emails = [one.get("email") or {} for one in await comments.digests()]
    assert dict(zip(map(tuple, await comments.listed()), emails, strict=True)) == {
        tuple(groups[0]): {"reply_to": eve},
        tuple(groups[1]): {"reply_to": eve, "further_reply_to": [bo]},
        tuple(groups[2]): {},
    }


async def use_activity_digest(comments):
    """Give the category the ready-made digest, edited to show `comment` instead of `text`."""
    source = (files("tidings.templates") / "ready_made/activity-digest/email.en.txt").read_text("utf-8")
    source = source.replace('{% include "brand" %}', "").replace("variables.text", "variables.comment")
    templates = comments.site.world.templates
    content = {"en": {"email": {"subject": "News", "text": source}, "push": {"title": "{{ count }} updates"}}}
    response = await templates.http.put(
        "/templates/activity-digest", json={"category": "general", "content": content}
    )
    response.raise_for_status()
    await comments.set_digest("10m", template_id="activity-digest")


async def test_ready_made_digest_holds_only_what_it_shows(comments):
    """A notification without a title, a text or a link goes alone. The digest's edited names count."""
    await use_activity_digest(comments)
    unshown = [{"text": "Hi"}, {"text": "Hi", "title": "", "url": None}]
    shown = [{"text": "Hi", "comment": "Hi"}, {"text": "Hi", "url": "https://example.com/1"}]
    events = [(await comments.send(variables=one))[0] for one in unshown + shown]
    events += await comments.send(channel="push")
    assert await comments.states(*events) == [("accepted", None)] * 2 + [WAITING] * 3


async def test_ready_made_digest_holds_only_what_it_prints_rightly(comments):
    """An object, or a path as the link of an email, would be wrong in the digest, so they go alone."""
    await use_activity_digest(comments)
    wrong = [{"text": "Hi", "title": {"id": 7}}, {"text": "Hi", "comment": "Hi", "url": "/documents/17"}]
    events = [(await comments.send(variables=one))[0] for one in wrong]
    assert await comments.states(*events) == [("accepted", None)] * 2


async def test_waiting_event_that_the_digest_cannot_show(comments, open_quiet):
    """If such a notification waits already, it is sent alone when the others are combined."""
    events = await comments.send()
    events += await comments.send(2, variables={"text": "Hi", "title": "A comment"})
    await use_activity_digest(comments)
    await comments.make_due(*events)
    async with open_quiet() as fresh:  # a gateway keeps the categories for some seconds
        await fresh.drain()
    assert await comments.states(*events) == [QUEUED, DIGESTED, DIGESTED]


async def test_own_content_and_secrets_are_never_held(comments):
    """Neither own content nor a secret value waits, even in a category with a digest."""
    schema = {"type": "object", "properties": {"text": {"type": "string", "writeOnly": True}}}
    template = {"id": f"{comments.name}-code", "category": comments.name, "schema": schema}
    code = await comments.site.world.templates.add("/templates", {**template, "content": {"en": COMMENT}})
    content = {"email": {"subject": "Hello", "text": "Hello"}}
    events = await comments.send(template_id=code)
    events += await comments.send(template_id=None, variables={}, content=content, category=comments.name)
    assert await comments.states(*events) == [("accepted", None)] * 2


async def test_scheduled_notification_stays_out_of_a_digest(comments):
    """A notification with `send_at` keeps its time when a digest closes."""
    [later] = await comments.send(send_at=(now() + timedelta(hours=1)).isoformat())
    events = await comments.send(2)
    await comments.close(*events)
    assert await comments.states(later, *events) == [WAITING, DIGESTED, DIGESTED]


@pytest.mark.parametrize(
    "zones", [("Pacific/Kiritimati", "Pacific/Honolulu"), ("Pacific/Honolulu", "Pacific/Kiritimati")]
)
async def test_local_time_keeps_a_whole_list_out_of_digests(comments, zones):
    """A `send_at_local` that has passed for one user of a list means now. The other user keeps the time."""
    users = [await comments.site.world.add_user(email=fresh_address(), time_zone=one) for one in zones]
    await comments.send(to=users, send_at_local=now().strftime("%Y-%m-%dT%H:%M:00"))
    query = (
        "select status, digest_key from notifications where user_id = any($1) order by send_at nulls first"
    )
    rows = await comments.site.admin.fetch(query, users)
    assert [(one["status"] == "scheduled", one["digest_key"]) for one in rows] == [
        (False, None),
        (True, None),
    ]


async def test_past_time_in_the_defaults_of_a_batch_is_not_held(comments):
    """The items of a batch get a `send_at` from its defaults, and are sent now."""
    defaults = {"template_id": comments.name, "variables": {"text": "Hi"}, "send_at": "2020-01-01T08:00:00Z"}
    items = [{"request_id": str(uuid4()), "user_id": comments.user_id} for _ in range(2)]
    await comments.site.gateway.post(
        "/v1/notifications/batch", json={"defaults": defaults, "notifications": items}
    )
    query = "select digest_key from notifications where user_id = $1"
    assert [one[0] for one in await comments.site.admin.fetch(query, comments.user_id)] == [None, None]


async def test_test_of_a_broadcast_is_not_held(comments):
    """The test of a broadcast is sent now, like the broadcast."""
    notification = {"channel": "email", "template_id": comments.name, "variables": {"text": "Hi"}}
    body = {"user_id": comments.user_id, "notification": notification}
    response = await comments.site.gateway.post("/v1/broadcasts/test", json=body)
    assert response.json()["status"] == "accepted"


@pytest.mark.parametrize(
    ("fields", "codes"),
    [
        ({"email": {"cc": ["help@example.com"]}}, ["email_skips_digest"]),
        ({"email": {"cc": ["help@example.com"]}, "topic": "issue:1"}, ["email_skips_digest"]),
        ({"email": {"cc": ["help@example.com"]}, "priority": "critical"}, []),
        ({"email": {"from_name": "Bo", "reply_to": "help@example.com"}}, []),
    ],
)
async def test_email_options_that_skip_the_digest_get_a_warning(comments, fields, codes):
    """The response warns if only the email's options keep it out of the digest, also when it is repeated."""
    body = {"request_id": str(uuid4()), "user_id": comments.user_id, "channel": "email", **fields}
    body |= {"template_id": comments.name, "variables": {"text": "Hi"}}
    for _ in range(2):
        response = await comments.site.gateway.post("/v1/notifications", json=body)
        assert [one["code"] for one in response.json().get("warnings", [])] == codes


@pytest.mark.parametrize(
    ("senders", "text", "digests"),
    [
        (["Bo", "Cy"], "Hi", 1),
        ([{"name": "Bo"}, {"name": "Cy"}], "Hi", 1),
        ([{"id": "acme"}, {"id": "globex"}], "Hi", 2),
        (["Bo", "Cy"], "From {{ sender }}", 2),
    ],
)
async def test_variable_sender_splits_digests_only_for_brands(site, senders, text, digests):
    """Each brand has its own digest. Other values share one, unless the digest's template needs them."""
    template = await site.world.add_template(
        f"from-{uuid4().hex}", {"email": {"subject": "Hi", "text": text}}
    )
    comments, events = await new_comments(site, template_id=template), []
    for sender in senders:
        events += await comments.send(2, variables={"text": "Hi", "sender": sender})
    await comments.close(*events)
    assert len(await comments.digests()) == digests


async def test_fallbacks_of_a_muted_channel_share_a_digest(comments):
    """If the user has muted only the first channel, the fallbacks wait for a digest instead."""
    mute = {"add": [{"topic": "acme/", "channel": "email"}]}
    await comments.site.world.users.http.post(f"/users/{comments.user_id}/mutes", json=mute)
    fallback = {"channel": "push", "after_seconds": 10, "unless": "sent"}
    sent = [await comments.send_all(topic="acme/doc:1", fallback=fallback) for _ in range(2)]
    for first, _ in sent:
        assert await comments.states(first) != [WAITING]
        await comments.report(first, Status.SUPPRESSED, Reason.TOPIC_MUTED)
    fallbacks = [second for _, second in sent]
    await comments.close(*fallbacks)
    assert await comments.listed() == [fallbacks]


async def test_event_with_a_fallback_waits_at_a_suppressed_address(comments):
    """The suppression may end before the digest is due."""
    users = comments.site.world.users.http
    address = (await users.get(f"/users/{comments.user_id}")).json()["email"]
    (await users.post("/suppressions", json={"email": address, "reason": "manual"})).raise_for_status()
    first, _ = await comments.send_all(fallback={"channel": "push", "after_seconds": 10, "unless": "sent"})
    assert await comments.states(first) == [WAITING]


async def test_results_count_digested_events_apart(comments):
    """Events of a digest are `digested`, and only the others are `skipped`. Adding up changes nothing."""
    events, gateway = await comments.send(3), comments.site.gateway
    (await gateway.post(f"/v1/notifications/{events[0]}/cancel", json={})).raise_for_status()
    await comments.close(*events)
    for _ in range(2):
        counts = (await gateway.get("/v1/results", params={"template_id": comments.name})).json()["counts"]
        assert (counts["total"], counts["skipped"], counts["digested"]) == (1, 1, 2)
        await gateway.run("results")


async def test_digested_events_do_not_count_for_the_order_of_groups(comments):
    """A group's place follows its `total`. A group with nothing but digested events is still listed."""
    await comments.close(*await comments.send(3))
    (digest,) = await comments.digests()
    await comments.report(digest["notification_id"], Status.SENT)
    groups = (await comments.site.gateway.get("/v1/results?split=template_id")).json()["groups"]
    totals = {one["name"]: one["counts"]["total"] for one in groups}
    assert totals[comments.name] == 0
    assert list(totals.values()) == sorted(totals.values(), reverse=True)


async def test_channel_that_the_digest_lacks_is_not_held(site):
    """If the digest's template has no push form, only the email waits."""
    short = await site.world.add_template(f"short-{uuid4().hex}", {"email": {"subject": "Hi", "text": "Hi"}})
    comments = await new_comments(site, template_id=short)
    assert await comments.states(*await comments.send_all(also=["push"])) == [WAITING, ("accepted", None)]


async def test_choosing_now_sends_what_waits(comments):
    """After a user chooses `now`, waiting events come as one digest, and new ones are not held."""
    events = await comments.send(2)
    await comments.choose(every="now")
    await comments.site.gateway.run("moves")
    await comments.site.gateway.drain()
    assert await comments.listed() == [events]
    assert await comments.states(*await comments.send()) == [("accepted", None)]


async def test_waiting_events_follow_the_frequency_and_the_time_zone(comments):
    """Waiting events get the time of a new choice, of a new time zone, and of the default again."""
    # In these zones, 08:00 is one of the `CRITICAL_HOURS`, so the digest cannot become due during the test.
    zones = ZoneInfo("Asia/Singapore"), ZoneInfo("Africa/Abidjan")
    await comments.change_user(time_zone=zones[0].key)
    [event] = await comments.send()
    first = await comments.time_of(event)
    await comments.choose(every="week")
    for zone in zones:
        await comments.change_user(time_zone=zone.key)
        await comments.site.gateway.run("moves")
        due = (await comments.time_of(event)).astimezone(zone)
        assert (due.weekday(), due.time()) == (0, time(8))
    await comments.choose(every=None)
    await comments.site.gateway.run("moves")
    assert await comments.time_of(event) == first


async def test_waiting_events_follow_their_category(comments):
    """A new window applies to waiting events. If the digest is removed, they are sent singly."""
    events = await comments.send(2)
    accepted_at = await comments.time_of(events[0], "accepted_at")

    async def has_new_time() -> bool:
        await comments.site.gateway.drain()
        return await comments.time_of(events[0]) == accepted_at + timedelta(hours=2)

    async def are_sent() -> bool:
        await comments.site.gateway.drain()
        return await comments.states(*events) == [QUEUED] * 2

    await comments.set_digest("2h")
    await eventually(has_new_time)
    await comments.set_digest(None)
    await eventually(are_sent)


async def test_event_of_an_outage_does_not_close_the_digest_early(comments, open_quiet):
    """An event that got the category's window without the user service waits for the user's weekly digest."""
    # It must not be Monday morning for the user.
    await comments.change_user(time_zone=(TOKYO if 4 <= now().hour < 12 else LAGOS).key)
    await comments.choose(every="week")
    port = free_port()
    async with open_quiet(users_url=f"http://127.0.0.1:{port}") as gateway:
        async with serving(comments.site.world.users.app, port):
            events = await comments.send(1, gateway)
        events += await comments.send(1, gateway)
        await comments.site.admin.execute(
            "update notifications set accepted_at = accepted_at - $2::interval,"
            " send_at = send_at - $2::interval, dispatch_at = dispatch_at - $2::interval where id = $1",
            events[1],
            WINDOW,
        )
    await comments.site.gateway.run("digests")
    assert await comments.states(*events) == [WAITING] * 2
    assert await comments.time_of(events[1]) == await comments.time_of(events[0])


async def test_default_counts_while_the_user_service_is_down(comments, open_quiet):
    """Without the user service, events get the category's window, and their digest is not closed yet."""
    await comments.choose(every="week")
    port, users = free_port(), comments.site.world.users.app
    async with open_quiet(users_url=f"http://127.0.0.1:{port}") as gateway:
        async with serving(users, port):
            events = await comments.send(1, gateway)
        events += await comments.send(1, gateway)
        assert await comments.time_of(events[1]) - await comments.time_of(events[1], "accepted_at") == WINDOW
        await comments.make_due(*events)
        with pytest.raises(ConnectionError):
            await gateway.run("digests")
    assert await comments.states(*events) == [WAITING] * 2
    await comments.site.gateway.drain()
    assert await comments.listed() == [events]
