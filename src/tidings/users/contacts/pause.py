"""Pauses the contact cache in all processes, through PostgreSQL, while Redis may have outdated contacts.

Workers read Redis only for a second after this service has allowed it, which is their lease. A change is
confirmed when all earlier leases have expired.

Each cached contact begins with a random text, the generation, and only counts while Redis has the same one.
A reader that finds a restarted or replaced server deletes the generation, because that server may have
older data.
"""

import asyncio
from contextvars import ContextVar
from time import monotonic

from litestar.types import ASGIApp, Message, Receive, Scope, Send

from tidings.contracts.kept_contacts import LEASE_SECONDS
from tidings.kit.postgres.database import Connection, Database

RECHECK_SECONDS = 0.1
"""How long a process of this service relies on its last check of the pause."""

_BEGIN = "select setval('contact_cache_paused_until', extract(epoch from clock_timestamp())::bigint + $1)"
# Reading the sequence as a table would need a sequential scan, which look-ups by key turn off.
_APPLIES = """
    select pg_sequence_last_value('contact_cache_paused_until') > extract(epoch from clock_timestamp())
"""

_waits: ContextVar[list[float]] = ContextVar("waits")
"""The times that the current request has to wait for. It is a list, so that all its tasks share them."""


class CachePause:
    """While the pause applies, the service names no generation, so workers do not read Redis either."""

    def __init__(self, database: Database, *, seconds: int) -> None:
        self._database = database
        self._seconds = seconds
        self._applies = False
        self._recheck_at = 0.0
        self._known_at = self._ends_at = 0.0

    async def applies(self) -> bool:
        if (asked_at := monotonic()) >= self._recheck_at:
            # The look-ups before and after it are by key, so the session's settings need not change twice.
            async with self._database.connection(by_key=True) as connection:
                self._applies = bool(await connection.fetchval(_APPLIES))
            self._recheck_at = asked_at + RECHECK_SECONDS
        return self._applies

    async def begin(self, connection: Connection) -> None:
        """Begin or extend the pause. The current request is not confirmed before all processes know it."""
        ends_at = monotonic() + self._seconds
        await connection.execute(_BEGIN, self._seconds + 1)  # the statement rounds the time
        if monotonic() >= self._ends_at:
            self._known_at = monotonic() + RECHECK_SECONDS + LEASE_SECONDS
        self._ends_at = ends_at
        _waits.get([]).append(self._known_at)


def take_wait() -> float:
    """The seconds until the changes of this request count in all processes. The caller must wait."""
    waits = _waits.get([])
    seconds = max(waits, default=0.0) - monotonic()
    waits.clear()
    return max(0.0, seconds)


def confirm_after_pause(app: ASGIApp) -> ASGIApp:
    """Middleware that holds back a response, but no transaction, until a new pause is known everywhere."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        async def send_later(message: Message) -> None:
            if seconds := take_wait():
                await asyncio.sleep(seconds)
            await send(message)

        _waits.set([])
        await app(scope, receive, send_later)

    return middleware
