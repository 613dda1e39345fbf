"""Publishes due callbacks to the broker, as many as each endpoint may have at the same time."""

from datetime import timedelta
from typing import Final

import msgspec
import structlog

from tidings.contracts.queues import CALLBACKS_QUEUE
from tidings.gateway.notifications.callbacks.delivery_store import DeliveryStore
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

    async def publish_due(self) -> bool:
        """Publish one burst; returns whether there may be more."""
        orders = await self._store.lease(limit=BURST)
        if not orders:
            return False
        messages = [Message(f"{one.delivery_id}:{one.attempt}", msgspec.json.encode(one)) for one in orders]
        try:
            await self._broker.publish(CALLBACKS_QUEUE, messages)
        except BrokerUnavailable as error:
            log.warning("callbacks_not_dispatched", count=len(orders), error=str(error))
            await self._store.release(orders, after=TRY_AGAIN)
            return False
        return len(orders) == BURST
