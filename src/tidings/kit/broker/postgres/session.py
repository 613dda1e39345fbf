"""One connection of one consumer. It owns its claimed messages as long as it exists."""

import asyncio
import secrets
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import partial
from time import monotonic

import asyncpg
import structlog

from tidings.kit.broker.deadletters import DELIVERY_LIMIT, dead_letter_headers, delivery_limit_rejection
from tidings.kit.broker.handler_runner import SendSettlement
from tidings.kit.broker.port import Acknowledge, Delay, Delivery, Reject, Requeue, Settlement
from tidings.kit.broker.postgres import store
from tidings.kit.broker.postgres.marks import PostgresMarks
from tidings.kit.broker.postgres.schema import Connection, ensure_schema
from tidings.kit.installation.guard import NotAdmitted, SharedService, current_guard
from tidings.kit.postgres.pooler import is_from_pooler
from tidings.kit.postgres.session_limits import broker_limits_sql
from tidings.kit.postgres.urls import connect
from tidings.kit.telemetry.outage_logger import OutageLogger

CONNECTION_ERRORS = (
    OSError,
    TimeoutError,
    ValueError,  # an invalid parameter in the URL
    asyncpg.PostgresError,
    asyncpg.InterfaceError,
    asyncpg.InternalClientError,  # the connection ended in the middle of a response
)
"""Errors of a database that is down, starting, stopping, failing over or wrongly named."""

POLL = 1.0
"""How often to poll for events without a notification: delays of other consumers, messages of dead ones."""

IDLE_POLL = 10.0
"""How often to poll a queue without work. New messages come with a notification, so this only finds
changes by hand, and connections that a firewall has dropped."""

_SHORTEST_WAIT = 0.01  # another consumer may be claiming the message that is due
_RESPONSE_TIMEOUT = 10.0
_CLOSE_TIMEOUT = 3.0
_FIRST_PAUSE = 0.2
_LONGEST_PAUSE = 2.0

_log = structlog.get_logger(__name__)


_PendingSettlement = tuple[int, Delivery, Settlement]
"""A row's number, its message, and the settlement that waits for the next batch."""


class ConsumerSession:
    """Claims and settles messages of one queue, many in one statement.

    Only one task may claim and flush; any task may settle.
    """

    def __init__(self, connection: Connection, queue: str, failed_queue: str, owner: int) -> None:
        self.wake = asyncio.Event()
        self.owner = owner
        self._connection = connection
        self._queue = queue
        self._failed_queue = failed_queue
        self._due: list[_PendingSettlement] = []
        self._written: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._held = 0
        self._may_have_messages = False
        self._poll_at = 0.0

    @property
    def held(self) -> int:
        """Messages that were delivered to us and are not settled yet."""
        return self._held

    async def claim(self, limit: int) -> list[tuple[Delivery, SendSettlement]]:
        """Take up to `limit` messages from the queue. Those delivered too often become dead letters instead.

        The query is skipped if no poll is due and there is no sign of new messages.
        """
        if not self._may_have_messages and monotonic() < self._poll_at:
            return []
        self._may_have_messages = False
        claimed = await store.claim(self._connection, self._queue, self.owner, limit)
        self._may_have_messages |= len(claimed) == limit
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

    async def seconds_until_poll(self) -> float:
        """The seconds until the next poll for messages that no NOTIFY announces, such as delayed ones."""
        if monotonic() >= self._poll_at:
            due = await store.next_due(self._connection, self._queue)
            self._poll_at = monotonic() + (POLL if due is None else min(due, POLL))
        return max(self._poll_at - monotonic(), _SHORTEST_WAIT)

    async def seconds_until_work(self) -> float:
        [seconds] = await store.seconds_until_work(self._connection, [self._queue], most=IDLE_POLL)
        return seconds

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

    async def renew(self) -> None:
        """Renew the lease on our messages."""
        await store.renew(self._connection, self._queue, self.owner)

    async def reclaim(self) -> None:
        """Return the messages of dead consumers to the queue."""
        await store.reclaim(self._connection, self._queue)
        self._poll_at = 0.0

    def mark_lost(self, *_: object) -> None:
        """Handle the loss of the connection. Messages that are not settled are delivered again."""
        if not self._written.done():
            self._written.set_result(False)
        self._due.clear()
        self.wake.set()

    def on_notification(self, _connection: object, _pid: int, _channel: str, payload: object) -> None:
        """Wake up, because a publisher or another consumer made a message available."""
        if payload == self._queue:
            self._may_have_messages = True
            self.wake.set()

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
        if acknowledged:
            await store.acknowledge(self._connection, self.owner, acknowledged)
        if returned:
            await store.requeue(self._connection, self.owner, returned)
        if waits:
            await store.delay(self._connection, self.owner, waits)
            self._poll_at = 0.0
        if letters:
            await store.dead_letter(self._connection, self.owner, self._failed_queue, letters)


@asynccontextmanager
async def open_session(url: str, queue: str, failed_queue: str) -> AsyncIterator[ConsumerSession]:
    """Connect, listen to the queue and show other consumers that this one is alive."""
    async with open_connection(url, f"tidings-broker {queue}") as connection:
        session = ConsumerSession(connection, queue, failed_queue, owner=secrets.randbits(62))
        connection.add_termination_listener(session.mark_lost)
        try:
            await store.take_ownership(connection, session.owner)
            await connection.add_listener(store.CHANNEL, session.on_notification)
            yield session
        finally:
            session.mark_lost()


@asynccontextmanager
async def open_connection(url: str, name: str) -> AsyncIterator[Connection]:
    """A connection outside of the pool. `name` identifies it in PostgreSQL."""
    connection: Connection = await connect(
        url,
        timeout=_RESPONSE_TIMEOUT,
        command_timeout=_RESPONSE_TIMEOUT,
        server_settings={"application_name": name},
    )
    try:
        await prepare_connection(connection, seconds=_RESPONSE_TIMEOUT)
        await store.plan_once(connection)
        yield connection
    finally:
        with suppress(*CONNECTION_ERRORS):
            await connection.close(timeout=_CLOSE_TIMEOUT)


async def prepare_connection(connection: Connection, *, seconds: float) -> None:
    """Create the broker's tables if they are missing, and set the connection's timeouts to `seconds`.

    Raises:
        NotAdmitted: the broker belongs to another installation.
    """
    await ensure_schema(connection)
    await connection.execute(broker_limits_sql(seconds))
    if guard := current_guard.get():
        await guard.admit(SharedService.BROKER, PostgresMarks(connection))


async def check_publishing(connection: Connection, *, always_writes: bool = False) -> None:
    """Check that publishing works, by inserting and deleting a test message that no consumer sees.

    To spare an idle server's disk, the statement normally inserts no row, which still tests write access. It
    inserts one with `always_writes`, or if there is a synchronous standby that has to confirm writes.
    """
    await connection.execute(
        f"""
        INSERT INTO broker.message (queue, id, body, headers) SELECT '', '', '', 'null'
        WHERE {always_writes} OR current_setting('synchronous_standby_names') <> '';
        DELETE FROM broker.message WHERE queue = '' AND owner IS NULL
        """  # noqa: S608 - a boolean
    )


def describe_error(error: BaseException) -> str:
    if is_from_pooler(error):
        return "TIDINGS_BROKER_URL leads to a pooler such as PgBouncer. Set it to PostgreSQL itself"
    return str(error) if isinstance(error, NotAdmitted) else repr(error)


class ReconnectBackoff:
    """Logs why a connection has failed, and pauses before the next one, longer each time."""

    def __init__(self) -> None:
        self._pause = _FIRST_PAUSE
        self._outage = OutageLogger("consumer_waits_for_broker")

    @asynccontextmanager
    async def attempt(self, queue: str) -> AsyncIterator[None]:
        """Run one connection attempt. If the block fails, log its error and back off."""
        try:
            yield
        except CONNECTION_ERRORS as error:
            self._outage.log_failure(queue=queue, error=describe_error(error))
        except Exception:  # noqa: BLE001 - a consumer that ends in silence is worse than one that goes on
            _log.exception("consumer_session_failed", queue=queue, retry_in=self._pause)
        else:
            return
        await asyncio.sleep(self._pause)
        self._pause = min(self._pause * 2, _LONGEST_PAUSE)

    def reset(self) -> None:
        self._pause = _FIRST_PAUSE
        self._outage.end()
