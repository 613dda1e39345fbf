"""The events after a provider accepted an email. The recipient's address selects them."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Annotated, Literal
from uuid import UUID

import msgspec
from msgspec import Meta

from tidings.kit.ids import new_id
from tidings.lab.simulator.emails import ArrivedEmail, headers_of
from tidings.lab.simulator.phones.messages import SmsProvider

RelayProvider = Literal["brevo", "mailjet", "smtp2go", "sparkpost", "mailersend"]
WebhookProvider = Literal["sendgrid", "ses", "postmark", "mailgun", "resend", RelayProvider]
EventSource = Literal[WebhookProvider, SmsProvider]
"""Every provider with events, of emails and of text messages."""
Url = Annotated[str, Meta(pattern=r"^https?://[^/\s]\S*$", max_length=2000, description="where events go")]
EventKind = Literal[
    "accepted",
    "delivered",
    "deferred",
    "bounced",
    "soft_bounced",
    "complained",
    "unsubscribed",
    "late_bounced",
    "auto_replied",
    "dropped_bounce",
    "dropped_complaint",
]

# The start of the local part, and its events. All other emails are delivered.
_LIVES: tuple[tuple[str, tuple[EventKind, ...]], ...] = (
    ("soft-bounced", ("accepted", "soft_bounced")),
    ("bounced", ("accepted", "bounced")),
    ("deferred", ("accepted", "deferred", "delivered")),
    ("complained", ("accepted", "delivered", "complained")),
    ("unsubscribed", ("accepted", "delivered", "unsubscribed")),
    ("late-bounced", ("accepted", "delivered", "late_bounced")),
    ("auto-replied", ("accepted", "delivered", "auto_replied")),
    ("dropped-bounce", ("dropped_bounce",)),
    ("dropped-complaint", ("dropped_complaint",)),
)
_UNREPORTED: dict[WebhookProvider, tuple[EventKind, ...]] = {
    "sendgrid": ("auto_replied",),
    "mailgun": ("auto_replied",),
    "postmark": ("dropped_bounce", "dropped_complaint"),
}
_DELIVERED: tuple[EventKind, ...] = ("accepted", "delivered")
# The test addresses of SES and Postmark, each with the local part above that has the same events. Those of
# Resend already begin with one.
_TEST_ADDRESSES = (
    (re.compile(r"^bounce(\+.*)?@simulator\.amazonses\.com"), "bounced"),
    (re.compile(r"^complaint(\+.*)?@simulator\.amazonses\.com"), "complained"),
    (re.compile(r"^soft_?bounce@bounce-testing\.postmarkapp\.com"), "soft-bounced"),
    (re.compile(r"^.*@bounce-testing\.postmarkapp\.com"), "bounced"),
)


class SentEmail(msgspec.Struct, frozen=True, kw_only=True):
    """The data about an email that events contain."""

    provider: WebhookProvider
    reference: str
    taken_at: datetime
    return_path: str
    recipients: tuple[str, ...]
    sender: str
    to_header: str = ""
    subject: str
    message_id: str
    size: int
    custom: Mapping[str, str]
    tags: tuple[str, ...]


class Event(msgspec.Struct, frozen=True, kw_only=True):
    """One event for one recipient's copy. Its id stays the same on every attempt."""

    id: UUID
    kind: EventKind
    at: datetime
    recipient: str
    email: SentEmail


def life_of(address: str) -> tuple[EventKind, ...]:
    """The events for emails to an address, in order."""
    address = address.lower()
    local = next((name for pattern, name in _TEST_ADDRESSES if pattern.fullmatch(address)), address)
    return next((life for start, life in _LIVES if local.startswith(start)), _DELIVERED)


def _life_with_bypass(recipient: str, stored: ArrivedEmail) -> tuple[EventKind, ...]:
    """The events for a recipient. An email that skips the list which would drop it is delivered."""
    life = life_of(recipient)
    return _DELIVERED if any(f"dropped_{one}" in life for one in stored.bypassed) else life


def events_of(provider: WebhookProvider, stored: ArrivedEmail) -> list[Event]:
    """All events of an email that a provider accepted. They are a millisecond apart."""
    named = {header.name.lower(): header.value for header in reversed(headers_of(stored))}
    email = SentEmail(
        provider=provider,
        reference=stored.reference or "",
        taken_at=stored.received_at,
        return_path=stored.sender,
        recipients=stored.recipients,
        sender=named.get("from", ""),
        to_header=named.get("to", ""),
        subject=named.get("subject", ""),
        message_id=named.get("message-id", ""),
        size=len(stored.raw),
        custom=stored.custom,
        tags=stored.tags,
    )
    return [
        Event(
            id=new_id(),
            kind=kind,
            at=stored.received_at + timedelta(milliseconds=step),
            recipient=recipient,
            email=email,
        )
        for recipient in stored.recipients
        for step, kind in enumerate(_life_with_bypass(recipient, stored))
        if kind not in _UNREPORTED.get(provider, ())
    ]


def seconds(moment: datetime) -> int:
    return int(moment.timestamp())


def zulu(moment: datetime) -> str:
    """ISO 8601 in UTC with milliseconds and a Z."""
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


class EventTarget(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, tag_field="provider"
):
    """The address for a provider's events, with the keys for their signature."""

    url: Url
    events_off: (
        Annotated[tuple[EventKind, ...], Meta(description="events of emails that are turned off")]
        | msgspec.UnsetType
    ) = msgspec.UNSET


@dataclass(frozen=True, slots=True)
class EventPosting:
    """A body with its headers, including its signature."""

    body: bytes
    headers: Mapping[str, str]


def json_posting(body: object, headers: Mapping[str, str] | None = None, *, agent: str) -> EventPosting:
    encoded = msgspec.json.encode(body)
    return EventPosting(encoded, {"Content-Type": "application/json", "User-Agent": agent, **(headers or {})})
