"""Bundles: several messages that a broker may store as one. Each test runs on every broker."""

import asyncio
from collections import Counter

from broker.conftest import Engine, OpenAnother
from broker.scripted import Gate, Script, messages
from support.polling import eventually
from tidings.kit.broker.port import (
    UNTOUCHED,
    Acknowledge,
    Broker,
    BrokerTopology,
    Delay,
    Delivery,
    Message,
    Reject,
    Requeue,
    Settlement,
)


class Choosing:
    """A handler that returns the settlements of each message in turn, and then acknowledges it."""

    def __init__(self, **steps: list[Settlement]) -> None:
        self._steps = steps
        self.deliveries: list[Delivery] = []

    async def __call__(self, delivery: Delivery) -> Settlement:
        self.deliveries.append(delivery)
        steps = self._steps.get(delivery.message.id)
        return steps.pop(0) if steps else Acknowledge()

    def of(self, message_id: str) -> list[tuple[int, bool]]:
        """The attempts of a message, and whether each was redelivered."""
        found = [one for one in self.deliveries if one.message.id == message_id]
        return [(one.attempt, one.redelivered) for one in found]


async def test_bundled_messages_are_delivered_one_by_one(broker: Broker, queue: str) -> None:
    """Handlers get the same ids, bodies and headers as without bundles, whatever the sizes."""
    published = [
        Message(f"m{number}", b"\x00" * size, {"traceparent": f"00-{number}", "søk": "ja"})
        for number, size in enumerate([10] * 40 + [100_000] + [40_000] * 3 + [0])
    ]
    script = Script()
    await broker.publish(queue, published, bundled=True)
    assert await broker.depth(queue) == len(published)
    await broker.consume(queue, script, concurrency=100)
    await eventually(lambda: len(script.deliveries) == len(published))
    found = sorted(script.deliveries, key=lambda one: int(one.message.id[1:]))
    assert found == [Delivery(queue, one, attempt=1, redelivered=False) for one in published]
    await eventually(lambda: _is_empty(broker, queue))


async def test_messages_of_a_bundle_are_settled_separately(
    broker: Broker, queue: str, topology: BrokerTopology
) -> None:
    """One message is delayed and one rejected. The others are delivered only once."""
    work, failed = Choosing(m1=[Delay(0.2)], m2=[Reject("recipient", "no such user")]), Script()
    await broker.publish(queue, messages(6), bundled=True)
    await broker.consume(queue, work, concurrency=10)
    await broker.consume(topology.failed_queue, failed, concurrency=1)
    await eventually(lambda: len(work.deliveries) == 7 and len(failed.deliveries) == 1)
    assert work.of("m1") == [(1, False), (2, False)]
    assert all(work.of(name) == [(1, False)] for name in ("m0", "m2", "m3", "m4", "m5"))
    letter = failed.deliveries[0].message
    assert (letter.id, letter.headers["x-reason"], letter.headers["x-queue"]) == ("m2", "recipient", queue)
    await eventually(lambda: _is_empty(broker, queue))


async def test_returned_message_does_not_lose_its_place(broker: Broker, queue: str) -> None:
    """If a consumer returns a message, as it does when it stops, later messages do not overtake it."""
    gate, script = Gate(), Script()
    consumer = await broker.consume(queue, gate, concurrency=1)
    await broker.publish(queue, messages(4), bundled=True)
    await eventually(lambda: gate.waiting > 0)
    await broker.publish(queue, [Message("later", b"{}")])
    await consumer.stop(timeout=0)
    await broker.consume(queue, script, concurrency=1)
    await eventually(lambda: len(script.ids) == 5)
    assert script.deliveries[-1].message.id == "later"


async def test_untouched_message_is_not_redelivered(broker: Broker, queue: str) -> None:
    """This also holds if another message of its bundle was interrupted."""
    work = Choosing(m1=[Requeue()], m2=[UNTOUCHED])
    await broker.publish(queue, messages(3), bundled=True)
    await broker.consume(queue, work, concurrency=3)
    await eventually(lambda: len(work.deliveries) == 5)
    assert work.of("m1") == [(1, False), (1, True)]
    assert work.of("m2") == [(1, False), (1, False)]


async def test_only_the_cause_of_dying_consumers_is_dead_lettered(
    broker: Broker, queue: str, topology: BrokerTopology
) -> None:
    """If consumers never finish one message of a bundle, the others are handled, and it ends alone."""
    work, failed = Choosing(m1=[Requeue()] * 50), Script()
    await broker.publish(queue, messages(4), bundled=True)
    await broker.consume(queue, work, concurrency=4)
    await broker.consume(topology.failed_queue, failed, concurrency=1)
    await eventually(lambda: len(failed.deliveries) == 1)
    assert failed.deliveries[0].message.id == "m1"
    assert failed.deliveries[0].message.headers["x-reason"] == "delivery_limit"
    for name in ("m0", "m2", "m3"):
        assert 1 <= len(work.of(name)) <= 3
    await eventually(lambda: _is_empty(broker, queue))


async def test_unfinished_bundle_goes_to_another_consumer(
    broker: Broker, open_another: OpenAnother, queue: str
) -> None:
    """If a consumer stops in the middle of a bundle, another one gets the messages."""
    gate, script = Gate(), Script()
    async with open_another() as stopping:
        consumer = await stopping.consume(queue, gate, concurrency=2)
        await broker.publish(queue, messages(8), bundled=True)
        await eventually(lambda: gate.waiting >= 2)
        await consumer.stop(timeout=0)
    await broker.consume(queue, script, concurrency=8)
    await eventually(lambda: len(script.ids) == 8)
    assert all(one.redelivered for one in script.deliveries if one.message.id in {"m0", "m1"})
    await eventually(lambda: _is_empty(broker, queue))


async def test_bundle_survives_restart_of_broker(engine: Engine, broker: Broker, queue: str) -> None:
    """If the broker is killed while a bundle is in work, every message is handled only once."""
    gate, first = Gate(), Script()

    async def handle(delivery: Delivery) -> Settlement:
        return await (first if delivery.message.id == "m0" else gate)(delivery)

    await broker.publish(queue, messages(8), bundled=True)
    consumer = await broker.consume(queue, handle, concurrency=8)
    await eventually(lambda: gate.waiting == 7 and len(first.ids) == 1)
    engine.node.kill()
    await asyncio.to_thread(engine.node.start)
    await broker.publish(queue, [Message("later", b"{}")])
    await eventually(lambda: gate.waiting == 8)
    gate.open.set()
    await eventually(lambda: _is_empty(broker, queue))
    await consumer.stop(timeout=30)
    handled = Counter(one.message.id for one in (*first.deliveries, *gate.deliveries))
    assert handled == Counter(["later", *(one.id for one in messages(8))])


async def _is_empty(broker: Broker, queue: str) -> bool:
    return await broker.depth(queue) == 0
