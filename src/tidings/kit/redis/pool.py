"""A pool of Redis connections that stays small, because the cheapest plans only allow 20 clients.

It grows while calls wait. With a small fixed size, calls would time out in a burst, and limits would then
not count.
"""

import asyncio
from collections import deque
from contextlib import suppress
from math import inf
from time import monotonic
from typing import Any, Final, cast

from redis.asyncio import BlockingConnectionPool, Connection
from redis.exceptions import ConnectionError as RedisConnectionError

from tidings.kit.concurrency.fair_queuing import current_traffic_class
from tidings.kit.concurrency.pool_slots import FULL_SECONDS, PoolSlots, SlotHolder
from tidings.kit.installation.guard import InstallationGuard
from tidings.kit.redis.marks import admit_service
from tidings.kit.redis.servers import UNREACHABLE

SPARE_SECONDS: Final = 2.0
"""How long a connection may be unused before it is closed. The last one stays."""


class Connections:
    """The connections to one Redis, which the services of a process can share.

    If Redis refuses a further connection, the call waits for one that is open.
    """

    def __init__(self, max_size: int) -> None:
        self._slots = PoolSlots(max_size, self._count_connections, self._is_server_full)
        self._refused_at = -inf
        self._idle: deque[tuple[Connection, float]] = deque()
        """Each with the time of its last use, the oldest first."""
        self._busy: dict[Connection, SlotHolder] = {}
        self._has_spares = asyncio.Event()

    async def take(self, pool: ServicePool) -> Connection:
        """Take an open connection for a service, and wait for at most the `timeout` of its `pool`."""
        holder = (current_traffic_class.get(), False)
        deadline = monotonic() + cast("float", pool.timeout)
        while True:
            try:
                await self._slots.take(holder, deadline - monotonic())
            except TimeoutError as error:
                raise RedisConnectionError("No connection available.") from error
            is_new = not self._idle
            connection = pool.make_connection() if is_new else self._idle.pop()[0]  # type: ignore[no-untyped-call] # not in the stubs
            self._busy[connection] = holder
            try:
                await pool.prepare(connection)
            except BaseException as error:
                # With TLS, a refusal has no text: Redis only closes the connection.
                is_refused = (
                    is_new and isinstance(error, RedisConnectionError) and self._has_open_connection()
                )
                if is_refused:
                    self._refused_at = monotonic()
                self.give_back(connection)
                if not is_refused:
                    raise
            else:
                if is_new:  # Redis has room again, or is back
                    self._refused_at = -inf
                return connection

    def give_back(self, connection: Connection) -> None:
        if connection.is_connected:
            self._idle.append((connection, monotonic()))
        if len(self._idle) > 1:
            self._has_spares.set()
        self._slots.free(self._busy.pop(connection))

    async def keep_closing_spares(self) -> None:
        """Close the connections that a burst has left, until this is cancelled."""
        while True:
            if len(self._idle) <= 1:
                self._has_spares.clear()
            await self._has_spares.wait()
            await asyncio.sleep(SPARE_SECONDS)
            while len(self._idle) > 1 and monotonic() - self._idle[0][1] > SPARE_SECONDS:
                await _disconnect(self._idle.popleft()[0])

    async def close(self, *, also_busy: bool = True) -> None:
        closing = [*(connection for connection, _ in self._idle), *(self._busy if also_busy else ())]
        self._idle.clear()
        await asyncio.gather(*map(_disconnect, closing))

    def _count_connections(self) -> int:
        return len(self._idle) + len(self._busy)

    def _has_open_connection(self) -> bool:
        return bool(self._idle) or any(one.is_connected for one in self._busy)

    def _is_server_full(self) -> bool:
        """Without an open connection, Redis is down instead, and calls should fail without a wait."""
        return monotonic() - self._refused_at < FULL_SECONDS and self._has_open_connection()


class ServicePool(BlockingConnectionPool):
    """One service's access to `Connections`, with the options and the interface of redis-py's pool."""

    def __init__(self, connections: Connections, guard: InstallationGuard | None, **options: Any) -> None:  # noqa: ANN401 - as the library has it
        super().__init__(**options)
        self._connections = connections
        self._guard = guard

    async def get_connection(self, *_: object, **__: object) -> Connection:
        return await self._connections.take(self)

    async def prepare(self, connection: Connection) -> None:
        """Open a connection, or check an open one. If another service used it last, ask this one's guard."""
        connect = self.connection_kwargs["redis_connect_func"]
        if connection.redis_connect_func is not connect:
            await admit_service(self._guard)
            connection.redis_connect_func = connect
        await self.ensure_connection(connection)

    async def release(self, connection: Connection) -> None:  # type: ignore[override] # it has no other kind
        self._connections.give_back(connection)

    async def disconnect(self, inuse_connections: bool = True) -> None:  # noqa: FBT001, FBT002 - as the library has it
        await self._connections.close(also_busy=inuse_connections)


async def _disconnect(connection: Connection) -> None:
    with suppress(*UNREACHABLE):  # a slow server may not confirm the end of a TLS connection in time
        await connection.disconnect()
