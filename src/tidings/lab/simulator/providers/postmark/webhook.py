"""Postmark's delivery, bounce, spam complaint and subscription change webhooks.

https://postmarkapp.com/developer/webhooks/webhooks-overview
"""

from base64 import b64encode
from typing import Any

from tidings.lab.simulator.providers.events import Event, EventPosting, EventTarget, json_posting, zulu

# kind -> (Type, TypeCode, Name, the server's reply, whether the address is now inactive);
# https://postmarkapp.com/developer/api/bounce-api#bounce-types
_BOUNCES = {
    "bounced": ("HardBounce", 1, "Hard bounce", "smtp;550 5.1.1 user unknown", True),
    "soft_bounced": ("SoftBounce", 4096, "Soft bounce", "smtp;452 4.2.2 mailbox full", False),
    "late_bounced": ("HardBounce", 1, "Hard bounce", "smtp;550 5.1.10 recipient not found", True),
    "auto_replied": ("AutoResponder", 64, "Auto responder", "", False),
    "deferred": ("Transient", 2, "Message delayed", "smtp;451 4.3.0 try again later", False),
    "complained": ("SpamComplaint", 512, "Spam complaint", "", True),
}


class PostmarkTarget(EventTarget, frozen=True, kw_only=True, tag="postmark"):
    """Postmark's events. They are not signed, but can have basic authentication."""

    username: str | None = None
    password: str | None = None

    def __post_init__(self) -> None:
        if (self.username is None) != (self.password is None):
            raise ValueError("`username` and `password` belong together")


def postmark_posting(event: Event, target: PostmarkTarget) -> EventPosting | None:
    """One event; None for `accepted` events, which Postmark does not report."""
    if event.kind == "accepted":
        return None
    headers = {}
    if target.username is not None:
        credentials = f"{target.username}:{target.password}".encode()
        headers["Authorization"] = f"Basic {b64encode(credentials).decode()}"
    body = {"delivered": _describe_delivery, "unsubscribed": _describe_subscription_change}.get(
        event.kind, _describe_bounce
    )(event)
    return json_posting(body, headers, agent="Postmark")


def _build_common_fields(event: Event) -> dict[str, Any]:
    email = event.email
    return {
        "MessageID": email.reference,
        "MessageStream": "outbound",
        "ServerID": 1,
        "Tag": next(iter(email.tags), ""),
        "Metadata": email.custom,
    }


def _describe_delivery(event: Event) -> dict[str, Any]:
    return _build_common_fields(event) | {
        "RecordType": "Delivery",
        "Recipient": event.recipient,
        "DeliveredAt": zulu(event.at),
        "Details": "smtp;250 2.0.0 OK",
    }


def _describe_subscription_change(event: Event) -> dict[str, Any]:
    return _build_common_fields(event) | {
        "RecordType": "SubscriptionChange",
        "Recipient": event.recipient,
        "ChangedAt": zulu(event.at),
        "Origin": "Recipient",
        "SuppressSending": True,
        "SuppressionReason": "ManualSuppression",
    }


def _describe_bounce(event: Event) -> dict[str, Any]:
    kind, code, name, reply, inactive = _BOUNCES[event.kind]
    return _build_common_fields(event) | {
        "RecordType": "SpamComplaint" if event.kind == "complained" else "Bounce",
        # Postmark numbers bounces, and the id of the event is also a number.
        "ID": event.id.int % 2**53,
        "Type": kind,
        "TypeCode": code,
        "Name": name,
        "Description": name,
        "Details": reply,
        "Email": event.recipient,
        "From": event.email.sender,
        "BouncedAt": zulu(event.at),
        "DumpAvailable": False,
        "Inactive": inactive,
        "CanActivate": kind == "HardBounce",
        "Subject": event.email.subject,
    }
