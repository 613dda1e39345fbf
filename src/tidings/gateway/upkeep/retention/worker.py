"""Creates new partitions, and deletes and redacts old records."""

from collections.abc import Awaitable, Callable, Iterable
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
from tidings.gateway.upkeep.retention import partitions
from tidings.gateway.upkeep.retention.partitions import MAX_KEPT, WEEK, Busy, Partition, PartitionStore, Week
from tidings.gateway.upkeep.retention.store import RetentionStore
from tidings.kit.errors import Unavailable
from tidings.kit.ids import first_id_at, now
from tidings.kit.jobs import Wakeup
from tidings.kit.postgres.database import Database

WEEKS_AHEAD: Final = 4
TRY_AGAIN_SECONDS: Final = 5.0
"""Delay if the tables were in use. For a drop, it doubles with each failure, up to 320 s."""
DROP_TRIES: Final = 3
SMALL_WEEK: Final = 64_000
LONGEST_ROW: Final = 3_000
"""Bytes. A week is only replaced if it is larger than its replacement can be, so this is not repeated."""
BATCH: Final = 500
FILES_BATCH: Final = 20
"""A small batch, because each file can have 10 MiB."""
RECIPIENTS_BATCH: Final = 5_000
"""A large batch, because a broadcast can have a million recipients, and each is a short row."""
COUNTED_OUTSIDE: Final = 10_000
COUNTS_KEPT: Final = timedelta(days=400)
"""Statistics contain no personal data, and last year's are useful for comparison."""
CANCELS_KEPT: Final = timedelta(days=400)
"""A cancel by `replace_key` must outlast the outbox rows that wait for their time. It only stores a hash."""
_NIL: Final = UUID(int=0)

Step = Callable[[], Awaitable[object]]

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
        self._failures: dict[tuple[Partition, type[Busy]], int] = {}
        self.wakeup = Wakeup()

    async def delete(self) -> None:
        """Delete all data past its retention period. Also create the coming weeks' table partitions."""
        steps: list[Step] = [self.make_partitions]
        if self._delete_after is not None:
            oldest = now() - self._delete_after
            steps += [
                partial(self._apply_retention, one, oldest) for one in await self._partitions.partitions()
            ]
            steps.append(self._removal_step("broadcast_recipients", oldest, RECIPIENTS_BATCH))
            tables = ("broadcasts", "dead_letters", "replay_jobs", "past_removals", "schedules")
            steps += [self._removal_step(table, oldest) for table in tables]
            # Each search would otherwise pass all files of the week that is not old enough yet.
            steps.append(self._removal_step("attachments", Week.of(oldest).monday, FILES_BATCH))
        steps.append(self._removal_step("cancelled_keys", now() - CANCELS_KEPT))
        for counts in (self._outcomes, self._results):
            steps.append(partial(_run_batches, REMOVED.labels("counts"), counts.remove, now() - COUNTS_KEPT))
        await _run_all(steps)

    async def redact(self) -> None:
        """Redact everything that is old enough, and delete shared content that is no longer used."""
        steps: list[Step] = []
        if self._redact_after is not None:
            oldest = now() - self._redact_after
            store = self._redaction
            steps += [
                partial(_run_batches, REDACTED.labels(what), work, oldest, size)
                for what, work, size in (
                    ("notifications", store.redact_notifications, BATCH),
                    ("notifications", lambda _, limit: store.redact_deferred(limit=limit), BATCH),
                    ("dead_letters", store.redact_dead_letters, BATCH),
                    ("broadcasts", store.redact_broadcasts, BATCH),
                )
            ]
        terms = [term for term in (self._delete_after, self._redact_after) if term]
        if terms:
            steps.append(self._removal_step("shared_parts", now() - min(terms)))
        await _run_all(steps)

    async def make_partitions(self) -> None:
        """Create the partitions of this week and the next four. Until then, rows go to the default one."""
        weeks = [*Week.of(now()).following(WEEKS_AHEAD)]
        try:
            made = await self._partitions.make(weeks)
            outside = await self._partitions.rows_outside(COUNTED_OUTSIDE)
        except (Busy, Unavailable, asyncpg.PostgresError) as error:
            log.warning("partitions_wait", error=str(error))
            self.wakeup.wake_in(TRY_AGAIN_SECONDS)
            return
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

    async def _apply_retention(self, partition: Partition, oldest: datetime) -> None:
        """Delete the old notifications of a partition, if possible by dropping it."""
        if partition.end is not None and partition.end <= first_id_at(oldest):
            try:
                await self._drop_or_prune(partition, oldest)
            except Busy as error:
                key = partition, type(error)
                failures = self._failures.get(key, 0) + 1
                self._failures[key] = failures
                report = log.info if failures < DROP_TRIES else log.warning
                report("partition_in_use", partition=partition.suffix, error=str(error), failures=failures)
                # A backup or an index build ends, but requests may interrupt every try.
                if failures >= DROP_TRIES and isinstance(error, partitions.Interrupted):
                    await self._remove_rows(partition, oldest)
                else:
                    self.wakeup.wake_in(TRY_AGAIN_SECONDS * 2 ** min(failures - 1, 6))
        elif partition.first is None:
            # A week is only dropped once all of it is old, but the default partition is not a week.
            await self._remove_rows(partition, oldest)

    async def _drop_or_prune(self, partition: Partition, oldest: datetime) -> None:
        """Drop an expired partition if that is worthwhile. Otherwise delete its old rows, or wait."""
        count_notifications_to_keep = partial(self._partitions.count_notifications_to_keep, partition)
        kept = await count_notifications_to_keep(oldest)
        monday = Week.of(oldest).monday + WEEK
        if not kept or (kept <= MAX_KEPT and partition.size > SMALL_WEEK + kept * LONGEST_ROW):
            count = await self._partitions.drop(partition, unchanged_since=oldest)
            DROPPED.inc()
            REMOVED.labels("notifications").inc(count)
            log.info("partition_dropped", partition=partition.suffix, notifications=count)
        # Deleting rows costs as much as writing them, so wait if a drop is possible within a week.
        elif kept <= MAX_KEPT or await count_notifications_to_keep(monday) > MAX_KEPT:
            await self._remove_rows(partition, oldest)

    async def _remove_rows(self, partition: Partition, oldest: datetime) -> None:
        """Delete a partition's old, finished notifications in batches."""
        after: UUID | None = _NIL
        count = 0
        while after is not None:
            ids = await self._retention.remove_settled(partition, older_than=oldest, after=after, limit=BATCH)
            REMOVED.labels("notifications").inc(len(ids))
            count = count + len(ids)
            after = ids[-1] if len(ids) == BATCH else None
        if count:
            log.info("notifications_removed", partition=partition.suffix, count=count)

    def _removal_step(self, table: str, oldest: datetime, size: int = BATCH) -> Step:
        """A step that deletes a table's rows from before `oldest`, in batches of `size`."""
        remove = partial(self._retention.remove, table)
        return partial(_run_batches, REMOVED.labels(table), remove, oldest, size)


async def _run_all(steps: Iterable[Step]) -> None:
    """Run each step, even if others fail. The first error is raised at the end."""
    errors = []
    for step in steps:
        try:
            await step()
        except Exception as error:  # noqa: BLE001 - raised below
            errors.append(error)
    if errors:
        raise errors[0]


async def _run_batches(
    counter: Counter, work: Callable[..., Awaitable[int]], oldest: datetime, size: int = BATCH
) -> None:
    """Repeat the clean-up `work` for data from before `oldest`, until it handles fewer than `size` rows."""
    count = size
    while count == size:
        count = await work(oldest, limit=size)
        counter.inc(count)
