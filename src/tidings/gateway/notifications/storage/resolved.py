"""Requests that are ready to be committed, and their results."""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Literal, Self
from uuid import UUID
from zlib import crc32

import msgspec
from msgspec.structs import replace

from tidings.contracts.codes import Channel, Status
from tidings.contracts.messages import SOURCE, DeliveryMessage
from tidings.contracts.notifications import MAX_IN_LIST, Accepted, AcceptedBeside, LeftOut
from tidings.contracts.recipients import FoundRecipient
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.attachments import AttachmentFile
from tidings.gateway.notifications.storage.business_keys import BusinessKeyClaim

LeftOutReason = Literal["actor", "muted", "repeated", "deduplicated", "unknown_user", "rate_limited"]

_LEFT_OUT = {
    "actor": ("is the actor", "are the actor"),
    "muted": ("has muted the topic", "have muted the topic"),
    "repeated": ("is a repeated entry", "are repeated entries"),
    "deduplicated": ("already has it", "already have it"),
    "unknown_user": ("is an unknown user", "are unknown users"),
    "rate_limited": ("has reached the limit", "have reached the limit"),
}
"""The words for each reason, for one person and for several."""


class NewRow(msgspec.Struct, frozen=True, kw_only=True):
    """A notification that is about to be stored. `body` is its `message`, encoded for the broker.

    `send_at` is when it is due; None means now. `replay_of` is the notification that it repeats, and
    `schedule_id` or `broadcast_id` is its origin. `group_id` links the notifications of a request with
    several channels, or with a recipient list, topic or actor. It is the id of the first one.

    A fallback is a backup notification on another channel. It is not sent if the main notification
    (`fallback_of`) reaches the stage `fallback_unless`. The main one links back with `fallback_id`.

    `shared_part` is the id of the message fields that a broadcast stores once; `body` then omits them. Rows
    with the same `digest_key` wait to be combined into one digest.

    The commit sets `replace_key`, `replace_fingerprint` and `written_at` (replacing/rules.py).
    """

    message: DeliveryMessage
    body: bytes
    owner: str
    headers: dict[str, str]
    replay_of: UUID | None = None
    send_at: datetime | None = None
    group_id: UUID | None = None
    fallback_of: UUID | None = None
    fallback_unless: str | None = None
    fallback_id: UUID | None = None
    schedule_id: UUID | None = None
    broadcast_id: UUID | None = None
    shared_part: int | None = None
    digest_key: bytes | None = None
    replace_key: str | None = None
    replace_fingerprint: bytes | None = None
    written_at: datetime | None = None

    def all_headers(self) -> dict[str, str]:
        """The message's broker headers, plus a hash of its channel, API key, template and sender.

        The dispatcher limits the queued messages of each such source. A broadcast needs no hash, because it
        only creates as many notifications as workers take.
        """
        if self.broadcast_id:
            return self.headers
        message = self.message
        sender = self.message.email and self.message.email.sender
        name = f"{message.channel} {self.owner} {message.template_id} {sender}"
        return self.headers | {SOURCE: f"{crc32(name.encode()):x}"}


class ResolvedRecipient(msgspec.Struct, frozen=True):
    """One recipient of a send request, with the notifications to store for them.

    `user_id` is empty for an unknown user in a recipient list, who gets nothing. `index` is the position in
    that list. `named` holds the addresses given in the request and, in a dry run, the contact that would be
    stored. `rows` holds one notification per channel: the main channel first, a fallback last. `claim`
    reserves the request's `dedupe_key` for this recipient.
    """

    user_id: str
    index: int | None = None
    named: FoundRecipient = FoundRecipient()
    rows: Sequence[NewRow] = ()
    claim: BusinessKeyClaim | None = None


def leave_out(
    recipients: Iterable[ResolvedRecipient], reason_for: Callable[[ResolvedRecipient], LeftOutReason | None]
) -> tuple[list[ResolvedRecipient], list[LeftOut]]:
    """Split recipients into those to notify and those that `reason_for` excludes. Both keep their order."""
    staying = []
    left_out = []
    for one in recipients:
        if reason := reason_for(one):
            left_out.append(LeftOut(reason=reason, user_id=one.user_id or None, index=one.index))
        else:
            staying.append(one)
    return staying, left_out


class Replacement(msgspec.Struct, frozen=True, kw_only=True):
    """The `replace_key` of a request, with the facts by which it is compared with earlier requests.

    `details` is the hash of its times and metadata. `fingerprint` is that of the rest, without the
    idempotency key and the recipients. `has_time`: the request names its time of sending. `batch_keys` are
    the idempotency keys of its batch. `own_ids` are the caller's names for the recipients, by their index.
    `covers_all_keys`: it also replaces the notifications of other API keys. `guests` are the users at
    the unconfirmed addresses of each recipient, whose notifications it replaces too.
    """

    key: str
    fingerprint: bytes
    details: bytes
    written_at: datetime | None
    has_time: bool
    batch_keys: frozenset[str]
    own_ids: Mapping[int, str]
    covers_all_keys: bool
    guests: Mapping[str, Sequence[str]] = {}


class ResolvedRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A validated send request with its recipients, channels, content and times, ready to be committed.

    Only a request with a recipient list, topic or actor (`is_fan_out`) can have several `recipients` or none,
    and excluded users (`left_out`). Without recipients, `unsent` holds a placeholder row that records the
    request. `files` came inside it. `keeps_response`: the API response is stored for retries, because
    it cannot be rebuilt from the request.
    """

    owner: str
    key: str
    fingerprint: bytes
    recipients: Sequence[ResolvedRecipient]
    dedupe_key: str | None = None
    replacement: Replacement | None = None
    files: tuple[AttachmentFile, ...] = ()
    warnings: Sequence[RequestWarning] = ()
    keeps_response: bool = False
    is_fan_out: bool = False
    left_out: Sequence[LeftOut] = ()
    unsent: Sequence[NewRow] = ()

    @property
    def rows(self) -> Sequence[NewRow]:
        """All rows to store, for one recipient after the other."""
        if len(self.recipients) == 1:
            return self.recipients[0].rows
        return [row for one in self.recipients for row in one.rows] or self.unsent

    @property
    def first_row(self) -> NewRow:
        """The request's first notification, on its main channel. The idempotency key refers to it."""
        return self.recipients[0].rows[0] if self.recipients else self.unsent[0]

    @property
    def first(self) -> DeliveryMessage:
        """The delivery message of the request's first notification."""
        return self.first_row.message

    @property
    def channels(self) -> list[Channel]:
        """The channels of each recipient."""
        return [row.message.channel for row in self.recipients[0].rows] if self.recipients else []

    @property
    def user_ids(self) -> list[str]:
        """The ids of the recipients, in order."""
        return [one.user_id for one in self.recipients]

    @property
    def claims(self) -> list[BusinessKeyClaim]:
        """The reservations of the request's `dedupe_key`, by which later requests are detected as duplicates.

        There is one for each recipient, or none if the request has no such key.
        """
        return [one.claim for one in self.recipients if one.claim]

    def without(self, user_ids: Collection[str], reason: LeftOutReason) -> Self:
        """The request without some of its recipients."""
        if not user_ids:
            return self
        staying, left_out = leave_out(
            self.recipients, lambda one: reason if one.user_id in user_ids else None
        )
        return replace(self, recipients=staying, left_out=[*self.left_out, *left_out])

    def left_out_in_words(self) -> str | None:
        """How many people are left out for each reason; None if no one is."""
        counts = Counter(one.reason for one in self.left_out)
        parts = (f"{count:,} {_LEFT_OUT[reason][count > 1]}" for reason, count in counts.items())
        return ", ".join(parts) or None

    def holders_in(self, found: Mapping[UUID, UUID]) -> dict[str, UUID]:
        """Map each duplicate recipient to the earlier notification that has the same `dedupe_key`."""
        return {
            one.user_id: found[one.notification_id] for one in self.claims if one.notification_id in found
        }

    @property
    def has_attachments(self) -> bool:
        """Whether its emails have attachments, from `files` or from downloads."""
        rows = self.recipients[0].rows if self.recipients else ()
        return any(row.message.email and row.message.email.attachments for row in rows)


class StoredResult(msgspec.Struct, frozen=True):
    """The result of committing a request: its new notification, or the earlier one for its idempotency key.

    `fresh`: no earlier request had this idempotency key. `deduplicated`: another request had the same
    `dedupe_key`, and the notification is that request's. `response` is the API response that is stored for
    retries. `stored` is set for a new request with a recipient list, topic or actor: the request as
    committed, without deduplicated recipients. `cancelled`: the notification has been cancelled since.
    """

    notification_id: UUID
    request_id: str
    accepted_at: datetime
    fingerprint: bytes
    fresh: bool
    scheduled: bool = False
    deduplicated: bool = False
    response: Accepted | None = None
    stored: ResolvedRequest | None = None
    cancelled: bool = False

    @property
    def made(self) -> bool:
        """Whether the request has created a new notification, rather than being a repeat or a duplicate."""
        return self.fresh and not self.deduplicated


def fresh_receipt(one: ResolvedRequest) -> StoredResult:
    """The result of a request that was committed for the first time, with all its recipients."""
    row = one.first_row
    message = row.message
    return StoredResult(
        message.notification_id,
        message.request_id,
        message.accepted_at,
        one.fingerprint,
        fresh=True,
        scheduled=row.send_at is not None,
    )


def receipt_with_response(
    wanted: ResolvedRequest, stored: ResolvedRequest, holders: Mapping[str, UUID]
) -> StoredResult:
    """The result of a commit, with the API response to store for repeated requests.

    If all recipients were duplicates, it names an earlier notification.
    """
    others = [
        AcceptedBeside(
            id=row.message.notification_id,
            channel=row.message.channel,
            status=Status.SCHEDULED if row.send_at else Status.ACCEPTED,
        )
        for one in stored.recipients[:1]
        for row in one.rows
    ]
    message = wanted.first
    is_duplicate = not (stored.recipients or stored.unsent)
    if others:
        first_id = others[0].id
        status = others[0].status
    elif holders:
        first_id = holders[message.user_id]
        status = Status.ACCEPTED
    else:
        first_id = message.notification_id
        status = Status.SUPPRESSED
    response = Accepted(
        id=first_id,
        request_id=message.request_id,
        status=status,
        accepted_at=message.accepted_at,
        others=others[1:],
        deduplicated=is_duplicate,
        warnings=list(stored.warnings),
    )
    if stored.is_fan_out:
        response = replace(
            response,
            group_id=None if is_duplicate else stored.first_row.group_id,
            recipients=len(stored.recipients),
            left_out=list(stored.left_out[:MAX_IN_LIST]),
            left_out_count=len(stored.left_out),
        )
    receipt = fresh_receipt(wanted)
    return replace(
        receipt, notification_id=first_id, deduplicated=is_duplicate, response=response, stored=stored
    )
