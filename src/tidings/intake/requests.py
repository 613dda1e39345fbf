"""Turns an email into a request to the public API."""

import re
import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import Any

import msgspec

from tidings.contracts.batches import BatchDefaults, NewBatch
from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent
from tidings.contracts.email import (
    MAX_FILE_BYTES,
    MAX_FILES,
    MAX_SUBJECT_CHARS,
    EmailOptions,
    InlineEmail,
    NewAttachment,
)
from tidings.contracts.keys import ApiKey
from tidings.contracts.unsubscribe_tag import mentions_tag
from tidings.intake.headers import (
    DEFAULT_CATEGORY,
    FROM_HEADER,
    addresses_in,
    category_of,
    confidential_of,
    options_of,
    priority_of,
    shortened,
    warnings_about,
)
from tidings.intake.mime.addresses import Mailbox, mailboxes
from tidings.intake.mime.charsets import decoded
from tidings.intake.mime.content import File, content_of, text_file
from tidings.intake.mime.parts import EmailTooLarge, Part, read_part
from tidings.kit.mail.addresses import strip_name
from tidings.kit.mail.headers import on_one_line

NO_SUBJECT = "(no subject)"
_MAX_KEY_CHARS = 180
_MESSAGE_ID = re.compile(r"<[!-;=?-~]{1,250}>")


@dataclass(frozen=True, slots=True)
class ReadEmail:
    """An email, ready to be sent. `sender` is its From, and `identity` what a repetition has in common.

    `has_key`: the program has chosen an idempotency key. Otherwise, only the same email has this `digest`.
    """

    sender: Mailbox | None
    defaults: BatchDefaults
    names: Mapping[str, str]
    identity: str
    digest: bytes
    has_key: bool
    warnings: Sequence[str]

    def batch(self, recipients: Sequence[str], sender: str | None, key: ApiKey | None = None) -> NewBatch:
        """The request to send it to `recipients`. If `sender` is None, its From only gets the replies.

        The `key` decides the category and the priority, if the email has no headers for them. If the key
        is confidential, no header changes that.
        """
        email = self.defaults.email or EmailOptions()
        if self.sender is not None and self.sender.name:
            # Only the worker knows the address of the default sender, so it compares the two.
            email = msgspec.structs.replace(
                email, from_name=self.sender.name, from_name_for=self.sender.address
            )
        if sender is not None:
            headers = dict(email.headers)
            if list(mailboxes(headers.get(FROM_HEADER, ""))) == [self.sender]:  # From itself says the same
                del headers[FROM_HEADER]
            email = msgspec.structs.replace(email, sender=sender, headers=headers)
        elif not email.reply_to and self.sender is not None and self.sender.public:
            email = msgspec.structs.replace(email, reply_to=self.sender.address)
        content = self.defaults.content
        if content and mentions_tag(content):  # Other emails omit the field, as stored fingerprints do.
            content = msgspec.structs.replace(content, fill_unsubscribe_url=False)
        return NewBatch(
            all_or_nothing=True,
            defaults=msgspec.structs.replace(
                self.defaults,
                confidential=(key and key.smtp_confidential) or self.defaults.confidential,
                content=content,
                email=email,
                category=self.defaults.category or (key and key.smtp_category) or DEFAULT_CATEGORY,
                priority=self.defaults.priority or (key and key.smtp_priority),
            ),
            notifications=[self._build_notification(recipient) for recipient in recipients],
        )

    def _build_notification(self, recipient: str) -> dict[str, Any]:
        # The same address is the same recipient, however the program writes it.
        digest = sha256(self.digest + recipient.casefold().encode()).hexdigest()[:32]
        to = str(Mailbox(self.names.get(recipient.casefold(), ""), recipient))
        return {"to": to, "request_id": f"{self.identity}/{digest}"}


def read_email(raw: bytes) -> ReadEmail:
    """Read an email. 10 MiB of attachments take about a tenth of a second.

    Raises:
        UnreadableEmail: it cannot be sent. The message says why.
    """
    email = read_part(raw)
    content = content_of(email)
    subject = on_one_line(decoded(email.headers.get("Subject", "")))
    files = content.files
    if len(subject) > MAX_SUBJECT_CHARS:
        files = (*files, text_file("subject.txt", subject))
    text = content.text or (None if content.html else "\n")  # some providers reject emails without any text
    options = msgspec.structs.replace(options_of(email), attachments=_build_attachments(files))
    subject = subject[:MAX_SUBJECT_CHARS] or NO_SUBJECT
    defaults = BatchDefaults(
        channel=Channel.EMAIL,
        priority=priority_of(email),
        category=category_of(email),
        confidential=confidential_of(email),
        content=InlineContent(email=InlineEmail(subject=subject, text=text, html=content.html or None)),
        email=options,
    )
    names = {one.address.casefold(): one.name for one in [*options.shown_cc, *options.shown_to]}
    return _identify_email(email, defaults, names)


def _identify_email(email: Part, defaults: BatchDefaults, names: Mapping[str, str]) -> ReadEmail:
    """The email with what identifies a repetition.

    With an `Idempotency-Key`, that is only the key: the API compares the contents. Otherwise, it is the
    Message-ID with the content, because some programs use a Message-ID twice. The Message-ID is also kept in
    `References`, so that threads stay together; but not with a key, because programs need one if each attempt
    has another Message-ID.
    """
    sender = next((one for one in addresses_in(email, "From") if one.is_writable), None)
    written_id = email.headers.get("Message-ID", "")
    found = _MESSAGE_ID.search(written_id) or _MESSAGE_ID.fullmatch(f"<{written_id}>")
    message_id = found[0] if found else None
    if key := on_one_line(email.headers.get("Idempotency-Key", "")):
        identity = key
        digest = sha256(key.encode()).digest()
    else:
        # Without an id, nothing tells a repetition from a second email that says the same.
        identity = message_id or written_id.strip("<> ") or secrets.token_hex(16)
        address = sender.address if sender and sender.public else None
        content = msgspec.json.encode([identity, address, _as_identified(defaults)])
        digest = sha256(content).digest()
        identity = message_id or "smtp"
        if message_id is not None:
            defaults = _referring_to(message_id, defaults)
    identity = identity[:_MAX_KEY_CHARS]
    warnings = warnings_about(email, defaults.email or EmailOptions())
    return ReadEmail(sender, defaults, names, identity, digest, bool(key), warnings)


def _referring_to(message_id: str, defaults: BatchDefaults) -> BatchDefaults:
    email = defaults.email or EmailOptions()
    names = {name.lower(): name for name in email.headers}
    name = names.get("references", "References")
    references = shortened([*email.headers.get(name, "").split(), message_id])
    headers = {**email.headers, name: references}
    return msgspec.structs.replace(defaults, email=msgspec.structs.replace(email, headers=headers))


def _as_identified(defaults: BatchDefaults) -> BatchDefaults:
    """The email as it is in stored idempotency keys: with hashes for files, and no names in Reply-To."""
    email = defaults.email or EmailOptions()
    files = [
        msgspec.structs.replace(file, content=sha256(file.content or b"").digest())
        for file in email.attachments
    ]
    replies = list(map(strip_name, email.reply_to)) if email.reply_to else None
    email = msgspec.structs.replace(email, attachments=files, reply_to=replies)
    return msgspec.structs.replace(defaults, email=email)


def _build_attachments(files: Sequence[File]) -> list[NewAttachment]:
    if len(files) > MAX_FILES:
        raise EmailTooLarge(
            f"An email can have up to {MAX_FILES} attachments and images, and this one has {len(files)}"
        )
    if (size := sum(len(file.content) for file in files)) > MAX_FILE_BYTES:
        raise EmailTooLarge(
            f"The attachments and images have {size:,} bytes together. The limit is {MAX_FILE_BYTES:,} "
            "(10 MiB). Link to larger files instead of attaching them"
        )
    return [
        NewAttachment(
            filename=one.filename,
            content_type=one.content_type,
            content=one.content,
            content_id=one.content_id,
        )
        for one in files
    ]
