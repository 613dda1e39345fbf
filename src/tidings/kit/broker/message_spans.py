"""A span for each message that is published or handled, by OpenTelemetry's conventions for messaging.

https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/

Each message has a span in its own trace, even if it is published or handled with others.
"""

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from contextvars import copy_context
from dataclasses import replace

from tidings.kit.broker.port import (
    MAX_LIST_SIZE,
    Broker,
    Consumer,
    Delivery,
    ListHandler,
    Message,
    QueueCounts,
    Reject,
    Settle,
    Settlement,
)
from tidings.kit.telemetry.logs import current_span
from tidings.kit.telemetry.tracing.spans import Attributes, SpanKind, TraceSpan, remote_span, tracing


class _ProcessingSpan:
    """The span of a message, until it is settled. It has its own context, because any task may end it."""

    def __init__(self, delivery: Delivery, span: TraceSpan) -> None:
        self._span = span
        self._context = copy_context()
        self._context.run(span.__enter__)
        self.original = delivery
        self.traced = replace(delivery, span=self._context.get(current_span))

    def end_with_settlement(self, settlement: Settlement) -> None:
        self._span.note({"tidings.settlement": type(settlement).__name__.lower()})
        if isinstance(settlement, Reject):
            self._span.fail(settlement.reason)
        self.end(None)

    def end(self, raised: type[BaseException] | None) -> None:
        self._context.run(self._span.__exit__, raised)


class TracedBroker(Broker):
    """Wraps a broker to record a tracing span for each message that is published or handled.

    `system` is the broker's name in OpenTelemetry, such as `rabbitmq`. `routes` maps a queue to the
    destination that spans show (`exchange:key`), if that differs from the queue's name.
    """

    def __init__(self, broker: Broker, system: str, routes: Mapping[str, str]) -> None:
        self._broker = broker
        self._system = system
        self._routes = routes

    async def publish(self, queue: str, messages: Sequence[Message], *, bundled: bool = False) -> None:
        """Publish the messages, each with a new tracing span whose id replaces that in its headers."""
        with ExitStack() as spans:
            sent = [self._start_send_span(queue, message, spans) for message in messages]
            await self._broker.publish(queue, sent, bundled=bundled)

    async def consume_lists(
        self, queue: str, handler: ListHandler, *, concurrency: int, longest: int = MAX_LIST_SIZE
    ) -> Consumer:
        """Consume a queue in batches, and record a span for each message in its publisher's trace.

        That also applies to a message that has waited for hours. The spans of a batch are all active in the
        handler, so that a call made for the whole batch is linked to each.
        """
        route = self._routes.get(queue, queue)
        source = route if route.endswith(queue) else f"{route}:{queue}"

        async def handle(deliveries: Sequence[Delivery], settle: Settle) -> None:
            unsettled = {
                id(one.traced): one
                for one in (self._start_processing_span(source, one) for one in deliveries)
            }
            traced = [one.traced for one in unsettled.values()]
            current_span.set(",".join(one.span for one in traced if one.span) or None)

            def settle_traced(delivery: Delivery, settlement: Settlement) -> None:
                if processing := unsettled.pop(id(delivery), None):
                    processing.end_with_settlement(settlement)
                    settle(processing.original, settlement)

            raised = None
            try:
                await handler(traced, settle_traced)
            except BaseException as error:
                raised = type(error)
                raise
            finally:
                while unsettled:
                    unsettled.popitem()[1].end(raised)

        return await self._broker.consume_lists(queue, handle, concurrency=concurrency, longest=longest)

    async def depth(self, queue: str) -> int:
        return await self._broker.depth(queue)

    async def delayed(self, queue: str) -> int:
        return await self._broker.delayed(queue)

    async def counts(self, queue: str) -> QueueCounts:
        return await self._broker.counts(queue)

    async def ping(self) -> None:
        await self._broker.ping()

    def _start_processing_span(self, source: str, delivery: Delivery) -> _ProcessingSpan:
        known = {
            **self._span_attributes("process", source, delivery.message),
            "tidings.attempt": delivery.attempt,
        }
        headers = delivery.message.headers
        return _ProcessingSpan(delivery, remote_span(f"process {source}", SpanKind.CONSUMER, known, headers))

    def _start_send_span(self, queue: str, message: Message, spans: ExitStack) -> Message:
        target = self._routes.get(queue, queue)
        known = self._span_attributes("send", target, message)
        spans.enter_context(remote_span(f"send {target}", SpanKind.PRODUCER, known, message.headers))
        return replace(message, headers={**message.headers, "traceparent": current_span.get() or ""})

    def _span_attributes(self, operation: str, destination: str, message: Message) -> Attributes:
        return {
            "messaging.system": self._system,
            "messaging.operation.name": operation,
            "messaging.operation.type": operation,
            "messaging.destination.name": destination,
            "messaging.message.id": message.id,
        }


def with_tracing(broker: Broker, system: str, routes: Mapping[str, str]) -> Broker:
    """The broker. If tracing is on, its messages are recorded."""
    return broker if tracing.begin is None else TracedBroker(broker, system, routes)
