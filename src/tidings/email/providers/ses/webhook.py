"""Events of an Amazon SES configuration set, published through an SNS topic.

Sources: https://docs.aws.amazon.com/ses/latest/dg/event-publishing-retrieving-sns-contents.html and, for the
types of bounces and complaints, https://docs.aws.amazon.com/ses/latest/dg/notification-contents.html
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Annotated

import msgspec
from msgspec import Meta

from tidings.delivery.receipts.sns import SnsVerifier
from tidings.delivery.receipts.webhook import (
    ReadEvent,
    WebhookRequest,
    decode_json,
    join_detail,
)
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.ses.provider import SesConfig
from tidings.email.receipts.events import EmailEvent, EventClass, interpret_event
from tidings.email.return_path import ReturnPath
from tidings.kit.ids import now

_BOUNCES = {
    ("Permanent", "General"): EventClass.HARD_BOUNCE,
    ("Permanent", "NoEmail"): EventClass.HARD_BOUNCE,
    ("Permanent", "Suppressed"): EventClass.DROPPED_AFTER_BOUNCE,
    ("Permanent", "OnAccountSuppressionList"): EventClass.DROPPED_AFTER_BOUNCE,
    ("Transient", "General"): EventClass.SOFT_BOUNCE_OR_AUTO_REPLY,
    ("Transient", "MailboxFull"): EventClass.SOFT_BOUNCE,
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


class _Bounce(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment = msgspec.field(default_factory=now)
    bounce_type: str = ""
    bounce_sub_type: str = ""
    bounced_recipients: list[_Recipient] = []


class _Complaint(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment = msgspec.field(default_factory=now)
    complained_recipients: list[_Recipient] = []
    complaint_sub_type: str | None = None
    complaint_feedback_type: str | None = None


class _Delivery(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment = msgspec.field(default_factory=now)
    recipients: list[str] = []
    smtp_response: str | None = None


class _Delay(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment = msgspec.field(default_factory=now)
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
    timestamp: _Moment = msgspec.field(default_factory=now)
    contact_list: str = ""
    new_topic_preferences: _Preferences = _Preferences()


class _Header(msgspec.Struct, frozen=True):
    name: str = ""
    value: str = ""


class _Mail(msgspec.Struct, frozen=True, rename="camel"):
    timestamp: _Moment = msgspec.field(default_factory=now)
    message_id: str | None = None
    destination: list[str] = []
    headers: list[_Header] = []
    """The headers as we sent them, before SES replaced the Message-ID."""
    tags: dict[str, list[str]] = {}


class _Event(msgspec.Struct, frozen=True, rename="camel"):
    mail: _Mail
    event_type: str = ""
    notification_type: str = ""
    """Replaces `event_type` in the notifications of an identity, which have no tags."""
    bounce: _Bounce | None = None
    complaint: _Complaint | None = None
    delivery: _Delivery | None = None
    delivery_delay: _Delay | None = None
    reject: _Reject | None = None
    subscription: _Subscription | None = None


class SesWebhook:
    """Reads the topic's messages, and confirms the subscription when Amazon asks for it."""

    def __init__(self, name: str, verifier: SnsVerifier, paths: ReturnPath) -> None:
        self._name = name
        self._paths = paths
        self._verifier = verifier

    async def read(self, request: WebhookRequest) -> Sequence[ReadEvent]:
        """Verify the SNS message, then read its event. There is a receipt for each recipient."""
        message = await self._verifier.read(request.body)
        if message.type != "Notification" or message.message.startswith(_SET_UP_NOTICE):
            return [None]
        event = decode_json(message.message, _Event)
        found: list[ReadEvent] = []
        for number, one in enumerate(_extract_events(message.message_id, event)):
            numbered = replace(one, event_id=f"{one.event_id}:{number}")
            found += interpret_event(numbered, self._name, self._paths)
        return found or [None]


def open_ses_webhook(name: str, config: SesConfig, resources: EmailResources) -> SesWebhook | None:
    """The webhook, if the config contains a topic."""
    if config.topic_arn is None or resources.outbound is None:
        return None
    verifier = SnsVerifier(config.topic_arn, resources.outbound, config.certificate_url_prefix)
    return SesWebhook(name, verifier, resources.return_path)


def _extract_events(event_id: str, event: _Event) -> Iterator[EmailEvent]:
    """An event for each recipient that the message is about."""
    mail = event.mail
    common = EmailEvent(
        event_id=event_id,
        event_class=None,
        at=mail.timestamp,
        reference=next(iter(mail.tags.get("notification_id", [])), None),
        message_id=next((one.value for one in mail.headers if one.name.lower() == "message-id"), None),
        provider_ref=mail.message_id,
        drop_remedy="Remove it from the account-level suppression list of SES, if it is there.",
    )
    match event.event_type or event.notification_type:
        case "Send":
            yield replace(common, event_class=EventClass.ACCEPTED)
        case "Reject" if event.reject:
            description = join_detail("Rejected by SES:", event.reject.reason)
            yield replace(common, event_class=EventClass.DROPPED, description=description)
        case "Bounce" if event.bounce:
            yield from _extract_bounces(common, event.bounce)
        case "Complaint" if event.complaint:
            yield from _extract_complaints(common, event.complaint)
        case "Delivery" if event.delivery:
            yield from _extract_deliveries(common, event.delivery)
        case "DeliveryDelay" if event.delivery_delay:
            yield from _extract_delays(common, event.delivery_delay)
        case "Subscription" if event.subscription:
            yield _extract_change(common, event.subscription, mail.destination)


def _extract_deliveries(common: EmailEvent, delivery: _Delivery) -> Iterator[EmailEvent]:
    for address in delivery.recipients:
        yield replace(
            common,
            event_class=EventClass.DELIVERED,
            at=delivery.timestamp,
            recipient=address,
            reply=delivery.smtp_response,
        )


def _extract_delays(common: EmailEvent, delay: _Delay) -> Iterator[EmailEvent]:
    for one in delay.delayed_recipients:
        yield replace(
            common,
            event_class=EventClass.DEFERRED,
            at=delay.timestamp,
            recipient=one.email_address,
            reply=one.diagnostic_code,
            description=delay.delay_type,
        )


def _extract_bounces(common: EmailEvent, bounce: _Bounce) -> Iterator[EmailEvent]:
    kind = bounce.bounce_type, bounce.bounce_sub_type
    for one in bounce.bounced_recipients:
        yield replace(
            common,
            event_class=_BOUNCES.get(kind, EventClass.DROPPED),
            at=bounce.timestamp,
            recipient=one.email_address,
            reply=one.diagnostic_code,
            status=one.status or one.action,
            description=join_detail(*kind),
        )


def _extract_complaints(common: EmailEvent, complaint: _Complaint) -> Iterator[EmailEvent]:
    if complaint.complaint_feedback_type in _NO_COMPLAINTS:
        return
    # A subtype, such as OnAccountSuppressionList, means that SES did not send the email.
    event_class = EventClass.DROPPED_AFTER_COMPLAINT if complaint.complaint_sub_type else EventClass.COMPLAINT
    recipients = complaint.complained_recipients
    for one in recipients:
        yield replace(
            common,
            event_class=event_class,
            at=complaint.timestamp,
            # If there are several recipients, any of them may have complained.
            recipient=one.email_address if len(recipients) == 1 else None,
            description=join_detail(complaint.complaint_feedback_type, complaint.complaint_sub_type),
        )


def _extract_change(common: EmailEvent, change: _Subscription, recipients: list[str]) -> EmailEvent:
    is_opt_out = change.new_topic_preferences.refuse
    return replace(
        common,
        event_class=EventClass.UNSUBSCRIBED if is_opt_out else EventClass.RESUBSCRIBED,
        at=change.timestamp,
        recipient=recipients[0] if len(recipients) == 1 else None,
        subscription=change.contact_list,
    )
