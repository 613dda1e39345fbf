"""Resend's webhooks, signed in the format of Svix.

Sources: https://resend.com/docs/webhooks/event-types and
https://docs.svix.com/receiving/verifying-payloads/how-manual, for bounces
https://resend.com/docs/dashboard/emails/email-bounces
"""

import hmac
from base64 import b64decode, b64encode
from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Annotated

import msgspec
from msgspec import Meta

from tidings.delivery.receipts.webhook import (
    Forged,
    ReadEvent,
    WebhookRequest,
    check_age,
    decode_json,
)
from tidings.email.providers.resend.provider import ResendConfig
from tidings.email.providers.resources import EmailResources
from tidings.email.receipts.events import EmailEvent, EventClass, interpret_event
from tidings.email.return_path import ReturnPath
from tidings.kit.ids import now

_OLDEST = timedelta(minutes=5)
"""Svix signs each retry again, and recommends this tolerance."""
_PREFIX = "whsec_"
_PLAIN = {
    "email.sent": EventClass.ACCEPTED,
    "email.delivered": EventClass.DELIVERED,
    "email.delivery_delayed": EventClass.DEFERRED,
    "email.complained": EventClass.COMPLAINT,
    "email.failed": EventClass.DROPPED,
}
_BOUNCE_TYPES = {
    "Permanent": EventClass.HARD_BOUNCE,
    "Transient": EventClass.MAILBOX_BOUNCE,
}
_BOUNCE_SUBTYPES = {
    "NoEmail": EventClass.DROPPED_AFTER_BOUNCE,
    "Suppressed": EventClass.DROPPED_AFTER_BOUNCE,
    "OnAccountSuppressionList": EventClass.DROPPED_AFTER_BOUNCE,
    "MessageTooLarge": EventClass.DROPPED,
    "ContentRejected": EventClass.DROPPED,
    "AttachmentRejected": EventClass.DROPPED,
}
_SUPPRESSIONS = {
    "previous_bounce": EventClass.DROPPED_AFTER_BOUNCE,
    "previous_complaint": EventClass.DROPPED_AFTER_COMPLAINT,
}


class _Bounce(msgspec.Struct, frozen=True, rename="camel"):
    message: str | None = None
    type: str = "Permanent"
    """Resend defines `email.bounced` as a permanent rejection, and older events have no type."""
    sub_type: str = ""
    diagnostic_code: list[str] = []


class _Failure(msgspec.Struct, frozen=True):
    reason: str | None = None
    message: str | None = None


class _Tag(msgspec.Struct, frozen=True):
    name: str
    value: str


class _Data(msgspec.Struct, frozen=True):
    email_id: str | None = None
    message_id: str | None = None
    to: list[str] = []
    tags: dict[str, object] | list[_Tag] | None = None
    bounce: _Bounce = _Bounce()
    failed: _Failure = _Failure()
    suppressed: _Failure = _Failure()


class _Event(msgspec.Struct, frozen=True, kw_only=True):
    type: str
    created_at: Annotated[datetime, Meta(tz=True)] = msgspec.field(default_factory=now)
    data: _Data


class ResendWebhook:
    """Verifies events with the secret of the webhook's endpoint, which begins with `whsec_`.

    Raises:
        ValueError: the secret is not valid.
    """

    def __init__(self, name: str, secret: str, paths: ReturnPath) -> None:
        self._name = name
        self._paths = paths
        self._key = b64decode(secret.removeprefix(_PREFIX), validate=True)

    async def read(self, request: WebhookRequest) -> Sequence[ReadEvent]:
        """Verify the HMAC-SHA256 over id, time and raw body, then read the one event."""
        message_id = request.headers.get("svix-id", "")
        timestamp = request.headers.get("svix-timestamp", "")
        signed = f"{message_id}.{timestamp}.".encode() + request.body
        expected = b"v1," + b64encode(hmac.digest(self._key, signed, "sha256"))
        shown = request.headers.get("svix-signature", "").encode().split(b" ")
        if not any(hmac.compare_digest(one, expected) for one in shown):
            raise Forged("No signature is Resend's for this body: compare the endpoint's secret")
        check_age(timestamp, _OLDEST)
        event = _extract_event(message_id, decode_json(request.body, _Event))
        return interpret_event(event, self._name, self._paths)


def open_resend_webhook(name: str, config: ResendConfig, resources: EmailResources) -> ResendWebhook | None:
    """The webhook, if the config contains its secret."""
    secret = config.webhook_secret
    return None if secret is None else ResendWebhook(name, secret, resources.return_path)


def _find_notification_tag(tags: dict[str, object] | list[_Tag] | None) -> object:
    if isinstance(tags, list):
        tags = {tag.name: tag.value for tag in tags}
    return (tags or {}).get("notification_id")


def _extract_event(event_id: str, event: _Event) -> EmailEvent:
    data = event.data
    reply = " ".join(data.bounce.diagnostic_code)
    return EmailEvent(
        event_id=event_id,
        event_class=_classify_event(event),
        at=event.created_at,
        reference=_find_notification_tag(data.tags),
        message_id=data.message_id,
        provider_ref=data.email_id,
        recipient=data.to[0] if len(data.to) == 1 else None,
        may_mean_copy=True,
        reply=reply,
        description=None if reply else data.bounce.message or data.failed.reason or data.suppressed.message,
        drop_remedy="Remove it from the suppression list in Resend's dashboard.",
    )


def _classify_event(event: _Event) -> EventClass | None:
    if event.type == "email.suppressed":
        return _SUPPRESSIONS.get(event.data.suppressed.reason or "", EventClass.DROPPED)
    if event.type != "email.bounced":
        return _PLAIN.get(event.type)
    bounce = event.data.bounce
    if (bounce.type, bounce.sub_type) == ("Transient", "General"):
        return EventClass.SOFT_BOUNCE_OR_AUTO_REPLY
    return _BOUNCE_SUBTYPES.get(bounce.sub_type) or _BOUNCE_TYPES.get(bounce.type, EventClass.OTHER_BOUNCE)
