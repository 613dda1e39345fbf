"""Handlers of lists. Each test runs on every broker."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from functools import partial

import pytest

from broker.scripted import Gate, Script, messages
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.kit.broker.port import Acknowledge, Broker, BrokerTopology, Delay, Delivery, Reject, Settle


class Holding:
    """A handler of lists whose messages the test settles."""

    def __init__(self) -> None:
        self.lists: list[Sequence[Delivery]] = []
        self.unsettled: list[tuple[Delivery, Settle]] = []

    async def __call__(self, deliveries: Sequence[Delivery], settle: Settle) -> None:
        self.lists.append(deliveries)
        self.unsettled.extend((one, settle) for one in deliveries)
        await asyncio.Event().wait()

    def has(self, least: int) -> bool:
        return len(self.unsettled) >= least

    def acknowledge_oldest(self) -> None:
        delivery, settle = self.unsettled.pop(0)
        settle(delivery, Acknowledge())


async def test_messages_that_arrive_together_are_one_list(
    broker: Broker, queue: str, topology: BrokerTopology
) -> None:
    """The handler of a list settles each message in its own way. A second settlement changes nothing."""
    lists, failed = list[list[tuple[str, int]]](), Script()

    async def handle(deliveries: Sequence[Delivery], settle: Settle) -> None:
        lists.append([(one.message.id, one.attempt) for one in deliveries])
        for one in deliveries:
            chosen = {("m1", 1): Reject("why"), ("m2", 1): Delay(0)}.get((one.message.id, one.attempt))
            settle(one, chosen if isinstance(chosen, Reject | Delay) else Acknowledge())
            settle(one, Reject("too_late"))

    await broker.publish(queue, messages(6), bundled=True)
    consumer = await broker.consume_lists(queue, handle, concurrency=10)
    await broker.consume(topology.failed_queue, failed, concurrency=1)
    await eventually(lambda: len(lists) == 2 and failed.ids == Counter(["m1"]))
    await consumer.stop(timeout=30)
    assert lists == [[(one.id, 1) for one in messages(6)], [("m2", 2)]]
    assert await broker.depth(queue) == 0


@pytest.mark.parametrize("raises", [True, False])
async def test_unsettled_messages_of_a_failed_list_are_tried_alone(
    broker: Broker, queue: str, *, raises: bool
) -> None:
    """If a handler raises or forgets messages, each of them gets its own list, marked as redelivered."""
    alone = Script()

    async def handle(deliveries: Sequence[Delivery], settle: Settle) -> None:
        settle(deliveries[0], await alone(deliveries[0]) if len(deliveries) == 1 else Acknowledge())
        if raises and len(deliveries) > 1:
            raise ValueError(len(deliveries))

    await broker.publish(queue, messages(6), bundled=True)
    consumer = await broker.consume_lists(queue, handle, concurrency=10)
    await eventually(lambda: alone.ids == Counter(one.id for one in messages(6)[1:]))
    await consumer.stop(timeout=30)
    assert all(one.redelivered and one.attempt == 1 for one in alone.deliveries)
    assert await broker.depth(queue) == 0


async def test_list_is_returned_if_its_consumer_stops(broker: Broker, queue: str) -> None:
    """If a list is not finished in time, another consumer gets its messages, again as a list."""
    first, second = Holding(), Holding()
    await broker.publish(queue, messages(4), bundled=True)
    consumer = await broker.consume_lists(queue, first, concurrency=4)
    # It stops at the earliest moment, when it may still wait for the broker to confirm the subscription.
    async with asyncio.timeout(TIMEOUT):
        while consumer.in_flight < 4:  # noqa: ASYNC110 - an event would wake the test too late
            await asyncio.sleep(0)
    await consumer.stop(timeout=0)
    await broker.consume_lists(queue, second, concurrency=4)
    await eventually(partial(second.has, 4))
    assert [(one.message, one.redelivered) for one in second.lists[0]] == [(one, True) for one in messages(4)]


async def test_slow_message_holds_no_neighbour(broker: Broker, queue: str) -> None:
    """A settlement reaches the broker while the handler still works on another message."""
    slow, script = Gate(), Script()

    async def handle(deliveries: Sequence[Delivery], settle: Settle) -> None:
        for one in sorted(deliveries, key=lambda one: one.message.id == "m1"):
            settle(one, await slow(one) if one.message.id == "m1" else Acknowledge())

    await broker.publish(queue, messages(4))
    consumer = await broker.consume_lists(queue, handle, concurrency=4)
    await eventually(lambda: consumer.in_flight == slow.waiting == 1)
    await consumer.stop(timeout=0)
    await broker.consume(queue, script, concurrency=4)
    await eventually(lambda: script.ids == Counter(["m1"]))
    assert await broker.depth(queue) == 0


async def test_lists_stay_long_if_slots_are_freed_singly(broker: Broker, queue: str) -> None:
    """The next list is there while one is in work, and a distant provider does not make lists short."""
    holding = Holding()
    await broker.publish(queue, messages(20), bundled=True)
    await broker.consume_lists(queue, holding, concurrency=4)
    for left in range(20, 0, -1):
        await eventually(partial(holding.has, min(left, 5)))
        holding.acknowledge_oldest()
        await broker.ping()  # gives the consumer time to claim
    assert [len(one) for one in holding.lists] == [4] * 5


async def test_consumer_leaves_messages_for_others(broker: Broker, queue: str) -> None:
    """A consumer takes less than two lists ahead of its work. Another consumer gets the rest."""
    holding, script = Holding(), Script()
    await broker.publish(queue, messages(20))
    await broker.consume_lists(queue, holding, concurrency=4)
    await eventually(partial(holding.has, 4))
    await broker.consume(queue, script, concurrency=4)
    await eventually(lambda: len(holding.unsettled) + len(script.deliveries) == 20)
    assert len(holding.unsettled) < 3 * 4
