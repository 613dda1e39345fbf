"""The services with test data, reached directly and through the gateway."""

from contextlib import contextmanager
from itertools import count

import aiohttp
import httpx
import pytest

from gateway.sending.dead_letters.letters import Letters
from http_contract.asking import EVERYTHING, Api
from http_contract.stocking import TIMES, VARIABLES, Stock
from support.patience import patient
from support.polling import eventually
from support.ports import free_port
from support.senders import serving_domains
from support.servers import PATIENCE, SERVICE_SECRET, provision
from support.serving import serving
from support.timeouts import TIMEOUT
from support.world import open_world
from tidings.contracts.codes import Reason
from tidings.contracts.scopes import RECIPIENT_SCOPE
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings
from tidings.inbox.app import open_inbox
from tidings.inbox.settings import InboxSettings
from tidings.kit.ids import now
from tidings.kit.security.auth import ServiceTokens

API_KEY = "tdg_live_" + "k" * 32
DESCRIPTION = "/schema/openapi.json"
OF_GATEWAY = "/schema/gateway/openapi.json"
SENDING = "/v1/notifications"
SHORTENED = "sending through the framework"
"""The path that has a fast path, without it."""


class Cases:
    """Collects the failures of a test with many cases. A report from pytest costs as much as a case."""

    def __init__(self):
        self.failures = []

    @contextmanager
    def test(self, name):
        """Continue after a failure in the block."""
        try:
            yield
        except Exception as error:  # noqa: BLE001 - raised at the end of the test
            error.add_note(f"in {name}")
            self.failures.append(error)


@pytest.fixture
def subtests():
    """The cases of a test, which fails if one of them does."""
    cases = Cases()
    yield cases
    if cases.failures:
        raise ExceptionGroup("some cases failed", cases.failures)


@pytest.fixture(scope="module")
async def world(postgres_admin_url, service_token):
    """Broker, cache, users and templates."""
    async with open_world(postgres_admin_url, service_token) as world:
        yield world


@pytest.fixture(scope="module")
async def email_url():
    """The part of the email service that lists its domains."""
    async with serving_domains("hello@shop.example") as url:
        yield url


@pytest.fixture(scope="module")
async def inbox_url(world):
    """The inbox service."""
    settings = patient(
        InboxSettings,
        environment="development",
        port=free_port(),
        **world.connections,
        database_url=await provision(world.database_url, "inbox"),
    )
    async with open_inbox(settings, background=False) as app, serving(app, settings.port) as url:
        yield url


@pytest.fixture(scope="module")
async def gateway_app(world, email_url, inbox_url):
    """A gateway that may post callbacks to the user service, which refuses them."""
    settings = patient(
        GatewaySettings,
        port=0,
        service_secret=SERVICE_SECRET,
        database_url=await provision(world.database_url, "gateway"),
        broker_url=world.broker_url,
        users_url=world.users.url,
        templates_url=world.templates.url,
        email_url=email_url,
        inbox_url=inbox_url,
        bootstrap_api_key=API_KEY,
        callback_hosts=(world.users.url.removeprefix("http://"),),
    )
    async with open_app(settings) as app:
        yield app


@pytest.fixture(scope="module")
async def gateway_url(gateway_app):
    """The address of the gateway, as callers use it."""
    async with serving(gateway_app, free_port()) as url:
        yield url


@pytest.fixture(scope="module")
async def framework_url(gateway_app):
    """An address at which the gateway responds to plain requests through the framework as well."""
    async with serving(gateway_app, free_port(), with_fast_path=False) as url:
        yield url


@pytest.fixture(scope="module")
def stock(world):
    """Existing data to ask for."""
    return Stock(f"{world.users.url}/callbacks")


@pytest.fixture(scope="module")
def places(world, inbox_url, stock):
    """The services behind the gateway: the address, the path of the description, and a source of tokens."""
    ours, gateways = ServiceTokens("tests", SERVICE_SECRET), ServiceTokens("gateway", SERVICE_SECRET)

    def tokens_for(service):
        async def grant(scopes):
            return ours.sign(service, sorted(scopes) or ["*"])

        return grant

    async def tokens_of_a_recipient(scopes):
        granted = {*scopes, RECIPIENT_SCOPE} if "*" in scopes else scopes
        return gateways.sign("inbox", sorted(granted), on_behalf_of=stock.ids["user_id"])

    return {
        "users": (world.users.url, DESCRIPTION, tokens_for("users")),
        "templates": (world.templates.url, DESCRIPTION, tokens_for("templates")),
        "inbox": (inbox_url, DESCRIPTION, tokens_of_a_recipient),
    }


@pytest.fixture(scope="module")
async def apis(world, gateway_url, framework_url, places, stock):
    """By name: the gateway, the services behind it, and the same services through the gateway."""
    keys = keys_of(gateway_url)
    places = {
        "users through the gateway": (gateway_url, "/schema/users/openapi.json", keys),
        "templates through the gateway": (gateway_url, "/schema/templates/openapi.json", keys),
        "gateway": (gateway_url, OF_GATEWAY, keys),
        SHORTENED: (framework_url, OF_GATEWAY, keys),
        **places,
    }
    async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=PATIENCE)) as http:
        apis = {}
        for name, (url, description, grant) in places.items():
            async with http.get(url + description) as response:
                document = await response.json(content_type=None)
            if name == SHORTENED:
                document["paths"] = {SENDING: document["paths"][SENDING]}
            apis[name] = Api(http, url, document, grant, stock.ids)
            if url == gateway_url:
                await stock.fill(apis[name])
        stock.ids["job_id"] = await let_some_die(gateway_url, world, stock.ids["user_id"])
        stock.ids["item_id"] = await let_some_arrive(gateway_url, stock.ids["user_id"])
        await let_some_reply(world)
        yield apis


@pytest.fixture
async def broadcasts_created(apis, gateway_url):
    """Wait until the broadcasts of the examples have created their notifications, which lists contain."""
    del apis  # sends the examples
    async with client_of(gateway_url) as http:

        async def are_created():
            found = (await http.get("/v1/broadcasts", params={"status": "running", "limit": 200})).json()
            for one in found["broadcasts"]:
                path = f"/v1/broadcasts/{one['id']}/recipients"
                waiting = await http.get(path, params={"outcome": "waiting", "limit": 200})
                ids = [recipient["notification_id"] for recipient in waiting.json()["recipients"]]
                if None in ids or not one["progress"]["complete"]:
                    return False
            return True

        await eventually(are_created)


def keys_of(gateway_url):
    """Creates API keys, one for each set of scopes."""
    made = {EVERYTHING: API_KEY}

    async def grant(scopes):
        wanted = frozenset(scopes)
        if wanted not in made:
            async with client_of(gateway_url) as http:
                asked = {"name": "some scopes", "scopes": sorted(wanted)}
                made[wanted] = (await http.post("/v1/api-keys", json=asked)).json()["key"]
        return made[wanted]

    return grant


async def let_some_die(gateway_url, world, user_id):
    """Create dead letters, for which there is no request, and callbacks; returns the id of a replay."""
    numbers = count()

    def new_body(**changed):
        known = {"channel": "email", "template_id": "welcome", "variables": VARIABLES}
        return {"request_id": f"dying-{next(numbers)}", **known, **changed}

    async with client_of(gateway_url) as http:
        letters = Letters(http, world, new_body, user_id)
        await letters.die(TIMES, Reason.DELIVERY_LIMIT)
        return (await letters.start())["id"]


async def let_some_arrive(gateway_url, user_id):
    """Send messages to the inbox of a user, and withdraw all but the last one; returns its id."""
    content = {"inbox": {"title": "Your order has shipped"}}
    known = {"channel": "inbox", "user_id": user_id, "category": "general", "content": content}
    inbox = f"/v1/users/{user_id}/inbox"
    async with client_of(gateway_url) as http:
        for number in range(TIMES + 1):
            accepted = await http.post(SENDING, json={"request_id": f"arriving-{number}", **known})
            item_id = accepted.json()["id"]

            async def has_arrived(item_id=item_id):
                return item_id in (await http.get(inbox)).text

            await eventually(has_arrived)
            if number < TIMES:
                (await http.delete(f"{inbox}/{item_id}")).raise_for_status()
    return item_id


async def let_some_reply(world):
    """Store replies from a phone, as the SMS service does."""
    headers = {"Authorization": f"Bearer {ServiceTokens('sms', SERVICE_SECRET).sign('users')}"}
    known = {"at": now().isoformat(), "provider": "main", "phone": "+447400123456", "text": "Hello"}
    async with httpx.AsyncClient(base_url=world.users.url, headers=headers, timeout=TIMEOUT) as http:
        for number in range(TIMES):
            reply = {"event_id": str(number), **known}
            (await http.post("/reply-changes/received", json=reply)).raise_for_status()


def client_of(gateway_url):
    """A client with all scopes."""
    headers = {"Authorization": f"Bearer {API_KEY}"}
    return httpx.AsyncClient(base_url=gateway_url, headers=headers, timeout=TIMEOUT)
