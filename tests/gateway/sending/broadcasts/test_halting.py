"""Broadcasts are paused, resumed and stopped, even if the broker already has their notifications."""

from collections import Counter
from datetime import UTC, datetime, timedelta
from uuid import UUID, uuid4

import asyncpg
import httpx
import pytest

from gateway.sending.broadcasts.conftest import Audience, Caster, people
from support.polling import eventually
from support.servers import PATIENCE, open_schema, provision
from support.world import World
from tidings.client.http import ServiceHttp, open_session
from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Reason, Status
from tidings.gateway.access.merges.users import MergedUsers
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.sending.broadcasts.listing.lister import AudienceLister
from tidings.gateway.sending.broadcasts.states import BroadcastStates

pytestmark = pytest.mark.expensive

TOMORROW = (datetime.now(UTC) + timedelta(days=1)).isoformat()
START = "update broadcasts set listing_at = now() where id = $1"


async def test_pause_and_resume(caster: Caster, audience: Audience):
    """A pause cancels waiting notifications. After it, only the recipients of these get new ones."""
    ids = await audience.join(*people(5))
    broadcast_id = await caster.send(audience)
    sent, *waiting = await caster.created(broadcast_id, 5)
    await caster.report([sent])
    await caster.wait_for(broadcast_id, "running", sent=1)
    assert (await caster.change(broadcast_id, "pause"))["status"] == "paused"
    await caster.created(broadcast_id, 1)
    await caster.wait_for(broadcast_id, "paused", sent=1, waiting=4, skipped=0)
    for one in waiting:
        found = (await caster.http.get(f"/v1/notifications/{one['id']}")).json()
        assert (found["status"], found["broadcast_id"]) == ("cancelled", None)
        assert "paused" in found["timeline"][-1]["detail"]
    assert (await caster.change(broadcast_id, "pause"))["status_because"]
    assert (await caster.change(broadcast_id, "resume"))["status"] == "running"
    made = await caster.created(broadcast_id, 5)
    assert Counter(one["user_id"] for one in made) == Counter(ids)
    assert {one["id"] for one in made}.isdisjoint(one["id"] for one in waiting)
    await caster.report([one for one in made if one["id"] != sent["id"]])
    await caster.wait_for(broadcast_id, "finished", sent=5, waiting=0)
    response = await caster.http.post(f"/v1/broadcasts/{broadcast_id}/pause")
    assert (response.status_code, response.json()["code"]) == (409, "broadcast_ended")


async def test_cancel_reported_by_a_worker_after_the_pause(caster: Caster, audience: Audience, admin):
    """If a worker reports the cancellation first, the recipient still gets another notification."""
    await audience.join(*people(1))
    broadcast_id = await caster.send(audience)
    (first,) = await caster.created(broadcast_id, 1)
    # As if the gateway had died between the ledger and the table.
    await admin.execute(
        "update broadcasts set status = 'paused', round = round + 1, due_at = null where id = $1",
        UUID(broadcast_id),
    )
    await caster.report([first], Status.CANCELLED)
    await caster.created(broadcast_id, 0)
    await caster.change(broadcast_id, "resume")
    (second,) = await caster.created(broadcast_id, 1)
    assert (second["user_id"], second["id"] == first["id"]) == (first["user_id"], False)
    await caster.report([second])
    await caster.wait_for(broadcast_id, "finished", sent=1, people=1)


async def test_stop(caster: Caster, audience: Audience):
    """A stop cancels waiting notifications. Recipients without a notification are skipped."""
    await audience.join(*people(4))
    broadcast_id = await caster.send(audience, per_second=1)
    sent, *_ = await caster.created(broadcast_id, 2)
    await caster.report([sent])
    await caster.wait_for(broadcast_id, sent=1)
    response = await caster.http.delete(f"/v1/broadcasts/{broadcast_id}")
    assert (response.status_code, response.json()["status"]) == (200, "stopped")
    found = await caster.wait_for(broadcast_id, "stopped", sent=1, skipped=3, waiting=0)
    reasons = {one["reason"]: one["count"] for one in found["progress"]["reasons"]}
    assert set(reasons) == {"stopped", "cancelled"}
    listed = await caster.recipients(broadcast_id, outcome="skipped")
    assert Counter(one["reason"] or one["status"] for one in listed) == Counter(reasons)
    again = await caster.http.delete(f"/v1/broadcasts/{broadcast_id}")
    assert (again.status_code, again.json()["status"]) == (200, "stopped")
    resumed = await caster.http.post(f"/v1/broadcasts/{broadcast_id}/resume")
    assert resumed.status_code == httpx.codes.CONFLICT


async def test_one_cancelled_notification_is_not_replaced(caster: Caster, audience: Audience):
    """A notification that a person cancels counts as skipped, even after an earlier pause."""
    await audience.join(*people(2))
    broadcast_id = await caster.send(audience)
    await caster.created(broadcast_id, 2)
    await caster.change(broadcast_id, "pause")
    await caster.created(broadcast_id, 0)
    await caster.change(broadcast_id, "resume")
    first, second = await caster.created(broadcast_id, 2)
    response = await caster.http.post(f"/v1/notifications/{first['id']}/cancel")
    assert response.is_success, response.text
    await caster.report([second])
    await caster.wait_for(broadcast_id, "finished", sent=1, skipped=1)


async def test_cancel_during_a_pause(caster: Caster, audience: Audience):
    """If a person also cancels a notification of a paused broadcast, its recipient gets no new one."""
    await audience.join(*people(2))
    broadcast_id = await caster.send(audience)
    first, second = await caster.created(broadcast_id, 2)
    await caster.change(broadcast_id, "pause")
    await caster.created(broadcast_id, 0)
    for _ in range(2):
        response = await caster.http.post(f"/v1/notifications/{first['id']}/cancel")
        assert response.is_success, response.text
    found = await caster.wait_for(broadcast_id, "paused", people=2, waiting=1, skipped=1)
    assert [one["reason"] for one in found["progress"]["reasons"]] == ["cancelled"]
    (skipped,) = await caster.recipients(broadcast_id, outcome="skipped", reason="cancelled")
    assert skipped["user_id"] == first["user_id"]
    await caster.change(broadcast_id, "resume")
    (only,) = await caster.created(broadcast_id, 1)
    assert only["user_id"] == second["user_id"]
    await caster.report([only])
    await caster.wait_for(broadcast_id, "finished", people=2, sent=1, skipped=1)


async def test_callbacks(caster: Caster, audience: Audience):
    """Callback endpoints of the owner get an event when a broadcast is paused, stopped or finished."""
    # Its events are kept, but never sent.
    endpoint = {"url": "https://shop.example.com/tidings", "events": ["*"], "enabled": False}
    response = await caster.http.post("/v1/callback-endpoints", json=endpoint)
    path = f"/v1/callback-endpoints/{response.json()['id']}"
    await audience.join(*people(1))
    finished, stopped = [await caster.send(audience, name=name) for name in ("First", "Second")]
    made = await caster.created(finished, 1)
    await caster.created(stopped, 1)
    await caster.report(made)
    await caster.wait_for(finished, "finished")
    await caster.change(stopped, "pause")
    await caster.http.delete(f"/v1/broadcasts/{stopped}")
    await caster.wait_for(stopped, "stopped", skipped=1)

    async def has_ended() -> bool:
        return (await caster.read(stopped))["finished_at"] is not None

    await eventually(has_ended)
    listed = (await caster.http.get(f"{path}/deliveries")).json()["deliveries"]
    bodies = [
        (await caster.http.get(f"{path}/deliveries/{one['id']}")).json()["body"]
        for one in reversed(listed)
        if one["type"].startswith("broadcast.")
    ]
    await caster.http.delete(path)
    assert [(one["type"], one["data"]["name"], one["data"]["progress"]["people"]) for one in bodies] == [
        ("broadcast.finished", "First", 1),
        ("broadcast.paused", "Second", 1),
        ("broadcast.stopped", "Second", 1),
    ]


async def test_pause_of_a_large_broadcast(caster: Caster, admin: asyncpg.Connection):
    """Each cancelled notification finds its recipient by key, although the table was small before."""
    del caster  # its gateway makes the tables
    cancel = "select make_due_again(gen_random_uuid(), gen_random_uuid(), $1)"
    read = "select seq_tup_read from pg_stat_xact_user_tables where relid = 'broadcast_recipients'::regclass"
    broadcast_id = uuid4()
    changes = admin.transaction()
    await changes.start()
    try:
        await admin.execute(
            """
            insert into broadcasts (id, owner, sandbox, key, fingerprint, request, message, status, starts_at,
                created_at, updated_at)
            values ($1, '', false, $2, '', '{}', '{}', 'paused', now(), now(), now())
            """,
            *(broadcast_id, str(broadcast_id)),
        )
        await admin.execute("analyze broadcast_recipients")
        for _ in range(10):
            await admin.execute(cancel, broadcast_id)
        fill = "insert into broadcast_recipients select gen_random_uuid(), $1 from generate_series(1, 20000)"
        await admin.execute(fill, broadcast_id)
        before = await admin.fetchval(read)
        await admin.execute(cancel, broadcast_id)
        assert await admin.fetchval(read) == before
    finally:
        await changes.rollback()


async def test_cancel_after_a_short_pause(caster: Caster, audience: Audience, admin: asyncpg.Connection):
    """A notification that a person cancels is not replaced, even if it was created before a pause."""
    await audience.join(*people(1))
    broadcast_id = await caster.send(audience)
    (only,) = await caster.created(broadcast_id, 1)
    # As if a worker had kept the notification during the pause.
    await admin.execute("update broadcasts set round = round + 1 where id = $1", UUID(broadcast_id))
    response = await caster.http.post(f"/v1/notifications/{only['id']}/cancel")
    assert response.is_success, response.text
    await caster.wait_for(broadcast_id, "finished", people=1, skipped=1)


async def test_users_service_rejects_the_gateway(
    caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection
):
    """A broadcast waits until the audience can be read, instead of pausing."""
    await audience.join(*people(1))
    broadcast_id = await caster.send(audience, send_at=TOMORROW)
    async with (
        open_session() as session,
        open_schema(await provision(world.database_url, "gateway"), "gateway", pool_size=1) as database,
    ):
        users = UsersClient(ServiceHttp(session, world.users.url, lambda: "expired", seconds=PATIENCE))
        recorder = CallbackRecorder(Subscriptions(EndpointStore(database)), lambda: None)
        merges = MergedUsers(database, users, after=0).feed
        lister = AudienceLister(database, users, BroadcastStates(database, recorder), merges)
        await admin.execute(START, UUID(broadcast_id))
        assert not await lister.list_next_part()
    assert (await caster.read(broadcast_id))["status"] == "running"
    await admin.execute(START, UUID(broadcast_id))
    await caster.report(await caster.created(broadcast_id, 1))
    await caster.wait_for(broadcast_id, "finished", sent=1)


async def test_too_many_refusals(caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection):
    """If over 5 % of its notifications fail, a broadcast is paused until a person resumes it."""
    broadcast_id = await caster.send(audience, send_at=TOMORROW)
    # An earlier pause for another reason makes no difference.
    path = f"/audiences/{audience.id}"
    stored = (await world.users.http.get(path)).json()
    assert (await world.users.http.delete(path)).is_success
    await admin.execute(START, UUID(broadcast_id))
    found = await caster.wait_for(broadcast_id, "paused")
    assert found["status_because"].startswith("Cannot read the audience")
    again = {"name": stored["name"], "filter": stored["filter"]}
    assert (await world.users.http.put(path, json=again)).is_success
    await audience.join(*people(53))
    await caster.change(broadcast_id, "resume")
    await admin.execute(START, UUID(broadcast_id))
    made = await caster.created(broadcast_id, 53)
    await caster.report(made[:2], Status.FAILED, Reason.RECIPIENT_REFUSED)
    await caster.report(made[2:4], Status.FAILED, Reason.CONTENT_REFUSED)
    await caster.report(made[4:6], Status.FAILED, Reason.RENDER_FAILED)
    await caster.report(made[6:9], Status.BOUNCED, Reason.HARD_BOUNCE)
    await caster.report(made[9:20])
    await caster.wait_for(broadcast_id, "running", failed=9, sent=11)
    await caster.report(made[9:10], Status.SENT, Reason.COMPLAINED)
    found = await caster.wait_for(broadcast_id, "paused")
    assert found["status_because"].startswith("10 of the first 20 notifications with an outcome bounced")
    assert found["status_because"].endswith("failures will not pause the broadcast again")
    findings = (await caster.http.get("/v1/diagnosis")).json()["findings"]
    (named,) = [one for one in findings if one["subject"] == f"broadcast {broadcast_id}"]
    assert (named["severity"], found["status_because"] in named["detail"]) == ("warning", True)
    assert broadcast_id not in (await caster.http.get("/metrics")).text
    await caster.created(broadcast_id, 20)
    await caster.change(broadcast_id, "resume")
    made = await caster.created(broadcast_id, 53)
    await caster.report([one for one in made if not one["settled"]])
    await caster.wait_for(broadcast_id, "finished", people=53, failed=9, sent=44)


async def test_refusals_after_the_first_thousand(
    caster: Caster, audience: Audience, admin: asyncpg.Connection
):
    """A block that begins late pauses a broadcast, too."""
    await audience.fill(*people(1_061))
    broadcast_id = await caster.send(audience)
    every = (
        "select array_agg(id order by id) from notifications where broadcast_id = $1 having count(*) = 1061"
    )
    await eventually(lambda: admin.fetchval(every, UUID(broadcast_id)))
    made = [{"id": str(one)} for one in await admin.fetchval(every, UUID(broadcast_id))]
    await caster.report(made[:1_000])
    await caster.wait_for(broadcast_id, sent=1_000)
    await caster.report(made[1_000:-1], Status.FAILED, Reason.CONTENT_REFUSED)
    found = await caster.wait_for(broadcast_id, "paused")
    assert found["status_because"].startswith("60 of the latest 1,000 notifications")


async def test_paused_broadcast_with_nothing_left_finishes(
    caster: Caster, audience: Audience, admin: asyncpg.Connection
):
    """If workers were already sending the last notifications at the pause, the broadcast finishes."""
    await audience.join(*people(1) * 2)
    broadcast_id = await caster.send(audience)
    made = await caster.created(broadcast_id, 1)
    # As if a worker had kept the notification during the pause.
    pause = (
        "update broadcasts set status = 'paused', status_because = 'Failures', due_at = null where id = $1"
    )
    await admin.execute(pause, UUID(broadcast_id))
    await caster.report(made, Status.FAILED, Reason.CONTENT_REFUSED)
    await caster.wait_for(broadcast_id, "paused", failed=1)
    await admin.execute("update broadcasts set due_at = now() where id = $1", UUID(broadcast_id))
    assert (await caster.wait_for(broadcast_id, "finished", skipped=1))["status_because"] is None
