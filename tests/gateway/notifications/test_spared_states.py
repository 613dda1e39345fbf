"""Changes of states, timelines and fallbacks leave alone the rows that they are not meant for."""

import msgspec
import pytest
from msgspec.structs import replace

from gateway.conftest import step
from gateway.notifications.rows import FUTURE, HOUR, LEASED, PAST, SCHEDULED
from support.outbound_messages import new_message
from tidings.contracts.codes import Channel, Reached, Reason, Status, Step, Verdict
from tidings.contracts.messages import Decision
from tidings.contracts.stored_details import SENT_AGAIN
from tidings.gateway.history.tracking.store import TrackingStore
from tidings.gateway.notifications import unneeded_fallbacks
from tidings.gateway.notifications.fallbacks import PrimaryNotification
from tidings.gateway.notifications.secrets import SecretsStore
from tidings.gateway.notifications.states import lock, mark_queued, postpone_early_fallbacks
from tidings.gateway.notifications.storage.short_rows import stored_traces
from tidings.kit.ids import new_id, now

BY_STATUS = {status.value: {"status": status} for status in Status}
WAITING = {"accepted", "scheduled", "queued", "retrying", "parked"}
SECRET = {"variables": {"code": "1234"}, "secrets": [["variables", "code"]]}


async def track(rows, events):
    await TrackingStore(rows.states).track(list(events))


async def finish(rows, ids, status=Status.CANCELLED):
    async with rows.database.transaction() as connection:
        await rows.states.finish(connection, [step(one, status) for one in ids])


async def decide_fallbacks(rows, ids, status, reached=None):
    """Decide about fallbacks whose first notifications have this outcome."""
    async with rows.database.transaction() as connection:
        primaries = [PrimaryNotification(one, status, None, reached) for one in ids]
        await rows.states.decide_fallbacks(connection, primaries)


async def read_unneeded(rows, cases):
    return cases.names_of(one for (one,) in await rows.admin.fetch("select id from unneeded_fallbacks"))


async def test_marking_as_queued(rows):
    """Only unmarked notifications are marked, a later state stays, and locked ones are returned."""
    cases = await rows.add(
        "notifications",
        {
            "accepted": {},
            "not asked": {},
            "cancelled": {"status": "cancelled", "dispatch_at": None},
            "locked": {},
            "requeued": {"status": "retrying"},
            "scheduled": SCHEDULED,
        },
        status="accepted",
        dispatch_at=FUTURE,
    )
    await rows.lock(cases)
    ids = cases.without("not asked")

    skipped = await mark_queued(rows.database, ids, at=[now()] * len(ids), waits=False)

    assert cases.names_of(skipped) == {"locked"}
    assert await cases.changed() == {"accepted", "requeued", "scheduled"}
    states = await cases.read("status")
    assert [states[name] for name in ("accepted", "requeued", "scheduled")] == [
        "queued",
        "retrying",
        "queued",
    ]


@pytest.mark.parametrize(
    ("only_tests", "expected"), [(False, {"live", "its fallback", "test"}), (True, {"test"})]
)
async def test_locking(rows, only_tests, expected):
    """It takes the named notifications with their fallbacks. For a test key, it takes no live ones."""
    own, other = new_id(), new_id()
    cases = await rows.add(
        "notifications",
        {
            "live": {"fallback_id": own},
            "not asked": {"fallback_id": other, "message": {"sandbox": True}},
            "test": {"message": {"sandbox": True}},
            "its fallback": {"id": own},
            "another's fallback": {"id": other},
        },
    )
    async with rows.database.transaction() as connection:
        locked = await lock(connection, [cases["live"], cases["test"]], only_tests=only_tests)
    assert cases.names_of(locked) == expected


async def test_finishing(rows):
    """A finished notification keeps its outcome, and gets no further step."""
    cases = await rows.add("notifications", {"first": {}, "not asked": {}, **BY_STATUS})
    await finish(rows, cases.without("not asked"))

    assert await cases.changed() == {"first", *WAITING}
    steps = await rows.admin.fetch("select notification_id from events")
    assert cases.names_of(one for (one,) in steps) == {"first", *WAITING}


async def test_report_keeps_a_requeued_notification_due(rows):
    """A report only replaces the mark of a notification that has just been published."""
    cases = await rows.add(
        "notifications",
        {"accepted": {"status": "accepted"}, "not reported": {}, "requeued": {}},
        dispatch_at=FUTURE,
    )
    await track(rows, (step(one, Status.RETRYING) for one in cases.without("not reported")))

    assert await cases.changed() == {"accepted", "requeued"}
    assert await cases.read("dispatch_at") == {"accepted": None, "not reported": FUTURE, "requeued": FUTURE}


async def test_second_send_is_noted_at_its_own_step(rows):
    """Steps of other notifications, attempts, states and devices get no remark."""
    sent = await rows.add("notifications", {"first": {}, "other": {}, "last": {}}, status="sent")
    steps = await rows.add(
        "events",
        {
            "same attempt": {},
            "other attempt": {"attempt": 2},
            "other state": {"status": "retrying"},
            "deferral": {"reason": "deferred"},
            "other device": {"target": "tablet"},
            "other notification": {"notification_id": sent["other"]},
            "noted already": {"notification_id": sent["last"], "detail": f"{SENT_AGAIN}earlier]"},
            "same time": {"notification_id": sent["last"], "attempt": 3},
        },
        notification_id=sent["first"],
        attempt=1,
        status="sent",
    )
    repeated = replace(step(sent["last"], Status.SENT, 3), at=PAST)
    await track(rows, [step(sent["first"], Status.SENT), step(sent["last"], Status.SENT), repeated])
    assert await steps.changed() == {"same attempt"}


async def test_only_digests_with_fallbacks_expect_no_receipt(rows):
    """Other digests are not marked by a send that no receipt follows."""
    cases = await rows.add(
        "notifications",
        {"first": {}, "not reported": {}, "without fallbacks": {"message": {"of_events": {}}}, "last": {}},
        request_id="digest-1",
        message={"of_events": {"some_have_fallbacks": True}},
    )
    sends = [step(one, Status.SENT) for one in cases.without("not reported")]
    await track(rows, (replace(one, expects_no_receipt=True) for one in sends))

    marks = await cases.read("expects_no_receipt")
    assert {name for name in marks if marks[name]} == {"first", "last"}


async def test_failure_makes_waiting_fallbacks_due(rows):
    """A fallback keeps its time if it is due, has been taken, or has waited for a digest from the start."""
    own_time = {"message": {"due_at": FUTURE}}
    cases = await rows.add(
        "notifications",
        {
            "waiting": {},
            "not asked": {},
            "due": {"send_at": PAST, "dispatch_at": PAST},
            "leased": LEASED,
            "sent": {"status": "sent"},
            "held for a digest": {"digest_key": b"1", **own_time},
            "not held yet": {"digest_key": b"1"},
            "no longer held": own_time,
        },
        **SCHEDULED,
        fallback_of=new_id(),
        fallback_unless="displayed",
    )
    await decide_fallbacks(rows, cases.without("not asked"), Status.FAILED)
    assert await cases.changed() == {"waiting", "not held yet", "no longer held"}


async def test_success_cancels_waiting_fallbacks(rows):
    """A fallback that a sweeper has taken is only listed, once. A finished one is left alone."""
    cases = await rows.add(
        "notifications",
        {
            "waiting": {},
            "not asked": {},
            "sent": {"status": "sent"},
            "leased": LEASED,
            "queued": {"status": "queued", "dispatch_at": None},
            "listed": LEASED,
        },
        **SCHEDULED,
        fallback_of=new_id(),
        fallback_unless="displayed",
    )
    earlier = await rows.add("unneeded_fallbacks", {"listed": {"id": cases["listed"]}})
    await decide_fallbacks(rows, cases.without("not asked"), Status.DELIVERED, Reached.DISPLAYED)

    assert await cases.changed() == {"waiting"}
    assert await read_unneeded(rows, cases) == {"leased", "queued", "listed"}
    assert not await earlier.changed()


async def test_sent_fallback_only_overtakes_its_waiting_first_notification(rows):
    """Finished notifications, those for an inbox, and those of other fallbacks are not listed as unneeded."""
    firsts = await rows.add(
        "notifications",
        {"first": {}, "not reported": {}, "failed": {"status": "failed"}, "inbox": {"channel": "inbox"}},
    )
    fallbacks = await rows.add_for(firsts, "notifications", "fallback_of", fallback_unless="reached")
    await track(rows, (step(one, Status.SENT) for one in fallbacks.without("not reported")))
    assert await read_unneeded(rows, firsts) == {"first"}


async def test_quiet_hours_postpone_waiting_fallbacks(rows):
    """A fallback keeps its time if it has been taken, its channel is not quiet, or it is late enough."""
    morning = FUTURE + 8 * HOUR
    late = morning + 2 * HOUR
    fallbacks = await rows.add(
        "notifications",
        {
            "waiting": {},
            "not reported": {},
            "leased": LEASED,
            "sent": {"status": "sent"},
            "other channel": {"channel": "sms"},
            "late enough": {"send_at": late, "dispatch_at": late},
        },
        **SCHEDULED,
        fallback_delay=HOUR,
    )
    firsts = await rows.add_for(fallbacks, "notifications", "fallback_id", channel="push")
    holds = [step(one, Status.PARKED, reason=Reason.QUIET_HOURS) for one in firsts.without("not reported")]
    quiet = [Channel.EMAIL, Channel.PUSH]
    await track(rows, (replace(one, next_attempt_at=morning, quiet_channels=quiet) for one in holds))
    assert await fallbacks.changed() == {"waiting"}


async def test_late_first_notifications_postpone_due_fallbacks(rows):
    """A fallback stays due if its first notification was on time or has failed, or if it would expire."""
    digest = await rows.add("notifications", {"digested": {}}, queued_at=now())
    special = {
        "not asked": {},
        "leased": {"dispatch_at": FUTURE},
        "locked": {},
        "expires": {"message": {"expires_at": now() + HOUR}},
    }
    firsts = await rows.add(
        "notifications",
        {
            "on time": {"queued_at": PAST - 10 * HOUR},
            **{name: {} for name in special},
            "digested": {"status": "suppressed", "queued_at": None, "digest_id": digest},
            **BY_STATUS,
        },
        queued_at=now(),
    )
    fallbacks = await rows.add(
        "notifications",
        {name: special.get(name, {}) for name in firsts},
        status="scheduled",
        send_at=PAST,
        dispatch_at=PAST,
        fallback_of=firsts,
        fallback_delay=10 * HOUR,
    )
    await rows.lock(fallbacks)

    due = await postpone_early_fallbacks(rows.database, fallbacks.without("not asked"), {}, PAST)

    moved = {*WAITING, "sent", "delivered", "digested"}
    assert await fallbacks.changed() == moved
    assert fallbacks.names_of(due) == {"on time", "expires", *BY_STATUS} - moved


async def test_leasing_and_removing_unneeded_fallbacks(rows):
    """The oldest that are due and free are leased, and only the named ones are removed."""
    cases = await rows.add(
        "unneeded_fallbacks",
        {"due": {}, "leased": {"due_at": FUTURE}, "locked": {}, "oldest": {"due_at": PAST - HOUR}},
    )
    await rows.lock(cases)
    for limit, expected in ((1, {"oldest"}), (10, {"due"})):
        assert (
            cases.names_of(await unneeded_fallbacks.lease_due(rows.database, HOUR, limit=limit)) == expected
        )

    async with rows.database.transaction() as connection:
        await unneeded_fallbacks.remove(connection, [cases["due"], cases["oldest"]])
    assert set(await cases.read("id")) == {"leased", "locked"}


async def test_cancel_makes_only_a_paused_recipient_due_again(rows):
    """Other users and broadcasts stay as they are, and so do recipients of this round and due ones."""
    broadcasts = await rows.add(
        "broadcasts", {"before": {}, "own": {}, "after": {}}, round=2, started_at=PAST
    )
    user_id = new_id()
    recipients = {
        "paused": {"user_id": user_id},
        "of this round": {"user_id": new_id(), "round": 2},
        "due": {"user_id": new_id(), "due_at": FUTURE},
    }
    cases = await rows.add(
        "broadcast_recipients",
        {
            **recipients,
            "other user": {},
            "earlier broadcast": {"user_id": user_id, "broadcast_id": broadcasts["before"]},
            "later broadcast": {"user_id": user_id, "broadcast_id": broadcasts["after"]},
        },
        broadcast_id=broadcasts["own"],
        round=1,
    )
    users = {name: {"user_id": one["user_id"]} for name, one in recipients.items()}
    notifications = await rows.add("notifications", users, broadcast_id=broadcasts["own"])
    await finish(rows, notifications.values())
    assert await cases.changed() == {"paused"}


async def test_shared_trace_is_written_once(rows):
    """Other steps already refer to a stored trace. A locked part is not waited for."""
    cases = {"open": {}, "not reported": {}, "has a trace": {"trace": [["contact", "passed"]]}, "locked": {}}
    parts = await rows.add("shared_parts", cases)
    await rows.lock(parts)
    reported = await rows.admin.fetch(
        "select id from shared_parts where first_id <> $1", parts["not reported"]
    )
    part_of = {new_id(): part for (part,) in reported * 2}
    events = [
        replace(step(one, Status.SENT), trace=[Decision(Step.CLAIM, Verdict.PASSED)]) for one in part_of
    ]

    async with rows.database.transaction() as connection:
        await stored_traces(connection, events, part_of)
    assert await parts.changed() == {"open"}


async def test_send_ends_only_its_own_kept_secrets(rows):
    """Another failed notification keeps its secrets until their time."""
    cases = await rows.add("notifications", {"sent": {}, "other": {}}, message=SECRET)
    kept = await rows.add_for(cases, "kept_secrets", until=FUTURE)
    await finish(rows, [cases["sent"]], Status.SENT)
    assert await kept.changed() == await cases.changed() == {"sent"}


async def test_deleting_expired_secrets(rows):
    """Secrets stay before their time, while the notification waits, and on a channel of a newer release."""
    cases = await rows.add(
        "notifications",
        {
            "expired": {},
            "not expired": {},
            "waiting": {"status": "queued"},
            "on a newer channel": {},
            "letter expired": {},
        },
        status="failed",
        message=SECRET,
    )
    kept = await rows.add(
        "kept_secrets",
        {"expired": {}, "waiting": {}, "not expired": {"until": FUTURE}, "letter expired": {"until": FUTURE}},
        notification_id=cases,
    )
    letters = await rows.add(
        "dead_letters",
        {
            "expired": {"secrets_until": FUTURE},
            "not expired": {"secrets_until": FUTURE},
            "on a newer channel": {"channel": "fax"},
            "letter expired": {},
            "without a notification": {},
            "without secrets": {"notification_id": cases["expired"], "secrets_until": None},
            "newer letter of expired": {"notification_id": cases["expired"], "channel": "fax"},
        },
        notification_id=cases,
        channel="email",
        secrets_until=PAST,
        body=msgspec.json.encode(new_message(Channel.EMAIL, **SECRET)),
    )
    await SecretsStore(rows.database).delete_due()

    assert await cases.changed() == {"expired", "letter expired"}
    assert await kept.changed() == {"expired", "waiting"}
    assert await letters.changed() == {"expired", "letter expired", "without a notification"}
