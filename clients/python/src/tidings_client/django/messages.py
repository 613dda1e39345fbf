"""Django's messages as notifications."""

from collections.abc import Iterable
from email.utils import parseaddr
from typing import Any

from django.conf import settings
from django.core.mail import EmailMessage

from tidings_client.django.files import attachment_of, file_of
from tidings_client.django.senders import addresses_in, one_or_all, with_from
from tidings_client.options import Attachment, EmailOptions, NewNotification

OWN_HEADERS = {
    "bcc",
    "cc",
    "date",
    "from",
    "list-unsubscribe",
    "list-unsubscribe-post",
    "message-id",
    "mime-version",
    "reply-to",
    "return-path",
    "sender",
    "subject",
    "to",
}
"""Headers that Tidings writes itself, or takes from elsewhere in the message."""


def notifications_of(message: EmailMessage) -> list[NewNotification]:
    """One for each address in `to`, as each has wishes and a timeline of their own.

    Copies go with the first. Without anybody in `to`, the first of the copies takes that place. An address
    that is named several times gets one email, as mail servers have it.
    """
    seen = set[str]()
    to, cc, bcc = (_new(addresses, seen) for addresses in (message.to, message.cc, message.bcc))
    for others in (cc, bcc):
        if not to and others:
            to = [others.pop(0)]
    text, files = _content(message)
    usual: NewNotification = {"category": "transactional"}
    usual.update(getattr(settings, "TIDINGS_EMAIL", None) or NewNotification())
    usual.update(getattr(message, "tidings", None) or NewNotification())
    sender = _header(message, "from", str(message.from_email))
    notifications = []
    for number, address in enumerate(to):
        options = _options(message, files)
        if number == 0:
            options |= {"cc": _bare(cc), "bcc": _bare(bcc)}
        notifications.append(with_from(usual | text | {"to": address, "email": options}, sender))
    return notifications


def _new(addresses: Iterable[Any] | None, seen: set[str]) -> list[str]:
    new = []
    for address in filter(None, map(str, addresses or ())):
        (key,) = _bare([address.casefold()])
        if key not in seen:
            seen.add(key)
            new.append(address)
    return new


def _content(message: EmailMessage) -> tuple[NewNotification, list[Attachment]]:
    """The text and the html, and all that goes along."""
    text: NewNotification = {"subject": str(message.subject).strip() or "(no subject)"}
    files = [attachment_of(one) for one in message.attachments]
    body = (message.body, "text/html" if message.content_subtype == "html" else "text/plain")
    for content, given in (body, *(getattr(message, "alternatives", None) or ())):
        kind = given.partition(";")[0].strip().lower()
        if kind == "text/html":
            text.setdefault("html", str(content))
        elif kind == "text/plain":
            text.setdefault("text", str(content))
        elif kind == "text/calendar" or not kind.startswith("text/"):  # others say the same for few programs
            files.append(file_of(None, content, given))
    if text.get("html") and not text.get("text"):
        text.pop("text", None)  # Tidings makes one
    return text, files


def _options(message: EmailMessage, files: list[Attachment]) -> EmailOptions:
    headers = {name: str(value) for name, value in message.extra_headers.items()}
    options: EmailOptions = {
        "headers": {name: value for name, value in headers.items() if name.lower() not in OWN_HEADERS},
        "attachments": files,
    }
    reply_to = _header(message, "reply-to", ", ".join(map(str, message.reply_to or ())))
    if replies := addresses_in(reply_to):
        options["reply_to"] = one_or_all(replies)
    return options


def _header(message: EmailMessage, name: str, otherwise: str) -> str:
    """A header that the message sets itself, which has priority over the message's field."""
    given = (str(value) for header, value in message.extra_headers.items() if header.lower() == name)
    return next(given, otherwise)


def _bare(addresses: list[str]) -> list[str]:
    return [parseaddr(address)[1] or address for address in addresses]
