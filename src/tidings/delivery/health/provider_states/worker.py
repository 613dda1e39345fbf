"""Shares the state of this worker's providers with other workers, and merges all of them."""

import asyncio
import os
import socket
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from math import inf
from time import monotonic
from typing import Any

import msgspec
import structlog
from redis.asyncio import Redis

from tidings.contracts.codes import Channel, Priority
from tidings.contracts.providers import BudgetLeft, ChannelStates
from tidings.contracts.worker_reports import REPORT_KEPT_SECONDS, worker_reports_key
from tidings.delivery.health.provider_states.gauges import register_gauges
from tidings.delivery.health.provider_states.reports import WorkerReport, build_worker_report
from tidings.delivery.health.provider_states.rules import merge_reports
from tidings.delivery.providers_file import Providers
from tidings.delivery.routing.routes import Routes
from tidings.kit.broker.port import Consumer
from tidings.kit.jobs import Job, Jobs
from tidings.kit.redis.report_exchange import ReportExchange
from tidings.kit.redis.servers import UNREACHABLE, redis_reason

REPORT_SECONDS = 5.0
IDLE_REPORT_SECONDS = 10.0
"""The interval of a worker without recent calls."""
SHORTEST_PAUSE = 0.25
"""The least seconds between two reports. While a provider is probed, its breaker changes with each call."""
STARTING_SECONDS = 2.0
"""New consumers are not reported for this time, because they are about to receive the waiting messages."""
_NOT_REPORTED = "provider_states_not_told"
WITHOUT_REDIS = "Redis does not answer, so only one worker is known"

log = structlog.get_logger(__name__)


class ChannelProviders:
    """Shares the health of a channel's providers among its workers. Deliveries never wait for it."""

    def __init__(self, channel: Channel, routes: Routes[Any, Any], file: Providers, redis: Redis) -> None:
        self._channel = channel
        self._routes = routes
        self._file = file
        self._exchange = ReportExchange(
            redis, worker_reports_key(channel), WorkerReport, seconds=REPORT_KEPT_SECONDS
        )
        self._worker = f"{socket.gethostname()}:{os.getpid()}"
        self._failed = False
        self._consumers: Mapping[Priority, Consumer] = {}
        self._consuming_since = inf
        for route in routes.by_name.values():
            register_gauges(channel, route)

    def report_consumers(self, consumers: Mapping[Priority, Consumer]) -> None:
        """Also report which messages these consumers hold, so that gateways do not requeue them."""
        self._consumers = consumers
        self._consuming_since = monotonic()

    async def read(self) -> ChannelStates:
        """Read the providers' health, merged over all workers; without Redis, from this worker only."""
        try:
            others = [one for one in await self._exchange.read() if one.worker != self._worker]
            gap = None
        except UNREACHABLE:
            others = []
            gap = WITHOUT_REDIS
        own = build_worker_report(self._worker, self._routes, self._file, has_ledger=gap is None)
        reports = [own, *others]
        budgets = {} if gap else await self._read_budgets()
        return ChannelStates(
            channel=self._channel,
            workers=len(reports),
            gap=gap,
            providers=merge_reports(self._channel, reports, budgets),
        )

    @asynccontextmanager
    async def reporting(self) -> AsyncIterator[None]:
        """Report to the other workers for as long as the block runs: regularly, and after each change."""
        job = Job(
            "provider_states",
            self._publish_report,
            every=IDLE_REPORT_SECONDS,
            pause=SHORTEST_PAUSE,
            wakeup=self._routes.wakeup,
            waits=_NOT_REPORTED,
        )
        async with Jobs(self._channel, [job]).running():
            yield
        with suppress(*UNREACHABLE):
            await self._exchange.withdraw(self._worker)

    async def _publish_report(self) -> None:
        # The end of a pause changes the state, too.
        self._routes.wakeup.wake_in(self._routes.next_pause_end())
        report = build_worker_report(self._worker, self._routes, self._file)
        if monotonic() > self._consuming_since + STARTING_SECONDS:
            lowest_ids = {priority: one.lowest_id for priority, one in self._consumers.items()}
            report = msgspec.structs.replace(report, lowest_ids=lowest_ids)
        if not report.lowest_ids or any(one.calls.calls for one in report.providers):
            self._routes.wakeup.start_interval(REPORT_SECONDS)
        try:
            await self._exchange.put(self._worker, report)
            self._failed = False
        except UNREACHABLE as error:
            if not self._failed:
                log.warning(_NOT_REPORTED, error=redis_reason(error))
            self._failed = True

    async def _read_budgets(self) -> dict[str, BudgetLeft]:
        routes = self._routes.by_name
        left = await asyncio.gather(*(route.budget.remaining() for route in routes.values()))
        return {name: one for name, one in zip(routes, left, strict=True) if one is not None}
