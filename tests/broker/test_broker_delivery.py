"""Delivery of messages to handlers. Each test runs on every broker."""

import asyncio
from collections import Counter
from functools import partial

import pytest

from broker.conftest import OpenAnother
from broker.scripted import Gate, Script, messages
from support.polling import eventually
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import (
    Acknowledge,
    Broker,
    BrokerTopology,
    Delivery,
    Message,
    Requeue,
    Settlement,
)


async def test_handler_gets_whole_message(broker: Broker, queue: str) -> None:
    """A handler gets the published id, body and headers, as a first attempt."""
    script = Script()
    message = Message("m1", b'{"schema": 1}', {"traceparent": "00-ab-cd-01", "correlation_id": "søk"})
    await broker.publish(queue, [message])
    await broker.consume(queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 1)
    assert script.deliveries == [Delivery(queue, message, attempt=1, redelivered=False)]


@pytest.mark.parametrize(
    "body", [b"", b"\x00\xff not JSON", b"x" * 1024 * 1024], ids=["empty", "poison", "1 MiB"]
)
async def test_body_arrives_unchanged(broker: Broker, queue: str, body: bytes) -> None:
    """A body arrives byte for byte, whatever it contains."""
    script = Script()
    await broker.publish(queue, [Message("m1", body)])
    await broker.consume(queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 1)
    assert script.deliveries[0].message.body == body


async def test_acknowledged_message_is_not_delivered_again(broker: Broker, queue: str) -> None:
    """An acknowledged message neither waits in the queue nor is delivered again."""
    script = Script()
    await broker.publish(queue, messages(20))
    assert await broker.depth(queue) == 20
    consumer = await broker.consume(queue, script, concurrency=5)
    await eventually(lambda: len(script.ids) == 20)
    await consumer.stop(timeout=30)
    assert script.ids == Counter(message.id for message in messages(20))
    assert await broker.depth(queue) == 0


async def test_consumers_share_a_queue(open_another: OpenAnother, queue: str) -> None:
    """Each message goes to one of two consumers, and both get some."""
    gates = Gate(), Gate()
    async with open_another() as first, open_another() as second:
        for broker, gate in zip((first, second), gates, strict=True):
            await broker.consume(queue, gate, concurrency=3)
        await first.publish(queue, messages(40))
        await eventually(lambda: all(gate.waiting for gate in gates))
        for gate in gates:
            gate.open.set()
        await eventually(lambda: sum(gate.finished for gate in gates) == 40)
        ids = Counter(delivery.message.id for gate in gates for delivery in gate.deliveries)
        assert ids == Counter(message.id for message in messages(40))


async def test_concurrency_is_limited(broker: Broker, queue: str) -> None:
    """Exactly `concurrency` handlers run at the same time, while the other messages wait."""
    gate = Gate()
    await broker.publish(queue, messages(12))
    consumer = await broker.consume(queue, gate, concurrency=4)
    await eventually(lambda: gate.waiting == 4)
    assert consumer.in_flight == 4
    assert await broker.depth(queue) == 8
    gate.open.set()
    await eventually(lambda: gate.finished == 12)
    assert gate.most_waiting == 4


async def test_idle_consumer_gets_messages_immediately(broker: Broker, queue: str) -> None:
    """A consumer of an empty queue is woken. Forty messages, one after the other, need no polling."""
    script = Script()
    await broker.consume(queue, script, concurrency=1)
    async with asyncio.timeout(30):  # polling once a second would take about forty
        for number, message in enumerate(messages(40)):
            await broker.publish(queue, [message])
            await eventually(partial(_has_seen, script, number + 1))


async def test_stopping_consumer_finishes_current_work(broker: Broker, queue: str) -> None:
    """A stopping consumer accepts no more messages, waits for its handlers and settles their messages."""
    gate = Gate()
    await broker.publish(queue, messages(5))
    consumer = await broker.consume(queue, gate, concurrency=2)
    await eventually(lambda: gate.waiting == 2)
    stopping = asyncio.create_task(consumer.stop(timeout=30))
    await broker.ping()  # once this has responded, the broker knows that the consumer accepts no more
    gate.open.set()
    await stopping
    assert gate.finished == 2
    assert consumer.in_flight == 0
    await eventually(lambda: _depth_is(broker, queue, 3))


async def test_stopping_consumer_hands_back_unfinished_messages(broker: Broker, queue: str) -> None:
    """Messages that a stopping consumer cannot finish in time go to another one, marked as redelivered."""
    gate, script = Gate(), Script()
    await broker.publish(queue, messages(3))
    consumer = await broker.consume(queue, gate, concurrency=2)
    await eventually(lambda: gate.waiting == 2)
    await consumer.stop(timeout=0)
    await broker.consume(queue, script, concurrency=2)
    await eventually(lambda: len(script.deliveries) == 3)
    redelivered = {delivery.message.id for delivery in script.deliveries if delivery.redelivered}
    assert redelivered == {delivery.message.id for delivery in gate.deliveries}


async def test_slow_messages_stay_unacknowledged(broker: Broker, queue: str) -> None:
    """Messages that overtake slow ones are acknowledged, and the slow ones are not."""
    slow, quick, script = Gate(), Script(), Script()

    async def handle(delivery: Delivery) -> Settlement:
        return await (slow if delivery.message.id in {"m2", "m5"} else quick)(delivery)

    await broker.publish(queue, messages(8))
    consumer = await broker.consume(queue, handle, concurrency=8)
    await eventually(lambda: len(quick.deliveries) == 6 and consumer.in_flight == slow.waiting == 2)
    await consumer.stop(timeout=0)
    await broker.consume(queue, script, concurrency=8)
    await eventually(lambda: script.ids == Counter(["m2", "m5"]))
    assert await broker.depth(queue) == 0


async def test_stopping_consumer_loses_no_new_message(broker: Broker, queue: str) -> None:
    """Messages that arrive while the consumer stops are handled by it, or go to another one."""
    gate, script = Gate(), Script()
    consumer = await broker.consume(queue, gate, concurrency=8)
    await broker.publish(queue, messages(1))
    await eventually(lambda: gate.waiting == 1)
    await broker.publish(queue, messages(6)[1:])
    stopping = asyncio.create_task(consumer.stop(timeout=30))
    gate.open.set()
    await stopping
    await broker.consume(queue, script, concurrency=8)
    await eventually(lambda: gate.finished + len(script.deliveries) == 6)
    assert {one.message.id for one in (*gate.deliveries, *script.deliveries)} == {f"m{n}" for n in range(6)}


async def test_requeued_message_is_delivered_immediately(open_another: OpenAnother, queue: str) -> None:
    """A returned message is delivered again immediately, with the same attempt."""
    async with open_another() as broker:
        script = Script(Requeue())
        await broker.publish(queue, messages(1))
        await broker.consume(queue, script, concurrency=1)
        await eventually(lambda: len(script.deliveries) == 2)
        assert [(delivery.attempt, delivery.redelivered) for delivery in script.deliveries] == [
            (1, False),
            (1, True),
        ]


async def test_messages_with_same_id_are_all_handled(broker: Broker, queue: str) -> None:
    """The broker does not remove messages with an id that exists already."""
    bodies: list[bytes] = []

    async def collect(delivery: Delivery) -> Settlement:
        bodies.append(delivery.message.body)
        return Acknowledge()

    await broker.publish(queue, [Message("m1", b"sent"), Message("m1", b"delivered"), Message("m1", b"sent")])
    await broker.consume(queue, collect, concurrency=3)
    await eventually(lambda: len(bodies) == 3)
    assert Counter(bodies) == Counter([b"sent", b"sent", b"delivered"])


async def test_unknown_queue_is_rejected(broker: Broker) -> None:
    """The error names a queue that the topology does not contain."""
    with pytest.raises(ValueError, match=r"no queue 'sms\.queue' in the topology, only .*work\.queue"):
        await broker.publish("sms.queue", messages(1))


async def test_counts_include_consumers_of_all_processes(
    broker: Broker, open_another: OpenAnother, queue: str
) -> None:
    """Every process can count a queue's consumers, wherever they run."""
    assert (await broker.counts(queue)).consumers == 0
    async with open_another() as elsewhere:
        consumer = await elsewhere.consume(queue, Script(), concurrency=1)
        await eventually(lambda: _consumers_are(broker, queue, 1))
        await consumer.stop(timeout=0)
        await eventually(lambda: _consumers_are(broker, queue, 0))


async def test_ping_succeeds_on_running_broker(broker: Broker) -> None:
    """A broker that responds can be pinged."""
    await broker.ping()


def test_unknown_url_scheme_is_rejected(topology: BrokerTopology) -> None:
    """The error for an unknown scheme lists the supported ones."""
    with pytest.raises(ValueError, match="no broker speaks 'kafka': the URL must start with amqp://"):
        open_broker("kafka://localhost", topology)


def _has_seen(script: Script, count: int) -> bool:
    return len(script.deliveries) == count


async def _depth_is(broker: Broker, queue: str, expected: int) -> bool:
    return await broker.depth(queue) == expected


async def _consumers_are(broker: Broker, queue: str, expected: int) -> bool:
    return (await broker.counts(queue)).consumers == expected
