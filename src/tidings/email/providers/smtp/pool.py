"""SMTP connections that stay open between emails."""

import asyncio
from time import monotonic

from prometheus_client import Counter, Gauge

from tidings.contracts.codes import Priority
from tidings.email.providers.smtp.errors import ReplyRefused, SmtpError
from tidings.email.providers.smtp.login import Login
from tidings.email.providers.smtp.replies import limits_connections
from tidings.email.providers.smtp.scheduler import SlotRequest, SmtpScheduler
from tidings.email.providers.smtp.server import SmtpServer
from tidings.email.providers.smtp.session import SmtpSession

CONNECTIONS = Gauge(
    "tidings_smtp_connections",
    "Connections open, those of them in use, and emails that wait for one",
    ["provider", "state"],
)
CONNECTS = Counter(
    "tidings_smtp_connects_total", "Attempts to connect, greet and log in", ["provider", "outcome"]
)


class SmtpPool:
    """At most `size` connections, and fewer if the server allows fewer. The last one used is used first.

    Each slot of the `scheduler` may `take` one connection. A connection is used again if every command got a
    reply. All others are closed.
    """

    def __init__(
        self, name: str, server: SmtpServer, login: Login | None, *, size: int, seconds: float
    ) -> None:
        self.name = name
        self.scheduler = SmtpScheduler(size)
        self._server = server
        self._login = login
        self._seconds = seconds
        self._idle: list[SmtpSession] = []
        self._closed = False
        self._sends_ahead_from = 0.0
        self._expects_cancels_until = 0.0
        self._open = 0
        self._opening = 0
        # Reading these numbers on request costs less than counting each change.
        CONNECTIONS.labels(name, "open").set_function(lambda: self._open)
        CONNECTIONS.labels(name, "in_use").set_function(lambda: self.scheduler.taken)
        CONNECTIONS.labels(name, "waiting").set_function(lambda: self.scheduler.waiting)
        self._connected, self._failed = (CONNECTS.labels(name, outcome) for outcome in ("ok", "failed"))

    @property
    def sends_ahead(self) -> bool:
        """Whether DATA may be sent before the replies to the envelope."""
        return monotonic() >= self._sends_ahead_from

    @property
    def expects_cancels(self) -> bool:
        """Whether the ledger is checked for a cancel before each envelope."""
        return monotonic() < self._expects_cancels_until

    def expect_cancels(self, seconds: float) -> None:
        """For this time, check the ledger for a cancel before each envelope."""
        self._expects_cancels_until = monotonic() + seconds

    def pause_sending_ahead(self, seconds: float) -> None:
        """For this time, send DATA only after the replies to the envelope."""
        self._sends_ahead_from = max(self._sends_ahead_from, monotonic() + seconds)

    async def take(self, *, fresh: bool = False) -> SmtpSession:
        """A connection that is encrypted, logged in and ready for MAIL; with `fresh`, a new one.

        Raises:
            SmtpError: no connection was possible.
        """
        while self._idle and not fresh:
            session = self._idle.pop()
            is_ready = False
            try:
                is_ready = await session.ready()
                if is_ready:
                    return session
                await session.quit()
            finally:
                if not is_ready:
                    self.drop(session)
        return await self._open_session()

    def release(self, session: SmtpSession) -> None:
        """Keep a connection for the next email, if it can be used again."""
        if session.usable and not self._closed:
            self._idle.append(session)
            self._close_surplus()
        else:
            self.drop(session)

    def drop(self, session: SmtpSession) -> None:
        """Close a connection immediately."""
        self._open -= 1
        session.abort()

    def shrinks_for(self, error: SmtpError, reductions: int) -> bool:
        """Use fewer connections if the error asks for that, at any command. Returns whether that can help.

        `reductions` is the scheduler's number from before the failed conversation.
        """
        is_limit = isinstance(error, ReplyRefused) and limits_connections(error.reply.text)
        return is_limit and self.scheduler.reduce_limit(reductions)

    async def check(self, *, fresh: bool = False) -> None:
        """Raise SmtpError unless a connection works; with `fresh`, a new one.

        An idle connection that has worked recently is enough. It gets no command, because servers count
        commands without an email as errors.
        """
        if not fresh and any(session.can_be_reused for session in self._idle):
            return
        request = SlotRequest(Priority.NORMAL)
        reductions = self.scheduler.reductions
        self.scheduler.add(request)
        try:
            await request.until_taken()
            self.release(await self.take(fresh=fresh))
        except SmtpError as error:
            self.shrinks_for(error, reductions)
            raise
        finally:
            if not self.scheduler.withdraw(request):
                self.scheduler.leave(request.priority)

    async def close(self) -> None:
        """Close every idle connection with QUIT. Others are closed after their email."""
        self._closed = True
        idle = self._idle
        self._idle = []
        self._open -= len(idle)
        await asyncio.gather(*(session.quit() for session in idle))

    async def _open_session(self) -> SmtpSession:
        self._opening += 1
        self._close_surplus()
        try:
            session = await SmtpSession.open(self._server, self._login, self._seconds)
        except BaseException:
            self._failed.inc()
            raise
        finally:
            self._opening -= 1
        self._connected.inc()
        self._open += 1
        return session

    def _close_surplus(self) -> None:
        """Close idle connections, because the server counts them, too."""
        while self._idle and self._open + self._opening > self.scheduler.limit:
            self.drop(self._idle.pop(0))
