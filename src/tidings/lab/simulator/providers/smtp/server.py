"""The SMTP server, with aiosmtpd. It accepts every email immediately, unless there is a fault."""

# ruff: noqa: N802 - aiosmtpd finds what answers a command by its name

import asyncio
import logging
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

from aiosmtpd.smtp import MISSING, SMTP, AuthResult, Envelope, Session, TLSSetupException

from tidings.kit.settings import SettingsError
from tidings.lab.simulator.emails import ArrivedEmail
from tidings.lab.simulator.faults import Faults
from tidings.lab.simulator.journal import Journal
from tidings.lab.simulator.providers.smtp.certificates import open_certificates
from tidings.lab.simulator.providers.smtp.faults import SmtpStage, fault_at, hang_up, say_and_hang_up, suffer
from tidings.lab.simulator.providers.smtp.login import check_mailbox_access, check_password, check_xoauth2
from tidings.lab.simulator.settings import SimulatorSettings

HOSTNAME = "simulator.tidings.test"
IDENT = "Tidings simulator"
MAX_MESSAGE_BYTES = 25 * 1024 * 1024
IDLE_SECONDS = 900.0

AnnounceEmail = Callable[[ArrivedEmail, int], None]
"""Reports the events of an accepted email, which has this queue id."""


class SmtpCommands:
    """The methods that aiosmtpd calls for each command. It defines their names."""

    def __init__(self, emails: Journal[ArrivedEmail], faults: Faults, announce: AnnounceEmail) -> None:
        self._emails = emails
        self._announce = announce
        self._faults = faults
        self.connections: dict[SMTP, None] = {}
        """The open connections, oldest first."""

    async def refusal(self, server: SMTP, stage: SmtpStage, usual: str, *recipients: str) -> str | None:
        """The reply of an active fault, or the usual one. This may also never return."""
        fault = fault_at(self._faults, stage, recipients, older=self._count_older_connections(server))
        if fault is None:
            return None
        refusal = await suffer(server, fault)
        if fault.drop_after:
            await say_and_hang_up(server, refusal or usual)
        return refusal

    async def handle_EHLO(
        self, server: SMTP, session: Session, _envelope: Envelope, hostname: str, usual: list[str]
    ) -> list[str]:
        """Offer the features of aiosmtpd."""
        # aiosmtpd reads commands from a buffer, one by one. PIPELINING needs nothing else.
        offer = [*usual[:-1], "250-PIPELINING", usual[-1]]
        if refusal := await self.refusal(server, "ehlo", "\r\n".join(offer)):
            return [refusal]
        session.host_name = hostname
        return offer

    async def handle_AUTH(
        self, server: SMTP, _session: Session, _envelope: Envelope, _args: list[str]
    ) -> Any:  # noqa: ANN401 - aiosmtpd's own mark for "go on"
        """Reject every login if a fault says so. Otherwise the mechanism decides."""
        return await self.refusal(server, "auth", "235 2.7.0 Authentication successful") or MISSING

    async def auth_XOAUTH2(self, server: SMTP, args: list[str]) -> AuthResult:
        """Add a mechanism that aiosmtpd does not have."""
        return await check_xoauth2(server, args)

    async def handle_MAIL(
        self, server: SMTP, _session: Session, envelope: Envelope, address: str, options: list[str]
    ) -> str:
        usual = "250 2.1.0 Ok"
        if refusal := await self.refusal(server, "mail", usual):
            return refusal
        envelope.mail_from = address
        envelope.mail_options.extend(options)
        return usual

    async def handle_RCPT(
        self, server: SMTP, _session: Session, envelope: Envelope, address: str, _options: list[str]
    ) -> str:
        usual = "250 2.1.5 Ok"
        if refusal := await self.refusal(server, "rcpt", usual, address):
            return refusal
        envelope.rcpt_tos.append(address)
        return usual

    async def handle_DATA(self, server: SMTP, session: Session, envelope: Envelope) -> str:
        """Accept the email. Headers in UTF-8 must be announced with SMTPUTF8 (RFC 6531, section 3.6)."""
        if denial := check_mailbox_access(session):
            return denial
        head = _build_arrived_email(envelope).raw.partition(b"\r\n\r\n")[0]
        if _is_international(head) and not envelope.smtp_utf8:
            return "554 5.6.9 The headers hold UTF-8, and MAIL came without SMTPUTF8"
        fault = fault_at(
            self._faults, "data", envelope.rcpt_tos, older=self._count_older_connections(server), email=head
        )
        refusal = await suffer(server, fault) if fault else None
        answer = refusal or f"250 2.0.0 Ok: queued as {self._accept_email(envelope)}"
        if fault and fault.drop_response:
            await hang_up(server)
        if fault and fault.drop_after:
            await say_and_hang_up(server, answer)
        return answer

    async def handle_RSET(self, server: SMTP, _session: Session, _envelope: Envelope) -> str:
        """Confirm the command. The envelope has already been reset."""
        usual = "250 2.0.0 Ok"
        return await self.refusal(server, "rset", usual) or usual

    async def handle_QUIT(self, server: SMTP, _session: Session, _envelope: Envelope) -> str:
        usual = "221 2.0.0 Bye"
        return await self.refusal(server, "quit", usual) or usual

    def _accept_email(self, envelope: Envelope) -> int:
        stored = _build_arrived_email(envelope)
        queue_id = self._emails.add(stored)
        self._announce(stored, queue_id)
        return queue_id

    def _count_older_connections(self, server: SMTP) -> int:
        """The number of connections that were open before this one."""
        return next((at for at, one in enumerate(self.connections) if one is server), 0)

    async def handle_exception(self, error: Exception) -> str:
        """Ignore clients that reject the certificate during the handshake. aiosmtpd logs other errors."""
        if isinstance(error, TLSSetupException):
            return ""
        raise error


class SmtpConnection(SMTP):
    """One connection. With a `starttls` context it offers STARTTLS."""

    def __init__(self, handler: SmtpCommands, starttls: ssl.SSLContext | None) -> None:
        super().__init__(
            handler,
            data_size_limit=MAX_MESSAGE_BYTES,
            enable_SMTPUTF8=True,
            hostname=HOSTNAME,
            ident=IDENT,
            timeout=IDLE_SECONDS,
            tls_context=starttls,
            auth_require_tls=False,
            authenticator=check_password,
            loop=asyncio.get_running_loop(),
        )
        self._handler = handler

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the connection, to close it with the server. After STARTTLS, this is called again."""
        super().connection_made(transport)
        self._handler.connections[self] = None

    def connection_lost(self, error: Exception | None) -> None:
        self._handler.connections.pop(self, None)
        super().connection_lost(error)

    async def smtp_STARTTLS(self, arg: str) -> None:
        """Encrypt the connection, unless a fault prevents it."""
        refusal = await self._handler.refusal(self, "starttls", "220 Ready to start TLS")
        await (self.push(refusal) if refusal else super().smtp_STARTTLS(arg))

    async def smtp_DATA(self, arg: str) -> None:
        """Read an email, unless a fault prevents it."""
        recipients = self.envelope.rcpt_tos if self.envelope else []
        go_on = "354 End data with <CR><LF>.<CR><LF>"
        refusal = await self._handler.refusal(self, "data_start", go_on, *recipients) if recipients else None
        reader: Any = self._reader
        reader.readuntil = partial(_read_lines, reader)
        try:
            await (self.push(refusal) if refusal else super().smtp_DATA(arg))
        finally:
            del reader.readuntil

    async def _handle_client(self) -> None:
        if refusal := await self._handler.refusal(self, "connect", f"220 {HOSTNAME} {IDENT}"):
            await say_and_hang_up(self, refusal)
        await super()._handle_client()


async def _read_lines(reader: asyncio.StreamReader, end: bytes) -> bytes:
    """The next line of an email, or several that aiosmtpd can treat as one: short, and without a dot.

    A dot may end the email or need unescaping. Line by line, 10 MiB would delay others by half a second.
    """
    ahead = reader._buffer[: SMTP.line_length_limit]  # type: ignore[attr-defined]  # noqa: SLF001 - it has no `peek`
    if b"." not in ahead and end in ahead:
        return await reader.readexactly(ahead.rindex(end) + len(end))
    return await asyncio.StreamReader.readuntil(reader, end)


def _is_international(head: bytes) -> bool:
    """Whether headers contain UTF-8. Other bytes beyond ASCII are only malformed, and accepted unchanged."""
    try:
        return not head.decode().isascii()
    except UnicodeDecodeError:
        return False


def _build_arrived_email(envelope: Envelope) -> ArrivedEmail:
    content = envelope.content
    raw = content if isinstance(content, bytes) else (content or "").encode()
    sender = "" if envelope.mail_from in {None, "<>"} else str(envelope.mail_from)
    return ArrivedEmail(sender=sender, recipients=tuple(envelope.rcpt_tos), raw=raw)


@asynccontextmanager
async def serve_smtp(
    emails: Journal[ArrivedEmail], faults: Faults, settings: SimulatorSettings, announce: AnnounceEmail
) -> AsyncIterator[None]:
    """Store emails in `emails` while the context is open. With certificates, STARTTLS is available.

    Raises:
        SettingsError: a port is in use or cannot be opened, or the certificates cannot be written.
    """
    # At each login, aiosmtpd warns about one of its own attributes, which it will remove.
    logging.getLogger("mail.log").setLevel(logging.ERROR)
    handler = SmtpCommands(emails, faults, announce)
    tls = await _load_tls_context(settings, faults)
    servers = [await _listen_on_port(handler, settings.host, settings.smtp_port, "SMTP_PORT", starttls=tls)]
    try:
        if settings.smtp_tls_port is not None:
            port = settings.smtp_tls_port
            servers.append(await _listen_on_port(handler, settings.host, port, "SMTP_TLS_PORT", implicit=tls))
        yield
    finally:
        for server in servers:
            server.close()
        for connection in list(handler.connections):
            if connection.transport is not None:
                connection.transport.close()
        for server in servers:
            await server.wait_closed()


async def _load_tls_context(settings: SimulatorSettings, faults: Faults) -> ssl.SSLContext | None:
    if settings.certificates_folder is None:
        if settings.smtp_tls_port is not None:
            raise SettingsError(
                "TIDINGS_SIMULATOR_SMTP_TLS_PORT needs TIDINGS_SIMULATOR_CERTIFICATES_FOLDER: "
                "a folder for the certificates, which are made there"
            )
        return None
    return await asyncio.to_thread(open_certificates, settings.certificates_folder, faults)


async def _listen_on_port(
    handler: SmtpCommands,
    host: str,
    port: int,
    setting: str,
    *,
    starttls: ssl.SSLContext | None = None,
    implicit: ssl.SSLContext | None = None,
) -> asyncio.Server:
    loop = asyncio.get_running_loop()
    try:
        return await loop.create_server(lambda: SmtpConnection(handler, starttls), host, port, ssl=implicit)
    except OSError as error:
        raise SettingsError(
            f"The simulator cannot listen for SMTP: {error}. TIDINGS_SIMULATOR_{setting} names the port."
        ) from error
