"""Publishes persistent, mandatory messages, many at a time, and waits for confirms within a time limit."""

import asyncio
from collections.abc import Sequence

from aio_pika.exceptions import DeliveryError, PublishError
from aiormq.channel import Channel

from tidings.kit.broker.port import BrokerUnavailable, QueueCounts
from tidings.kit.broker.rabbitmq.errors import errors_as_unavailable
from tidings.kit.broker.rabbitmq.link import Link, open_link
from tidings.kit.broker.rabbitmq.topology import Destination, Layout
from tidings.kit.broker.rabbitmq.wire import WireMessage
from tidings.kit.concurrency.background import TaskSet
from tidings.kit.formats.chunks import in_chunks

_WINDOW = 1000  # messages that wait for their confirms at the same time


class Publisher:
    """A connection only for publishing, because RabbitMQ blocks those if memory or disk space is short."""

    def __init__(self, url: str, layout: Layout, timeout: float) -> None:
        self._url = url
        self._layout = layout
        self._timeout = timeout
        self._link: Link | None = None
        self._opening: asyncio.Task[Link] | None = None
        self._closing = TaskSet()

    async def send(self, route: Destination, messages: Sequence[WireMessage]) -> None:
        """Publish messages, and return when the broker has all on disk.

        The time limit is per thousand messages.

        Raises:
            BrokerUnavailable: not confirmed in time, or rejected because the queue is full.
        """
        for chunk in in_chunks(messages, _WINDOW):
            await self._publish_and_confirm(route, chunk)

    async def inspect(self, queue: str) -> QueueCounts:
        """The broker's counts for a queue, within the time limit."""
        operation = f"asking for {queue}"
        link = await self._get_or_open_link(operation)
        async with errors_as_unavailable(operation, self._timeout):
            return await link.inspect(queue)

    async def close(self) -> None:
        if self._opening is not None:
            self._opening.cancel()
            await asyncio.gather(self._opening, return_exceptions=True)
        if self._link is not None:
            self._discard_link(self._link)
        await asyncio.gather(*self._closing)

    async def _publish_and_confirm(self, route: Destination, messages: Sequence[WireMessage]) -> None:
        operation = f"publishing to {route.routing_key}"
        link = await self._get_or_open_link(operation)
        try:
            async with errors_as_unavailable(operation, self._timeout):
                channel = await link.underlay()
                confirms = [_publish_message(channel, route, message) for message in messages]
                outcomes = await asyncio.gather(*confirms, return_exceptions=True)
        except BrokerUnavailable:
            self._discard_link(link)
            raise
        failures = [outcome for outcome in outcomes if isinstance(outcome, BaseException)]
        if not failures:
            return
        if not all(map(_is_queue_full, failures)):
            self._discard_link(link)
        raise BrokerUnavailable(
            f"{route.routing_key}: {len(failures)} of {len(messages)} messages not confirmed: {failures[0]!r}"
        )

    async def _get_or_open_link(self, operation: str) -> Link:
        """Return the open connection to RabbitMQ, or connect within the publisher's time limit.

        After a timeout, connecting continues in the background for the next call.
        """
        if self._link is not None and not self._link.lost.is_set():
            return self._link
        if self._opening is None:
            self._opening = asyncio.create_task(self._replace_link())
            self._opening.add_done_callback(self._on_connect_done)
        async with errors_as_unavailable(operation, self._timeout):
            return await asyncio.shield(self._opening)

    async def _replace_link(self) -> Link:
        if self._link is not None:
            self._discard_link(self._link)
        self._link = await open_link(self._url, self._layout, purpose="publish")
        return self._link

    def _on_connect_done(self, opening: asyncio.Task[Link]) -> None:
        self._opening = None
        if not opening.cancelled():
            opening.exception()  # mark as seen, even if no caller waits any more

    def _discard_link(self, link: Link) -> None:
        """Make the next call reconnect: a broker that does not respond may have disappeared silently."""
        if link is not self._link:
            return
        self._link = None
        self._closing.keep_until_done(asyncio.create_task(link.close()))


async def _publish_message(channel: Channel, route: Destination, message: WireMessage) -> None:
    """Publish one message, and wait for the broker's confirmation.

    It does not wait separately for the write to the socket, because the confirmation implies that write.
    """
    await channel.basic_publish(
        message.body,
        exchange=route.exchange,
        routing_key=route.routing_key,
        properties=message.properties,
        mandatory=True,
        wait=False,
    )


def _is_queue_full(failure: BaseException) -> bool:
    """Whether publishing failed because the queue is full, so that the connection can stay in use.

    A missing queue does not count: it needs a new connection, which declares the queue again.
    """
    return isinstance(failure, DeliveryError) and not isinstance(failure, PublishError)
