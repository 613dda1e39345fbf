"""Every route that changes something, while the synchronous standby is cut off."""

import re

import aiohttp
import pytest

from architecture.sources import PACKAGE, SERVICES
from http_contract.asking import EVERYTHING, NOBODYS, Api
from http_contract.conftest import API_KEY, DESCRIPTION, OF_GATEWAY
from http_contract.descriptions import Operation, operations_in
from http_contract.stocking import Stock
from support.servers import SERVICE_SECRET
from support.timeouts import TIMEOUT
from tidings.contracts.scopes import RECIPIENT_SCOPE
from tidings.kit.http.durability import FORWARDS, NO_BARRIER, READS_ONLY
from tidings.kit.ids import now
from tidings.kit.security.auth import ServiceTokens

pytestmark = pytest.mark.expensive

WITH_DATABASE = [name for name in sorted(SERVICES) if (PACKAGE / name / "migrations").exists()]
"""The gateway comes first, while the users and templates of its examples are not deleted yet."""
WRITES = {"POST", "PUT", "PATCH", "DELETE"}
HIDDEN_BODIES = {
    "/inboxes/withdrawals": {"actor": "key"},
    "/internal/claims": {"owner": "a", "call": 1, "claims": []},
    "/v1/providers/tests": {"channel": "email", "provider": "main", "to": "tester@example.com"},
    "/recipients": {"recipients": [{"to": "new@example.com", "actor": "tests"}]},
    "/audiences/{audience_id}/subscribe": {"to": "ada@example.com", "category": "marketing"},
    "/audiences/{audience_id}/unsubscribe": {"to": "ada@example.com", "category": "marketing"},
    "/destination-changes/gone": {"user_id": NOBODYS, "id": NOBODYS, "reason": "gone"},
    "/destination-changes/moved": {"user_id": NOBODYS, "id": NOBODYS, "address": "17"},
    "/suppression-causes/reports": {
        "entry": {"email": "gone@example.com", "reason": "hard_bounce"},
        "cause": {},
    },
    "/suppression-causes/tries": {"email": "gone@example.com", "notification_id": NOBODYS},
    "/suppression-causes/unused-tries": {"email": "gone@example.com", "notification_id": NOBODYS},
    "/reply-changes/received": {
        "event_id": "1",
        "at": now().isoformat(),
        "provider": "main",
        "phone": "+447400123456",
        "text": "Hello",
    },
}
"""A valid body for each route that needs one, and has no suitable example in its description."""
QUERIES = {
    "/users/{user_id}/inbox/mark": {"topic": "post:1"},
    "/users/{user_id}/topics": {"topic": "post:1"},
    "/v1/dead-letters": {"everything": "true"},
}


def list_writes(app, document):
    """Each operation whose method is for changes, with the options of its route. Hidden ones are included."""
    described = {str(one): one for one in operations_in(document)}
    for route in app.routes:
        for method, (handler, _) in sorted(route.route_handler_map.items()):
            if method in WRITES:
                hidden = Operation(method, route.path_format, {}, [])
                yield described.get(str(hidden), hidden), handler.opt


@pytest.fixture(scope="module")
def stock(installation):
    return Stock(f"{installation.urls['users']}/callbacks")


@pytest.fixture(scope="module")
async def apis(installation, stock):
    """Each service, with data for its examples. The scopes `internal` and `session` choose a credential."""
    tokens = ServiceTokens("gateway", SERVICE_SECRET)
    session = (await installation.api.post("/v1/sessions")).json()["token"]

    def credentials_for(service):
        async def grant(scopes):
            if "session" in scopes:
                return session
            if service == "gateway" and "internal" not in scopes:
                return API_KEY
            if service == "inbox" and "internal" not in scopes:
                return tokens.sign(service, ["*", RECIPIENT_SCOPE], on_behalf_of=stock.ids["user_id"])
            return tokens.sign(service, ["*"])

        return grant

    async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=TIMEOUT)) as http:
        apis = {}
        for name, url in installation.urls.items():
            async with http.get(url + (OF_GATEWAY if name == "gateway" else DESCRIPTION)) as response:
                document = await response.json(content_type=None)
            apis[name] = Api(http, url, document, credentials_for(name), stock.ids)
            await stock.fill(apis[name])
        yield apis


def body_for(operation, stock):
    if operation.path in HIDDEN_BODIES or not operation.spec:
        return "application/json", HIDDEN_BODIES.get(operation.path, {})
    return next(((kind, stock.adapt(body, stock.ids)) for kind, body in operation.bodies()), None)


def scopes_for(operation):
    if operation.path == "/v1/sessions/current":
        return {"session"}
    return EVERYTHING if operation.spec else {"internal"}


def is_unconfirmed(response):
    """Batches and imports report the outage for each of their items."""
    # A route with a recipient may already fail in the user service, which has the same standby.
    has_cause = "PostgreSQL" in response.text or "users_unavailable" in response.text
    if response.path.endswith(("/batch", "/import")):
        return has_cause and not re.search('"(accepted|created|updated)":[1-9]', response.text)
    is_page = "html" in response.headers.get("content-type", "")
    return response.status_code == 503 and (is_page or has_cause)


@pytest.mark.parametrize("service", WITH_DATABASE)
async def test_reading_routes_do_not_wait(pair, installation, apis, stock, service):
    """Searches and dry runs work without the standby, so they neither write nor wait for the barrier."""
    api = apis[service]
    async with pair.without_standby():
        for operation, options in list_writes(installation.apps[service], api.document):
            if READS_ONLY.items() <= options.items() and operation.spec:
                response = await api.ask(
                    operation, EVERYTHING, ids=stock.ids, body=body_for(operation, stock)
                )
                assert "database_unavailable" not in response.text, operation


@pytest.mark.parametrize("service", WITH_DATABASE)
async def test_no_write_is_confirmed(pair, installation, apis, stock, service):
    """Neither a request nor its retry gets a success, or an error that says that the work is done."""
    api = apis[service]
    writes = [
        operation
        for operation, options in list_writes(installation.apps[service], api.document)
        if options.get(NO_BARRIER) not in {*READS_ONLY.values(), *FORWARDS.values()}
    ]
    wrong = {}
    async with pair.without_standby():
        for operation in sorted(writes, key=lambda one: (one.method == "DELETE", -len(one.path))):
            body = body_for(operation, stock)
            query = QUERIES.get(operation.path, {})
            for _ in range(2):
                response = await api.ask(operation, scopes_for(operation), ids=stock.ids, body=body, **query)
                if not is_unconfirmed(response):
                    wrong[str(operation)] = f"{response.status_code} {response.text[:300]}"
    assert writes
    assert wrong == {}
