"""The connections to the broker in PostgreSQL, and how they are set up, checked and opened again."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from math import inf
from time import monotonic
from weakref import WeakKeyDictionary

import asyncpg
import structlog

from tidings.kit.broker.postgres import store
from tidings.kit.broker.postgres.marks import PostgresMarks
from tidings.kit.broker.postgres.schema import Connection, ensure_schema
from tidings.kit.concurrency.fair_queuing import TrafficClass
from tidings.kit.installation.guard import NotAdmitted, SharedService, current_guard
from tidings.kit.postgres.pool import Pool
from tidings.kit.postgres.pooler import is_from_pooler
from tidings.kit.postgres.session_limits import CANCEL_SECONDS, broker_limits_sql
from tidings.kit.postgres.urls import connect
from tidings.kit.settings import name_variable
from tidings.kit.telemetry.outages import log_outage

CONNECTION_ERRORS = (
    OSError,
    TimeoutError,
    ValueError,  # an invalid parameter in the URL
    asyncpg.PostgresError,
    asyncpg.InterfaceError,
    asyncpg.InternalClientError,  # the connection ended in the middle of a response
)
"""Errors of a database that is down, starting, stopping, failing over or wrongly named."""

RESPONSE_TIMEOUT = 10.0
"""How long a consumer waits for a connection, or for the response to a statement."""

_ADMISSION_SECONDS = 30.0  # a connection lasts for days, and another installation may take the broker over
_CLOSE_TIMEOUT = 3.0
_FIRST_PAUSE = 0.2
_LONGEST_PAUSE = 2.0

_log = structlog.get_logger(__name__)


class GuardedPool:
    """One service's use of the pool that the services of its process share.

    The service checks each connection itself, because it only knows its own installation id.
    """

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._guard = current_guard.get()
        self._admitted_at = WeakKeyDictionary[Connection, float]()

    @asynccontextmanager
    async def connection(self, traffic_class: TrafficClass, seconds: float) -> AsyncIterator[Connection]:
        """Borrow a connection for the block. All this may take `seconds`.

        Raises:
            NotAdmitted: the broker belongs to another installation.
        """
        async with (
            asyncio.timeout(seconds),
            self._pool.connection((traffic_class, False), seconds) as connection,
        ):
            try:
                await self._admit(connection)
                yield connection
            except NotAdmitted:
                raise
            except BaseException:
                # The state of this connection is unknown, and the server may never respond on it.
                with suppress(*CONNECTION_ERRORS):
                    await connection.close(timeout=CANCEL_SECONDS)
                raise

    async def check_installation(self) -> None:
        """Raise `NotAdmitted` if the broker belongs to another installation."""
        async with self.connection(TrafficClass(), RESPONSE_TIMEOUT):
            pass

    async def _admit(self, connection: Connection) -> None:
        if self._guard and monotonic() - self._admitted_at.get(connection, -inf) > _ADMISSION_SECONDS:
            await self._guard.admit(SharedService.BROKER, PostgresMarks(connection))
            self._admitted_at[connection] = monotonic()


@asynccontextmanager
async def open_connection(url: str, name: str, *, is_listener: bool = False) -> AsyncIterator[Connection]:
    """A connection outside of the pool. `name` identifies it in PostgreSQL."""
    connection: Connection = await connect(
        url,
        is_listener=is_listener,
        timeout=RESPONSE_TIMEOUT,
        command_timeout=RESPONSE_TIMEOUT,
        server_settings={"application_name": name},
    )
    try:
        await prepare_connection(connection, seconds=RESPONSE_TIMEOUT)
        yield connection
    finally:
        with suppress(*CONNECTION_ERRORS):
            await connection.close(timeout=_CLOSE_TIMEOUT)


async def prepare_connection(connection: Connection, *, seconds: float) -> None:
    """Create the broker's tables if they are missing, and set the connection's timeouts to `seconds`."""
    await ensure_schema(connection)
    await connection.execute(broker_limits_sql(seconds))
    await store.plan_once(connection)


def describe_error(error: BaseException) -> str:
    if is_from_pooler(error):
        variable = name_variable(SharedService.BROKER)
        return f"{variable} leads to a pooler such as PgBouncer. Set it to PostgreSQL itself"
    return str(error) if isinstance(error, NotAdmitted | asyncpg.TooManyConnectionsError) else repr(error)


class ReconnectBackoff:
    """Logs why a connection has failed, and pauses before the next one, longer each time."""

    def __init__(self) -> None:
        self._pause = _FIRST_PAUSE

    @asynccontextmanager
    async def attempt(self) -> AsyncIterator[None]:
        """Run one connection attempt. If the block fails, log its error and back off."""
        try:
            yield
        except Exception as error:  # noqa: BLE001 - a consumer that ends in silence is worse than one that goes on
            await self.pause_after(error)

    async def pause_after(self, error: Exception) -> None:
        if isinstance(error, CONNECTION_ERRORS):
            log_outage("consumer_waits_for_broker", error=describe_error(error))
        else:
            _log.error("consumer_session_failed", retry_in=self._pause, exc_info=error)
        await asyncio.sleep(self._pause)
        self._pause = min(self._pause * 2, _LONGEST_PAUSE)

    def reset(self) -> None:
        self._pause = _FIRST_PAUSE
