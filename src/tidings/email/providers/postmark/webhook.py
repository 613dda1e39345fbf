"""Postmark's webhooks. They are not signed, but a user and a password in the URL authenticate them.

Sources: https://postmarkapp.com/developer/webhooks/webhooks-overview and
https://postmarkapp.com/developer/api/bounce-api#bounce-types
"""

import hmac
from base64 import b64encode
from collections.abc import Sequence
from datetime import datetime
from typing import Annotated

import msgspec
from msgspec import Meta

from tidings.contracts.messages import Receipt, SubscriptionChange
from tidings.delivery.receipts.webhook import (
    Forged,
    WebhookEvent,
    WebhookRequest,
    clamp_to_now,
    decode_json,
    join_detail,
)
from tidings.email.providers import verdicts
from tidings.email.providers.postmark.provider import PostmarkConfig
from tidings.email.providers.references import read_reference
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.verdicts import MailboxVerdict, eased
from tidings.email.return_path import ReturnPath

_BOUNCES = {
    "HardBounce": verdicts.DEAD,
    "BadEmailAddress": verdicts.DEAD,
    "SoftBounce": verdicts.AILING,
    "Transient": verdicts.DEFERRED,
    "Blocked": verdicts.BLAMELESS,
    "DMARCPolicy": verdicts.BLAMELESS,
    "DnsError": verdicts.BLAMELESS,
    "ManuallyDeactivated": verdicts.BLAMELESS,
    "SMTPApiError": verdicts.BLAMELESS,
    "SpamNotification": verdicts.BLAMELESS,
    "Unconfirmed": verdicts.BLAMELESS,
    "Unknown": verdicts.BLAMELESS,
    "VirusNotification": verdicts.BLAMELESS,
    "SpamComplaint": verdicts.COMPLAINT,
}
"""Bounces by `Type`. Other types (AutoResponder, ChallengeVerification, Subscribe …) are not bounces."""

_Moment = Annotated[datetime, Meta(tz=True)]


class _Event(msgspec.Struct, frozen=True, rename="pascal"):
    """A Delivery, a Bounce, a SpamComplaint or a SubscriptionChange, depending on `RecordType`."""

    record_type: str
    message_id: str = msgspec.field(name="MessageID", default="")
    id: int = msgspec.field(name="ID", default=0)
    type: str | None = None
    recipient: str | None = None
    email: str | None = None
    delivered_at: _Moment | None = None
    bounced_at: _Moment | None = None
    details: str | None = None
    description: str | None = None
    metadata: dict[str, object] | None = None
    message_stream: str = ""
    changed_at: _Moment | None = None
    origin: str | None = None
    suppress_sending: bool = False
    suppression_reason: str | None = None


class PostmarkWebhook:
    """Accepts requests with the `username` and `password` in Postmark's settings."""

    def __init__(self, name: str, username: str, password: str, paths: ReturnPath) -> None:
        self._name = name
        self._paths = paths
        self._expected = b"Basic " + b64encode(f"{username}:{password}".encode())

    async def read(self, request: WebhookRequest) -> Sequence[WebhookEvent | None]:
        """Compare the credential in constant time, then read the one event."""
        shown = request.headers.get("authorization", "").encode()
        if not hmac.compare_digest(shown, self._expected):
            raise Forged(
                "The user and password are not those of this webhook; set them in its URL at Postmark"
            )
        event = decode_json(request.body, _Event)
        is_change = event.record_type == "SubscriptionChange"
        return [self._change(event) if is_change else self._receipt(event)]

    def _change(self, event: _Event) -> SubscriptionChange | None:
        """An unsubscription from one of our emails, or the end of any: the latter have no metadata.

        Bounces, complaints and manual changes at Postmark also cause suppressions there. The first two have
        their own events.
        """
        mail = read_reference((event.metadata or {}).get("notification_id"), self._paths)
        refused = (event.origin, event.suppression_reason) == ("Recipient", "ManualSuppression")
        if event.suppress_sending and (mail is None or not refused):
            return None
        if event.recipient is None or event.changed_at is None:
            return None
        return SubscriptionChange(
            event_id=f"{event.record_type}:{event.message_stream}:{event.changed_at}:{event.recipient}",
            at=clamp_to_now(event.changed_at),
            provider=self._name,
            address=event.recipient,
            scope=event.message_stream,
            wanted=not event.suppress_sending,
            notification_id=mail.notification_id if mail else None,
        )

    def _receipt(self, event: _Event) -> Receipt | None:
        mail = read_reference((event.metadata or {}).get("notification_id"), self._paths)
        verdict = _verdict(event)
        at = event.delivered_at or event.bounced_at
        address = event.recipient or event.email
        if mail is None or verdict is None or at is None:
            return None
        return Receipt(
            event_id=f"{event.record_type}:{event.message_id}:{event.id}:{address}",
            kind=verdict.kind,
            notification_id=mail.notification_id,
            at=clamp_to_now(at),
            provider=self._name,
            provider_ref=event.message_id or None,
            address=address if verdict.blames_mailbox else None,
            copy=mail.is_copy(address),
            target=mail.copy,
            detail=join_detail(event.type, event.description, event.details),
        )


def open_postmark_webhook(
    name: str, config: PostmarkConfig, resources: EmailResources
) -> PostmarkWebhook | None:
    """The webhook, if the config contains its username and password."""
    if config.webhook_username is None or config.webhook_password is None:
        return None
    return PostmarkWebhook(name, config.webhook_username, config.webhook_password, resources.return_path)


def _verdict(event: _Event) -> MailboxVerdict | None:
    match event.record_type:
        case "Delivery":
            return verdicts.DELIVERED
        case "SpamComplaint":
            return verdicts.COMPLAINT
        case "Bounce":
            verdict = _BOUNCES.get(event.type or "")
            return verdict and eased(verdict, event.details or "", address=event.email)
    return None
