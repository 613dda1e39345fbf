"""The SMTP intake with a gateway that answers what a test tells it to."""

import asyncio
import smtplib
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass
from email.message import EmailMessage
from email.policy import SMTP
from typing import Any

import httpx
import pytest

from client.remote import Remote, RemoteServer, Reply, running_server
from support.ports import free_port
from support.timeouts import TIMEOUT
from tidings.intake.app import open_app
from tidings.intake.settings import IntakeSettings

KEY = "tdg_live_of_a_program"
LIMITS = Reply({"enforced": True, "limits": []})
NO_SENDERS = Reply({"senders": []})
OWN_KEY = "/v1/api-keys/current"


def own_key(**defaults: str) -> Reply:
    """The API key of the program, with these defaults for its emails."""
    key = {
        "id": "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a",
        "name": "program",
        "prefix": KEY[:13],
        "scopes": ["notifications:write"],
        "mode": "live",
        "created_at": "2026-11-20T09:30:00Z",
    }
    return Reply(key | defaults)


def accepted(count: int = 1) -> Reply:
    """The response to a batch of which everything was accepted."""
    item = {"id": "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a", "status": "accepted"}
    items = [{"index": index, **item} for index in range(count)]
    return Reply({"accepted": count, "refused": 0, "items": items}, 202)


def new_email(**headers: str) -> EmailMessage:
    """An email from one address to another. `headers` are added, with `_` for `-`."""
    email = EmailMessage(policy=SMTP)
    email["From"] = "Shop <hello@shop.example.com>"
    email["To"] = "Ada <ada@example.com>"
    email["Subject"] = "Your order"
    email["Message-ID"] = "<17@shop.example.com>"
    for name, value in headers.items():
        email[name.replace("_", "-")] = value
    email.set_content("On its way")
    return email


@dataclass(frozen=True, slots=True)
class Intake:
    """A running intake, and the gateway behind it."""

    port: int
    tls_port: int
    remote: Remote
    app: Any

    async def findings(self) -> list[dict[str, Any]]:
        """Its findings for the doctor."""
        async with httpx.AsyncClient(
            transport=httpx.ASGITransport(self.app), base_url="http://intake"
        ) as http:
            return (await http.get("/health/findings")).json()

    async def talk[T](self, talk: Callable[[smtplib.SMTP], T], *replies: Reply, login: bool = True) -> T:
        """Do something with a connection, in a thread. The gateway gives the `replies` after the login."""

        def work() -> T:
            with smtplib.SMTP("127.0.0.1", self.port, timeout=TIMEOUT) as smtp:
                if login:
                    smtp.login("any name", KEY)
                return talk(smtp)

        self.remote.replies(*([LIMITS] if login else []), *(replies or [Reply()]))
        return await asyncio.to_thread(work)

    async def send(
        self, email: EmailMessage | bytes, *recipients: str, answer: Reply | None = None
    ) -> dict[str, Any]:
        """Send an email to `recipients` (by default Ada). Returns the request that the gateway got.

        Raises:
            smtplib.SMTPResponseException: the email was rejected.
        """
        to = recipients or ("ada@example.com",)
        raw = email if isinstance(email, bytes) else email.as_bytes()

        def send(smtp: smtplib.SMTP) -> None:
            smtp.sendmail("hello@shop.example.com", to, raw)

        await self.talk(send, NO_SENDERS, answer or accepted(len(to)))
        request: dict[str, Any] = self.remote.asked[-1].body
        return request


OpenIntake = Callable[..., AbstractAsyncContextManager[Intake]]


@pytest.fixture(scope="package")
async def remotes() -> AsyncIterator[RemoteServer]:
    async with running_server() as remotes:
        yield remotes


@pytest.fixture
def open_intake(remotes: RemoteServer) -> OpenIntake:
    """Opens an intake, optionally with other settings."""

    @asynccontextmanager
    async def open_it(**changed: Any) -> AsyncIterator[Intake]:
        remote = remotes.fresh()
        remote.fixed[OWN_KEY] = own_key()
        settings = IntakeSettings(
            port=0, gateway_url=remote.url, smtp_port=free_port(), smtp_tls_port=free_port(), **changed
        )
        async with open_app(settings) as app:
            yield Intake(settings.smtp_port, settings.smtp_tls_port, remote, app)

    return open_it


@pytest.fixture
async def intake(open_intake: OpenIntake) -> AsyncIterator[Intake]:
    """An intake without a certificate."""
    async with open_intake() as intake:
        yield intake


def trusting(authority: Any) -> ssl.SSLContext:
    """The TLS context of a program that trusts a private authority."""
    return ssl.create_default_context(cafile=str(authority))
