"""A broker that is down while many notifications are accepted."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import asyncpg
import httpx
import pytest

from gateway.conftest import NewBody
from gateway.faults.conftest import Running, StartGateway
from gateway.queues import taking
from support.migrated import create_migrated_database
from support.polling import eventually
from support.rabbitmq import RabbitNode
from support.servers import provision
from support.timeouts import LONG_TIMEOUT

A_BATCH = 500
CALLERS = 4


@pytest.fixture
def many(full_size: bool) -> int:
    """The number of notifications."""
    return 15_000 if full_size else 1_000


@pytest.fixture
async def own_database(postgres_admin_url: str) -> str:
    """A database that no other gateway uses."""
    return await create_migrated_database(postgres_admin_url)


@pytest.fixture
async def gateway(
    start_gateway: StartGateway, own_database: str, stopped_rabbit: RabbitNode
) -> AsyncIterator[Running]:
    """A gateway that has not been connected to its broker yet."""
    url = await provision(own_database, "gateway")
    async with start_gateway(database_url=url, broker_url=stopped_rabbit.url) as gateway:
        yield gateway


async def accept_all(gateway: Running, new_body: NewBody, many: int) -> set[str]:
    """Send that many notifications in batches; returns their ids."""
    slots = asyncio.Semaphore(CALLERS)

    async def accept_batch() -> list[str]:
        batch = {"notifications": [new_body() for _ in range(A_BATCH)]}
        async with slots:
            while problems_in(items := await answers_to(batch)):
                assert problems_in(items) == {"database_unavailable"}  # callers repeat such a request
        return [item["id"] for item in items]

    async def answers_to(batch: dict[str, Any]) -> list[dict[str, Any]]:
        answer = await gateway.http.post("/v1/notifications/batch", json=batch)
        assert answer.status_code == httpx.codes.ACCEPTED, answer.text
        items: list[dict[str, Any]] = answer.json()["items"]
        return items

    batches = await asyncio.gather(*(accept_batch() for _ in range(many // A_BATCH)))
    return {one for batch in batches for one in batch}


def problems_in(items: list[dict[str, Any]]) -> set[str]:
    return {item["problem"]["code"] for item in items if "problem" in item}


@pytest.mark.rabbitmq
async def test_accepting_while_rabbitmq_is_down(
    gateway: Running, new_body: NewBody, many: int, own_database: str, stopped_rabbit: RabbitNode
) -> None:
    """All accepted notifications are in the queue once RabbitMQ is back, each of them once."""
    accepted = await accept_all(gateway, new_body, many)
    assert len(accepted) == many
    ready = await gateway.http.get("/health/ready")
    assert (ready.status_code, ready.json()["checks"]["broker"]["status"]) == (200, "warn")
    admin = await asyncpg.connect(own_database, server_settings={"search_path": "gateway"})
    try:
        await asyncio.to_thread(stopped_rabbit.start)
        async with taking(stopped_rabbit.url, "email.queue") as taken:
            await eventually(lambda: all_have_left(admin), within=LONG_TIMEOUT)
            await eventually(lambda: len(taken.deliveries) >= many, within=LONG_TIMEOUT)
            assert taken.ids.keys() == accepted
            assert taken.ids.total() == many
    finally:
        await admin.close()


async def all_have_left(admin: asyncpg.Connection) -> bool:
    """Whether the broker has confirmed all notifications."""
    return not await admin.fetchval("select exists (select from notifications where dispatch_at is not null)")
