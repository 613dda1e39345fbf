"""A pool of Redis connections that stays small, because the cheapest plans only allow 20 clients."""

import asyncio
from collections import deque
from contextlib import suppress
from time import monotonic
from typing import Any, Final

from redis.asyncio import BlockingConnectionPool, Connection
from redis.exceptions import ConnectionError as RedisConnectionError

from tidings.kit.installation.guard import InstallationGuard
from tidings.kit.redis.marks import admit_service
from tidings.kit.redis.servers import UNREACHABLE

GROW_SECONDS: Final = 0.02
"""How long calls wait for a busy connection before the pool doubles its size."""
REFUSED_SECONDS: Final = 0.25
"""How long the pool keeps its size after Redis has refused a connection."""
SPARE_SECONDS: Final = 2.0
"""How long a connection may be unused before it is closed. The last one stays."""


class Connections:
    """The connections to one Redis, which the services of a process can share.

    Calls get them in the order of their arrival. If Redis refuses a further connection, the call waits for
    one that is open.
    """

    def __init__(self, max_size: int) -> None:
        self._max_size = max_size
        self._size = 1
        self._turns = 0
        """The number of calls that have a connection, or may take one."""
        self._waiting: deque[asyncio.Future[None]] = deque()
        self._growth: asyncio.TimerHandle | None = None
        self._grows_from = 0.0
        self._idle: deque[tuple[Connection, float]] = deque()
        """Each with the time of its last use, the oldest first."""
        self._busy: set[Connection] = set()

    async def take(self, pool: "ServicePool") -> Connection:
        """Take an open connection for a service, and wait for at most the `timeout` of its `pool`."""
        asked_at = asyncio.get_running_loop().time()
        while True:
            await self._wait_for_turn(until=None if pool.timeout is None else asked_at + pool.timeout)
            is_new = not self._idle
            connection = pool.make_connection() if is_new else self._idle.pop()[0]  # type: ignore[no-untyped-call] # not in the stubs
            self._busy.add(connection)
            try:
                await pool.prepare(connection)
            except BaseException as error:
                # With TLS, a refusal has no text: Redis only closes the connection.
                can_wait = is_new and isinstance(error, RedisConnectionError) and self._stop_growing()
                self.give_back(connection)
                if not can_wait:
                    raise
            else:
                return connection

    def give_back(self, connection: Connection) -> None:
        self._busy.remove(connection)
        if connection.is_connected:
            self._idle.append((connection, monotonic()))
        self._end_turn()

    async def keep_closing_spares(self) -> None:
        """Close the connections that a burst has left, until this is cancelled."""
        while True:
            await asyncio.sleep(SPARE_SECONDS)
            while len(self._idle) > 1 and monotonic() - self._idle[0][1] > SPARE_SECONDS:
                await _disconnect(self._idle.popleft()[0])
            self._size = max(1, len(self._busy) + len(self._idle))

    async def close(self, *, also_busy: bool = True) -> None:
        closing = [*(connection for connection, _ in self._idle), *(self._busy if also_busy else ())]
        self._idle.clear()
        await asyncio.gather(*map(_disconnect, closing))

    async def _wait_for_turn(self, until: float | None) -> None:
        if self._turns < self._size and not self._waiting:
            self._turns += 1
            return
        turn = asyncio.get_running_loop().create_future()
        self._waiting.append(turn)
        self._plan_growth()
        try:
            async with asyncio.timeout_at(until):
                await turn
        except BaseException as error:
            if not turn.cancelled():  # it came at the same moment
                self._end_turn()
            if isinstance(error, TimeoutError):
                raise RedisConnectionError("No connection available.") from error
            raise

    def _end_turn(self) -> None:
        self._turns -= 1
        self._start_turns()

    def _start_turns(self) -> None:
        while self._waiting and self._turns < self._size:
            if not (turn := self._waiting.popleft()).cancelled():
                self._turns += 1
                turn.set_result(None)

    def _plan_growth(self) -> None:
        if self._waiting and self._growth is None:
            self._growth = asyncio.get_running_loop().call_later(GROW_SECONDS, self._grow, self._waiting[-1])

    def _grow(self, watched: asyncio.Future[None]) -> None:
        """Double the size if the `watched` call still waits, but not beyond the number of calls."""
        self._growth = None
        if not watched.done() and monotonic() >= self._grows_from:
            self._size = min(2 * self._size, self._turns + len(self._waiting), self._max_size)
        self._start_turns()
        self._plan_growth()

    def _stop_growing(self) -> bool:
        """Limit the pool to its open connections for a moment. Returns False if there are none."""
        if count := len(self._idle) + sum(one.is_connected for one in self._busy):
            self._size = count
            self._grows_from = monotonic() + REFUSED_SECONDS
        return count > 0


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
