"""Mailgun's webhooks.

Sources: https://documentation.mailgun.com/docs/mailgun/user-manual/webhooks/securing-webhooks and
https://documentation.mailgun.com/docs/mailgun/user-manual/events/event-structure
"""

import hmac
from collections.abc import Sequence
from datetime import timedelta

import msgspec

from tidings.delivery.receipts import webhook
from tidings.email.providers.mailgun.provider import MailgunConfig
from tidings.email.providers.resources import EmailResources
from tidings.email.receipts.events import EmailEvent, EventClass, interpret_event
from tidings.email.return_path import ReturnPath
from tidings.kit.errors import Malformed

_OLDEST = timedelta(days=1)
"""Mailgun retries an event for 8 hours."""
_FORM_TYPES = ("application/x-www-form-urlencoded", "multipart/form-data")
_PLAIN = {
    "accepted": EventClass.ACCEPTED,
    "delivered": EventClass.DELIVERED,
    "complained": EventClass.COMPLAINT,
    "unsubscribed": EventClass.UNSUBSCRIBED,
    "rejected": EventClass.DROPPED,
}
_PERMANENT = {
    "bounce": EventClass.HARD_BOUNCE,
    "old": EventClass.SOFT_BOUNCE,
    "espblock": EventClass.BLOCKED,
    "suppress-bounce": EventClass.DROPPED_AFTER_BOUNCE,
    "suppress-complaint": EventClass.DROPPED_AFTER_COMPLAINT,
    "suppress-unsubscribe": EventClass.DROPPED_AFTER_UNSUBSCRIBE,
}
"""Permanent failures, by `reason`. `old`: Mailgun gave up after several attempts."""


class _Signature(msgspec.Struct, frozen=True):
    timestamp: str
    token: str
    signature: str


class _DeliveryStatus(msgspec.Struct, frozen=True, rename="kebab"):
    code: int | str | None = None
    message: str | None = None
    description: str | None = None
    enhanced_code: str | None = None
    bounce_type: str | None = None


class _Headers(msgspec.Struct, frozen=True, rename="kebab"):
    message_id: str | None = None


class _Message(msgspec.Struct, frozen=True):
    headers: _Headers = _Headers()


class _Reject(msgspec.Struct, frozen=True):
    reason: str | None = None


class _Event(msgspec.Struct, frozen=True, rename="kebab"):
    event: str
    timestamp: float | None = None
    recipient: str | None = None
    severity: str | None = None
    reason: str | None = None
    delivery_status: _DeliveryStatus = _DeliveryStatus()
    message: _Message = _Message()
    reject: _Reject = _Reject()
    user_variables: dict[str, object] | list[object] = {}


class _Envelope(msgspec.Struct, frozen=True):
    signature: _Signature
    event_data: _Event = msgspec.field(name="event-data")


class MailgunWebhook:
    """Verifies events with the account's HTTP webhook signing key.

    The signature covers only a time and a token, not the event. So the token is used as the event's id: if an
    attacker sends a stolen token with another event, it counts as a repetition and changes nothing.
    """

    def __init__(self, name: str, signing_key: str, paths: ReturnPath) -> None:
        self._name = name
        self._paths = paths
        self._key = signing_key.encode()

    async def read(self, request: webhook.WebhookRequest) -> Sequence[webhook.ReadEvent]:
        """Verify the HMAC-SHA256 over timestamp and token, then read the one event."""
        _reject_legacy_form(request)
        envelope = webhook.decode_json(request.body, _Envelope)
        signed = envelope.signature
        expected = hmac.digest(self._key, f"{signed.timestamp}{signed.token}".encode(), "sha256").hex()
        if not hmac.compare_digest(signed.signature.encode(), expected.encode()):
            raise webhook.Forged("The signature is not Mailgun's: compare the webhook signing key")
        webhook.check_age(signed.timestamp, _OLDEST)
        return interpret_event(_extract_event(signed.token, envelope.event_data), self._name, self._paths)


def open_mailgun_webhook(
    name: str, config: MailgunConfig, resources: EmailResources
) -> MailgunWebhook | None:
    """The webhook, if the config contains its signing key."""
    key = config.webhook_signing_key
    return None if key is None else MailgunWebhook(name, key, resources.return_path)


def _reject_legacy_form(request: webhook.WebhookRequest) -> None:
    is_form = request.headers.get("content-type", "").lower().startswith(_FORM_TYPES)
    if is_form and not request.body.lstrip().startswith(b"{"):  # curl labels JSON as a form by default
        raise Malformed(
            "The request is a form, as from Mailgun's legacy webhooks. At Mailgun, replace the legacy "
            "webhook with a current one, which sends JSON",
            code="malformed_webhook",
        )


def _extract_event(token: str, event: _Event) -> EmailEvent:
    status = event.delivery_status
    variables = event.user_variables if isinstance(event.user_variables, dict) else {}
    return EmailEvent(
        event_id=token,
        event_class=_classify_event(event),
        at=webhook.time_from_unix(event.timestamp),
        reference=variables.get("notification_id"),
        message_id=event.message.headers.message_id,
        provider_ref=event.message.headers.message_id,
        recipient=event.recipient,
        reply=status.message,
        status=status.enhanced_code,
        description=webhook.join_detail(_describe_status(status), event.reject.reason),
        drop_remedy="Remove it from the Suppressions of your domain at Mailgun.",
    )


def _describe_status(status: _DeliveryStatus) -> str:
    """The code, with Mailgun's own words if the server gave none."""
    if status.message or not status.description:
        return str(status.code or "")
    # Without the colon, these words would look like a server's reply.
    return f"{status.code}: {status.description}" if status.code else status.description


def _classify_event(event: _Event) -> EventClass | None:
    if event.event != "failed":
        return _PLAIN.get(event.event)
    if event.severity != "permanent":
        return EventClass.DEFERRED
    if event.reason == "bounce" and event.delivery_status.bounce_type == "soft":
        return EventClass.MAILBOX_BOUNCE
    return _PERMANENT.get(event.reason or "", EventClass.OTHER_BOUNCE)
