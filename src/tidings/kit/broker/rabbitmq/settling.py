"""Settles messages. If a copy goes to another queue, it is confirmed before the original is acknowledged."""

import asyncio
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

import structlog
from aiormq.abc import DeliveredMessage
from pamqp.commands import Basic

from tidings.kit.broker.deadletters import dead_letter_headers
from tidings.kit.broker.port import (
    UNTOUCHED,
    Acknowledge,
    BrokerUnavailable,
    Delay,
    Delivery,
    Message,
    Reject,
    Requeue,
    Settlement,
)
from tidings.kit.broker.rabbitmq.link import Link
from tidings.kit.broker.rabbitmq.publisher import Publisher
from tidings.kit.broker.rabbitmq.topology import Destination, Layout
from tidings.kit.broker.rabbitmq.wire import WireMessage, mark_redelivered, to_wire_message
from tidings.kit.concurrency.timeouts import is_set_within

_PAUSE = 1.0

_log = structlog.get_logger(__name__)

_Copy = tuple[Destination, WireMessage]


@dataclass(slots=True)
class ReceivedMessage:
    """A raw RabbitMQ message, with the connection on which it has to be acknowledged."""

    link: Link
    incoming: DeliveredMessage


@dataclass(frozen=True, slots=True)
class SettledDelivery:
    """A message and the decision to acknowledge, retry or reject it, made `at` a Unix time."""

    delivery: Delivery
    settlement: Settlement
    at: float = field(default_factory=time.time)


class MessageSettler:
    """Carries out settlements on the broker. Each call returns False if the link is lost.

    The message was not settled then, and the broker delivers it again automatically.
    """

    def __init__(self, layout: Layout, publisher: Publisher) -> None:
        self._layout = layout
        self._publisher = publisher

    async def settle(self, original: ReceivedMessage, settled: Sequence[SettledDelivery]) -> bool:
        """Acknowledge, delay, requeue or dead-letter a RabbitMQ message. False if the connection is lost.

        It may bundle several of our messages; `settled` has the decision for each. Requeuing one requeues the
        whole bundle, unless another must return without counting as redelivered. Then the unfinished ones are
        published again separately.
        """
        try:
            settlements = [one.settlement for one in settled]
            if any(isinstance(one, Requeue) for one in settlements) and UNTOUCHED not in settlements:
                return await _acknowledge_or_requeue(original, requeue=True)
            return await self._publish_copies_and_acknowledge(
                original, filter(None, map(self._replacement_for, settled))
            )
        except Exception:  # noqa: BLE001 - whatever it is, the message has to be settled
            # On an open link, the broker would reserve the message for us until this process restarts.
            _log.exception("settlement_failed", message_id=original.incoming.header.properties.message_id)
            original.link.mark_lost()
            return False

    async def continue_delay(self, original: ReceivedMessage, delivery: Delivery, not_before: float) -> bool:
        """Move a message that has left a delay queue, but is not due yet, to the next delay queue."""
        return await self._publish_copies_and_acknowledge(
            original, [self._delayed_copy(delivery, not_before)]
        )

    async def split_bundle(self, original: ReceivedMessage, members: Sequence[Delivery]) -> bool:
        """Publish the messages of a bundle one by one.

        If one of them crashes its consumers, the broker then dead-letters only that message.
        """
        route = self._layout.route(members[0].queue)
        copies = [to_wire_message(one.message, attempt=one.attempt, returns=1) for one in members]
        return await self._publish_copies_and_acknowledge(original, [(route, copy) for copy in copies])

    def _replacement_for(self, settled: SettledDelivery) -> _Copy | None:
        """The copy to publish for a delay, a requeue or a dead letter; None if the message is finished."""
        delivery = settled.delivery
        match settled.settlement:
            case Delay(seconds, counted) as delay:
                following = replace(delivery, attempt=delivery.attempt + counted, returns=delay.next_returns)
                return self._delayed_copy(following, settled.at + seconds)
            case Reject() as rejected:
                headers = dead_letter_headers(delivery, rejected)
                letter = Message(delivery.message.id, delivery.message.body, headers)
                return self._layout.route(self._layout.failed_queue), to_wire_message(letter)
            case Requeue():
                return self._delayed_copy(replace(delivery, returns=delivery.returns + 1), settled.at)
            case Acknowledge():
                return None

    def _delayed_copy(self, following: Delivery, not_before: float) -> _Copy:
        """Build the route and a copy of the message `following`, to arrive at the Unix time `not_before`."""
        seconds = not_before - time.time()
        if seconds > 0:
            route = self._layout.waiting_route(following.queue, seconds)
        else:
            route = self._layout.route(following.queue)
        return route, to_wire_message(
            following.message, attempt=following.attempt, not_before=not_before, returns=following.returns
        )

    async def _publish_copies_and_acknowledge(
        self, original: ReceivedMessage, copies: Iterable[_Copy]
    ) -> bool:
        publishing = [self._publish_until_confirmed(original, *copy) for copy in copies]
        if len(publishing) > 1:
            published = await asyncio.gather(*publishing)
        else:  # this needs no task
            published = [await one for one in publishing]
        return all(published) and await _acknowledge_or_requeue(original)

    async def _publish_until_confirmed(
        self, original: ReceivedMessage, route: Destination, copy: WireMessage
    ) -> bool:
        # As long as the original is ours, no other consumer can do this. When the link is lost, it is no
        # longer ours.
        lost = original.link.lost
        while not lost.is_set():
            try:
                await self._publisher.send(route, [copy])
            except BrokerUnavailable as error:
                _log.warning("settlement_waits_for_broker", to=route.routing_key, error=str(error))
                mark_redelivered(copy)
                await is_set_within(lost, _PAUSE)
            else:
                return True
        return False


async def _acknowledge_or_requeue(original: ReceivedMessage, *, requeue: bool = False) -> bool:
    """Acknowledge a received RabbitMQ message, or return it to its queue."""
    link = original.link
    incoming = original.incoming
    if link.lost.is_set():
        return False
    tag = incoming.delivery_tag or 0
    try:
        # From RabbitMQ 4.3 on, a nack does not count towards the delivery limit. That limit has to stop
        # messages that no consumer can finish (https://www.rabbitmq.com/docs/4.3/nack).
        await link.acknowledgements.send(Basic.Reject(tag, requeue=True) if requeue else Basic.Ack(tag))
    except BrokerUnavailable as error:
        _log.info("settlement_dropped", message_id=incoming.header.properties.message_id, error=str(error))
        return False
    return True
