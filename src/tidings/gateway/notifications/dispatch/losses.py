"""Finds messages that the broker has lost, and requeues their notifications.

A message that is due waits in its queue, or a worker holds it, or its report is on the way to a gateway. It
only counts as lost if all three are ruled out, so a backlog or a slow provider causes no copies.
"""

from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final
from uuid import UUID

import structlog

from tidings.contracts.queues import FAILED_QUEUE, STATUS_QUEUE
from tidings.contracts.worker_reports import REPORT_KEPT_SECONDS, HeldMessages, worker_reports_key
from tidings.gateway.notifications.dispatch.overdue_store import EmptyQueue, ExpectedMessages, OverdueStore
from tidings.kit.broker.port import Broker
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.report_exchange import ReportExchange
from tidings.kit.redis.servers import UNREACHABLE

CONFIRM_SECONDS: Final = REPORT_KEPT_SECONDS
"""The pause between two checks. The second one only reads reports that workers wrote after the first."""
REQUEUED_AT_ONCE: Final = 1_000
_MAX_ID: Final = UUID("f" * 32)

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Inconclusive:
    """The result of a queue inspection that cannot prove that messages are lost, with the reason."""

    reason: str


class QueueInspector:
    """Asks the broker and the workers where overdue messages can be."""

    def __init__(self, broker: Broker, cache_url: str | None) -> None:
        self._broker = broker
        self._cache_url = cache_url

    async def inspect(self, expected: ExpectedMessages) -> EmptyQueue | Inconclusive:
        """Check whether overdue messages can still be in a queue, at a worker or in an unread report.

        The checks run in the order in which a message passes these stages.

        Raises:
            BrokerUnavailable: the broker is not responding.
        """
        queue = expected.queue
        has_delayed = await self._broker.delayed(queue) > 0
        counts = await self._broker.counts(queue)
        if counts.waiting:
            return Inconclusive(f"{queue} has a backlog")
        lowest_ids = await self._read_lowest_ids(expected)
        if len(lowest_ids) < counts.consumers:
            return Inconclusive(f"not all workers of {queue} have reported their messages to Redis")
        if await self._broker.depth(STATUS_QUEUE) or await self._broker.depth(FAILED_QUEUE):
            return Inconclusive("the gateway has not read all reports of the workers yet")
        held_from = min(lowest_ids, default=_MAX_ID)
        return EmptyQueue(expected, held_from, has_delayed, has_consumers=counts.consumers > 0)

    async def _read_lowest_ids(self, expected: ExpectedMessages) -> list[UUID]:
        """Read from Redis the lowest message id that each worker of a queue holds; empty if unknown."""
        if self._cache_url is None:
            return []
        key = worker_reports_key(expected.channel)
        with suppress(*UNREACHABLE, ValueError):  # A message of another program can have any id.
            async with open_redis(self._cache_url) as redis:
                reports = await ReportExchange(redis, key, HeldMessages, seconds=REPORT_KEPT_SECONDS).read()
            if all(expected.priority in one.lowest_ids for one in reports):
                return [UUID(one.lowest_ids[expected.priority] or _MAX_ID.hex) for one in reports]
        return []


class LossRecovery:
    """Requeues notifications that two checks in a row find lost. One check can miss a moving message."""

    def __init__(self, store: OverdueStore, inspector: QueueInspector) -> None:
        self._store = store
        self._inspector = inspector
        self._last_check: dict[str, EmptyQueue] = {}

    async def check_queues(self) -> None:
        """Inspect each queue with overdue notifications, and requeue those that are missing a second time."""
        earlier = self._last_check
        self._last_check = {}
        for expected in await self._store.count_by_queue():
            found = await self._inspector.inspect(expected) if expected.overdue else None
            # The reports of consumers show that Redis works, whose ledger prevents a second send.
            if isinstance(found, EmptyQueue) and found.has_consumers:
                self._last_check[expected.queue] = found
                if first := earlier.get(expected.queue):
                    await self._requeue_confirmed(first, found)

    async def _requeue_confirmed(self, first: EmptyQueue, second: EmptyQueue) -> None:
        """Requeue the notifications that are lost according to both inspections of a queue."""
        confirmed = replace(
            first,
            held_from=min(first.held_from, second.held_from),
            has_delayed=first.has_delayed or second.has_delayed,
        )
        while count := await self._store.requeue_lost(confirmed, limit=REQUEUED_AT_ONCE):
            log.warning("lost_messages_requeued", queue=first.expected.queue, count=count)
