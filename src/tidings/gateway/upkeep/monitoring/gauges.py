"""Metrics that are read from PostgreSQL and the broker at each scrape."""

import asyncio
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import product
from math import nan

from prometheus_client import Gauge

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.results import ResultSplit
from tidings.gateway.history.results.store import ResultQuery, ResultStore
from tidings.gateway.history.statistics.periods import span_asked_for
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.upkeep.monitoring.store import MonitoringStore
from tidings.kit.broker.port import Broker, BrokerTopology
from tidings.kit.http.requests import REQUEST_SECONDS
from tidings.kit.ids import now
from tidings.kit.postgres.database import Database
from tidings.kit.telemetry.gauges import GaugeRefresher

HEALTH_TIMEOUT = 1.0
"""Time limit for a service's health check, shorter than the time limit of a scrape."""
MIN_COMPLAINTS = 3
"""Fewer complaints say nothing about a sender, even if their share is large."""
MAX_COMPLAINT_GROUPS = 200

OLDEST_WAITING = Gauge(
    "tidings_oldest_waiting_seconds",
    "For how long the oldest notification of a lane has been due without a first attempt",
    ["channel", "priority"],
)
OLDEST_HELD = Gauge(
    "tidings_oldest_held_seconds",
    "For how long the oldest notification on hold (`parked`) or being retried (`retrying`) has been due",
    ["channel", "priority", "status", "reason"],
)
SERVICE_RESPONDS = Gauge(
    "tidings_service_answers", "Whether a service responds to the gateway: 1 or 0", ["service"]
)
CALLBACKS_FAILING = Gauge(
    "tidings_callbacks_failing_seconds",
    "How long the callback endpoint with the oldest failure has been failing",
)
COMPLAINTS = Gauge(
    "tidings_complaint_ratio",
    "Share of the last day's notifications that were reported as spam, from three complaints",
    ["split", "name"],
)
MESSAGES = Gauge(
    "tidings_queue_messages",
    "Messages in a queue that wait for a consumer. RabbitMQ counts a bundle of notifications as one",
    ["queue"],
)
CONSUMERS = Gauge("tidings_queue_consumers", "Consumers of a queue", ["queue"])

for _route in ("/v1/notifications", "/v1/notifications/batch"):
    REQUEST_SECONDS.labels("POST", _route, "5xx")  # so that the first ones of a process show as an increase


def gauge_readings(
    database: Database, broker: Broker, topology: BrokerTopology, services: Mapping[str, ServiceHttp]
) -> Sequence[GaugeRefresher]:
    """All gauges, each read independently of the others. `services` are those that the gateway calls."""
    store = MonitoringStore(database)
    queues = [*(spec.name for spec in topology.queues), topology.failed_queue]

    async def read_oldest_waits() -> None:
        found = {(wait.channel, wait.priority): wait.seconds for wait in await store.waits()}
        for lane in product(Channel, Priority):
            OLDEST_WAITING.labels(*lane).set(max(0.0, found.get(lane, 0.0)))

    async def read_callback_failures() -> None:
        starts = [one.health.since for one in await EndpointStore(database).with_problems()]
        CALLBACKS_FAILING.set(max(((now() - since).total_seconds() for since in starts if since), default=0))

    async def read_queue_counts() -> None:
        for queue in queues:
            counts = await broker.counts(queue)
            MESSAGES.labels(queue).set(counts.waiting)
            CONSUMERS.labels(queue).set(counts.consumers)

    def clear_queue_counts() -> None:
        MESSAGES.clear()
        CONSUMERS.clear()

    return [
        GaugeRefresher(read_oldest_waits, OLDEST_WAITING.clear),
        GaugeRefresher(partial(_read_held, store), OLDEST_HELD.clear),
        GaugeRefresher(partial(_read_service_health, services), SERVICE_RESPONDS.clear),
        GaugeRefresher(read_callback_failures, partial(CALLBACKS_FAILING.set, nan)),
        GaugeRefresher(partial(_read_complaints, ResultStore(database)), COMPLAINTS.clear),
        GaugeRefresher(read_queue_counts, clear_queue_counts),
    ]


async def _read_held(store: MonitoringStore) -> None:
    """Update the gauge for the age of the oldest parked or retrying notifications."""
    found = await store.held()
    OLDEST_HELD.clear()
    for one in found:
        OLDEST_HELD.labels(one.channel, one.priority, one.status, one.reason).set(max(0.0, one.seconds))


async def _read_complaints(results: ResultStore) -> None:
    """Update the gauge for the last day's spam complaint ratio, by sender and mailbox provider."""
    day = [span_asked_for(None, None, at=now())]
    shares = {}
    for split in (ResultSplit.SENDER, ResultSplit.MAILBOX_PROVIDER):
        wanted = ResultQuery(sandbox=False, filters={}, split=split)
        found = await results.read(day, wanted, limit=MAX_COMPLAINT_GROUPS)
        for (name, _), (counts, share) in found.items():
            if name and counts.complained >= MIN_COMPLAINTS:
                shares[split, name] = share.complained or 0.0
    COMPLAINTS.clear()
    for labels, value in shares.items():
        COMPLAINTS.labels(*labels).set(value)


async def _read_service_health(services: Mapping[str, ServiceHttp]) -> None:
    found = await asyncio.gather(*map(_is_responding, services.values()))
    for name, responded in zip(services, found, strict=True):
        SERVICE_RESPONDS.labels(name).set(responded)


async def _is_responding(service: ServiceHttp) -> bool:
    try:
        await service.call("GET", "/health/live")
    except RemoteUnavailable, RemoteProblem:
        return False
    return True
