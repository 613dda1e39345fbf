"""Publishes providers' reports to the queue."""

from collections.abc import Awaitable, Callable, Sequence
from itertools import zip_longest

from tidings.contracts.codes import Channel
from tidings.contracts.messages import (
    AddressOptOut,
    AddressReceipt,
    Receipt,
    ReceiptReport,
    SubscriptionChange,
)
from tidings.contracts.queues import RECEIPTS_QUEUES
from tidings.contracts.replies import NewReply
from tidings.delivery.receipts.webhook import WebhookEvent
from tidings.delivery.reporting.messages import new_message
from tidings.kit.broker.port import Broker
from tidings.kit.formats.chunks import in_chunks

EVENTS_PER_REPORT = 200

PublishReceipts = Callable[[Sequence[Receipt]], Awaitable[None]]
PublishEvents = Callable[[Sequence[WebhookEvent]], Awaitable[None]]


def receipts_publisher(broker: Broker, channel: Channel) -> PublishEvents:
    """A function that publishes events of a channel together, and returns when they are durable.

    If they are not, it raises `BrokerUnavailable`, and the sender must send them again.
    """

    async def publish(events: Sequence[WebhookEvent]) -> None:
        receipts = [event for event in events if isinstance(event, Receipt)]
        by_address = [event for event in events if isinstance(event, AddressReceipt)]
        changes = [event for event in events if isinstance(event, SubscriptionChange)]
        replies = [event for event in events if isinstance(event, NewReply)]
        reports = [ReceiptReport(receipts=chunk) for chunk in in_chunks(receipts, EVENTS_PER_REPORT)]
        reports += [
            ReceiptReport(receipts=[], by_address=chunk) for chunk in in_chunks(by_address, EVENTS_PER_REPORT)
        ]
        # In one report, a reply's keyword is applied before the reply becomes visible.
        pairs = zip_longest(in_chunks(changes, EVENTS_PER_REPORT), in_chunks(replies, EVENTS_PER_REPORT))
        reports += [_build_subscription_report(changed or [], kept or []) for changed, kept in pairs]
        if reports:
            await broker.publish(RECEIPTS_QUEUES[channel], [new_message(one) for one in reports])

    return publish


def _build_subscription_report(
    changes: Sequence[SubscriptionChange], replies: list[NewReply]
) -> ReceiptReport:
    return ReceiptReport(
        receipts=[],
        replies=replies,
        subscriptions=[one for one in changes if not isinstance(one, AddressOptOut)],
        opt_outs=[one for one in changes if isinstance(one, AddressOptOut)],
    )
