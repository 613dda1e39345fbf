"""Publishes notifications from the table to the broker: immediately after the commit, or later by a sweeper.

A row keeps its `dispatch_at` until the broker has confirmed the message. If a
process dies before that, the sweeper of any gateway publishes the row. Sweepers also publish scheduled
notifications when they are due. Each queue has its own backlog and job on the fast path, and each priority
has its own sweeper, so that a full queue does not delay the others.
"""

import asyncio
from collections import defaultdict, deque
from collections.abc import Sequence
from datetime import timedelta
from time import monotonic

import msgspec
import structlog
from prometheus_client import Counter

from tidings.contracts.codes import Priority, Reason, Status
from tidings.contracts.messages import QUEUED_AT, StatusEvent, StatusReport
from tidings.contracts.queues import CRITICAL_QUEUES, STATUS_QUEUE, WORK_QUEUES
from tidings.gateway.notifications.dispatch.marks import QueuedMarks
from tidings.gateway.notifications.dispatch.store import Dispatch, DispatchStore
from tidings.kit.broker import PUBLISH_LIMIT
from tidings.kit.broker.port import Broker, BrokerUnavailable, Message
from tidings.kit.ids import new_id, now
from tidings.kit.jobs import Wakeup

BURST = 500
BURST_BYTES = 16 * 1024 * 1024
STEP = 125
"""How many rows are read at once. Each can have several MiB."""
BACKLOG_BYTES = 32 * 1024 * 1024
GATHER_SECONDS = 0.03
"""How long a busy fast path waits between two bursts. This makes fewer and larger bursts."""
LONG_GATHER_SECONDS = 0.1
"""The same after a burst of `LARGE_BURST` or more, so that bundles are full."""
LARGE_BURST = 16
MAX_MESSAGE_BYTES = 16 * 1024 * 1024
"""The limit of RabbitMQ 4. It closes the channel for a larger message, and does not confirm the others."""
LEASE = timedelta(seconds=30)
LONGEST_REST_SECONDS = 2.0
TRY_AGAIN = timedelta(seconds=2)
TO_PUBLISH = timedelta(seconds=PUBLISH_LIMIT)
"""The fast path publishes a notification only if this much time is left before a sweeper does."""

DISPATCHED = Counter("tidings_dispatched_total", "Messages confirmed by the broker", ["path"])

log = structlog.get_logger(__name__)


class FreshDispatches:
    """Committed notifications that wait for the next burst to one queue, up to a number of bytes."""

    def __init__(self) -> None:
        self._waiting: deque[Dispatch] = deque()
        self._size = 0
        self.wakeup = Wakeup()

    def add(self, dispatch: Dispatch) -> None:
        if self._size < BACKLOG_BYTES:
            self._waiting.append(dispatch)
            self._size += len(dispatch.body)
            self.wakeup.wake()

    def take(self) -> list[Dispatch]:
        burst = [self._waiting.popleft() for _ in range(min(BURST, len(self._waiting)))]
        self._size -= sum(len(one.body) for one in burst)
        if self._waiting:
            self.wakeup.wake()
        return burst


class NotificationDispatcher:
    """Publishes committed notifications, and has them marked as `queued`."""

    def __init__(self, store: DispatchStore, broker: Broker, *, bundled: bool) -> None:
        self._store = store
        self._bundled = bundled
        self._broker = broker
        self.marks = QueuedMarks(store)
        self.fresh = {queue: FreshDispatches() for queue in WORK_QUEUES}

    def hand_over(self, dispatch: Dispatch) -> None:
        """Publish soon. If the backlog of the queue is full, the sweeper publishes it."""
        self.fresh[dispatch.queue].add(dispatch)

    async def publish_fresh(self, queue: str) -> None:
        """Publish everything for a queue that was committed since the last burst: the fast path.

        If the broker is slow, it leaves older notifications to the sweepers, which would publish them too.
        """
        latest = now() + TO_PUBLISH
        burst = [one for one in self.fresh[queue].take() if one.due_at > latest]
        try:
            await self._publish(queue, burst, path="fresh")
        except BrokerUnavailable as error:
            log.warning("dispatch_failed", queue=queue, count=len(burst), error=str(error))
        if len(burst) > 1 and queue not in CRITICAL_QUEUES:
            await asyncio.sleep(GATHER_SECONDS if len(burst) < LARGE_BURST else LONG_GATHER_SECONDS)

    async def drop_expired_keys(self) -> bool:
        """Delete some expired idempotency keys; returns whether there may be more."""
        return await self._store.drop_expired_keys(limit=BURST) == BURST

    async def sweep(self, priority: Priority) -> bool:
        """Publish some due notifications; returns whether the broker has them and more may be due."""
        by_queue: defaultdict[str, list[Dispatch]] = defaultdict(list)
        count = size = 0
        more, began = True, monotonic()
        while more and count < BURST and size < BURST_BYTES:
            due = await self._store.lease_due(priority, limit=STEP, lease=LEASE)
            for one in due:
                by_queue[one.queue].append(one)
                size += len(one.body)
            count += len(due)
            more = len(due) == STEP
        if not count:
            # When many digests are due, each search passes over their events. Closing them comes first.
            await asyncio.sleep(min(3 * (monotonic() - began), LONGEST_REST_SECONDS))
        taken = await asyncio.gather(*(self._sweep_into(*queued) for queued in by_queue.items()))
        return more and all(taken)

    async def _sweep_into(self, queue: str, due: Sequence[Dispatch]) -> bool:
        try:
            await self._publish(queue, due, path="swept")
        except BrokerUnavailable as error:
            log.warning("dispatch_failed", queue=queue, count=len(due), error=str(error))
            await self._store.release([one.notification_id for one in due], after=TRY_AGAIN)
            return False
        return True

    async def _publish(self, queue: str, burst: Sequence[Dispatch], *, path: str) -> None:
        at = now()  # before workers can get the message, so that none of their steps is earlier
        queued = {QUEUED_AT: at.isoformat()}
        messages = [
            Message(str(one.notification_id), one.body, {**one.headers, **queued})
            for one in burst
            if len(one.body) <= MAX_MESSAGE_BYTES
        ]
        if messages:
            await self._broker.publish(queue, messages, bundled=self._bundled)
        if len(messages) < len(burst):
            await self._fail([one for one in burst if len(one.body) > MAX_MESSAGE_BYTES])
        self.marks.add(burst, at=at)
        DISPATCHED.labels(path).inc(len(burst))

    async def _fail(self, large: Sequence[Dispatch]) -> None:
        """Report messages that no broker accepts, as a worker reports messages that it cannot send."""
        events = [
            StatusEvent(
                notification_id=one.notification_id,
                status=Status.FAILED,
                at=now(),
                reason=Reason.CONTENT_REFUSED,
                detail=f"The message has {len(one.body):,} bytes, and the most is {MAX_MESSAGE_BYTES:,}",
            )
            for one in large
        ]
        log.warning("messages_too_large", count=len(events))
        report = msgspec.json.encode(StatusReport(events=events))
        await self._broker.publish(STATUS_QUEUE, [Message(str(new_id()), report)])
