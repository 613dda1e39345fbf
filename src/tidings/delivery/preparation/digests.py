"""Checks the events of a digest before an attempt, each as if it were sent alone.

A worker cannot create notifications. So it ends a digest that is out of date as `digested`, and a gateway
builds other notifications from its events (gateway/sending/digests/following.py).

A digest that may have arrived is never replaced, because a new id would defeat the ledger and the
provider's idempotency key.
"""

from collections.abc import Mapping
from typing import Any

from msgspec import UNSET
from msgspec.structs import replace

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Reason, Step, Verdict
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.tracing import Trace
from tidings.contracts.users import Category, Contact
from tidings.delivery.outcome import Suppressed


def check_events(
    message: DeliveryMessage, contact: Contact, category: Category, trace: Trace, *, is_begun: bool
) -> DeliveryMessage | Suppressed:
    """Check a digest for muted events and an outdated address; returns the digest to send, or `Suppressed`.

    `contact` has the user's current address and muted topics. An outdated digest is normally suppressed, so
    that a gateway builds a new one. With `is_begun`, an earlier attempt may have arrived, and a new digest
    would repeat its events. Muted events are then only removed from this one.
    """
    events = message.listed_events
    muted = [
        one
        for one in events
        if isinstance(one.get("topic"), str) and contact.has_muted(one["topic"], category, message.channel)
    ]
    can_be_replaced = bool(message.of_events) and not is_begun
    lists_all = _read_count(message, "count") <= len(events)
    if muted and len(muted) == len(events) and (lists_all or not can_be_replaced):
        trace.note(Step.MUTING, Verdict.STOPPED)
        return Suppressed(Reason.TOPIC_MUTED, "The user has muted the topics of its events")
    if has_outdated_address(message, contact):
        trace.note(Step.ADDRESS, Verdict.STOPPED, "the user has a new address")
        return replacement_outcome(
            "The user has a new address, and only some of its events named the old one"
        )
    if muted and can_be_replaced:
        trace.note(Step.MUTING, Verdict.STOPPED)
        return replacement_outcome(
            "The user has muted some of its events. Events that keep its id are not sent"
        )
    return message if can_be_replaced else _drop_muted_events(message, muted)


def replacement_outcome(why: str) -> Suppressed:
    """The outcome that suppresses an outdated digest, so that a gateway builds a new one from its events."""
    return Suppressed(Reason.DIGESTED, why)


def drop_oldest_events(added: Mapping[str, Any]) -> Mapping[str, Any]:
    """Shorten a digest: return its template variables without the oldest quarter of the events."""
    events = added["events"][max(1, len(added["events"]) // 4) :]
    named = [one["actor"] for one in events]
    return {**added, "events": events, "actors": [one for one in added["actors"] if one in named]}


def has_outdated_address(message: DeliveryMessage, contact: Contact) -> bool:
    """Whether a digest would send events to an address that is no longer the user's.

    Only events that were meant for the user's stored address count, not those that specified their own.
    """
    kind = CHANNELS[message.channel].single_kind
    if not (kind and message.address and message.of_events and message.of_events.some_name_no_address):
        return False
    return kind.key(message.address) != kind.key(getattr(contact, kind.name) or "")


def _drop_muted_events(message: DeliveryMessage, muted: list[dict[str, Any]]) -> DeliveryMessage:
    """Return a digest without the `muted` events, and with its counts of events and actors reduced.

    The result is final: clearing its field `of_events` keeps later steps from having the digest rebuilt.
    """
    kept = [one for one in message.listed_events if one not in muted]
    gone = {str(one["actor_id"]) for one in muted if one.get("actor_id")}
    gone -= {str(one.get("actor_id")) for one in kept}
    counts = {
        "count": _read_count(message, "count") - len(muted),
        "actor_count": _read_count(message, "actor_count") - len(gone),
    }
    return replace(message, of_events=UNSET, variables={**message.variables, **counts, "events": kept})


def _read_count(message: DeliveryMessage, name: str) -> int:
    """Read a digest's number of events or actors from its template variable `name`.

    An edited dead letter may lack the variable. The number of listed events is then returned.
    """
    count = message.variables.get(name)
    return count if isinstance(count, int) else len(message.listed_events)
