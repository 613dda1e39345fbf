"""Events of AWS End User Messaging and replies from phones, published through an SNS topic.

Sources: https://docs.aws.amazon.com/sms-voice/latest/userguide/configuration-sets-event-types.html and
https://docs.aws.amazon.com/sms-voice/latest/userguide/two-way-sms-payload.html
"""

from collections.abc import Collection, Sequence
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.messages import Receipt, ReceiptKind, SubscriptionChange
from tidings.delivery.receipts.sns import SnsMessage, SnsVerifier
from tidings.delivery.receipts.webhook import WebhookEvent, WebhookRequest, decoded, moment, words
from tidings.kit.ids import now
from tidings.sms.answers import scope_of, subscription_change
from tidings.sms.providers.aws.provider import NOTIFICATION, AwsSmsConfig
from tidings.sms.providers.resources import SmsResources

_KINDS: Final = {
    "TEXT_DELIVERED": ReceiptKind.DELIVERED,
    "TEXT_INVALID": ReceiptKind.HARD_BOUNCE,
    "TEXT_BLOCKED": ReceiptKind.SOFT_BOUNCE,
    "TEXT_CARRIER_BLOCKED": ReceiptKind.SOFT_BOUNCE,
    "TEXT_CARRIER_UNREACHABLE": ReceiptKind.SOFT_BOUNCE,
    "TEXT_INVALID_MESSAGE": ReceiptKind.SOFT_BOUNCE,
    "TEXT_PROTECT_BLOCKED": ReceiptKind.SOFT_BOUNCE,
    "TEXT_SPAM": ReceiptKind.SOFT_BOUNCE,
    "TEXT_TTL_EXPIRED": ReceiptKind.SOFT_BOUNCE,
    "TEXT_UNREACHABLE": ReceiptKind.SOFT_BOUNCE,
}
_OTHERS: Final = "TEXT_"
"""All other types are intermediate steps, or `TEXT_UNKNOWN`: the network sent no report within 72 hours."""
_SUCCESSFUL: Final = "TEXT_SUCCESSFUL"
"""The network accepted the text message. In some countries, this is the last event."""


class _Event(msgspec.Struct, frozen=True, rename="camel"):
    """An event about a text message, or a reply from a phone."""

    event_type: str = ""
    event_timestamp: float = 0.0
    is_final: bool = False
    destination_phone_number: str | None = None
    message_id: str = ""
    message_status_description: str | None = None
    total_message_price: float | None = None
    context: dict[str, str] = {}
    origination_number: str | None = None
    destination_number: str | None = None
    message_body: str = ""
    inbound_message_id: str = ""


class AwsSmsWebhook:
    """Reads the topic's messages, and confirms the subscription when Amazon asks for it."""

    def __init__(self, name: str, verifier: SnsVerifier, advertising_from: Collection[str]) -> None:
        self._name = name
        self._verifier = verifier
        self._advertising_from = advertising_from

    async def read(self, request: WebhookRequest) -> Sequence[WebhookEvent | None]:
        """Verify the SNS message, then read its event."""
        message = decoded(request.body, SnsMessage)
        await self._verifier.check(message)
        if message.type == "SubscriptionConfirmation":
            await self._verifier.confirm(message)
        if message.type != "Notification":
            return [None]
        event = decoded(message.message, _Event)
        return [self._answer(event) if event.origination_number else self._receipt(event)]

    def _receipt(self, event: _Event) -> Receipt | None:
        kind, notification_id = _kind(event), _uuid(event.context.get(NOTIFICATION, ""))
        if kind is None or notification_id is None:
            return None
        paid = f"for {event.total_message_price:g} USD" if event.total_message_price else None
        return Receipt(
            event_id=f"{event.message_id}:{event.event_type}",
            kind=kind,
            notification_id=notification_id,
            at=moment(event.event_timestamp / 1000),
            provider=self._name,
            provider_ref=event.message_id,
            address=event.destination_phone_number if kind in _ABOUT_THE_NUMBER else None,
            detail=words(event.event_type, event.message_status_description, paid),
        )

    def _answer(self, event: _Event) -> SubscriptionChange | None:
        return subscription_change(
            event.message_body,
            event_id=event.inbound_message_id,
            at=now(),
            provider=self._name,
            phone=event.origination_number or "",
            scope=scope_of(self._advertising_from, event.destination_number),
        )


_ABOUT_THE_NUMBER: Final = frozenset({ReceiptKind.DELIVERED, ReceiptKind.HARD_BOUNCE})


def open_webhook(name: str, config: AwsSmsConfig, resources: SmsResources) -> AwsSmsWebhook | None:
    """The webhook, if there is a topic."""
    if config.topic_arn is None:
        return None
    verifier = SnsVerifier(config.topic_arn, resources.outbound, config.certificate_url_prefix)
    return AwsSmsWebhook(name, verifier, config.advertising_from)


def _kind(event: _Event) -> ReceiptKind | None:
    if event.event_type == _SUCCESSFUL:
        return ReceiptKind.DELIVERED if event.is_final else ReceiptKind.ACCEPTED
    kind = _KINDS.get(event.event_type)
    if kind is None:
        return ReceiptKind.ACCEPTED if event.event_type.startswith(_OTHERS) else None
    # Networks try again for a while.
    return ReceiptKind.DEFERRED if kind is ReceiptKind.SOFT_BOUNCE and not event.is_final else kind


def _uuid(text: str) -> UUID | None:
    try:
        return UUID(text)
    except ValueError:
        return None
