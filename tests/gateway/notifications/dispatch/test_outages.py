"""While PostgreSQL or the broker is down, nothing is lost or accepted in part."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from uuid import UUID

import asyncpg
import httpx
import pytest

from gateway.conftest import NewBody, OpenGateway
from gateway.queues import taking
from support.polling import eventually
from support.postgres import PostgresNode
from support.servers import create_database, provision
from support.timeouts import TIMEOUT
from support.world import World


@pytest.fixture(scope="module")
def own_postgres() -> Iterator[PostgresNode]:
    """A PostgreSQL server that these tests can stop."""
    node = PostgresNode()
    node.start()
    yield node
    node.remove()


@pytest.fixture(scope="module")
async def on_own_postgres(
    own_postgres: PostgresNode, open_gateway: OpenGateway
) -> AsyncIterator[httpx.AsyncClient]:
    """A gateway on that server."""
    url = await provision(own_postgres.admin_dsn, "gateway")
    async with open_gateway(background=True, database_url=url) as gateway:
        yield gateway


@pytest.fixture
async def own_database(own_postgres: PostgresNode) -> str:
    """A database that no other gateway uses."""
    return await create_database(own_postgres.admin_dsn)


@pytest.fixture
async def stopped_broker() -> AsyncIterator[tuple[str, PostgresNode]]:
    """The URL of a broker, and its server, which is not running. `faults` has the tests for RabbitMQ."""
    node = PostgresNode()
    node.start()
    url = await provision(node.admin_dsn, "broker")
    node.stop()
    yield url, node
    node.remove()


async def stored(node: PostgresNode) -> dict[UUID, int]:
    """All notifications, with the number of keys that lead to each."""
    connection = await asyncpg.connect(node.admin_dsn)
    rows = await connection.fetch(
        """
        select coalesce(n.id, k.notification_id) as id, count(n.id) + count(k.key) - 1 as keys
        from gateway.notifications n full join gateway.idempotency_keys k on k.notification_id = n.id
        group by 1
        """
    )
    await connection.close()
    return {row["id"]: row["keys"] for row in rows}


@asynccontextmanager
async def schema_of(database_url: str) -> AsyncIterator[asyncpg.Connection]:
    """A superuser's connection to the gateway's schema."""
    connection = await asyncpg.connect(database_url, server_settings={"search_path": "gateway"})
    yield connection
    await connection.close()


async def is_ready(gateway: httpx.AsyncClient) -> bool:
    """Whether the gateway is connected to PostgreSQL again. After a start, one connection may be slow."""
    return (await gateway.get("/health/ready")).status_code == 200


async def make_due(admin: asyncpg.Connection) -> None:
    """Let the time of the fast path pass, so that the sweeper takes over. Leases do not change."""
    await admin.execute(
        "update notifications set dispatch_at = now() where dispatch_at <= accepted_at + interval '10 s'"
    )


async def none_is_due(admin: asyncpg.Connection) -> bool:
    """Whether the broker has confirmed all due notifications."""
    return not await admin.fetchval(
        "select count(*) from notifications where dispatch_at is not null and status = 'accepted'"
    )


async def test_requests_while_postgresql_is_down(
    on_own_postgres: httpx.AsyncClient, own_postgres: PostgresNode, new_body: NewBody
) -> None:
    """Every request gets a 503 with Retry-After, and is accepted when it is repeated later."""
    first = await on_own_postgres.post("/v1/notifications", json=new_body())
    before = await stored(own_postgres)
    body = new_body()
    own_postgres.stop()
    async with asyncio.timeout(TIMEOUT):
        answers = [
            await on_own_postgres.post("/v1/notifications", json=body),
            await on_own_postgres.get(first.headers["Location"]),
            await on_own_postgres.get("/v1/notifications"),
            await on_own_postgres.post(
                "/v1/notifications/batch?dry_run=true", json={"notifications": [body] * 20}
            ),
        ]
        ready = await on_own_postgres.get("/health/ready")
    own_postgres.start()
    await eventually(lambda: is_ready(on_own_postgres))

    assert {(answer.status_code, answer.json()["code"]) for answer in answers} == {
        (503, "database_unavailable")
    }
    assert all(int(answer.headers["Retry-After"]) >= 1 for answer in answers)
    assert (ready.status_code, ready.json()["checks"]["postgresql"]["status"]) == (503, "fail")
    assert await stored(own_postgres) == before
    again = await on_own_postgres.post("/v1/notifications", json=body)
    assert again.status_code == 202
    assert "Idempotent-Replayed" not in again.headers


async def test_accepted_requests_survive_a_power_failure(
    on_own_postgres: httpx.AsyncClient, own_postgres: PostgresNode, new_body: NewBody
) -> None:
    """After PostgreSQL was killed under load, each 202 is stored with its key. A 503 can be repeated."""
    bodies = [new_body() for _ in range(60)]
    tasks = [asyncio.create_task(on_own_postgres.post("/v1/notifications", json=body)) for body in bodies]
    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    own_postgres.kill()
    async with asyncio.timeout(TIMEOUT):
        answers = await asyncio.gather(*tasks)
    own_postgres.start()
    await eventually(lambda: is_ready(on_own_postgres))

    taken = {UUID(answer.json()["id"]) for answer in answers if answer.status_code == 202}
    assert {answer.status_code for answer in answers} <= {202, 503}
    kept = await stored(own_postgres)
    assert taken <= kept.keys()
    assert set(kept.values()) == {1}
    for body, answer in zip(bodies, answers, strict=True):
        again = await on_own_postgres.post("/v1/notifications", json=body)
        assert again.status_code == 202
        assert answer.status_code == 503 or again.json() == answer.json()


async def test_batches_while_postgresql_is_down(
    on_own_postgres: httpx.AsyncClient, own_postgres: PostgresNode, new_body: NewBody
) -> None:
    """A batch gets a 503 as a whole, and is accepted when it is repeated later."""
    before = await stored(own_postgres)
    batch = {"notifications": [new_body() for _ in range(600)] + [new_body(variables={})]}
    own_postgres.stop()
    async with asyncio.timeout(TIMEOUT):
        answer = await on_own_postgres.post("/v1/notifications/batch", json=batch)
    own_postgres.start()
    await eventually(lambda: is_ready(on_own_postgres))

    assert (answer.status_code, answer.json()["code"]) == (503, "database_unavailable")
    assert int(answer.headers["Retry-After"]) >= 1
    assert await stored(own_postgres) == before
    again = (await on_own_postgres.post("/v1/notifications/batch", json=batch)).json()
    assert (again["accepted"], again["refused"]) == (600, 1)
    assert not any("replayed" in item for item in again["items"])


async def test_accepted_batches_survive_a_power_failure(
    on_own_postgres: httpx.AsyncClient, own_postgres: PostgresNode, new_body: NewBody
) -> None:
    """After PostgreSQL was killed, each returned id is stored, and a repeated batch sends the rest."""
    batches = [{"notifications": [new_body() for _ in range(250)]} for _ in range(4)]
    tasks = [
        asyncio.create_task(on_own_postgres.post("/v1/notifications/batch", json=batch)) for batch in batches
    ]
    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    own_postgres.kill()
    async with asyncio.timeout(TIMEOUT):
        answers = await asyncio.gather(*tasks)
    own_postgres.start()
    await eventually(lambda: is_ready(on_own_postgres))

    kept = await stored(own_postgres)
    assert set(kept.values()) == {1}
    for batch, answer in zip(batches, answers, strict=True):
        assert answer.status_code in {202, 503}
        results = answer.json()["items"] if answer.status_code == 202 else []
        problems = [item["problem"] for item in results if "problem" in item]
        assert {(one["status"], one["code"]) for one in problems} <= {(503, "database_unavailable")}
        assert {UUID(item["id"]) for item in results if "id" in item} <= kept.keys()
        again = (await on_own_postgres.post("/v1/notifications/batch", json=batch)).json()
        assert again["accepted"] == 250
        for item in results:
            assert "problem" in item or again["items"][item["index"]]["id"] == item["id"]


@pytest.mark.expensive
async def test_postgresql_hangs(
    own_postgres: PostgresNode, own_database: str, open_gateway: OpenGateway, new_body: NewBody
) -> None:
    """A PostgreSQL that accepts connections without responding leads to a 503, until it works again."""
    url = await provision(own_database, "gateway")
    # Long enough for a start on a slow machine, and shorter than the outage.
    async with open_gateway(background=True, database_url=url, database_seconds=5) as gateway:

        async def taken() -> bool:
            return (await gateway.post("/v1/notifications", json=new_body())).status_code == 202

        await eventually(taken)
        own_postgres.pause()
        try:
            async with asyncio.timeout(TIMEOUT):
                answers = await asyncio.gather(
                    *(gateway.post("/v1/notifications", json=new_body()) for _ in range(5))
                )
        finally:
            own_postgres.resume()
        assert {(answer.status_code, answer.json()["code"]) for answer in answers} == {
            (503, "database_unavailable")
        }
        await eventually(taken)


async def test_requests_while_the_broker_is_down(
    open_gateway: OpenGateway,
    new_body: NewBody,
    own_database: str,
    stopped_broker: tuple[str, PostgresNode],
) -> None:
    """Notifications are accepted, and the sweeper publishes each of them when the broker is back."""
    broker_url, node = stopped_broker
    database_url = await provision(own_database, "gateway")
    async with open_gateway(background=True, database_url=database_url, broker_url=broker_url) as gateway:
        bodies = [new_body() for _ in range(20)]
        answers = await asyncio.gather(*(gateway.post("/v1/notifications", json=body) for body in bodies))
        assert {answer.status_code for answer in answers} == {202}

        async def is_well_without() -> bool:
            ready = await gateway.get("/health/ready")
            return (ready.status_code, ready.json()["checks"]["broker"]["status"]) == (200, "warn")

        await eventually(is_well_without)  # PostgreSQL has two seconds to respond to a health check

        await asyncio.to_thread(node.start)
        async with schema_of(own_database) as admin, taking(broker_url, "email.queue") as taken:
            await make_due(admin)
            await eventually(lambda: {answer.json()["id"] for answer in answers} == set(taken.ids))
            await eventually(lambda: none_is_due(admin))


@pytest.mark.expensive
async def test_concurrent_sweepers_publish_once(
    open_gateway: OpenGateway, new_body: NewBody, admin: asyncpg.Connection, world: World
) -> None:
    """If several gateways sweep, only one of them publishes each due notification."""
    async with open_gateway() as gateway:
        batch = {"notifications": [new_body() for _ in range(300)]}
        answer = await gateway.post("/v1/notifications/batch", json=batch)
    ids = {item["id"] for item in answer.json()["items"]}
    async with (
        taking(world.broker_url, "email.queue") as taken,
        open_gateway(background=True),
        open_gateway(background=True),
    ):
        await make_due(admin)
        # Leases of a gateway that has ended expire after half a minute.
        await eventually(lambda: none_is_due(admin))
        await eventually(lambda: ids <= taken.ids.keys())
        assert {taken.ids[one] for one in ids} == {1}
