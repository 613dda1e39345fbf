"""Publishes due callbacks to the broker, as many as each endpoint may have at the same time."""

from datetime import timedelta
from typing import Final

import msgspec
import structlog

from tidings.contracts.messages import CallbackOrder
from tidings.contracts.queues import CALLBACKS_QUEUE
from tidings.gateway.notifications.callbacks.delivery_store import DeliveryStore, Order
from tidings.kit.broker.port import Broker, BrokerUnavailable, Message
from tidings.kit.jobs import Wakeup

BURST: Final = 500
TRY_AGAIN: Final = timedelta(seconds=2)

log = structlog.get_logger(__name__)


class CallbackDispatcher:
    """Publishes due events. Waiting events are rows in PostgreSQL, so they survive a restart."""

    def __init__(self, store: DeliveryStore, broker: Broker) -> None:
        self._store = store
        self._broker = broker
        self.wakeup = Wakeup()

    def wake(self) -> None:
        """Look for due events immediately."""
        self.wakeup.wake()

    async def drop_old(self) -> bool:
        """Delete some deliveries that are older than they are kept; returns whether there may be more."""
        return await self._store.drop_old(limit=BURST) == BURST

    async def publish_due(self) -> bool:
        """Publish one burst; returns whether there may be more."""
        orders = await self._store.lease(limit=BURST)
        if not orders:
            return False
        try:
            await self._broker.publish(CALLBACKS_QUEUE, [_message(order) for order in orders])
        except BrokerUnavailable as error:
            log.warning("callbacks_not_dispatched", count=len(orders), error=str(error))
            await self._store.release(orders, after=TRY_AGAIN)
            return False
        return len(orders) == BURST


def _message(order: Order) -> Message:
    body = CallbackOrder(delivery_id=order.delivery_id, attempt=order.attempt)
    return Message(f"{order.delivery_id}:{order.attempt}", msgspec.json.encode(body))
