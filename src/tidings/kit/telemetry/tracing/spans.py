"""Starts spans. They are only recorded if `kit/telemetry/tracing/export` has turned tracing on.

Attributes contain ids and our own codes, but no addresses, paths, error messages or texts from users.
"""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from enum import Enum
from typing import Self

from tidings.kit.telemetry.logs import current_span, next_span

Attributes = Mapping[str, str | int]


class SpanKind(Enum):
    """The side of a call or message that a span describes, with OpenTelemetry's names."""

    INTERNAL = "internal"
    SERVER = "server"
    CLIENT = "client"
    PRODUCER = "producer"
    CONSUMER = "consumer"


class TraceSpan:
    """A tracing span that lasts as long as its `with` block. This base class records nothing."""

    __slots__ = ()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, raised: type[BaseException] | None = None, *_rest: object) -> None:
        """End the span. An exception is recorded as its error."""

    def rename(self, name: str) -> None:
        """Rename the span if its name is only known later."""

    def note(self, attributes: Attributes) -> None:
        """Add attributes."""

    def fail(self, error_type: str) -> None:
        """Mark the span as failed. `error_type` is one of a few codes."""

    def discard(self) -> None:
        """Do not export the span. It must have no spans below it."""


BeginSpan = Callable[[str, SpanKind, Attributes | None, str | None], TraceSpan]
"""The last argument is the `traceparent` of the parent, or of several spans as in `current_span`."""


class Tracing:
    """The recorder of this process's spans."""

    begin: BeginSpan | None = None


tracing = Tracing()
_UNRECORDED = TraceSpan()


def span(name: str, kind: SpanKind = SpanKind.INTERNAL, attributes: Attributes | None = None) -> TraceSpan:
    """Start a span below the current one.

    If there are several current spans, it is linked to each instead.
    """
    if tracing.begin is None:
        return _UNRECORDED
    return tracing.begin(name, kind, attributes, current_span.get())


def unsampled() -> AbstractContextManager[object]:
    """Run a block in a trace that is not sampled, so that no service exports spans for its calls."""
    if tracing.begin is None:
        return nullcontext()
    return current_span.set(next_span("").removesuffix("01") + "00")


def remote_span(name: str, kind: SpanKind, attributes: Attributes, headers: Mapping[str, str]) -> TraceSpan:
    """Start a span for a request or message with these headers. Without a trace, this starts a new one."""
    if tracing.begin is None:
        return _UNRECORDED
    return tracing.begin(name, kind, attributes, headers.get("traceparent"))
