"""Emails whose body was sent without a response, with each policy of the template."""

import asyncio
from uuid import uuid4

import msgspec
import pytest

from delivery.conftest import NewMessage, Ways
from delivery.handler import open_handler
from delivery.outside import emails_to, misbehave, resend, sendgrid, smtp, times_fired
from simulator.running import Simulator
from support.answering import answering, http
from support.ledger_claims import claim_send
from support.polling import eventually
from support.reports import Reports
from support.world import WELCOME, World
from tidings.contracts.codes import Reason, Status, WhenAmbiguous
from tidings.contracts.messages import DeliveryMessage
from tidings.delivery.ledger.claims import RECEIPT_SECONDS
from tidings.delivery.ledger.store import Ledger
from tidings.delivery.outcome import ProviderAccepted
from tidings.email.settings import EmailSettings
from tidings.kit.broker.port import Acknowledge, Delay, Reject
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis


async def message_with(world: World, new_message: NewMessage, policy: WhenAmbiguous) -> DeliveryMessage:
    """A message whose template has this policy."""
    template_id = f"welcome-{uuid4().hex[:8]}"
    body = {"id": template_id, "category": "general", "content": {"en": WELCOME}, "when_ambiguous": policy}
    await world.templates.add("/templates", body)
    return new_message(template_id=template_id)


@pytest.mark.parametrize("policy", [WhenAmbiguous.RETRY, WhenAmbiguous.WAIT])
async def test_ambiguous_send_is_retried_later_with_same_ids(
    *,
    ways: Ways,
    world: World,
    simulator: Simulator,
    second: Simulator,
    new_message: NewMessage,
    address: str,
    policy: WhenAmbiguous,
) -> None:
    """No other provider is tried. With `wait`, the next attempt comes after the time for a receipt."""
    message = await message_with(world, new_message, policy)
    await misbehave(simulator, {"drop_response": True, "times": 1, "match": address})
    async with open_handler(ways(smtp("one", simulator), smtp("two", second))) as handler:
        settlement = await handler.deliver(message)
        assert isinstance(settlement, Delay)
        assert settlement.counted
        assert (settlement.seconds >= RECEIPT_SECONDS) is (policy is WhenAmbiguous.WAIT)
        assert await handler.deliver(message, attempt=2) == Acknowledge()
    emails = await emails_to(simulator, address)
    assert len(emails) == 2
    assert len({email["message_id"] for email in emails}) == 1
    assert await emails_to(second, address) == []


async def test_fail_over_policy_tries_next_provider_immediately(
    *,
    ways: Ways,
    world: World,
    simulator: Simulator,
    second: Simulator,
    reports: Reports,
    new_message: NewMessage,
    address: str,
) -> None:
    """`fail_over` prefers duplicates to delays: the next provider sends in the same attempt."""
    message = await message_with(world, new_message, WhenAmbiguous.FAIL_OVER)
    await misbehave(simulator, {"drop_response": True})
    async with open_handler(ways(smtp("one", simulator), smtp("two", second))) as handler:
        assert await handler.deliver(message) == Acknowledge()
    assert (await reports.settled(message.notification_id)).provider == "two"
    assert len(await emails_to(second, address)) == 1


async def test_give_up_policy_never_sends_twice(
    *,
    ways: Ways,
    world: World,
    simulator: Simulator,
    second: Simulator,
    reports: Reports,
    new_message: NewMessage,
    address: str,
) -> None:
    """With `give_up`, the notification fails, and its detail says that the outcome is unknown."""
    message = await message_with(world, new_message, WhenAmbiguous.GIVE_UP)
    await misbehave(simulator, {"drop_response": True})
    async with open_handler(ways(smtp("one", simulator), smtp("two", second))) as handler:
        settlement = await handler.deliver(message)
    event = await reports.settled(message.notification_id)
    assert isinstance(settlement, Reject)
    assert (event.status, event.reason, event.provider) == (Status.FAILED, Reason.OUTCOME_UNKNOWN, "one")
    assert len(await emails_to(simulator, address)) == 1
    assert await emails_to(second, address) == []


@pytest.mark.parametrize("redelivered", [True, False])
@pytest.mark.parametrize("policy", [WhenAmbiguous.WAIT, WhenAmbiguous.GIVE_UP])
async def test_policy_applies_to_repeated_message(
    *,
    ways: Ways,
    world: World,
    simulator: Simulator,
    new_message: NewMessage,
    address: str,
    policy: WhenAmbiguous,
    redelivered: bool,
) -> None:
    """If the report of an unknown outcome was lost, the attempt is repeated, but not the email."""
    message = await message_with(world, new_message, policy)
    await misbehave(simulator, {"drop_response": True, "times": 1, "match": address})
    async with open_handler(ways(smtp("one", simulator))) as handler:
        first = await handler.deliver(message)
        second = await handler.deliver(message, redelivered=redelivered)
        assert type(second) is type(first) is (Delay if policy is WhenAmbiguous.WAIT else Reject)
        assert len(await emails_to(simulator, address)) == 1
        assert (await handler.deliver(message, attempt=2) == Acknowledge()) is (policy is WhenAmbiguous.WAIT)


async def test_receipt_prevents_retry_of_ambiguous_send(
    *, settings: EmailSettings, ways: Ways, world: World, simulator: Simulator, new_message: NewMessage
) -> None:
    """If a receipt has confirmed the email in the ledger, the next attempt sends nothing."""
    message = await message_with(world, new_message, WhenAmbiguous.WAIT)
    await misbehave(simulator, {"drop_response": True})
    async with open_handler(ways(smtp("one", simulator))) as handler, open_redis(settings.cache_url) as redis:
        assert isinstance(await handler.deliver(message), Delay)
        taken = ProviderAccepted(provider="one", detail="a receipt said so", at=now())
        await Ledger(redis).record(message.notification_id, "email", taken)
        assert await handler.deliver(message, attempt=2) == Acknowledge()
    assert await times_fired(simulator) == 1


async def test_receipt_during_send_proves_it(
    *, settings: EmailSettings, ways: Ways, world: World, reports: Reports, new_message: NewMessage
) -> None:
    """If a receipt arrives before the wait for the response ends, the message was sent."""
    message = await message_with(world, new_message, WhenAmbiguous.GIVE_UP)
    async with (
        answering(http(504)) as server,
        open_handler(ways(sendgrid("one", server.url))) as handler,
        open_redis(settings.cache_url) as redis,
    ):
        server.speak.clear()
        delivery = asyncio.create_task(handler.deliver(message))
        await eventually(lambda: bool(server.requests))
        proven = ProviderAccepted(provider="one", provider_ref="their-id", at=now())
        await Ledger(redis).record(message.notification_id, "email", proven)
        server.speak.set()
        assert await delivery == Acknowledge()
    event = await reports.settled(message.notification_id)
    assert (event.status, event.provider_ref) == (Status.SENT, "their-id")


@pytest.mark.parametrize("change", ["expired", "opted out"])
async def test_unknown_outcome_stays_unknown_if_nothing_more_is_sent(
    *,
    ways: Ways,
    world: World,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    change: str,
) -> None:
    """The message may have arrived before. Receipts could not correct the states expired and suppressed."""
    message = await message_with(world, new_message, WhenAmbiguous.RETRY)
    await misbehave(simulator, {"drop_response": True})
    async with open_handler(ways(smtp("one", simulator))) as handler:
        assert isinstance(await handler.deliver(message), Delay)
        if change == "expired":
            message = msgspec.structs.replace(message, expires_at=now())
        else:
            wishes = f"/users/{message.user_id}/preferences"
            (await world.users.http.put(wishes, json={"email": False})).raise_for_status()
        assert isinstance(await handler.deliver(message, attempt=2), Reject)
    event = await reports.settled(message.notification_id)
    assert (event.status, event.reason, event.provider) == (Status.FAILED, Reason.OUTCOME_UNKNOWN, "one")
    assert await times_fired(simulator) == 1


async def test_idempotent_provider_gets_lost_request_again(
    *,
    ways: Ways,
    world: World,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    address: str,
) -> None:
    """If the response is lost, an idempotent provider gets the same request again, and sends one email."""
    message = await message_with(world, new_message, WhenAmbiguous.GIVE_UP)
    await misbehave(simulator, {"provider": "resend", "drop_response": True, "times": 1, "match": address})
    async with open_handler(ways(resend("resend", simulator))) as handler:
        assert await handler.deliver(message) == Acknowledge()
    assert (await reports.settled(message.notification_id)).provider == "resend"
    assert len(await emails_to(simulator, address)) == 1


async def test_idempotent_provider_with_unknown_outcome_is_tried_alone(
    *,
    ways: Ways,
    world: World,
    simulator: Simulator,
    second: Simulator,
    new_message: NewMessage,
    address: str,
) -> None:
    """While its outcome is unknown, no other provider in the lane is tried, so there are no duplicates."""
    message = await message_with(world, new_message, WhenAmbiguous.RETRY)
    providers = resend("resend", simulator), smtp("two", second)
    await misbehave(simulator, {"provider": "resend", "drop_response": True, "times": 2, "match": address})
    async with open_handler(ways(*providers)) as handler:
        assert isinstance(await handler.deliver(message), Delay)
        await misbehave(simulator, {"provider": "resend", "status": 500})
        assert isinstance(await handler.deliver(message, attempt=2), Delay)
    await misbehave(simulator)
    async with open_handler(ways(*providers, lanes='normal = ["two", "resend"]')) as handler:
        assert await handler.deliver(message, attempt=3) == Acknowledge()
    assert len(await emails_to(simulator, address)) == 1
    assert await emails_to(second, address) == []


@pytest.mark.parametrize("policy", [WhenAmbiguous.WAIT, WhenAmbiguous.GIVE_UP])
async def test_policy_applies_after_worker_died_while_sending(
    *,
    settings: EmailSettings,
    ways: Ways,
    world: World,
    simulator: Simulator,
    reports: Reports,
    new_message: NewMessage,
    address: str,
    policy: WhenAmbiguous,
) -> None:
    """If a worker died during the body, `wait` waits for a receipt, and `give_up` does not send again."""
    message = await message_with(world, new_message, policy)
    await die_while_sending(settings, message, "one")
    async with open_handler(ways(smtp("one", simulator))) as handler:
        settlement = await handler.deliver(message, redelivered=True)
    event = await reports.next_of(message.notification_id)
    assert isinstance(settlement, Delay if policy is WhenAmbiguous.WAIT else Reject)
    assert (event.reason, event.provider) == (Reason.OUTCOME_UNKNOWN, "one")
    assert await emails_to(simulator, address) == []


async def test_idempotent_provider_resends_after_worker_died(
    *,
    settings: EmailSettings,
    ways: Ways,
    world: World,
    simulator: Simulator,
    second: Simulator,
    reports: Reports,
    new_message: NewMessage,
    address: str,
) -> None:
    """An idempotent provider ignores repetitions, so it simply gets the message again."""
    message = await message_with(world, new_message, WhenAmbiguous.GIVE_UP)
    await die_while_sending(settings, message, "resend")
    async with open_handler(ways(smtp("two", second), resend("resend", simulator))) as handler:
        assert await handler.deliver(message, redelivered=True) == Acknowledge()
    event = await reports.settled(message.notification_id)
    assert event.provider == "resend"
    assert "sent again" not in (event.detail or "")
    assert len(await emails_to(simulator, address)) == 1
    assert await emails_to(second, address) == []


async def die_while_sending(settings: EmailSettings, message: DeliveryMessage, provider: str) -> None:
    """Leave the ledger in the state of a worker that was killed while it sent the body."""
    async with open_redis(settings.cache_url) as redis:
        dead = Ledger(redis)
        await dead.renew_lease()
        await claim_send(dead, message.notification_id, "email", provider)
        await dead.end_lease()
