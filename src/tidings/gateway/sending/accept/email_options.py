"""The email options of a request: checked, and split into parts for the broker and files that stay here."""

import mimetypes
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from typing import Final

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.email import MAX_FILE_BYTES, Attachment, EmailOptions, EmailParts, NewAttachment
from tidings.gateway.notifications.storage.attachments import AttachmentFile
from tidings.kit.errors import ContentTooLarge, FieldFault, invalid_fields
from tidings.kit.ids import new_id
from tidings.kit.mail.addresses import (
    NamedAddress,
    ascii_address,
    named_address,
    normal_email,
    normal_mailbox,
)
from tidings.kit.mail.headers import (
    UNSUBSCRIBE_HEADERS,
    check_content_id,
    check_content_type,
    check_filename,
    check_headers,
)

ANY_BYTES: Final = "application/octet-stream"

_OFFICE = "application/vnd.openxmlformats-officedocument"
_MISSING = {
    ".docx": f"{_OFFICE}.wordprocessingml.document",
    ".ics": "text/calendar",
    ".pptx": f"{_OFFICE}.presentationml.presentation",
    ".webp": "image/webp",
    ".xlsx": f"{_OFFICE}.spreadsheetml.sheet",
}
# Only Python's own table, because the system's table differs between machines.
_TYPES = mimetypes.MimeTypes()
for _ending, _content_type in _MISSING.items():
    _TYPES.add_type(_content_type, _ending)


def content_type_of(filename: str) -> str:
    """The media type for the ending of a file name; the type for any bytes if the ending is not known."""
    guessed, encoding = _TYPES.guess_type(filename)
    if encoding is not None:  # `x.tar.gz` is no longer a tar
        return "application/gzip" if encoding == "gzip" else ANY_BYTES
    # MIME has special rules for attached emails (RFC 2046, section 5.2).
    return ANY_BYTES if guessed is None or guessed.startswith("message/") else guessed


Check = tuple[str, Callable[[str], object], str]


class ResolvedEmailOptions(msgspec.Struct, frozen=True):
    """Validated email options: the `parts` for the broker's message, and the attached files to store."""

    parts: EmailParts | None = None
    files: tuple[AttachmentFile, ...] = ()


def resolve_email_options(options: EmailOptions, channels: Collection[Channel]) -> ResolvedEmailOptions:
    """Validate the email options of a request for these channels, and separate the files from the rest.

    Raises:
        Unprocessable: options are not valid, or no channel is email.
        ContentTooLarge: `attachments_too_large`.
    """
    if Channel.EMAIL not in channels:
        named = " and ".join(channels)
        raise invalid_fields(
            [_email_field_error("", f"These options are only for emails, and the channel is {named}")]
        )
    _check_attachments_size(options.attachments)
    faults = list(_find_invalid_fields(options))
    if faults:
        raise invalid_fields(faults)
    return _split_parts_and_files(options)


def keep_only_sender(options: EmailOptions | None) -> ResolvedEmailOptions:
    """Drop all email options but the sender, which applies to every channel.

    This is for requests whose template chooses only channels other than email.
    """
    return ResolvedEmailOptions(EmailParts(sender=options.sender) if options and options.sender else None)


def email_parts_for_channel(
    channel: Channel, parts: EmailParts | None, key_senders: Sequence[str]
) -> EmailParts | None:
    """Select the email options to put into the broker's message for `channel`.

    Email gets all of them, and other channels only the chosen sender. Every channel also gets `key_senders`,
    the senders to which the API key is limited.
    """
    if channel is not Channel.EMAIL:
        parts = EmailParts(sender=parts.sender) if parts and parts.sender else None
    if not key_senders:
        return parts
    return msgspec.structs.replace(parts or EmailParts(), key_senders=list(key_senders))


def _check_attachments_size(attachments: Iterable[NewAttachment]) -> None:
    size = sum(len(one.content) for one in attachments if one.content is not None)
    if size > MAX_FILE_BYTES:
        message = (
            f"The attachments have {size:,} bytes together. The limit is {MAX_FILE_BYTES:,} "
            "(10 MiB), including files given by `url`. Link to larger files instead of attaching "
            "them"
        )
        raise ContentTooLarge(
            message, code="attachments_too_large", errors=[_email_field_error(".attachments", message)]
        )


def _find_invalid_fields(options: EmailOptions) -> Iterator[FieldFault]:
    for path, check, value in (*_address_checks(options), *_attachment_checks(options)):
        try:
            check(value)
        except ValueError as error:
            yield _email_field_error(path, str(error))
    for name, message in check_headers(options.headers).items():
        yield _email_field_error(f".headers.{name}", message)
    uses = Counter(one.content_id for one in options.attachments if one.content_id is not None)
    for number, one in enumerate(options.attachments):
        if (one.content is None) == (one.url is None):
            yield _email_field_error(f".attachments[{number}]", "Give either `content` or `url`")
        if one.content_id is not None and uses[one.content_id] > 1:
            yield _email_field_error(
                f".attachments[{number}].content_id", "Another attachment has the same `content_id`"
            )


def _address_checks(options: EmailOptions) -> Iterator[Check]:
    """The path, the validator and the value of each address in the options."""
    if isinstance(options.reply_to, str):
        yield ".reply_to", normal_mailbox, options.reply_to
    else:
        for number, mailbox in enumerate(options.reply_to or ()):
            yield f".reply_to[{number}]", normal_mailbox, mailbox
    if isinstance(options.from_, str):
        yield ".from", partial(_read_from, from_name=options.from_name or None), options.from_
    if options.from_name_for:
        yield ".from_name_for", ascii_address, options.from_name_for
    for name, addresses in (("cc", options.cc), ("bcc", options.bcc)):
        for number, address in enumerate(addresses):
            yield f".{name}[{number}]", _validate_address, address
    for name, shown in (("shown_to", options.shown_to), ("shown_cc", options.shown_cc)):
        for number, one in enumerate(shown):
            # Nothing is sent to it, so it may be at a private domain.
            yield f".{name}[{number}].address", ascii_address, one.address


def _attachment_checks(options: EmailOptions) -> Iterator[Check]:
    """The path, the validator and the value of each file name, content type and content id."""
    for number, one in enumerate(options.attachments):
        path = f".attachments[{number}]"
        yield f"{path}.filename", check_filename, one.filename
        if one.content_type is not None:
            yield f"{path}.content_type", check_content_type, one.content_type
        if one.content_id is not None:
            yield f"{path}.content_id", check_content_id, one.content_id


def _validate_address(address: str) -> str:
    normal = normal_email(address)
    ascii_address(normal)
    return normal


def _read_from(text: str, from_name: str | None) -> NamedAddress:
    """The address in `from`, with its own name or else `from_name`.

    Raises:
        ValueError: the address is not valid, or there are two names.
    """
    author = named_address(normal_mailbox(text))
    if author.name and from_name:
        raise ValueError("`from` has a name. Remove that name, or `from_name`")
    return NamedAddress(author.name or from_name or "", author.address)


def _split_parts_and_files(options: EmailOptions) -> ResolvedEmailOptions:
    pairs = [_split_attachment(one) for one in options.attachments]
    given = [options.reply_to] if isinstance(options.reply_to, str) else options.reply_to or []
    replies = list(dict.fromkeys(map(normal_mailbox, given)))
    from_name = options.from_name or None
    author = _read_from(options.from_, from_name) if options.from_ else None
    unsubscribe_headers = {
        name: value for name, value in options.headers.items() if name.lower() in UNSUBSCRIBE_HEADERS
    }
    parts = EmailParts(
        reply_to=replies[0] if replies else None,
        further_reply_to=replies[1:],
        cc=[normal_email(address) for address in options.cc],
        bcc=[normal_email(address) for address in options.bcc],
        headers={name: value for name, value in options.headers.items() if name not in unsubscribe_headers},
        unsubscribe_headers=unsubscribe_headers,
        from_address=author.address if author else None,
        from_name=(author.name or None) if author else from_name,
        from_name_for=ascii_address(options.from_name_for) if options.from_name_for else None,
        attachments=[reference for reference, _ in pairs],
        sender=options.sender,
        shown_to=options.shown_to,
        shown_cc=options.shown_cc,
    )
    return ResolvedEmailOptions(parts, tuple(kept for _, kept in pairs if kept is not None))


def _split_attachment(one: NewAttachment) -> tuple[Attachment, AttachmentFile | None]:
    """The reference to a file in the broker's message, and the file itself if the request contains it."""
    reference = Attachment(
        filename=one.filename,
        content_type=one.content_type or content_type_of(one.filename),
        url=one.url,
        content_id=one.content_id,
    )
    if one.content is None:
        return reference, None
    kept = AttachmentFile(new_id(), one.filename, reference.content_type, one.content_id, one.content)
    return msgspec.structs.replace(reference, id=kept.id, size=len(kept.content)), kept


def _email_field_error(path: str, message: str) -> FieldFault:
    return FieldFault(field=f"$.email{path}", message=message)
