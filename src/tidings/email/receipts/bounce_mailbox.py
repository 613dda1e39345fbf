"""An SMTP server that only accepts bounces: emails to our return paths, from any sender."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

import structlog
from aiosmtpd.smtp import SMTP, Envelope, Session
from prometheus_client import Counter

from tidings.delivery.receipts.publisher import PublishReceipts
from tidings.email.receipts.bounce_reports import PARSED_BYTES, read_bounce
from tidings.email.return_path import ReturnPath
from tidings.kit.broker.port import BrokerUnavailable
from tidings.kit.mail.smtp_server import BoundedSmtp, SmtpConnections, listening
from tidings.kit.settings import SettingsError

MAX_MAIL_BYTES = 32 * 1024 * 1024
"""Exchange returns the whole email, by default up to 10 MB of it."""
_DATA_ENDS = b".\r\n"
MAX_CONNECTIONS = 50
MAX_RECIPIENTS = 5
IDLE_SECONDS = 60.0
MAIL_SECONDS = 600.0

MAILS = Counter("tidings_bounce_mails_total", "Mails to the bounce mailbox", ["result"])

log = structlog.get_logger(__name__)


class _Beginning:
    """The start of an email, and the line that ends it. The rest is counted and discarded on arrival."""

    def __init__(self, reader: asyncio.StreamReader) -> None:
        self._reader = reader
        self._breaks_a_line = False
        self.size = 0

    async def readuntil(self, separator: bytes) -> bytes:
        """The next line to keep."""
        begins = not self._breaks_a_line
        while True:
            try:
                line = await self._reader.readuntil(separator)
            except asyncio.LimitOverrunError as error:
                if self.size < PARSED_BYTES:
                    raise  # the library rejects the email
                self.size += len(await self._reader.read(error.consumed))
                begins = False
                continue
            self.size += len(line)
            if self.size < PARSED_BYTES or self._breaks_a_line or (begins and line == _DATA_ENDS):
                self._breaks_a_line = False
                return line
            begins = True

    async def read(self, size: int) -> bytes:
        """A piece of a line that is too long."""
        piece = await self._reader.read(size)
        self.size += len(piece)
        self._breaks_a_line = True
        return piece


class _Handler:
    """The methods that aiosmtpd calls for each command. It defines their names."""

    def __init__(self, paths: ReturnPath, publish: PublishReceipts) -> None:
        self._paths = paths
        self._publish = publish

    async def handle_RCPT(  # noqa: N802 - aiosmtpd's name
        self, _server: SMTP, _session: Session, envelope: Envelope, address: str, _options: list[str]
    ) -> str:
        """Accept our return paths. All other recipients are rejected like unknown mailboxes."""
        if self._paths.read(address) is None:
            MAILS.labels("unknown_recipient").inc()
            return "550 5.1.1 No such mailbox here"
        if len(envelope.rcpt_tos) >= MAX_RECIPIENTS:
            return "452 4.5.3 Too many recipients"
        envelope.rcpt_tos.append(address)
        return "250 2.1.5 Ok"

    async def handle_DATA(self, server: _Server, _session: Session, envelope: Envelope) -> str:  # noqa: N802 - aiosmtpd's name
        """Accept an email once its receipts are durable."""
        if server.beginning.size > MAX_MAIL_BYTES:
            MAILS.labels("too_large").inc()
            return f"552 5.3.4 A mail has at most {MAX_MAIL_BYTES} bytes"
        mail = envelope.content if isinstance(envelope.content, bytes) else b""
        emails = [bounced for path in envelope.rcpt_tos if (bounced := self._paths.read(path)) is not None]
        # A malicious email takes a tenth of a second to read, which must not delay anything else.
        read = [await asyncio.to_thread(read_bounce, mail, bounced) for bounced in emails]
        receipts = [receipt for found in read for receipt in found]
        try:
            if receipts:
                await self._publish(receipts)
        except BrokerUnavailable as error:
            MAILS.labels("broker_unavailable").inc()
            log.warning("bounce_not_taken", error=str(error))
            return "451 4.3.0 Cannot be kept now, try again later"
        MAILS.labels("report" if receipts else "no_report").inc()
        return "250 2.0.0 Ok"


class _Server(BoundedSmtp):
    """One connection."""

    line_length_limit = 64 * 1024  # reports quote other servers, in lines of any length

    def __init__(self, handler: _Handler, connections: SmtpConnections, hostname: str) -> None:
        super().__init__(
            handler,
            connections,
            data_size_limit=MAX_MAIL_BYTES,
            hostname=hostname,
            ident="bounce mailbox",
            timeout=IDLE_SECONDS,
        )

    async def smtp_DATA(self, arg: str) -> None:  # noqa: N802 - the same
        """Read an email, and keep only the part that is needed."""
        self._reset_timeout(MAIL_SECONDS)
        whole = self._reader
        self._reader = self.beginning = _Beginning(whole)  # type: ignore[assignment] # mails need no more of it
        try:
            await super().smtp_DATA(arg)
        finally:
            self._reader = whole

    def rejected(self) -> None:
        MAILS.labels("too_many_connections").inc()


@asynccontextmanager
async def bounce_mailbox(
    paths: ReturnPath, publish: PublishReceipts, *, host: str, port: int, hostname: str
) -> AsyncIterator[None]:
    """Accept bounces on `host:port` as `hostname` for as long as the block runs.

    Raises:
        SettingsError: the port is in use, or this process may not open it.
    """
    handler = _Handler(paths, publish)
    connections = SmtpConnections(MAX_CONNECTIONS)

    def failed(error: OSError) -> SettingsError:
        return SettingsError(f"The bounce mailbox cannot listen on {host}:{port}: {error}")

    connect = partial(_Server, handler, connections, hostname)
    async with listening(connect, connections, host=host, port=port, failed=failed):
        yield
