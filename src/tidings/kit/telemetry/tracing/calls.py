"""A span for each request that aiohttp sends, by OpenTelemetry's conventions for HTTP clients.

https://opentelemetry.io/docs/specs/semconv/http/http-spans/
"""

from http import HTTPStatus
from types import SimpleNamespace

import aiohttp

from tidings.kit.telemetry.logs import current_span
from tidings.kit.telemetry.tracing.spans import SpanKind, TraceSpan, span, tracing


def client_trace_configs() -> list[aiohttp.TraceConfig]:
    """The aiohttp hooks that record a span for each outgoing HTTP request; none if tracing is off."""
    if tracing.begin is None:
        return []
    config = aiohttp.TraceConfig()
    config.on_request_start.append(_start_request_span)
    config.on_request_end.append(_end_request_span)
    config.on_request_exception.append(_fail_request_span)
    return [config]


async def _start_request_span(
    _session: aiohttp.ClientSession, call: SimpleNamespace, sent: aiohttp.TraceRequestStartParams
) -> None:
    if sent.method == "GET" and current_span.get() is None:
        call.span = TraceSpan()  # a poll, which belongs to no request and no notification
        return
    known: dict[str, str | int] = {
        "http.request.method": sent.method,
        "server.address": sent.url.host or "",
        "server.port": sent.url.port or 0,
        # A path may contain an address, or the credential itself, as for Web Push.
        "url.full": f"{sent.url.origin()}/REDACTED",
    }
    call.span = span(sent.method, SpanKind.CLIENT, known).__enter__()
    # Only our own services get the header. Systems of other companies do not belong to the trace.
    if "traceparent" in sent.headers:
        sent.headers["traceparent"] = current_span.get() or ""


async def _end_request_span(
    _session: aiohttp.ClientSession, call: SimpleNamespace, ended: aiohttp.TraceRequestEndParams
) -> None:
    status = ended.response.status
    call.span.note({"http.response.status_code": status})
    if status >= HTTPStatus.BAD_REQUEST:
        call.span.fail(str(status))
    call.span.__exit__()


async def _fail_request_span(
    _session: aiohttp.ClientSession, call: SimpleNamespace, failed: aiohttp.TraceRequestExceptionParams
) -> None:
    timeout = (call.trace_request_ctx or {}).get("timeout")  # aiohttp only sees that it cancels the call
    call.span.__exit__(TimeoutError if timeout and timeout.expired() else type(failed.exception))
