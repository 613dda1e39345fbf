"""One connection that waits for messages on behalf of all idle consumers of a broker."""

import asyncio
import secrets
from dataclasses import dataclass, field

import structlog

from tidings.kit.broker.postgres import store
from tidings.kit.broker.postgres.schema import Connection
from tidings.kit.broker.postgres.session import IDLE_POLL, ReconnectBackoff, check_publishing, open_connection
from tidings.kit.concurrency.background import start_supervised, stop_supervised
from tidings.kit.jobs import Wakeup

_CLOSE_TIMEOUT = 1.0

_log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True, eq=False)
class Subscriber:
    """A consumer that is woken when its queue has messages. `key` identifies it within the queue."""

    queue: str
    concurrency: int
    key: int = field(default_factory=lambda: secrets.randbits(31))
    has_work: asyncio.Event = field(default_factory=asyncio.Event)


class QueueWatcher:
    """Watches the queues in PostgreSQL over one connection, and wakes idle consumers when they have work.

    It also makes these consumers visible to other processes. It connects when the first consumer is added.
    """

    def __init__(self, url: str) -> None:
        self._url = url
        self._subscribers: set[Subscriber] = set()
        self._poll = Wakeup()
        self._task: asyncio.Task[object] | None = None
        self._closing = False
        self._pings: list[asyncio.Future[bool]] | None = None
        """None while there is no connection."""

    def add(self, subscriber: Subscriber) -> None:
        self._subscribers.add(subscriber)
        self._poll.wake()
        self._task = self._task or start_supervised(self._watch_with_reconnects())

    def remove(self, subscriber: Subscriber) -> None:
        self._subscribers.discard(subscriber)
        self._poll.wake()

    async def wait_for_work(self, subscriber: Subscriber) -> None:
        """Return when the queue has a message that is due, or one that a dead consumer may hold."""
        subscriber.has_work.clear()
        self._poll.wake()
        await subscriber.has_work.wait()

    async def responds(self) -> bool:
        """Whether a message can be committed on this connection; False if there is none."""
        if self._pings is None:
            return False
        response: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._pings.append(response)
        self._poll.wake()
        return await response

    async def close(self) -> None:
        if self._task is None:
            return
        self._closing = True
        self._poll.wake()
        if self._pings is not None:  # Interrupting a statement would need another connection.
            await asyncio.wait([self._task], timeout=_CLOSE_TIMEOUT)
        await stop_supervised(self._task)

    async def _watch_with_reconnects(self) -> None:
        backoff = ReconnectBackoff()
        while not self._closing:
            queues = ", ".join(sorted(one.queue for one in self._subscribers))
            async with (
                backoff.attempt(queues),
                open_connection(self._url, "tidings-broker") as connection,
            ):
                connection.add_termination_listener(lambda _: self._poll.wake())
                await connection.add_listener(store.CHANNEL, self._on_notification)
                backoff.reset()
                await self._poll_queues(connection)

    async def _poll_queues(self, connection: Connection) -> None:
        registered: set[Subscriber] = set()
        pings: list[asyncio.Future[bool]] = []
        self._pings = pings
        try:
            while not self._closing:
                self._poll.clear()
                asked = len(pings)
                registered = await self._sync_consumer_registrations(connection, registered)
                await self._wake_consumers(connection, checks_publishing=asked > 0)
                _resolve_pings(pings[:asked], responds=True)
                del pings[:asked]
                await self._poll.wait()
        finally:
            self._pings = None
            _resolve_pings(pings, responds=False)

    async def _sync_consumer_registrations(
        self, connection: Connection, registered: set[Subscriber]
    ) -> set[Subscriber]:
        present = set(self._subscribers)
        for one in present - registered:
            await store.register_consumer(connection, one.queue, one.key)
            _log.info("consumer_started", queue=one.queue, concurrency=one.concurrency)
        for one in registered - present:
            await store.unregister_consumer(connection, one.queue, one.key)
        return present

    async def _wake_consumers(self, connection: Connection, *, checks_publishing: bool) -> None:
        """Wake the idle consumers that have work, and schedule the next poll.

        Each service pings its broker as often as it polls, so one statement normally serves both.
        """
        idle = [one for one in self._subscribers if not one.has_work.is_set()]
        queues = [one.queue for one in idle]
        needs_commit = False
        if checks_publishing:
            waits, needs_commit = await store.poll_as_writer(connection, queues, most=IDLE_POLL)
        else:
            waits = await store.seconds_until_work(connection, queues, most=IDLE_POLL)
        for one, seconds in zip(idle, waits, strict=True):
            if seconds <= 0:
                one.has_work.set()
        self._poll.wake_in(min((seconds for seconds in waits if seconds > 0), default=IDLE_POLL))
        if needs_commit:
            await check_publishing(connection)

    def _on_notification(self, _connection: object, _pid: int, _channel: str, queue: object) -> None:
        for one in self._subscribers:
            if one.queue == queue:
                one.has_work.set()


def _resolve_pings(pings: list[asyncio.Future[bool]], *, responds: bool) -> None:
    for ping in pings:
        if not ping.done():
            ping.set_result(responds)
