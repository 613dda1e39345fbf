"""A consumer: one loop that settles, claims and waits for notifications, on its own session.

It only has that session while its queue is in use. Otherwise, the broker's watcher waits for it.
"""

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from time import monotonic

from tidings.kit.broker.handler_runner import HandlerRunner
from tidings.kit.broker.port import UNTOUCHED, ListHandler, Requeue
from tidings.kit.broker.postgres.session import POLL, ConsumerSession, ReconnectBackoff, open_session
from tidings.kit.broker.postgres.watch import QueueWatcher, Subscriber
from tidings.kit.concurrency.background import start_supervised, stop_supervised

_RENEW_INTERVAL = 10.0
_KEEP_SESSION = 20.0  # seconds without work
_FLUSH_TIMEOUT = 5.0


@dataclass(eq=False, repr=False)
class PostgresConsumer:
    """The consumer of one queue, until `stop`."""

    url: str
    watch: QueueWatcher
    subscriber: Subscriber
    failed_queue: str
    handler: ListHandler
    longest: int

    def __post_init__(self) -> None:
        self._queue = self.subscriber.queue
        # The next list is prepared while one is sent, even if some slow messages of earlier lists are left.
        self._slots = self.subscriber.concurrency + 2 * (self.longest - 1)
        self._runner = HandlerRunner(self._queue, self.handler, slots=self._slots, longest=self.longest)
        self._session: ConsumerSession | None = None
        self._stopping = False
        self._finished = asyncio.Event()
        self._reclaim_at = 0.0
        self._renew_at = 0.0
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
        self._finished.set()
        if self._session is not None:
            self._session.wake.set()
            await asyncio.wait([self._loop], timeout=_FLUSH_TIMEOUT)
        await stop_supervised(self._loop)
        self.watch.remove(self.subscriber)

    async def _keep_consuming(self) -> None:
        backoff = ReconnectBackoff()
        while not self._stopping:
            await self.watch.wait_for_work(self.subscriber)
            async with (
                backoff.attempt(self._queue),
                open_session(self.url, self._queue, self.failed_queue) as session,
            ):
                backoff.reset()
                self._session = session
                try:
                    await self._consume_until_idle(session)
                finally:
                    self._session = None

    async def _consume_until_idle(self, session: ConsumerSession) -> None:
        """Work until the consumer has stopped, or is idle."""
        while True:
            session.wake.clear()
            await session.flush()
            if self._finished.is_set():
                return
            await self._reclaim_and_renew_leases(session)
            if not await _wait_for_work(
                session, POLL if self._stopping else await self._claim_messages(session)
            ):
                return

    async def _claim_messages(self, session: ConsumerSession) -> float:
        """Claim messages and start their handlers; returns the seconds until the next poll.

        Nothing is claimed until there are free slots for a full batch. This keeps batches large, even if
        slots are freed one by one.
        """
        free = (self._slots - session.held) // self.longest * self.longest
        if not free:
            return POLL
        arrived = await session.claim(free)
        if self._stopping:  # it began during the claim
            for delivery, send_settlement in arrived:
                send_settlement(delivery, Requeue() if delivery.redelivered else UNTOUCHED)
            return POLL
        self._runner.start(arrived)
        if self._slots - session.held < self.longest:
            return POLL
        return await session.seconds_until_poll()

    async def _reclaim_and_renew_leases(self, session: ConsumerSession) -> None:
        now = asyncio.get_running_loop().time()
        if now >= self._reclaim_at:
            self._reclaim_at = now + POLL
            await session.reclaim()
        if now >= self._renew_at:
            self._renew_at = now + _RENEW_INTERVAL
            await session.renew()


async def _wait_for_work(session: ConsumerSession, seconds: float) -> bool:
    """Wait for a wake-up, or for `seconds` and then poll for messages. False if the queue stays idle."""
    idle_at = monotonic() + _KEEP_SESSION
    while True:
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                return await session.wake.wait()
        seconds = await session.seconds_until_work()
        if seconds <= POLL or session.held:
            return True
        if monotonic() >= idle_at:
            return False
