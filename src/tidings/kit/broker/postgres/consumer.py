"""A consumer: one loop that settles, claims and waits for the watcher.

Its statements use the pool. So a slow one only delays other queues until the pool has grown.
"""

import asyncio
from dataclasses import dataclass

import structlog

from tidings.kit.broker.handler_runner import HandlerRunner
from tidings.kit.broker.port import UNTOUCHED, ListHandler, Requeue
from tidings.kit.broker.postgres.connections import GuardedPool, ReconnectBackoff
from tidings.kit.broker.postgres.session import ConsumerSession, open_session
from tidings.kit.broker.postgres.watch import QueueWatcher
from tidings.kit.concurrency.background import start_supervised, stop_supervised

_FLUSH_TIMEOUT = 5.0

_log = structlog.get_logger(__name__)


@dataclass(eq=False, repr=False)
class PostgresConsumer:
    """The consumer of one queue, until `stop`."""

    pool: GuardedPool
    watcher: QueueWatcher
    queue: str
    failed_queue: str
    handler: ListHandler
    concurrency: int
    longest: int

    def __post_init__(self) -> None:
        # The next list is prepared while one is sent, even if some slow messages of earlier lists are left.
        self._slots = self.concurrency + 2 * (self.longest - 1)
        self._runner = HandlerRunner(self.queue, self.handler, slots=self._slots, longest=self.longest)
        self._session: ConsumerSession | None = None
        self._stopping = False
        self._finished = False
        self._loop = start_supervised(self._keep_consuming())

    @property
    def in_flight(self) -> int:
        return self._runner.in_flight

    @property
    def lowest_id(self) -> str | None:
        return self._runner.lowest_id

    async def stop(self, *, timeout: float) -> None:
        self._stopping = True
        await self._runner.stop(timeout=timeout)
        self._finished = True
        if self._session is not None:
            self._session.wake.set()
            await asyncio.wait([self._loop], timeout=_FLUSH_TIMEOUT)
        await stop_supervised(self._loop)

    async def _keep_consuming(self) -> None:
        backoff = ReconnectBackoff()
        while not self._stopping:
            async with (
                backoff.attempt(),
                open_session(self.pool, self.watcher, self.queue, self.failed_queue) as session,
            ):
                self._session = session
                try:
                    await session.reclaim_and_renew_leases()
                    await self._claim_messages(session)
                    backoff.reset()
                    _log.info("consumer_started", queue=self.queue, concurrency=self.concurrency)
                    await self._consume(session)
                finally:
                    self._session = None

    async def _consume(self, session: ConsumerSession) -> None:
        """Work until the consumer has stopped, or the watcher has lost its connection."""
        while True:
            session.wake.clear()
            await session.flush()
            if self._finished or session.is_lost:
                return
            await session.reclaim_and_renew_leases()
            if not self._stopping:
                await self._claim_messages(session)
            await session.wake.wait()

    async def _claim_messages(self, session: ConsumerSession) -> None:
        """Claim messages and start their handlers.

        Nothing is claimed until there are free slots for a full batch. This keeps batches large, even if
        slots are freed one by one.
        """
        free = (self._slots - session.held) // self.longest * self.longest
        if not free:
            return
        arrived = await session.claim(free)
        if self._stopping:  # it began during the claim
            for delivery, send_settlement in arrived:
                send_settlement(delivery, Requeue() if delivery.redelivered else UNTOUCHED)
        else:
            self._runner.start(arrived)
