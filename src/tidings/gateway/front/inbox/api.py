"""Forwards requests with the token of a recipient."""

from typing import Any

import aiohttp
import msgspec
from litestar import get, route
from litestar.connection import ASGIConnection
from litestar.di import NamedDependency
from litestar.handlers import BaseRouteHandler
from litestar.params import FromQuery
from litestar.response import Stream
from litestar.response.base import ASGIResponse

from tidings.contracts.inboxes import InboxPart
from tidings.contracts.scopes import RECIPIENT_SCOPE, Scope
from tidings.gateway.access.credentials.recipient_tokens import INBOX, PREFERENCES, RecipientChecks
from tidings.gateway.front.inbox.browsers import PATH
from tidings.gateway.front.inbox.component import forward_module
from tidings.gateway.front.inbox.feed import CountFeed
from tidings.gateway.front.inbox.streams import stream_of
from tidings.gateway.front.proxy.forwarding import Forwarder, ForwardingPolicy, query_of
from tidings.kit.auth import AuthenticatedRequest, Principal, ServiceTokens
from tidings.kit.errors import Forbidden, Unprocessable
from tidings.kit.http.collaborators import collaborator

TIMEOUT = aiohttp.ClientTimeout(total=20, sock_connect=2)
MAX_BODY_BYTES = 64 * 1024
REQUEST_HEADERS = ("if-match", "if-none-match", "accept", "accept-language")
RESPONSE_HEADERS = ("content-type", "retry-after", "etag", "cache-control", "vary")


async def is_recipient(connection: ASGIConnection[Any, Any, Any, Any], _: BaseRouteHandler) -> None:
    recipients = collaborator(connection.scope, RecipientChecks)
    connection.scope["user"] = await recipients.check(connection.headers.get("authorization"))


async def may_change_preferences(connection: ASGIConnection[Any, Any, Any, Any], _: BaseRouteHandler) -> None:
    if PREFERENCES not in connection.user.scopes:
        message = "This token does not open preferences. Create it with `preferences: true`"
        raise Forbidden(message, code="missing_scope")


@route(
    [PATH, f"{PATH}/{{rest:path}}"],
    http_method=["GET", "POST", "PATCH"],
    guards=[is_recipient],
    status_code=200,
    include_in_schema=False,
    request_max_body_size=MAX_BODY_BYTES,
)
async def forward_inbox(
    request: AuthenticatedRequest,
    forwarder: NamedDependency[Forwarder],
    tokens: NamedDependency[ServiceTokens],
) -> ASGIResponse:
    path = request.scope["raw_path"].decode("ascii").removeprefix("/v1") + query_of(request)
    token = token_of(request.user, tokens)
    return await forwarder.forward(request, _policy(request, INBOX, path, token))


@get(f"{PATH}/stream", guards=[is_recipient], include_in_schema=False)
async def follow_counts(
    request: AuthenticatedRequest,
    count_feed: NamedDependency[CountFeed],
    recipients: NamedDependency[RecipientChecks],
    topic: FromQuery[str | None] = None,
    category: FromQuery[str | None] = None,
) -> Stream:
    caller = request.user
    fields = {"user_id": caller.owner, "sandbox": caller.sandbox, "topic": topic, "category": category}
    try:
        part = msgspec.convert(fields, InboxPart)
    except msgspec.ValidationError as error:
        message = f"The filter is not valid: {error}"
        raise Unprocessable(message, code="invalid_request") from error
    permission = await recipients.permission(request.headers.get("authorization"))
    return stream_of(caller, part, count_feed, permission)


@route(
    f"{PATH}/preferences",
    http_method=["GET", "PATCH"],
    guards=[is_recipient, may_change_preferences],
    status_code=200,
    include_in_schema=False,
    request_max_body_size=MAX_BODY_BYTES,
)
async def forward_preferences(
    request: AuthenticatedRequest,
    forwarder: NamedDependency[Forwarder],
    tokens: NamedDependency[ServiceTokens],
) -> ASGIResponse:
    # As in the preference centre, only these changes can end an opt-out.
    query = "?by=recipient" if request.method == "PATCH" else ""
    return await forwarder.forward(request, _to_users(request, f"preferences{query}", tokens))


@get(f"{PATH}/choices", guards=[is_recipient, may_change_preferences], include_in_schema=False)
async def forward_choices(
    request: AuthenticatedRequest,
    forwarder: NamedDependency[Forwarder],
    tokens: NamedDependency[ServiceTokens],
) -> ASGIResponse:
    return await forwarder.forward(request, _to_users(request, f"choices{query_of(request)}", tokens))


@route(
    f"{PATH}/mutes",
    http_method=["GET", "POST"],
    guards=[is_recipient, may_change_preferences],
    status_code=200,
    include_in_schema=False,
    request_max_body_size=MAX_BODY_BYTES,
)
async def forward_mutes(
    request: AuthenticatedRequest,
    forwarder: NamedDependency[Forwarder],
    tokens: NamedDependency[ServiceTokens],
) -> ASGIResponse:
    return await forwarder.forward(request, _to_users(request, f"mutes{query_of(request)}", tokens))


INBOX_ROUTES = [
    forward_module,
    follow_counts,
    forward_preferences,
    forward_choices,
    forward_mutes,
    forward_inbox,
]


def token_of(caller: Principal, tokens: ServiceTokens) -> str:
    """The token with which the inbox service recognises the person."""
    return tokens.sign(INBOX, [RECIPIENT_SCOPE], on_behalf_of=caller.owner, sandbox=caller.sandbox)


def _to_users(request: AuthenticatedRequest, part: str, tokens: ServiceTokens) -> ForwardingPolicy:
    scopes = [Scope.USERS_READ, Scope.USERS_WRITE]
    token = tokens.sign("users", scopes, on_behalf_of="recipient", sandbox=request.user.sandbox)
    return _policy(request, "users", f"/users/{request.user.owner}/{part}", token)


def _policy(request: AuthenticatedRequest, service: str, path: str, token: str) -> ForwardingPolicy:
    headers = {name: request.headers[name] for name in REQUEST_HEADERS if name in request.headers}
    return ForwardingPolicy(
        service=service,
        path=path,
        headers={**headers, "Authorization": f"Bearer {token}"},
        response_headers=RESPONSE_HEADERS,
        timeout=TIMEOUT,
    )
