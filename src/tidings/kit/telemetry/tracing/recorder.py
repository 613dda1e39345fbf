"""Records spans with OpenTelemetry's SDK, whose own thread sends them to a collector."""

import logging
import re
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import Token
from threading import Thread
from time import monotonic
from typing import Self

import structlog
from opentelemetry import trace
from opentelemetry.context import Context
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import OTELResourceDetector, Resource
from opentelemetry.sdk.trace import SpanProcessor, TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor

import tidings
from tidings.kit.telemetry.logs import TRACEPARENT, current_service, current_span
from tidings.kit.telemetry.tracing.spans import Attributes, SpanKind, TraceSpan, tracing

FLUSH_TIMEOUT = 2.0
"""How long the end of a process may wait until the collector has accepted the last spans."""
LOG_INTERVAL = 60.0
_NOISY_LOGGERS = (
    "opentelemetry.exporter.otlp.proto.http.trace_exporter",
    "opentelemetry.sdk._shared_internal",
)

log = structlog.get_logger(__name__)


@contextmanager
def open_recorder(service: str) -> Iterator[None]:
    """Record the spans of this process for as long as the block runs.

    They belong to `service`, or to `current_service` if the process runs several services.
    """
    for name in _NOISY_LOGGERS:
        logging.getLogger(name).addFilter(_LogRateLimiter())
    processor = BatchSpanProcessor(OTLPSpanExporter())
    tracing.begin = _Recorder(service, processor)
    log.info("tracing_on")
    try:
        yield
    finally:
        tracing.begin = None
        # By default, it would wait half a minute for a collector that is down.
        flush = Thread(target=processor.shutdown, daemon=True)
        flush.start()
        flush.join(FLUSH_TIMEOUT)


class _Recorder:
    """Starts OpenTelemetry spans from W3C `traceparent` values: one is the parent, several become links."""

    def __init__(self, service: str, processor: SpanProcessor) -> None:
        self._service = service
        self._processor = processor
        self._tracers: dict[str, trace.Tracer] = {}

    def __call__(
        self, name: str, kind: SpanKind, attributes: Attributes | None, traceparents: str | None
    ) -> TraceSpan:
        found = map(TRACEPARENT.fullmatch, (traceparents or "").split(","))
        parents = [_span_context(match) for match in found if match]
        context = Context()
        links = None
        if len(parents) == 1:
            context = trace.set_span_in_context(trace.NonRecordingSpan(parents[0]), context)
        else:
            links = [trace.Link(one) for one in parents]
        return _RecordedSpan(
            self._find_or_create_tracer().start_span(
                name, context, kind=trace.SpanKind[kind.name], attributes=attributes, links=links
            )
        )

    def _find_or_create_tracer(self) -> trace.Tracer:
        service = current_service.get() or self._service
        if service not in self._tracers:
            names = {"service.name": f"tidings-{service}", "service.version": tidings.__version__}
            resource = Resource.create({**names, **OTELResourceDetector().detect().attributes})
            provider = TracerProvider(resource=resource, shutdown_on_exit=False)
            provider.add_span_processor(self._processor)
            self._tracers[service] = provider.get_tracer("tidings", tidings.__version__)
        return self._tracers[service]


class _RecordedSpan(TraceSpan):
    """A span that is recorded. Spans that start inside its block are recorded below it."""

    __slots__ = ("_span", "_token")

    def __init__(self, span: trace.Span) -> None:
        self._span = span
        self._token: Token[str | None] | None = None

    def __enter__(self) -> Self:
        own = self._span.get_span_context()
        sampled = own.trace_flags & trace.TraceFlags.SAMPLED
        self._token = current_span.set(f"00-{own.trace_id:032x}-{own.span_id:016x}-{sampled:02x}")
        return self

    def __exit__(self, raised: type[BaseException] | None = None, *_rest: object) -> None:
        if self._token is not None:
            current_span.reset(self._token)
        if raised is not None:
            self.fail(raised.__name__)
        self._span.end()

    def rename(self, name: str) -> None:
        self._span.update_name(name)

    def note(self, attributes: Attributes) -> None:
        self._span.set_attributes(attributes)

    def fail(self, error_type: str) -> None:
        self._span.set_attribute("error.type", error_type)
        self._span.set_status(trace.StatusCode.ERROR)

    def discard(self) -> None:
        self._span = trace.INVALID_SPAN  # the SDK only exports spans that end


class _LogRateLimiter(logging.Filter):
    """Logs only one line a minute, because a collector may be down for a whole night."""

    def __init__(self) -> None:
        super().__init__()
        self._next = 0.0

    def filter(self, _record: logging.LogRecord) -> bool:
        if monotonic() < self._next:
            return False
        self._next = monotonic() + LOG_INTERVAL
        return True


def _span_context(match: re.Match[str]) -> trace.SpanContext:
    trace_id, span_id, flags = (int(part, 16) for part in match.groups())
    return trace.SpanContext(trace_id, span_id, is_remote=True, trace_flags=trace.TraceFlags(flags))
