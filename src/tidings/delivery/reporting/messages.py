"""Reads messages from the broker, as the first step of every consumer of a channel, and writes reports."""

from enum import Enum, auto

import msgspec
import structlog

from tidings.contracts.codes import Reason
from tidings.contracts.decoding import decode
from tidings.contracts.messages import REPUBLISHED, REQUEUED
from tidings.kit.broker.port import Delivery, Message, Reject
from tidings.kit.ids import new_id
from tidings.kit.telemetry.logs import continue_trace, trace_headers

log = structlog.get_logger(__name__)


def read_message[T](delivery: Delivery, kind: type[T]) -> T | Reject:
    """The decoded body, or a dead letter if it cannot be read. Starts the message's log context and trace."""
    continue_trace(delivery.message.headers)
    try:
        return decode(delivery.message.body, kind)
    except msgspec.DecodeError as error:
        log.warning(
            "malformed_message", queue=delivery.queue, message_id=delivery.message.id, error=str(error)
        )
        return Reject(Reason.MALFORMED_MESSAGE, str(error))


def new_message(report: msgspec.Struct) -> Message:
    """Encode `report` as a broker message, with a new id and the current trace headers."""
    return Message(str(new_id()), msgspec.json.encode(report), trace_headers())


class DeliveryKind(Enum):
    """Classifies a broker delivery by what may have happened to its message before, such as a retry."""

    FIRST = auto()
    """Nothing. Each notification has at most one message of this kind."""
    REPUBLISHED = auto()
    """Nothing, but a gateway may have published the notification twice."""
    RETRY = auto()
    """An earlier attempt has ended, and was reported."""
    REDELIVERY = auto()
    """A worker has had it before, and may have stopped at any point.

    This also covers the retry of a notification that may have been published twice.
    """
    REPEAT = auto()
    """The notification was sent, but its provider has reported that one device did not get it."""

    @classmethod
    def of(cls, delivery: Delivery) -> DeliveryKind:
        """Classify a broker delivery by its redelivery flag, attempt number and headers."""
        republished = delivery.message.headers.get(REPUBLISHED)
        if delivery.redelivered or republished == REQUEUED:
            return cls.REDELIVERY
        if delivery.attempt > 1:
            return cls.REDELIVERY if republished else cls.RETRY  # another copy may have been sent
        return cls.REPUBLISHED if republished else cls.FIRST

    @property
    def is_first(self) -> bool:
        """Whether the broker delivers this message for the first time, not as a retry or redelivery.

        This does not rule out a duplicate: the gateway may have published the notification in two messages.
        """
        return self is DeliveryKind.FIRST or self is DeliveryKind.REPUBLISHED
