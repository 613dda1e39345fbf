"""Outages of a broker or a consumer. Each test runs on every broker."""

import asyncio
import sys
from collections import Counter
from pathlib import Path

import msgspec
import pytest

from broker.conftest import Engine, OpenAnother
from broker.scripted import Gate, Script, messages
from support.polling import eventually
from tidings.kit.broker.port import Broker, BrokerTopology, BrokerUnavailable, Message

HANGING_CONSUMER = Path(__file__).with_name("hanging_consumer.py")


async def test_messages_survive_power_cut(engine: Engine, open_another: OpenAnother, queue: str) -> None:
    """Publishing fails quickly during the power cut, and then works again automatically."""
    script = Script()
    async with open_another() as publisher, open_another() as other:
        await publisher.publish(queue, messages(50))
        engine.node.kill()
        try:
            async with asyncio.timeout(30):
                with pytest.raises(BrokerUnavailable, match=r"publishing to|not confirmed|connecting to"):
                    await publisher.publish(queue, messages(1))
                with pytest.raises(BrokerUnavailable, match=r"asking for|connecting to"):
                    await publisher.ping()
            await other.consume(queue, script, concurrency=10)
        finally:
            await asyncio.to_thread(engine.node.start)
        await eventually(lambda: len(script.ids) == 50)
        assert script.ids == Counter(message.id for message in messages(50))
        await publisher.publish(queue, [Message("after", b"{}")])
        await eventually(lambda: script.ids["after"] == 1)


async def test_message_of_killed_consumer_is_delivered_again(
    engine: Engine, broker: Broker, queue: str, topology: BrokerTopology
) -> None:
    """If a process is killed, its message goes to another consumer, marked as redelivered."""
    await broker.publish(queue, messages(1))
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        str(HANGING_CONSUMER),
        engine.url,
        msgspec.json.encode(topology).decode(),
        stderr=asyncio.subprocess.PIPE,
    )
    assert process.stderr is not None
    assert await process.stderr.readline() == b"m0\n"
    process.kill()
    await process.communicate()
    script = Script()
    await broker.consume(queue, script, concurrency=1)
    await eventually(lambda: len(script.deliveries) == 1, within=20)  # long before a lease would expire
    assert script.deliveries[0].redelivered
    assert script.deliveries[0].attempt == 1


async def test_handler_survives_restart_of_broker(engine: Engine, broker: Broker, queue: str) -> None:
    """A handler that runs during a restart of the broker is not run again. Its result settles the message."""
    gate = Gate()
    await broker.publish(queue, messages(2))
    consumer = await broker.consume(queue, gate, concurrency=1)
    await eventually(lambda: gate.waiting == 1)
    engine.node.kill()
    await asyncio.to_thread(engine.node.start)
    gate.open.set()
    await eventually(lambda: gate.finished == 2)
    await consumer.stop(timeout=30)
    assert Counter(delivery.message.id for delivery in gate.deliveries) == Counter(["m0", "m1"])
    assert gate.most_waiting == 1
    assert await broker.depth(queue) == 0


async def test_restart_under_load_loses_no_message(engine: Engine, broker: Broker, queue: str) -> None:
    """If a broker restarts under load, every confirmed message is still handled."""
    script = Script()
    await broker.consume(queue, script, concurrency=10)
    stop_publishing = asyncio.Event()
    publishing = asyncio.create_task(_publish_until(stop_publishing, broker, queue))
    await eventually(lambda: len(script.ids) > 20)
    await asyncio.to_thread(engine.node.stop)
    await asyncio.to_thread(engine.node.start)
    handled_before = len(script.ids)
    await eventually(lambda: len(script.ids) > handled_before + 20)
    stop_publishing.set()
    confirmed = await publishing
    await eventually(lambda: confirmed <= script.ids.keys())


async def test_publishing_to_hanging_broker_fails_in_time(
    engine: Engine, open_another: OpenAnother, queue: str
) -> None:
    """If a broker accepts connections but does not respond, publishing fails within its time limit."""
    async with open_another(publish_timeout=0.5) as broker:
        await _publish_confirmed(broker, queue, Message("m0", b"{}"))
        engine.node.pause()
        try:
            async with asyncio.timeout(30):
                for _ in range(2):
                    with pytest.raises(BrokerUnavailable, match=r"did not answer within 0\.5 s"):
                        await broker.publish(queue, messages(1))
        finally:
            engine.node.resume()
        await _publish_confirmed(broker, queue, Message("m1", b"{}"))


async def _publish_until(stop: asyncio.Event, broker: Broker, queue: str) -> set[str]:
    """Publish messages one after the other, each until it is confirmed. Returns their ids."""
    confirmed: set[str] = set()
    while not stop.is_set():
        message = Message(f"m{len(confirmed)}", b"{}")
        await _publish_confirmed(broker, queue, message)
        confirmed.add(message.id)
    return confirmed


async def _publish_confirmed(broker: Broker, queue: str, message: Message) -> None:
    while True:
        try:
            await broker.publish(queue, [message])
        except BrokerUnavailable:
            await asyncio.sleep(0.05)
        else:
            return
