"""The parts of an email, before it becomes MIME or a provider's JSON."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Final

from msgspec import structs

from tidings.contracts.codes import Channel
from tidings.contracts.email import EmailParts, RenderedEmail
from tidings.contracts.users.suppressions import SuppressionTerms
from tidings.delivery.channel import OutboundMessage
from tidings.delivery.outcome import Failed
from tidings.email.senders.sender import EmailSender
from tidings.kit.mail.addresses import NamedAddress, domain_of

LARGE_BYTES: Final = 256 * 1024
"""From this size on, the files of an email need reserved memory, and are encoded in another thread.

The number of slots is enough to limit smaller files, and a thread would cost more than it saves.
"""


@dataclass(frozen=True, slots=True)
class AttachedFile:
    """A loaded attachment. With a `content_id`, the HTML can show it (RFC 2392)."""

    filename: str
    content_type: str
    content: bytes
    content_id: str | None = None

    @property
    def is_message(self) -> bool:
        """Whether it is a forwarded email or a report."""
        return self.content_type.lower().startswith("message/")

    @property
    def base64_type(self) -> str:
        """The type if the file is sent in base64, which messages must not be (RFC 2046, section 5.2)."""
        return "application/octet-stream" if self.is_message else self.content_type


@dataclass(frozen=True, slots=True)
class ComposedEmail:
    """A rendered email with its sender and its files.

    `left_out` are requested copies that must not be sent, each with its outcome.
    """

    email: RenderedEmail
    sender: EmailSender
    files: tuple[AttachedFile, ...] = ()
    category: str | None = None
    left_out: Mapping[str, Failed] = field(default_factory=dict)

    @property
    def file_bytes(self) -> int:
        return sum(len(file.content) for file in self.files)


OutboundEmail = OutboundMessage[ComposedEmail, str]

_NOTHING_ELSE: Final = EmailParts()


def parts_of(outbound: OutboundEmail) -> EmailParts:
    """The email without its content, and without the copies that are left out.

    If the request names no address for replies, this is the sender's. Its own headers for unsubscribing
    apply if the email has no link of ours, and never to a copy.
    """
    parts = outbound.message.email or _NOTHING_ELSE
    left_out = outbound.content.left_out
    reply_to = outbound.content.sender.reply_to
    if reply_to and not parts.replies:
        parts = structs.replace(parts, reply_to=reply_to)
    if parts.unsubscribe_headers and not outbound.unsubscribe_url and outbound.only_copy is None:
        parts = structs.replace(parts, headers=parts.headers | parts.unsubscribe_headers)
    if not left_out:
        return parts
    cc, bcc = ([one for one in asked if one not in left_out] for asked in (parts.cc, parts.bcc))
    return structs.replace(parts, cc=cc, bcc=bcc)


def from_of(outbound: OutboundEmail) -> NamedAddress:
    """The name and the address in From."""
    parts = outbound.message.email or _NOTHING_ELSE
    shown = outbound.content.sender.shown
    if not parts.from_name or not _name_applies(parts, shown.address):
        return shown
    return shown.used_by(parts.from_name, via=bool(parts.key_senders))


def _name_applies(parts: EmailParts, address: str) -> bool:
    """Whether the request's name is meant for the sender with this address.

    A name that was written for another address at the same domain is kept, unless the request has chosen
    a sender, and with it a name.
    """
    written = parts.from_name_for or address
    if parts.sender:
        return written.casefold() == address.casefold()
    return domain_of(written) == domain_of(address)


def copies_of(outbound: OutboundEmail) -> dict[str, str]:
    """The copies that the provider gets together with the email, by their keys."""
    parts = outbound.message.email
    if parts is None or outbound.only_copy is not None:
        return {}
    left_out = outbound.content.left_out
    apart = outbound.apart
    return {key: one for key, one in parts.copies.items() if one not in left_out and key not in apart}


def overridden_suppressions(outbound: OutboundEmail) -> list[SuppressionTerms]:
    """The entries in spite of which this email is sent. A copy overrides none.

    The email has passed the check of consent, so each entry with an exception allows its category.
    """
    if outbound.only_copy is not None:
        return []
    return [one for one in outbound.contact.suppression_terms_on(Channel.EMAIL) if one.allows]


def reader_of(outbound: OutboundEmail) -> str:
    """The address that gets the email: the user's, or that of a copy which is sent alone."""
    if outbound.only_copy is None:
        return outbound.target
    return (outbound.message.email or _NOTHING_ELSE).copies[outbound.only_copy]


_ENCODER: Final = ThreadPoolExecutor(max_workers=1, thread_name_prefix="encoder")
"""Further threads would each hold copies of a file, and compete with the event loop for the GIL."""


def have_large_files(outbounds: Sequence[OutboundEmail]) -> bool:
    """Whether the emails should be written in another thread, because of the size of their files."""
    return sum(one.content.file_bytes for one in outbounds) >= LARGE_BYTES


async def encode_in_thread[T](encode: Callable[[], T]) -> T:
    """Call `encode` in the thread for large files. Base64 and a signature over 10 MiB take about 0.1 s."""
    return await asyncio.get_running_loop().run_in_executor(_ENCODER, encode)


async def built[T](outbound: OutboundEmail, build: Callable[[OutboundEmail], T]) -> T:
    """Call `build` with the message, in another thread if the message is large. Errors are passed on."""
    if have_large_files([outbound]):
        return await encode_in_thread(lambda: build(outbound))
    return build(outbound)
