"""Senders of emails, as the email service resolves them."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from support.ports import free_port
from support.servers import SERVICE_SECRET
from support.serving import serving
from tidings.contracts.email import RenderedEmail
from tidings.email.api import list_sending_domains
from tidings.email.composed_email import AttachedFile, ComposedEmail
from tidings.email.senders.domains import SendingDomain
from tidings.email.senders.sender import EmailSender, EmailSenders
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.mail.addresses import sender_address
from tidings.kit.security.auth import Authenticator, ServiceTokens

SENDER = "Tidings <hello@mail.example.com>"


def email_senders(sender: str = SENDER, **domain: Any) -> EmailSenders:
    """An installation with one sender. `domain` are fields of its `SendingDomain`."""
    shown = sender_address(sender)
    name = shown.address.rpartition("@")[2]
    return EmailSenders(shown, {name: SendingDomain(name, **domain)})


def email_sender(sender: str = SENDER, **domain: Any) -> EmailSender:
    """The only sender of such an installation."""
    return email_senders(sender, **domain).default


def composed(
    email: RenderedEmail, files: tuple[AttachedFile, ...] = (), sender: EmailSender | None = None
) -> ComposedEmail:
    """An email of the category `news`."""
    return ComposedEmail(email, sender or email_sender(), files, "news")


@asynccontextmanager
async def serving_domains(sender: str, *further: str) -> AsyncIterator[str]:
    """The URL of the part of the email service that lists its domains: the sender's, and further ones."""
    domains = {**email_senders(sender).domains, **{name: SendingDomain(name) for name in further}}
    app = build_app(
        HttpApi(name="email", version="1", routes=[list_sending_domains]),
        authenticator=Authenticator(ServiceTokens("email", SERVICE_SECRET)),
        checks={},
        provides=[EmailSenders(sender_address(sender), domains)],
    )
    async with serving(app, free_port()) as url:
        yield url
