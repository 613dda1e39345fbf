"""Stores received emails, and reads them on demand."""

import hashlib
import re
from collections.abc import Iterator, Mapping
from datetime import datetime
from email import message_from_bytes
from email.errors import HeaderParseError
from email.header import decode_header, make_header
from email.message import Message
from email.parser import BytesHeaderParser
from typing import Literal

import msgspec
from litestar.di import NamedDependency
from msgspec import UNSET, UnsetType

from tidings.kit.ids import now
from tidings.lab.simulator.journal import Journal

_FOLD = re.compile(r"\r?\n(?=[ \t])")

MailProvider = Literal["smtp", "sendgrid", "ses", "postmark", "mailgun", "resend", "microsoft_graph"]
SuppressionList = Literal["bounce", "complaint"]


class ArrivedEmail(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A received email. `sender` and `recipients` are from the envelope, not from the headers.

    `provider` is the server or API that received it. The other fields are only for HTTP APIs: the API's id
    for the message (`reference`), the sender's own data that its events return, and the labels that group
    messages. `bypassed` are the provider's own suppression lists that the request asked it to skip.
    """

    received_at: datetime = msgspec.field(default_factory=now)
    sender: str
    recipients: tuple[str, ...]
    raw: bytes
    provider: MailProvider = "smtp"
    reference: str | None = None
    custom: Mapping[str, str] = {}
    tags: tuple[str, ...] = ()
    bypassed: tuple[SuppressionList, ...] = ()

    def went_to(self, address: str) -> bool:
        """Whether `address` is an envelope recipient, ignoring case."""
        wanted = address.casefold()
        return any(recipient.casefold() == wanted for recipient in self.recipients)


class EmailJournal(Journal[ArrivedEmail]):
    """The newest emails."""


Emails = NamedDependency[EmailJournal]


class Header(msgspec.Struct, frozen=True):
    """One header field, decoded."""

    name: str
    value: str


class ReceivedFile(msgspec.Struct, frozen=True, kw_only=True):
    """An attachment, without its content. The HTML shows it by its `content_id`. `size` is in bytes."""

    filename: str | None
    content_type: str
    content_id: str | None
    size: int
    sha256: str


class ReceivedEmail(msgspec.Struct, frozen=True, kw_only=True):
    """A decoded email.

    `from` is from the headers, `return_path` and `to` are from the envelope, and `size` is in bytes. `text`
    and `html` are the first parts of their kind, or null. `provider` is the server or API that received the
    email. An HTTP API also has its own id for it (`reference`), the sender's `custom` data, and `tags`.
    """

    id: int
    received_at: datetime
    sender: str = msgspec.field(name="from")
    to: tuple[str, ...]
    subject: str
    message_id: str | None
    return_path: str
    size: int
    provider: MailProvider
    reference: str | None
    custom: Mapping[str, str]
    tags: tuple[str, ...]
    text: str | UnsetType | None = UNSET
    html: str | UnsetType | None = UNSET
    attachments: list[ReceivedFile] | UnsetType = UNSET
    headers: list[Header] | UnsetType = UNSET


def summarise(email_id: int, stored: ArrivedEmail) -> ReceivedEmail:
    """Read only the headers, which is several times cheaper than `read`."""
    return _summarise_email(email_id, stored, headers_of(stored))


def read(email_id: int, stored: ArrivedEmail, *, with_headers: bool = False) -> ReceivedEmail:
    """Read headers and bodies. This never raises, whatever the message contains."""
    message = message_from_bytes(stored.raw)
    headers = _read_headers(message)
    return msgspec.structs.replace(
        _summarise_email(email_id, stored, headers),
        text=_find_body(message, "text/plain"),
        html=_find_body(message, "text/html"),
        attachments=list(_read_attachments(message)),
        headers=headers if with_headers else UNSET,
    )


def headers_of(stored: ArrivedEmail) -> list[Header]:
    """All header fields in order."""
    return _read_headers(BytesHeaderParser().parsebytes(stored.raw))


def _summarise_email(email_id: int, stored: ArrivedEmail, headers: list[Header]) -> ReceivedEmail:
    first = {header.name.lower(): header.value for header in reversed(headers)}
    return ReceivedEmail(
        id=email_id,
        received_at=stored.received_at,
        sender=first.get("from", stored.sender),
        to=stored.recipients,
        subject=first.get("subject", ""),
        message_id=first.get("message-id"),
        return_path=stored.sender,
        size=len(stored.raw),
        provider=stored.provider,
        reference=stored.reference,
        custom=stored.custom,
        tags=stored.tags,
    )


def _read_headers(message: Message) -> list[Header]:
    return [Header(name, _decode_header_value(str(value))) for name, value in message.raw_items()]


def _decode_header_value(value: str) -> str:
    # SMTPUTF8 headers are plain UTF-8, which the parser returns as surrogates.
    plain = value.encode("utf-8", "surrogateescape").decode("utf-8", "replace")
    return decoded(_FOLD.sub("", plain).strip())


def decoded(text: str) -> str:
    """The text of encoded words (RFC 2047)."""
    try:
        return str(make_header(decode_header(text)))
    except HeaderParseError, LookupError, ValueError:
        return text


def _find_body(message: Message, kind: str) -> str | None:
    for part in message.walk():
        if part.get_content_type() == kind and part.get_content_disposition() != "attachment":
            return _decode_part(part)
    return None


def _read_attachments(message: Message) -> Iterator[ReceivedFile]:
    for part in message.walk():
        inline_image = part.get("Content-ID") is not None and part.get_content_maintype() != "multipart"
        if part.get_content_disposition() != "attachment" and not inline_image:
            continue
        payload = part.get_payload(decode=True)
        content = payload if isinstance(payload, bytes) else b""
        yield ReceivedFile(
            filename=_read_filename(part),
            content_type=part.get_content_type(),
            content_id=str(part["Content-ID"]).strip(" <>") if part["Content-ID"] else None,
            size=len(content),
            sha256=hashlib.sha256(content).hexdigest(),
        )


def _read_filename(part: Message) -> str | None:
    try:
        name = part.get_filename()
    except LookupError, TypeError, ValueError:
        return None
    return None if name is None else _decode_header_value(name)


def _decode_part(part: Message) -> str:
    payload = part.get_payload(decode=True)
    if not isinstance(payload, bytes):
        return ""
    try:
        return payload.decode(part.get_content_charset("utf-8"), "replace")
    except LookupError:
        return payload.decode("utf-8", "replace")
