"""The diagnosis of queues on RabbitMQ."""

import secrets

import pytest

from support.servers import PATIENCE
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Acknowledge, BrokerTopology, Message, QueueSpec, consuming
from tidings.kit.diagnosis.queues import queues_check

pytestmark = pytest.mark.rabbitmq


@pytest.fixture(params=["@rabbit"])
def engine(rabbit_engine):
    """The node that the tests share."""
    return rabbit_engine


async def test_diagnosis_of_queue_without_consumers(engine):
    """Waiting messages in a queue without a consumer are an error. With a consumer, they are not."""
    namespace = secrets.token_hex(4)
    work, failed = f"{namespace}.queue", f"{namespace}.failed"
    queues = (QueueSpec(name=work, routing_key="work", service="gateway"),)
    topology = BrokerTopology(namespace=namespace, queues=queues, failed_queue=failed, delays=(1.0,))
    async with open_broker(engine.url, topology, publish_timeout=PATIENCE) as broker:
        check = queues_check(broker, topology)
        (found,) = await check.examine()
        assert found.severity == "ok"

        await broker.publish(work, [Message("1", b"{}")])
        (found,) = await check.examine()
        assert (found.subject, found.severity) == (work, "error")

        async with consuming(broker, work, _take, concurrency=1, timeout=5):
            counts = await broker.counts(work)
            while not counts.consumers:
                counts = await broker.counts(work)
            (found,) = await check.examine()
        assert (counts.most, found.severity) == (200_000, "ok")


async def _take(_delivery):
    return Acknowledge()
