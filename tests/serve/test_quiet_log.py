"""The log and the traces of `tidings serve` show requests and failures, and not its own polls."""

import json
import secrets

import pytest

from support.collector import collecting_spans
from support.hosted import served_stack
from support.polling import eventually
from support.servers import SERVICE_SECRET
from tidings.kit.postgres.urls import connected
from tidings.kit.security.auth import ServiceTokens

pytestmark = pytest.mark.expensive

POLLED_PATHS = ("/changes", "/erasures", "/moves")
POLLED_TABLES = ("destination_news", "erasures", "moves")
SCANS = """
select relname, seq_scan + idx_scan from pg_stat_user_tables where schemaname = 'users' and relname = any($1)
"""


@pytest.fixture(scope="module")
def collector():
    with collecting_spans() as collector:
        yield collector


@pytest.fixture(scope="module")
async def stack(collector):
    tracing = {"OTEL_EXPORTER_OTLP_ENDPOINT": collector.url, "OTEL_BSP_SCHEDULE_DELAY": "100"}
    async with served_stack(TIDINGS_SERVICE_SECRET=SERVICE_SECRET, **tracing) as stack:
        yield stack


def lines_of(stack):
    return [json.loads(line) for line in stack.output.splitlines(keepends=True) if line.endswith("}\n")]


def own_url(stack, service):
    """The address of a service behind the public port."""
    ports = (
        one["port"] for one in lines_of(stack) if (one["event"], one["service"]) == ("listening", service)
    )
    return f"http://127.0.0.1:{next(ports)}"


async def mark_log(stack):
    """Cause a line in the log. Returns its position."""
    mark = secrets.token_hex(8)
    await stack.http.get(f"{stack.gateway}/v1/api-keys/current", headers={"X-Correlation-Id": mark})
    await eventually(lambda: any(one.get("correlation_id") == mark for one in lines_of(stack)))
    return [one.get("correlation_id") for one in lines_of(stack)].index(mark)


async def mark_spans(stack, collector):
    """Cause a span. Returns its position."""
    trace_id = secrets.token_hex(16)
    headers = {"traceparent": f"00-{trace_id}-{secrets.token_hex(8)}-01"}
    await stack.http.get(f"{stack.gateway}/v1/api-keys/current", headers=headers)
    await eventually(lambda: bool(collector.of_trace(trace_id)))
    return [one.trace_id for one in collector.spans].index(trace_id)


async def watch_polls(stack, collector):
    """The names of the spans, and the lines of the log, during a health check and one round of all polls."""
    first_span = await mark_spans(stack, collector)
    start = await mark_log(stack)
    assert (await stack.http.get(f"{stack.gateway}/health/ready")).is_success
    async with connected(stack.ready["database"]) as database:
        before = dict(await database.fetch(SCANS, POLLED_TABLES))

        async def has_polled():
            return all(count > before[table] for table, count in await database.fetch(SCANS, POLLED_TABLES))

        await eventually(has_polled)
    end = await mark_log(stack)
    last_span = await mark_spans(stack, collector)
    return {one.name for one in collector.spans[first_span:last_span]}, lines_of(stack)[start + 1 : end]


async def test_idle_process_logs_and_traces_nothing(stack, collector):
    """Polls and health checks leave no line or span. The inbox polls only once the user service listens."""
    await watch_polls(stack, collector)  # the work that follows the start ends meanwhile
    spans, lines = await watch_polls(stack, collector)
    assert spans == {"GET /v1/api-keys/current"}
    assert [one for one in lines if one["event"] != "consumer_started"] == []
    assert [one for one in lines_of(stack) if one.get("path") in POLLED_PATHS] == []
    assert [one for one in lines_of(stack) if one["service"] == "inbox" and "retry" in one["event"]] == []


@pytest.mark.parametrize(
    ("query", "ids", "status"), [("", {"X-Correlation-Id": "order-7"}, 200), ("after=x", {}, 422)]
)
async def test_polled_path_keeps_other_lines(stack, query, ids, status):
    """A request on behalf of a caller is logged with its correlation id, and so is a poll that fails."""
    token = ServiceTokens("gateway", SERVICE_SECRET).sign("users", ["erasures:read"])
    headers = {"Authorization": f"Bearer {token}", **ids}
    response = await stack.http.get(f"{own_url(stack, 'users')}/erasures/pending?{query}", headers=headers)
    assert response.status_code == status
    await mark_log(stack)
    found = [
        one for one in lines_of(stack) if one.get("correlation_id") == response.headers["X-Correlation-Id"]
    ]
    assert [(one["path"], one["status"]) for one in found if one["event"] == "request"] == [
        ("/erasures/pending", status)
    ]
