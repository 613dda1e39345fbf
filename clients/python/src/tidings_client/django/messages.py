"""Django's messages as notifications."""

from collections.abc import Iterator
from email.message import Message
from email.utils import getaddresses, quote
from typing import Any, cast
from uuid import uuid4

import msgspec
from django.conf import settings
from django.core.mail import EmailMessage

from tidings_client.django.addresses import Mailbox, is_public, mailbox_of, mailboxes_in
from tidings_client.django.files import attachment_of, file_of
from tidings_client.django.headers import accepted, on_one_line, options_in, with_reference
from tidings_client.django.parts import DEFAULT_CATEGORY, first_key, recipients_of
from tidings_client.django.resets import has_reset_link
from tidings_client.django.senders import RECOGNISED, one_or_all, with_from
from tidings_client.options import (
    PROTECTIONS,
    TIDINGS_ID,
    Attachment,
    EmailOptions,
    NewNotification,
    ShownAddress,
)
from tidings_client.values import as_json

MAX_SHOWN = 1_000
MAX_SUBJECT_CHARS = 2_000
MAX_TEXT_CHARS = 500_000
MAX_FILES = 20
MAX_FILE_BYTES = 10 * 1024 * 1024
MAX_REPLY_TO = 20
SEPARATE = "separate_emails"
"""The option that hides several recipients in `to` from each other."""
IGNORED = "keep_headers"
"""An option without an effect, because headers are always kept."""
BACKEND_OPTIONS = (SEPARATE, IGNORED)
"""These options are not sent to the API."""
_CLIENT_ARGUMENTS = frozenset({"url", "api_key", "patience"})


def read_setting() -> dict[str, Any]:
    """The setting `TIDINGS_EMAIL`: the arguments of `Tidings`, and options for all emails."""
    return dict(getattr(settings, "TIDINGS_EMAIL", None) or {})


def options_of(message: EmailMessage, of_mailer: NewNotification) -> NewNotification:
    """The options of a message. Its own override those of its mailer, and these override the setting.

    Raises:
        Refused: `invalid_request`: a header for Tidings is not valid.
    """
    options = {name: value for name, value in read_setting().items() if name not in _CLIENT_ARGUMENTS}
    for given in (of_mailer, getattr(message, "tidings", None)):
        kept = {name: options[name] for name in options.keys() & {*PROTECTIONS, *BACKEND_OPTIONS}}
        options.update(given or {})
        options |= {name: value for name, value in kept.items() if options[name] in {None, ""}}
    return options_in(_read_own_headers(message), cast("NewNotification", options))


def email_of(message: EmailMessage, of_mailer: NewNotification) -> NewNotification:
    """The email with all its recipients in `to`, and with a `request_id`. Blind copies are not shown.

    An address that is named several times gets one email, as with a mail server.
    """
    to, cc, bcc = _list_recipients(message)
    # The first address that the email shows comes first. A set of blind copies gives the same batches again.
    everyone = sorted([*to, *cc, *sorted(bcc, key=lambda one: one.key)], key=lambda one: not one.shown())
    email = options_of(message, of_mailer)
    text, files = _read_content(message)
    shown: EmailOptions = {
        "shown_to": _list_shown_addresses(message, "to", to),
        "shown_cc": _list_shown_addresses(message, "cc", cc),
    }
    email |= text
    if not email.get("category"):
        email["category"] = DEFAULT_CATEGORY
        # An email with several recipients only quotes such a link, as a report of an error does.
        if len(everyone) == 1 and any(map(has_reset_link, (text.get("text") or "", text.get("html") or ""))):
            email["category"] = "security"
            email["metadata"] = {**(email.get("metadata") or {}), RECOGNISED: "yes"}
    of_backend = {name: cast("dict[str, Any]", email).pop(name, None) for name in BACKEND_OPTIONS}
    if of_backend[SEPARATE] and len(to) > 1:
        shown = {"shown_to": [], "shown_cc": []}
    email["email"] = _build_email_options(message, email, files) | shown
    email["to"] = str(everyone[0]) if len(everyone) == 1 else list(map(str, everyone))
    key = str(email.get("request_id") or uuid4())
    email["request_id"] = first_key(email, key) if everyone else key
    if len(everyone) == 1 and shown == {"shown_to": [everyone[0].shown()], "shown_cc": []}:
        email["email"]["shown_to"] = []  # the email shows its recipient anyway
    return with_from(email, _read_from(message))


def can_arrive(email: NewNotification) -> bool:
    """Whether an email has a valid recipient and is within the limits, for backends that cannot ask."""
    options = email["email"]
    files, replies = options["attachments"], options.get("reply_to") or ""
    return (
        any(is_public(mailbox_of(one).address) or TIDINGS_ID.fullmatch(one) for one in recipients_of(email))
        and max(len(email.get("text") or ""), len(email.get("html") or "")) <= MAX_TEXT_CHARS
        and len(files) <= MAX_FILES
        and sum(len(one["content"]) for one in files if isinstance(one.get("content"), bytes))
        <= MAX_FILE_BYTES
        and (isinstance(replies, str) or len(replies) <= MAX_REPLY_TO)
    )


def as_row(request: object) -> str:
    """The JSON for a table. Values that JSON does not have, such as lazy translations, become text."""
    return as_json(msgspec.to_builtins(request, enc_hook=lambda value: str.__str__(str(value)))).decode()


def _list_recipients(message: EmailMessage) -> list[list[Mailbox]]:
    """The recipients in `to`, `cc` and `bcc`, each only in the first place that names the address."""
    first: dict[str, Mailbox] = {}
    fields = [
        map(mailbox_of, filter(None, map(str, one or ()))) for one in (message.to, message.cc, message.bcc)
    ]
    return [[one for one in field if first.setdefault(one.key, one) is one] for field in fields]


def _list_shown_addresses(message: EmailMessage, name: str, recipients: list[Mailbox]) -> list[ShownAddress]:
    """The addresses for a header. A message can hide its recipients by setting the header itself."""
    if name in map(str.lower, _read_own_headers(message)):
        named = getaddresses([_read_own_header(message, name, "")])
        recipients = [mailbox_of(f'"{quote(called)}" <{address}>') for called, address in named]
    return list(filter(None, (one.shown() for one in recipients)))[:MAX_SHOWN]


def _read_content(message: EmailMessage) -> tuple[NewNotification, list[Attachment]]:
    """The text and the html, and all that goes along."""
    subject = str(message.subject).strip()
    if len(subject) > MAX_SUBJECT_CHARS or "\0" in subject or not on_one_line(subject):
        subject = on_one_line(subject)  # other subjects stay as they are, for the fingerprint
    text: NewNotification = {"subject": subject[:MAX_SUBJECT_CHARS] or "(no subject)"}
    files = [attachment_of(one) for one in message.attachments]
    # The first text and the last HTML, which mail programs show (RFC 2046, section 5.1.4).
    for content, given in _list_alternatives(message):
        kind = given.partition(";")[0].strip().lower()
        if isinstance(content, Message):
            files.append(attachment_of(content))
        elif kind == "text/html":
            text["html"] = str(content).replace("\0", "") or text.get("html") or ""
        elif kind == "text/plain":
            text["text"] = text.get("text") or str(content).replace("\0", "")
        elif kind == "text/calendar" or not kind.startswith("text/"):  # others say the same for few programs
            files.append(file_of(None, content, given))
    if text.get("html") and not text.get("text"):
        text.pop("text", None)  # Tidings makes one
    if len(subject) > MAX_SUBJECT_CHARS:
        files.append(file_of("subject.txt", subject, "text/plain"))
    return text, files


def _list_alternatives(message: EmailMessage) -> Iterator[tuple[object, str]]:
    """The body and its alternatives with their types. A multipart one gives its texts and its pictures."""
    yield message.body, "text/html" if message.content_subtype == "html" else "text/plain"
    for content, kind in getattr(message, "alternatives", None) or ():
        if isinstance(content, Message):
            yield from _list_parts(content)
        else:
            yield content, kind


def _list_parts(part: Message) -> Iterator[tuple[object, str]]:
    kind = part.get_content_type()
    if part.get_content_maintype() == "multipart":
        for inner in cast("list[Message]", part.get_payload()):
            yield from _list_parts(inner)
    elif kind in {"text/html", "text/plain"} and part.get_content_disposition() != "attachment":
        encoded = cast("bytes", part.get_payload(decode=True))
        yield encoded.decode(part.get_content_charset("utf-8"), "replace"), kind
    else:
        yield part, kind


def _build_email_options(
    message: EmailMessage, email: NewNotification, files: list[Attachment]
) -> EmailOptions:
    """The option `email`, together with the message's own headers and files."""
    own = _read_email_options(message, files)
    options = _merge_email_options(email.get("email") or {}, own)
    if not (email.get("request_id") or email.get("replace_key")):  # a retry may have another Message-ID
        options["headers"] = with_reference(options["headers"], _read_own_header(message, "message-id", ""))
    return options if "from_name" in options or "from" in options else options | _read_from_name(message)


def _read_from_name(message: EmailMessage) -> EmailOptions:
    """The name in From. The address beside it tells Tidings whether the name fits the sender."""
    author = mailbox_of(_read_from(message)).shown()
    if author is None or "name" not in author:
        return {}
    return {"from_name": author["name"], "from_name_for": author["address"]}


def _read_email_options(message: EmailMessage, files: list[Attachment]) -> EmailOptions:
    headers = _read_own_headers(message)
    entries = list(map(str, message.reply_to or ()))
    if "reply-to" in map(str.lower, headers):
        entries = [_read_own_header(message, "reply-to", "")]
    named = [one for entry in entries for one in mailboxes_in(entry.strip(" ,"))]
    unusable = [
        ("X-Unusable-Addresses", f"Reply-To: {one.address}") for one in named if not is_public(one.address)
    ]
    options: EmailOptions = {
        "headers": accepted([*unusable, *headers.items()]),
        "attachments": files,
    }
    if replies := [str(one) for one in named if is_public(one.address)]:
        options["reply_to"] = one_or_all(replies)
    return options


def _merge_email_options(given: EmailOptions, own: EmailOptions) -> EmailOptions:
    """The option `email`, overridden by the message's own fields. Headers and files of both are sent."""
    names = set(map(str.lower, own["headers"]))
    others = {name: value for name, value in given.get("headers", {}).items() if name.lower() not in names}
    files = [*own["attachments"], *given.get("attachments", ())]
    return given | own | {"headers": {**others, **own["headers"]}, "attachments": files}


def _read_from(message: EmailMessage) -> str:
    return _read_own_header(message, "from", str(message.from_email))


def _read_own_headers(message: EmailMessage) -> dict[str, object]:
    """The headers that the message sets itself, without those that are None."""
    return {name: value for name, value in message.extra_headers.items() if value is not None}


def _read_own_header(message: EmailMessage, name: str, otherwise: str) -> str:
    """A header that the message sets itself, which has priority over the message's field."""
    given = (str(value) for header, value in _read_own_headers(message).items() if header.lower() == name)
    return next(given, otherwise)
