"""Puts the broker on PostgreSQL together."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any

import asyncpg

from tidings.kit.broker.message_spans import recorded
from tidings.kit.broker.port import (
    LONGEST_LIST,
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
from tidings.kit.broker.postgres.schema import Connection
from tidings.kit.broker.postgres.session import TROUBLE, check_publishing, describe, prepare
from tidings.kit.broker.postgres.watch import QueueWatch, Subscriber
from tidings.kit.postgres.session_limits import CANCEL_SECONDS
from tidings.kit.postgres.urls import CONNECT_SHARE, close_pool, create_pool

_POOL_SIZE = 4
_CLOSE_LIMIT = 3.0


class PostgresBroker(Broker):
    """Publishes through a small pool. Each busy consumer has its own connection; idle ones share one."""

    def __init__(self, url: str, topology: BrokerTopology, pool: "asyncpg.Pool[Any]", limit: float) -> None:
        self._url = url
        self._failed_queue = topology.failed_queue
        self._queues = {*(spec.name for spec in topology.queues), topology.failed_queue}
        self._pool = pool
        self._limit = limit
        self._watch = QueueWatch(url)
        self._consumers: list[PostgresConsumer] = []
        self._has_publish_failed = False

    async def publish(self, queue: str, messages: Sequence[Message], *, bundled: bool = False) -> None:  # noqa: ARG002 - one statement writes them all
        """Publish messages, and return when they are committed: all of them, or none."""
        self._check(queue)
        if not messages:
            return
        try:
            async with self._connection(f"publishing to {queue}") as connection:
                await store.insert(connection, queue, messages)
        except BrokerUnavailable:
            self._has_publish_failed = True
            raise

    async def consume_lists(
        self, queue: str, handler: ListHandler, *, concurrency: int, longest: int = LONGEST_LIST
    ) -> Consumer:
        self._check(queue)
        self._watch.add(subscriber := Subscriber(queue, concurrency))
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
        self._check(queue)  # `counts` would also read all locks of the server
        async with self._connection(f"asking for {queue}") as connection:
            return await store.waiting(connection, queue)

    async def delayed(self, queue: str) -> int:
        self._check(queue)
        async with self._connection(f"asking for {queue}") as connection:
            return await store.delayed(connection, queue)

    async def counts(self, queue: str) -> QueueCounts:
        """The depth and the consumers of a queue. Queues have no limit here."""
        self._check(queue)
        async with self._connection(f"asking for {queue}") as connection:
            return QueueCounts(
                await store.waiting(connection, queue), await store.consumers(connection, queue)
            )

    async def ping(self) -> None:
        """Raise unless messages can be published."""
        async with self._in_time("asking for a response"):
            # With the watch, an idle process needs no second connection.
            if self._has_publish_failed or not await self._watch.responds():
                async with self._pooled() as connection:
                    await check_publishing(connection, always_writes=self._has_publish_failed)
                self._has_publish_failed = False

    async def close(self) -> None:
        """Stop the remaining consumers, and disconnect."""
        for consumer in self._consumers:
            await consumer.stop(limit=0)
        await self._watch.close()
        await close_pool(self._pool, _CLOSE_LIMIT)

    def _check(self, queue: str) -> None:
        if queue not in self._queues:
            raise ValueError(f"no queue {queue!r} in the topology, only {', '.join(sorted(self._queues))}")

    @asynccontextmanager
    async def _connection(self, doing: str) -> AsyncIterator[Connection]:
        async with self._in_time(doing), self._pooled() as connection:
            yield connection

    @asynccontextmanager
    async def _pooled(self) -> AsyncIterator[Connection]:
        connection = await self._pool.acquire()
        try:
            yield connection
        except BaseException:
            # The state of this connection is unknown, and the server may never respond on it.
            with suppress(*TROUBLE):
                await connection.close(timeout=CANCEL_SECONDS)
            raise
        finally:
            await self._pool.release(connection)

    @asynccontextmanager
    async def _in_time(self, doing: str) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(self._limit):
                yield
        except TimeoutError as error:
            raise BrokerUnavailable(f"{doing}: PostgreSQL did not answer within {self._limit:g} s") from error
        except TROUBLE as error:
            raise BrokerUnavailable(f"{doing}: {describe(error)}") from error


@asynccontextmanager
async def open_postgres(url: str, topology: BrokerTopology, publish_limit: float) -> AsyncIterator[Broker]:
    """A broker at a `postgresql://` URL. Its role must own the schema `broker` or be able to create it.

    The first use connects.
    """
    pool = await create_pool(
        url,
        min_size=0,
        max_size=_POOL_SIZE,
        timeout=publish_limit * CONNECT_SHARE,
        init=partial(prepare, seconds=publish_limit),
        server_settings={"application_name": "tidings-broker"},
    )
    broker = PostgresBroker(url, topology, pool, publish_limit)
    try:
        yield recorded(broker, "postgresql", {})
    finally:
        await broker.close()
