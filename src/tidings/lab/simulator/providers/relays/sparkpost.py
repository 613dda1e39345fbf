"""SparkPost's event webhooks.

https://github.com/SparkPost/developers.sparkpost.com
"""

from collections.abc import Mapping
from typing import ClassVar, Final

import msgspec

from tidings.lab.simulator.emails import SuppressionList
from tidings.lab.simulator.providers.events import Event, EventKind, EventPosting, json_posting, seconds
from tidings.lab.simulator.providers.relays.target import SERVER_REPLIES, RelayTarget

_BOUNCE_CLASSES: Final = {"bounced": "10", "soft_bounced": "22", "deferred": "70", "dropped_complaint": "25"}


class _ApiHeader(msgspec.Struct, frozen=True):
    metadata: object = {}
    options: dict[str, object] = {}


class SparkPostTarget(RelayTarget, frozen=True, kw_only=True, tag="sparkpost"):
    """SparkPost's events, in a list, with the secret as the password of Basic authentication."""

    header: ClassVar[str] = "X-MSYS-API"
    event_names: ClassVar[Mapping[EventKind, str]] = {
        "accepted": "injection",
        "delivered": "delivery",
        "deferred": "delay",
        "bounced": "bounce",
        "soft_bounced": "bounce",
        "complained": "spam_complaint",
        "unsubscribed": "list_unsubscribe",
        "dropped_complaint": "bounce",
    }

    def list_bypassed(self, header: str, /) -> tuple[SuppressionList, ...]:
        """A complaint about a newsletter does not stop transactional emails."""
        return ("complaint",) if _read_header(header).options.get("transactional") else ()

    def build_posting(self, event: Event) -> EventPosting:
        fields = {
            "type": self.event_names[event.kind],
            "event_id": str(event.id.int % 2**63),
            "timestamp": str(seconds(event.at)),
            "transmission_id": event.email.reference,
            "rcpt_to": event.recipient.lower(),
            "raw_rcpt_to": event.recipient,
            "rcpt_meta": _read_header(event.email.custom[self.header]).metadata,
        }
        if event.kind in _BOUNCE_CLASSES:
            fields["bounce_class"] = _BOUNCE_CLASSES[event.kind]
            fields["raw_reason"] = SERVER_REPLIES[event.kind]
        group = "unsubscribe_event" if event.kind == "unsubscribed" else "message_event"
        return json_posting([{"msys": {group: fields}}], self.build_basic_login(), agent="SparkPost")


def _read_header(header: str) -> _ApiHeader:
    try:
        return msgspec.json.decode(header, type=_ApiHeader)
    except msgspec.DecodeError, RecursionError:
        return _ApiHeader()
