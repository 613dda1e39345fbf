"""A pool of connections to PostgreSQL that stays small, and also works if the server allows only a few.

The cheapest hosting plans allow about 20 database connections, and two copies of Tidings run during a
deploy. So a connection pool grows only when callers are waiting for a connection. Each service has its own
pool. With a shared pool, a service could hold the last connection while waiting for another service that
needs a connection too.

Statements wait a little at the start of a burst.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import ExitStack, asynccontextmanager
from time import monotonic
from typing import Any, Final, cast

import asyncpg
from asyncpg.pool import PoolConnectionProxy

from tidings.kit.concurrency.deadline_timer import DeadlineTimer
from tidings.kit.concurrency.pool_slots import PoolSlots, SlotHolder
from tidings.kit.postgres.connection import Connection
from tidings.kit.postgres.connection_limit import LIMITS
from tidings.kit.postgres.urls import connect

CONNECT_SHARE: Final = 0.8
"""The part of a caller's time limit for connecting. With all of it, the hosts' errors would come too late."""
WAIT_SHARE: Final = 0.8
"""The part of a caller's time limit in which a connection must become free."""
IDLE_SECONDS: Final = 15.0
"""A pool closes a connection that was not used for this long, unless it is the last one."""
_CLOSE_SECONDS: Final = 3.0

Prepare = Callable[[Any], Awaitable[None]]
"""Sets up a new connection of a pool."""


class Pool:
    """Lends the connections of asyncpg's pool, and decides how many there are.

    asyncpg's own `min_size` would connect at the start, and log a traceback for each attempt in an outage.

    Sessions are not reset between two uses: that costs a round trip, and behind a pooler it reaches another
    session. So all settings and locks of a statement must end with its transaction, except those of
    `SessionPlans`. Open transactions are rolled back.
    """

    def __init__(
        self, url: str, size: int, seconds: float, prepare: Prepare | None, options: dict[str, Any]
    ) -> None:
        self._limit = LIMITS[url]
        self._seconds = seconds
        self._prepare = prepare
        self._slots = PoolSlots(size, self.count_connections, self._limit.is_tight)
        self._connecting = 0
        self._open: set[asyncpg.Connection] = set()
        self._idle_since: dict[asyncpg.Connection, float] = {}
        self._closes_next_returned = False
        self._shrinking = DeadlineTimer(self._close_unused_connections)
        defaults: dict[str, Any] = {"connection_class": Connection, "timeout": seconds * CONNECT_SHARE}
        self._pool: asyncpg.Pool = asyncpg.create_pool(
            url,
            min_size=0,
            max_size=size,
            max_inactive_connection_lifetime=0,
            connect=cast("Any", self._connect),
            reset=self._note_idle_connection,
            **(defaults | options),
        )

    @asynccontextmanager
    async def connection(self, holder: SlotHolder, seconds: float) -> AsyncIterator[Connection]:
        """Borrow a connection for the block. If the server refuses a new one, wait for a busy one.

        Raises:
            TimeoutError: no connection became free for this caller within four fifths of `seconds`.
            asyncpg.TooManyConnectionsError: the same, and the server has no connection left.
        """
        borrowed = await self._acquire(holder, seconds * WAIT_SHARE)
        connection: Connection = borrowed.without_proxy()  # type: ignore[attr-defined] # the proxy passes it on
        self._idle_since.pop(connection, None)
        try:
            yield connection
        finally:
            try:
                if self._closes_next_returned:
                    self._close_unless_last(connection)
                self._closes_next_returned = False
                await self._pool.release(borrowed, timeout=self._seconds)
            finally:
                self._slots.free(holder)

    def count_connections(self) -> int:
        """The open connections, and those that are being opened."""
        return len(self._open) + self._connecting

    def close_idle_connection(self) -> bool:
        """Close the spare connection that has been idle longest. Returns False if there is none."""
        return bool(self._idle_since) and self._close_unless_last(next(iter(self._idle_since)))

    def close_next_returned(self) -> None:
        self._closes_next_returned = True

    async def expire_connections(self) -> None:
        """Replace each connection before its next use."""
        await self._pool.expire_connections()

    async def open(self) -> None:
        await self._pool
        self._limit.pools.add(self)

    async def close(self) -> None:
        """Close all connections, even if the server hangs or they stay in use."""
        self._limit.pools.discard(self)
        self._shrinking.close()
        try:
            async with asyncio.timeout(_CLOSE_SECONDS):
                await self._pool.close()
        except OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError:
            self._pool.terminate()

    async def _acquire(self, holder: SlotHolder, wait: float) -> PoolConnectionProxy[asyncpg.Record]:
        """Take a slot and its connection. asyncpg only opens a new connection if none is idle."""
        deadline = monotonic() + wait
        while True:
            await self._take_slot(holder, deadline - monotonic())
            try:
                return await self._pool.acquire()
            except BaseException as error:
                self._slots.free(holder)
                if not isinstance(error, asyncpg.TooManyConnectionsError):
                    raise

    async def _take_slot(self, holder: SlotHolder, seconds: float) -> None:
        try:
            await self._slots.take(holder, seconds)
        except TimeoutError:
            if not self._limit.is_reached():
                raise
            self._limit.note_failed_work()
            raise asyncpg.TooManyConnectionsError(self._limit.refusal) from None

    async def _connect(self, url: str, **options: Any) -> Connection:  # noqa: ANN401 - as asyncpg has it
        self._connecting += 1
        try:
            connection = await connect(url, pool=self, **options)
            with ExitStack() as on_error:
                on_error.callback(connection.terminate)
                if self._prepare is not None:
                    async with asyncio.timeout(self._seconds):
                        await self._prepare(connection)
                on_error.pop_all()
        finally:
            self._connecting -= 1
        if not connection.is_closed():  # asyncpg raises an error for a closed one
            self._open.add(connection)
            connection.add_termination_listener(lambda _proxy: self._forget_connection(connection))
        self._shrinking.set(0)
        return connection

    async def _note_idle_connection(self, connection: asyncpg.Connection) -> None:
        self._idle_since[connection] = monotonic()

    def _forget_connection(self, connection: asyncpg.Connection) -> None:
        self._open.discard(connection)
        self._idle_since.pop(connection, None)

    def _close_unless_last(self, connection: asyncpg.Connection) -> bool:
        if len(self._open) <= 1:
            return False
        connection.terminate()
        self._forget_connection(connection)
        return True

    def _close_unused_connections(self) -> None:
        """Close spare connections, and look again while the pool has more than one."""
        for connection, since in list(self._idle_since.items()):
            if monotonic() - since >= IDLE_SECONDS:
                self._close_unless_last(connection)
        if len(self._open) > 1:
            self._shrinking.set(IDLE_SECONDS / 3)


@asynccontextmanager
async def open_pool(
    url: str,
    *,
    size: int,
    seconds: float,
    prepare: Prepare | None = None,
    **options: Any,  # noqa: ANN401 - those of `asyncpg.create_pool`
) -> AsyncIterator[Pool]:
    """A pool of at most `size` connections. Its first use connects.

    `seconds` limits each of its own steps: connecting, `prepare`, and a rollback after a use.
    """
    pool = Pool(url, size, seconds, prepare, options)
    await pool.open()
    try:
        yield pool
    finally:
        await pool.close()
