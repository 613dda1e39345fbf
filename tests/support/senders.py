"""Senders of emails, as the email service resolves them."""

from typing import Any

from tidings.contracts.email import RenderedEmail
from tidings.email.composed_email import AttachedFile, ComposedEmail
from tidings.email.senders.domains import SendingDomain
from tidings.email.senders.sender import EmailSender, EmailSenders
from tidings.kit.mail.addresses import sender_address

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
