"""Delays, attempts and dead letters. Each test runs on every broker."""

from itertools import pairwise

import pytest

from broker.scripted import Script, messages
from support.polling import eventually
from tidings.kit.broker.handler_runner import RAISED_DELAY, RAISED_LIMIT
from tidings.kit.broker.port import Broker, BrokerTopology, Delay, Message, Reject, Requeue


async def test_delayed_message_counts_attempts(broker: Broker, queue: str) -> None:
    """A delayed message comes back complete, with the next attempt, or the same one if it is not counted."""
    script = Script(Delay(0.2), Delay(0.2, counted=False), Delay(0))
    message = Message("m1", b"body", {"traceparent": "00-ab-cd-01"})
    await broker.publish(queue, [message])
    await broker.consume(queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 4)
    assert [delivery.attempt for delivery in script.deliveries] == [1, 2, 2, 3]
    assert all(delivery.message == message for delivery in script.deliveries)
    assert not any(delivery.redelivered for delivery in script.deliveries)


async def test_delay_can_mark_next_delivery(broker: Broker, queue: str) -> None:
    """A `Delay` can mark the next delivery as redelivered, but not later ones."""
    script = Script(Delay(1.3, counted=False, redelivered=True), Delay(0.2, counted=False))
    message = Message("m1", b"body", {"traceparent": "00-ab-cd-01"})
    await broker.publish(queue, [message])
    await broker.consume(queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 3)
    assert [(one.attempt, one.redelivered) for one in script.deliveries] == [
        (1, False),
        (1, True),
        (1, False),
    ]
    assert all(delivery.message == message for delivery in script.deliveries)


@pytest.mark.parametrize("seconds", [0.05, 0.5, 1.3])
async def test_delay_between_two_waiting_queues(broker: Broker, queue: str, seconds: float) -> None:
    """A delay that matches no waiting queue is still observed: the message never comes too early."""
    script = Script(Delay(seconds), Delay(seconds))
    await broker.publish(queue, messages(1))
    await broker.consume(queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 3)
    assert all(later - earlier >= seconds for earlier, later in pairwise(script.times))
    assert [delivery.attempt for delivery in script.deliveries] == [1, 2, 3]


async def test_long_delay_on_brief_queue(broker: Broker, topology: BrokerTopology) -> None:
    """A queue with only the shortest waiting queue also supports longer delays."""
    script = Script(Delay(0.5))
    await broker.publish(topology.failed_queue, messages(1))
    await broker.consume(topology.failed_queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 2)
    assert script.times[1] - script.times[0] >= 0.5
    assert [delivery.attempt for delivery in script.deliveries] == [1, 2]


async def test_delayed_messages_do_not_block_others(broker: Broker, queue: str) -> None:
    """A long delay does not affect messages with a short one, and is not part of the queue's depth."""
    script = Script(Delay(3600), Delay(0.2))
    await broker.publish(queue, messages(2))
    await broker.consume(queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 3)
    assert [delivery.message.id for delivery in script.deliveries] == ["m0", "m1", "m1"]
    # between two waiting queues, a message is briefly in the queue
    await eventually(lambda: _is_empty(broker, queue))

    async def one_is_delayed() -> bool:
        return await broker.delayed(queue) == 1

    await eventually(one_is_delayed)


async def test_dead_letter_keeps_whole_message(broker: Broker, queue: str, topology: BrokerTopology) -> None:
    """The failed queue contains the whole message, with the reason, the detail and its original queue."""
    work, failed = Script(Delay(0), Reject("recipient", "550 no such user \udcff\0")), Script()
    await broker.publish(queue, [Message("m1", b"\x00body", {"traceparent": "00-ab-cd-01"})])
    await broker.consume(queue, work, concurrency=1)
    await broker.consume(topology.failed_queue, failed, concurrency=1)
    await eventually(lambda: len(failed.deliveries) == 1)
    letter = failed.deliveries[0]
    assert letter.message == Message(
        "m1",
        b"\x00body",
        {
            "traceparent": "00-ab-cd-01",
            "x-reason": "recipient",
            "x-detail": "550 no such user ??",
            "x-queue": queue,
        },
    )
    assert (letter.queue, letter.attempt, letter.redelivered) == (topology.failed_queue, 1, False)
    assert len(work.deliveries) == 2


async def test_failed_queue_works_like_any_queue(broker: Broker, topology: BrokerTopology) -> None:
    """Messages in the failed queue can be published, delayed and acknowledged."""
    script = Script(Delay(0.2))
    await broker.publish(topology.failed_queue, messages(1))
    await broker.consume(topology.failed_queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 2)
    assert [delivery.attempt for delivery in script.deliveries] == [1, 2]


async def test_message_is_retried_after_handler_raised(broker: Broker, queue: str) -> None:
    """A handler that raises does not stop its consumer, and the message is retried later."""
    script = Script(ValueError("a bug"))
    await broker.publish(queue, messages(2))
    await broker.consume(queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 3)
    assert [delivery.attempt for delivery in script.deliveries] == [1, 1, 2]
    assert script.times[2] - script.times[0] >= RAISED_DELAY


async def test_message_is_dead_lettered_if_handler_keeps_raising(
    broker: Broker, queue: str, topology: BrokerTopology
) -> None:
    """If the handler raises on the last attempt, the dead letter contains the error."""
    work = Script(*[Delay(0)] * (RAISED_LIMIT - 1), ValueError("a bug"))
    failed = Script()
    await broker.publish(queue, messages(1))
    await broker.consume(queue, work, concurrency=1)
    await broker.consume(topology.failed_queue, failed, concurrency=1)
    await eventually(lambda: len(failed.deliveries) == 1)
    headers = failed.deliveries[0].message.headers
    assert headers["x-reason"] == "handler_failed"
    assert headers["x-detail"] == "ValueError('a bug')"


async def test_message_that_is_never_settled_is_dead_lettered(
    broker: Broker, queue: str, topology: BrokerTopology
) -> None:
    """After several deliveries without a settlement, a message becomes a dead letter, on every broker."""
    work, failed = Script(*[Requeue()] * 50), Script()
    await broker.publish(queue, [Message("m1", b"body", {"traceparent": "00-ab-cd-01"})])
    await broker.consume(queue, work, concurrency=1)
    await broker.consume(topology.failed_queue, failed, concurrency=1)
    await eventually(lambda: len(failed.deliveries) == 1)
    letter = failed.deliveries[0]
    assert letter.message.body == b"body"
    assert letter.message.headers["x-reason"] == "delivery_limit"
    assert letter.message.headers["x-queue"] == queue
    assert letter.message.headers["traceparent"] == "00-ab-cd-01"
    assert letter.attempt == 1


async def _is_empty(broker: Broker, queue: str) -> bool:
    return await broker.depth(queue) == 0
