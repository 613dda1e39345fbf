"""Writes the headers of an email, joins them with its body, and signs it."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from datetime import UTC, datetime
from email.utils import format_datetime
from functools import lru_cache, partial
from typing import Final

from tidings.contracts.email import ShownAddress
from tidings.email.composed_email import (
    OutboundEmail,
    copies_of,
    encode_in_thread,
    from_of,
    have_large_files,
    parts_of,
    reader_of,
)
from tidings.email.mime.entities import Headers, content_entity, head_of
from tidings.email.mime.fields import custom, mailbox, unstructured
from tidings.kit.mail.addresses import NamedAddress, ascii_address, named_address

_ONE_CLICK: Final = ("List-Unsubscribe-Post", "List-Unsubscribe=One-Click")
_AUTO_SUBMITTED: Final = ("Auto-Submitted", "auto-generated")
_MIME_VERSION: Final = ("MIME-Version", "1.0")
_FEEDBACK_SENDER: Final = "tidings"
_THREAD_FROM_SIGNATURES: Final = 8

Draft = bytes | Callable[[], bytes]
"""A written email, or a function that signs it and returns it."""
RelayHeaders = Callable[[OutboundEmail], Headers]
"""Builds the headers that a relay needs. They replace the notification's headers with the same names."""


async def write_emails(
    outbounds: Sequence[OutboundEmail],
    *,
    feedback_id: bool = True,
    relay_headers: RelayHeaders = lambda _: [],
) -> list[bytes | Exception]:
    """The result of `write_email` for each email, or its error: a ValueError, or a bug.

    Large files and many slow signatures are left to a thread. It signs on another core, because
    `cryptography` releases the GIL. For fewer signatures, the thread would cost more than it saves.
    """
    write = partial(_write_drafts, outbounds, relay_headers, feedback_id=feedback_id)
    if have_large_files(outbounds):
        return await encode_in_thread(lambda: _finish_drafts(write()))
    drafts = write()
    signers = [outbound.content.sender.domain.signer for outbound in outbounds]
    if sum(signer.is_slow for signer in signers if signer) >= _THREAD_FROM_SIGNATURES:
        return await asyncio.to_thread(_finish_drafts, drafts)
    return _finish_drafts(drafts)


def write_email(outbound: OutboundEmail, *, signed: bool = True, feedback_id: bool = True) -> bytes:
    """The complete email, ready for DATA: lines end in CRLF, and no line has more than 998 bytes.

    It is all ASCII, unless the local part of an address is not (RFC 6532). It is `signed` if the sender's
    domain has a DKIM key. The same message gives the same email, except for the time in the signature. With
    10 MiB of files, this takes a tenth of a second. It may be called from any thread.

    Without `feedback_id`, the header `Feedback-ID` is neither added nor signed, because the provider adds it.

    Raises:
        UnicodeError: an address is not valid.
        ValueError: callers may not set a custom header.
    """
    draft = _write_draft(outbound, [], signed=signed, feedback_id=feedback_id)
    return draft() if callable(draft) else draft


def write_addressed_email(
    outbound: OutboundEmail, to: NamedAddress, cc: Sequence[str], bcc: Sequence[str]
) -> bytes:
    """The email for an API without an envelope, which sends it to each address in To, Cc and Bcc.

    It has no signature and no `Feedback-ID`, because such an API rewrites the email and signs it itself.
    It raises the same errors as `write_email`.
    """
    entity = content_entity(outbound.message.notification_id, outbound.content)
    headers = [(name, value) for name, value in headers_of(outbound) if name not in {"To", "Cc"}]
    headers.append(("To", mailbox(to.name, to.address)))
    headers += [(name, _format_addresses(copies)) for name, copies in (("Cc", cc), ("Bcc", bcc)) if copies]
    return b"".join([head_of([*headers, *entity.headers]).encode(), *entity.body])


def _write_draft(outbound: OutboundEmail, for_relay: Headers, *, signed: bool, feedback_id: bool) -> Draft:
    entity = content_entity(outbound.message.notification_id, outbound.content)
    headers = [*headers_of(outbound), *entity.headers]
    if for_relay:
        replaced = {name.lower() for name, _ in for_relay}
        headers = [(name, value) for name, value in headers if name.lower() not in replaced]
        headers += for_relay
    if feedback_id and (identifiers := feedback_identifiers(outbound)):
        headers.append(("Feedback-ID", ":".join([*identifiers, _FEEDBACK_SENDER])))
    signer = outbound.content.sender.domain.signer if signed else None
    unsigned = [head_of(headers).encode(), *entity.body]
    if signer is None:
        return b"".join(unsigned)
    if not feedback_id:
        headers = [(name, value) for name, value in headers if name.lower() != "feedback-id"]
    sign = signer.prepare(headers, entity.body)
    return lambda: b"".join([sign(), *unsigned])


def _write_drafts(
    outbounds: Sequence[OutboundEmail], relay_headers: RelayHeaders, *, feedback_id: bool
) -> list[Draft | Exception]:
    drafts: list[Draft | Exception] = []
    for outbound in outbounds:
        try:
            drafts.append(
                _write_draft(outbound, relay_headers(outbound), signed=True, feedback_id=feedback_id)
            )
        except Exception as error:  # noqa: BLE001 - it must not fail the other emails
            drafts.append(_drop_traceback_unless_bug(error))
    return drafts


def _finish_drafts(drafts: Sequence[Draft | Exception]) -> list[bytes | Exception]:
    emails: list[bytes | Exception] = []
    for draft in drafts:
        try:
            emails.append(draft() if callable(draft) else draft)
        except Exception as error:  # noqa: BLE001 - as above
            emails.append(_drop_traceback_unless_bug(error))
    return emails


def _drop_traceback_unless_bug(error: Exception) -> Exception:
    """Only a bug keeps its traceback, which keeps all emails in memory."""
    return error.with_traceback(None) if isinstance(error, ValueError) else error


def headers_of(outbound: OutboundEmail) -> Headers:
    """The headers with sender, recipients and subject. Raises the same errors as `write_email`."""
    message = outbound.message
    sender = outbound.content.sender
    parts = parts_of(outbound)
    shown = from_of(outbound)
    to = _format_shown_addresses(parts.shown_to) if parts.shown_to else None
    headers = [
        ("From", _from(shown.name, shown.address)),
        ("To", to or mailbox(outbound.contact.name or "", ascii_address(outbound.target))),
        ("Subject", unstructured(outbound.content.email.subject)),
        ("Date", _format_date(int(message.begins_at.timestamp()))),
        ("Message-ID", sender.message_id(message.notification_id)),
        _MIME_VERSION,
    ]
    if replies := parts.replies:
        headers.append(("Reply-To", _format_shown_addresses(map(named_address, replies))))
    if parts.cc or parts.shown_cc:
        headers.append(("Cc", _format_addresses(parts.cc) or _format_shown_addresses(parts.shown_cc)))
    headers += automatic_headers(outbound)
    for name, value in parts.headers.items():
        headers.append((name, custom(name, value)))
    return headers


def automatic_headers(outbound: OutboundEmail) -> Headers:
    """Headers for programs: one-click unsubscribing, the mailing list, and that no person wrote the email.

    The sources are RFC 8058, RFC 2919 and RFC 3834. The request can set the last two itself.
    """
    headers: list[tuple[str, str]] = []
    own = set(map(str.lower, parts_of(outbound).headers))
    if outbound.unsubscribe_url:
        headers += (("List-Unsubscribe", _bracket_url(outbound.unsubscribe_url)), _ONE_CLICK)
        category = outbound.content.category
        sender = outbound.content.sender
        if category and "list-id" not in own:
            headers.append(("List-Id", _list_id(category, sender.shown.name, sender.domain.name)))
    if "auto-submitted" not in own:
        headers.append(_AUTO_SUBMITTED)
    return headers


def feedback_identifiers(outbound: OutboundEmail) -> list[str]:
    """The broadcast and the category, by which Gmail counts spam reports; none if the request has its own.

    Source: https://support.google.com/mail/answer/6254652
    """
    parts = outbound.message.email
    category = outbound.content.category
    if parts is None or parts.broadcast_id is None or "feedback-id" in map(str.lower, parts.headers):
        return []
    return [str(parts.broadcast_id), *([category.replace(".", "-")] if category else [])]


def addresses(outbound: OutboundEmail) -> list[str]:
    """The envelope's recipients: to, cc and bcc, each once, with their domains in ASCII.

    Raises:
        UnicodeError: an address is not valid.
    """
    return list(dict.fromkeys(map(ascii_address, (reader_of(outbound), *copies_of(outbound).values()))))


def _format_addresses(others: Iterable[str]) -> str:
    return ",\r\n ".join(map(ascii_address, others))


def _format_shown_addresses(recipients: Iterable[ShownAddress | NamedAddress]) -> str:
    """Addresses that the request wants to see in a header, each on a line."""
    return ",\r\n ".join([mailbox(one.name, ascii_address(one.address)) for one in recipients])


def _bracket_url(url: str) -> str:
    if not url.isascii() or not url.isprintable() or " " in url or "<" in url or ">" in url:
        raise ValueError("The link to unsubscribe holds what no URL can hold")
    return f"<{url}>"


_from = lru_cache(maxsize=256)(mailbox)


@lru_cache(maxsize=256)
def _list_id(category: str, name: str, domain: str) -> str:
    list_id = f"{category.replace('.', '-')}.{domain}"
    return mailbox(name, list_id) if name else f"<{list_id}>"


@lru_cache(maxsize=256)
def _format_date(second: int) -> str:
    return format_datetime(datetime.fromtimestamp(second, UTC))
