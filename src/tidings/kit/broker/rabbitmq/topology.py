"""The exchanges and queues on RabbitMQ, and the routes of messages between them.

Each delay has its own waiting queue, because messages expire only at the head of a queue. RabbitMQ 3.10 to
4.x accept all the arguments; they cannot change once a queue exists.

Other delays are combined from these: a message goes to the longest wait that fits its `x-not-before`, and
on to the next if it comes out early.
"""

from bisect import bisect_right
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from aiormq.channel import Channel
from pamqp.common import FieldValue

from tidings.kit.broker.deadletters import DELIVERY_LIMIT
from tidings.kit.broker.port import BrokerTopology

_FAILED_KEY = "failed"
_WORK_LENGTH = 200_000
_FAILED_LENGTH = 1_000_000

# Without this limit, RabbitMQ 4 drops a message that was delivered 20 times and has no dead-letter exchange.
# -1 means no limit there, but zero on 3.10.
_NO_DELIVERY_LIMIT = 1_000_000


@dataclass(frozen=True, slots=True)
class Destination:
    """The exchange and the routing key that lead into a queue."""

    exchange: str
    routing_key: str


class Layout:
    """The names of the exchanges, queues and routing keys that a topology has on RabbitMQ."""

    def __init__(self, topology: BrokerTopology) -> None:
        self.direct = f"{topology.namespace}.direct"
        self.retry = f"{topology.namespace}.retry"
        self.dead = f"{topology.namespace}.dead"
        self.failed_queue = topology.failed_queue
        self.routes = {spec.name: Destination(self.direct, spec.routing_key) for spec in topology.queues}
        self.routes[topology.failed_queue] = Destination(self.dead, _FAILED_KEY)
        self.optional = {spec.name: spec.service for spec in topology.queues if spec.optional}
        lasting = {spec.name for spec in topology.queues if not spec.brief}
        self.tiers: Mapping[str, Sequence[float]] = {
            queue: topology.delays if queue in lasting else topology.delays[:1] for queue in self.routes
        }

    def route(self, queue: str) -> Destination:
        """The route into `queue`.

        Raises:
            ValueError: the topology has no such queue.
        """
        try:
            return self.routes[queue]
        except KeyError:
            raise ValueError(f"no queue {queue!r} in the topology, only {', '.join(self.routes)}") from None

    @property
    def names(self) -> frozenset[str]:
        """The names of all queues, including waiting queues."""
        waiting = (waiting_queue(queue, tier) for queue, tiers in self.tiers.items() for tier in tiers)
        return frozenset({*self.routes, *waiting})

    def max_length(self, queue: str) -> int:
        """How many messages `queue` accepts before it rejects more."""
        return _FAILED_LENGTH if queue == self.failed_queue else _WORK_LENGTH

    def waiting_route(self, queue: str, seconds: float) -> Destination:
        """The route into the delay queue with the longest delay that does not exceed `seconds`.

        If the wait is shorter than every delay, this is the shortest one.
        """
        tiers = self.tiers[queue]
        tier = tiers[max(bisect_right(tiers, seconds) - 1, 0)]
        return Destination(self.retry, waiting_queue(queue, tier))


def waiting_queue(queue: str, tier: float) -> str:
    """The name of the queue in which messages of `queue` wait for `tier` seconds: `email.retry.10s`."""
    milliseconds = round(tier * 1000)
    label = f"{milliseconds}ms" if milliseconds % 1000 else f"{milliseconds // 1000}s"
    return f"{queue.removesuffix('.queue')}.retry.{label}"


async def declare(channel: Channel, layout: Layout, queues: Collection[str]) -> None:
    """Create the missing ones of these queues, with all exchanges, in one round trip.

    The broker handles a channel's commands in order, and only the last one waits for a response. If a queue
    exists with other arguments, the channel is closed (406).
    """
    for exchange in (layout.direct, layout.retry, layout.dead):
        await channel.exchange_declare(exchange, durable=True, nowait=True)
    for queue in queues:
        route = layout.routes[queue]
        await _declare_queue(channel, queue, route, _work_queue_arguments(queue, layout))
        for tier in layout.tiers[queue]:
            waiting = waiting_queue(queue, tier)
            await _declare_queue(
                channel, waiting, Destination(layout.retry, waiting), _delay_queue_arguments(route, tier)
            )
    await channel.exchange_declare(layout.direct, passive=True)


async def _declare_queue(
    channel: Channel, name: str, route: Destination, arguments: dict[str, str | int]
) -> None:
    every: dict[str, FieldValue] = {"x-queue-type": "quorum", "x-overflow": "reject-publish"}
    await channel.queue_declare(name, durable=True, nowait=True, arguments={**every, **arguments})
    await channel.queue_bind(name, route.exchange, route.routing_key, nowait=True)


def _work_queue_arguments(queue: str, layout: Layout) -> dict[str, str | int]:
    if queue == layout.failed_queue:
        return {"x-max-length": _FAILED_LENGTH, "x-delivery-limit": _NO_DELIVERY_LIMIT}
    dead = Destination(layout.dead, _FAILED_KEY)
    return {"x-max-length": _WORK_LENGTH, "x-delivery-limit": DELIVERY_LIMIT, **_dead_letter_arguments(dead)}


def _delay_queue_arguments(back: Destination, tier: float) -> dict[str, str | int]:
    return {"x-max-length": _WORK_LENGTH, "x-message-ttl": round(tier * 1000), **_dead_letter_arguments(back)}


def _dead_letter_arguments(target: Destination) -> dict[str, str | int]:
    return {
        "x-dead-letter-exchange": target.exchange,
        "x-dead-letter-routing-key": target.routing_key,
        "x-dead-letter-strategy": "at-least-once",
    }
