"""Cancelling many notifications, by request ids, group, schedule or filter."""

from functools import partial
from uuid import UUID, uuid4

import asyncpg
import httpx
import pytest

from gateway.conftest import TEST_API_KEY, NewBody
from gateway.keys import add_key
from gateway.sending.cancel.conftest import Caller, in_a_while
from gateway.sending.spared import unchanged
from support.ledger_claims import claim_send
from support.world import World, fresh_address
from tidings.contracts.cancels import MAX_CANCELS, MAX_LEFT
from tidings.contracts.codes import Status
from tidings.contracts.dead_letters import DeadLetterFilter
from tidings.contracts.notifications import NotificationFilter
from tidings.contracts.secrets import HIDDEN
from tidings.delivery.ledger.store import Ledger

pytestmark = pytest.mark.background_jobs


async def test_many_are_cancelled_independently(caller: Caller, ledger: Ledger) -> None:
    """Each is cancelled or rejected as it would be alone, and unknown request ids are listed."""
    names = [f"many-{uuid4()}" for _ in range(4)]
    sent = [
        await caller.send_queued(request_id=names[0]),
        await caller.send_queued(request_id=names[1]),
        await caller.send(request_id=names[2], send_at=in_a_while()),
    ]
    await claim_send(ledger, sent[1], "email", "smtp")
    response = await caller.cancel_many(request_ids=names, reason="The shop is closed")
    assert (response["cancelled"], response["refused"], response["left"], response["unknown"]) == (
        2,
        1,
        0,
        names[3:],
    )
    assert [item["id"] for item in response["items"]] == [str(one) for one in sent]
    assert [item.get("problem", {}).get("code") for item in response["items"]] == [
        None,
        "already_sending",
        None,
    ]
    assert [item["status"] for item in response["items"]] == ["cancelled", "queued", "cancelled"]
    found = await caller.read(sent[2])
    assert found["timeline"][-1]["detail"] == "The shop is closed"
    again = await caller.cancel_many(request_ids=names)
    assert (again["cancelled"], again["refused"]) == (2, 1)


async def test_cancelling_a_group_with_fallback(caller: Caller, world: World) -> None:
    """A group contains all notifications of a request. A waiting fallback is cancelled with its first one."""
    user_id = await world.add_user(email=fresh_address())
    await world.add_device(user_id, f"device-{uuid4()}")
    body = {
        "user_id": user_id,
        "channel": "push",
        "variables": {"name": "Ada", "link": "/"},
        "fallback": {"channel": "email", "after_seconds": 3600},
    }
    for whole in (True, False):
        request_id = f"group-{uuid4()}"
        first = await caller.send_queued(request_id=request_id, **body)
        if whole:
            response = await caller.cancel_many(group_id=str(first))
            assert (response["cancelled"], response["left"], len(response["items"])) == (2, 0, 2)
        else:
            assert (await caller.cancel(first)).status_code == 200
        page = (await caller.http.get("/v1/notifications", params={"request_id": request_id})).json()
        assert [one["status"] for one in page["notifications"]] == ["cancelled"] * 2


async def test_cancelling_a_schedule_in_steps(caller: Caller, admin: asyncpg.Connection) -> None:
    """A call cancels the 1,000 oldest waiting ones, ignores finished ones, and returns how many are left."""
    schedule_id, model = uuid4(), await caller.send(send_at=in_a_while())
    columns = await admin.fetchval(
        """
        select string_agg(quote_ident(attname), ', ') from pg_attribute
        where attrelid = 'notifications'::regclass and attnum > 0 and attname not in ('id', 'schedule_id')
          and not attisdropped
        """
    )
    statement = f"""
        insert into notifications (id, schedule_id, {columns})
        select gen_random_uuid(), $1, {columns} from notifications, generate_series(1, $3) where id = $2
    """  # noqa: S608 - the columns that the table has
    await admin.execute(statement, schedule_id, model, MAX_CANCELS + 3)
    first = await caller.cancel_many(schedule_id=str(schedule_id))
    second = await caller.cancel_many(schedule_id=str(schedule_id))
    third = await caller.cancel_many(schedule_id=str(schedule_id))
    counts = [(one["cancelled"], one["left"], len(one["items"])) for one in (first, second, third)]
    assert counts == [(MAX_CANCELS, 3, MAX_CANCELS), (3, 0, 3), (0, 0, 0)]
    assert (await caller.read(model))["status"] == Status.SCHEDULED


async def copy(
    admin: asyncpg.Connection, model: UUID, count: int, *, request_id: str, status: Status
) -> None:
    """Insert that many copies of a notification, all with the same request id."""
    columns = await admin.fetchval(
        """
        select string_agg(quote_ident(attname), ', ') from pg_attribute
        where attrelid = 'notifications'::regclass and attnum > 0 and not attisdropped
          and attname not in ('id', 'request_id', 'status')
        """
    )
    statement = f"""
        insert into notifications (id, request_id, status, {columns})
        select gen_random_uuid(), $2, $3, {columns} from notifications, generate_series(1, $4) where id = $1
    """  # noqa: S608 - the columns that the table has
    await admin.execute(statement, model, request_id, status, count)


async def test_waiting_notifications_come_first(caller: Caller, admin: asyncpg.Connection) -> None:
    """If thousands share a request id, all waiting ones are cancelled before finished ones are listed."""
    name = f"many-{uuid4()}"
    waiting = [await caller.send(request_id=name, send_at=in_a_while())]
    await copy(admin, waiting[0], 2 * MAX_CANCELS, request_id=name, status=Status.DELIVERED)
    response = await caller.cancel_many(request_ids=[name])
    assert (response["cancelled"], response["refused"], response["left"]) == (1, MAX_CANCELS - 1, 0)
    assert response["items"][0]["id"] == str(waiting[0])
    assert response["unknown"] == []


@pytest.mark.expensive
async def test_left_is_limited(caller: Caller, admin: asyncpg.Connection) -> None:
    """However many are waiting, a call does limited work: `left` is at most 10,000."""
    name = f"many-{uuid4()}"
    model = await caller.send(send_at=in_a_while())
    await copy(admin, model, MAX_CANCELS + MAX_LEFT + 3, request_id=name, status=Status.SCHEDULED)
    first = await caller.cancel_many(request_ids=[name])
    assert (first["cancelled"], first["left"]) == (MAX_CANCELS, MAX_LEFT)
    await admin.execute("delete from notifications where request_id = $1", name)


async def test_request_ids_belong_to_the_api_key(caller: Caller, admin: asyncpg.Connection) -> None:
    """A key cancels only its own request ids; with the scope `*`, those of all keys."""
    name = f"many-{uuid4()}"
    other = {"Authorization": f"Bearer {await add_key(admin, 'notifications:write')}"}
    body = caller.new_body(request_id=name, send_at=in_a_while())
    theirs = (await caller.http.post("/v1/notifications", json=body, headers=other)).json()["id"]
    mine = await caller.send(request_id=name, send_at=in_a_while())
    ask = {"request_ids": [name]}
    response = (await caller.http.post("/v1/notifications/cancel", json=ask, headers=other)).json()
    assert [item["id"] for item in response["items"]] == [theirs]
    assert (await caller.read(mine))["status"] == Status.SCHEDULED
    everyone = await caller.cancel_many(**ask)
    assert {item["id"] for item in everyone["items"]} == {theirs, str(mine)}
    unknown = await caller.http.post(
        "/v1/notifications/cancel", json={"request_ids": [str(uuid4()), name]}, headers=other
    )
    assert len(unknown.json()["unknown"]) == 1


async def test_cancelling_many_without_redis(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """Notifications that PostgreSQL can decide are cancelled; the others are rejected for now."""
    caller = Caller(gateway, new_body)
    names = [f"many-{uuid4()}" for _ in range(2)]
    await caller.send_queued(request_id=names[0])
    await caller.send(request_id=names[1], send_at=in_a_while())
    response = await caller.cancel_many(request_ids=names)
    assert (response["cancelled"], response["refused"]) == (1, 1)
    assert response["items"][0]["problem"]["code"] == "cache_unavailable"
    assert response["items"][0]["problem"]["status"] == 503


async def test_cancelling_many_is_audited(caller: Caller) -> None:
    """The audit log contains the caller, the filter and the number, but no reason. Zero is not logged."""
    group = await caller.send(send_at=in_a_while())
    for _ in range(2):
        await caller.cancel_many(group_id=str(group), reason="Ada Lovelace moved")
    query = {"action": "notifications.cancelled"}
    entries = (await caller.http.get("/v1/audit-log", params=query)).json()["entries"]
    mine = [entry for entry in entries if entry["subject"] == str(group)]
    assert [entry["detail"] for entry in mine] == [{"cancelled": 1}]


async def test_cancelling_one_is_audited(caller: Caller) -> None:
    """The entry names the same caller as a bulk cancel, but no reason. A second cancel adds none."""
    one = await caller.send(send_at=in_a_while())
    group = await caller.send(send_at=in_a_while())
    for _ in range(2):
        await caller.cancel(one, reason="Ada Lovelace moved")
    await caller.cancel_many(group_id=str(group))
    (entry,) = (await caller.http.get(f"/v1/audit-log?subject={one}")).json()["entries"]
    (of_many,) = (await caller.http.get(f"/v1/audit-log?subject={group}")).json()["entries"]
    assert (entry["action"], entry["actor"]) == ("notification.cancelled", of_many["actor"])
    assert not entry.get("detail")


async def test_audited_filter_has_nothing_that_an_erasure_deletes(caller: Caller) -> None:
    """The entry names a user or a topic, but never a user's topic, or a replace key."""
    name = f"clinic-{uuid4().hex}"
    user_id = caller.new_body()["user_id"]
    for given, logged in (
        ({"topic": name}, {"topic": name}),
        ({"topic": name, "user_id": user_id}, {"topic": HIDDEN, "user_id": user_id}),
        ({"replace_key": name}, {"replace_key": HIDDEN}),
    ):
        await caller.send(send_at=in_a_while(), **given)
        await caller.cancel_many(filter=given)
        query = {"action": "notifications.cancelled", "subject": "filter", "limit": 1}
        (entry,) = (await caller.http.get("/v1/audit-log", params=query)).json()["entries"]
        assert entry["detail"] == {"cancelled": 1} | logged


@pytest.mark.parametrize(
    "body",
    [
        {},
        {"reason": "Only that"},
        {"group_id": str(uuid4()), "schedule_id": str(uuid4())},
        {"request_ids": []},
        {"request_ids": ["a"] * (MAX_CANCELS + 1)},
        {"request_ids": ["a\0"]},
    ],
    ids=["nothing", "no filter", "two", "none", "too many", "unstorable"],
)
async def test_cancelling_needs_exactly_one_selection(caller: Caller, body: dict[str, object]) -> None:
    """Exactly one filter must be given, with up to 1,000 request ids."""
    response = await caller.http.post("/v1/notifications/cancel", json=body)
    assert (response.status_code, response.json()["code"]) == (422, "invalid_request")


async def test_cancelling_by_filter(caller: Caller, world: World, ledger: Ledger) -> None:
    """A dry run counts the waiting notifications. The cancel takes them in steps."""
    user_id = await world.add_user(email=fresh_address())
    waiting = [await caller.send(user_id=user_id, send_at=in_a_while()) for _ in range(3)]
    begun = await caller.send_queued(user_id=user_id)
    await claim_send(ledger, begun, "email", "smtp")
    wanted = {"filter": {"user_id": user_id, "channel": "email"}}
    planned = await caller.cancel_many(**wanted, dry_run=True)
    assert (planned["cancelled"], planned["left"], planned["items"]) == (0, 4, [])
    none = await caller.cancel_many(filter={"user_id": user_id, "status": ["sent"]})
    response = await caller.cancel_many(**wanted)
    assert (none["cancelled"], response["cancelled"], response["refused"], response["left"]) == (0, 3, 1, 0)
    assert [item["id"] for item in response["items"]] == [str(one) for one in (begun, *reversed(waiting))]
    rest = await caller.cancel_many(**wanted, before=response["items"][0]["id"])
    assert rest["items"] == []


@pytest.mark.parametrize(
    ("path", "kind"),
    [("/v1/notifications/cancel", NotificationFilter), ("/v1/dead-letters/replays", DeadLetterFilter)],
)
async def test_null_widens_no_filter(caller, path, kind):
    """A look-up that found no user must not cancel or replay the notifications of all users."""
    response = await caller.http.post(
        path, json={"filter": {"user_id": None, "since": None, "channel": "email"}}
    )
    assert [one["field"] for one in response.json()["errors"]] == ["$.filter.user_id", "$.filter.since"]
    serialised = dict.fromkeys(kind.__struct_fields__) | {"channel": "email"}
    assert (await caller.http.post(path, json={"filter": serialised, "dry_run": True})).status_code == 422


async def test_cancelling_by_filter_needs_permission(caller: Caller, admin: asyncpg.Connection) -> None:
    """It needs the scope to search notifications, and a filter that is not empty."""
    key = await add_key(admin, "notifications:write")
    body = {"filter": {"channel": "email"}}
    refused = [
        await caller.http.post(
            "/v1/notifications/cancel", json=body, headers={"Authorization": f"Bearer {key}"}
        ),
        await caller.http.post("/v1/notifications/cancel", json={"filter": {}}),
    ]
    assert [(one.status_code, one.json()["code"]) for one in refused] == [
        (403, "missing_scope"),
        (422, "filter_required"),
    ]


@pytest.mark.parametrize("selection", ["request_ids", "group_id", "schedule_id"])
async def test_selection_spares_other_notifications(caller: Caller, admin, selection: str) -> None:
    """A cancel neither counts nor takes other notifications. Keys that cannot see them find none."""
    name = str(uuid4())
    ours, other = [await caller.send(request_id=one, send_at=in_a_while()) for one in (name, f"{name}-2")]
    await admin.execute("update notifications set schedule_id = id where id = any($1)", [ours, other])
    body = {selection: [name] if selection == "request_ids" else str(ours)}
    # Ids cannot be guessed, so only request ids belong to one live key.
    keys = [TEST_API_KEY, *([await add_key(admin, "notifications:write")] * (selection == "request_ids"))]

    async def ask_others(**options):
        post = partial(caller.http.post, "/v1/notifications/cancel", json=body | options)
        return [(await post(headers={"Authorization": f"Bearer {key}"})).json() for key in keys]

    assert {one["left"] for one in await ask_others(dry_run=True)} == {0}
    assert (await caller.cancel_many(**body, dry_run=True))["left"] == 1
    async with unchanged(admin, [other], "notifications.id"):
        assert [item["id"] for item in (await caller.cancel_many(**body))["items"]] == [str(ours)]
    assert (await caller.cancel_many(**body, dry_run=True))["left"] == 0
    for response in await ask_others():
        assert (response["items"], response["unknown"]) == ([], body.get("request_ids", []))
