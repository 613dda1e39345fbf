"""Closing, moving and replacing a digest leave other notifications and other digests alone.

Statements also limit the range of ids, so the rows to spare are created between the others.
"""

from dataclasses import replace
from datetime import timedelta
from uuid import uuid4

import pytest

from gateway.sending.digests.conftest import DIGESTED, QUEUED, WAITING, new_comments
from gateway.sending.digests.test_outcomes import close_pushes, remove
from gateway.sending.spared import unchanged
from support.polling import eventually
from support.world import fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

ROWS = ("notifications.id", "events.notification_id")
TO_EMAIL = {"channel": "email", "after_seconds": 3_600}


@pytest.fixture(scope="module")
async def category(site):
    """One category for all tests, because the shared user service has a limit."""
    return await new_comments(site)


@pytest.fixture
async def comments(category, world):
    return replace(category, user_id=await world.add_user(email=fresh_address()))


@pytest.fixture
async def other(category, person):
    """Another user."""
    return replace(category, user_id=person)


async def spoil(comments, event):
    """Make an event unreadable, so that the events of its digest are sent singly."""
    statement = """update notifications set message = message || '{"schema": 99}' where id = $1"""
    await comments.site.admin.execute(statement, event)


@pytest.mark.parametrize("expected", [DIGESTED, QUEUED], ids=["digest", "singly"])
async def test_closing_spares_other_events(comments, other, expected):
    """The events of another digest, and their fallbacks, keep their key and their time."""
    for one in (comments, other):
        await one.site.world.add_device(one.user_id, uuid4().hex)
    first, kept, last = [
        await one.send_all(channel="push", fallback=TO_EMAIL) for one in (comments, other, comments)
    ]
    if expected == QUEUED:
        await spoil(comments, last[0])
    async with unchanged(comments.site.admin, kept, *ROWS):
        await comments.close(first[0], last[0])
    assert await comments.states(first[0]) == [expected]


async def test_fallbacks_that_are_not_due_leave_their_digest(comments, other):
    """If their digest cannot be built, they keep their time, and other events keep their key."""
    first, kept, last = [
        (await one.send_all(channel="inbox", fallback=TO_EMAIL))[1] for one in (comments, other, comments)
    ]
    [event] = await comments.send()
    await spoil(comments, event)
    async with unchanged(comments.site.admin, [kept], *ROWS):
        await comments.close(event)
    assert await comments.states(first, last) == [WAITING] * 2
    await eventually(lambda: bool(comments.site.emails.of(event)))


@pytest.mark.parametrize(
    "change",
    ["status = 'cancelled'", "dispatch_at = send_at + interval '1 second'"],
    ids=["cancelled", "taken"],
)
async def test_fallback_that_no_longer_waits_is_not_moved(comments, change):
    """It gets neither the new time of its event nor the key of a digest."""
    admin = comments.site.admin
    await comments.site.world.add_device(comments.user_id, uuid4().hex)
    (first, gone), (last, _) = [await comments.send_all(channel="push", fallback=TO_EMAIL) for _ in range(2)]
    await admin.execute(f"update notifications set {change} where id = $1", gone)  # noqa: S608 - our constant
    async with unchanged(admin, [gone], *ROWS):
        await comments.choose(every="now")
        await comments.site.gateway.run("moves", "digests")
    assert await comments.states(first, last) == [DIGESTED] * 2


@pytest.mark.parametrize("change", ["channel = 'fax'", "digest_key = null"])
async def test_closing_spares_what_other_jobs_send(comments, change):
    """Notifications on the channel of a newer release, and those without a digest, stay when they are due."""
    admin = comments.site.admin
    [event] = await comments.send()
    await comments.make_due(event)
    await admin.execute(f"update notifications set {change} where id = $1", event)  # noqa: S608 - our constant
    try:
        async with unchanged(admin, [event], *ROWS):
            await comments.site.gateway.run("digests")
    finally:
        await admin.execute("delete from notifications where id = $1", event)


async def newest_list(comments):
    return [one["id"] for one in (await comments.digests())[-1]["variables"]["events"]]


async def test_replacing_spares_other_digests(comments, other):
    """Another user's withdrawn digest stays, and so do its events and earlier steps of the replaced one."""
    admin = comments.site.admin
    events, theirs = [], []
    for topic in "122":
        events += await comments.send(topic=topic)
        theirs += await other.send(topic=topic)
    await comments.close(*events, *theirs)
    ours, foreign = [(await comments.read(one[0]))["digest_id"] for one in (events, theirs)]
    await comments.report(ours, Status.RETRYING, Reason.PROVIDER_UNAVAILABLE)
    for digest, user in ((ours, comments), (foreign, other)):
        await admin.execute("insert into withdrawn_digests values ($1, $2)", digest, user.user_id)
        await comments.report(digest, Status.CANCELLED)
    await admin.execute("update events set detail = status where notification_id = $1", ours)

    async with unchanged(admin, [foreign, *theirs], *ROWS, "withdrawn_digests.id"):
        await remove(comments, "1")
    assert await newest_list(comments) == events[1:]
    details = {one["status"]: one["detail"] for one in (await comments.read(ours))["timeline"]}
    assert (details["retrying"], details["cancelled"]) == (None, "cancelled")


async def test_replacement_ignores_other_removals(comments, other):
    """Only a removal of the same user from the same topic, after the event, leaves that event out."""
    await remove(comments, "earlier")
    events = [(await comments.send(topic=topic))[0] for topic in ("muted", "earlier", "foreign")]
    await comments.close(*events)
    await remove(other, "foreign")
    await remove(comments, "unrelated")
    await comments.site.world.users.http.post(
        f"/users/{comments.user_id}/mutes", json={"add": [{"topic": "muted"}]}
    )
    await comments.report((await comments.read(events[0]))["digest_id"], Status.SUPPRESSED, Reason.DIGESTED)
    await comments.site.gateway.drain()
    assert await newest_list(comments) == events[1:]


async def test_change_that_comes_during_a_step_is_kept(comments, other):
    """A step only forgets the changes of digests that it has read."""
    admin = comments.site.admin
    await close_pushes(comments, "1", "2")
    late, _, fallbacks = await close_pushes(other, "1", "2", unless="sent")
    digest = (await comments.digests())[0]["notification_id"]
    await comments.report(digest, Status.FAILED, Reason.RECIPIENT_REFUSED)
    async with comments.site.blocking("lock table withdrawn_digests"):
        following = await comments.site.blocked(comments.site.gateway.run("digest_changes"))
        await other.report(late, Status.SENT)
    await following
    assert await admin.fetchval("select count(*) from digest_changes") == 0
    assert await other.states(*fallbacks) == [("cancelled", "not_needed")] * 2


async def test_removal_spares_what_it_does_not_cover(comments, other):
    """It cancels no other user's notification, no finished one, and no digest without such an older event."""
    site = comments.site
    later = (now() + timedelta(days=1)).isoformat()
    [sent] = await comments.send(topic="a", send_at=later)
    await comments.report(sent, Status.SENT)
    digests = []
    for topic in "ba":
        events = await comments.send(2, topic=topic)
        await comments.close(*events)
        digests.append((await comments.read(events[0]))["digest_id"])
    # The second digest and its events come after the removal.
    newer = "update notifications set accepted_at = now() + interval '1 hour' where $1 in (id, digest_id)"
    await site.admin.execute(newer, digests[1])
    [unheld] = await other.send(topic="a", priority="critical")
    [covered] = await comments.send(topic="a")

    async with unchanged(site.admin, [sent, *digests, unheld], *ROWS, "withdrawn_digests.id"):
        path = f"/v1/users/{comments.user_id}/topics"
        response = await site.gateway.delete(path, params={"topic": "a"})
    assert response.json().get("cancelled") == 1
    assert (await comments.read(covered))["redacted_at"] is None


async def test_last_check_of_a_removal_spares_other_removals(comments, other):
    """A removal that is not due is neither checked nor forgotten."""
    admin = comments.site.admin
    ids = []
    for user, ahead in ((comments, -1), (other, 1)):
        await remove(user, "a")
        statement = """
            update removals set removed_at = now() - interval '1 day', look_again_at = now() + $2
            where $1 = any(user_ids) returning id
        """
        ids.append(await admin.fetchval(statement, user.user_id, timedelta(days=ahead)))
    async with unchanged(admin, ids[1:], "removals.id"):
        await comments.site.gateway.run("removals")
    assert await admin.fetchval("select count(*) from removals where id = $1", ids[0]) == 0
