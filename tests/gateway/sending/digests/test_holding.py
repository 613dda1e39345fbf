"""Which notifications wait for a digest, and until when."""

from datetime import datetime, time, timedelta
from uuid import uuid4
from zoneinfo import ZoneInfo

import pytest

from gateway.sending.digests.conftest import COMMENT, DIGESTED, QUEUED, WAITING, new_comments
from support.polling import eventually
from support.ports import free_port
from support.serving import serving
from tidings.contracts.digests import Frequency
from tidings.contracts.users import Contact, Preferences
from tidings.gateway.sending.digests.timing import due_time
from tidings.kit.ids import now

WINDOW = timedelta(minutes=10)
TOKYO, LAGOS = ZoneInfo("Asia/Tokyo"), ZoneInfo("Africa/Lagos")


@pytest.mark.parametrize(
    ("frequency", "zone", "start", "due"),
    [
        ("hour", "Asia/Kolkata", "2026-03-04T10:20+05:30", "2026-03-04T11:00+05:30"),
        ("hour", "Europe/Berlin", "2026-10-25T02:20+02:00", "2026-10-25T02:00+01:00"),
        ("hour", "Europe/Berlin", "2026-10-25T02:20+01:00", "2026-10-25T03:00+01:00"),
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
        {"email": {"reply_to": "help@example.com"}},
        {"channel": "inbox"},
    ],
    ids=lambda fields: next(iter(fields)),
)
async def test_some_requests_are_never_held(comments, fields):
    """Urgent notifications, those with options that a digest would lose, and inbox messages do not wait."""
    [event] = await comments.send(**fields)
    assert await comments.states(event) == [("accepted", None)]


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
    await comments.change_user(time_zone=TOKYO.key)
    [event] = await comments.send()
    first = await comments.time_of(event)
    await comments.choose(every="week")
    for zone in (TOKYO, LAGOS):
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
