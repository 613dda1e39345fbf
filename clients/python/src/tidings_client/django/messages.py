"""Django's messages as notifications."""

from email.utils import getaddresses, quote
from uuid import uuid4

import msgspec
from django.conf import settings
from django.core.mail import EmailMessage

from tidings_client.django.addresses import Mailbox, mailbox_of
from tidings_client.django.files import attachment_of, file_of
from tidings_client.django.senders import addresses_in, one_or_all, with_from
from tidings_client.options import Attachment, EmailOptions, NewNotification, ShownAddress
from tidings_client.values import as_json

MAX_SHOWN = 1_000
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


def options_of(message: EmailMessage, of_mailer: NewNotification) -> NewNotification:
    """The options of a message. Its own override those of its mailer, and these override the setting."""
    options: NewNotification = {"category": "transactional"}
    for given in (getattr(settings, "TIDINGS_EMAIL", None), of_mailer, getattr(message, "tidings", None)):
        options.update(given or NewNotification())
    return options


def email_of(message: EmailMessage, of_mailer: NewNotification) -> NewNotification:
    """The email with all its recipients in `to`, and with a `request_id`. Blind copies are not shown.

    An address that is named several times gets one email, as with a mail server.
    """
    to, cc, bcc = _recipients(message)
    # A repeated message has the same first recipient, even if its blind copies come from a set.
    everyone = sorted(
        [*to, *cc, *sorted(bcc, key=lambda one: one.key)], key=lambda one: "@" not in one.address
    )
    text, files = _content(message)
    shown: EmailOptions = {"shown_to": _shown(message, "to", to), "shown_cc": _shown(message, "cc", cc)}
    if len(everyone) == 1 and shown == {"shown_to": [everyone[0].shown()], "shown_cc": []}:
        shown["shown_to"] = []  # the email shows its recipient anyway
    email = options_of(message, of_mailer) | text
    email["email"] = _options(message, files) | shown
    email["to"] = str(everyone[0]) if len(everyone) == 1 else list(map(str, everyone))
    email["request_id"] = str(email.get("request_id") or uuid4())
    return with_from(email, _header(message, "from", str(message.from_email)))


def earlier_form(message: EmailMessage, email: NewNotification) -> NewNotification:
    """The request that earlier releases sent with the `request_id`: to one recipient, with the copies."""
    to, cc, bcc = _recipients(message)
    first = (to or cc or bcc).pop(0)
    options = email["email"] | {"shown_to": [], "shown_cc": []}
    options |= {"cc": [one.address for one in cc], "bcc": [one.address for one in bcc]}
    return email | {"to": first.written, "email": options}


def as_row(request: object) -> str:
    """The JSON for a table. Values that JSON does not have, such as lazy translations, become text."""
    return as_json(msgspec.to_builtins(request, enc_hook=lambda value: str.__str__(str(value)))).decode()


def _recipients(message: EmailMessage) -> list[list[Mailbox]]:
    """The recipients in `to`, `cc` and `bcc`, each only in the first place that names the address."""
    first: dict[str, Mailbox] = {}
    fields = [
        map(mailbox_of, filter(None, map(str, one or ()))) for one in (message.to, message.cc, message.bcc)
    ]
    return [[one for one in field if first.setdefault(one.key, one) is one] for field in fields]


def _shown(message: EmailMessage, name: str, recipients: list[Mailbox]) -> list[ShownAddress]:
    """The addresses for a header. A message can hide its recipients by setting the header itself."""
    if name in map(str.lower, message.extra_headers):
        named = getaddresses([_header(message, name, "")])
        recipients = [mailbox_of(f'"{quote(called)}" <{address}>') for called, address in named]
    return list(filter(None, (one.shown() for one in recipients)))[:MAX_SHOWN]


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
