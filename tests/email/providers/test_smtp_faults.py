"""The SMTP provider with a server that hangs, disconnects or sends invalid replies at any step."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from simulator.running import Simulator
from support.ports import free_port
from support.smtp_provider import (
    PASSWORD,
    USERNAME,
    Sending,
    config_at,
    config_for,
    inbox,
    misbehave,
    rude_server,
    smtp_sending,
)
from support.wire import wire_to
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import ProviderAccepted
from tidings.email.providers.smtp.config import SmtpConfig

BEFORE_THE_CLAIM = ("connect", "ehlo", "starttls", "auth", "mail", "rcpt", "data_start")
STAGES = (*BEFORE_THE_CLAIM, "data")
LIMIT = 5.0
"""Seconds to wait for a reply. A slow server replies in time at each step that does not hang."""


def every_step(simulator: Simulator, **changed: Any) -> SmtpConfig:
    """A config with TLS, a login, and one connection."""
    steps = {"tls": "starttls", "ca_file": simulator.ca_file, "username": USERNAME, "password": PASSWORD}
    return config_for(simulator, **{**steps, "connections": 1, **changed})


async def assert_recovers(sending: Sending, simulator: Simulator) -> None:
    """Check that the next email is sent, so no connection is left in a bad state."""
    before = len(await inbox(simulator))
    assert isinstance(await sending.send(), ProviderAccepted)
    assert len(await inbox(simulator)) == before + 1


async def test_silence_before_body_is_an_outage(simulator: Simulator) -> None:
    """If the server stops responding before the body, that is an outage, and there was no claim."""
    # Each of these simultaneous connections gets another fault.
    await misbehave(simulator, *({"stage": stage, "hang": True, "times": 1} for stage in BEFORE_THE_CLAIM))
    hanging = [hang(simulator, seconds=LIMIT) for _ in BEFORE_THE_CLAIM]
    assert await asyncio.gather(*hanging) == [(ErrorOwner.OUTAGE, 0)] * len(BEFORE_THE_CLAIM)
    assert await inbox(simulator) == []
    async with smtp_sending(every_step(simulator)) as sending:
        await assert_recovers(sending, simulator)


async def test_silence_after_body_is_ambiguous(simulator: Simulator) -> None:
    """If the server stops responding after the final dot, the outcome is unknown."""
    await misbehave(simulator, {"stage": "data", "hang": True, "times": 1})
    assert await hang(simulator, data_seconds=0.3) == (ErrorOwner.AMBIGUOUS, 1)
    assert await inbox(simulator) == []
    async with smtp_sending(every_step(simulator)) as sending:
        await assert_recovers(sending, simulator)


async def hang(simulator: Simulator, **limits: float) -> tuple[ErrorOwner, int]:
    """Send an email that gets no reply. Returns the owner of the error, and the number of claims."""
    async with smtp_sending(every_step(simulator, **limits)) as sending:
        refused = await sending.refused()
        assert "No answer within" in refused.detail
        return refused.owner, sending.claims


@pytest.mark.parametrize("stage", STAGES)
async def test_lost_connection_is_an_outage_or_ambiguous(simulator: Simulator, stage: str) -> None:
    """A lost connection is an outage before the body, and ambiguous after the final dot."""
    await misbehave(simulator, {"stage": stage, "drop_connection": True, "times": 1})
    async with smtp_sending(every_step(simulator)) as sending:
        refused = await sending.refused()
        assert refused.owner is (ErrorOwner.AMBIGUOUS if stage == "data" else ErrorOwner.OUTAGE)
        assert sending.claims == (0 if stage in BEFORE_THE_CLAIM else 1)
        assert await inbox(simulator) == []
        await assert_recovers(sending, simulator)


@pytest.mark.parametrize("stage", BEFORE_THE_CLAIM)
async def test_server_that_disconnects_after_its_reply(simulator: Simulator, stage: str) -> None:
    """If the server disconnects after any step, no email is lost, and the next one is sent."""
    await misbehave(simulator, {"stage": stage, "drop_after": True, "times": 1})
    async with smtp_sending(every_step(simulator)) as sending:
        refused = await sending.refused()
        # After its reply 354, the body was already being sent.
        expected = {ErrorOwner.OUTAGE, ErrorOwner.AMBIGUOUS} if stage == "data_start" else {ErrorOwner.OUTAGE}
        assert refused.owner in expected
        assert await inbox(simulator) == []
        await assert_recovers(sending, simulator)


async def test_server_that_closes_after_each_email(simulator: Simulator) -> None:
    """An accepted email counts as sent, and the next one opens a new connection."""
    await misbehave(simulator, {"stage": "data", "drop_after": True})
    async with smtp_sending(every_step(simulator)) as sending:
        for _ in range(3):
            assert isinstance(await sending.send(), ProviderAccepted)
    assert len(await inbox(simulator)) == 3


async def test_missing_reply_to_body_is_ambiguous(simulator: Simulator) -> None:
    """An email that was accepted without a reply has arrived, but the outcome is ambiguous."""
    await misbehave(simulator, {"drop_response": True, "times": 1})
    async with smtp_sending(every_step(simulator)) as sending:
        refused = await sending.refused()
        assert (refused.owner, sending.claims) == (ErrorOwner.AMBIGUOUS, 1)
        assert len(await inbox(simulator)) == 1
        await assert_recovers(sending, simulator)


@pytest.mark.parametrize("stage", STAGES)
async def test_421_is_a_definite_rejection(simulator: Simulator, stage: str) -> None:
    """421 rejects the email at every step, even after the body. The next one opens a new connection."""
    await misbehave(simulator, {"stage": stage, "smtp_code": 421, "times": 1})
    async with smtp_sending(every_step(simulator)) as sending:
        refused = await sending.refused()
        assert (refused.owner, refused.provider_wide) == (ErrorOwner.OUTAGE, True)
        assert await inbox(simulator) == []
        await assert_recovers(sending, simulator)


@pytest.mark.parametrize("effect", [{"smtp_code": 421}, {"drop_connection": True}], ids=str)
async def test_reused_connection_closed_at_mail(simulator: Simulator, effect: dict[str, Any]) -> None:
    """Some servers close a connection after some emails. This does not affect the next email."""
    async with smtp_sending(every_step(simulator)) as sending:
        assert isinstance(await sending.send(), ProviderAccepted)
        await misbehave(simulator, {"stage": "mail", "times": 1, **effect})
        assert isinstance(await sending.send(), ProviderAccepted)
        await misbehave(simulator, {"stage": "mail", "times": 2, **effect})
        assert (await sending.refused()).owner is ErrorOwner.OUTAGE
    assert len(await inbox(simulator)) == 2


@pytest.mark.parametrize("effect", ["hang", "drop_connection", "drop_after"])
@pytest.mark.parametrize("stage", ["rset", "quit"])
async def test_errors_between_emails_are_harmless(simulator: Simulator, stage: str, effect: str) -> None:
    """A problem with RSET after a rejection, or with QUIT, does not affect any email."""
    await misbehave(simulator, {"stage": stage, effect: True}, {"smtp_code": 550, "times": 1})
    async with smtp_sending(every_step(simulator, seconds=LIMIT)) as sending:
        assert (await sending.refused()).owner is ErrorOwner.RECIPIENT
        assert isinstance(await sending.send(), ProviderAccepted)
        assert isinstance(await sending.send(), ProviderAccepted)
    assert len(await inbox(simulator)) == 2


async def test_slow_greeting(simulator: Simulator) -> None:
    """The provider waits for a slow greeting."""
    await misbehave(simulator, {"stage": "connect", "latency_s": 0.5})
    async with smtp_sending(every_step(simulator)) as sending:
        assert isinstance(await sending.send(), ProviderAccepted)


async def test_missing_smtp_server_is_an_outage() -> None:
    """If no server is listening on the port, that is an outage."""
    async with smtp_sending(config_at(free_port())) as sending:
        assert (await sending.refused()).owner is ErrorOwner.OUTAGE


async def test_unknown_host_is_an_outage() -> None:
    """If DNS does not know the host, that is an outage, and the error contains the host's name."""
    config = SmtpConfig(host="mail.tidings.invalid", port=587, tls="none")
    async with smtp_sending(config) as sending:
        refused = await sending.refused()
    assert refused.owner is ErrorOwner.OUTAGE
    assert "mail.tidings.invalid:587" in refused.detail


@pytest.mark.parametrize(
    "reply", [b"999 what", b"hello", b"\xff\xfe", b"25", b"250-never ends", b"250 " + b"x" * 100_000]
)
async def test_invalid_smtp_reply_is_an_outage(reply: bytes) -> None:
    """An invalid reply is an outage, and never raises."""
    async with (
        rude_server(b"220 hi", b"250 hi", reply) as port,
        smtp_sending(config_at(port, seconds=0.5)) as sending,
    ):
        assert (await sending.refused()).owner is ErrorOwner.OUTAGE
    assert sending.claims == 0


async def test_unexpected_reply_ends_connection() -> None:
    """After an additional reply, the connection is not used again."""
    greeted = (b"220 hi", b"250 hi", b"250 ok", b"250 ok", b"354 go")
    async with (
        chatty_server(*greeted) as server,
        wire_to(server) as (wire, port),
        smtp_sending(config_at(port)) as sending,
    ):
        for opened in (1, 2):
            assert isinstance(await sending.send(), ProviderAccepted)
            assert wire.opened == opened


@asynccontextmanager
async def chatty_server(*replies: bytes) -> AsyncIterator[int]:
    """A server that replies to each line with the next one of `replies`, and to an email with two."""

    async def talk(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        for reply in replies:
            writer.write(reply + b"\r\n")
            await reader.readuntil(b"\r\n")
        await reader.readuntil(b"\r\n.\r\n")
        writer.write(b"250 taken\r\n250 and more\r\n")
        await writer.drain()
        await reader.read()
        writer.close()

    server = await asyncio.start_server(talk, "127.0.0.1", 0)
    try:
        yield server.sockets[0].getsockname()[1]
    finally:
        server.close()
        await server.wait_closed()
