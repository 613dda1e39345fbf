"""Puts the outbox relay together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta
from functools import partial
from typing import Final

from litestar import Litestar

import tidings
from tidings.client.http import RemoteProblem, open_session
from tidings.kit.diagnosis.check_runner import CheckRunner
from tidings.kit.http.monitoring import read_findings
from tidings.kit.http.process import Service, serving
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.jobs import Job, Jobs
from tidings.kit.security.auth import Authenticator, ServiceTokens
from tidings.outbox.client import RelayClient
from tidings.outbox.database import open_application_database
from tidings.outbox.diagnosis import OutboxChecks
from tidings.outbox.inspection import TableInspection
from tidings.outbox.settings import OutboxSettings
from tidings.outbox.store import OutboxStore
from tidings.outbox.worker import OutboxRelay

API = HttpApi(name="outbox", version=tidings.__version__, routes=[read_findings])

POLL_SECONDS: Final = 0.15
"""For each of the two senders. While one waits for the gateway, the other one uses the database."""


@asynccontextmanager
async def open_app(settings: OutboxSettings, *, background: bool = True) -> AsyncIterator[Litestar]:
    """The relay, and the application with its health. Without `background`, jobs only run on request."""
    async with open_application_database(settings.database_url) as database, open_session() as session:
        store = OutboxStore(database, settings.table)
        client = RelayClient(session, settings.gateway_url, settings.api_key)
        checks = OutboxChecks(store, TableInspection(database, settings.table), client, settings.table)
        jobs = Jobs("outbox", _build_jobs(settings, store, client))
        app = build_app(
            API,
            authenticator=Authenticator(ServiceTokens("outbox", *settings.service_secrets)),
            # An application's database that is down must not take the gateway in this process out of service.
            checks={},
            optional_checks={"table": checks.ping_table, "gateway": checks.ping_gateway},
            provides=[CheckRunner("outbox", checks.diagnostic_checks)],
            readings=[checks.reading],
        )
        app.state.jobs = jobs
        async with jobs.running(loops=background):
            yield app


def _build_jobs(settings: OutboxSettings, store: OutboxStore, client: RelayClient) -> list[Job]:
    relay = OutboxRelay(store, client, timedelta(seconds=settings.lease_seconds))
    job = partial(Job, waits="outbox_waits", failed="outbox_failed", outages=(RemoteProblem,))
    jobs = [
        job("send", relay.send_due, every=POLL_SECONDS, retry=1),
        job("follow", relay.follow, every=1),
        job("send_beside", relay.send_due, every=POLL_SECONDS, retry=1),
        job("overtake", relay.overtake, every=POLL_SECONDS, retry=1),
    ]
    if days := settings.retention_days:
        jobs.append(job("delete", partial(store.delete_finished, timedelta(days=days)), every=60))
    return jobs


SERVICE = Service("outbox", OutboxSettings, serving(open_app))
