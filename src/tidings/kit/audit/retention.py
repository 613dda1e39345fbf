"""Deletes old entries of an audit log, some at a time."""

from datetime import timedelta
from typing import Final

import asyncpg
import structlog
from prometheus_client import Counter

from tidings.kit.audit.store import AuditLog
from tidings.kit.ids import now
from tidings.kit.jobs import Job
from tidings.kit.postgres.database import Database

BATCH: Final = 2_000
"""Entries deleted at a time. This takes about 20 ms, during which writers of the log wait."""

DROPPED = Counter("tidings_audit_entries_dropped_total", "Entries older than the audit log is kept")

log = structlog.get_logger(__name__)


def audit_retention(database: Database, days: int) -> Job:
    """Build the background job that deletes audit log entries older than `days`; 0 keeps all.

    Several processes can run it at once: each entry is deleted and counted only once.
    """

    async def delete_expired_entries() -> bool:
        if not days:
            return False
        # Count whole days. The log then gets one entry a day about its deleted entries, not one each time.
        today = now().replace(hour=0, minute=0, second=0, microsecond=0)
        if count := await AuditLog(database).drop(before=today - timedelta(days=days), limit=BATCH):
            DROPPED.inc(count)
            log.info("audit_entries_dropped", count=count)
        return count > 0

    return Job(
        "audit_retention",
        delete_expired_entries,
        every=600,
        retry=1,
        waits="audit_retention_waits",
        failed="audit_retention_failed",
        outages=(asyncpg.PostgresError,),
    )
