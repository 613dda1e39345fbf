"""Recording, posting, repeating and deleting callbacks leave alone the rows that they are not meant for."""

from datetime import timedelta

import pytest

from gateway.notifications.rows import DAY, FUTURE, HOUR, PAST
from tidings.contracts.broadcasts import BroadcastProgress, BroadcastStatus
from tidings.contracts.callbacks import (
    BroadcastNews,
    CallbackAttempt,
    CallbackEndpointPatch,
    NamedCallbackEndpoint,
)
from tidings.contracts.changes import Changes
from tidings.contracts.codes import Channel
from tidings.contracts.replies import Reply
from tidings.gateway.notifications.callbacks.delivery_store import DeliveryStore
from tidings.gateway.notifications.callbacks.lease_store import AttemptOutcome, Lease, LeaseStore
from tidings.gateway.notifications.callbacks.rules import CallbackPolicy
from tidings.gateway.notifications.callbacks.sender import PostResult
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.kit.ids import new_id, now

POLICY = CallbackPolicy(
    hosts=frozenset(), retry_delays=(), seconds=1, cooldown=HOUR, suspend_after=5 * DAY, concurrency=1
)
DONE = {status: {"status": status} for status in ("delivered", "failed", "missed")}


def outcome(delivery_id, status_code, attempt=1):
    """The result of a last attempt that has just ended."""
    posted = CallbackAttempt(at=now(), milliseconds=1, status_code=status_code)
    return AttemptOutcome(delivery_id, attempt, PostResult(posted, status_code == 200), None, overtaken=False)


async def settle(rows, outcomes):
    store = LeaseStore(rows.database, POLICY)
    async with store.transaction() as connection:
        await store.settle(connection, outcomes)


async def read_told(rows, endpoints, event):
    """The names of the endpoints for which such an event is stored."""
    found = await rows.admin.fetch("select endpoint_id from callback_deliveries where type = $1", event)
    return endpoints.names_of(one for (one,) in found)


async def test_recovering(rows):
    """It repeats the endpoint's failed, missed and waiting events since the time, and no delivered one."""
    endpoints = await rows.add("callback_endpoints", {"own": {}, "other": {}}, rest_until=FUTURE)
    spared = {
        "of another endpoint": {"endpoint_id": endpoints["other"]},
        "too old": {"created_at": PAST - DAY},
        "locked": {},
    }
    cases = await rows.add(
        "callback_deliveries",
        {
            **DONE,
            "oldest": {"status": "failed", "created_at": PAST - HOUR},
            **{f"failed, {name}": {"status": "failed", **one} for name, one in spared.items()},
            "waiting": {},
            **{f"waiting, {name}": one for name, one in spared.items()},
            "untried": {"attempts": 0},
        },
        endpoint_id=endpoints["own"],
        attempts=1,
        due_at=FUTURE,
    )
    for name in ("failed, locked", "waiting, locked"):
        await rows.lock(cases, name)
    store = DeliveryStore(rows.database)

    assert await store.recover(endpoints["own"], PAST - HOUR, limit=1, actor="shop") == 1
    assert await cases.changed() == {"oldest"}
    assert await store.recover(endpoints["own"], PAST - HOUR, limit=99, actor="shop") == 3
    assert await cases.changed() == {"oldest", "failed", "missed", "waiting"}
    assert await endpoints.changed() == {"own"}


async def test_resending(rows):
    """It repeats one event of the endpoint. One that waits keeps its attempts."""
    endpoint_id = new_id()
    cases = await rows.add(
        "callback_deliveries",
        {
            "delivered": {"status": "delivered"},
            "not asked": {"status": "delivered"},
            "of another endpoint": {"status": "delivered", "endpoint_id": new_id()},
            "waiting": {},
        },
        endpoint_id=endpoint_id,
        attempts=2,
        due_at=FUTURE,
    )
    store = DeliveryStore(rows.database)
    for one in cases.without("not asked"):
        await store.resend(endpoint_id, one, actor="shop")

    assert await cases.changed() == {"delivered", "waiting"}
    found = await cases.read("(attempts, due_at <= now())")
    assert (found["delivered"], found["waiting"]) == ((0, True), (2, True))
    assert await store.find(endpoint_id, cases["of another endpoint"]) is None


async def test_deleting_old_deliveries(rows):
    """Deliveries stay for 30 days."""
    ages = {f"{days} days": {"created_at": now() - timedelta(days=days)} for days in (29, 31)}
    cases = await rows.add("callback_deliveries", ages)
    await DeliveryStore(rows.database).drop_old()
    assert await cases.changed() == {"31 days"}


@pytest.mark.parametrize("action", ["change", "rotate", "remove"])
async def test_managing_an_endpoint(rows, action):
    """It affects neither the owner's other endpoints, nor an endpoint of another API key."""
    cases = await rows.add("callback_endpoints", {"own": {}, "not asked": {}, "foreign": {"owner": "blog"}})
    store = EndpointStore(rows.database)
    for one in cases.without("not asked"):
        if action == "change":
            await store.change(one, "shop", CallbackEndpointPatch(enabled=False), actor="shop")
        elif action == "rotate":
            await store.rotate(one, "shop", "new", old_until=FUTURE, actor="shop")
        else:
            await store.remove(one, "shop", actor="shop")
    assert await cases.changed() == {"own"}


async def test_putting_a_named_endpoint(rows):
    """It changes the API key's endpoint with that name, and does not rotate to the secret that it has."""
    cases = await rows.add(
        "callback_endpoints",
        {"foreign": {"owner": "blog"}, "other name": {"name": "billing"}, "own": {}},
        name="orders",
        secret="whsec_same",
    )
    wanted = NamedCallbackEndpoint(url="https://example.com/", secret="whsec_same")
    await EndpointStore(rows.database).put("shop", "orders", wanted, old_until=FUTURE)

    assert await cases.changed() == {"own"}
    assert (await cases.read("old_secret"))["own"] is None


async def test_leasing_and_releasing_endpoints(rows):
    """A gateway takes free, active endpoints with a due event. It renews and releases only its own leases."""
    cases = await rows.add(
        "callback_endpoints",
        {
            "free": {},
            "lease expired": {"leased_by": new_id(), "leased_until": PAST},
            "pause over": {"rest_until": PAST},
            "leased": {"leased_by": new_id(), "leased_until": FUTURE},
            "paused": {"rest_until": FUTURE},
            "disabled": {"status": "disabled"},
            "suspended": {"status": "suspended"},
            "locked": {},
            "nothing due": {},
            "nothing pending": {},
        },
    )
    events = {name: {} for name in cases}
    events |= {"nothing due": {"due_at": FUTURE}, "nothing pending": {"status": "failed"}}
    await rows.add("callback_deliveries", events, endpoint_id=cases, due_at=PAST)
    await rows.lock(cases)
    store = LeaseStore(rows.database, POLICY)
    taken = {"free", "lease expired", "pause over"}

    for _ in range(2):
        async with store.transaction() as connection:
            assert cases.names_of(await store.lease(connection)) == taken
    async with store.transaction() as connection:
        await store.release(connection, [cases["pause over"], cases["leased"]])

    assert await cases.changed() == taken
    holders = await cases.read("leased_by")
    assert {name for name in holders if holders[name]} == {"free", "lease expired", "leased"}


@pytest.mark.parametrize(
    ("failures", "wanted", "expected"),
    [
        (0, 99, {"oldest", "untried", "newest untried", "newest"}),
        (0, 1, {"oldest"}),
        (5, 1, {"newest untried"}),
    ],
)
async def test_reading_due_events(rows, failures, wanted, expected):
    """A gateway reads the endpoint's due events that it does not hold. After a pause, it reads a new one."""
    lease = Lease(new_id(), "", (), failures, is_active=True)
    cases = await rows.add(
        "callback_deliveries",
        {
            "untried": {"due_at": PAST - HOUR},
            "oldest": {"due_at": PAST - DAY},
            "newest untried": {"due_at": PAST},
            "newest": {"attempts": 1},
            **DONE,
            "not due": {"due_at": FUTURE},
            "of another endpoint": {"endpoint_id": new_id()},
            "held": {},
        },
        endpoint_id=lease.endpoint_id,
        due_at=PAST + HOUR,
    )
    store = LeaseStore(rows.database, POLICY)
    async with store.transaction() as connection:
        due = await store.read_due(
            connection, {lease.endpoint_id: wanted}, [cases["held"]], {lease.endpoint_id: lease}
        )
    assert cases.names_of(one.id for one in due[lease.endpoint_id]) == expected


async def test_outcome_is_stored_once(rows):
    """It changes neither a finished delivery, nor one that has that attempt already."""
    cases = await rows.add(
        "callback_deliveries", {"pending": {}, "not asked": {}, "stored": {"attempts": 1}, **DONE}
    )
    await settle(rows, {new_id(): [outcome(one, 503) for one in cases.without("not asked")]})
    assert await cases.changed() == {"pending"}


@pytest.mark.parametrize(
    ("status_code", "usual", "repeated"), [(200, "delivered", "delivered"), (503, "failed", "pending")]
)
async def test_repeat_during_an_attempt(rows, status_code, usual, repeated):
    """An event that was recovered or resent during its attempt only stays due if that attempt fails."""
    cases = await rows.add(
        "callback_deliveries",
        {"usual": {}, "recovered": {"attempts": 0}, "resent": {"due_at": FUTURE}},
        attempts=1,
        due_at=PAST,
    )
    await settle(rows, {new_id(): [outcome(one, status_code, attempt=2) for one in cases.values()]})
    assert await cases.read("status") == {"usual": usual, "recovered": repeated, "resent": repeated}


@pytest.mark.parametrize("status_code", [200, 503, 410])
async def test_outcome_changes_only_its_own_endpoint(rows, status_code):
    """Other endpoints keep their failures and stay active."""
    cases = await rows.add("callback_endpoints", {"own": {}, "other": {}}, failures=3)
    deliveries = await rows.add_for(cases, "callback_deliveries", "endpoint_id")
    await settle(rows, {cases["own"]: [outcome(deliveries["own"], status_code)]})
    assert await cases.changed() == {"own"}


async def test_stopped_endpoint_is_announced_to_its_owner(rows):
    """Only the owner's active endpoints that ask for the event get it. A stopped endpoint stays as it is."""
    cases = await rows.add(
        "callback_endpoints",
        {
            "gone": {},
            "listening": {},
            "foreign": {"owner": "blog"},
            "other events": {"events": ["notification.sent"]},
            "suspended": {"status": "suspended"},
        },
    )
    deliveries = await rows.add_for(cases, "callback_deliveries", "endpoint_id")
    await settle(rows, {cases[name]: [outcome(deliveries[name], 410)] for name in ("gone", "suspended")})

    assert await read_told(rows, cases, "callback_endpoint.disabled") == {"listening"}
    assert (await cases.read("status"))["suspended"] == "suspended"


async def test_broadcast_is_announced_to_its_owner(rows):
    """Endpoints of other API keys, events or channels do not get the event."""
    cases = await rows.add(
        "callback_endpoints",
        {
            "all": {},
            "chosen": {"events": ["broadcast.paused"], "channels": ["email"]},
            "foreign": {"owner": "blog"},
            "other events": {"events": ["broadcast.finished"]},
            "other channel": {"channels": ["push"]},
        },
    )
    news = BroadcastNews(
        id=new_id(),
        request_id="sale",
        audience="everyone",
        channel=Channel.EMAIL,
        status=BroadcastStatus.PAUSED,
        progress=BroadcastProgress(**dict.fromkeys(BroadcastProgress.__struct_fields__, 0)),
        sandbox=False,
    )
    async with rows.database.transaction() as connection:
        await rows.recorder.record_broadcast(connection, "shop", news)
    assert await read_told(rows, cases, "broadcast.paused") == {"all", "chosen"}


async def test_reply_is_announced_to_keys_that_can_read_users(rows):
    """Test keys, revoked and expired keys do not get it, nor do endpoints for other events or channels."""
    endpoints = {
        "chosen": {"events": ["reply.received"], "channels": ["sms"]},
        "other events": {"events": ["notification.sent"]},
        "other channel": {"channels": ["email"]},
    }
    keys = await rows.add(
        "api_keys",
        {
            **{name: {} for name in endpoints},
            "admin": {"scopes": ["*"]},
            "with a role": {"scopes": [], "role": "viewer"},
            "expires later": {"expires_at": FUTURE},
            "only sends": {"scopes": ["notifications:write"]},
            "test": {"sandbox": True},
            "revoked": {"revoked_at": PAST},
            "expired": {"expires_at": PAST},
        },
        scopes=["users:read"],
    )
    cases = await rows.add("callback_endpoints", {name: endpoints.get(name, {}) for name in keys}, owner=keys)
    reply = Reply(id=new_id(), phone="+447900900123", text="Yes", provider="main", received_at=now())

    async with rows.database.transaction() as connection:
        await rows.recorder.record_changes(connection, Changes(replies=[reply]))
    assert await read_told(rows, cases, "reply.received") == {
        "chosen",
        "admin",
        "with a role",
        "expires later",
    }
