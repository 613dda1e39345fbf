"""Events of AWS End User Messaging and replies from phones, published through an SNS topic.

Sources: https://docs.aws.amazon.com/sms-voice/latest/userguide/configuration-sets-event-types.html and
https://docs.aws.amazon.com/sms-voice/latest/userguide/two-way-sms-payload.html
"""

from collections.abc import Sequence
from typing import Final

import msgspec

from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.delivery.receipts.sns import SnsVerifier
from tidings.delivery.receipts.webhook import (
    WebhookEvent,
    WebhookRequest,
    decode_json,
    join_detail,
    time_from_unix,
)
from tidings.kit.ids import uuid_of
from tidings.sms.answers import ReplyReader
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

    def __init__(self, name: str, verifier: SnsVerifier, replies: ReplyReader) -> None:
        self._name = name
        self._verifier = verifier
        self._replies = replies

    async def read(self, request: WebhookRequest) -> Sequence[WebhookEvent | None]:
        """Verify the SNS message, then read its event."""
        message = await self._verifier.read(request.body)
        if message.type != "Notification":
            return [None]
        event = decode_json(message.message, _Event)
        if not event.origination_number:
            return [self._build_receipt(event)]
        return self._replies.events(
            event.message_body,
            event_id=event.inbound_message_id or message.message_id,
            phone=event.origination_number,
            to=event.destination_number,
        )

    def _build_receipt(self, event: _Event) -> Receipt | None:
        kind = _classify_event(event)
        notification_id = uuid_of(event.context.get(NOTIFICATION, ""))
        if kind is None or notification_id is None:
            return None
        paid = f"for {event.total_message_price:g} USD" if event.total_message_price else None
        return Receipt(
            event_id=f"{event.message_id}:{event.event_type}",
            kind=kind,
            notification_id=notification_id,
            at=time_from_unix(event.event_timestamp / 1000),
            provider=self._name,
            provider_ref=event.message_id,
            address=event.destination_phone_number if kind in _ABOUT_THE_NUMBER else None,
            detail=join_detail(event.event_type, event.message_status_description, paid),
        )


_ABOUT_THE_NUMBER: Final = frozenset({ReceiptKind.DELIVERED, ReceiptKind.HARD_BOUNCE})


def open_aws_webhook(name: str, config: AwsSmsConfig, resources: SmsResources) -> AwsSmsWebhook | None:
    """The webhook, if there is a topic."""
    if config.topic_arn is None:
        return None
    verifier = SnsVerifier(config.topic_arn, resources.outbound, config.certificate_url_prefix)
    return AwsSmsWebhook(name, verifier, ReplyReader(name, config.advertising_senders, resources.countries))


def _classify_event(event: _Event) -> ReceiptKind | None:
    if event.event_type == _SUCCESSFUL:
        return ReceiptKind.DELIVERED if event.is_final else ReceiptKind.ACCEPTED
    kind = _KINDS.get(event.event_type)
    if kind is None:
        return ReceiptKind.ACCEPTED if event.event_type.startswith(_OTHERS) else None
    # Networks try again for a while.
    return ReceiptKind.DEFERRED if kind is ReceiptKind.SOFT_BOUNCE and not event.is_final else kind
