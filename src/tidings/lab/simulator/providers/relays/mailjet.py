"""Mailjet's event API.

https://github.com/mailjet/api-documentation
"""

from collections.abc import Mapping
from typing import ClassVar, Final

from tidings.lab.simulator.providers.events import Event, EventKind, EventPosting, json_posting, seconds
from tidings.lab.simulator.providers.relays.target import SERVER_REPLIES, RelayTarget

_ERRORS: Final = {
    "deferred": {"error_related_to": "domain", "error": "greylisted"},
    "bounced": {"error_related_to": "recipient", "error": "user unknown"},
    "soft_bounced": {"error_related_to": "recipient", "error": "quota exceeded"},
}


class MailjetTarget(RelayTarget, frozen=True, kw_only=True, tag="mailjet"):
    """Mailjet's events, in a list, with the secret as the password of Basic authentication."""

    header: ClassVar[str] = "X-MJ-CustomID"
    event_names: ClassVar[Mapping[EventKind, str]] = {
        "delivered": "sent",
        "deferred": "bounce",
        "bounced": "bounce",
        "soft_bounced": "bounce",
        "complained": "spam",
        "unsubscribed": "unsub",
        "dropped_bounce": "blocked",
    }

    def build_posting(self, event: Event) -> EventPosting:
        body: dict[str, object] = {
            "event": self.event_names[event.kind],
            "time": seconds(event.at),
            "email": event.recipient,
            "MessageID": int(event.email.reference),
            "CustomID": event.email.custom[self.header],
            "Payload": "",
        }
        if event.kind == "delivered":
            body["smtp_reply"] = SERVER_REPLIES[event.kind]
        if event.kind == "dropped_bounce":
            body |= {"error_related_to": "mailjet", "error": "preblocked"}
        if event.kind in _ERRORS:
            body |= _ERRORS[event.kind]
            body["hard_bounce"] = event.kind == "bounced"
            body["comment"] = SERVER_REPLIES[event.kind]
        return json_posting([body], self.build_basic_login(), agent="Mailjet")
