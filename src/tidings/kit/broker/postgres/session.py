"""One session of one consumer. It owns its claimed messages as long as the session lasts."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from time import monotonic

from tidings.kit.broker.deadletters import DELIVERY_LIMIT, dead_letter_headers, delivery_limit_rejection
from tidings.kit.broker.handler_runner import SendSettlement
from tidings.kit.broker.port import Acknowledge, Delay, Delivery, Reject, Requeue, Settlement
from tidings.kit.broker.postgres import store
from tidings.kit.broker.postgres.connections import (
    CONNECTION_ERRORS,
    RESPONSE_TIMEOUT,
    GuardedPool,
    ReconnectBackoff,
)
from tidings.kit.broker.postgres.schema import Connection
from tidings.kit.broker.postgres.watch import QueueWatcher, Subscription
from tidings.kit.concurrency.fair_queuing import TrafficClass
from tidings.kit.installation.guard import NotAdmitted

_RENEW_INTERVAL = 10.0

_PendingSettlement = tuple[int, Delivery, Settlement]
"""A row's number, its message, and the settlement that waits for the next batch."""


class ConsumerSession:
    """Claims and settles messages of one queue, many in one statement.

    Only one task may claim and flush; any task may settle. If a statement fails, it is unknown which
    messages the session owns, so it has to end.
    """

    def __init__(
        self, pool: GuardedPool, watcher: QueueWatcher, subscription: Subscription, failed_queue: str
    ) -> None:
        self.wake = subscription.wake
        self._pool = pool
        self._watcher = watcher
        self._subscription = subscription
        self._owner = subscription.owner
        self._queue = subscription.queue
        self._failed_queue = failed_queue
        self._due: list[_PendingSettlement] = []
        self._written: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._held = 0
        self._renew_at = 0.0

    @property
    def held(self) -> int:
        """Messages that were delivered to us and are not settled yet."""
        return self._held

    @property
    def is_lost(self) -> bool:
        """Whether the watcher has lost its connection, so that other consumers may take our messages."""
        return self._subscription.is_lost

    async def claim(self, limit: int) -> list[tuple[Delivery, SendSettlement]]:
        """Take up to `limit` messages from the queue. Those delivered too often become dead letters instead.

        The query is skipped if there is no sign of new messages.
        """
        if not self._subscription.may_have_messages:
            return []
        if not self._held:
            self._renew_at = monotonic() + _RENEW_INTERVAL
        async with self._borrow_connection() as connection:
            if self.is_lost:  # other consumers would take these messages immediately
                return []
            self._subscription.may_have_messages = False
            claimed = await store.claim(connection, self._queue, self._owner, limit)
        self._subscription.may_have_messages |= len(claimed) == limit
        self._held += len(claimed)
        arrived: list[tuple[Delivery, SendSettlement]] = []
        for seq, message, attempt, hand_outs in claimed:
            delivery = Delivery(
                self._queue, message, attempt, redelivered=hand_outs > 1, returns=hand_outs - 1
            )
            if hand_outs > DELIVERY_LIMIT and self._queue != self._failed_queue:
                self._queue_settlement(seq, delivery, delivery_limit_rejection())
            else:
                arrived.append((delivery, partial(self._queue_settlement, seq)))
        return arrived

    async def flush(self) -> None:
        if not self._due:
            return
        batch = self._due
        self._due = []
        written = self._written
        self._written = asyncio.get_running_loop().create_future()
        settled = False
        try:
            await self._write_settlements(batch)
            settled = True
        finally:
            self._held -= len(batch)
            if not written.done():
                written.set_result(settled)

    async def reclaim_and_renew_leases(self) -> None:
        """Return the messages of dead consumers to the queue, and renew the lease on ours."""
        if self._subscription.has_other_owners:
            self._subscription.has_other_owners = False
            async with self._borrow_connection() as connection:
                has_reclaimed = await store.reclaim(connection, self._queue)
            self._subscription.may_have_messages |= has_reclaimed
        if self._held and monotonic() >= self._renew_at:
            self._renew_at = monotonic() + _RENEW_INTERVAL
            async with self._borrow_connection() as connection:
                await store.renew(connection, self._queue, self._owner)

    def end(self) -> None:
        """Give up the messages that are not settled. They are delivered again."""
        if not self._written.done():
            self._written.set_result(False)
        self._due.clear()

    @asynccontextmanager
    async def _borrow_connection(self) -> AsyncIterator[Connection]:
        """Wait for a connection until the session is lost. Meanwhile, its messages stay its own."""
        backoff = ReconnectBackoff()
        async with AsyncExitStack() as stack:
            while True:
                try:
                    borrowing = self._pool.connection(TrafficClass(source=self._queue), RESPONSE_TIMEOUT)
                    connection = await stack.enter_async_context(borrowing)
                    break
                except CONNECTION_ERRORS as error:
                    if self.is_lost or isinstance(error, NotAdmitted):
                        raise
                    await backoff.pause_after(error)
            yield connection

    def _queue_settlement(self, seq: int, delivery: Delivery, settlement: Settlement) -> asyncio.Future[bool]:
        """Queue a settlement for the next batched write. The result is False if the session ends first."""
        if not self._written.done():
            self._due.append((seq, delivery, settlement))
            self.wake.set()
        return self._written

    async def _write_settlements(self, batch: list[_PendingSettlement]) -> None:
        acknowledged = []
        returned = []
        waits: list[tuple[int, float, int, int]] = []
        letters: list[tuple[int, dict[str, str]]] = []
        for seq, delivery, settlement in batch:
            match settlement:
                case Acknowledge():
                    acknowledged.append(seq)
                case Requeue():
                    returned.append(seq)
                case Delay(seconds, counted) as delay:
                    waits.append((seq, max(seconds, 0.0), delivery.attempt + counted, delay.next_returns))
                case Reject() as why:
                    letters.append((seq, dead_letter_headers(delivery, why)))
        async with self._borrow_connection() as connection:
            if acknowledged:
                await store.acknowledge(connection, self._owner, acknowledged)
            if returned:
                await store.requeue(connection, self._owner, returned)
            if waits:
                await store.delay(connection, self._owner, waits)
                self._watcher.poll_within(min(seconds for _, seconds, _, _ in waits))
            if letters:
                await store.dead_letter(connection, self._owner, self._failed_queue, letters)


@asynccontextmanager
async def open_session(
    pool: GuardedPool, watcher: QueueWatcher, queue: str, failed_queue: str
) -> AsyncIterator[ConsumerSession]:
    """Wait until the watcher listens to the queue, and shows other consumers that this one is alive.

    Raises:
        NotAdmitted: the broker belongs to another installation.
    """
    await pool.check_installation()
    with watcher.subscription(queue) as subscription:
        while not subscription.is_registered:
            subscription.wake.clear()
            await subscription.wake.wait()
        session = ConsumerSession(pool, watcher, subscription, failed_queue)
        try:
            yield session
        finally:
            session.end()
