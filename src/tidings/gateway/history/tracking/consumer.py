"""Stores status events from workers in timelines, in batches."""

import asyncio
import collections
from functools import cache, partial
from itertools import product

import msgspec
import structlog
from asyncpg import LockNotAvailableError
from prometheus_client import Counter, Histogram

from tidings.contracts.codes import Channel, Priority, Reason
from tidings.contracts.decoding import decode
from tidings.contracts.messages import StatusEvent, StatusReport
from tidings.gateway.history.tracking.store import TrackingStore
from tidings.kit.broker.port import Acknowledge, Delay, Delivery, Reject, Settlement
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.errors import Unavailable

DATABASE_DOWN_SECONDS = 1.0
LOCK_SECONDS = 1.0
"""The longest wait for a lock. The reports are then retried, so that one long lock blocks no others."""
CONCURRENCY = 100
EARLY_RECEIPT_PAUSES = (0.1, 0.2, 0.4, 0.8, 1.5, 2.0)
"""Seconds between the checks for the worker's report. They end, because the worker may have died."""

TRACKED = Counter("tidings_tracked_events_total", "Status events written", ["status"])
DUE_TO_SENT = Histogram(
    "tidings_due_to_sent_seconds",
    "From when a notification was due until a provider took it, but for those that waited for quiet hours",
    ["channel", "priority"],
    buckets=(1, 5, 10, 30, 60, 300, 900, 3600, 14400, 86400),
)
# All lanes exist from the start, so that the first sends of a process show as an increase.
_due_to_sent = cache(DUE_TO_SENT.labels)
for _lane in product(Channel, Priority):
    _due_to_sent(*_lane)

_Events = list[StatusEvent]

log = structlog.get_logger(__name__)


class StatusReportHandler:
    """Handles the messages in the status queue. Many reports share one transaction.

    Events of locked notifications wait in a second queue, so that they delay no others.

    A provider's receipt can overtake the worker's report, which names the recipient. Such a receipt waits for
    that report, so that its callback has the recipient.
    """

    def __init__(self, store: TrackingStore) -> None:
        self._store = store
        self._batches = Batcher(self._store_reports, max_size=50)
        store_after_locks = partial(self._store_reports, lock_seconds=LOCK_SECONDS)
        self._waiting = Batcher(store_after_locks, max_size=50)
        self._overdue = Batcher(partial(store_after_locks, skips_early=False), max_size=50)
        # The other half stays free for the workers' reports, for which the receipts wait.
        self._early_slots = asyncio.Semaphore(CONCURRENCY // 2)

    async def __call__(self, delivery: Delivery) -> Settlement:
        """Store a report. The message is acknowledged after the commit."""
        try:
            report = decode(delivery.message.body, StatusReport)
        except msgspec.DecodeError as error:
            log.warning("malformed_report", error=str(error))
            return Reject(Reason.MALFORMED_MESSAGE, str(error))
        try:
            left = await self._batches.submit(report.events)
            if left:
                left = await self._waiting.submit(left)
            if left and not self._early_slots.locked():
                left = await self._retry_early_receipts(left)
            if left:
                await self._overdue.submit(left)
        except Unavailable, LockNotAvailableError:
            return Delay(DATABASE_DOWN_SECONDS, counted=False)
        return Acknowledge()

    async def _retry_early_receipts(self, events: _Events) -> _Events:
        """Try again to store receipts until their workers have reported; returns the events still left."""
        async with self._early_slots:
            for pause in EARLY_RECEIPT_PAUSES:
                await asyncio.sleep(pause)
                events = await self._waiting.submit(events)
                if not events:
                    break
        return events

    async def _store_reports(
        self, reports: list[_Events], lock_seconds: float = 0, *, skips_early: bool = True
    ) -> list[_Events]:
        """Store the status events that workers have reported; returns those to try again, for each report.

        These are the events of locked notifications and, with `skips_early`, of those with early receipts.
        An unknown notification looks like a locked one, so its events are only dropped with `lock_seconds`.
        """
        events = [event for report in reports for event in report]
        result = await self._store.track(events, lock_seconds, skips_early=skips_early)
        stored = result.stored
        for sent in result.sends:
            _due_to_sent(sent.channel, sent.priority).observe(max(0.0, sent.seconds))
        counts = collections.Counter(event.status for event in events if event.notification_id in stored)
        for status, count in counts.items():
            TRACKED.labels(status).inc(count)
        if lock_seconds:
            return [[one for one in report if one.notification_id in result.early] for report in reports]
        return [[event for event in report if event.notification_id not in stored] for report in reports]
