"""Puts the broker on PostgreSQL together."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any

import asyncpg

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
from tidings.kit.broker.postgres.consumer import PostgresConsumer
from tidings.kit.broker.postgres.marks import PostgresMarks
from tidings.kit.broker.postgres.schema import Connection
from tidings.kit.broker.postgres.session import (
    CONNECTION_ERRORS,
    check_publishing,
    describe_error,
    open_connection,
    prepare_connection,
)
from tidings.kit.broker.postgres.watch import QueueWatcher, Subscriber
from tidings.kit.installation.guard import Marks
from tidings.kit.postgres.session_limits import CANCEL_SECONDS
from tidings.kit.postgres.urls import CONNECT_SHARE, close_pool, create_pool

_POOL_SIZE = 4
_CLOSE_TIMEOUT = 3.0


class PostgresBroker(Broker):
    """Publishes through a small pool. Each busy consumer has its own connection; idle ones share one."""

    def __init__(self, url: str, topology: BrokerTopology, pool: "asyncpg.Pool[Any]", timeout: float) -> None:
        self._url = url
        self._failed_queue = topology.failed_queue
        self._queues = {*(spec.name for spec in topology.queues), topology.failed_queue}
        self._pool = pool
        self._timeout = timeout
        self._watch = QueueWatcher(url)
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
        subscriber = Subscriber(queue, concurrency)
        self._watch.add(subscriber)
        consumer = PostgresConsumer(
            self._url,
            self._watch,
            subscriber,
            failed_queue=self._failed_queue,
            handler=handler,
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
        async with self._errors_as_unavailable("asking for a response"):
            # With the watcher, an idle process needs no second connection.
            if self._has_publish_failed or not await self._watch.responds():
                async with self._pooled_connection() as connection:
                    await check_publishing(connection, always_writes=self._has_publish_failed)
                self._has_publish_failed = False

    async def close(self) -> None:
        """Stop the remaining consumers, and disconnect."""
        for consumer in self._consumers:
            await consumer.stop(timeout=0)
        await self._watch.close()
        await close_pool(self._pool, _CLOSE_TIMEOUT)

    def _require_known_queue(self, queue: str) -> None:
        if queue not in self._queues:
            raise ValueError(f"no queue {queue!r} in the topology, only {', '.join(sorted(self._queues))}")

    @asynccontextmanager
    async def _connection_with_timeout(self, operation: str) -> AsyncIterator[Connection]:
        async with self._errors_as_unavailable(operation), self._pooled_connection() as connection:
            yield connection

    @asynccontextmanager
    async def _pooled_connection(self) -> AsyncIterator[Connection]:
        connection = await self._pool.acquire()
        try:
            yield connection
        except BaseException:
            # The state of this connection is unknown, and the server may never respond on it.
            with suppress(*CONNECTION_ERRORS):
                await connection.close(timeout=CANCEL_SECONDS)
            raise
        finally:
            await self._pool.release(connection)

    @asynccontextmanager
    async def _errors_as_unavailable(self, operation: str) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(self._timeout):
                yield
        except TimeoutError as error:
            raise BrokerUnavailable(
                f"{operation}: PostgreSQL did not answer within {self._timeout:g} s"
            ) from error
        except CONNECTION_ERRORS as error:
            raise BrokerUnavailable(f"{operation}: {describe_error(error)}") from error


@asynccontextmanager
async def open_postgres(url: str, topology: BrokerTopology, publish_timeout: float) -> AsyncIterator[Broker]:
    """A broker at a `postgresql://` URL. Its role must own the schema `broker` or be able to create it.

    The first use connects.
    """
    pool = await create_pool(
        url,
        min_size=0,
        max_size=_POOL_SIZE,
        timeout=publish_timeout * CONNECT_SHARE,
        init=partial(prepare_connection, seconds=publish_timeout),
        server_settings={"application_name": "tidings-broker"},
    )
    broker = PostgresBroker(url, topology, pool, publish_timeout)
    try:
        yield with_tracing(broker, "postgresql", {})
    finally:
        await broker.close()


@asynccontextmanager
async def open_postgres_marks(url: str) -> AsyncIterator[Marks]:
    """The marks of the broker at a `postgresql://` URL, on a connection of their own."""
    try:
        async with open_connection(url, "tidings-broker marks") as connection:
            yield PostgresMarks(connection)
    except CONNECTION_ERRORS as error:
        raise BrokerUnavailable(describe_error(error)) from error
