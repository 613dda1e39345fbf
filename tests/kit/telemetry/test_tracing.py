"""Recording spans with OpenTelemetry, and the problems that can prevent it."""

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextvars import copy_context

import pytest
from litestar import Litestar, get
from litestar.params import FromPath

from support.answering import answering
from support.collector import Collector, TakenSpan, collecting_spans
from support.polling import eventually
from support.servers import SERVICE_SECRET, client_of
from tidings.client.http import RemoteUnavailable, ServiceHttp, open_session
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.errors import Unavailable
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.security.auth import Authenticator, ServiceTokens
from tidings.kit.telemetry.logs import current_service, trace_headers
from tidings.kit.telemetry.tracing.export import open_tracing
from tidings.kit.telemetry.tracing.spans import SpanKind, remote_span, span

pytestmark = pytest.mark.expensive

TRACE_ID, SPAN_ID = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
TRACEPARENT = f"00-{TRACE_ID}-{SPAN_ID}-01"
ENDPOINT = "OTEL_EXPORTER_OTLP_ENDPOINT"

# Import the modules that every worker needs. Then open tracing without the variables, and without the
# package.
PROCESS = """
import sys
import tidings.delivery.worker
from tidings.kit.telemetry.logs import configure_logging
from tidings.kit.telemetry.tracing.export import open_tracing
with open_tracing("example", {}):
    print([name for name in ("opentelemetry.sdk.trace", "opentelemetry.exporter") if name in sys.modules])
configure_logging("example")
sys.modules["opentelemetry"] = None
with open_tracing("example", {"OTEL_EXPORTER_OTLP_ENDPOINT": "http://127.0.0.1:9"}):
    print("at work")
"""
# Record a span, and end after a line of input.
PROCESS_WITH_SPAN = """
import os, sys
from tidings.kit.telemetry.tracing.export import open_tracing
from tidings.kit.telemetry.tracing.spans import span
with open_tracing("example", os.environ):
    with span("work"):
        pass
    input()
"""


@pytest.fixture
def collector(monkeypatch: pytest.MonkeyPatch) -> Iterator[Collector]:
    """A collector, named in the environment."""
    with collecting_spans() as collector:
        monkeypatch.setenv(ENDPOINT, collector.url)
        yield collector


def recorded(collector: Collector, work: Callable[[], object]) -> list[TakenSpan]:
    """The spans of some work. They are there, because the end of a process waits for them."""
    with open_tracing("example", os.environ):
        work()
    return collector.spans


def test_tracing_is_off_by_default() -> None:
    """Nothing of it is loaded without its variables. If a package is missing, the log names it."""
    run = subprocess.run([sys.executable, "-c", PROCESS], capture_output=True, check=True, text=True)
    loaded, warning, goes_on = run.stdout.splitlines()
    assert (loaded, goes_on) == ("[]", "at work")
    assert json.loads(warning)["event"] == "tracing_off"
    assert "pip install 'tidings-….whl[tracing]'" in json.loads(warning)["detail"]


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("OTEL_SDK_DISABLED", "true"),
        ("OTEL_TRACES_EXPORTER", "none"),
        ("OTEL_TRACES_EXPORTER", "zipkin"),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"),
    ],
)
def test_tracing_needs_supported_variables(
    collector: Collector, monkeypatch: pytest.MonkeyPatch, name: str, value: str
) -> None:
    """An endpoint is not enough if another variable turns tracing off or is not supported."""
    monkeypatch.setenv(name, value)
    assert recorded(collector, lambda: span("work").__exit__()) == []


def test_span_continues_received_trace(collector: Collector) -> None:
    """A span is below the one in the headers, and forwarded headers name the span."""

    def work() -> None:
        with remote_span("handle", SpanKind.CONSUMER, {"count": 3}, {"traceparent": TRACEPARENT}):
            sent.update(trace_headers())
            with span("step"):
                pass

    sent: dict[str, str] = {}
    step, handle = recorded(collector, work)
    assert (handle.service, handle.trace_id, handle.parent_id) == ("tidings-example", TRACE_ID, SPAN_ID)
    assert (handle.kind, handle.attributes) == ("CONSUMER", {"count": 3})
    assert (step.trace_id, step.parent_id) == (TRACE_ID, handle.span_id)
    assert sent["traceparent"] == f"00-{TRACE_ID}-{handle.span_id}-01"


def test_services_of_one_process(collector: Collector) -> None:
    """Where a process runs several services, each span belongs to the service that did the work."""

    def work() -> None:
        for service in ("users", "email"):
            context = copy_context()
            context.run(current_service.set, service)
            context.run(lambda: span("work").__exit__())

    assert {one.service for one in recorded(collector, work)} == {"tidings-users", "tidings-email"}


def test_span_contains_only_type_of_error(collector: Collector) -> None:
    """The message of an exception may quote a user's text, so it is left out."""

    def work() -> None:
        with pytest.raises(ValueError, match="Ada"), span("work"):
            raise ValueError("no mailbox for Ada")

    (failed,) = recorded(collector, work)
    assert (failed.failed, failed.attributes) == (True, {"error.type": "ValueError"})


async def test_batch_is_linked_to_all_callers(collector: Collector) -> None:
    """The work of a batch belongs to its only caller's span, or has its own trace with links to all."""

    async def flush(items: list[int]) -> list[int]:
        with span(f"{len(items)} at once"):
            return items

    async def call(batcher: Batcher[int, int], trace_id: str) -> None:
        headers = {"traceparent": f"00-{trace_id}-{SPAN_ID}-01"}
        with remote_span("call", SpanKind.SERVER, {}, headers):
            await batcher.submit(0)

    with open_tracing("example", os.environ):
        batcher = Batcher(flush)
        await asyncio.gather(*(call(batcher, digit * 32) for digit in "123"))
        await call(batcher, "4" * 32)
    by_name = {one.name: one for one in collector.spans}
    joint, alone = by_name["3 at once"], by_name["1 at once"]
    assert (alone.trace_id, alone.links) == ("4" * 32, ())
    assert joint.trace_id not in {"1" * 32, "2" * 32, "3" * 32}
    assert sorted(joint.links) == ["1" * 32, "2" * 32, "3" * 32]


def test_sampling_decision_is_forwarded(collector: Collector, monkeypatch: pytest.MonkeyPatch) -> None:
    """If the sampler leaves a trace out, the headers for later services say so."""
    monkeypatch.setenv("OTEL_TRACES_SAMPLER", "parentbased_traceidratio")
    monkeypatch.setenv("OTEL_TRACES_SAMPLER_ARG", "0")
    sent: dict[str, str] = {}

    def work() -> None:
        with span("work"):
            sent.update(trace_headers())

    assert recorded(collector, work) == []
    assert sent["traceparent"].endswith("-00")


def test_service_name_from_environment(collector: Collector, monkeypatch: pytest.MonkeyPatch) -> None:
    """If the environment names the service, this name is used."""
    monkeypatch.setenv("OTEL_SERVICE_NAME", "notifications")
    (one,) = recorded(collector, lambda: span("work").__exit__())
    assert one.service == "notifications"


@get("/people/{address:str}")
async def person(address: FromPath[str]) -> str:
    if address == "nobody":
        raise Unavailable("Later", code="engine_unavailable")
    return address


def new_app() -> Litestar:
    tokens = ServiceTokens("example", SERVICE_SECRET)
    return build_app(
        HttpApi(name="example", version="1", routes=[person]),
        authenticator=Authenticator(tokens),
        checks={},
        provides=[],
    )


async def test_request_spans_are_named_by_route(collector: Collector) -> None:
    """A path may contain an address. Health checks have no spans."""
    with open_tracing("example", os.environ):
        async with client_of(new_app()) as client:
            for path in (
                "/people/ada@example.com",
                "/people/nobody",
                "/peeple/ada@example.com",
                "/health/live",
            ):
                await client.get(path)
    found, failed, unknown = collector.spans
    assert (found.name, found.kind, found.failed) == ("GET /people/{address}", "SERVER", False)
    assert found.attributes == {
        "http.request.method": "GET",
        "http.response.status_code": 200,
        "http.route": "/people/{address}",
        "url.path": "/people/{address}",
        "url.scheme": "http",
    }
    assert (failed.failed, failed.attributes["error.type"]) == (True, "503")
    assert (unknown.name, unknown.attributes["url.path"]) == ("GET", "REDACTED")


async def test_call_without_a_response_is_recorded_as_a_time_out(collector: Collector) -> None:
    """The time limit cancels the call, but the span names the cause."""
    with open_tracing("example", os.environ):
        async with answering(None) as silent, open_session() as session:
            with span("work"), pytest.raises(RemoteUnavailable):
                await ServiceHttp(session, silent.url, lambda: "", seconds=0.05).call("GET", "/")
    assert [one.attributes.get("error.type") for one in collector.spans] == ["TimeoutError", None]


async def test_silent_collector_does_not_delay_shutdown(monkeypatch: pytest.MonkeyPatch) -> None:
    """A collector that never responds does not delay the end of the process."""
    async with answering(None) as silent:
        monkeypatch.setenv(ENDPOINT, silent.url)
        monkeypatch.setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "600")
        monkeypatch.setenv("OTEL_BSP_SCHEDULE_DELAY", "10")  # milliseconds
        # The SDK's thread keeps retrying after the shutdown, so in this process it would disturb later tests.
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-c", PROCESS_WITH_SPAN, stdin=subprocess.PIPE
        )
        try:
            await eventually(lambda: bool(silent.requests))
            async with asyncio.timeout(25):  # without our limit, the SDK would wait for 30 s
                await process.communicate(b"\n")
        finally:
            if process.returncode is None:
                process.kill()
                await process.communicate()
    assert process.returncode == 0
