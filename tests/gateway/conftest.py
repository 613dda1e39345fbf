"""The gateway with the real user and template services, used over HTTP.

Each test module has its own database for the gateway and the broker, so no other module's rows or jobs reach
it. Jobs only run on `drain` and `run`, unless the module has the mark `background_jobs`.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, replace
from itertools import count
from typing import Any
from uuid import UUID, uuid4

import asyncpg
import httpx
import msgspec
import pytest
from litestar import Litestar

from delivery.situations import add_templates
from support.file_server import FileServer, serving_files
from support.migrated import create_migrated_database
from support.patience import patient
from support.servers import PATIENCE, SERVICE_SECRET, drop_database, provision
from support.world import World, fresh_address, open_world
from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent, StatusReport
from tidings.contracts.queues import STATUS_QUEUE, topology
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker, Message
from tidings.kit.ids import now

API_KEY = "tdg_live_" + "k" * 32
TEST_API_KEY = "tdg_test_" + "k" * 32


class Gateway(httpx.AsyncClient):
    """A client of a gateway in this process, which can also run its background jobs."""

    def __init__(
        self,
        app: Litestar,
        key: str = API_KEY,
        *,
        url: str = "http://service.test",
        transport: httpx.AsyncBaseTransport | None = None,
    ) -> None:
        headers = {"Authorization": f"Bearer {key}"}
        super().__init__(transport=transport or httpx.ASGITransport(app), base_url=url, headers=headers)
        self.drain = app.state.jobs.drain
        self.run = app.state.jobs.run


OpenGateway = Callable[..., AbstractAsyncContextManager[Gateway]]
NewBody = Callable[..., dict[str, Any]]


@dataclass(frozen=True)
class Workers:
    """Sends notifications as callers do, and reports events as workers do."""

    gateway: Gateway
    broker: Broker
    new_body: NewBody

    async def accept(self, **changed: object) -> UUID:
        """Send a notification that no worker has seen."""
        answer = await self.gateway.post("/v1/notifications", json=self.new_body(**changed))
        assert answer.status_code == 202, answer.text
        return UUID(answer.json()["id"])

    async def report(self, events: Sequence[StatusEvent]) -> None:
        """Report all events together."""
        body = msgspec.json.encode(StatusReport(events=list(events)))
        await self.broker.publish(STATUS_QUEUE, [Message(str(uuid4()), body)])


def step(
    notification_id: UUID, status: Status, attempt: int = 1, reason: Reason | None = None
) -> StatusEvent:
    """A status event as a worker reports it."""
    return StatusEvent(
        notification_id=notification_id,
        status=status,
        at=now(),
        attempt=attempt,
        reason=reason,
        provider="smtp",
    )


@pytest.fixture(scope="session")
async def shared_world(postgres_admin_url: str, service_token: Callable[..., str]) -> AsyncIterator[World]:
    """The cache and the services for users and templates, which all tests share."""
    async with open_world(postgres_admin_url, service_token) as world:
        yield world


@pytest.fixture(scope="module")
async def world(shared_world: World, postgres_admin_url: str) -> AsyncIterator[World]:
    """The shared services, with a database for the gateway and the broker of this test module."""
    url = await create_migrated_database(postgres_admin_url)
    yield replace(shared_world, database_url=url, broker_url=await provision(url, "broker"))
    await drop_database(postgres_admin_url, url)


@pytest.fixture(scope="module")
async def module_database(postgres_admin_url: str) -> str:
    """The superuser's DSN of a second database of this test module, which `gateway` does not use."""
    return await create_migrated_database(postgres_admin_url)


@pytest.fixture(scope="session")
async def written_world(shared_world: World) -> World:
    """The shared services, with the templates that the test situations need."""
    await add_templates(shared_world)
    return shared_world


@pytest.fixture(scope="session")
async def files() -> AsyncIterator[FileServer]:
    """The server from which gateways may download attachments."""
    async with serving_files() as server:
        yield server


@pytest.fixture(scope="module")
async def settings(world: World, files: FileServer) -> GatewaySettings:
    """The gateway's settings, as the environment would set them."""
    return patient(
        GatewaySettings,
        port=0,
        service_secret=SERVICE_SECRET,
        database_url=await provision(world.database_url, "gateway"),
        broker_url=world.broker_url,
        users_url=world.users.url,
        templates_url=world.templates.url,
        bootstrap_api_key=API_KEY,
        bootstrap_test_api_key=TEST_API_KEY,
        attachment_hosts=(files.host,),
        window_size=0,  # most tests have no worker that would make room
        pool_size=4,  # PostgreSQL reads the description of all partitions for each new connection
    )


@pytest.fixture(scope="module")
def open_gateway(settings: GatewaySettings) -> OpenGateway:
    """Opens another gateway, optionally with other settings; yields a client with the API key.

    With `background=True`, it runs its jobs and consumes its queues.
    """

    @asynccontextmanager
    async def open_it(*, background: bool = False, **changed: object) -> AsyncIterator[Gateway]:
        async with (
            open_app(msgspec.structs.replace(settings, **changed), background=background) as app,
            Gateway(app) as client,
        ):
            yield client

    return open_it


@pytest.fixture(scope="module")
def background(request: pytest.FixtureRequest) -> bool:
    """Whether the test module asks for gateways that run their jobs and consume their queues."""
    return request.node.get_closest_marker("background_jobs") is not None


@pytest.fixture(scope="module")
async def gateway_app(settings: GatewaySettings, background: bool) -> AsyncIterator[Litestar]:
    """The gateway that the tests of a module share."""
    async with open_app(settings, background=background) as app:
        yield app


@pytest.fixture(scope="module")
async def gateway(gateway_app: Litestar) -> AsyncIterator[Gateway]:
    """A client of the shared gateway with an API key."""
    async with Gateway(gateway_app) as client:
        yield client


@pytest.fixture(scope="module")
async def second_gateway(open_gateway: OpenGateway, background: bool) -> AsyncIterator[Gateway]:
    """Another gateway on the same database."""
    async with open_gateway(background=background) as gateway:
        yield gateway


@pytest.fixture(scope="module")
async def trying(gateway_app: Litestar) -> AsyncIterator[Gateway]:
    """A client of the shared gateway with a test key."""
    async with Gateway(gateway_app, TEST_API_KEY) as client:
        yield client


@pytest.fixture(scope="session")
async def user_id(shared_world: World) -> str:
    """The id of a user with an address."""
    return await shared_world.add_user(email=fresh_address())


@pytest.fixture(scope="session")
def new_body(user_id: str) -> NewBody:
    """Creates a valid request body with a new `request_id` and the given changes; None removes a field."""
    numbers = count()

    def make(**changed: object) -> dict[str, Any]:
        body = {
            "request_id": f"request-{next(numbers)}",
            "channel": "email",
            "user_id": user_id,
            "template_id": "welcome",
            "variables": {"name": "Ada"},
            **changed,
        }
        return {name: value for name, value in body.items() if value is not None}

    return make


@pytest.fixture(scope="module")
async def admin(world: World) -> AsyncIterator[asyncpg.Connection]:
    """A superuser's connection to the gateway's schema."""
    connection = await asyncpg.connect(world.database_url, server_settings={"search_path": "gateway"})
    yield connection
    await connection.close()


@pytest.fixture(scope="session")
async def users_admin(shared_world: World) -> AsyncIterator[asyncpg.Connection]:
    """A superuser's connection to the database of the user service."""
    connection = await asyncpg.connect(shared_world.database_url)
    yield connection
    await connection.close()


@pytest.fixture
async def workers(gateway: Gateway, world: World, new_body: NewBody) -> AsyncIterator[Workers]:
    """The shared gateway and its status queue."""
    async with open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker:
        yield Workers(gateway, broker, new_body)


@pytest.fixture
async def person(world: World) -> str:
    """A user who gets no notifications from other tests."""
    return await world.add_user(email=f"{uuid4()}@example.com")
