"""TLS between the SMTP provider and a server: it is required if configured, and verified."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from simulator.running import Simulator
from support.smtp_provider import config_at, config_for, inbox, misbehave, rude_server, smtp_sending
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.providers import ProviderHealth
from tidings.delivery.health.provider_states.rules import remedy_for
from tidings.delivery.outcome import ProviderAccepted
from tidings.email.providers.smtp.config import SmtpConfig


def encrypted(simulator: Simulator, tls: str, **changed: Any) -> SmtpConfig:
    """The simulator with TLS and its own authority, which is trusted."""
    port = simulator.smtp_tls_port if tls == "implicit" else simulator.smtp_port
    return config_for(simulator, **{"tls": tls, "port": port, "ca_file": simulator.ca_file, **changed})


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
@pytest.mark.parametrize("tls", ["starttls", "implicit"])
async def test_email_over_tls(simulator: Simulator, tls: str, host: str) -> None:
    """With a valid certificate from a trusted authority, emails are sent."""
    async with smtp_sending(encrypted(simulator, tls, host=host)) as sending:
        for _ in range(3):
            assert isinstance(await sending.send(), ProviderAccepted)
    assert len(await inbox(simulator)) == 3


@pytest.mark.parametrize("tls", ["starttls", "implicit"])
@pytest.mark.parametrize(
    ("certificate", "words"),
    [
        ("expired", "certificate has expired"),
        ("wrong_host", "certificate is not valid for '127.0.0.1'"),
        ("self_signed", "self-signed certificate"),
    ],
)
async def test_invalid_certificate_needs_operator(
    simulator: Simulator, tls: str, certificate: str, words: str
) -> None:
    """With an invalid certificate, nothing is sent until an operator fixes it."""
    await misbehave(simulator, {"certificate": certificate, "times": 1})
    async with smtp_sending(encrypted(simulator, tls)) as sending:
        refused = await sending.refused()
        assert (refused.owner, sending.claims) == (ErrorOwner.CREDENTIAL, 0)
        assert words in refused.detail
        assert "ca_file" in refused.detail
        assert "server's certificate" in remedy_for(
            ProviderHealth.CREDENTIALS_REJECTED, refused.detail, "email"
        )
        assert isinstance(await sending.send(), ProviderAccepted)


@pytest.mark.parametrize("tls", ["starttls", "implicit"])
async def test_unknown_authority_is_rejected(simulator: Simulator, tls: str) -> None:
    """Without `ca_file`, only the system's authorities are trusted."""
    async with smtp_sending(encrypted(simulator, tls, ca_file=None)) as sending:
        assert (await sending.refused()).owner is ErrorOwner.CREDENTIAL


async def test_server_without_starttls_needs_operator() -> None:
    """If STARTTLS is required but not offered, nothing is sent, and an operator has to act."""
    async with (
        rude_server(b"220 hi", b"250-hi\r\n250 SIZE 1000000") as port,
        smtp_sending(config_at(port, tls="starttls")) as sending,
    ):
        refused = await sending.refused()
    assert (refused.owner, sending.claims) == (ErrorOwner.CREDENTIAL, 0)
    assert "STARTTLS" in refused.detail
    assert "TIDINGS_EMAIL_SMTP_TLS" in refused.detail


async def test_implicit_tls_on_plain_port_is_an_outage(simulator: Simulator) -> None:
    """If the port does not start with TLS, that is an outage, with a hint about the setting."""
    async with smtp_sending(encrypted(simulator, "implicit", port=simulator.smtp_port)) as sending:
        refused = await sending.refused()
    assert refused.owner is ErrorOwner.OUTAGE
    assert "`tls` = implicit" in refused.detail


async def test_data_before_tls_ends_connection() -> None:
    """Plain text after the server has agreed to TLS ends the connection (RFC 3207)."""
    async with (
        rude_server(b"220 hi", b"250-hi\r\n250 STARTTLS", b"220 go\r\n250 injected") as port,
        smtp_sending(config_at(port, tls="starttls")) as sending,
    ):
        refused = await sending.refused()
    assert (refused.owner, sending.claims) == (ErrorOwner.OUTAGE, 0)


@pytest.mark.parametrize("tls", ["starttls", "implicit"])
async def test_hanging_tls_handshake_is_an_outage(tls: str) -> None:
    """If the server stops responding in the TLS handshake, that is an outage."""
    async with silent_server() as port, smtp_sending(config_at(port, tls=tls, seconds=0.3)) as sending:
        assert (await sending.refused()).owner is ErrorOwner.OUTAGE


@asynccontextmanager
async def silent_server() -> AsyncIterator[int]:
    """A server that greets and agrees to TLS, and then stops responding."""

    async def talk(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"220 hi\r\n")
        await reader.readline()
        writer.write(b"250-hi\r\n250 STARTTLS\r\n")
        await reader.readline()
        writer.write(b"220 go\r\n")
        await reader.read()
        writer.close()

    server = await asyncio.start_server(talk, "127.0.0.1", 0)
    try:
        yield server.sockets[0].getsockname()[1]
    finally:
        server.close()
        await server.wait_closed()
