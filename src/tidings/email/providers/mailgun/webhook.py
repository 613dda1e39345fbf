"""Mailgun's webhooks.

Sources: https://documentation.mailgun.com/docs/mailgun/user-manual/webhooks/securing-webhooks and
https://documentation.mailgun.com/docs/mailgun/user-manual/events/event-structure
"""

import hmac
from collections.abc import Sequence
from datetime import timedelta

import msgspec

from tidings.contracts.messages import Receipt, SubscriptionChange
from tidings.delivery.receipts import webhook
from tidings.email.providers import verdicts
from tidings.email.providers.mailgun.provider import MailgunConfig
from tidings.email.providers.references import read_reference
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.verdicts import MailboxVerdict, verdict_of
from tidings.email.return_path import ReturnPath

_OLDEST = timedelta(days=1)
"""Mailgun retries an event for 8 hours."""
_PLAIN = {
    "accepted": verdicts.ACCEPTED,
    "delivered": verdicts.DELIVERED,
    "complained": verdicts.COMPLAINT,
    "rejected": verdicts.BLAMELESS,
}
_PERMANENT = {"suppress-bounce": verdicts.DEAD, "old": verdicts.AILING}
"""Permanent failures, by `reason`. `old`: Mailgun gave up after several attempts."""


class _Signature(msgspec.Struct, frozen=True):
    timestamp: str
    token: str
    signature: str


class _DeliveryStatus(msgspec.Struct, frozen=True, rename="kebab"):
    code: int | None = None
    message: str | None = None
    description: str | None = None
    enhanced_code: str | None = None
    bounce_type: str | None = None


class _Headers(msgspec.Struct, frozen=True, rename="kebab"):
    message_id: str | None = None


class _Message(msgspec.Struct, frozen=True):
    headers: _Headers = _Headers()


class _Event(msgspec.Struct, frozen=True, rename="kebab"):
    event: str
    timestamp: float
    recipient: str | None = None
    severity: str | None = None
    reason: str | None = None
    delivery_status: _DeliveryStatus = _DeliveryStatus()
    message: _Message = _Message()
    user_variables: dict[str, object] = {}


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

    async def read(self, request: webhook.WebhookRequest) -> Sequence[webhook.WebhookEvent | None]:
        """Verify the HMAC-SHA256 over timestamp and token, then read the one event."""
        envelope = webhook.decode_json(request.body, _Envelope)
        signed = envelope.signature
        expected = hmac.digest(self._key, f"{signed.timestamp}{signed.token}".encode(), "sha256").hex()
        if not hmac.compare_digest(signed.signature.encode(), expected.encode()):
            raise webhook.Forged("The signature is not Mailgun's: compare the webhook signing key")
        webhook.check_age(signed.timestamp, _OLDEST)
        event = envelope.event_data
        if event.event == "unsubscribed":
            return [self._change(signed.token, event)]
        receipt = self._receipt(signed.token, event)
        if event.reason == "suppress-unsubscribe":
            return [receipt, self._change(signed.token, event)]
        return [receipt]

    def _change(self, token: str, event: _Event) -> SubscriptionChange | None:
        mail = read_reference(event.user_variables.get("notification_id"), self._paths)
        if mail is None or event.recipient is None:
            return None
        return SubscriptionChange(
            event_id=token,
            at=webhook.time_from_unix(event.timestamp),
            provider=self._name,
            address=event.recipient,
            scope="all emails",
            wanted=False,
            notification_id=mail.notification_id,
        )

    def _receipt(self, token: str, event: _Event) -> Receipt | None:
        mail = read_reference(event.user_variables.get("notification_id"), self._paths)
        verdict = _verdict(event)
        if mail is None or verdict is None:
            return None
        status = event.delivery_status
        return Receipt(
            event_id=token,
            kind=verdict.kind,
            notification_id=mail.notification_id,
            at=webhook.time_from_unix(event.timestamp),
            provider=self._name,
            provider_ref=event.message.headers.message_id,
            address=event.recipient if verdict.blames_mailbox else None,
            copy=mail.is_copy(event.recipient),
            target=mail.copy,
            detail=webhook.join_detail(str(status.code or ""), status.message or status.description),
        )


def open_mailgun_webhook(
    name: str, config: MailgunConfig, resources: EmailResources
) -> MailgunWebhook | None:
    """The webhook, if the config contains its signing key."""
    key = config.webhook_signing_key
    return None if key is None else MailgunWebhook(name, key, resources.return_path)


def _verdict(event: _Event) -> MailboxVerdict | None:
    if event.event != "failed":
        return _PLAIN.get(event.event)
    if event.severity != "permanent":
        return verdicts.DEFERRED
    status = event.delivery_status
    if event.reason != "bounce":
        return _PERMANENT.get(event.reason or "", verdicts.BLAMELESS)
    default = verdicts.AILING if status.bounce_type == "soft" else verdicts.DEAD
    return verdict_of(
        status.message or "", default, status=status.enhanced_code or "", address=event.recipient
    )
