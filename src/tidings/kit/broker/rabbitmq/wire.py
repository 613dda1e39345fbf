"""Converts messages for RabbitMQ: adds our headers, and removes those of the broker."""

import math
import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from uuid import uuid4

from aiormq.abc import DeliveredMessage
from pamqp.commands import Basic
from pamqp.common import FieldValue

from tidings.kit.broker.deadletters import dead_letter_headers, delivery_limit_rejection
from tidings.kit.broker.port import Delivery, Message

_PERSISTENT = 2
_ATTEMPT = "x-attempt"
_NOT_BEFORE = "x-not-before"
_REDELIVERED = "x-redelivered"
_RETURNS = "x-returns"
"""The returns before a redelivered copy was published, if there were several."""
_DEATHS = "x-death"

# Headers that the broker adds. RabbitMQ 3.10 continues to count in an `x-death` that it receives, so it must
# be removed.
_BROKERS_OWN = ("x-death", "x-first-death-", "x-last-death-", "x-delivery-count", "x-acquired-count")
_HIDDEN = (*_BROKERS_OWN, _ATTEMPT, _NOT_BEFORE, _REDELIVERED, _RETURNS)


@dataclass(frozen=True, slots=True)
class WireMessage:
    """A message in the form in which it is published."""

    body: bytes
    properties: Basic.Properties


def to_wire_message(
    message: Message, *, attempt: int = 1, not_before: float | None = None, returns: int = 0
) -> WireMessage:
    """The persistent message with our headers. `not_before` is in seconds since the epoch."""
    headers: dict[str, FieldValue] = {**message.headers, _ATTEMPT: attempt}
    if not_before is not None:
        headers[_NOT_BEFORE] = math.ceil(not_before * 1000)
    if returns:
        headers[_REDELIVERED] = True
    if returns > 1:
        headers[_RETURNS] = returns
    properties = Basic.Properties(headers=headers, delivery_mode=_PERSISTENT, message_id=message.id)
    return WireMessage(message.body, properties)


def mark_redelivered(copy: WireMessage) -> None:
    """Mark a copy that is published again, because the broker may already have one."""
    copy.properties.headers = {**(copy.properties.headers or {}), _REDELIVERED: True}


def seconds_until_due(incoming: DeliveredMessage) -> float:
    """Seconds until the message may be handled; zero or less if it may be handled now."""
    not_before = _read_headers(incoming).get(_NOT_BEFORE)
    return not_before / 1000 - time.time() if isinstance(not_before, int) else 0.0


def returns_of(incoming: DeliveredMessage) -> int:
    """How often the message has returned to its queue without being settled."""
    headers = _read_headers(incoming)
    count = headers.get("x-delivery-count")
    earlier = headers.get(_RETURNS, 1) if _REDELIVERED in headers else 0
    own = count if isinstance(count, int) else 0
    return max(own, bool(incoming.redelivered)) + (earlier if isinstance(earlier, int) else 0)


def delivery_of(incoming: DeliveredMessage, queue: str) -> Delivery:
    """The message for a handler. If another program published it without an id, it gets a random one."""
    headers = _read_headers(incoming)
    attempt = headers.get(_ATTEMPT)
    message_id = incoming.header.properties.message_id or uuid4().hex
    delivery = Delivery(
        queue=queue,
        message=Message(message_id, incoming.body, _application_headers(headers)),
        attempt=attempt if isinstance(attempt, int) else 1,
        redelivered=bool(incoming.redelivered or _REDELIVERED in headers),
        returns=returns_of(incoming),
    )
    origin = _dead_letter_origin(headers)
    if not origin:
        return delivery
    # It gets the headers of our own dead letters.
    dead = dead_letter_headers(replace(delivery, queue=origin), delivery_limit_rejection())
    return replace(delivery, message=replace(delivery.message, headers=dead), attempt=1, returns=0)


def _read_headers(incoming: DeliveredMessage) -> Mapping[str, object]:
    return incoming.header.properties.headers or {}


def _application_headers(headers: Mapping[str, object]) -> dict[str, str]:
    return {name: _header_as_text(value) for name, value in headers.items() if not name.startswith(_HIDDEN)}


def _header_as_text(value: object) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def _dead_letter_origin(headers: Mapping[str, object]) -> str | None:
    """The queue in which the broker itself dead-lettered the message, because of its delivery limit."""
    deaths = headers.get(_DEATHS)
    for death in deaths if isinstance(deaths, list) else ():
        if isinstance(death, dict) and death.get("reason") == "delivery_limit":
            return str(death.get("queue"))
    return None
