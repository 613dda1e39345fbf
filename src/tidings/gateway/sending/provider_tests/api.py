"""The HTTP side of `tidings providers verify`. Only that command uses it, so `/schema` leaves it out."""

from typing import Any

from litestar.connection import ASGIConnection
from litestar.di import NamedDependency
from litestar.handlers import BaseRouteHandler
from litestar.params import FromPath, JSONBody

from tidings.contracts.provider_tests import AcceptedProviderTest, NewProviderTest, ProviderSetup
from tidings.contracts.scopes import Scope
from tidings.contracts.webhook_records import WebhookRecord
from tidings.gateway.sending.provider_tests.client import ProviderInspector
from tidings.gateway.sending.provider_tests.sender import ProviderTestSender
from tidings.kit.errors import Forbidden
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires


async def _only_live_keys(connection: ASGIConnection[Any, Any, Any, Any], _handler: BaseRouteHandler) -> None:
    if connection.user.sandbox:
        message = "A test key cannot verify a provider, because it never reaches one. Use a live key"
        raise Forbidden(message, code="live_key_required")


routes = Routes(
    "/v1/providers", guards=[requires(Scope.EVERYTHING), _only_live_keys], include_in_schema=False
)


@routes.post("/tests", status_code=202)
async def send_provider_test(
    data: JSONBody[NewProviderTest],
    request: AuthenticatedRequest,
    test_sender: NamedDependency[ProviderTestSender],
) -> AcceptedProviderTest:
    """Sends a test message through one provider, without failover."""
    return AcceptedProviderTest(id=await test_sender.send(data, request.user))


@routes.get("/{channel:str}/{name:str}/setup")
async def read_provider_setup(
    channel: FromPath[str], name: FromPath[str], inspector: NamedDependency[ProviderInspector]
) -> ProviderSetup:
    """Describes a provider's settings, and logs in to it."""
    return await inspector.read_setup(channel, name)


@routes.get("/{channel:str}/{name:str}/webhook-requests")
async def list_webhook_requests(
    channel: FromPath[str], name: FromPath[str], inspector: NamedDependency[ProviderInspector]
) -> list[WebhookRecord]:
    """Lists the latest requests to a provider's webhook, with their results."""
    return await inspector.list_webhook_requests(channel, name)
