"""The inbox service with real user and template services, and messages as workers get them."""

from collections.abc import Sequence
from dataclasses import dataclass
from uuid import UUID, uuid4

import httpx
import msgspec
import pytest

from support.migrated import create_migrated_database
from support.patience import patient
from support.ports import free_port
from support.reports import Reports, collecting
from support.servers import PATIENCE, SERVICE_SECRET, FreshToken, provision
from support.serving import serving
from support.timeouts import TIMEOUT
from support.world import World, open_world
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.inbox import RenderedInbox
from tidings.contracts.messages import DeliveryMessage, MessageContent
from tidings.contracts.queues import topology, work_queue
from tidings.contracts.scopes import RECIPIENT_SCOPE
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from tidings.inbox.app import open_inbox
from tidings.inbox.settings import InboxSettings
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Broker, Message
from tidings.kit.ids import new_id, now
from tidings.kit.jobs import Jobs
from tidings.kit.security.auth import ServiceTokens


@dataclass(frozen=True)
class Inboxes:
    """A running inbox service. Messages reach it over the broker. Its `jobs` only run on request."""

    world: World
    broker: Broker
    reports: Reports
    url: str
    jobs: Jobs

    async def deliver(self, user_id, *titles, **fields) -> Sequence[UUID]:
        """Deliver a message with each title, one after the other. Returns the ids, oldest first."""
        ids = []
        for title in titles:
            message = a_message(user_id, title, **fields)
            await self.send(message)
            await self.reports.settled(message.notification_id)
            ids.append(message.notification_id)
        return ids

    async def send(self, *messages) -> None:
        """Publish messages as the gateway does."""
        sent = [Message(str(one.notification_id), msgspec.json.encode(one)) for one in messages]
        await self.broker.publish(work_queue(Channel.INBOX, Priority.NORMAL), sent)

    def open(self, user_id, *, sandbox=False) -> httpx.AsyncClient:
        """A client with the token that the gateway signs for this person."""

        def sign():
            tokens = ServiceTokens("gateway", SERVICE_SECRET)
            return tokens.sign("inbox", [RECIPIENT_SCOPE], on_behalf_of=str(user_id), sandbox=sandbox)

        return httpx.AsyncClient(base_url=self.url, auth=FreshToken(sign), timeout=TIMEOUT)

    def as_service(self, *scopes) -> httpx.AsyncClient:
        """A client with the token that the gateway signs for an API key with these scopes."""

        def sign():
            return ServiceTokens("gateway", SERVICE_SECRET).sign("inbox", scopes, on_behalf_of="key")

        return httpx.AsyncClient(base_url=self.url, auth=FreshToken(sign), timeout=TIMEOUT)


def a_message(user_id, title, *, category="orders", body="", **fields):
    """A message to this user, as the gateway publishes it."""
    sent = {name: fields.pop(name) for name in ("link", "actions", "data") if name in fields}
    return DeliveryMessage(
        notification_id=new_id(),
        request_id=str(uuid4()),
        channel=Channel.INBOX,
        user_id=str(user_id),
        template_id="inline-content",
        accepted_at=now(),
        content=MessageContent(category=category, inbox=RenderedInbox(title=title, body=body, **sent)),
        **fields,
    )


@pytest.fixture(scope="session")
async def world(postgres_admin_url, service_token):
    """Broker, cache, users and templates, shared by the suite."""
    async with open_world(postgres_admin_url, service_token) as world:
        await world.users.http.put("/categories/orders", json={"name": "Orders"})
        await world.users.http.put("/categories/offers", json={"name": "Offers"})
        yield world


@pytest.fixture(scope="session")
async def settings(world):
    """The settings of the inbox service."""
    return patient(
        InboxSettings,
        environment="development",
        port=free_port(),
        **world.connections,
        database_url=await provision(world.database_url, "inbox"),
        max_messages=100,
    )


@pytest.fixture(scope="session")
async def inboxes(world, settings):
    """The running service, with the reports that the gateway would get."""
    async with (
        open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker,
        collecting(broker) as reports,
        open_inbox(settings, background=False) as app,
        serving(app, settings.port) as url,
    ):
        yield Inboxes(world, broker, reports, url, app.state.jobs)


@pytest.fixture
async def user_id(world):
    """A new user."""
    return await world.add_user()


@pytest.fixture
async def person(inboxes, user_id):
    """The new user, with their token."""
    async with inboxes.open(user_id) as client:
        yield client


API_KEY = "tdg_live_" + "k" * 32
TEST_API_KEY = "tdg_test_" + "k" * 32


@dataclass(frozen=True)
class Installation:
    """A gateway with an inbox service behind it, as callers use them."""

    world: World
    url: str
    api: httpx.AsyncClient

    async def token_for(self, recipient, **fields) -> str:
        """The token of a recipient, as the back end of an application gets it."""
        answer = await self.api.post("/v1/tokens/inbox", json={"recipient": recipient, **fields})
        assert answer.status_code == httpx.codes.OK, answer.text
        return answer.json()["access_token"]

    def browser(self, token) -> httpx.AsyncClient:
        """A client that has nothing but this token."""
        headers = {"Authorization": f"Bearer {token}", "Origin": "https://shop.example"}
        return httpx.AsyncClient(base_url=self.url, headers=headers, timeout=TIMEOUT)

    async def notify(self, recipient, title, **fields) -> str:
        """Send a message to the inbox of a user with this external id. Returns the notification's id."""
        content = {"inbox": {"title": title}, **fields.pop("content", {})}
        request = {
            "request_id": str(uuid4()),
            "channel": "inbox",
            "to": {"external_id": recipient},
            "category": "general",
            "content": content,
            **fields,
        }
        answer = await self.api.post("/v1/notifications", json=request)
        assert answer.status_code == httpx.codes.ACCEPTED, answer.text
        return answer.json()["id"]


@pytest.fixture(scope="session")
async def gateway_settings(world, postgres_admin_url):
    """The settings of a gateway, whose broker no other test uses."""
    database = await create_migrated_database(postgres_admin_url)
    port = free_port()
    return patient(
        GatewaySettings,
        environment="development",
        port=port,
        callback_hosts=(f"127.0.0.1:{port}",),
        service_secret=SERVICE_SECRET,
        database_url=await provision(database, "gateway"),
        broker_url=await provision(database, "broker"),
        cache_url=world.cache_url,
        users_url=world.users.url,
        templates_url=world.templates.url,
        inbox_url=f"http://127.0.0.1:{free_port()}",
        bootstrap_api_key=API_KEY,
        bootstrap_test_api_key=TEST_API_KEY,
    )


@pytest.fixture(scope="session")
async def installation(world, settings, gateway_settings):
    """A gateway and an inbox service that run all their jobs, on a database of their own."""
    inbox_settings = msgspec.structs.replace(
        settings,
        port=httpx.URL(gateway_settings.inbox_url).port,
        broker_url=gateway_settings.broker_url,
        database_url=await provision(
            gateway_settings.database_url.replace("tidings_gateway", "postgres"), "inbox"
        ),
    )
    async with (
        open_inbox(inbox_settings) as inbox_app,
        serving(inbox_app, inbox_settings.port),
        open_app(gateway_settings) as app,
        serving(app, gateway_settings.port) as url,
        httpx.AsyncClient(
            base_url=url, headers={"Authorization": f"Bearer {API_KEY}"}, timeout=TIMEOUT
        ) as api,
    ):
        yield Installation(world, url, api)
