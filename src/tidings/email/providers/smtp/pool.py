"""SMTP connections that stay open between emails."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from time import monotonic
from typing import Final

from prometheus_client import Counter, Gauge

from tidings.contracts.codes import Priority
from tidings.email.providers.smtp.errors import FewerConnections, ReplyRefused, SmtpError
from tidings.email.providers.smtp.login import Login
from tidings.email.providers.smtp.mail import Mail
from tidings.email.providers.smtp.replies import limits_connections
from tidings.email.providers.smtp.scheduler import SLOW_SECONDS, Request, SmtpScheduler
from tidings.email.providers.smtp.server import SmtpServer
from tidings.email.providers.smtp.session import SmtpSession

IDLE_SECONDS: Final = 30.0
UNPROBED_SECONDS: Final = 1.0
EMAILS_PER_CONNECTION: Final = 100
APART_SECONDS: Final = 2.0
"""How long emails are announced separately after a late reply, which costs a connection."""

CONNECTIONS = Gauge(
    "tidings_smtp_connections",
    "Connections open, those of them in use, and emails that wait for one",
    ["provider", "state"],
)
CONNECTS = Counter(
    "tidings_smtp_connects_total", "Attempts to connect, greet and log in", ["provider", "outcome"]
)


class PooledConnection:
    """A connection, with the state that decides whether it is used again."""

    def __init__(self, session: SmtpSession) -> None:
        self.session = session
        self.emails = 0
        self.clean = True
        self.request: Request[PooledConnection] | None = None
        """That of the current email, which has had the connection since `since`."""
        self.since = 0.0
        self._idle_since = monotonic()

    @property
    def fresh(self) -> bool:
        """Whether the connection has not sent any email yet."""
        return not self.emails

    def rest(self) -> None:
        self.emails += 1
        self._idle_since = monotonic()

    async def ready(self) -> bool:
        """Whether the connection can send the next email."""
        idle = monotonic() - self._idle_since
        if not self.session.usable or self.emails >= EMAILS_PER_CONNECTION or idle > IDLE_SECONDS:
            return False
        if self.clean and idle < UNPROBED_SECONDS:
            return True
        # RSET cancels an unfinished email, and shows whether the connection still works. At this point,
        # before MAIL, it is safe to use another one.
        try:
            await self.session.reset()
        except SmtpError:
            return False
        self.clean = True
        return True


class SmtpPool:
    """At most `size` connections, and fewer if the server allows fewer. The last one used is used first.

    A connection is used again if every command got a reply. Unless its last email was finished, RSET comes
    first. All others are closed.
    """

    def __init__(
        self, name: str, server: SmtpServer, login: Login | None, *, size: int, seconds: float
    ) -> None:
        self._server = server
        self._login = login
        self._seconds = seconds
        self._scheduler: SmtpScheduler[PooledConnection] = SmtpScheduler(size)
        self._idle: list[PooledConnection] = []
        self._closed = False
        self._no_rounds_until = 0.0
        self._open = 0
        # Reading these numbers on request costs less than counting each change.
        CONNECTIONS.labels(name, "open").set_function(lambda: self._open)
        CONNECTIONS.labels(name, "in_use").set_function(lambda: self._scheduler.taken)
        CONNECTIONS.labels(name, "waiting").set_function(lambda: self._scheduler.waiting)
        self._connected, self._failed = (CONNECTS.labels(name, outcome) for outcome in ("ok", "failed"))

    @asynccontextmanager
    async def connection(
        self, lane: Priority, mail: Mail | None = None, *, fresh: bool = False
    ) -> AsyncIterator[PooledConnection]:
        """A connection that is encrypted, logged in and ready for MAIL; with `fresh`, a new one.

        If `mail` is given, it may already be announced on the connection. Set `clean` to False while an email
        on it is unfinished.

        Raises:
            FewerConnections: the server allows fewer. Another attempt waits until one is free.
            SmtpError: no connection was possible.
        """
        request: Request[PooledConnection] = Request(lane, None if fresh else mail)
        entered = await self._enter(request)
        is_left = False
        late = asyncio.get_running_loop().call_later(SLOW_SECONDS, self._be_late, request)
        try:
            kept = request.connection or (await self._open_another() if fresh else await self._take())
            kept.request, kept.since = request, monotonic()
            try:
                yield kept
            finally:
                is_left = self._leave_to_successor(kept, request)
                if not is_left:
                    self._give_back(kept)
        except ReplyRefused as refused:
            if limits_connections(refused.reply.text) and self._scheduler.lower(entered):
                self._close_surplus()
                raise FewerConnections(refused.stage, refused.reply) from refused
            raise
        finally:
            late.cancel()
            if not is_left:
                self._scheduler.leave(request)

    def finished(self, kept: PooledConnection) -> None:
        """Take note that the server has accepted the current email."""
        kept.clean = True
        if kept.request is not None:
            self._scheduler.took(kept.request, monotonic() - kept.since)

    def has_room(self, lane: Priority) -> bool:
        """Whether an email of this priority would get a connection immediately."""
        return self._scheduler.has_room(lane)

    def is_quick(self, lane: Priority) -> bool:
        """Whether the server replies so soon that emails can wait for each other."""
        return self._scheduler.is_quick(lane) and monotonic() >= self._no_rounds_until

    def stay_out_of_rounds(self) -> None:
        """Let no email wait for another one for a time, because a reply is late."""
        self._no_rounds_until = monotonic() + APART_SECONDS

    def patience(self, lane: Priority) -> float:
        """Seconds after which a reply is late, if many emails wait for it."""
        return self._scheduler.patience(lane)

    def can_continue(self, kept: PooledConnection) -> bool:
        """Whether another email may follow the current one on this connection."""
        return not self._closed and kept.emails + 1 < EMAILS_PER_CONNECTION

    def announce_next(self, kept: PooledConnection) -> Mail | None:
        """The email to announce together with the current body; None if it needs another connection.

        It gets the connection as soon as the current email is answered. If that takes too long, it uses
        another connection.
        """
        current = kept.request
        if current is None or not self.can_continue(kept) or monotonic() < self._no_rounds_until:
            return None
        successor = self._scheduler.successor(current)
        if successor is None or successor.mail is None or not kept.session.can_follow(successor.mail):
            return None
        self._scheduler.reserve(current, successor)
        return successor.mail

    async def close(self) -> None:
        """Close every idle connection with QUIT. Others are closed after their email."""
        self._closed = True
        idle, self._idle = self._idle, []
        self._open -= len(idle)
        await asyncio.gather(*(kept.session.quit() for kept in idle))

    async def _enter(self, request: Request[PooledConnection]) -> int:
        try:
            return await self._scheduler.enter(request)
        except asyncio.CancelledError:
            if request.connection is not None:
                self._drop(request.connection)
            raise

    async def _take(self) -> PooledConnection:
        while self._idle:
            kept = self._idle.pop()
            try:
                ready = await kept.ready()
            except BaseException:
                self._drop(kept)
                raise
            if ready:
                return kept
            self._open -= 1
            await kept.session.quit()
        return await self._connect()

    async def _open_another(self) -> PooledConnection:
        self._close_surplus(opening=1)
        return await self._connect()

    async def _connect(self) -> PooledConnection:
        try:
            session = await SmtpSession.open(self._server, self._login, self._seconds)
        except BaseException:
            self._failed.inc()
            raise
        self._connected.inc()
        self._open += 1
        return PooledConnection(session)

    def _be_late(self, request: Request[PooledConnection]) -> None:
        if request.successor is not None:
            self.stay_out_of_rounds()
        self._scheduler.be_late(request)

    def _leave_to_successor(self, kept: PooledConnection, request: Request[PooledConnection]) -> bool:
        """Leave connection and place to the email that was announced. False if that is not possible."""
        successor = request.successor
        if successor is None or successor.turn.done() or self._closed or not kept.session.is_announced:
            return False
        kept.rest()
        self._scheduler.hand_over(request, kept)
        return True

    def _give_back(self, kept: PooledConnection) -> None:
        kept.rest()
        if kept.session.usable and not self._closed:
            self._idle.append(kept)
        else:
            self._drop(kept)

    def _close_surplus(self, *, opening: int = 0) -> None:
        """Close idle connections, because the server counts them, too. The current email has none yet."""
        while self._idle and self._scheduler.taken - 1 + opening + len(self._idle) > self._scheduler.limit:
            self._drop(self._idle.pop(0))

    def _drop(self, kept: PooledConnection) -> None:
        self._open -= 1
        kept.session.abort()
