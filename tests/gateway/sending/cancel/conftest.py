"""Gateways that share Redis with the workers, and a worker that only has a delivery ledger."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import UUID, uuid4

import httpx
import msgspec
import pytest

from gateway.conftest import NewBody, OpenGateway
from support.polling import eventually
from support.servers import PATIENCE, ValkeyNode
from support.world import World
from tidings.contracts.codes import Status
from tidings.contracts.messages import StatusEvent, StatusReport
from tidings.contracts.queues import STATUS_QUEUE, topology
from tidings.delivery.ledger.store import Ledger, open_ledger
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker, Message
from tidings.kit.redis.cache import open_redis


@dataclass(frozen=True)
class Caller:
    """A caller of a gateway."""

    http: httpx.AsyncClient
    new_body: NewBody

    async def send(self, **changed: object) -> UUID:
        """Send a notification that is accepted; returns its id."""
        response = await self.http.post("/v1/notifications", json=self.new_body(**changed))
        assert response.status_code == 202, response.text
        return UUID(response.json()["id"])

    async def send_queued(self, **changed: object) -> UUID:
        """Send a notification and wait until it is queued."""
        sent = await self.send(**changed)
        await self.wait_for(sent, Status.QUEUED)
        return sent

    async def cancel(self, notification_id: UUID | str, **body: object) -> httpx.Response:
        """Cancel a notification; returns the response."""
        path = f"/v1/notifications/{notification_id}/cancel"
        return await (self.http.post(path, json=body) if body else self.http.post(path))

    async def cancel_many(self, **body: object) -> dict[str, Any]:
        """Cancel many notifications; returns the response."""
        response = await self.http.post("/v1/notifications/cancel", json=body)
        assert response.status_code == 200, response.text
        found: dict[str, Any] = response.json()
        return found

    async def read(self, notification_id: UUID) -> dict[str, Any]:
        """A notification with its timeline."""
        found: dict[str, Any] = (await self.http.get(f"/v1/notifications/{notification_id}")).json()
        return found

    async def wait_for(self, notification_id: UUID, status: Status) -> None:
        """Wait until the notification is in this state."""

        async def is_there() -> bool:
            return bool((await self.read(notification_id))["status"] == status)

        await eventually(is_there)


def in_a_while(**ahead: float) -> str:
    """A future time, an hour ahead by default."""
    return (datetime.now(UTC) + timedelta(**(ahead or {"hours": 1}))).isoformat()


async def report(broker: Broker, *events: StatusEvent) -> None:
    """Report events to the gateway as a worker does."""
    body = msgspec.json.encode(StatusReport(events=list(events)))
    await broker.publish(STATUS_QUEUE, [Message(str(uuid4()), body)])


@pytest.fixture(scope="module")
async def ledger(world: World) -> AsyncIterator[Ledger]:
    """The delivery ledger, as a worker uses it."""
    async with open_redis(world.cache_url) as redis, open_ledger(redis) as ledger:
        yield ledger


@pytest.fixture(scope="module")
async def caller(
    open_gateway: OpenGateway, world: World, ledger: Ledger, new_body: NewBody
) -> AsyncIterator[Caller]:
    """A caller of a gateway that shares Redis with the workers."""
    del ledger  # marks the ledger as used by a worker
    async with open_gateway(background=True, cache_url=world.cache_url) as http:
        yield Caller(http, new_body)


@pytest.fixture(scope="module")
async def other_caller(open_gateway: OpenGateway, world: World, new_body: NewBody) -> AsyncIterator[Caller]:
    """A caller of a second gateway on the same database and Redis."""
    async with open_gateway(background=True, cache_url=world.cache_url) as http:
        yield Caller(http, new_body)


@pytest.fixture
async def own_valkey() -> AsyncIterator[ValkeyNode]:
    """A Valkey server that this test can stop."""
    node = ValkeyNode()
    yield node
    node.stop()


@pytest.fixture(scope="module")
async def broker(world: World) -> AsyncIterator[Broker]:
    """The broker that gateway and workers share."""
    async with open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
        yield broker
