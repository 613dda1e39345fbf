"""The headers of a dead letter."""

from tidings.kit.broker.port import Delivery, Reject

REASON = "x-reason"
DETAIL = "x-detail"
QUEUE = "x-queue"

DELIVERY_LIMIT = 20
"""After this many deliveries without a settlement (killed consumers), the message is considered the cause."""

_DETAIL_LENGTH = 2000  # all AMQP headers together must fit into one frame of 128 KiB


def dead_letter_headers(delivery: Delivery, why: Reject) -> dict[str, str]:
    """The message's own headers, with the reason, the detail and the queue where it failed."""
    # A detail often quotes another server. Invalid Unicode, or a null character, which PostgreSQL rejects,
    # must not keep the dead letter out of its queue.
    detail = why.detail[:_DETAIL_LENGTH].encode(errors="replace").decode().replace("\0", "?")
    return {**delivery.message.headers, REASON: why.reason, DETAIL: detail, QUEUE: delivery.queue}


def delivery_limit_rejection() -> Reject:
    """The settlement that dead-letters a message whose consumers die again and again."""
    return Reject("delivery_limit", f"handed out {DELIVERY_LIMIT} times without being settled")
