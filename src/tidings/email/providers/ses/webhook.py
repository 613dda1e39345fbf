"""Events of an Amazon SES configuration set, published through an SNS topic.

Sources: https://docs.aws.amazon.com/ses/latest/dg/event-publishing-retrieving-sns-contents.html and, for the
types of bounces and complaints, https://docs.aws.amazon.com/ses/latest/dg/notification-contents.html
"""

from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Annotated
from uuid import UUID

import msgspec
from msgspec import Meta

from tidings.contracts.messages import Receipt, SubscriptionChange
from tidings.delivery.receipts.sns import SnsVerifier
from tidings.delivery.receipts.webhook import (
    WebhookEvent,
    WebhookRequest,
    clamp_to_now,
    decode_json,
    join_detail,
)
from tidings.email.providers import verdicts
from tidings.email.providers.references import read_reference
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.ses.provider import SesConfig
from tidings.email.providers.verdicts import MailboxVerdict, eased
from tidings.email.return_path import ReturnPath

_BOUNCES = {
    ("Permanent", "General"): verdicts.DEAD,
    ("Permanent", "NoEmail"): verdicts.DEAD,
    ("Permanent", "Suppressed"): verdicts.DEAD,
    ("Permanent", "OnAccountSuppressionList"): verdicts.DEAD,
    ("Transient", "General"): verdicts.AILING,
    ("Transient", "MailboxFull"): verdicts.AILING,
}
"""Bounces by type and subtype. Others are about the message (MessageTooLarge, ContentRejected …) or
unknown."""
_NO_COMPLAINTS = {"not-spam", "auth-failure"}
"""Feedback that is not a complaint: an email was moved out of the spam folder, or a check failed."""
_SET_UP_NOTICE = "Successfully validated SNS topic"
"""The start of the text that SES publishes instead of an event after its destination was set up."""

_Moment = Annotated[datetime, Meta(tz=True)]


class _Recipient(msgspec.Struct, frozen=True, rename="camel"):
    email_address: str
    action: str | None = None
    status: str | None = None
    diagnostic_code: str | None = None

    @property
    def is_reported(self) -> bool:
        """Whether a mail server reported the bounce. SES also counts out-of-office replies as bounces."""
        return bool(self.action or self.status or self.diagnostic_code)


class _Bounce(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment
    bounce_type: str = ""
    bounce_sub_type: str = ""
    bounced_recipients: list[_Recipient] = []


class _Complaint(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment
    complained_recipients: list[_Recipient] = []
    complaint_sub_type: str | None = None
    complaint_feedback_type: str | None = None


class _Delivery(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment
    recipients: list[str] = []
    smtp_response: str | None = None


class _Delay(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment
    delayed_recipients: list[_Recipient] = []
    delay_type: str | None = None


class _Reject(msgspec.Struct, frozen=True):
    reason: str | None = None


class _Topic(msgspec.Struct, frozen=True, rename="camel"):
    subscription_status: str = ""


class _Preferences(msgspec.Struct, frozen=True, rename="camel"):
    unsubscribe_all: bool = False
    topic_subscription_status: list[_Topic] = []

    @property
    def refuse(self) -> bool:
        """Whether the recipient opts out of everything on the list."""
        return self.unsubscribe_all or any(
            topic.subscription_status == "OptOut" for topic in self.topic_subscription_status
        )


class _Subscription(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment
    contact_list: str = ""
    new_topic_preferences: _Preferences = _Preferences()


class _Mail(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment
    message_id: str | None = None
    destination: list[str] = []
    tags: dict[str, list[str]] = {}


class _Event(msgspec.Struct, frozen=True, rename="camel"):
    mail: _Mail
    event_type: str = ""
    bounce: _Bounce | None = None
    complaint: _Complaint | None = None
    delivery: _Delivery | None = None
    delivery_delay: _Delay | None = None
    reject: _Reject | None = None
    subscription: _Subscription | None = None


class _Finding(msgspec.Struct, frozen=True):
    """The part of an event that is about one recipient."""

    verdict: MailboxVerdict
    at: datetime
    address: str | None
    detail: str | None


class SesWebhook:
    """Reads the topic's messages, and confirms the subscription when Amazon asks for it."""

    def __init__(self, name: str, verifier: SnsVerifier, paths: ReturnPath) -> None:
        self._name = name
        self._paths = paths
        self._verifier = verifier

    async def read(self, request: WebhookRequest) -> Sequence[WebhookEvent | None]:
        """Verify the SNS message, then read its event. There is a receipt for each recipient."""
        message = await self._verifier.read(request.body)
        if message.type != "Notification" or message.message.startswith(_SET_UP_NOTICE):
            return [None]
        event = decode_json(message.message, _Event)
        mail = read_reference(next(iter(event.mail.tags.get("notification_id", [])), None), self._paths)
        if mail is None:
            return [None]
        if event.subscription is not None:
            return [self._change(message.message_id, event.mail, event.subscription, mail.notification_id)]
        receipts = [
            Receipt(
                event_id=f"{message.message_id}:{number}",
                kind=found.verdict.kind,
                notification_id=mail.notification_id,
                at=clamp_to_now(found.at),
                provider=self._name,
                provider_ref=event.mail.message_id,
                address=found.address if found.verdict.blames_mailbox else None,
                copy=mail.is_copy(found.address),
                target=mail.copy,
                detail=found.detail,
            )
            for number, found in enumerate(_findings(event))
        ]
        return receipts or [None]

    def _change(
        self, event_id: str, mail: _Mail, subscription: _Subscription, notification_id: UUID
    ) -> SubscriptionChange | None:
        if len(mail.destination) != 1:
            return None  # the event does not say which recipient it is about
        return SubscriptionChange(
            event_id=event_id,
            at=clamp_to_now(subscription.timestamp),
            provider=self._name,
            address=mail.destination[0],
            scope=subscription.contact_list,
            wanted=not subscription.new_topic_preferences.refuse,
            notification_id=notification_id,
        )


def open_ses_webhook(name: str, config: SesConfig, resources: EmailResources) -> SesWebhook | None:
    """The webhook, if the config contains a topic."""
    if config.topic_arn is None or resources.outbound is None:
        return None
    verifier = SnsVerifier(config.topic_arn, resources.outbound, config.certificate_url_prefix)
    return SesWebhook(name, verifier, resources.return_path)


def _findings(event: _Event) -> Iterator[_Finding]:
    match event:
        case _Event(event_type="Send"):
            yield _Finding(verdicts.ACCEPTED, event.mail.timestamp, None, None)
        case _Event(event_type="Bounce", bounce=_Bounce() as bounce):
            yield from _bounced(bounce)
        case _Event(event_type="Complaint", complaint=_Complaint() as complaint):
            yield from _complained(complaint)
        case _Event(event_type="Delivery", delivery=_Delivery() as delivery):
            for address in delivery.recipients:
                yield _Finding(
                    verdicts.DELIVERED, delivery.timestamp, address, join_detail(delivery.smtp_response)
                )
        case _Event(event_type="DeliveryDelay", delivery_delay=_Delay() as delay):
            for one in delay.delayed_recipients:
                detail = join_detail(delay.delay_type, one.diagnostic_code)
                yield _Finding(verdicts.DEFERRED, delay.timestamp, one.email_address, detail)
        case _Event(event_type="Reject", reject=_Reject() as reject):
            detail = join_detail("Rejected by SES:", reject.reason)
            yield _Finding(verdicts.BLAMELESS, event.mail.timestamp, None, detail)


def _bounced(bounce: _Bounce) -> Iterator[_Finding]:
    kind = bounce.bounce_type, bounce.bounce_sub_type
    for one in bounce.bounced_recipients:
        if kind == ("Transient", "General") and not one.is_reported:
            continue  # an automatic reply: the email arrived
        reply = one.diagnostic_code or ""
        status = one.status or ""
        verdict = eased(
            _BOUNCES.get(kind, verdicts.BLAMELESS), reply, status=status, address=one.email_address
        )
        yield _Finding(verdict, bounce.timestamp, one.email_address, join_detail(*kind, one.diagnostic_code))


def _complained(complaint: _Complaint) -> Iterator[_Finding]:
    if complaint.complaint_feedback_type in _NO_COMPLAINTS:
        return
    # OnAccountSuppressionList: SES did not send the email because of an earlier complaint.
    verdict = verdicts.BLAMELESS if complaint.complaint_sub_type else verdicts.COMPLAINT
    recipients = complaint.complained_recipients
    # If there are several recipients, any of them may have complained.
    sure = len(recipients) == 1
    for one in recipients:
        detail = join_detail(complaint.complaint_feedback_type, complaint.complaint_sub_type)
        yield _Finding(verdict, complaint.timestamp, one.email_address if sure else None, detail)
