"""Holds back the response to a write until it is as durable as a commit (`kit/postgres/commit_barrier.py`).

This applies to every route of a service with a database, unless the route has one of the options below.
"""

from http import HTTPStatus
from time import monotonic
from typing import Any, Final

from litestar import Request
from litestar.enums import ScopeType
from litestar.types import ASGIApp, HTTPScope, Message, Receive, Scope, Send

from tidings.kit.postgres.commit_barrier import CommitBarrier

NO_BARRIER: Final = "no_barrier"
READS_ONLY: Final = {NO_BARRIER: "reads only"}
"""The `opt` of a route that changes nothing, although its method is not GET."""
FORWARDS: Final = {NO_BARRIER: "forwards"}
"""The `opt` of a route whose change is made and confirmed by another service."""
CONFIRMS_ITSELF: Final = {NO_BARRIER: "confirms itself"}
"""The `opt` of a route that either commits a write, or calls the barrier itself."""

_SAFE_METHODS: Final = frozenset({"GET", "HEAD", "OPTIONS"})
_DONE_ALREADY: Final = frozenset(
    {HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT, HTTPStatus.GONE, HTTPStatus.PRECONDITION_FAILED}
)
"""The errors from which a caller concludes that an earlier attempt has succeeded."""


def skip_barrier(request: Request[Any, Any, Any]) -> None:
    """Exempt this request from the wait for PostgreSQL's standby that precedes the response to a write."""
    request.scope["state"][NO_BARRIER] = True


def confirm_writes(app: ASGIApp, barrier: CommitBarrier) -> ASGIApp:
    """Middleware that holds the response to a write until the synchronous standby has the commit.

    If that fails, the caller gets the barrier's error as the response.
    """

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != ScopeType.HTTP or scope["method"] in _SAFE_METHODS:
            await app(scope, receive, send)
            return
        began = monotonic()
        is_replaced = False

        async def send_confirmed(message: Message) -> None:
            nonlocal is_replaced
            if message["type"] == "http.response.start" and _needs_barrier(scope, message["status"]):
                try:
                    await barrier.confirm_reads(since=began)
                except Exception as error:  # noqa: BLE001 - the framework considers the response as sent
                    is_replaced = True
                    await _render_error(scope, error)(scope, receive, send)
            if not is_replaced:
                await send(message)

        await app(scope, receive, send_confirmed)

    return middleware


def _needs_barrier(scope: HTTPScope, status: int) -> bool:
    """Whether a response has to wait until PostgreSQL's standby has all earlier commits.

    It has to if its status implies that this request or an earlier attempt succeeded, such as a 200, or a 404
    for a repeated DELETE. Otherwise a failover could undo a change that the caller relies on.
    """
    has_route = "route_handler" in scope
    if not has_route or NO_BARRIER in scope["route_handler"].opt or NO_BARRIER in scope["state"]:
        return False
    if status in {HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN}:
        return scope["method"] == "DELETE"  # the first attempt may have revoked the caller's own credential
    return status < HTTPStatus.BAD_REQUEST or status in _DONE_ALREADY


def _render_error(scope: HTTPScope, error: Exception) -> ASGIApp:
    """Build an error response with the route's own exception handler, which may render an HTML page."""
    request: Request[Any, Any, Any] = Request(scope)
    handlers = scope["route_handler"].resolve_exception_handlers()
    render = next(handlers[kind] for kind in type(error).__mro__ if kind in handlers)
    return render(request, error).to_asgi_response(None, request)
