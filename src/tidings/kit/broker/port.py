"""The broker interface, with the promises of every adapter. Tests in tests/broker check each adapter.

`publish` returns when the messages are durable. A message is delivered to one consumer at a time, and its
handler decides what happens next. If a consumer dies, its message is delivered again with
`redelivered` set. Delivery is at least once.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Protocol

import msgspec

MAX_LIST_SIZE = 100


class BrokerUnavailable(ConnectionError):
    """The broker did not confirm in time. The messages may or may not be stored: publish them again."""


@dataclass(frozen=True, slots=True)
class Message:
    """A body with an id. Its `headers` stay with the message through every retry."""

    id: str
    body: bytes
    headers: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Delivery:
    """A message as the broker hands it to a handler, with its retry state.

    `attempt` starts at 1 and grows with each retry, unless the handler asked for `Delay(counted=False)`.
    `redelivered` means that an earlier delivery may have had effects: it was never acknowledged, or its
    handler set this flag in a `Delay`. `returns` counts such deliveries. `span` identifies the tracing span
    for work on this message, if tracing is on.
    """

    queue: str
    message: Message
    attempt: int
    redelivered: bool
    span: str | None = field(default=None, compare=False)
    returns: int = field(default=0, compare=False)


@dataclass(frozen=True, slots=True)
class Acknowledge:
    """The message is finished."""


@dataclass(frozen=True, slots=True)
class Delay:
    """A handler's decision to have the message delivered again, at least `seconds` from now.

    With `counted=False`, the attempt number does not grow. `redelivered=True` flags the next delivery as a
    redelivery, because this one may have had effects. `returns` carries over how often the message was
    delivered without being acknowledged, so that a message that keeps crashing consumers is still
    dead-lettered. A value above 0 also sets the flag.
    """

    seconds: float
    counted: bool = True
    redelivered: bool = False
    returns: int = 0

    @property
    def next_returns(self) -> int:
        """The redelivery count that the message has after the delay. It counts towards the delivery limit."""
        return max(self.returns, int(self.redelivered))


@dataclass(frozen=True, slots=True)
class Reject:
    """Move the whole message to the failed queue. `reason` is a stable code, and `detail` is for people.

    The message gets the headers `x-reason`, `x-detail` (at most 2,000 characters) and `x-queue`.
    """

    reason: str
    detail: str = ""


@dataclass(frozen=True, slots=True)
class Requeue:
    """Return the message immediately, for another consumer. It keeps its order, and is redelivered.

    This is for a consumer that stops. To wait, use `Delay(seconds, counted=False)`.
    """


UNTOUCHED = Delay(0, counted=False)
"""Like `Requeue`, but the message goes to the end of its queue, and does not count as redelivered."""

Settlement = Acknowledge | Delay | Reject | Requeue
Handler = Callable[[Delivery], Awaitable[Settlement]]
Settle = Callable[[Delivery, Settlement], None]
"""Settles a delivery of the handler's list: the same object, not a copy. Only the first call counts."""
ListHandler = Callable[[Sequence[Delivery], Settle], Awaitable[None]]
"""Settles each delivery before it returns, as early as it can, so that a slow message holds no other."""


@dataclass(frozen=True, slots=True)
class QueueCounts:
    """The number of ready messages and consumers of a queue, and its limit, if it has one."""

    waiting: int
    consumers: int
    most: int | None = None


class Consumer(Protocol):
    """A running consumer of one queue."""

    @property
    def in_flight(self) -> int:
        """How many messages handlers have got, and the broker has no settlement for."""

    @property
    def lowest_id(self) -> str | None:
        """The lowest id of the messages that the consumer has received and not settled."""

    async def stop(self, *, timeout: float) -> None:
        """Accept no more messages, let handlers finish for `timeout` seconds, and requeue the rest."""


class QueueSpec(msgspec.Struct, frozen=True, kw_only=True):
    """A work queue, the routing key that leads to it, and the service that consumes it.

    `brief`: its retries are never delayed by more than a few seconds, so one delay queue is enough for it.

    `optional`: the queue was added after the first release, so an older installation's broker account may
    have no permission for it. The other queues then still work.
    """

    name: str
    routing_key: str
    service: str
    brief: bool = False
    optional: bool = False


class BrokerTopology(msgspec.Struct, frozen=True, kw_only=True):
    """The queues and exchanges to create on the broker. `namespace` is the prefix of the exchanges' names.

    `delays` lists, in ascending seconds, how long each delay queue holds messages before a retry.
    `failed_queue` receives dead letters. Those are only ever delayed briefly, so it has just one delay queue.
    """

    namespace: str
    queues: tuple[QueueSpec, ...]
    failed_queue: str
    delays: tuple[float, ...]


class Broker(Protocol):
    """A connection to a broker."""

    async def publish(self, queue: str, messages: Sequence[Message], *, bundled: bool = False) -> None:
        """Publish messages, and return when all are durable.

        With `bundled`, an adapter may store several as one. Consumers get them one by one anyway.

        Raises:
            BrokerUnavailable: not confirmed in time; some or all may be stored.
        """

    async def consume_lists(
        self, queue: str, handler: ListHandler, *, concurrency: int, longest: int = MAX_LIST_SIZE
    ) -> Consumer:
        """Run `handler` for lists of the queue's messages, until stopped.

        A list contains messages that arrived together, of any attempt: at most `concurrency`, and at most
        `longest`. On an idle consumer, a single message starts immediately.

        `concurrency` limits the unsettled messages that the consumer takes from the broker. PostgreSQL adds
        less than two lists to it, so that the next list is ready in time. RabbitMQ counts a bundle as one
        message. A handler that needs an exact limit on its work has to set its own.

        If the connection is lost, the consumer reconnects. A handler that raises, or returns without settling
        a message, has a bug: the error is logged, and each unsettled message is tried in a list of its own.
        If that fails too, it is retried later with a counted attempt, and finally dead-lettered as
        `handler_failed`. A message that was delivered some 20 times without being settled (consumers died or
        requeued it) is dead-lettered as `delivery_limit`. Before that, it is separated from other
        messages, so that they do not reach the limit with it (quarantine.py).
        """

    async def consume(self, queue: str, handler: Handler, *, concurrency: int) -> Consumer:
        """Start a consumer that runs `handler` for each message, up to `concurrency` at the same time.

        Messages that were packed into one RabbitMQ message count as one towards that limit.
        """

        async def handle(deliveries: Sequence[Delivery], settle: Settle) -> None:
            settle(deliveries[0], await handler(deliveries[0]))

        return await self.consume_lists(queue, handle, concurrency=concurrency, longest=1)

    async def depth(self, queue: str) -> int:
        """Messages that wait in the queue now, without delivered or delayed ones."""
        return (await self.counts(queue)).waiting

    async def delayed(self, queue: str) -> int:
        """Messages that return to the queue when their `Delay` is over."""

    async def counts(self, queue: str) -> QueueCounts:
        """The depth, the consumers in all processes, and the queue's limit."""

    async def ping(self) -> None:
        """Raise unless the broker responds."""


@asynccontextmanager
async def consuming(
    broker: Broker, queue: str, handler: Handler, *, concurrency: int, timeout: float
) -> AsyncIterator[None]:
    """Consume for as long as the block runs. At its end, handlers have `timeout` seconds to finish."""
    consumer = await broker.consume(queue, handler, concurrency=concurrency)
    try:
        yield
    finally:
        await consumer.stop(timeout=timeout)
