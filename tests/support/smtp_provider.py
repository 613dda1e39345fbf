"""An SMTP provider for tests, and servers for it."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import aiohttp
import msgspec

from simulator.running import Simulator
from support.outbound_messages import new_message, parcel_of
from support.senders import composed
from support.sends import send_one
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.email import EmailParts, RenderedEmail
from tidings.delivery.outcome import ProviderResponse, Refused
from tidings.email.composed_email import AttachedFile, OutboundEmail
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.providers.smtp.provider import SmtpProvider
from tidings.email.return_path import ReturnPath
from tidings.email.senders.sender import EmailSender

USERNAME, PASSWORD = "simulator", "simulator-key"


def email(
    to: str = "ada@example.com",
    *,
    files: tuple[AttachedFile, ...] = (),
    sender: EmailSender | None = None,
    priority: Priority = Priority.NORMAL,
    **parts: Any,
) -> OutboundEmail:
    """An email to one user, with these parts."""
    content = RenderedEmail(subject="Grüße 你好", text="Grüße", html="<p>Grüße</p>")
    message = new_message(Channel.EMAIL, email=EmailParts(**parts), priority=priority)
    return parcel_of(message, composed(content, files, sender), to)


class Sending:
    """One provider, and the number of its claims."""

    def __init__(self, provider: SmtpProvider) -> None:
        self.provider = provider
        self.claims = 0

    async def send(self, one: OutboundEmail | None = None) -> ProviderResponse:
        return await send_one(self.provider, one or email(), self._claim)

    async def refused(self, one: OutboundEmail | None = None) -> Refused:
        """The error of a send that must fail. Its text can be stored and reported."""
        answer = await self.send(one)
        assert isinstance(answer, Refused), answer
        assert msgspec.json.encode(answer.detail)
        assert len(answer.detail) <= 1000
        assert "\x00" not in answer.detail
        return answer

    async def _claim(self) -> bool:
        self.claims += 1
        return True


def config_for(simulator: Simulator, **changed: object) -> SmtpConfig:
    """The simplest config for the simulator, with at most 3 connections."""
    plain = SmtpConfig(host="127.0.0.1", port=simulator.smtp_port, tls="none", connections=3)
    return msgspec.structs.replace(plain, **changed)


def config_at(port: int, **changed: object) -> SmtpConfig:
    """The simplest config for any port of this machine."""
    return msgspec.structs.replace(SmtpConfig(host="127.0.0.1", port=port, tls="none"), **changed)


@asynccontextmanager
async def provider_of(
    config: SmtpConfig, *, name: str = "relay", **further: Any
) -> AsyncIterator[SmtpProvider]:
    """The provider `name`, which is closed at the end. `further` are resources that only some tests need."""
    async with aiohttp.ClientSession() as session:
        provider = SmtpProvider(name, config, EmailResources(ReturnPath("x" * 32), session, **further))
        try:
            yield provider
        finally:
            await provider.close()


@asynccontextmanager
async def smtp_sending(config: SmtpConfig) -> AsyncIterator[Sending]:
    """A provider that counts its claims."""
    async with provider_of(config) as provider:
        yield Sending(provider)


async def misbehave(simulator: Simulator, *faults: dict[str, Any]) -> None:
    """Activate faults of the SMTP server."""
    answer = await simulator.http.put("/api/faults", json=[{"provider": "smtp", **one} for one in faults])
    assert answer.status_code == 200, answer.text


async def inbox(simulator: Simulator) -> list[dict[str, Any]]:
    """The received emails, newest first."""
    messages: list[dict[str, Any]] = (await simulator.http.get("/api/inbox")).json()["messages"]
    return messages


@asynccontextmanager
async def rude_server(*replies: bytes) -> AsyncIterator[int]:
    """A server that replies to each line with the next one of `replies`. The first one is its greeting."""

    async def talk(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        for reply in replies:
            writer.write(reply + b"\r\n")
            await writer.drain()
            await reader.readline()
        writer.close()

    server = await asyncio.start_server(talk, "127.0.0.1", 0)
    try:
        yield server.sockets[0].getsockname()[1]
    finally:
        server.close()
        await server.wait_closed()
