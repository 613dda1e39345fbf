"""The words that pages use for endpoints and deliveries."""

from collections.abc import Sequence
from datetime import datetime
from typing import Final

from tidings.console.layout.words import MARKS, WAITING, StateLabel, plural
from tidings.contracts.callbacks import (
    CallbackBacklog,
    CallbackDelivery,
    CallbackEndpoint,
    DeliveryStatus,
    EndpointState,
    EndpointStatus,
)
from tidings.contracts.codes import Status
from tidings.kit.ids import now

MAX_COUNTED: Final = 5_000
"""The API counts up to this number for each state."""
DELIVERY_MARKS: Final = {
    DeliveryStatus.PENDING: WAITING,
    DeliveryStatus.DELIVERED: MARKS[Status.DELIVERED],
    DeliveryStatus.FAILED: MARKS[Status.FAILED],
    DeliveryStatus.MISSED: StateLabel("Missed", "⊘", "off"),
}
WAITS: Final = MARKS[Status.RETRYING]
_ENDPOINT_MARKS: Final = {
    EndpointState.HEALTHY: StateLabel("Healthy", "✓", "good"),
    EndpointState.UNCONFIRMED: StateLabel("Not confirmed", "○", "open"),
    EndpointState.FAILING: StateLabel("Failing", "↻", "late"),
    EndpointState.OFF: StateLabel("Disabled", "■", "off"),
}


def mark_of_delivery(delivery: CallbackDelivery) -> StateLabel:
    if delivery.status is DeliveryStatus.PENDING and delivery.attempts and delivery.attempts[-1].error:
        return WAITS
    return DELIVERY_MARKS[delivery.status]


def next_attempt(delivery: CallbackDelivery, endpoint: CallbackEndpoint) -> datetime | None:
    """The time of the next attempt. None if the event only waits for the endpoint."""
    at = delivery.next_attempt_at
    return at if at and at > now() and endpoint.status is EndpointStatus.ACTIVE else None


def mark_of_endpoint(endpoint: CallbackEndpoint) -> StateLabel:
    if endpoint.health.state is EndpointState.STOPPED:
        return StateLabel(f"{endpoint.status.capitalize()} by Tidings", "✕", "bad")
    return _ENDPOINT_MARKS[endpoint.health.state]


def undone(backlog: CallbackBacklog) -> str | None:
    """The number of events that would be sent again, "all" if there are too many to count, or None."""
    counts = (backlog.failed, backlog.missed, backlog.waiting)
    if max(counts) >= MAX_COUNTED:
        return "all"
    return f"{sum(counts):,}" if any(counts) else None


def arrived(again: int, backlog: CallbackBacklog) -> int | None:
    """How many of the repeated events were delivered, at least. None while there are too many to count."""
    counts = (backlog.pending, backlog.failed, backlog.missed)
    return None if max(counts) >= MAX_COUNTED else max(0, again - sum(counts))


def not_taken(backlog: CallbackBacklog) -> str:
    """A sentence about the events that would be sent again."""
    counts = {
        "failed permanently": backlog.failed,
        "missed while the endpoint was stopped": backlog.missed,
        "waiting for a retry": backlog.waiting,
    }
    parts = [f"{_format_count(count)} {label}" for label, count in counts.items() if count]
    every = undone(backlog)
    which = "1 event was" if every == "1" else f"{'Many' if every == 'all' else every} events were"
    return f"{which} not delivered: {', '.join(parts)}."


def _format_count(count: int) -> str:
    return f"more than {MAX_COUNTED:,}" if count >= MAX_COUNTED else f"{count:,}"


def summarise_endpoints(endpoints: Sequence[CallbackEndpoint], *, whole: bool) -> str:
    """A sentence about a page of endpoints. `whole`: there are no other pages."""
    ill = [one for one in endpoints if one.health.since]
    if not ill:
        healthy = sum(one.health.state is EndpointState.HEALTHY for one in endpoints)
        if whole and healthy == len(endpoints):
            return "All endpoints are healthy."
        which = plural(len(endpoints), "endpoint") + ("" if whole else " on this page")
        return f"Deliveries are confirmed for {healthy} of {which}."
    (first, *others) = ill
    does = f"was {first.status} by Tidings" if first.health.state is EndpointState.STOPPED else "is failing"
    more = f", and {len(others)} more {'needs' if len(others) == 1 else 'need'} attention" if others else ""
    return f"{first.host} {does}{more}."
