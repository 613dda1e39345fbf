"""The SMTP servers: one with STARTTLS, and one over TLS if there is a certificate."""

import logging
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial

import structlog

from tidings.intake.certificates import Certificates
from tidings.intake.connection import IntakeSmtp, SmtpCommands
from tidings.intake.logins import Logins
from tidings.intake.sending import EmailSubmitter
from tidings.intake.settings import IntakeSettings
from tidings.intake.sizes import EmailMemory
from tidings.kit.concurrency.turns import Turns
from tidings.kit.http.process import CannotListen
from tidings.kit.mail.smtp_server import SmtpConnections, listening

MAX_CONNECTIONS = 500

log = structlog.get_logger(__name__)


@asynccontextmanager
async def serve_smtp(
    settings: IntakeSettings, sending: EmailSubmitter, certificates: Certificates | None, turns: Turns
) -> AsyncIterator[None]:
    """Accept emails for as long as the block runs.

    Raises:
        CannotListen: a port is in use.
    """
    # aiosmtpd logs addresses and parts of emails, and warns about one of its own attributes at each login.
    logging.getLogger("mail.log").setLevel(logging.CRITICAL)
    tls = None if certificates is None else certificates.context
    connections = SmtpConnections(MAX_CONNECTIONS)
    memory = EmailMemory(turns)
    commands = SmtpCommands(sending.take)

    def connect(encrypted: bool) -> IntakeSmtp:  # noqa: FBT001 - for `partial`
        if certificates is not None:
            certificates.renew()
        return IntakeSmtp(
            commands,
            connections,
            Logins(sending.api),
            memory,
            encrypted=encrypted,
            login_without_tls=settings.login_without_tls,
            proxy_protocol=settings.proxy_protocol and not encrypted,
            tls_context=None if encrypted else tls,
            hostname=settings.hostname,
        )

    servers = [(settings.smtp_port, False)]
    if certificates is not None:
        servers.append((settings.smtp_tls_port, True))
    async with AsyncExitStack() as stack:
        for port, encrypted in servers:
            server = listening(
                partial(connect, encrypted),
                connections,
                host=settings.host,
                port=port,
                failed=partial(_cannot_listen, settings.host, port, encrypted),
                tls=tls if encrypted else None,
            )
            await stack.enter_async_context(server)
            log.info("listening_for_smtp", host=settings.host, port=port, tls=encrypted)
        try:
            yield
        finally:
            await memory.close(settings.shutdown_seconds)


def _cannot_listen(host: str, port: int, encrypted: bool, error: OSError) -> CannotListen:  # noqa: FBT001 - for `partial`
    setting = "TIDINGS_INTAKE_SMTP_TLS_PORT" if encrypted else "TIDINGS_INTAKE_SMTP_PORT"
    return CannotListen(
        f"The intake service cannot listen on {host}:{port}: {error}. Free the port, or set {setting}"
    )
