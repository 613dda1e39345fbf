"""Leases, requeues and the claims of keys leave alone the rows that they are not meant for."""

from datetime import timedelta
from uuid import UUID

import pytest

from gateway.notifications.rows import FUTURE, HOUR, PAST, SCHEDULED
from tidings.contracts.codes import Channel, Priority, Status
from tidings.gateway.notifications.dispatch.overdue_store import EmptyQueue, ExpectedMessages, OverdueStore
from tidings.gateway.notifications.dispatch.store import DispatchStore
from tidings.gateway.notifications.replacing.cancelled_keys import record_cancel
from tidings.gateway.notifications.replacing.rules import ReplacePlan
from tidings.gateway.notifications.replacing.store import Replacer, find_renewable
from tidings.gateway.notifications.storage.business_keys import (
    BusinessKeyClaim,
    claim_business_keys,
    find_holders,
)
from tidings.kit.ids import new_id, now

BY_STATUS = {status.value: {"status": status} for status in Status}
WITH_BROKER = {"queued", "retrying", "parked"}
DUE = {"status": "scheduled", "send_at": PAST, "dispatch_at": PAST}
PUBLISHABLE = {"accepted", "scheduled", "leased digest event", "fallback", "fallback of a sent digest"}


async def add_unpublished(rows, **further):
    """Store the `PUBLISHABLE` notifications, some that must wait, and `further` ones in between."""
    changed_digest = new_id()
    await rows.add("digest_changes", {"to apply": {"digest_id": changed_digest}})
    firsts = await rows.add(
        "notifications",
        {
            "fallback": {},
            "fallback of a held event": {**SCHEDULED, "digest_key": b"1"},
            "fallback of a changed digest": {"digest_id": changed_digest},
            "fallback of a sent digest": {"digest_id": new_id()},
        },
    )
    cases = {
        "accepted": {"status": "accepted", "send_at": None},
        **further,
        "published": {"status": "queued", "dispatch_at": None},
        "for later": SCHEDULED,
        "leased": {"dispatch_at": FUTURE},
        "held for a digest": {"digest_key": b"1"},
        "leased digest event": {"digest_key": b"1", "dispatch_at": PAST + HOUR},
        **{name: {} for name in firsts},
        "scheduled": {},
    }
    return await rows.add("notifications", cases, **DUE, fallback_of=firsts)


async def test_sweeper_finds_due_notifications(rows):
    """It leaves out those that must wait, other priorities, newer channels and the sources that it names."""
    cases = await add_unpublished(
        rows,
        bulk={"message": {"priority": "bulk"}},
        fax={"channel": "fax"},
        skipped={"owner": "shop", "template_id": "news"},
    )
    found = await DispatchStore(rows.database).find_due(Priority.NORMAL, without=["emailshopnews"], limit=99)

    assert cases.names_of(one for group in found for one in group["ids"]) == PUBLISHABLE
    fallbacks = cases.names_of(one for group in found for one in group["fallbacks"] or ())
    assert fallbacks == {"fallback", "fallback of a sent digest"}


async def test_lease_checks_each_notification_again(rows):
    """A gateway can lease what it has just accepted, but nothing that must wait or that another one has."""
    soon = now() + timedelta(seconds=9)
    cases = await add_unpublished(
        rows,
        unasked={},
        locked={},
        new={"status": "accepted", "send_at": None, "dispatch_at": soon},
        early={"send_at": soon, "dispatch_at": soon},
    )
    await rows.lock(cases)

    leased = await DispatchStore(rows.database).lease(cases.without("unasked"), HOUR)

    names = cases.names_of(one.notification_id for one in leased)
    assert "early" not in names or now() >= soon
    assert names - {"early"} == {"new", *PUBLISHABLE}
    assert await cases.changed() == names


async def test_releasing_leases(rows):
    """A notification that was published or finished in the meantime does not become due again."""
    cases = await rows.add(
        "notifications",
        {"first": {}, "not asked": {}, "published": {"dispatch_at": None}, "last": {}},
        dispatch_at=FUTURE,
    )
    await DispatchStore(rows.database).release(cases.without("not asked"), after=HOUR)
    assert await cases.changed() == {"first", "last"}


async def test_requeueing(rows):
    """It takes the next notifications that the broker should have, and none that is finished or leased."""
    cases = await rows.add(
        "notifications", {"before": {}, "next": {}, "leased": {"dispatch_at": FUTURE}, **BY_STATUS}
    )
    store = DispatchStore(rows.database)

    assert await store.requeue(after=cases["before"], limit=1) == [cases["next"]]
    await store.requeue(after=cases["next"], limit=99)
    assert await cases.changed() == {"next", *WITH_BROKER}


@pytest.mark.parametrize("has_delayed", [False, True])
async def test_requeueing_lost_messages(rows, has_delayed):
    """Only overdue notifications of the empty queue are requeued, if no worker or delay can hold them."""
    overdue = now() - HOUR
    cases = await rows.add(
        "notifications",
        {
            "oldest": {"updated_at": overdue - HOUR, "expected_at": None},
            **BY_STATUS,
            "leased": {"dispatch_at": FUTURE},
            "other channel": {"channel": "push"},
            "other priority": {"message": {"priority": "bulk"}},
            "just queued": {"updated_at": now()},
            "retry not due": {"status": "retrying", "expected_at": FUTURE},
            "retry time unknown": {"status": "retrying", "expected_at": None},
            "retry time outdated": {"status": "retrying", "expected_at": PAST},
            "too old": {"updated_at": PAST, "expected_at": None},
            "restored": {"expected_at": "infinity"},
            "locked": {},
            "held by a worker": {},
        },
        updated_at=overdue,
        expected_at=overdue,
    )
    await rows.lock(cases)
    expected = ExpectedMessages(Channel.EMAIL, Priority.NORMAL, overdue + HOUR / 2, overdue=1, later=0)
    empty = EmptyQueue(expected, cases["held by a worker"], has_delayed, has_consumers=True)
    store = OverdueStore(rows.database)

    await store.requeue_lost(empty, limit=1)
    assert await cases.changed() == {"oldest"}
    await store.requeue_lost(empty, limit=99)
    unsure = () if has_delayed else ("retry time unknown", "retry time outdated")
    assert await cases.changed() == {"oldest", *WITH_BROKER, *unsure}


@pytest.mark.parametrize("table", ["dedupe_keys", "stored_responses", "idempotency_keys"])
async def test_deleting_expired_keys(rows, table):
    """Valid keys stay, and so does one that a request is claiming again."""
    cases = await rows.add(table, {"expired": {}, "valid": {"expires_at": now() + HOUR}, "locked": {}})
    await rows.lock(cases)
    await DispatchStore(rows.database).drop_expired_keys(limit=99)
    assert await cases.changed() == {"expired"}


def claim_of(owner, dedupe_key, request_key):
    until = FUTURE + HOUR
    return BusinessKeyClaim(owner, dedupe_key, "ada", new_id(), until, request_key)


async def test_duplicate_changes_only_its_own_idempotency_key(rows):
    """The business key keeps its holder and its time, and other requests keep their notifications."""
    held = await rows.add(
        "dedupe_keys", {"held": {}}, owner="shop", key="order", user_id="ada", expires_at=FUTURE
    )
    requests = await rows.add(
        "idempotency_keys",
        {"duplicate": {}, "other request": {"key": "first"}, "other API key": {"owner": "blog"}},
        owner="shop",
        key="second",
    )
    async with rows.database.transaction() as connection:
        await claim_business_keys(connection, [claim_of("shop", "order", "second")])

    assert not await held.changed()
    assert await requests.changed() == {"duplicate"}


async def test_dry_run_ignores_expired_and_foreign_business_keys(rows):
    """Only a valid key of the same API key and user has a holder."""
    keys = {"valid": {}, "expired": {"expires_at": PAST}, "foreign": {"owner": "blog"}}
    keys["of another user"] = {"user_id": "bo"}
    await rows.add("dedupe_keys", keys, owner="shop", user_id="ada", expires_at=FUTURE)
    async with rows.database.connection() as connection:
        held = [name for name in keys if await find_holders(connection, [claim_of("shop", name, "new")])]
    assert held == ["valid"]


async def test_replacing_changes_only_the_planned_notifications(rows):
    """Notifications between them stay the latest of their keys, with their times."""
    names = ("superseded", "confirmed", "other key", "also superseded", "also confirmed")
    cases = await rows.add("notifications", {name: {} for name in names}, replace_fingerprint=b"1")
    plan = ReplacePlan({}, {})
    plan.superseded += [cases["superseded"], cases["also superseded"]]
    plan.confirmed |= {cases["confirmed"]: PAST, cases["also confirmed"]: PAST}

    async with rows.database.transaction() as connection:
        await Replacer(rows.states, merged_users=None, block_sends=None).store(connection, plan, [])

    assert await cases.changed() == set(names) - {"other key"}
    confirmed = await cases.read("written_at is not null and replace_fingerprint is not null")
    assert {name for name in confirmed if confirmed[name]} == {"confirmed", "also confirmed"}


async def test_only_replaced_or_cancelled_requests_can_be_renewed(rows):
    """A cancelled fallback, or a notification that was not needed, does not make a repeated request new."""
    with_fallback, with_replaced, with_erased = (UUID(int=number) for number in range(1, 4))
    requests = {
        "latest": {},
        "replaced": {"replace_fingerprint": None},
        "cancelled": {"status": "cancelled"},
        "not needed": {"status": "cancelled", "reason": "not_needed"},
        "fallback cancelled": {"group_id": with_fallback},
        "other user replaced": {"group_id": with_replaced},
        "other user erased": {"group_id": with_erased, "status": "cancelled"},
    }
    others = {
        "fallback": {"group_id": with_fallback, "status": "cancelled", "fallback_of": new_id()},
        "replaced user": {"group_id": with_replaced, "replace_fingerprint": None},
        "erased user": {"group_id": with_erased, "replace_key": None},
    }
    cases = await rows.add("notifications", requests | others, replace_key="visit", replace_fingerprint=b"1")
    async with rows.database.connection() as connection:
        renewable = await find_renewable(connection, cases.without(*others))
    assert cases.names_of(renewable) == {"replaced", "cancelled", "other user replaced"}


async def test_cancelled_key_keeps_its_latest_time(rows):
    """A cancel that is stored late does not let requests from before a later cancel through."""
    rows.used.add("cancelled_keys")
    async with rows.database.transaction() as connection:
        for at in (PAST, PAST + HOUR, PAST):
            await record_cancel(connection, "visit", owner="shop", user=None, at=at)
    assert await rows.admin.fetchval("select array_agg(cancelled_at) from cancelled_keys") == [PAST + HOUR]
