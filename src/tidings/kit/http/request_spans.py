"""A span for each request to a service, by OpenTelemetry's conventions for HTTP servers.

https://opentelemetry.io/docs/specs/semconv/http/http-spans/
"""

from http import HTTPMethod, HTTPStatus

from litestar.datastructures import Headers
from litestar.enums import ScopeType
from litestar.types import ASGIApp, Message, Receive, Scope, Send

from tidings.kit.http.requests import is_successful_poll
from tidings.kit.telemetry.tracing.spans import SpanKind, remote_span, unsampled

METHODS = frozenset(HTTPMethod)
UNTRACED = ("/health", "/metrics")
"""Paths that monitoring requests every few seconds."""


def trace_requests(app: ASGIApp) -> ASGIApp:
    """Middleware that records a tracing span for each HTTP request.

    It must run before any middleware that uses the trace.
    """

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != ScopeType.HTTP:
            await app(scope, receive, send)
            return
        if scope["path"].startswith(UNTRACED):
            with unsampled():
                await app(scope, receive, send)
            return
        method = scope["method"] if scope["method"] in METHODS else "_OTHER"
        known = {"http.request.method": method, "url.scheme": scope["scheme"]}
        with remote_span(method, SpanKind.SERVER, known, Headers.from_scope(scope)) as span:

            async def send_and_record_status(message: Message) -> None:
                if message["type"] == "http.response.start":
                    status = int(message["status"])
                    span.note({"http.response.status_code": status})
                    if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
                        span.fail(str(status))
                    elif is_successful_poll(scope, status):
                        span.discard()
                await send(message)

            try:
                await app(scope, receive, send_and_record_status)
            finally:
                # A path may contain an address or a signed link. Its template never does.
                route = scope.get("path_template")
                span.note({"url.path": route or "REDACTED"})
                if route:
                    span.note({"http.route": route})
                    span.rename(f"{method} {route}")

    return middleware
