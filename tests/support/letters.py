"""Emails to write, and written emails as the standard parser reads them."""

from email import message_from_bytes
from email.message import EmailMessage
from email.policy import default
from uuid import UUID

from support.outbound_messages import new_message
from support.senders import composed
from tidings.contracts.codes import Channel
from tidings.contracts.email import EmailParts, RenderedEmail
from tidings.contracts.users import Contact, Preferences
from tidings.delivery.channel import OutboundMessage
from tidings.email.composed_email import AttachedFile, OutboundEmail
from tidings.email.mime.builder import write_email
from tidings.email.senders.sender import EmailSender

PLAIN_LETTER = RenderedEmail(subject="Subject", text="Text", html="<p>Html</p>")


def letter_parcel(
    email: RenderedEmail = PLAIN_LETTER,
    *,
    to: str = "ada@example.com",
    name: str | None = "Ada",
    parts: EmailParts | None = None,
    files: tuple[AttachedFile, ...] = (),
    unsubscribe_url: str | None = None,
    sender: EmailSender | None = None,
) -> OutboundEmail:
    """An email to one user."""
    message = new_message(Channel.EMAIL, email=parts)
    contact = Contact(user_id=UUID(int=7), name=name, preferences=Preferences())
    return OutboundMessage(message, contact, to, composed(email, files, sender), unsubscribe_url)


def written(outbound: OutboundEmail) -> bytes:
    """The email in the form in which it is sent to a server."""
    return write_email(outbound)


def parsed(raw: bytes) -> EmailMessage:
    """The email, as a mail program reads it."""
    return message_from_bytes(raw, policy=default)
