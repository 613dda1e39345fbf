"""Resend's webhooks, with signatures in the format of Svix and Standard Webhooks.

https://resend.com/docs/dashboard/webhooks/event-types,
https://docs.svix.com/receiving/verifying-payloads/how-manual
"""

import hmac
from base64 import b64decode, b64encode
from typing import Annotated, Any

import msgspec
from msgspec import Meta

from tidings.kit.ids import now
from tidings.lab.simulator.providers.events import Event, EventKind, EventPosting, EventTarget, seconds, zulu

_TYPES: dict[EventKind, str] = {
    "accepted": "email.sent",
    "delivered": "email.delivered",
    "deferred": "email.delivery_delayed",
    "bounced": "email.bounced",
    "soft_bounced": "email.bounced",
    "complained": "email.complained",
    "late_bounced": "email.bounced",
    "auto_replied": "email.bounced",
    "dropped_bounce": "email.suppressed",
    "dropped_complaint": "email.suppressed",
}
_SUPPRESSIONS = {"dropped_bounce": "previous_bounce", "dropped_complaint": "previous_complaint"}
_BOUNCES: dict[EventKind, dict[str, Any]] = {
    "bounced": {
        "type": "Permanent",
        "subType": "General",
        "message": "This is a hard bounce. Stop sending to the address, to protect your reputation.",
        "diagnosticCode": [None],
    },
    "late_bounced": {
        "type": "Permanent",
        "subType": "General",
        "message": "This is a hard bounce.",
        "diagnosticCode": ["smtp; 550 5.1.10 recipient not found"],
    },
    "auto_replied": {"type": "Transient", "subType": "General", "message": "A later email may arrive."},
    "soft_bounced": {
        "type": "Transient",
        "subType": "MailboxFull",
        "message": "The recipient's email provider sent a bounce message because the inbox was full.",
    },
}


class ResendTarget(EventTarget, frozen=True, kw_only=True, tag="resend"):
    """Resend's events, signed with the endpoint's secret (`whsec_` and base64)."""

    secret: Annotated[str, Meta(pattern=r"^whsec_[A-Za-z0-9+/]+={0,2}$")]


def resend_posting(event: Event, target: ResendTarget) -> EventPosting | None:
    """One event; None for unsubscriptions, because Resend adds no link for these to emails of its API.

    Its `svix-id` is the same on every attempt, but the timestamp is not.
    """
    if event.kind not in _TYPES:
        return None
    body = msgspec.json.encode(_describe_event(event))
    message_id = f"msg_{event.id.hex}"
    timestamp = str(seconds(now()))
    secret = b64decode(target.secret.removeprefix("whsec_"))
    digest = hmac.digest(secret, f"{message_id}.{timestamp}.".encode() + body, "sha256")
    headers = {
        "Content-Type": "application/json",
        "User-Agent": "Svix-Webhooks/1.62.0",
        "svix-id": message_id,
        "svix-timestamp": timestamp,
        "svix-signature": f"v1,{b64encode(digest).decode()}",
    }
    return EventPosting(body, headers)


def _describe_event(event: Event) -> dict[str, Any]:
    email = event.email
    has_name = email.to_header.count("<") == 1 and email.to_header.endswith(f"<{event.recipient}>")
    data: dict[str, Any] = {
        "created_at": zulu(email.taken_at),
        "email_id": email.reference,
        "from": email.sender,
        # Resend lists all recipients of an email. Here each has its own events, so there is only one.
        "to": [email.to_header if has_name else event.recipient],
        "subject": email.subject,
        "tags": email.custom,
    }
    if event.kind in _BOUNCES:
        data["bounce"] = _BOUNCES[event.kind]
    if event.kind in _SUPPRESSIONS:
        data["suppressed"] = {
            "type": "OnAccountSuppressionList",
            "reason": _SUPPRESSIONS[event.kind],
            "message": "The address is on the account's suppression list.",
        }
    return {"type": _TYPES[event.kind], "created_at": zulu(event.at), "data": data}
