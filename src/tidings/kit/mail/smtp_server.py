"""SMTP servers with a limit for connections: the parts that every one of ours needs."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any, NoReturn

from aiosmtpd.smtp import SMTP


class SmtpConnections:
    """The open connections of a server. Beyond `most`, new ones are rejected."""

    def __init__(self, most: int) -> None:
        self.most = most
        self.open: set[SMTP] = set()

    @property
    def too_many(self) -> bool:
        return len(self.open) > self.most


class BoundedSmtp(SMTP):
    """One connection to an SMTP server. If the server has too many, it is rejected with 421."""

    def __init__(self, handler: object, connections: SmtpConnections, **options: Any) -> None:  # noqa: ANN401 - aiosmtpd's
        super().__init__(handler, enable_SMTPUTF8=True, loop=asyncio.get_running_loop(), **options)
        self._connections = connections

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Count the connection. After STARTTLS, this is called again."""
        self._connections.open.add(self)
        super().connection_made(transport)

    def connection_lost(self, error: Exception | None) -> None:
        self._connections.open.discard(self)
        super().connection_lost(error)

    def eof_received(self) -> bool | None:
        """Finish the commands that have arrived: a client that has sent everything may still read."""
        if self.session is not None and self.session.ssl is not None:
            return super().eof_received()  # asyncio cannot keep one half of a TLS connection open
        return asyncio.StreamReaderProtocol.eof_received(self)

    async def push(self, status: str | bytes) -> None:
        """Send a reply. 421 also ends the connection (RFC 5321, section 3.8)."""
        await super().push(status.encode(errors="replace") if isinstance(status, str) else status)
        if status[:4] == "421 ":
            self.hang_up()

    async def handle_exception(self, error: Exception) -> str:
        """The reply to an error. A client that leaves without QUIT is not a bug of ours."""
        if isinstance(error, asyncio.IncompleteReadError):
            return "421 4.4.2 The input ended early. Emails end with <CR><LF>.<CR><LF>, sessions with QUIT"
        return await super().handle_exception(error)

    async def smtp_STARTTLS(self, arg: str) -> None:  # noqa: N802 - aiosmtpd finds it by this name
        """Start TLS, unless the connection has it."""
        if self.transport is not None and self.transport.get_extra_info("ssl_object") is not None:
            await self.push("503 5.5.1 The connection already uses TLS")
        else:
            await super().smtp_STARTTLS(arg)

    async def _handle_client(self) -> None:
        try:
            if self._connections.too_many:
                self.rejected()
                most = self._connections.most
                await self.push(f"421 4.3.2 Too many connections, the limit is {most}. Try again later")
            await super()._handle_client()
        except asyncio.IncompleteReadError, ConnectionError:  # also in a PROXY header, or a reply
            self.close()

    def _timeout_cb(self) -> None:
        if self.transport is not None and not self.transport.is_closing():
            self._writer.write(b"421 4.4.2 The connection was idle for too long\r\n")
        self.close()

    def _getaddr(self, arg: str) -> tuple[str | None, str | None]:
        """Parse an SMTP command's address and parameters. Both are empty if the syntax is invalid."""
        try:
            return super()._getaddr(arg)
        except IndexError, AttributeError, ValueError, RecursionError:  # Python's parser, as for `<`
            return "", ""

    def hang_up(self) -> NoReturn:
        """End the connection from within a command, and ignore the commands that follow it."""
        self.close()
        raise asyncio.CancelledError

    def rejected(self) -> None:
        """Called if there are too many connections, for metrics."""

    def close(self) -> None:
        """Close the connection, if it is still open."""
        if self.transport is not None:
            self.transport.close()


@asynccontextmanager
async def listening(
    connect: Callable[[], SMTP],
    connections: SmtpConnections,
    *,
    host: str,
    port: int,
    failed: Callable[[OSError], Exception],
    tls: ssl.SSLContext | None = None,
) -> AsyncIterator[None]:
    """Accept connections on `host:port` for as long as the block runs, then close them.

    If the port is in use, or this process may not open it, the error that `failed` returns is raised.
    """
    try:
        server = await asyncio.get_running_loop().create_server(connect, host=host, port=port, ssl=tls)
    except OSError as error:
        raise failed(error) from error
    try:
        yield
    finally:
        server.close()
        for connection in list(connections.open):
            if connection.transport is not None:
                connection.transport.close()
        await server.wait_closed()
