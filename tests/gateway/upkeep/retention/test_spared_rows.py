"""Retention, redaction and erasure leave alone the rows that they are not meant for."""

from uuid import UUID

import msgspec
import pytest

from gateway.notifications.rows import DAY, FUTURE, HOUR, LEASED, PAST, SCHEDULED
from gateway.upkeep.retention.stored import id_of
from support.outbound_messages import new_message
from tidings.contracts.codes import Channel, Status
from tidings.contracts.users import Erasure
from tidings.gateway.notifications.redaction import RedactionStore, redact_destinations
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.gateway.upkeep.retention.erasures import HistoryEraser
from tidings.gateway.upkeep.retention.partitions import WEEK, PartitionStore, Week
from tidings.gateway.upkeep.retention.store import RetentionStore
from tidings.kit.audit.store import AuditLog
from tidings.kit.ids import new_id, now

BOUND = PAST - 30 * DAY
OLD = BOUND - 30 * DAY
BY_STATUS = {status.value: {"status": status} for status in Status}
FINISHED = set(BY_STATUS) - {"accepted", "scheduled", "queued", "retrying", "parked"}
SUBJECT = [["subject", "passed", "Bo wrote"]]


async def remove(rows, table):
    await RetentionStore(rows.database).remove(table, BOUND, limit=99)


async def add_details(rows, notifications, **message):
    """Store a step, a dead letter and a callback with personal data for each notification."""
    letter = msgspec.json.encode(new_message(Channel.EMAIL, **message))
    callback = msgspec.json.encode({"data": message})
    return [
        await rows.add_for(notifications, "events", detail="250 OK", trace=SUBJECT, recipient={}),
        await rows.add_for(notifications, "dead_letters", body=letter),
        await rows.add_for(notifications, "callback_deliveries", body=callback),
    ]


async def test_deleting_notifications(rows):
    """Only old, finished and unchanged notifications are deleted, each with its own steps."""
    cases = await rows.add(
        "notifications",
        {
            "before the cursor": {},
            "first": {},
            **BY_STATUS,
            "changed": {"updated_at": PAST},
            "unmarked": {"dispatch_at": OLD},
            "locked": {},
            "last": {},
            "young": {"id": id_of(BOUND + DAY)},
        },
        ids_at=OLD,
        status="sent",
        updated_at=OLD,
    )
    steps = await rows.add_for(cases, "events")
    await rows.lock(cases)
    *_, default = await PartitionStore(rows.database).partitions()

    await RetentionStore(rows.database).remove_settled(
        default, older_than=BOUND, after=cases["before the cursor"], limit=99
    )
    assert await cases.changed() == await steps.changed() == {"first", "last", *FINISHED}


async def test_deleting_attachments(rows):
    """A file stays while a notification, a dead letter or a broadcast needs it, also as a shared one."""
    files = await rows.add(
        "attachments",
        {
            "unused": {},
            "shared with a deleted notification": {},
            "young": {"notification_id": id_of(PAST)},
            "locked": {},
            "of a notification": {},
            "of a dead letter": {},
            "shared with a notification": {},
            "shared with a dead letter": {},
            "shared with a notification that is young": {},
            "of a broadcast": {},
        },
        ids_at=OLD,
    )
    users = await files.read("notification_id")
    shared = {name: {} for name in files if name.startswith("shared")}
    young = {"shared with a notification that is young": id_of(PAST)}
    shared |= {name: {"notification_id": one} for name, one in young.items()}
    await rows.add("broadcasts", {"with a file": {"id": users["of a broadcast"]}})
    users |= await rows.add("attachment_uses", shared, ids_at=OLD, attachment_id=files)
    users |= young
    await rows.add("notifications", {name: {"id": users[name]} for name in users if "a notification" in name})
    letters = {name: {"notification_id": users[name]} for name in users if "a dead letter" in name}
    await rows.add("dead_letters", letters)
    await rows.lock(files)

    await remove(rows, "attachments")
    assert await files.changed() == {"unused", "shared with a deleted notification"}


@pytest.mark.parametrize(
    ("table", "old", "spared"),
    [
        ("dead_letters", {}, [{"id": id_of(PAST)}]),
        ("past_removals", {}, [{"removal_id": id_of(PAST)}]),
        ("cancelled_keys", {"cancelled_at": OLD}, [{"cancelled_at": PAST}]),
        (
            "replay_jobs",
            {"finished_at": OLD, "created_at": OLD},
            [{"finished_at": PAST}, {"finished_at": None}],
        ),
        (
            "broadcasts",
            {"finished_at": OLD, "created_at": OLD},
            [{"finished_at": PAST}, {"finished_at": None}],
        ),
        (
            "schedules",
            {"status": "ended", "updated_at": OLD, "created_at": OLD},
            [{"updated_at": PAST}, {"status": "active"}, {"status": "paused"}],
        ),
    ],
)
async def test_deleting_old_rows(rows, table, old, spared):
    """Rows stay if they are young, have not ended, or are locked."""
    others = {f"spared by {one}": one for one in spared}
    cases = await rows.add(table, {"old": {}, "locked": {}, **others}, ids_at=OLD, **old)
    await rows.lock(cases)
    await remove(rows, table)
    assert await cases.changed() == {"old"}


async def test_broadcast_is_deleted_after_its_recipients(rows):
    """Recipients of young and unfinished broadcasts stay, and an old broadcast stays for its last one."""
    broadcasts = await rows.add(
        "broadcasts",
        {"old": {}, "locked": {}, "young": {"finished_at": PAST}, "unfinished": {"finished_at": None}},
        finished_at=OLD,
    )
    recipients = await rows.add_for(broadcasts, "broadcast_recipients", "broadcast_id")
    await remove(rows, "broadcasts")
    assert not await broadcasts.changed()

    await rows.lock(recipients)
    await remove(rows, "broadcast_recipients")
    await remove(rows, "broadcasts")
    assert await recipients.changed() == await broadcasts.changed() == {"old"}


async def test_deleting_shared_parts(rows):
    """A part stays while it is young, or one of its own notifications refers to it."""
    first, last = id_of(OLD - HOUR), id_of(OLD + HOUR)
    parts = await rows.add(
        "shared_parts",
        {"unused": {}, "used": {"trace": []}, "young": {"last_id": id_of(PAST)}, "locked": {}},
        first_id=first,
        last_id=last,
    )
    used = await rows.admin.fetchval("select id from shared_parts where trace is not null")
    await rows.add("notifications", {"short": {"shared_part": used}}, ids_at=OLD)
    await rows.lock(parts)

    await remove(rows, "shared_parts")
    assert await parts.changed() == {"unused"}


async def test_new_partition_takes_only_its_own_week(rows):
    """Rows of earlier and later weeks stay in the default partition."""
    week = Week.of(now() + 100 * WEEK)
    moments = {"earlier": week.monday - HOUR, "own": week.monday, "later": week.monday + WEEK}
    cases = await rows.add("notifications", {name: {"id": id_of(one)} for name, one in moments.items()})
    await PartitionStore(rows.database).make([week])

    found = await cases.read("replace(tableoid::regclass::text, 'notifications_', '')")
    assert found == {"earlier": "default", "own": week.suffix, "later": "default"}


async def test_deleting_audit_entries(rows):
    """The oldest entries go first, and young ones stay."""
    cases = await rows.add("audit_log", {"young": {}, "old": {"at": OLD}, "oldest": {"at": OLD - DAY}})
    for limit, expected in ((1, {"oldest"}), (99, {"oldest", "old"})):
        await AuditLog(rows.database).drop(before=BOUND, limit=limit)
        assert await cases.changed() == expected


async def test_redacting_notifications(rows):
    """Young and waiting ones keep everything. Redacted ones keep their user, topic, actor and keys."""
    keys = {
        "topic": "1",
        "actor_id": "bo",
        "digest_key": b"1",
        "replace_key": "1",
        "replace_fingerprint": b"1",
    }
    cases = await rows.add(
        "notifications",
        {
            "first": {},
            "waiting": {"status": "parked"},
            "short": {"shared_part": 1, "status": "parked"},
            "last": {"shared_part": 1},
            "young": {"id": id_of(PAST)},
        },
        ids_at=OLD,
        status="sent",
        **keys,
    )
    await rows.add("shared_parts", {"part": {}}, id=1, trace=SUBJECT)
    details = await add_details(rows, cases)
    details.append(files := await rows.add_for(cases, "attachments"))
    details.append(await rows.add_for(cases, "attachment_uses", attachment_id=files))
    details.append(await rows.add_for(cases, "events", attempt=2, trace=[], subject="Hello"))
    rows.used.add("redactions_put_off")
    kept = f"(user_id, {', '.join(keys)})"
    before = await cases.read(kept)

    await RedactionStore(rows.database).redact_notifications(BOUND, limit=99)

    assert [await one.changed() for one in (cases, *details)] == [{"first", "last"}] * (1 + len(details))
    assert await cases.read(kept) == before


async def test_redacting_deferred_notifications(rows):
    """An old notification stays on the list until it is finished or deleted."""
    cases = await rows.add(
        "notifications", {"finished": {}, "waiting": {"status": "parked"}, "locked": {}}, status="sent"
    )
    deferred = await rows.add_for(cases, "redactions_put_off")
    deleted = await rows.add("redactions_put_off", {"deleted": {}})
    await rows.lock(deferred)

    await RedactionStore(rows.database).redact_deferred(limit=99)
    assert await cases.changed() == await deferred.changed() == {"finished"}
    assert await deleted.changed()


async def test_redacting_dead_letters(rows):
    """Young and redacted ones stay as they are. An old one keeps its user and its cause."""
    cases = await rows.add(
        "dead_letters",
        {"old": {}, "redacted": {"redacted_at": PAST}, "locked": {}, "young": {"id": id_of(PAST)}},
        ids_at=OLD,
        user_id="ada",
        cause="no name",
    )
    await rows.lock(cases)
    await RedactionStore(rows.database).redact_dead_letters(BOUND, limit=99)

    assert await cases.changed() == {"old"}
    assert (await cases.read("(user_id, cause)"))["old"] == ("ada", "no name")


async def test_redacting_broadcasts(rows):
    """Young and unfinished ones keep their content. None is counted twice."""
    content = {"channel": "email", "content": "Sale"}
    cases = await rows.add(
        "broadcasts",
        {"old": {}, "locked": {}, "young": {"finished_at": PAST}, "unfinished": {"finished_at": None}},
        finished_at=OLD,
        message=content,
        request={"notification": content},
    )
    revisions = await rows.add_for(cases, "broadcast_revisions", "broadcast_id", notification=content)
    await rows.lock(cases)
    store = RedactionStore(rows.database)

    assert [await store.redact_broadcasts(BOUND, limit=99) for _ in range(2)] == [1, 0]
    assert [await one.changed() for one in (cases, revisions)] == [{"old"}] * 2


async def test_redacting_destinations(rows):
    """Callbacks about other users, and other callbacks about the user, stay as they are."""
    user_id = new_id()

    def body_about(user_id):
        return msgspec.json.encode({"data": {"user_id": user_id, "destination": {"name": "#ada"}}})

    cases = await rows.add(
        "callback_deliveries",
        {"own": {}, "other user": {"body": body_about(new_id())}, "other type": {"type": "reply.received"}},
        type="destination.removed",
        body=body_about(user_id),
    )
    async with rows.database.transaction() as connection:
        await redact_destinations(connection, user_id)
    assert await cases.changed() == {"own"}


def eraser_of(rows):
    rows.used.add("erasures")
    return HistoryEraser(rows.database, rows.states, CancelLedger(None))


async def erase(rows, user_id):
    eraser = eraser_of(rows)
    await eraser.add([Erasure(number=1, user_id=user_id, erased_at=now())])
    assert await eraser.apply_next(unsettled_after=HOUR)


async def test_erasure_spares_other_users(rows):
    """Their rows stay, however their ids are spelled. So does a notification that a worker may have."""
    user_id, other = new_id(), new_id()
    notifications = await rows.add(
        "notifications",
        {
            "sent": {},
            "scheduled": SCHEDULED,
            "leased": LEASED,
            "sent to another": {"user_id": other},
            "scheduled for another": {"user_id": other, **SCHEDULED},
            "another's odd id": {"user_id": other.hex},
            "odd id": {"user_id": user_id.hex},
        },
        user_id=user_id,
        status="sent",
    )
    details = await add_details(rows, notifications)
    owners = {"own": user_id, "lower id": UUID(int=0), "higher id": UUID("f" * 32)}
    by_user = {name: {"user_id": one} for name, one in owners.items()}
    others = [
        await rows.add("dead_letters", by_user),
        await rows.add("past_removals", by_user),
        await rows.add("replay_jobs", {name: {"filter": one} for name, one in by_user.items()}),
    ]
    await erase(rows, user_id)

    assert [await one.changed() for one in (notifications, *details)] == [{"sent", "scheduled", "odd id"}] * 4
    assert [await one.changed() for one in others] == [{"own"}] * 3


async def test_erasure_spares_the_cursors_of_broadcasts(rows):
    """Only a finished broadcast loses its place in the audience, and only if that names the user."""
    user_id = new_id()
    cases = await rows.add(
        "broadcasts",
        {
            "after the user": {},
            "up to the user": {"listed_after": new_id(), "listed_up_to": user_id},
            "after another": {"listed_after": new_id()},
            "unfinished": {"finished_at": None},
            "locked": {},
        },
        finished_at=PAST,
        listed_after=user_id,
    )
    await rows.lock(cases)
    await erase(rows, user_id)
    assert await cases.changed() == {"after the user", "up to the user"}


async def test_erased_actor_stays_while_a_worker_may_have_the_id(rows):
    """The id only leaves finished and untouched notifications. Those of other actors stay as they are."""
    actor = new_id()
    digests = await rows.add(
        "notifications",
        {"in a sent digest": {"status": "sent"}, "in a waiting digest": {}, "of another": {"status": "sent"}},
        message={"actor_id": actor},
    )
    cases = await rows.add(
        "notifications",
        {
            "sent": {},
            "queued": {"status": "queued"},
            "leased": LEASED,
            "of another": {"actor_id": new_id()},
            "in a waiting digest": {},
            "in a sent digest": {},
            "scheduled": SCHEDULED,
        },
        status="sent",
        actor_id=actor,
        digest_id=digests,
    )
    details = await add_details(rows, cases, actor_id=str(actor))
    await erase(rows, actor)

    expected = {"sent", "in a sent digest", "scheduled"}
    assert [await one.changed() for one in (cases, *details)] == [expected] * 4
    assert await digests.changed() == {"in a sent digest"}


async def test_only_due_erasures_are_applied(rows):
    """One that is done, due later or being applied is left alone, also if it is received again."""
    cases = await rows.add(
        "erasures",
        {"due": {}, "later": {"look_again_at": FUTURE}, "done": {"look_again_at": None}, "locked": {}},
        look_again_at=PAST,
    )
    eraser = eraser_of(rows)
    for number in (9, 8):
        await eraser.add([Erasure(number=number, user_id=cases["done"], erased_at=now())])
    await rows.lock(cases)

    assert [await eraser.apply_next(unsettled_after=HOUR) for _ in range(2)] == [True, False]
    assert await cases.changed() == {"due"}
    assert await eraser.last_received() == 9
