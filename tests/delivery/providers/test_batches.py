"""Bulk emails that share a request to Resend: budgets, rejected batches, and unknown outcomes."""

import asyncio
import json
from time import monotonic
from uuid import uuid4

import pytest

from delivery.conftest import Several, Ways
from delivery.handler import delivery_of, open_handler
from delivery.outside import emails_to, ends_of, misbehave, resend
from simulator.running import Simulator
from support.answering import answering, http
from support.polling import eventually
from support.reports import Reports
from support.world import WELCOME, World
from tidings.contracts.codes import ErrorOwner, Priority, Reason, WhenAmbiguous
from tidings.contracts.ledger import ledger_key
from tidings.contracts.providers import BreakerState
from tidings.contracts.stored_details import SENT_AGAIN
from tidings.delivery.outcome import Evidence, Refused
from tidings.delivery.routing.routes import SenderRoute
from tidings.delivery.routing.senders import FIRST_PAUSE, REFUSALS_IN_A_ROW, RejectedSenders
from tidings.email.settings import EmailSettings
from tidings.kit.broker.port import Acknowledge, Delay
from tidings.kit.redis.cache import open_redis


async def template_with(world: World, policy: WhenAmbiguous) -> str:
    body = {
        "id": f"news-{uuid4().hex[:8]}",
        "category": "general",
        "content": {"en": WELCOME},
        "when_ambiguous": policy,
    }
    return await world.templates.add("/templates", body)


async def test_batch_needs_one_slot_in_the_budget(
    *, ways: Ways, simulator: Simulator, reports: Reports, several: Several, address: str
) -> None:
    """Four emails leave although the budget allows one request, and although its response is lost."""
    messages = several(4, priority=Priority.BULK)
    await misbehave(simulator, {"provider": "resend", "drop_response": True, "times": 1, "match": address})
    async with open_handler(
        ways(resend(f"resend-{uuid4().hex[:8]}", simulator, per_second=0.001))
    ) as handler:
        assert await handler.deliver_list(list(map(delivery_of, messages))) == [Acknowledge()] * 4
    ids = [event.provider_ref for event in await ends_of(reports, messages)]
    assert sorted(ids) == sorted(email["reference"] for email in await emails_to(simulator, address))


async def test_emails_of_a_rejected_batch_are_sent_alone(
    *, ways: Ways, simulator: Simulator, several: Several, address: str
) -> None:
    """Resend does not say which sender is unverified. No email loses an attempt, or counts twice a day."""
    fault = {"provider": "resend", "status": 403, "error": "validation_error", "times": 1, "match": address}
    await misbehave(simulator, fault)
    deliveries = list(map(delivery_of, several(6, priority=Priority.BULK)))
    async with open_handler(ways(resend(f"resend-{uuid4().hex[:8]}", simulator, per_day=10))) as handler:
        assert await handler.deliver_list(deliveries) == [Acknowledge()] * 6
    assert len(await emails_to(simulator, address)) == 6


async def test_failed_batch_is_one_failure_of_the_provider(ways: Ways, several: Several) -> None:
    """The circuit breaker stays closed, although more than five emails have failed."""
    async with answering(http(408)) as server, open_handler(ways(resend("resend", server.url))) as handler:
        await handler.deliver_list(list(map(delivery_of, several(6, priority=Priority.BULK))))
        assert handler.runtime.routes.by_name["resend"].breaker.state is BreakerState.CLOSED
    assert len(server.requests) == 1


async def test_probe_of_a_sender_goes_alone_after_its_batch(ways: Ways, simulator: Simulator) -> None:
    """Otherwise the probe would never get an answer, and would spoil another batch every ten seconds."""
    moment = 0.0
    async with open_handler(ways(resend("resend", simulator))) as handler:
        route = SenderRoute(handler.runtime.routes.by_name["resend"], "news@example.com")
        route.senders = RejectedSenders("resend", lambda: None, clock=lambda: moment)
        for _ in range(REFUSALS_IN_A_ROW):
            route.senders.record_response(
                route.sender,
                Refused("resend", ErrorOwner.CREDENTIAL, "Not verified", evidence=Evidence.SENDER),
            )
        moment = FIRST_PAUSE
        assert await route.admit(1)
        assert not await route.admit(1)
        assert await route.admit(1, is_counted=True)


async def test_repeated_batch_waits_for_the_budget(
    *, ways: Ways, simulator: Simulator, several: Several, address: str
) -> None:
    """With one request in a second, the repetition cannot be answered sooner."""
    await misbehave(simulator, {"provider": "resend", "drop_response": True, "times": 1, "match": address})
    deliveries = list(map(delivery_of, several(2, priority=Priority.BULK)))
    async with open_handler(ways(resend(f"resend-{uuid4().hex[:8]}", simulator, per_second=1))) as handler:
        began = monotonic()
        assert await handler.deliver_list(deliveries) == [Acknowledge()] * 2
        assert monotonic() - began >= 1


@pytest.mark.parametrize("policy", [WhenAmbiguous.RETRY, WhenAmbiguous.WAIT])
async def test_policy_applies_after_worker_died_during_a_batch(
    *,
    settings: EmailSettings,
    ways: Ways,
    world: World,
    simulator: Simulator,
    reports: Reports,
    several: Several,
    address: str,
    policy: WhenAmbiguous,
) -> None:
    """If a worker dies during a batch, the template decides whether its emails are sent again."""
    messages = several(2, priority=Priority.BULK, template_id=await template_with(world, policy))
    message, key = messages[0], ledger_key(messages[0].notification_id)
    async with open_redis(settings.cache_url) as redis:
        async with answering(None) as server, open_handler(ways(resend("resend", server.url))) as handler:
            sending = asyncio.create_task(handler.deliver_list(list(map(delivery_of, messages))))
            await eventually(lambda: bool(server.requests))
            claim = await redis.hget(key, "email")
            sending.cancel()
            await asyncio.wait([sending])
        await redis.hset(key, "email", claim)
    assert claim.endswith(b" resend+batch")
    async with open_handler(ways(resend("resend", simulator))) as handler:
        (settlement,) = await handler.deliver_list([delivery_of(message, redelivered=True)])
    event = await reports.next_of(message.notification_id)
    if policy is WhenAmbiguous.WAIT:
        assert isinstance(settlement, Delay)
        assert (event.reason, event.provider) == (Reason.OUTCOME_UNKNOWN, "resend")
    else:
        assert SENT_AGAIN in event.detail
    assert len(await emails_to(simulator, address)) == (policy is WhenAmbiguous.RETRY)


async def test_emails_that_need_their_own_key_go_alone(
    *, settings: EmailSettings, ways: Ways, world: World, several: Several
) -> None:
    """These must never be sent twice, or were sent alone before, whether or not the broker says so."""
    never_twice = await template_with(world, WhenAmbiguous.GIVE_UP)
    retried, duplicated, *others = several(4, priority=Priority.BULK)
    (unique,) = several(1, priority=Priority.BULK, template_id=never_twice)
    async with open_redis(settings.cache_url) as redis:
        for message in (retried, duplicated):
            await redis.hset(ledger_key(message.notification_id), "email", "unsure 1 resend")
    deliveries = [delivery_of(retried, attempt=2), *map(delivery_of, [duplicated, unique, *others])]
    answer = http(200, json.dumps({"id": "alone", "data": [{"id": "first"}, {"id": "second"}]}))
    async with answering(answer) as server, open_handler(ways(resend("resend", server.url))) as handler:
        assert await handler.deliver_list(deliveries) == [Acknowledge()] * 5
    for message in (retried, duplicated, unique):
        (request,) = [one for one in server.requests if str(message.notification_id).encode() in one]
        assert f"Idempotency-Key: {message.notification_id}".encode() in request
    assert sum(request.startswith(b"POST /emails/batch ") for request in server.requests) == 1
