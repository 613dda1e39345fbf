"""Puts the broker on PostgreSQL together."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from functools import partial

from tidings.kit.broker.message_spans import with_tracing
from tidings.kit.broker.port import (
    MAX_LIST_SIZE,
    Broker,
    BrokerTopology,
    BrokerUnavailable,
    Consumer,
    ListHandler,
    Message,
    QueueCounts,
)
from tidings.kit.broker.postgres import store
from tidings.kit.broker.postgres.connections import (
    CONNECTION_ERRORS,
    RESPONSE_TIMEOUT,
    GuardedPool,
    describe_error,
    open_connection,
    prepare_connection,
)
from tidings.kit.broker.postgres.consumer import PostgresConsumer
from tidings.kit.broker.postgres.marks import PostgresMarks
from tidings.kit.broker.postgres.schema import Connection
from tidings.kit.broker.postgres.watch import QueueWatcher
from tidings.kit.concurrency.fair_queuing import current_traffic_class
from tidings.kit.concurrency.sharing import shared
from tidings.kit.installation.guard import Marks
from tidings.kit.postgres.pool import Pool, open_pool

_POOL_SIZE = 8


class PostgresBroker(Broker):
    """Publishes and consumes through a pool, and waits for messages on the connection of a watcher."""

    def __init__(self, topology: BrokerTopology, pool: Pool, watcher: QueueWatcher, timeout: float) -> None:
        self._failed_queue = topology.failed_queue
        self._queues = {*(spec.name for spec in topology.queues), topology.failed_queue}
        self._pool = GuardedPool(pool)
        self._watcher = watcher
        self._timeout = timeout
        self._consumers: list[PostgresConsumer] = []
        self._has_publish_failed = False

    async def publish(self, queue: str, messages: Sequence[Message], *, bundled: bool = False) -> None:  # noqa: ARG002 - one statement writes them all
        """Publish messages, and return when they are committed: all of them, or none."""
        self._require_known_queue(queue)
        if not messages:
            return
        try:
            async with self._connection_with_timeout(f"publishing to {queue}") as connection:
                await store.insert(connection, queue, messages)
        except BrokerUnavailable:
            self._has_publish_failed = True
            raise

    async def consume_lists(
        self, queue: str, handler: ListHandler, *, concurrency: int, longest: int = MAX_LIST_SIZE
    ) -> Consumer:
        self._require_known_queue(queue)
        consumer = PostgresConsumer(
            self._pool,
            self._watcher,
            queue,
            failed_queue=self._failed_queue,
            handler=handler,
            concurrency=concurrency,
            longest=min(longest, concurrency),
        )
        self._consumers.append(consumer)
        return consumer

    async def depth(self, queue: str) -> int:
        self._require_known_queue(queue)  # `counts` would also read all locks of the server
        async with self._connection_with_timeout(f"asking for {queue}") as connection:
            return await store.count_ready(connection, queue)

    async def delayed(self, queue: str) -> int:
        self._require_known_queue(queue)
        async with self._connection_with_timeout(f"asking for {queue}") as connection:
            return await store.count_delayed(connection, queue)

    async def counts(self, queue: str) -> QueueCounts:
        """The depth and the consumers of a queue. Queues have no limit here."""
        self._require_known_queue(queue)
        async with self._connection_with_timeout(f"asking for {queue}") as connection:
            return QueueCounts(
                await store.count_ready(connection, queue), await store.count_consumers(connection, queue)
            )

    async def ping(self) -> None:
        """Raise unless messages can be published."""
        async with self._connection_with_timeout("asking for a response") as connection:
            await store.check_publishing(connection, always_writes=self._has_publish_failed)
        self._has_publish_failed = False

    async def close(self) -> None:
        """Stop the remaining consumers."""
        for consumer in self._consumers:
            await consumer.stop(timeout=0)

    def _require_known_queue(self, queue: str) -> None:
        if queue not in self._queues:
            raise ValueError(f"no queue {queue!r} in the topology, only {', '.join(sorted(self._queues))}")

    @asynccontextmanager
    async def _connection_with_timeout(self, operation: str) -> AsyncIterator[Connection]:
        try:
            async with self._pool.connection(current_traffic_class.get(), self._timeout) as connection:
                yield connection
        except TimeoutError as error:
            raise BrokerUnavailable(
                f"{operation}: PostgreSQL did not answer within {self._timeout:g} s"
            ) from error
        except CONNECTION_ERRORS as error:
            raise BrokerUnavailable(f"{operation}: {describe_error(error)}") from error


@asynccontextmanager
async def open_postgres(url: str, topology: BrokerTopology, publish_timeout: float) -> AsyncIterator[Broker]:
    """A broker at a `postgresql://` URL. Its role must own the schema `broker` or be able to create it.

    The first use connects. The services of a process share the connections.
    """
    open_new = partial(_open_connections, url, publish_timeout)
    async with shared((PostgresBroker, url, publish_timeout), open_new) as (pool, watcher):
        broker = PostgresBroker(topology, pool, watcher, publish_timeout)
        try:
            yield with_tracing(broker, "postgresql", {})
        finally:
            await broker.close()


@asynccontextmanager
async def _open_connections(url: str, publish_timeout: float) -> AsyncIterator[tuple[Pool, QueueWatcher]]:
    async with open_pool(
        url,
        size=_POOL_SIZE,
        seconds=publish_timeout,
        prepare=partial(prepare_connection, seconds=max(publish_timeout, RESPONSE_TIMEOUT)),
        server_settings={"application_name": "tidings-broker"},
    ) as pool:
        watcher = QueueWatcher(url)
        try:
            yield pool, watcher
        finally:
            await watcher.close()


@asynccontextmanager
async def open_postgres_marks(url: str) -> AsyncIterator[Marks]:
    """The marks of the broker at a `postgresql://` URL, on a connection of their own."""
    try:
        async with open_connection(url, "tidings-broker marks") as connection:
            yield PostgresMarks(connection)
    except CONNECTION_ERRORS as error:
        raise BrokerUnavailable(describe_error(error)) from error
