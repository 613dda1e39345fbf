"""Puts retention, erasure and the metrics of queues together."""

from datetime import timedelta
from functools import partial

import asyncpg

from tidings.client.http import RemoteProblem
from tidings.client.internal.users import UsersClient
from tidings.contracts.queues import topology
from tidings.gateway.access.app import AccessParts
from tidings.gateway.notifications.app import NotificationParts
from tidings.gateway.parts import Connections, Parts
from tidings.gateway.sending.cancel.ledger import CancelLedger
from tidings.gateway.upkeep.monitoring.gauges import HEALTH_TIMEOUT, gauge_readings
from tidings.gateway.upkeep.retention.erasures import (
    NEXT_ERASURE,
    HistoryEraser,
    receive_erasures,
    release_erasures,
)
from tidings.gateway.upkeep.retention.worker import RetentionWorker
from tidings.kit.audit.retention import audit_retention
from tidings.kit.jobs import Job, Wakeup


async def build_upkeep(
    connections: Connections, access: AccessParts, notifications: NotificationParts, ledger: CancelLedger
) -> Parts:
    """Build the jobs for retention and erasure, and the gauges.

    It first creates missing partitions, before anything is written to them.
    """
    settings = connections.settings
    database = connections.database
    retention = RetentionWorker(database, settings)
    await retention.make_partitions()
    users = UsersClient(connections.services()["users"])
    history = HistoryEraser(database, notifications.states, ledger)
    release = partial(release_erasures, database, connections.services()["users"])
    # Two jobs, so that other erasures are received while a long history is erased, and alternate with it.
    received = Wakeup()
    receive = partial(receive_erasures, history, users, access.merged_users.feed, received, release)
    apply = partial(history.apply_next, unsettled_after=timedelta(seconds=settings.erasure_seconds))
    erasing = partial(
        Job, waits="erasures_wait", failed="erasing_failed", outages=(RemoteProblem, asyncpg.PostgresError)
    )
    ageing = partial(
        Job,
        every=600,
        retry=1,
        waits="data_life_waits",
        failed="data_life_failed",
        outages=(asyncpg.PostgresError,),
    )
    return Parts(
        jobs=[
            erasing("receive_erasures", receive, every=settings.erasure_seconds, follows="users"),
            erasing("apply_erasures", apply, due=NEXT_ERASURE, wakeup=received, polls=True),
            ageing("retention", retention.delete, wakeup=retention.wakeup),
            # A job of its own, so that it does not wait while a large week is deleted.
            ageing("redaction", retention.redact),
            audit_retention(database, settings.audit_retention_days),
        ],
        readings=gauge_readings(
            database,
            connections.broker,
            topology(settings.retry_delays, without=settings.absent_channels),
            connections.services(HEALTH_TIMEOUT) | connections.front_ends(HEALTH_TIMEOUT),
        ),
    )
