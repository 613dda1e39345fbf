"""A consumer process that dies of some messages, and is started again: `crashing_consumer.py URL TOPOLOGY`.

It ends when its input is closed.
"""

import asyncio
import os
import signal
import sys

import msgspec

import tidings.kit.broker.postgres.broker
import tidings.kit.broker.rabbitmq.broker  # noqa: F401 - so that no fork has to import the adapters
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Acknowledge, BrokerTopology, Delivery, Settlement


async def handle(delivery: Delivery) -> Settlement:
    """Die immediately of a poison. Other messages take a while, so each crash interrupts them."""
    if delivery.message.id.startswith("poison"):
        signal.raise_signal(signal.SIGKILL)
    await asyncio.sleep(0.3)
    sys.stderr.write(f"handled {delivery.message.id}\n")
    return Acknowledge()


async def consume(url: str, topology: BrokerTopology) -> None:
    async with open_broker(url, topology) as broker:
        for queue in topology.queues:
            await broker.consume(queue.name, handle, concurrency=10)
        await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    while child := os.fork():
        if not os.WIFSIGNALED(os.waitpid(child, 0)[1]):
            sys.exit()
    asyncio.run(consume(sys.argv[1], msgspec.json.decode(sys.argv[2], type=BrokerTopology)))
