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

from tidings.contracts.messages import Receipt, SubscriptionChange
from tidings.delivery.receipts import webhook
from tidings.email.providers import verdicts
from tidings.email.providers.references import read_reference
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.sendgrid.provider import SendGridConfig
from tidings.email.providers.verdicts import MailboxVerdict, verdict_of
from tidings.email.return_path import ReturnPath

SIGNATURE_HEADER = "x-twilio-email-event-webhook-signature"
TIMESTAMP_HEADER = "x-twilio-email-event-webhook-timestamp"

_PLAIN = {
    "processed": verdicts.ACCEPTED,
    "delivered": verdicts.DELIVERED,
    "deferred": verdicts.DEFERRED,
    "spamreport": verdicts.COMPLAINT,
}
_CLASSES = {
    "Invalid Address": verdicts.DEAD,
    "Mailbox Unavailable": verdicts.AILING,
    "Content": verdicts.BLAMELESS,
    "Reputation": verdicts.BLAMELESS,
    "Technical": verdicts.BLAMELESS,
    "Frequency or Volume Too High": verdicts.BLAMELESS,
}
"""Bounces without a clear status code, by their `bounce_classification`."""
_WANTED = {"unsubscribe": False, "group_unsubscribe": False, "group_resubscribe": True}
"""Events about subscriptions, and whether the recipient wants further emails."""
_DROPPED_AS_UNWANTED = "unsubscribed address"
_DROPPED_AS_DEAD = {"bounced address", "invalid", "invalid address"}
"""Reasons of dropped emails that are about the address. `Invalid SMTPAPI header` is about our request."""


class _Event(msgspec.Struct, frozen=True):
    """One event. The email's custom arguments are among its fields."""

    event: str
    timestamp: float
    sg_event_id: str
    email: str | None = None
    notification_id: object = None
    sg_message_id: str | None = None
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

    async def read(self, request: webhook.WebhookRequest) -> Sequence[webhook.WebhookEvent | None]:
        """Verify the signature over timestamp and raw body (ECDSA, SHA-256), then read the events."""
        timestamp = request.headers.get(TIMESTAMP_HEADER, "")
        try:
            signature = b64decode(request.headers.get(SIGNATURE_HEADER, ""), validate=True)
            self._key.verify(signature, timestamp.encode() + request.body, ECDSA(SHA256()))
        except (ValueError, InvalidSignature) as error:
            raise webhook.Forged("The signature is not SendGrid's for this body") from error
        webhook.check_age(timestamp)
        events = webhook.decode_json_array(request.body, _Event)
        return [found for event in events for found in (self._read(event) if event else [None])]

    def _read(self, event: _Event) -> Sequence[webhook.WebhookEvent | None]:
        if event.event in _WANTED:
            return [self._change(event)]
        receipt = self._receipt(event)
        if event.event == "dropped" and (event.reason or "").casefold() == _DROPPED_AS_UNWANTED:
            return [receipt, self._change(event)]
        return [receipt]

    def _change(self, event: _Event) -> SubscriptionChange | None:
        mail = read_reference(event.notification_id, self._paths)
        if mail is None or event.email is None:
            return None
        return SubscriptionChange(
            event_id=event.sg_event_id,
            at=webhook.time_from_unix(event.timestamp),
            provider=self._name,
            address=event.email,
            scope="all emails" if event.asm_group_id is None else f"group {event.asm_group_id}",
            wanted=_WANTED.get(event.event, False),
            notification_id=mail.notification_id,
        )

    def _receipt(self, event: _Event) -> Receipt | None:
        mail = read_reference(event.notification_id, self._paths)
        verdict = _verdict(event)
        if mail is None or verdict is None:
            return None
        return Receipt(
            event_id=event.sg_event_id,
            kind=verdict.kind,
            notification_id=mail.notification_id,
            at=webhook.time_from_unix(event.timestamp),
            provider=self._name,
            provider_ref=event.sg_message_id,
            address=event.email if verdict.blames_mailbox else None,
            copy=mail.is_copy(event.email),
            target=mail.copy,
            detail=webhook.join_detail(event.reason or event.response),
        )


def open_sendgrid_webhook(
    name: str, config: SendGridConfig, resources: EmailResources
) -> SendGridWebhook | None:
    """The webhook, if the config contains its public key."""
    key = config.webhook_public_key
    return None if key is None else SendGridWebhook(name, key, resources.return_path)


def _verdict(event: _Event) -> MailboxVerdict | None:
    match event.event, event.type:
        case "bounce", "blocked":
            # The server rejected us, this message, or all current mail. So the address is never dead.
            verdict = verdict_of(
                event.reason or "", verdicts.BLAMELESS, status=event.status or "", address=event.email
            )
            return verdicts.AILING if verdict is verdicts.AILING else verdicts.BLAMELESS
        case "bounce", _:
            default = _CLASSES.get(event.bounce_classification or "", verdicts.DEAD)
            return verdict_of(event.reason or "", default, status=event.status or "", address=event.email)
        case "dropped", _:
            is_dead = (event.reason or "").casefold() in _DROPPED_AS_DEAD
            return verdicts.DEAD if is_dead else verdicts.BLAMELESS
    return _PLAIN.get(event.event)
