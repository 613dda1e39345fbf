"""Situations that only exist on RabbitMQ, such as deleted queues and messages from other programs."""

import asyncio
import re
from contextlib import suppress
from typing import cast
from urllib.parse import urlsplit

import aio_pika
import pytest
from structlog.testing import capture_logs

from broker.conftest import Engine
from broker.scripted import Gate, Script, messages
from support.polling import eventually
from support.rabbitmq import RabbitNode
from support.relay import relay_to
from support.servers import PATIENCE
from support.timeouts import TIMEOUT
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker, BrokerTopology, BrokerUnavailable, Message, QueueSpec

pytestmark = pytest.mark.rabbitmq


@pytest.fixture(params=["@rabbit"])
def engine(rabbit_engine: Engine) -> Engine:
    """The node that the tests share."""
    return rabbit_engine


async def test_consumer_declares_deleted_queue_again(
    engine: Engine, topology: BrokerTopology, queue: str
) -> None:
    """A consumer whose queue is deleted declares it again and continues."""
    script = Script()
    async with open_broker(engine.url, topology, publish_timeout=PATIENCE) as broker:
        await broker.publish(queue, messages(1))
        await broker.consume(queue, script, concurrency=1)
        await eventually(lambda: len(script.deliveries) == 1)
        await _delete(engine, queue)
        await eventually(lambda: _publishes_to_existing(broker, queue))
        await eventually(lambda: len(script.deliveries) == 2)


async def test_publisher_declares_deleted_queue_again(
    engine: Engine, topology: BrokerTopology, queue: str
) -> None:
    """A message without a queue is not confirmed, and the next call declares the missing queue."""
    async with open_broker(engine.url, topology, publish_timeout=PATIENCE) as broker:
        await broker.publish(queue, messages(1))
        await _delete(engine, queue)
        with pytest.raises(BrokerUnavailable, match=r"1 of 1 messages not confirmed.*NO_ROUTE"):
            await broker.publish(queue, messages(1))
        await broker.publish(queue, messages(1))
        assert await broker.depth(queue) == 1


@pytest.mark.parametrize(
    ("wrong", "remedy"), [("guest:wrong@{}/", "add_user"), ("guest:guest@{}/nowhere", "add_vhost")]
)
async def test_rejected_connection_names_setting(
    engine: Engine, topology: BrokerTopology, wrong: str, remedy: str
) -> None:
    """If the user, the password or the vhost is wrong, the error names the setting and what to do."""
    url = "amqp://" + wrong.format(engine.url.rpartition("@")[2].rstrip("/"))
    async with open_broker(url, topology, publish_timeout=PATIENCE) as broker:
        with pytest.raises(BrokerUnavailable, match=rf"TIDINGS_BROKER_URL.*{remedy}"):
            await broker.ping()


async def test_user_without_permission_for_a_new_channel(engine: Engine) -> None:
    """Without permission for the queues of a new channel, all others work, and the log says why."""
    node = cast("RabbitNode", engine.node)
    node.control("add_user", "earlier", "secret")
    node.control("set_permissions", "earlier", *[r"^(before|work|optional)\."] * 3)
    specs = [
        QueueSpec(name=name, routing_key=name, service=name.split(".")[0], optional=name != "work.queue")
        # RabbitMQ rejects the first of many commands before the last one is sent.
        for name in ("work.queue", "added.queue", *(f"added.{n}.queue" for n in range(50)), "optional.queue")
    ]
    topology = BrokerTopology(
        namespace="before", queues=tuple(specs), failed_queue="work.failed.queue", delays=(0.2,)
    )
    url = f"amqp://earlier:secret@{engine.url.rpartition('@')[2]}"
    script = Script()
    with capture_logs() as lines:
        async with open_broker(url, topology, publish_timeout=PATIENCE) as broker:
            await broker.publish("work.queue", messages(1))
            await broker.consume("work.queue", script, concurrency=1)
            await eventually(lambda: len(script.deliveries) == 1)
            with pytest.raises(BrokerUnavailable):
                await broker.publish("added.queue", messages(1))
            await broker.publish("work.queue", messages(1))
            await broker.publish("optional.queue", messages(1))
    refusals = [line["error"] for line in lines if line["event"] == "queues_not_declared"]
    assert refusals
    assert all("added.queue' in vhost '/' refused for user 'earlier'" in refusal for refusal in refusals)


async def test_message_of_other_program_is_delivered(
    engine: Engine, topology: BrokerTopology, queue: str
) -> None:
    """A message from another program, without an id and with unusual headers, is delivered."""
    script = Script()
    async with (
        open_broker(engine.url, topology, publish_timeout=PATIENCE) as broker,
        await aio_pika.connect(engine.url) as stranger,
    ):
        await broker.ping()
        channel = await stranger.channel()
        headers: aio_pika.abc.HeadersType = {"x-attempt": "many", "x-not-before": "soon", "count": 3}
        await channel.default_exchange.publish(aio_pika.Message(b"hello", headers=headers), queue)
        await broker.consume(queue, script, concurrency=1)
        await eventually(lambda: len(script.deliveries) == 1)
        delivery = script.deliveries[0]
        assert delivery.message.id
        assert delivery.attempt == 1
        assert delivery.message.headers == {"count": "3"}


async def test_connection_with_high_latency(engine: Engine, queue: str) -> None:
    """With a round trip of 100 ms, many queues are declared, and messages are sent and received."""
    far = BrokerTopology(
        namespace=f"far-{queue}",
        queues=(QueueSpec(name=queue, routing_key="work", service="gateway"),),
        failed_queue=f"far-{queue}.failed",
        delays=tuple(range(1, 21)),
    )
    script = Script()
    async with (
        relay_to(urlsplit(engine.url).port or 0, delay=0.05) as (url, _),
        open_broker(f"amqp://guest:guest@{urlsplit(url).netloc}/", far, publish_timeout=1.0) as broker,
    ):
        await broker.consume(queue, script, concurrency=1)
        await eventually(lambda: _publishes_to_existing(broker, queue))
        await eventually(lambda: len(script.deliveries) == 1)


async def test_queue_with_other_arguments_is_named(
    engine: Engine, topology: BrokerTopology, queue: str
) -> None:
    """The error names a queue that exists with other arguments, so that the operator can delete it."""
    async with await aio_pika.connect(engine.url) as operator:
        await (await operator.channel()).declare_queue(queue, durable=True)
    async with open_broker(engine.url, topology, publish_timeout=PATIENCE) as broker:

        async def names_the_queue() -> bool:
            # On a busy machine, the first connection may take too long, which is another error.
            with pytest.raises(BrokerUnavailable) as refused:
                await broker.ping()
            return re.search(rf"PRECONDITION_FAILED.*{queue}", str(refused.value)) is not None

        await eventually(names_the_queue)


async def test_bundle_rejected_by_earlier_release(
    engine: Engine, topology: BrokerTopology, queue: str
) -> None:
    """If a consumer rejects a whole bundle because it cannot read it, each message is a dead letter."""
    failed = Script()
    async with (
        open_broker(engine.url, topology, publish_timeout=PATIENCE) as broker,
        await aio_pika.connect(engine.url) as consumer,
    ):
        await broker.publish(queue, messages(3), bundled=True)
        channel = await consumer.channel()
        bundle = await (await channel.get_queue(queue)).get()
        headers = {**bundle.headers, "x-reason": "malformed_message", "x-queue": queue}
        letter = aio_pika.Message(bundle.body, headers=headers, message_id=bundle.message_id)
        await channel.default_exchange.publish(letter, topology.failed_queue)
        await bundle.ack()
        await broker.consume(topology.failed_queue, failed, concurrency=1)
        await eventually(lambda: len(failed.deliveries) == 3)
        reason = {"x-reason": "malformed_message", "x-queue": queue}
        assert [one.message for one in failed.deliveries] == [
            Message(one.id, one.body, reason) for one in messages(3)
        ]


async def _delete(engine: Engine, queue: str) -> None:
    async with await aio_pika.connect(engine.url) as operator:
        await (await operator.channel()).queue_delete(queue)


async def _publishes_to_existing(broker: Broker, queue: str) -> bool:
    """Publish, unless that would create the queue, or find it without its binding."""
    try:
        await broker.depth(queue)
        await broker.publish(queue, messages(1))
    except BrokerUnavailable:
        return False
    return True


@pytest.mark.parametrize("fault", ["reset", pytest.param("silence", marks=pytest.mark.long)])
async def test_delivery_resumes_after_broken_connections(engine, topology, queue, fault):
    """The publisher and the consumer reconnect, and no message loses an attempt."""
    gate = Gate()
    async with (
        relay_to(urlsplit(engine.url).port or 0) as (url, relay),
        open_broker(f"amqp://guest:guest@{urlsplit(url).netloc}/", topology) as broker,
    ):
        await broker.consume(queue, gate, concurrency=1)
        await eventually(lambda: _publishes_to_existing(broker, queue))
        await eventually(lambda: gate.waiting == 1)
        getattr(relay, fault)()
        gate.open.set()

        async def publishes():
            with suppress(BrokerUnavailable):
                await broker.publish(queue, [Message("later", b"{}")])
                return True
            return False

        await eventually(publishes)
        await eventually(lambda: any(one.message.id == "later" for one in gate.deliveries))
    assert {one.attempt for one in gate.deliveries} == {1}


async def test_closing_with_unsent_data(engine, open_another, queue):
    """A process can stop although RabbitMQ does not read the rest of a large message."""

    async def publish_and_close():
        async with open_another(publish_timeout=1) as broker:
            await eventually(lambda: _publishes_to_existing(broker, queue))
            engine.node.pause()
            with pytest.raises(BrokerUnavailable):
                await broker.publish(queue, [Message("large", bytes(15_000_000))])

    closing = asyncio.create_task(publish_and_close())
    closed, _ = await asyncio.wait([closing], timeout=TIMEOUT)
    engine.node.resume()
    await closing
    assert closed
