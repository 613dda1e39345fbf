"""Adds to every request: its ids, a line in the access log, and metrics."""

import re
from functools import cache
from http import HTTPStatus
from time import perf_counter

import structlog
from litestar.enums import ScopeType
from litestar.types import ASGIApp, HTTPScope, Message, Receive, Scope, Send
from prometheus_client import Histogram

from tidings.kit.telemetry.logs import continue_trace

log = structlog.get_logger("tidings.access")

REQUEST_SECONDS = Histogram(
    "tidings_http_request_seconds",
    "Duration of HTTP requests, by route and status class",
    ["method", "route", "status"],
    buckets=(0.001, 0.0025, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10),
)
_request_seconds = cache(REQUEST_SECONDS.labels)
UNLOGGED_PATH = "unlogged_path"
"""An option of routes whose path contains a credential. It keeps the path out of the log."""
POLLED = "polled"
"""An option of routes that our background jobs poll. Only for routes that accept nothing but services."""
CORRELATION_ID = b"x-correlation-id"
_BEFORE_PUSH_TOKEN = re.compile(r"(?:/v1)?/users/.+?/tokens/(?=.)", re.DOTALL)
_QUIET = ("/health", "/metrics")
_TRACE = (CORRELATION_ID, b"traceparent")


def log_requests(app: ASGIApp) -> ASGIApp:
    """Middleware that logs and times each request, and puts its correlation id in logs and the response.

    It also serves HEAD requests as GET without the body (RFC 9110, section 9.3.2).
    """

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != ScopeType.HTTP:
            await app(scope, receive, send)
            return
        correlation_id = begin_request(scope)
        started = perf_counter()
        status = 500
        method = scope["method"]
        if method == "HEAD":
            scope = {**scope, "method": "GET"}
            send = _without_body(send)

        async def send_with_id(message: Message) -> None:
            nonlocal status
            if message["type"] == "http.response.start":
                status = int(message["status"])
                # The response of another service may contain it already.
                others = [header for header in message["headers"] if header[0].lower() != CORRELATION_ID]
                message = {**message, "headers": [*others, (CORRELATION_ID, correlation_id.encode())]}
            await send(message)

        try:
            await app(scope, receive, send_with_id)
        finally:
            record_request(scope, method, status, perf_counter() - started)

    return middleware


def begin_request(scope: HTTPScope) -> str:
    """Bind the ids of a request, or new ones, to its log lines. Returns the correlation id."""
    # If a header is repeated, the last one counts.
    headers = {name.decode(): value.decode("latin-1") for name, value in scope["headers"] if name in _TRACE}
    correlation_id, _ = continue_trace(headers)
    return correlation_id


def _without_body(send: Send) -> Send:
    async def send_head(message: Message) -> None:
        if message["type"] == "http.response.start":
            await send(message)
            # Log endless responses when they start.
            await send({"type": "http.response.body", "body": b"", "more_body": False})

    return send_head


def record_request(scope: HTTPScope, method: str, status: int, seconds: float) -> None:
    """Log and measure a request after its response."""
    route = scope.get("path_template") or "unmatched"
    _request_seconds(method, route, f"{status // 100}xx").observe(seconds)
    if not scope["path"].startswith(_QUIET) and not is_successful_poll(scope, status):
        log.info(
            "request",
            method=method,
            path=path_for_logs(scope),
            status=status,
            ms=round(seconds * 1000, 2),
        )


def is_successful_poll(scope: HTTPScope, status: int) -> bool:
    """A call on behalf of a caller or a notification is not a poll, and brings their correlation id."""
    return (
        status < HTTPStatus.BAD_REQUEST
        and _has_option(scope, POLLED)
        and all(name != CORRELATION_ID for name, _ in scope["headers"])
    )


def path_for_logs(scope: Scope) -> str:
    """The path of a request without credentials and push tokens.

    A push token is found by its place, because no route matches if a caller has not encoded its slashes.
    """
    if _has_option(scope, UNLOGGED_PATH):
        return scope.get("path_template") or "unmatched"
    before = _BEFORE_PUSH_TOKEN.match(scope["path"])
    return f"{before[0]}…" if before else scope["path"]


def _has_option(scope: Scope, option: str) -> bool:
    has_route = "route_handler" in scope
    return has_route and bool(scope["route_handler"].opt.get(option))
