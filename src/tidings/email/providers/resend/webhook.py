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

from tidings.contracts.messages import Receipt
from tidings.delivery.receipts.webhook import (
    Forged,
    WebhookRequest,
    check_age,
    clamp_to_now,
    decode_json,
    join_detail,
)
from tidings.email.providers import verdicts
from tidings.email.providers.references import read_reference
from tidings.email.providers.resend.provider import ResendConfig
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.verdicts import MailboxVerdict, verdict_of
from tidings.email.return_path import ReturnPath

_OLDEST = timedelta(minutes=5)
"""Svix signs each retry again, and recommends this tolerance."""
_PREFIX = "whsec_"
_PLAIN = {
    "email.sent": verdicts.ACCEPTED,
    "email.delivered": verdicts.DELIVERED,
    "email.delivery_delayed": verdicts.DEFERRED,
    "email.complained": verdicts.COMPLAINT,
    "email.failed": verdicts.BLAMELESS,
    "email.suppressed": verdicts.BLAMELESS,
}
_BOUNCES = {"Permanent": verdicts.DEAD, "Transient": verdicts.AILING}
_KNOWN_AS_DEAD = {"NoEmail", "Suppressed", "OnAccountSuppressionList"}
_ABOUT_THE_EMAIL = {"MessageTooLarge", "ContentRejected", "AttachmentRejected"}
"""Subtypes of transient bounces that need not affect other emails to the same mailbox."""


class _Bounce(msgspec.Struct, frozen=True, rename="camel"):
    message: str | None = None
    type: str | None = None
    sub_type: str | None = None
    diagnostic_code: list[str] = []

    @property
    def reply(self) -> str:
        """The mail server's message, if there is one. `message` is Resend's explanation."""
        return " ".join(self.diagnostic_code) or self.message or ""


class _Failure(msgspec.Struct, frozen=True):
    reason: str | None = None
    message: str | None = None


class _Tag(msgspec.Struct, frozen=True):
    name: str
    value: str


class _Data(msgspec.Struct, frozen=True):
    email_id: str | None = None
    to: list[str] = []
    tags: dict[str, object] | list[_Tag] | None = None
    bounce: _Bounce = _Bounce()
    failed: _Failure = _Failure()
    suppressed: _Failure = _Failure()


class _Event(msgspec.Struct, frozen=True):
    type: str
    created_at: Annotated[datetime, Meta(tz=True)]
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

    async def read(self, request: WebhookRequest) -> Sequence[Receipt | None]:
        """Verify the HMAC-SHA256 over id, time and raw body, then read the one event."""
        message_id = request.headers.get("svix-id", "")
        timestamp = request.headers.get("svix-timestamp", "")
        signed = f"{message_id}.{timestamp}.".encode() + request.body
        expected = b"v1," + b64encode(hmac.digest(self._key, signed, "sha256"))
        shown = request.headers.get("svix-signature", "").encode().split(b" ")
        if not any(hmac.compare_digest(one, expected) for one in shown):
            raise Forged("No signature is Resend's for this body: compare the endpoint's secret")
        check_age(timestamp, _OLDEST)
        return [self._receipt(message_id, decode_json(request.body, _Event))]

    def _receipt(self, message_id: str, event: _Event) -> Receipt | None:
        mail = read_reference(_tag(event.data.tags), self._paths)
        verdict = _verdict(event)
        if mail is None or verdict is None:
            return None
        data = event.data
        # If an event has several recipients, it does not say which one is affected. For an email with copies,
        # it may name the user although another recipient is affected.
        named = data.to[0] if len(data.to) == 1 else None
        copy = mail.is_copy(named)
        sure = verdict.blames_mailbox and (copy or not mail.has_copies)
        return Receipt(
            event_id=message_id,
            kind=verdict.kind,
            notification_id=mail.notification_id,
            at=clamp_to_now(event.created_at),
            provider=self._name,
            provider_ref=data.email_id,
            address=named if sure else None,
            copy=copy,
            target=mail.copy,
            detail=join_detail(data.bounce.reply or data.failed.reason or data.suppressed.message),
        )


def open_resend_webhook(name: str, config: ResendConfig, resources: EmailResources) -> ResendWebhook | None:
    """The webhook, if the config contains its secret."""
    secret = config.webhook_secret
    return None if secret is None else ResendWebhook(name, secret, resources.return_path)


def _tag(tags: dict[str, object] | list[_Tag] | None) -> object:
    if isinstance(tags, list):
        tags = {tag.name: tag.value for tag in tags}
    return (tags or {}).get("notification_id")


def _verdict(event: _Event) -> MailboxVerdict | None:
    if event.type != "email.bounced":
        return _PLAIN.get(event.type)
    bounce = event.data.bounce
    if bounce.sub_type in _ABOUT_THE_EMAIL:
        return verdicts.BLAMELESS
    if bounce.sub_type in _KNOWN_AS_DEAD:
        return verdicts.DEAD
    address = event.data.to[0] if len(event.data.to) == 1 else None
    return verdict_of(bounce.reply, _BOUNCES.get(bounce.type or "", verdicts.BLAMELESS), address=address)
