"""The callers of the inbox service: people in your application, and API keys."""

from collections.abc import Sequence
from typing import Any, Final
from uuid import UUID

from litestar.connection import ASGIConnection
from litestar.handlers import BaseRouteHandler
from litestar.types import Guard

from tidings.contracts.scopes import RECIPIENT_SCOPE
from tidings.inbox.people import Person
from tidings.kit.auth import Principal, requires
from tidings.kit.errors import Forbidden


async def only_recipients(connection: ASGIConnection[Any, Any, Any, Any], _handler: BaseRouteHandler) -> None:
    """A route guard, after `requires`: API keys have no inbox of their own, whatever their scopes."""
    if connection.user.kind != "service" or RECIPIENT_SCOPE not in connection.user.scopes:
        raise Forbidden("This needs a recipient's token, not an API key", code="recipient_token_required")


OWN_INBOX: Final[Sequence[Guard]] = [requires("recipient:own"), only_recipients]
"""The guards of routes for the person whom the token names."""


def owner_of(caller: Principal) -> Person:
    """The person whose token the gateway has checked."""
    return Person(UUID(caller.owner), caller.sandbox)
