"""Puts the broker on RabbitMQ together."""

from collections import defaultdict
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace

from tidings.kit.broker.message_spans import with_tracing
from tidings.kit.broker.port import (
    MAX_LIST_SIZE,
    Broker,
    BrokerTopology,
    Consumer,
    ListHandler,
    Message,
    QueueCounts,
)
from tidings.kit.broker.rabbitmq.bundles import BundleSizes, pack_bundles
from tidings.kit.broker.rabbitmq.consumer import RabbitConsumer
from tidings.kit.broker.rabbitmq.publisher import Publisher
from tidings.kit.broker.rabbitmq.topology import Layout, waiting_queue
from tidings.kit.broker.rabbitmq.wire import to_wire_message


class RabbitBroker(Broker):
    """Publishes through one connection. Each consumer has its own."""

    def __init__(self, url: str, layout: Layout, publisher: Publisher) -> None:
        self._url = url
        self._layout = layout
        self._publisher = publisher
        self._consumers: list[RabbitConsumer] = []
        self._sizes: defaultdict[str, BundleSizes] = defaultdict(BundleSizes)

    async def publish(self, queue: str, messages: Sequence[Message], *, bundled: bool = False) -> None:
        """Publish messages, and return when they are on the disks of a majority of the queue's nodes."""
        route = self._layout.route(queue)
        published = [
            to_wire_message(message) for message in (pack_bundles(messages) if bundled else messages)
        ]
        await self._publisher.send(route, published)
        self._sizes[queue].add(len(published), len(messages))

    async def consume_lists(
        self, queue: str, handler: ListHandler, *, concurrency: int, longest: int = MAX_LIST_SIZE
    ) -> Consumer:
        self._layout.route(queue)
        consumer = RabbitConsumer(
            self._url,
            self._layout,
            self._publisher,
            queue=queue,
            handler=handler,
            concurrency=concurrency,
            longest=min(longest, concurrency),
        )
        self._consumers.append(consumer)
        return consumer

    async def delayed(self, queue: str) -> int:
        """Count the messages that wait in delay queues before they return to `queue`."""
        self._layout.route(queue)
        tiers = [
            await self._publisher.inspect(waiting_queue(queue, one)) for one in self._layout.tiers[queue]
        ]
        return sum(one.waiting for one in tiers)

    async def counts(self, queue: str) -> QueueCounts:
        """The depth, the consumers and the limit of a queue."""
        self._layout.route(queue)
        counts = replace(await self._publisher.inspect(queue), most=self._layout.max_length(queue))
        return self._sizes[queue].estimate_counts(counts)

    async def ping(self) -> None:
        """Raise unless the broker responds on the publishing connection."""
        await self._publisher.inspect(self._layout.failed_queue)

    async def close(self) -> None:
        """Stop the remaining consumers, and disconnect."""
        for consumer in self._consumers:
            await consumer.stop(timeout=0)
        await self._publisher.close()


@asynccontextmanager
async def open_rabbitmq(url: str, topology: BrokerTopology, publish_timeout: float) -> AsyncIterator[Broker]:
    """A broker at an `amqp://` URL. The first use connects."""
    layout = Layout(topology)
    broker = RabbitBroker(url, layout, Publisher(url, layout, publish_timeout))
    routes = {queue: f"{route.exchange}:{route.routing_key}" for queue, route in layout.routes.items()}
    try:
        yield with_tracing(broker, "rabbitmq", routes)
    finally:
        await broker.close()
