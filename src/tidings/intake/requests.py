"""Turns an email into a request to the public API."""

import re
import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import Any

import msgspec

from tidings.contracts.base import is_slug
from tidings.contracts.batches import BatchDefaults, NewBatch
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.contents import InlineContent
from tidings.contracts.email import EmailOptions, InlineEmail, NewAttachment, ShownAddress
from tidings.contracts.keys import ApiKey
from tidings.intake.mime.addresses import Mailbox, mailboxes
from tidings.intake.mime.charsets import decoded
from tidings.intake.mime.content import File, content_of
from tidings.intake.mime.parts import Part, UnreadableEmail, read_part
from tidings.kit.mail.headers import MAX_HEADERS, MAX_VALUE_CHARS, check_header, on_one_line

CATEGORY_HEADER = "X-Tidings-Category"
PRIORITY_HEADER = "X-Tidings-Priority"
DEFAULT_CATEGORY = "transactional"
NO_SUBJECT = "(no subject)"
_OWN_HEADERS = {CATEGORY_HEADER.lower(), PRIORITY_HEADER.lower()}
_MAX_FILES = 20
_MAX_SHOWN = 100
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

    def batch(self, recipients: Sequence[str], sender: str | None, key: ApiKey | None = None) -> NewBatch:
        """The request to send it to `recipients`. If `sender` is None, its From only gets the replies.

        The `key` decides the category and the priority, if the email has no headers for them.
        """
        email = self.defaults.email or EmailOptions()
        if sender is not None:
            name = self.sender and self.sender.name[:500]
            email = msgspec.structs.replace(email, sender=sender, from_name=name or msgspec.UNSET)
        elif not email.reply_to and self.sender is not None:
            email = msgspec.structs.replace(email, reply_to=self.sender.address)
        return NewBatch(
            all_or_nothing=True,
            defaults=msgspec.structs.replace(
                self.defaults,
                email=email,
                category=self.defaults.category or (key and key.smtp_category) or DEFAULT_CATEGORY,
                priority=self.defaults.priority or (key and key.smtp_priority),
            ),
            notifications=[self._notification(recipient) for recipient in recipients],
        )

    def _notification(self, recipient: str) -> dict[str, Any]:
        # The same address is the same recipient, however the program writes it.
        told = sha256(self.digest + recipient.casefold().encode()).hexdigest()[:32]
        to = str(Mailbox(self.names.get(recipient.casefold(), ""), recipient))
        return {"to": to, "request_id": f"{self.identity}/{told}"}


def read_email(raw: bytes) -> ReadEmail:
    """Read an email. 10 MiB of attachments take about a tenth of a second.

    Raises:
        UnreadableEmail: it cannot be sent. The message says why.
    """
    email = read_part(raw)
    content = content_of(email)
    if len(content.files) > _MAX_FILES:
        raise UnreadableEmail(f"An email can have up to {_MAX_FILES} attachments and images")
    to, cc = mailboxes(email.headers.get("To")), mailboxes(email.headers.get("Cc"))
    text = content.text or (None if content.html else "\n")  # some providers reject emails without any text
    defaults = BatchDefaults(
        channel=Channel.EMAIL,
        priority=_priority(email),
        category=_category(email),
        content=InlineContent(
            email=InlineEmail(subject=_subject(email), text=text or None, html=content.html or None)
        ),
        email=EmailOptions(
            reply_to=[one.address for one in mailboxes(email.headers.get("Reply-To"))][:20] or None,
            shown_to=_shown(to),
            shown_cc=_shown(cc),
            headers=dict(_headers(email)),
            attachments=[_attachment(file) for file in content.files],
        ),
    )
    return _identified(email, defaults, {one.address.casefold(): one.name for one in [*cc, *to]})


def _identified(email: Part, defaults: BatchDefaults, names: Mapping[str, str]) -> ReadEmail:
    """The email with what identifies a repetition.

    With an `Idempotency-Key`, that is only the key: the API compares the contents. Otherwise, it is the
    Message-ID with the content, because some programs use a Message-ID twice. The Message-ID is also kept in
    `References`, so that threads stay together; but not with a key, because programs need one if each attempt
    has another Message-ID.
    """
    sender = next(iter(mailboxes(email.headers.get("From"))), None)
    found = _MESSAGE_ID.search(email.headers.get("Message-ID", ""))
    message_id = found[0] if found else None
    if key := on_one_line(email.headers.get("Idempotency-Key", "")):
        identity, digest = key, sha256(key.encode()).digest()
    else:
        # Without both, nothing tells a repetition from a second email that says the same.
        identity = message_id or email.headers.get("Date") or secrets.token_hex(16)
        content = msgspec.json.encode([identity, sender and sender.address, _with_digests(defaults)])
        digest = sha256(content).digest()
        identity = message_id or "smtp"
        if message_id is not None:
            defaults = _referring_to(message_id, defaults)
    return ReadEmail(sender, defaults, names, identity[:_MAX_KEY_CHARS], digest, has_key=bool(key))


def _referring_to(message_id: str, defaults: BatchDefaults) -> BatchDefaults:
    email = defaults.email or EmailOptions()
    names = {name.lower(): name for name in email.headers}
    name = names.get("references", "References")
    references = _shortened([*email.headers.get(name, "").split(), message_id])
    headers = {**email.headers, name: references}
    return msgspec.structs.replace(defaults, email=msgspec.structs.replace(email, headers=headers))


def _with_digests(defaults: BatchDefaults) -> BatchDefaults:
    email = defaults.email or EmailOptions()
    files = [
        msgspec.structs.replace(file, content=sha256(file.content or b"").digest())
        for file in email.attachments
    ]
    # Earlier releases included the default category, and programs may repeat emails that those accepted.
    return msgspec.structs.replace(
        defaults,
        category=defaults.category or DEFAULT_CATEGORY,
        email=msgspec.structs.replace(email, attachments=files),
    )


def _subject(email: Part) -> str:
    return on_one_line(decoded(email.headers.get("Subject", "")))[:2_000] or NO_SUBJECT


def _priority(email: Part) -> Priority | None:
    value = email.headers.get(PRIORITY_HEADER, "").strip().lower()
    if not value:
        return None
    try:
        return Priority(value)
    except ValueError as error:
        raise UnreadableEmail(f"{PRIORITY_HEADER} must be one of: {', '.join(Priority)}") from error


def _category(email: Part) -> str | None:
    value = email.headers.get(CATEGORY_HEADER, "").strip()
    if not value:
        return None
    if not is_slug(value):
        raise UnreadableEmail(f"{CATEGORY_HEADER} must be the id of a category, such as {DEFAULT_CATEGORY}")
    return value


def _headers(email: Part) -> Iterator[tuple[str, str]]:
    """The headers that the API accepts, the first of each name."""
    seen = set[str]()
    for name, written in email.headers.items():
        known = name.lower()
        if known.startswith("x-tidings-") and known not in _OWN_HEADERS:
            raise UnreadableEmail(f"There is no header {name}. Use {CATEGORY_HEADER} or {PRIORITY_HEADER}")
        value = on_one_line(decoded(written))
        if known == "references":
            value = _shortened(value.split())
        try:
            check_header(name, value)
        except ValueError:
            continue
        if known not in seen and len(seen) < MAX_HEADERS:
            seen.add(known)
            yield name, value


def _shortened(references: Sequence[str]) -> str:
    """A long thread keeps its first email and the newest ones, as RFC 5537 (section 3.4.4) recommends."""
    first, *others = references or [""]
    left = MAX_VALUE_CHARS - len(first)
    newest: list[str] = []
    for one in reversed(others):
        left -= len(one) + 1
        if left < 0:
            break
        newest.insert(0, one)
    return " ".join([first, *newest])


def _shown(recipients: Sequence[Mailbox]) -> list[ShownAddress]:
    return [ShownAddress(address=one.address, name=one.name[:500]) for one in recipients[:_MAX_SHOWN]]


def _attachment(file: File) -> NewAttachment:
    return NewAttachment(
        filename=file.filename,
        content_type=file.content_type,
        content=file.content,
        content_id=file.content_id,
    )
