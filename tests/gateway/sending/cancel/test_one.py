"""Cancelling one notification: 200 and it is never sent, or 409; never "maybe"."""

import asyncio
from uuid import UUID, uuid4

import asyncpg
import httpx
import pytest

from gateway.conftest import Gateway, NewBody, OpenGateway
from gateway.queues import taking
from gateway.sending.cancel.conftest import Caller, in_a_while, report
from support.ledger_claims import claim_send, release_send
from support.polling import eventually
from support.servers import ValkeyNode
from support.world import World, fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.contracts.ledger import WORKERS_HERE, losses_key
from tidings.contracts.messages import StatusEvent
from tidings.delivery.ledger.entries import Claim, UnconfirmedSend
from tidings.delivery.ledger.store import Ledger, open_ledger
from tidings.delivery.outcome import ProviderAccepted
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.kit.broker.port import Broker
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

pytestmark = pytest.mark.background_jobs


AN_HOUR_LATER = """
update notifications
set send_at = send_at - interval '1 hour', dispatch_at = dispatch_at - interval '1 hour'
where id = any($1::uuid[])
"""
SETTLED = [Status.SENT, Status.DELIVERED, Status.FAILED, Status.SUPPRESSED, Status.EXPIRED]


def event(
    notification_id: UUID, status: Status, attempt: int = 1, reason: Reason | None = None
) -> StatusEvent:
    return StatusEvent(
        notification_id=notification_id, status=status, attempt=attempt, reason=reason, at=now()
    )


def cancels_in(found: dict[str, object]) -> list[object]:
    """The details of the `cancelled` steps in the timeline."""
    timeline = found["timeline"]
    assert isinstance(timeline, list)
    return [step["detail"] for step in timeline if step["status"] == "cancelled"]


async def test_cancelling_queued_notification(caller: Caller, ledger: Ledger) -> None:
    """The response contains the new state and the reason, and no worker can claim the notification."""
    sent = await caller.send_queued()
    response = await caller.cancel(sent, reason="The order was withdrawn")
    assert response.status_code == 200, response.text
    found = response.json()
    assert (found["id"], found["status"], found["settled"]) == (str(sent), "cancelled", True)
    assert [step["status"] for step in found["timeline"]] == ["accepted", "queued", "cancelled"]
    assert cancels_in(found) == ["The order was withdrawn"]
    assert await claim_send(ledger, sent, "email", "smtp") is Claim.CANCELLED


async def test_cancelling_twice(caller: Caller, other_caller: Caller) -> None:
    """Every response is a 200, at any gateway, and the notification is cancelled once."""
    sent = await caller.send_queued()
    responses = await asyncio.gather(*(one.cancel(sent) for one in (caller, other_caller) * 5))
    again = await caller.cancel(sent, reason="Too late to say why")
    assert {response.status_code for response in (*responses, again)} == {200}
    assert cancels_in(again.json()) == [None]


async def test_cancelling_during_a_send(caller: Caller, ledger: Ledger) -> None:
    """Once a worker has claimed it, it is too late. If nothing was sent after all, it can be cancelled."""
    sent = await caller.send_queued()
    assert await claim_send(ledger, sent, "email", "smtp") is Claim.GRANTED
    response = await caller.cancel(sent)
    assert (response.status_code, response.json()["code"]) == (409, "already_sending")
    assert "queued" in response.json()["detail"]
    await release_send(ledger, sent, "email")
    assert (await caller.cancel(sent)).status_code == 200


async def test_cancelling_after_an_unknown_outcome(caller, ledger, world):
    """The response says that it may have arrived. Neither another attempt nor its fallback follows."""
    user_id, request_id = await world.add_user(email=fresh_address()), f"unknown-{uuid4()}"
    await world.add_device(user_id, f"device-{uuid4()}")
    sent = await caller.send_queued(
        request_id=request_id,
        user_id=user_id,
        channel="push",
        variables={"name": "Ada", "link": "/"},
        fallback={"channel": "email", "after_seconds": 3600},
    )
    await release_send(ledger, sent, "device", UnconfirmedSend("fcm", 1))
    problem = (await caller.cancel(sent)).json()
    assert problem["code"] == "already_sending"
    assert "It may have arrived, but it gets no further attempt" in problem["detail"]
    assert await claim_send(ledger, sent, "device", "fcm") is Claim.STOPPED
    page = (await caller.http.get("/v1/notifications", params={"request_id": request_id})).json()
    assert sorted(one["status"] for one in page["notifications"]) == ["cancelled", "queued"]


async def test_cancelling_just_after_a_send(caller: Caller, ledger: Ledger) -> None:
    """It is rejected even before the gateway gets the worker's report."""
    sent = await caller.send_queued()
    await ledger.record(sent, "email", ProviderAccepted(provider="smtp", at=now()))
    response = await caller.cancel(sent)
    assert (response.status_code, response.json()["code"]) == (409, "already_sending")
    assert (await caller.read(sent))["status"] == "queued"


@pytest.mark.parametrize("status", SETTLED)
async def test_cancelling_finished_notification(caller: Caller, broker: Broker, status: Status) -> None:
    """The error contains the state."""
    sent = await caller.send_queued()
    await report(broker, event(sent, status))
    await caller.wait_for(sent, status)
    response = await caller.cancel(sent)
    assert (response.status_code, response.json()["code"]) == (409, "already_settled")
    assert status in response.json()["detail"]


@pytest.mark.parametrize("status", [Status.RETRYING, Status.PARKED])
async def test_cancelling_between_attempts(caller: Caller, broker: Broker, status: Status) -> None:
    """The cancel follows the last attempt in the timeline."""
    sent = await caller.send_queued()
    await report(broker, event(sent, status, reason=Reason.PROVIDER_UNAVAILABLE))
    await caller.wait_for(sent, status)
    found = (await caller.cancel(sent)).json()
    assert [step["status"] for step in found["timeline"]] == ["accepted", "queued", status, "cancelled"]


@pytest.mark.parametrize("reason", ["", "x" * 201, "a\0b", 7])
async def test_invalid_reason_for_cancelling(caller: Caller, reason: object) -> None:
    """A reason is a text of 1 to 200 characters."""
    response = await caller.cancel(uuid4(), reason=reason)
    assert (response.status_code, response.json()["code"]) == (422, "invalid_request")
    assert response.json()["errors"][0]["field"] == "$.reason"


async def test_cancelling_scheduled_without_redis(gateway: httpx.AsyncClient, new_body: NewBody) -> None:
    """PostgreSQL alone decides about notifications that are not due yet."""
    caller = Caller(gateway, new_body)
    sent = await caller.send(send_at=in_a_while())
    assert [(await caller.cancel(sent)).status_code for _ in range(2)] == [200, 200]
    assert (await caller.read(sent))["status"] == "cancelled"


async def test_cancelled_notification_is_never_due(
    gateway: httpx.AsyncClient, world: World, new_body: NewBody, admin: asyncpg.Connection
) -> None:
    """It is not queued at its time, but one that is due later is."""
    caller = Caller(gateway, new_body)
    sent, after = [await caller.send(send_at=in_a_while(hours=1)) for _ in range(2)]
    assert (await caller.cancel(sent)).status_code == 200
    async with taking(world.broker_url, "email.queue") as taken:
        await admin.execute(AN_HOUR_LATER, [sent, after])
        await eventually(lambda: str(after) in taken.ids)
        assert str(sent) not in taken.ids


async def test_cancelling_queued_without_redis(
    open_gateway: OpenGateway, own_valkey: ValkeyNode, new_body: NewBody, ledger: Ledger
) -> None:
    """Without Redis, cancelling returns 503 and changes nothing; it works once Redis is back."""
    async with (
        open_gateway(background=True, cache_url=own_valkey.url) as http,
        open_redis(own_valkey.url) as redis,
    ):
        caller = Caller(http, new_body)
        sent = await caller.send_queued()
        own_valkey.stop()
        response = await caller.cancel(sent)
        assert (response.status_code, response.json()["code"]) == (503, "cache_unavailable")
        assert int(response.headers["Retry-After"]) > 0
        assert (await caller.read(sent))["status"] == "queued"
        own_valkey.start()
        # This Redis is empty, and no worker has used it yet.
        assert (await caller.cancel(sent)).status_code == 503
        async with open_ledger(redis):
            # Date the loss back, because cancels get 503 just after one.
            await redis.hset(losses_key(WORKERS_HERE), "began_at", in_a_while(minutes=-1))
            assert (await caller.cancel(sent)).status_code == 200
    assert await ledger.history(sent) == {}  # the ledger of another Redis


async def test_cancelling_without_redis_setting(gateway: Gateway, new_body: NewBody) -> None:
    """A gateway without Redis only cancels scheduled notifications, and says so."""
    caller = Caller(gateway, new_body)
    response = await caller.cancel(await caller.send_queued())
    assert (response.status_code, response.json()["code"]) == (503, "cache_unavailable")
    assert "TIDINGS_CACHE_URL" in response.json()["detail"]


async def test_gateway_dies_while_cancelling(caller: Caller, world: World, broker: Broker) -> None:
    """If only the ledger has the cancel, the state changes when a worker meets the message."""
    barred, asked_again = await caller.send_queued(), await caller.send_queued()
    async with open_redis(world.cache_url) as redis:
        assert set((await CancelLedger(redis).bar([barred, asked_again])).values()) == {True}
    await report(broker, event(barred, Status.CANCELLED, attempt=0))
    await caller.wait_for(barred, Status.CANCELLED)
    assert (await caller.cancel(barred)).status_code == 200
    assert cancels_in((await caller.cancel(asked_again, reason="Again")).json()) == ["Again"]


async def test_late_reports_do_not_undo_cancel(caller: Caller, broker: Broker) -> None:
    """Steps that workers took before they saw the cancel are in the timeline, but the state stays."""
    sent, marker = await caller.send_queued(), await caller.send_queued()
    assert (await caller.cancel(sent)).status_code == 200
    await report(
        broker,
        event(sent, Status.CANCELLED, attempt=0),
        event(sent, Status.RETRYING),
        event(sent, Status.FAILED, 2, Reason.UNKNOWN_USER),
        event(sent, Status.SUPPRESSED, 2),
        event(marker, Status.FAILED),
    )
    await caller.wait_for(marker, Status.FAILED)
    found = await caller.read(sent)
    assert (found["status"], found["reason"], cancels_in(found)) == ("cancelled", None, [None])


async def test_sent_report_overrides_cancel(caller: Caller, broker: Broker) -> None:
    """A notification that was sent unseen while Redis was down ends as `sent`, because the user has it."""
    sent = await caller.send_queued()
    assert (await caller.cancel(sent)).status_code == 200
    await report(broker, event(sent, Status.SENT))
    await caller.wait_for(sent, Status.SENT)
    assert (await caller.cancel(sent)).json()["code"] == "already_settled"


async def test_cancel_says_that_others_of_the_request_wait(caller, world):
    """Only one notification is cancelled. The response counts the others and names their group."""
    to = [await world.add_user() for _ in range(3)]
    body = caller.new_body(user_id=None, to=to, send_at=in_a_while())
    sent = (await caller.http.post("/v1/notifications", json=body)).json()
    first = (await caller.cancel(sent["id"])).json()
    (warning,) = first["warnings"]
    assert (first["status"], first["left"], warning["code"]) == ("cancelled", 2, "others_still_wait")
    assert sent["group_id"] in warning["message"]
    await caller.cancel_many(group_id=sent["group_id"])
    again = (await caller.cancel(sent["id"])).json()
    assert (again["left"], again["warnings"]) == (0, [])


async def test_late_cancel_says_that_others_wait(caller, world, broker):
    """A 409 for the first recipient does not mean that it is too late for all."""
    sent = await caller.send_queued(user_id=None, to=[await world.add_user() for _ in range(2)])
    await report(broker, event(sent, Status.SENT))
    await caller.wait_for(sent, Status.SENT)
    problem = (await caller.cancel(sent)).json()
    assert problem["code"] == "already_settled"
    assert "still waiting: 1." in problem["detail"]
