"""Creates new partitions, and deletes and redacts old records."""

from collections.abc import Awaitable, Callable
from datetime import datetime, timedelta
from functools import partial
from typing import Final
from uuid import UUID

import asyncpg
import structlog
from prometheus_client import Counter, Gauge

from tidings.gateway.history.results.store import ResultStore
from tidings.gateway.history.statistics.store import OutcomeStore
from tidings.gateway.notifications.redaction import RedactionStore
from tidings.gateway.settings import GatewaySettings
from tidings.gateway.upkeep.retention.partitions import WEEK, Busy, Partition, PartitionStore, Week
from tidings.gateway.upkeep.retention.store import RetentionStore
from tidings.kit.database import Database
from tidings.kit.errors import Unavailable
from tidings.kit.ids import first_id_at, now
from tidings.kit.jobs import Wakeup

WEEKS_AHEAD: Final = 4
TRY_AGAIN_SECONDS: Final = 1.0
"""Delay if the tables were in use."""
BATCH: Final = 500
FILES_BATCH: Final = 20
"""A small batch, because each file can have 10 MiB."""
RECIPIENTS_BATCH: Final = 5_000
"""A large batch, because a broadcast can have a million recipients, and each is a short row."""
COUNTED_OUTSIDE: Final = 10_000
COUNTS_KEPT: Final = timedelta(days=400)
"""Statistics contain no personal data, and last year's are useful for comparison."""
_NIL: Final = UUID(int=0)

DROPPED = Counter("tidings_partitions_dropped_total", "Weekly partitions of notifications that were dropped")
REMOVED = Counter("tidings_removed_total", "Records deleted because of their age, by kind", ["what"])
REDACTED = Counter("tidings_redacted_total", "Records whose content was due for redaction, by kind", ["what"])
OUTSIDE = Gauge(
    "tidings_notifications_outside_partitions",
    "Notifications whose id belongs to a week without a partition, counted up to 10,000",
)
MADE_UNTIL = Gauge(
    "tidings_partitions_until_seconds", "End of the last partition in seconds since 1970; 0 if there is none"
)

log = structlog.get_logger(__name__)


class RetentionWorker:
    """Keeps notifications and their content for as long as the settings say. 0 days mean permanently."""

    def __init__(self, database: Database, settings: GatewaySettings) -> None:
        self._partitions = PartitionStore(database)
        self._retention = RetentionStore(database)
        self._redaction = RedactionStore(database)
        self._outcomes = OutcomeStore(database)
        self._results = ResultStore(database)
        self._delete_after = timedelta(days=settings.retention_days) or None
        self._redact_after = timedelta(days=settings.redact_after_days) or None
        self.wakeup = Wakeup()

    async def apply(self) -> None:
        """Create partitions, and delete and redact everything that is old enough."""
        done = await self.make_partitions()
        if self._delete_after is not None:
            done &= await self._retain(now() - self._delete_after)
        if self._redact_after is not None:
            await self._redact(now() - self._redact_after)
        if terms := [term for term in (self._delete_after, self._redact_after) if term]:
            remove = partial(self._retention.remove, "shared_parts")
            await _to_the_end(REMOVED.labels("shared_parts"), remove, now() - min(terms), BATCH)
        for counts in (self._outcomes, self._results):
            await _to_the_end(REMOVED.labels("counts"), counts.remove, now() - COUNTS_KEPT, BATCH)
        if not done:
            self.wakeup.wake_in(TRY_AGAIN_SECONDS)

    async def make_partitions(self) -> bool:
        """Create the partitions of this week and the next four; returns False if that has to wait.

        Meanwhile, new rows go to the default partition and are moved later.
        """
        weeks = [*Week.of(now()).following(WEEKS_AHEAD)]
        try:
            made = await self._partitions.make(weeks)
            outside = await self._partitions.rows_outside(COUNTED_OUTSIDE)
        except (Busy, Unavailable, asyncpg.PostgresError) as error:
            log.warning("partitions_wait", error=str(error))
            return False
        OUTSIDE.set(outside)
        MADE_UNTIL.set((weeks[-1].monday + WEEK).timestamp())
        if made:
            log.info("partitions_made", weeks=[week.suffix for week in made])
        if outside:
            log.warning(
                "notifications_outside_partitions",
                count=outside,
                advice="ids are made from the time, so compare the clocks of the machines",
            )
        return True

    async def _retain(self, oldest: datetime) -> bool:
        done = True
        for partition in await self._partitions.partitions():
            if partition.end is not None and partition.end <= first_id_at(oldest):
                done &= await self._drop(partition, oldest)
            elif partition.first is None:
                # The default partition contains more than a week. Other partitions are only dropped once all
                # of their week is old.
                await self._remove_rows(partition, oldest)
        for table, size in (
            ("dead_letters", BATCH),
            ("attachments", FILES_BATCH),
            ("replay_jobs", BATCH),
            ("past_removals", BATCH),
            ("schedules", BATCH),
            ("broadcast_recipients", RECIPIENTS_BATCH),
            ("broadcasts", BATCH),
        ):
            await _to_the_end(REMOVED.labels(table), partial(self._retention.remove, table), oldest, size)
        return done

    async def _drop(self, partition: Partition, oldest: datetime) -> bool:
        """Drop a partition, or delete its old rows; returns False if it is in use."""
        try:
            count = await self._partitions.drop(partition, unchanged_since=oldest)
        except Busy as error:
            log.info("partition_in_use", partition=partition.suffix, error=str(error))
            return False
        if count is None:
            await self._remove_rows(partition, oldest)
        else:
            DROPPED.inc()
            REMOVED.labels("notifications").inc(count)
            log.info("partition_dropped", partition=partition.suffix, notifications=count)
        return True

    async def _remove_rows(self, partition: Partition, oldest: datetime) -> None:
        after: UUID | None = _NIL
        count = 0
        while after is not None:
            ids = await self._retention.remove_settled(partition, older_than=oldest, after=after, limit=BATCH)
            REMOVED.labels("notifications").inc(len(ids))
            count, after = count + len(ids), ids[-1] if len(ids) == BATCH else None
        if count:
            log.info("notifications_removed", partition=partition.suffix, count=count)

    async def _redact(self, oldest: datetime) -> None:
        while count := await self._redaction.redact_notifications(oldest, limit=BATCH):
            REDACTED.labels("notifications").inc(count)
        while count := await self._redaction.redact_put_off(limit=BATCH):
            REDACTED.labels("notifications").inc(count)
        await _to_the_end(REDACTED.labels("dead_letters"), self._redaction.redact_dead_letters, oldest, BATCH)
        recipients = self._redaction.redact_recipients
        await _to_the_end(REDACTED.labels("broadcast_recipients"), recipients, oldest, RECIPIENTS_BATCH)
        await _to_the_end(REDACTED.labels("broadcasts"), self._redaction.redact_broadcasts, oldest, BATCH)


async def _to_the_end(
    counter: Counter, work: Callable[..., Awaitable[int]], oldest: datetime, size: int
) -> None:
    """Run batches until one is not full."""
    count = size
    while count == size:
        count = await work(oldest, limit=size)
        counter.inc(count)
