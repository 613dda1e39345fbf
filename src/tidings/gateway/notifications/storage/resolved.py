"""Requests that are ready to be committed, and their receipts."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Literal, NamedTuple, Self
from uuid import UUID

import msgspec
from msgspec.structs import replace

from tidings.contracts.codes import Channel, Status
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import MOST_IN_LIST, Accepted, AcceptedBeside, LeftOut
from tidings.contracts.users import Contact
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.attachments import KeptFile
from tidings.gateway.notifications.storage.business_keys import (
    BusinessKeyClaim,
    DedupeHolder,
)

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
    """A notification that is about to be stored. `body` is the `message` as the broker gets it.

    `send_at` is when it is due, unless that is now. `replay_of` is the notification that it repeats, and
    `schedule_id` or `broadcast_id` what has created it. If a request has several channels, `group_id` is the
    id of its first notification. An event always has one. A fallback is not sent if `fallback_of` gets as far
    as `fallback_unless`, and `fallback_id` is the link in the other direction. With `shared_part`, `body`
    only has what that part lacks (short_rows.py). Rows with the same `digest_key` wait for one digest.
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


class Reach(NamedTuple):
    """The recipients of an event, each with their index in `to`, and the people who are left out."""

    places: Mapping[str, int | None]
    left_out: Sequence[LeftOut]

    def left_out_in_words(self) -> str | None:
        """How many people are left out for each reason; None if no one is."""
        counts = Counter(one.reason for one in self.left_out)
        parts = (f"{count:,} {_LEFT_OUT[reason][count > 1]}" for reason, count in counts.items())
        return ", ".join(parts) or None


class ResolvedRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A request with its recipients, channels, content and times found and checked, ready to be committed.

    `rows` has a notification on each channel for one recipient after the other: the first is on the request's
    own channel, a fallback is last. `files` go with the emails. `claims` are those of each recipient to the
    business key. Only a dry run has `contacts`: those that would be stored with the request. Only an event
    has a `reach`. With `keeps_response`, the response does not follow from the request, so it is stored.
    """

    owner: str
    key: str
    fingerprint: bytes
    rows: tuple[NewRow, ...]
    files: tuple[KeptFile, ...] = ()
    claims: Sequence[BusinessKeyClaim] = ()
    contacts: Mapping[str, Contact] = {}
    warnings: Sequence[RequestWarning] = ()
    reach: Reach | None = None
    keeps_response: bool = False

    @property
    def first(self) -> DeliveryMessage:
        """The message on the request's own channel."""
        return self.rows[0].message

    @property
    def first_rows(self) -> Sequence[NewRow]:
        """The notifications of the first recipient. The row of an event for no one is not among them."""
        if self.reach is None:
            return self.rows
        return self.rows[: len(self.rows) // len(self.reach.places)] if self.reach.places else ()

    @property
    def channels(self) -> list[Channel]:
        """The channels of each recipient."""
        return [row.message.channel for row in self.first_rows]

    def without(self, user_ids: Collection[str], reason: Literal["deduplicated", "rate_limited"]) -> Self:
        """An event without some of its recipients."""
        if self.reach is None or not user_ids:
            return self
        places, left_out = self.reach
        return replace(
            self,
            rows=tuple(row for row in self.rows if row.message.user_id not in user_ids),
            claims=[one for one in self.claims if one.user_id not in user_ids],
            reach=Reach(
                {user_id: place for user_id, place in places.items() if user_id not in user_ids},
                [*left_out, *(LeftOut(reason=reason, user_id=one, index=places[one]) for one in user_ids)],
            ),
        )

    def holders_in(self, found: Mapping[UUID, DedupeHolder]) -> dict[str, DedupeHolder]:
        """The earlier notifications with the business key, by recipient."""
        return {
            one.user_id: found[one.notification_id] for one in self.claims if one.notification_id in found
        }

    def kept_files(self) -> Iterator[tuple[UUID, KeptFile]]:
        """Each file with the id of the email that it goes with."""
        emails = (row.message for row in self.rows if row.message.channel is Channel.EMAIL)
        return ((email.notification_id, file) for email in emails for file in self.files)


class AcceptReceipt(msgspec.Struct, frozen=True):
    """The notification that an idempotency key belongs to: a new one, or that of an earlier request.

    `fresh`: no earlier request had the key. `deduplicated`: the notification belongs to another request,
    which had the business key, and `other_recipient`: that request was for another user or address.
    `response` is the stored one. `stored` is a fresh event as it was committed, without its duplicates.
    """

    notification_id: UUID
    request_id: str
    accepted_at: datetime
    fingerprint: bytes
    fresh: bool
    scheduled: bool = False
    deduplicated: bool = False
    other_recipient: bool = False
    response: Accepted | None = None
    stored: ResolvedRequest | None = None

    @property
    def made(self) -> bool:
        """Whether this request has created the notification."""
        return self.fresh and not self.deduplicated


def fresh_receipt(one: ResolvedRequest) -> AcceptReceipt:
    """The receipt of a request that was committed as it is."""
    message = one.first
    return AcceptReceipt(
        message.notification_id,
        message.request_id,
        message.accepted_at,
        one.fingerprint,
        fresh=True,
        scheduled=one.rows[0].send_at is not None,
    )


def kept_receipt(
    wanted: ResolvedRequest, stored: ResolvedRequest, holders: Mapping[str, DedupeHolder]
) -> AcceptReceipt:
    """The receipt with the response. If all recipients were duplicates, it names an earlier notification."""
    others = [
        AcceptedBeside(
            id=row.message.notification_id,
            channel=row.message.channel,
            status=Status.SCHEDULED if row.send_at else Status.ACCEPTED,
        )
        for row in stored.first_rows
    ]
    message = wanted.first
    if others:
        first_id, status = others[0].id, others[0].status
    elif holders:
        first_id, status = holders[message.user_id].notification_id, Status.ACCEPTED
    else:
        first_id, status = message.notification_id, Status.SUPPRESSED
    response = Accepted(
        id=first_id,
        request_id=message.request_id,
        status=status,
        accepted_at=message.accepted_at,
        others=others[1:],
        deduplicated=not stored.rows,
        warnings=list(stored.warnings),
    )
    if stored.reach is not None:
        places, left_out = stored.reach
        response = replace(
            response,
            group_id=stored.rows[0].group_id if stored.rows else None,
            recipients=len(places),
            left_out=list(left_out[:MOST_IN_LIST]),
            left_out_count=len(left_out),
        )
    receipt = fresh_receipt(wanted)
    return replace(
        receipt, notification_id=first_id, deduplicated=not stored.rows, response=response, stored=stored
    )
