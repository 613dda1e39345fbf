"""The steps after a restore leave alone the rows that they are not meant for."""

import pytest

from gateway.notifications.rows import FUTURE, HOUR, PAST, SCHEDULED, open_rows
from support.migrated import create_migrated_database
from support.polling import eventually
from tidings.gateway.upkeep.restore import access_store, finished_store, store
from tidings.kit.ids import new_id
from tidings.kit.postgres.reader import open_reader

LATER = PAST + HOUR


@pytest.fixture(scope="module")
async def old_database(postgres_admin_url):
    url = await create_migrated_database(postgres_admin_url)
    async with open_rows(url) as rows, open_reader(url) as reader:
        yield rows, reader


@pytest.fixture
async def old(old_database):
    """The tables of the database that the restored one replaces."""
    rows, _ = old_database
    yield rows
    await rows.clear()


@pytest.fixture
def reader(old_database):
    return old_database[1]


def with_ids(restored, cases):
    """The `cases`, with the ids that they have in the restored database."""
    return {name: {"id": restored[name], **columns} for name, columns in cases.items()}


def alike(*names):
    return {name: {} for name in names}


async def test_finishing_notifications(rows, old, reader):
    """A notification stays to be sent unless the old database shows that it, and its digest, have ended."""
    digests = await old.add(
        "notifications",
        {
            "in a sent digest": {},
            "in a failed inbox digest": {"channel": "inbox", "status": "failed"},
            "in a waiting digest": {"status": "queued"},
            "in an inbox digest": {"channel": "inbox"},
            "in a delivered inbox digest": {"channel": "inbox", "status": "delivered"},
        },
        status="sent",
    )
    broadcast = {"broadcast_id": new_id()}
    cases = {
        "sent": {},
        "finished before": {},
        "still waiting": {"status": "retrying"},
        "in an inbox": {"channel": "inbox"},
        "delivered to an inbox": {"channel": "inbox", "status": "delivered"},
        "cancelled for an inbox": {"channel": "inbox", "status": "cancelled"},
        **{name: {"status": "suppressed"} for name in digests},
        "left its broadcast": {"status": "cancelled"},
        "of a broadcast": broadcast,
    }
    before = {
        "finished before": {"status": "failed"},
        "left its broadcast": broadcast,
        "of a broadcast": broadcast,
    }
    restored = await rows.add("notifications", alike(*cases) | before)
    await old.add("notifications", with_ids(restored, cases), status="sent", digest_id=digests)

    count = await finished_store.finish_notifications(reader, rows.database)

    ended = {
        "sent",
        "cancelled for an inbox",
        "in a sent digest",
        "in a failed inbox digest",
        "of a broadcast",
    }
    assert (await restored.changed(), count) == (ended, len(ended))


async def test_marking_replayed_dead_letters(rows, old, reader):
    """A dead letter counts as replayed unless its replay was lost with the old database."""
    cases = {
        "sent": {},
        "cancelled": {"status": "cancelled"},
        "sent by a second replay": {"status": "failed"},
        "replayed before": {},
        "still waiting": {"status": "queued"},
        "failed again": {"status": "failed"},
        "out of attempts": {"status": "dead_lettered"},
        "in an inbox": {"channel": "inbox"},
    }
    originals = await old.add("notifications", alike(*cases, "never replayed"), status="failed")
    replays = await old.add("notifications", cases, status="sent", replay_of=originals)
    await old.add("notifications", alike("sent by a second replay"), status="sent", replay_of=replays)
    before = {"replayed before": {"replayed_as": [new_id()]}}
    letters = await rows.add("dead_letters", alike(*originals) | before, notification_id=originals)

    counts = [await finished_store.mark_replayed(reader, rows.database) for _ in range(2)]

    marked = {"sent", "cancelled", "sent by a second replay"}
    assert (await letters.changed(), counts) == (marked, [len(marked), 0])
    replayed_as = await letters.read("replayed_as")
    assert all(replayed_as[name] == [replays[name]] for name in marked)


async def test_halting_schedules(rows, old, reader):
    """A schedule stays active if it was in the old database, or was resumed after its pause."""
    cases = {
        "paused": {},
        "ended": {"status": "ended"},
        "active": {"status": "active"},
        "resumed earlier": {},
        "resumed later": {},
        "changed later": {},
        "ended, resumed later": {"status": "ended"},
        "paused before": {},
        "paused here only": {"status": "active"},
        "ended before": {},
    }
    before = {
        name: {"status": name.split()[0]} for name in ("paused before", "paused here only", "ended before")
    }
    restored = await rows.add("schedules", alike(*cases) | before, status="active")
    await old.add("schedules", with_ids(restored, cases), status="paused")
    entries = alike("resumed later", "ended, resumed later")
    entries |= {"resumed earlier": {"at": PAST - HOUR}, "changed later": {"action": "schedule.changed"}}
    await rows.add("audit_log", entries, action="schedule.resumed", subject=restored, at=LATER)

    count = await finished_store.halt_schedules(reader, rows.database)

    halted = {"paused", "ended", "resumed earlier", "changed later", "ended, resumed later"}
    assert (await restored.changed(), count) == (halted, len(halted))


async def test_stopping_broadcasts(rows, old, reader):
    """A broadcast stays paused unless it has ended in the old database."""
    cases = {
        "stopped": {"status": "stopped"},
        "paused": {"status": "paused"},
        "ended before": {"status": "finished"},
    }
    restored = await rows.add(
        "broadcasts", alike(*cases) | {"ended before": {"status": "finished"}}, status="paused"
    )
    await old.add("broadcasts", with_ids(restored, cases))

    count = await finished_store.stop_broadcasts(reader, rows.database)
    assert (await restored.changed(), count) == ({"stopped"}, 1)


async def test_stopping_retried_broadcasts(rows, old, reader):
    """A finished broadcast can still be retried, unless a retry after the backup has ended."""
    cases = alike("retried", "retried before", "edited") | {"still retrying": {"status": "running"}}
    restored = await rows.add("broadcasts", alike(*cases), status="finished", finished_at=PAST)
    await old.add("broadcasts", with_ids(restored, cases), status="finished")
    retry = {"action": "broadcast.retried", "subject": restored}
    entries = await old.add("audit_log", alike(*cases) | {"edited": {"action": "broadcast.edited"}}, **retry)
    await rows.add("audit_log", with_ids(entries, alike("retried before")), **retry)

    counts = [await finished_store.stop_broadcasts(reader, rows.database) for _ in range(2)]

    assert (await restored.changed(), counts) == ({"retried"}, [1, 0])
    assert (await restored.read("status"))["retried"] == "stopped"


async def test_cancelling_replay_jobs(rows):
    """A replay job does not continue by itself, because it may have continued or ended after the backup."""
    jobs = await rows.add("replay_jobs", {state: {"state": state} for state in ("running", "completed")})

    held = await store.hold_work(rows.database)

    assert held.cancelled_replays == [jobs["running"]]
    assert await jobs.read("state") == {"running": "cancelled", "completed": "completed"}


async def test_holding_and_releasing_work(rows):
    """Only what the broker should have waits for a requeue, and only halted broadcasts lose notifications."""
    broadcasts = await rows.add(
        "broadcasts",
        {"of a stopped broadcast": {"status": "stopped"}, "of a finished broadcast": {"status": "finished"}},
    )
    done = await rows.add("broadcasts", {"done": {"status": "stopped", "finished_at": PAST}})
    cases = await rows.add(
        "notifications",
        {
            **alike("queued", *broadcasts),
            "repeat in a stopped broadcast": {"broadcast_id": done["done"]},
            "accepted": {"status": "accepted", "dispatch_at": PAST},
            "scheduled": SCHEDULED,
            "sent": {"status": "sent"},
            "requeued": {"dispatch_at": FUTURE},
        },
        broadcast_id=broadcasts,
    )
    assert await store.release_held(rows.database) == 0
    # The connection that has checked the migrations must not count as a gateway.
    sessions = "select count(*) = 1 from pg_stat_activity where datname = current_database()"
    await eventually(lambda: rows.admin.fetchval(f"{sessions} and usename <> current_user"))

    await store.hold_work(rows.database)

    assert await cases.changed() == set(cases) - {"scheduled", "sent", "requeued"}
    states = await cases.read("status")
    assert [name for name in states if states[name] == "cancelled"] == ["of a stopped broadcast"]
    assert await store.release_held(rows.database) == 4


async def test_revoking_and_adding_keys(rows, old, reader):
    """Valid keys stay valid, and a key that is revoked or exists already keeps its row."""
    restored = await rows.add(
        "api_keys", {"revoked": {}, "valid": {}, "revoked before": {"revoked_at": PAST}}
    )
    cases = alike(*restored) | {"valid": {"revoked_at": None, "name": "renamed"}}
    await old.add("api_keys", with_ids(restored, cases) | {"new": {}}, revoked_at=LATER)

    assert await access_store.revoke_keys(reader, rows.database) == 1
    assert await access_store.add_keys(reader, rows.database) == 1
    assert await restored.changed() == {"revoked"}


async def test_rotating_keys(rows, old, reader):
    """A key keeps a secret from after the restore, gets no replaced one, and no old secret lasts longer."""
    restored = await rows.add(
        "api_keys", alike("rotated", "same", "rotated after the restore", "both replaced")
    )
    new_secrets = {name: {"digest": name.encode()} for name in restored} | {"same": {}}
    lost = await old.add("api_keys", with_ids(restored, new_secrets) | {"unknown": {}})
    replaced = {name: {"digest": lost[name].bytes} for name in ("rotated", "both replaced", "unknown")}
    replaced |= {name: {"digest": name.encode(), "key_id": restored["same"]} for name in ("ended", "ends")}
    await old.add("replaced_secrets", replaced, key_id=lost, valid_until=LATER)
    secrets = await rows.add(
        "replaced_secrets",
        {
            "both replaced": {"digest": b"both replaced"},
            "ended": {"digest": b"ended"},
            "ends": {"digest": b"ends", "valid_until": FUTURE},
        },
        key_id=restored["same"],
    )
    assert await access_store.rotate_keys(reader, rows.database) == 1
    assert await restored.changed() == {"rotated"}
    assert await secrets.changed() == {"ends"}


async def test_changing_keys(rows, old, reader):
    """A key only gets changes from the old audit log, unless it was changed again after the restore."""
    names = ("changed", "only rotated", "same again", "changed earlier", "changed later", "rotated later")
    restored = await rows.add("api_keys", alike(*names), name="before")
    await old.add("api_keys", with_ids(restored, alike(*names) | {"same again": {"name": "before"}}))
    rotation = {"action": "api_key.rotated"}
    change = {"action": "api_key.changed", "subject": restored}
    await old.add("audit_log", alike(*names) | {"only rotated": rotation}, **change)
    entries = {"changed earlier": {"at": PAST - HOUR}, "changed later": {}, "rotated later": rotation}
    await rows.add("audit_log", entries, **change, at=LATER)

    count = await access_store.change_keys(reader, rows.database)
    assert (await restored.changed(), count) == ({"changed", "changed earlier", "rotated later"}, 3)


async def test_ending_sessions(rows, old, reader):
    """A session stays unless the old audit log shows its end."""
    restored = await rows.add("sessions", alike("ended", "started", "unknown"))
    entries = {name: {"action": f"session.{name}"} for name in ("ended", "started")}
    await old.add("audit_log", entries, subject=restored)

    await access_store.end_sessions(reader, rows.database)
    assert await restored.changed() == {"ended"}


async def test_disabling_endpoints(rows, old, reader):
    """An endpoint stays as it is unless it was disabled or deleted after its last change here."""
    cases = {
        "disabled": {},
        "active": {"status": "active"},
        "suspended": {"status": "suspended"},
        "disabled before": {},
        "enabled after the restore": {},
    }
    before = {"disabled before": {"status": "disabled"}, "enabled after the restore": {"updated_at": FUTURE}}
    restored = await rows.add("callback_endpoints", alike(*cases, "deleted", "changed") | before)
    await old.add("callback_endpoints", with_ids(restored, cases), status="disabled", updated_at=LATER)
    entries = {name: {"action": f"callback_endpoint.{name}"} for name in ("deleted", "changed")}
    await old.add("audit_log", entries, subject=restored, at=LATER)

    await access_store.disable_endpoints(reader, rows.database)
    assert await restored.changed() == {"disabled", "deleted"}
