"""The servers for the tests of the broker: one of each kind for the whole run."""

import secrets
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Protocol

import pytest

from support.postgres import PostgresNode
from support.rabbitmq import RabbitNode
from support.servers import PATIENCE, provision
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker, BrokerTopology, QueueSpec

OpenAnother = Callable[..., AbstractAsyncContextManager[Broker]]


class Node(Protocol):
    """A server that a test may stop and start again, with its data."""

    def start(self) -> None: ...
    def stop(self) -> None: ...
    def kill(self) -> None: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...


@dataclass(frozen=True, slots=True)
class Engine:
    """A broker's server and its URL."""

    url: str
    node: Node


@pytest.fixture(scope="session")
def rabbit_engine() -> Iterator[Engine]:
    node = RabbitNode()
    try:
        node.start()
        yield Engine(node.url, node)
    finally:
        node.remove()


@pytest.fixture(scope="session")
async def postgres_engine() -> AsyncIterator[Engine]:
    node = PostgresNode()
    try:
        node.start()
        yield Engine(await provision(node.admin_dsn, "broker"), node)
    finally:
        node.remove()


@pytest.fixture(scope="session", params=[pytest.param("@rabbit", marks=pytest.mark.rabbitmq), "postgres"])
def engine(request: pytest.FixtureRequest) -> Engine:
    """Each broker in turn. The tests on RabbitMQ share one node, because it takes seconds to start."""
    engine: Engine = request.getfixturevalue(f"{request.param.removeprefix('@')}_engine")
    return engine


@pytest.fixture
def topology() -> BrokerTopology:
    """A work queue with a failed queue and short delays, only for this test."""
    name = secrets.token_hex(4)
    return BrokerTopology(
        namespace=name,
        queues=(QueueSpec(name=f"{name}.work.queue", routing_key="work", service="gateway"),),
        failed_queue=f"{name}.failed.queue",
        delays=(0.2, 1.0),
    )


@pytest.fixture
def queue(topology: BrokerTopology) -> str:
    return topology.queues[0].name


@pytest.fixture
def open_another(engine: Engine, topology: BrokerTopology) -> OpenAnother:
    """Opens another broker on the same queues, like a second process."""

    def open_it(*, publish_timeout: float = PATIENCE) -> AbstractAsyncContextManager[Broker]:
        return open_broker(engine.url, topology, publish_timeout=publish_timeout)

    return open_it


@pytest.fixture
async def broker(open_another: OpenAnother) -> AsyncIterator[Broker]:
    async with open_another() as broker:
        yield broker
