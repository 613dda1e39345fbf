"""The effects of receipts on the suppression list and the delivery ledger, in any order."""

from collections.abc import Awaitable, Callable
from datetime import datetime, timedelta
from functools import partial
from uuid import UUID, uuid4

import pytest
from msgspec import structs
from redis.asyncio import Redis

from support.ledger_claims import claim_send, release_send
from support.metrics import sample
from support.outbound_messages import new_message
from support.polling import eventually
from support.reports import Reports
from support.servers import SERVICE_SECRET
from support.world import World, fresh_address
from tidings.contracts.codes import Channel, Status
from tidings.contracts.messages import Receipt, ReceiptKind, SubscriptionChange
from tidings.contracts.secrets import HIDDEN
from tidings.delivery.ledger.entries import UnconfirmedSend
from tidings.delivery.ledger.store import Ledger
from tidings.delivery.outcome import Cancelled, ProviderAccepted
from tidings.delivery.receipts.publisher import PublishEvents, PublishReceipts
from tidings.delivery.reporting.quoted_secrets import SecretRedactor
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis

HARD, SOFT, DELIVERED = ReceiptKind.HARD_BOUNCE, ReceiptKind.SOFT_BOUNCE, ReceiptKind.DELIVERED
START = now() - timedelta(hours=1)

Apply = Callable[..., Awaitable[None]]


def receipt(kind: ReceiptKind, address: str | None = None, **changed: object) -> Receipt:
    known = {
        "event_id": uuid4().hex,
        "kind": kind,
        "notification_id": uuid4(),
        "at": START,
        "provider": "relay",
        "address": address,
        "detail": "550 5.1.1 no such user",
    }
    return Receipt(**{**known, **changed})


@pytest.fixture
def apply(publish: PublishReceipts, consumer: Reports) -> Apply:
    """Publishes receipts one after the other, and waits for the effect of each."""

    async def one_by_one(*receipts: Receipt) -> None:
        for one in receipts:
            known = len(consumer.of(one.notification_id))
            await publish([one])
            await consumer.next_of(one.notification_id, after=known)

    return one_by_one


async def suppressed(world: World, address: str) -> list[tuple[str, str]]:
    """The reason and the source of each valid entry."""
    answer = await world.users.http.get("/suppressions", params={"email": address})
    return [(entry["reason"], entry["source"]) for entry in answer.json()["suppressions"]]


async def test_hard_bounce_suppresses_address(world: World, apply: Apply, address: str) -> None:
    """The entry contains the server's reply and the notification."""
    bounce = receipt(HARD, address)
    await apply(bounce)
    source = f"relay: 550 5.1.1 no such user (notification {bounce.notification_id})"
    assert await suppressed(world, address) == [("hard_bounce", source)]


async def test_bounce_does_not_show_a_secret(
    world: World, apply: Apply, consumer: Reports, redis: Redis, address: str
) -> None:
    """If a mail server quotes a code, neither the timeline nor the suppression list contains it."""
    bounce = receipt(HARD, address, detail="550 5.1.1 no such user for: 835112 is your code")
    message = new_message(Channel.EMAIL, variables={"code": "835112"}, secrets=[["variables", "code"]])
    sent = structs.replace(message, notification_id=bounce.notification_id)
    await SecretRedactor(redis, [SERVICE_SECRET]).remember(sent)
    await apply(bounce)
    ((_, source),) = await suppressed(world, address)
    for shown in (source, (await consumer.next_of(bounce.notification_id)).detail or ""):
        assert f"550 5.1.1 no such user for: {HIDDEN} is your code" in shown


async def test_complaint_suppresses_address(world: World, apply: Apply, address: str) -> None:
    """After a complaint, the address gets only required emails, and no later delivery changes that."""
    await apply(receipt(ReceiptKind.COMPLAINT, address), receipt(DELIVERED, address, at=now()))
    (entry,) = (await world.users.http.get("/suppressions", params={"email": address})).json()["suppressions"]
    assert (entry["reason"], entry["allows"]) == ("complaint", "required")


@pytest.mark.usefixtures("consumer")
async def test_unsubscription_at_provider_suppresses_address(
    world: World, publish: PublishEvents, address: str
) -> None:
    """The suppression ends if the same subscription resumes. The latest event counts."""
    entry = {"email": address, "reason": "manual", "source": "us"}
    (await world.users.http.post("/suppressions", json=entry)).raise_for_status()

    def change(minute: int, scope: str, to: str = address, *, wanted: bool) -> SubscriptionChange:
        at, event_id = START + timedelta(minutes=minute), uuid4().hex
        return SubscriptionChange(
            event_id=event_id, at=at, provider="postmark", address=to, scope=scope, wanted=wanted
        )

    async def say(minute: int, scope: str, *, wanted: bool) -> list[str]:
        """The entries for the address, after a later change in the same message was applied."""
        last = fresh_address()
        await publish([change(minute, scope, wanted=wanted), change(50, scope, last, wanted=False)])
        await eventually(partial(suppressed, world, last))
        return [source for _, source in await suppressed(world, address)]

    news, weekly = ([f'postmark: unsubscribed from "{scope}"', "us"] for scope in ("news", "weekly"))
    assert await say(1, "news", wanted=False) == news
    assert await say(2, "weekly", wanted=True) == news
    assert await say(3, "news", wanted=True) == ["us"]
    assert await say(2, "news", wanted=False) == ["us"]
    assert await say(3, "weekly", wanted=False) == weekly


@pytest.mark.usefixtures("consumer")
async def test_resuming_a_subscription_without_a_name(
    world: World, publish: PublishEvents, address: str
) -> None:
    """If a provider does not name the subscription, unsubscriptions from elsewhere stay."""
    entry = {"email": address, "reason": "unsubscribe", "source": "our shop"}
    (await world.users.http.post("/suppressions", json=entry)).raise_for_status()
    resumed = SubscriptionChange(
        event_id=uuid4().hex, at=START, provider="ses", address=address, scope="", wanted=True
    )
    last = structs.replace(resumed, address=fresh_address(), at=now(), wanted=False)
    await publish([resumed, last])
    await eventually(partial(suppressed, world, last.address))
    assert await suppressed(world, address) == [("unsubscribe", "our shop")]


async def test_receipt_without_address_suppresses_nothing(
    world: World, apply: Apply, consumer: Reports
) -> None:
    """The notification still gets its step."""
    message = f"550 {uuid4().hex}"
    bounced = receipt(HARD, detail=message)
    await apply(bounced)
    assert consumer.steps(bounced.notification_id) == [(Status.BOUNCED, 0)]
    listed = (await world.users.http.get("/suppressions")).json()["suppressions"]
    assert not any(message in entry["source"] for entry in listed)


async def test_later_delivery_ends_suppression(world: World, apply: Apply, address: str) -> None:
    """An address that accepts emails is not dead."""
    await apply(receipt(HARD, address), receipt(DELIVERED, address, at=START + timedelta(minutes=1)))
    assert await suppressed(world, address) == []


@pytest.mark.parametrize("together", [True, False])
async def test_earlier_delivery_reported_late_changes_nothing(
    *,
    together: bool,
    world: World,
    publish: PublishReceipts,
    apply: Apply,
    consumer: Reports,
    address: str,
) -> None:
    """A bounce may follow a delivery, but be reported first. The latest event counts."""
    bounce = receipt(HARD, address, at=START + timedelta(minutes=1))
    delivery = receipt(DELIVERED, address)
    if together:
        await publish([bounce, delivery])
        await consumer.next_of(delivery.notification_id)
    else:
        await apply(bounce, delivery)
    assert [reason for reason, _ in await suppressed(world, address)] == ["hard_bounce"]


async def test_three_soft_bounces_in_a_week_suppress_address(
    world: World, apply: Apply, address: str
) -> None:
    """After the third one, the address is suppressed, with this reason."""
    await apply(receipt(SOFT, address), receipt(SOFT, address))
    assert await suppressed(world, address) == []
    await apply(receipt(SOFT, address.upper()))
    ((reason, source),) = await suppressed(world, address)
    assert reason == "hard_bounce"
    assert source.startswith("3 soft bounces within 7 days")


@pytest.mark.parametrize(
    "times",
    [
        [START - timedelta(days=8), START - timedelta(days=7, hours=1), START],
        [START, START, START - timedelta(days=8)],
    ],
)
async def test_soft_bounces_of_other_weeks_do_not_count(
    times: list[datetime], world: World, apply: Apply, address: str
) -> None:
    """Only the last seven days count, in whatever order the bounces are reported."""
    await apply(*[receipt(SOFT, address, at=at) for at in times])
    assert await suppressed(world, address) == []


async def test_repeated_soft_bounce_of_one_email_counts_once(
    world: World, apply: Apply, address: str, consumer: Reports
) -> None:
    """Three reports about the same email are one soft bounce."""
    email = uuid4()
    await apply(*[receipt(SOFT, address, notification_id=email, at=START) for _ in range(3)])
    assert await suppressed(world, address) == []
    assert {event.status for event in consumer.of(email)} == {Status.BOUNCED}


async def test_delivery_resets_soft_bounces(world: World, apply: Apply, address: str) -> None:
    """If the mailbox accepts an email in between, earlier soft bounces do not count."""
    soon = START + timedelta(minutes=1)
    await apply(receipt(SOFT, address), receipt(SOFT, address), receipt(DELIVERED, address, at=soon))
    await apply(receipt(SOFT, address, at=soon + timedelta(minutes=1)))
    assert await suppressed(world, address) == []


async def test_soft_bounces_not_caused_by_mailbox_do_not_count(
    world: World, apply: Apply, address: str
) -> None:
    """While we are on a block list, every email bounces, but no address is suppressed."""
    await apply(*[receipt(SOFT) for _ in range(5)])
    assert await suppressed(world, address) == []


async def test_invalid_address_does_not_block_receipts(apply: Apply, consumer: Reports) -> None:
    """Providers may report addresses that the user service would never accept."""
    bounced = receipt(HARD, "no address at all")
    await apply(bounced)
    assert consumer.steps(bounced.notification_id) == [(Status.BOUNCED, 0)]


async def test_sandbox_receipts_suppress_no_address(world: World, apply: Apply, address: str) -> None:
    """Tests with a real address do not stop real emails to it."""
    await apply(
        receipt(HARD, address, provider="sandbox"),
        receipt(ReceiptKind.COMPLAINT, address, provider="sandbox"),
    )
    assert await suppressed(world, address) == []


@pytest.mark.parametrize("kind", list(ReceiptKind))
@pytest.mark.usefixtures("consumer")
async def test_receipt_confirms_ambiguous_send(
    kind: ReceiptKind, publish: PublishReceipts, ledger: Ledger
) -> None:
    """Every receipt proves that the email was accepted, so a waiting retry does not send it again."""
    given = receipt(kind, fresh_address(), provider_ref="their-id")
    await claim_send(ledger, given.notification_id, "email", "relay")
    await release_send(ledger, given.notification_id, "email", unconfirmed=UnconfirmedSend("relay", 1))
    await publish([given])
    proven = ProviderAccepted(provider="relay", provider_ref="their-id", at=given.at)

    async def is_proven() -> bool:
        return await taken(ledger, given.notification_id) == proven

    await eventually(is_proven)


async def test_accepted_message_is_reported_as_sent(
    publish: PublishReceipts, consumer: Reports, ledger: Ledger
) -> None:
    """Some networks never report a delivery. The worker reports all other sends itself."""
    doubted, sending, sent, last = (receipt(ReceiptKind.ACCEPTED) for _ in range(4))
    copied = receipt(ReceiptKind.ACCEPTED, copy=True)
    for one in (doubted, copied, sending, sent, last):
        await claim_send(ledger, one.notification_id, "email", "relay")
    for one in (doubted, copied, last):
        await release_send(ledger, one.notification_id, "email", unconfirmed=UnconfirmedSend("relay", 1))
    await ledger.record(sent.notification_id, "email", ProviderAccepted(provider="relay", at=sent.at))
    await publish([doubted, copied, sending, sent])
    await publish([last])
    await consumer.next_of(last.notification_id)
    await consumer.next_of(doubted.notification_id)
    await consumer.next_of(copied.notification_id)
    assert consumer.steps(doubted.notification_id) == [(Status.SENT, 0)]
    assert consumer.of(sending.notification_id) == consumer.of(sent.notification_id) == []


async def test_receipt_does_not_replace_recorded_send(apply: Apply, ledger: Ledger) -> None:
    """The provider's own response is kept, and the time until the receipt is measured."""
    given = receipt(DELIVERED, fresh_address(), provider="measured", at=now())
    known = ProviderAccepted(provider="measured", detail="250 ok", at=given.at - timedelta(seconds=2))
    await ledger.record(given.notification_id, "email", known)
    await apply(given)
    assert await taken(ledger, given.notification_id) == known
    measured = sample("tidings_sent_to_delivered_seconds_sum", provider="measured")
    assert measured == 2


async def test_bounce_by_email_counts_for_relay(apply: Apply, ledger: Ledger) -> None:
    """The metric names the provider that sent the email, not the mailbox."""
    given = receipt(HARD, fresh_address(), provider="bounce_mailbox")
    await ledger.record(given.notification_id, "email", ProviderAccepted(provider="own-relay", at=given.at))
    await apply(given)
    labels = {"provider": "own-relay", "kind": "hard_bounce"}
    await eventually(lambda: sample("tidings_receipts_total", **labels) == 1)


@pytest.mark.parametrize(
    ("detail", "kind"),
    [
        ("smtp; 550 mailbox unavailable - invalid DNS MX or A/AAAA resource record", "sender_refused"),
        ("smtp; 550 5.7.1 Client host rejected: cannot find your reverse hostname", "sender_refused"),
        ("smtp; 550 5.7.1 Looks like spam", "soft_bounce"),
    ],
)
async def test_rejected_sender_has_its_own_metric(detail: str, kind: str, apply: Apply) -> None:
    """Operators can see such errors. No address is suppressed, because no recipient is the cause."""
    provider = f"blamed-{uuid4()}"
    await apply(receipt(SOFT, None, provider=provider, detail=detail))
    labels = {"provider": provider, "kind": kind}
    await eventually(lambda: sample("tidings_receipts_total", **labels) == 1)


async def test_receipt_of_cancelled_notification(world: World, apply: Apply, ledger: Ledger) -> None:
    """If an email was sent despite its cancellation, its receipt is applied like any other."""
    given = receipt(DELIVERED, fresh_address())
    async with open_redis(world.cache_url) as redis:
        assert await CancelLedger(redis).bar([given.notification_id]) == {given.notification_id: True}
    await apply(given)
    assert await taken(ledger, given.notification_id) == ProviderAccepted(provider="relay", at=given.at)


async def taken(ledger: Ledger, notification_id: UUID) -> object:
    history = await ledger.history(notification_id)
    return history if isinstance(history, Cancelled) else history.get("email")
