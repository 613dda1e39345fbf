"""A consumer that takes and remembers all messages in a queue."""

from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from support.servers import PATIENCE
from tidings.contracts.queues import topology
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Acknowledge, Delivery, Settlement


class Taken:
    """The messages that a consumer has taken."""

    def __init__(self) -> None:
        self.deliveries: list[Delivery] = []

    @property
    def ids(self) -> Counter[str]:
        """The number of deliveries of each message."""
        return Counter(delivery.message.id for delivery in self.deliveries)

    def of(self, message_id: str) -> list[Delivery]:
        """The deliveries of one message."""
        return [delivery for delivery in self.deliveries if delivery.message.id == message_id]

    async def __call__(self, delivery: Delivery) -> Settlement:
        self.deliveries.append(delivery)
        return Acknowledge()


@asynccontextmanager
async def taking(broker_url: str, queue: str) -> AsyncIterator[Taken]:
    """Consume everything from `queue` while the block runs."""
    taken = Taken()
    async with open_broker(broker_url, topology(), publish_timeout=PATIENCE) as broker:
        consumer = await broker.consume(queue, taken, concurrency=100)
        try:
            yield taken
        finally:
            await consumer.stop(timeout=5)
