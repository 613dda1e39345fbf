"""A span for each message that is published or handled, by OpenTelemetry's conventions for messaging.

https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/

Even in a burst, each message is published and confirmed separately, so each has a span in its own trace.
"""

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace

from tidings.kit.broker.port import (
    Broker,
    BundleHandler,
    Consumer,
    Delivery,
    Handler,
    Message,
    QueueCounts,
    Reject,
    Settlement,
)
from tidings.kit.telemetry import span_under_way
from tidings.kit.tracing.spans import Attributes, SpanKind, remote_span, tracing


class RecordedBroker:
    """A broker whose messages are recorded as spans.

    `system` is its name in the conventions. `routes` contains the routes into its queues (`exchange:key`) if
    they differ from the queues' names.
    """

    def __init__(self, broker: Broker, system: str, routes: Mapping[str, str]) -> None:
        self._broker = broker
        self._system = system
        self._routes = routes

    async def publish(self, queue: str, messages: Sequence[Message], *, bundled: bool = False) -> None:
        """Publish the messages with the ids of the new spans instead of their previous ones."""
        with ExitStack() as spans:
            sent = [self._sent(queue, message, spans) for message in messages]
            await self._broker.publish(queue, sent, bundled=bundled)

    async def consume(
        self, queue: str, handler: Handler, *, concurrency: int, together: BundleHandler | None = None
    ) -> Consumer:
        """Consume messages one by one, because each belongs to its own trace.

        A repeated message is handled in the same trace, even hours later.
        """
        del together
        route = self._routes.get(queue, queue)
        source = route if route.endswith(queue) else f"{route}:{queue}"

        async def handle(delivery: Delivery) -> Settlement:
            known = self._attributes("process", source, delivery.message)
            with remote_span(
                f"process {source}",
                SpanKind.CONSUMER,
                {**known, "tidings.attempt": delivery.attempt},
                delivery.message.headers,
            ) as span:
                settlement = await handler(delivery)
                span.note({"tidings.settlement": type(settlement).__name__.lower()})
                if isinstance(settlement, Reject):
                    span.fail(settlement.reason)
                return settlement

        return await self._broker.consume(queue, handle, concurrency=concurrency)

    async def depth(self, queue: str) -> int:
        return await self._broker.depth(queue)

    async def delayed(self, queue: str) -> int:
        return await self._broker.delayed(queue)

    async def counts(self, queue: str) -> QueueCounts:
        return await self._broker.counts(queue)

    async def ping(self) -> None:
        await self._broker.ping()

    def _sent(self, queue: str, message: Message, spans: ExitStack) -> Message:
        target = self._routes.get(queue, queue)
        known = self._attributes("send", target, message)
        spans.enter_context(remote_span(f"send {target}", SpanKind.PRODUCER, known, message.headers))
        return replace(message, headers={**message.headers, "traceparent": span_under_way.get() or ""})

    def _attributes(self, operation: str, destination: str, message: Message) -> Attributes:
        return {
            "messaging.system": self._system,
            "messaging.operation.name": operation,
            "messaging.operation.type": operation,
            "messaging.destination.name": destination,
            "messaging.message.id": message.id,
        }


def recorded(broker: Broker, system: str, routes: Mapping[str, str]) -> Broker:
    """The broker. If tracing is on, its messages are recorded."""
    return broker if tracing.begin is None else RecordedBroker(broker, system, routes)
