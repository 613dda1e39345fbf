"""A connection to PostgreSQL that never confirms a commit that its synchronous standby may lack."""

import asyncio
import socket
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, ClassVar, Final, Self

import asyncpg
import structlog

from tidings.kit.postgres.session_limits import (
    CANCEL_SECONDS,
    DEAD_PEER_SECONDS,
    KEEPALIVE_PROBES,
    KEEPALIVE_SECONDS,
)
from tidings.kit.postgres.session_plans import SessionPlans

PRIMARY_ID: Final = (
    "select extract(epoch from pg_postmaster_start_time())::text where not pg_is_in_recovery()"
)
"""A query whose result changes with each failover and restart. On a standby, it has no row."""
CLOSE_SECONDS: Final = 1.0
_TCP_OPTIONS: Final = {
    "TCP_KEEPIDLE": KEEPALIVE_SECONDS,
    "TCP_KEEPINTVL": KEEPALIVE_SECONDS,
    "TCP_KEEPCNT": KEEPALIVE_PROBES,
    "TCP_USER_TIMEOUT": DEAD_PEER_SECONDS * 1000,
}
_BUILT_IN_TYPES: Final = range(10_000)
"""Every PostgreSQL server uses the same numbers for these types."""

log = structlog.get_logger(__name__)


class Connection(asyncpg.Connection):
    """A connection that can be abandoned, and looks up built-in types once per process.

    asyncpg looks up types such as `uuid[]` again on each connection, which takes the server 10 to 20 ms each.
    """

    __slots__ = ("plans", "primary_id")
    _known_types: ClassVar[dict[frozenset[int], Any]] = {}

    def __init__(self, *arguments: Any, **named: Any) -> None:  # noqa: ANN401 - as asyncpg has it
        super().__init__(*arguments, **named)
        self.plans = SessionPlans()
        self.primary_id = ""

    def without_proxy(self) -> Self:
        """This connection, also if the call comes through the proxy that asyncpg's pool lends."""
        return self

    async def identify_server(self) -> None:
        """Read the server's start time into `primary_id`, by which restarts and failovers are detected.

        The query runs as COPY, which needs only one round trip and leaves no prepared statement behind in a
        connection pooler's session.
        """

        async def receive(data: bytes) -> None:
            self.primary_id += data.decode().strip()

        await self.copy_from_query(PRIMARY_ID, output=receive)

    def enable_keepalives(self) -> None:
        """Let the operating system notice a lost server, even during a statement without a time limit."""
        tcp = self._transport.get_extra_info("socket")  # type: ignore[attr-defined] # its stubs lack it
        if tcp is not None and tcp.family in {socket.AF_INET, socket.AF_INET6}:
            tcp.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            for name, value in _TCP_OPTIONS.items():
                with suppress(AttributeError, OSError):  # not every system has all of them
                    tcp.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)

    def disconnect(self) -> None:
        """Close the connection immediately, in a way that is safe while another task uses it.

        After asyncpg's own `terminate`, that task could fail with an arbitrary error.
        """
        if not self.is_closed() and not self._transport.is_closing():  # type: ignore[attr-defined] # its stubs lack it
            self._protocol.abort()  # type: ignore[attr-defined] # the same
            self._cleanup()  # type: ignore[attr-defined] # the same

    async def close(self, *, timeout: float | None = None) -> None:
        """Close the connection. By default, asyncpg would wait endlessly for a server that is gone."""
        with suppress(OSError):
            await super().close(timeout=timeout or CLOSE_SECONDS)

    async def abandon(self) -> None:
        """Cancel the statement in the server, and close the connection, even if the server hangs.

        The response is deliberately not read, because it could be a false success: PostgreSQL confirms an
        unreplicated commit if its wait for the replica is cancelled. The connection is terminated, because
        with a graceful `close`, a statement that loses its connection would also seem to have succeeded.
        """
        try:
            if not self.is_closed():
                self._transport.pause_reading()  # type: ignore[attr-defined] # its stubs lack it
                sent = asyncio.get_running_loop().create_future()
                self._cancel_current_command(sent)  # type: ignore[attr-defined] # the same
                await asyncio.wait([sent], timeout=CANCEL_SECONDS)
        finally:
            self.terminate()

    def _process_log_message(self, fields: Mapping[str, str], last_query: str) -> None:
        """Fail a commit whose wait for the standby was cancelled. PostgreSQL only warns, and confirms it."""
        # The severity in `V` and the function in `R` are the same in every language.
        if (fields.get("V"), fields.get("R")) == ("WARNING", "SyncRepWaitForLSN"):
            log.warning("commit_not_replicated", error=fields.get("M"))
            self.disconnect()
        else:
            super()._process_log_message(fields, last_query)  # type: ignore[misc] # its stubs lack it

    async def _introspect_types(self, typeoids: Iterable[int], timeout: float | None) -> Any:  # noqa: ANN401 - as asyncpg has it
        numbers = frozenset(typeoids)
        if (found := self._known_types.get(numbers)) is None:
            found = await super()._introspect_types(numbers, timeout)  # type: ignore[misc] # its stubs lack it
            if all(number in _BUILT_IN_TYPES for number in numbers):
                self._known_types[numbers] = found
        return found
