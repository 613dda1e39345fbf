"""The sandbox: simulated events for emails that are never sent."""

from collections.abc import Awaitable, Callable, Sequence

import pytest

from support.outbound_messages import new_message, parcel_of, ready
from support.reports import Reports
from support.senders import composed
from tidings.contracts.codes import Channel, ErrorOwner, Reason, Status
from tidings.contracts.email import RenderedEmail
from tidings.contracts.messages import Receipt
from tidings.delivery.outcome import ProviderAccepted, Refused
from tidings.delivery.receipts.publisher import PublishReceipts
from tidings.email.composed_email import OutboundEmail
from tidings.email.providers.sandbox import EmailSandboxProvider, is_magic
from tidings.kit.broker.port import BrokerUnavailable
from tidings.kit.mail.addresses import SANDBOX_DOMAIN

Remembered = Callable[[Sequence[Receipt | None]], Awaitable[None]]

LIVES = [
    ("delivered", [(Status.DELIVERED, None)]),
    ("bounced", [(Status.BOUNCED, Reason.HARD_BOUNCE)]),
    ("deferred", [(Status.SENT, Reason.DEFERRED), (Status.DELIVERED, None)]),
    ("complained", [(Status.DELIVERED, None), (Status.DELIVERED, Reason.COMPLAINED)]),
]


def parcel_for(address: str) -> OutboundEmail:
    email = RenderedEmail(subject="Hello", text="Hello", html="<p>Hello</p>")
    return parcel_of(new_message(Channel.EMAIL), composed(email), address)


@pytest.mark.parametrize(("name", "life"), LIVES)
async def test_magic_recipient_determines_events(
    name: str,
    life: list[tuple[Status, Reason | None]],
    publish: PublishReceipts,
    consumer: Reports,
) -> None:
    """The name before the @ selects the events after the email was sent."""
    outbound = parcel_for(f"{name}@{SANDBOX_DOMAIN}")
    assert isinstance(await EmailSandboxProvider(publish).send(outbound, ready), ProviderAccepted)
    email = outbound.message.notification_id
    await consumer.next_of(email, after=len(life) - 1)
    steps = sorted(consumer.of(email), key=lambda event: event.at)
    assert [(event.status, event.reason) for event in steps] == life
    assert {event.provider for event in steps} == {"sandbox"}


async def test_other_addresses_are_delivered_in_sandbox(publish: PublishReceipts, consumer: Reports) -> None:
    """With a test key, an email to any other address counts as delivered, but is not sent."""
    outbound = parcel_for("ada@example.com")
    await EmailSandboxProvider(publish).send(outbound, ready)
    assert (await consumer.next_of(outbound.message.notification_id)).status is Status.DELIVERED


async def test_repeated_send_repeats_same_events(
    publish: PublishReceipts, consumer: Reports, remembered: Remembered
) -> None:
    """A repeated message does not create new events."""
    outbound, later = parcel_for(f"bounced@{SANDBOX_DOMAIN}"), parcel_for("ada@example.com")
    published: list[Receipt] = []

    async def publish_and_note(receipts: Sequence[Receipt]) -> None:
        published.extend(receipts)
        await publish(receipts)

    sandbox = EmailSandboxProvider(publish_and_note)
    await sandbox.send(outbound, ready)
    await consumer.next_of(outbound.message.notification_id)
    await remembered(published)
    await sandbox.send(outbound, ready)
    await sandbox.send(later, ready)
    await consumer.next_of(later.message.notification_id)
    assert len(consumer.of(outbound.message.notification_id)) == 1


async def test_sandbox_is_down_without_broker() -> None:
    """Without the broker, the events cannot be published, so the email is retried."""

    async def publish(_receipts: object) -> None:
        raise BrokerUnavailable("it is away")

    answer = await EmailSandboxProvider(publish).send(parcel_for("ada@example.com"), ready)
    assert isinstance(answer, Refused)
    assert answer.owner is ErrorOwner.OUTAGE


@pytest.mark.parametrize(
    ("address", "magic"),
    [
        ("delivered@simulator.tidings.test", True),
        ("Bounced+order-7@Simulator.Tidings.Test", True),
        ("someone@simulator.tidings.test", False),
        ("delivered@simulator.tidings.test.example.com", False),
        ("delivered@example.com", False),
        ("delivered", False),
    ],
)
def test_magic_addresses(address: str, magic: bool) -> None:
    """There are four names at a reserved domain, which may be followed by a plus sign and any text."""
    assert is_magic(address) is magic
