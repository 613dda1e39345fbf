"""The SMTP server. It accepts every email immediately, unless there is a fault."""

import asyncio
import logging
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from tidings.kit.settings import SettingsError
from tidings.lab.simulator.emails import ArrivedEmail
from tidings.lab.simulator.faults import Faults
from tidings.lab.simulator.journal import Journal
from tidings.lab.simulator.providers.smtp.certificates import open_certificates
from tidings.lab.simulator.providers.smtp.connection import SmtpCommands, SmtpConnection
from tidings.lab.simulator.settings import SimulatorSettings


@asynccontextmanager
async def serve_smtp(
    emails: Journal[ArrivedEmail], faults: Faults, settings: SimulatorSettings
) -> AsyncIterator[None]:
    """Store emails in `emails` while the context is open. With certificates, STARTTLS is available.

    Raises:
        SettingsError: a port is in use or cannot be opened, or the certificates cannot be written.
    """
    # At each login, aiosmtpd warns about one of its own attributes, which it will remove.
    logging.getLogger("mail.log").setLevel(logging.ERROR)
    handler = SmtpCommands(emails, faults)
    tls = await _tls(settings, faults)
    servers = [await _listen(handler, settings.host, settings.smtp_port, "SMTP_PORT", starttls=tls)]
    try:
        if settings.smtp_tls_port is not None:
            port = settings.smtp_tls_port
            servers.append(await _listen(handler, settings.host, port, "SMTP_TLS_PORT", implicit=tls))
        yield
    finally:
        for server in servers:
            server.close()
        for connection in list(handler.connections):
            if connection.transport is not None:
                connection.transport.close()
        for server in servers:
            await server.wait_closed()


async def _tls(settings: SimulatorSettings, faults: Faults) -> ssl.SSLContext | None:
    if settings.certificates_folder is None:
        if settings.smtp_tls_port is not None:
            raise SettingsError(
                "TIDINGS_SIMULATOR_SMTP_TLS_PORT needs TIDINGS_SIMULATOR_CERTIFICATES_FOLDER: "
                "a folder for the certificates, which are made there"
            )
        return None
    return await asyncio.to_thread(open_certificates, settings.certificates_folder, faults)


async def _listen(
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
