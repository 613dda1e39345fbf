"""SendGrid's signed Event Webhook.

Sources: https://www.twilio.com/docs/sendgrid/for-developers/tracking-events/event and
.../tracking-events/getting-started-event-webhook-security-features
"""

from base64 import b64decode
from collections.abc import Sequence

import msgspec
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ec import ECDSA, EllipticCurvePublicKey
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import load_der_public_key

from tidings.delivery.receipts import webhook
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.sendgrid.provider import SendGridConfig
from tidings.email.receipts.events import ALL_EMAILS, EmailEvent, EventClass, interpret_event
from tidings.email.return_path import ReturnPath

SIGNATURE_HEADER = "x-twilio-email-event-webhook-signature"
TIMESTAMP_HEADER = "x-twilio-email-event-webhook-timestamp"

_PLAIN = {
    "processed": EventClass.ACCEPTED,
    "delivered": EventClass.DELIVERED,
    "deferred": EventClass.DEFERRED,
    "spamreport": EventClass.COMPLAINT,
    "unsubscribe": EventClass.UNSUBSCRIBED,
    "group_unsubscribe": EventClass.UNSUBSCRIBED,
    "group_resubscribe": EventClass.RESUBSCRIBED,
}
_CLASSES = {
    "Invalid Address": EventClass.HARD_BOUNCE,
    "Mailbox Unavailable": EventClass.MAILBOX_BOUNCE,
    "Content": EventClass.OTHER_BOUNCE,
    "Reputation": EventClass.OTHER_BOUNCE,
    "Technical": EventClass.OTHER_BOUNCE,
    "Frequency or Volume Too High": EventClass.OTHER_BOUNCE,
}
"""Bounces by their `bounce_classification`."""
_DROPS = {
    "bounced address": EventClass.DROPPED_AFTER_BOUNCE,
    "invalid": EventClass.DROPPED_AFTER_BOUNCE,
    "invalid address": EventClass.DROPPED_AFTER_BOUNCE,
    "spam reporting address": EventClass.DROPPED_AFTER_COMPLAINT,
    "unsubscribed address": EventClass.DROPPED_AFTER_UNSUBSCRIBE,
}
"""Reasons of dropped emails that are about the address. `Invalid SMTPAPI header` is about our request."""


class _Event(msgspec.Struct, frozen=True):
    """One event. The email's custom arguments are among its fields."""

    event: str
    sg_event_id: str
    timestamp: float | None = None
    email: str | None = None
    notification_id: object = None
    sg_message_id: str | None = None
    smtp_id: str | None = msgspec.field(name="smtp-id", default=None)
    type: str | None = None
    status: str | None = None
    reason: str | None = None
    response: str | None = None
    bounce_classification: str | None = None
    asm_group_id: int | None = None


class SendGridWebhook:
    """Verifies events with the public key (base64 DER) from the webhook's settings at SendGrid.

    Raises:
        ValueError: the key is not valid.
    """

    def __init__(self, name: str, public_key: str, paths: ReturnPath) -> None:
        self._name = name
        self._paths = paths
        try:
            key = load_der_public_key(b64decode(public_key, validate=True))
        except UnsupportedAlgorithm as error:
            raise ValueError(str(error)) from error
        if not isinstance(key, EllipticCurvePublicKey):
            raise ValueError("the key is not of an elliptic curve")  # noqa: TRY004 - a value that was configured
        self._key = key

    async def read(self, request: webhook.WebhookRequest) -> Sequence[webhook.ReadEvent]:
        """Verify the signature over timestamp and raw body (ECDSA, SHA-256), then read the events."""
        timestamp = request.headers.get(TIMESTAMP_HEADER, "")
        try:
            signature = b64decode(request.headers.get(SIGNATURE_HEADER, ""), validate=True)
            self._key.verify(signature, timestamp.encode() + request.body, ECDSA(SHA256()))
        except (ValueError, InvalidSignature) as error:
            raise webhook.Forged("The signature is not SendGrid's for this body") from error
        webhook.check_age(timestamp)
        found: list[webhook.ReadEvent] = []
        for event in webhook.decode_json_array(request.body, _Event):
            if isinstance(event, webhook.Unreadable):
                found.append(event)
            else:
                found += interpret_event(_extract_event(event), self._name, self._paths)
        return found


def open_sendgrid_webhook(
    name: str, config: SendGridConfig, resources: EmailResources
) -> SendGridWebhook | None:
    """The webhook, if the config contains its public key."""
    key = config.webhook_public_key
    return None if key is None else SendGridWebhook(name, key, resources.return_path)


def _extract_event(event: _Event) -> EmailEvent:
    return EmailEvent(
        event_id=event.sg_event_id,
        event_class=_classify_event(event),
        at=webhook.time_from_unix(event.timestamp),
        reference=event.notification_id,
        message_id=event.smtp_id,
        provider_ref=event.sg_message_id,
        recipient=event.email,
        reply=event.reason or event.response,
        status=event.status,
        subscription=ALL_EMAILS if event.asm_group_id is None else f"group {event.asm_group_id}",
        drop_remedy="Remove it under Suppressions at SendGrid.",
    )


def _classify_event(event: _Event) -> EventClass | None:
    match event.event, event.type:
        case "bounce", "blocked" | "expired":
            return EventClass.BLOCKED
        case "bounce", _:
            return _CLASSES.get(event.bounce_classification or "", EventClass.HARD_BOUNCE)
        case "dropped", _:
            return _DROPS.get((event.reason or "").casefold(), EventClass.DROPPED)
    return _PLAIN.get(event.event)
