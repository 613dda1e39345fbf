"""Decides what a request with a `replace_key` does for each recipient (docs/cancelling.md).

A booking that moves back looks like a late retry, and only a time can tell them apart. So the last request
wins unless it has a `written_at`.

A caller who can read and cancel all notifications also replaces those of other API keys. Otherwise a new
key would double every reminder.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from hashlib import sha256
from operator import attrgetter
from typing import Final, NamedTuple
from uuid import UUID

import msgspec
from msgspec.structs import replace

from tidings.contracts.codes import Status
from tidings.contracts.notifications import MAX_IN_LIST
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.resolved import (
    NewRow,
    Replacement,
    ResolvedRecipient,
    ResolvedRequest,
    StoredResult,
    receipt_with_response,
)

RERUN_WINDOW: Final = timedelta(hours=12)
"""How long a finished message counts against one that is due now. A daily message must not be a duplicate."""

NEWER_EXISTS: Final = RequestWarning(
    code="newer_request_exists",
    field="$.written_at",
    message="A later request or cancel has the same `replace_key` and recipient, so this notification is "
    "cancelled",
)
NOT_CANCELLED: Final = RequestWarning(
    code="earlier_not_cancelled",
    field="$.replace_key",
    message="An earlier notification with this key was already on its way, so both may arrive",
)
_OTHER_KEY_REMEDY: Final = (
    "To replace and cancel the notifications of all API keys, give your API key the scope "
    "notifications:read, and send a new request. Or use one API key for these notifications"
)
NOT_REPLACED_FOR_OTHER_KEY: Final = RequestWarning(
    code="other_api_key_waits",
    field="$.replace_key",
    message="A notification of another API key has this `replace_key` and recipient, and still waits. It is "
    f"not replaced, so both will arrive. {_OTHER_KEY_REMEDY}",
)
NOT_CANCELLED_FOR_OTHER_KEY: Final = RequestWarning(
    code="other_api_key_waits",
    field="$.filter.replace_key",
    message="A notification of another API key has this `replace_key`, and still waits. It is not cancelled, "
    f"so it will arrive. {_OTHER_KEY_REMEDY}",
)


class Slot(NamedTuple):
    """The scope in which requests replace each other. `person` is the least id of a merged user."""

    owner: str
    sandbox: bool
    key: str
    person: str


@dataclass(slots=True, eq=False)
class LatestRequest:
    """A recipient's notifications from their latest request with a key. The main one is first in `ids`.

    `fingerprint` is the hash of the message, followed by that of the request's times and metadata.
    """

    ids: list[UUID]
    request_id: str
    fingerprint: bytes
    due_at: datetime
    written_at: datetime
    guest_name: str | None
    is_cancelled: bool = False
    is_sent: bool = False


@dataclass(slots=True)
class KeyHistory:
    """The latest request of a slot, and its waiting notifications. After a merge, each id has a latest.

    `cancelled_at` is the time of the last cancel by the key. It is only read for requests with `written_at`.
    `lost` has the `request_id`s that are being repeated, and whose notifications were cancelled.
    """

    latest: list[LatestRequest] = field(default_factory=list)
    waiting: list[UUID] = field(default_factory=list)
    lost: set[str] = field(default_factory=set)
    cancelled_at: datetime | None = None

    def was_cancelled_after(self, written_at: datetime | None) -> bool:
        """Whether the key was cancelled after a request was written."""
        return bool(written_at and self.cancelled_at and written_at < self.cancelled_at)

    @property
    def newest(self) -> LatestRequest | None:
        return max(self.latest, key=attrgetter("written_at"), default=None)


@dataclass(slots=True)
class ReplaceDecision:
    """What a request does.

    `to_store` is the request without the `duplicates`, the users whose latest request is the same. `outdated`
    are its own notifications that lose to a later write, and `replaced` the earlier ones that it cancels.
    With `other_key_waits`, a recipient also gets a notification of another API key with the same key.
    """

    to_store: ResolvedRequest
    duplicates: dict[str, UUID] = field(default_factory=dict)
    outdated: list[UUID] = field(default_factory=list)
    replaced: list[UUID] = field(default_factory=list)
    other_key_waits: bool = False


class ReplacePlan:
    """Applies requests to the histories of their keys, in order, and collects the changes to store.

    `persons` maps the ids of merged users to the `person` of their slots.
    """

    def __init__(self, histories: Mapping[Slot, KeyHistory], persons: Mapping[str, str]) -> None:
        self._histories = defaultdict(KeyHistory, histories)
        self._persons = persons
        self._owners = {slot.owner for slot in histories}
        self.successors: dict[UUID, UUID | None] = {}
        """The notifications to cancel, each with the one that replaces it; None if its key was cancelled."""
        self.superseded: list[UUID] = []
        """The notifications that no longer belong to a latest request."""
        self.confirmed: dict[UUID, datetime] = {}
        """The notifications of latest requests that were sent again, with their new `written_at`."""

    def renews(self, request: ResolvedRequest) -> bool:
        """Whether a request with a used idempotency key counts as new: it was replaced or cancelled."""
        wanted = _replacement_of(request)
        for recipient in request.recipients:
            history = self._history_of(request, recipient)
            newest = history.newest
            same = self._find_same(wanted, recipient, history, is_retry=True)
            if same or history.was_cancelled_after(wanted.written_at):
                continue
            if newest is None:
                if request.first.request_id in history.lost:
                    return True
                continue
            is_of_same_batch = newest.request_id != request.first.request_id and (
                newest.request_id in wanted.batch_keys
            )
            is_late = wanted.written_at is not None and wanted.written_at <= newest.written_at
            if not (is_of_same_batch or is_late):
                return True
        return False

    def apply(self, request: ResolvedRequest, *, is_retry: bool) -> ReplaceDecision:
        """Decide about a new request, or a retry that `renews`. Later requests see its effect."""
        decision = ReplaceDecision(request)
        self._owners.add(request.owner)
        recipients = [
            replace(one, rows=self._apply_to_recipient(request, one, decision, is_retry=is_retry))
            for one in request.recipients
        ]
        decision.to_store = replace(request, recipients=recipients).without(
            decision.duplicates, "deduplicated"
        )
        outdated = set(decision.outdated)
        decision.other_key_waits = not _replacement_of(request).covers_all_keys and any(
            history.waiting
            for one in request.recipients
            if one.rows[0].message.notification_id not in outdated
            for history in self._of_other_keys(slot_of(request, one, self._persons))
        )
        return decision

    def _of_other_keys(self, slot: Slot) -> list[KeyHistory]:
        """The histories of the slots that differ from this one only in their API key."""
        others = (slot._replace(owner=one) for one in sorted(self._owners - {slot.owner}))
        return [self._histories[one] for one in others if one in self._histories]

    def _find_related_histories(
        self, request: ResolvedRequest, recipient: ResolvedRecipient
    ) -> list[KeyHistory]:
        """Find the other histories of a `replace_key` whose notifications the request also replaces.

        They belong to the recipient's guests and, with `covers_all_keys`, to other API keys.
        """
        wanted = _replacement_of(request)
        own = slot_of(request, recipient, self._persons)
        guests = {self._persons.get(one, one) for one in wanted.guests.get(recipient.user_id, ())}
        slots = [own._replace(person=one) for one in sorted(guests - {own.person})]
        found = [self._histories[one] for one in slots]
        if wanted.covers_all_keys:
            found += [history for one in (own, *slots) for history in self._of_other_keys(one)]
        return found

    def _apply_to_recipient(
        self,
        request: ResolvedRequest,
        recipient: ResolvedRecipient,
        decision: ReplaceDecision,
        *,
        is_retry: bool,
    ) -> Sequence[NewRow]:
        """Add one recipient's result to `decision`; returns their rows with the columns of the key."""
        wanted = _replacement_of(request)
        history = self._history_of(request, recipient)
        others = self._find_related_histories(request, recipient)
        newest = KeyHistory([one for each in (history, *others) for one in each.latest]).newest
        first = recipient.rows[0].message
        ids = [row.message.notification_id for row in recipient.rows]
        own_time = min(wanted.written_at or first.accepted_at, first.accepted_at)
        # Without a time of its own, it wins even if another gateway's clock is ahead.
        written_at = max(own_time, newest.written_at) if newest else own_time
        newer = newest if newest and wanted.written_at and wanted.written_at < newest.written_at else None
        if same := self._find_same(wanted, recipient, history, is_retry=is_retry):
            if newer and newer not in history.latest:
                # A late repeat does not cancel a newer request in another history, or take its time.
                others, written_at = [], max(own_time, *(one.written_at for one in history.latest))
            same.written_at = written_at
            self.confirmed |= dict.fromkeys(same.ids, written_at)
            decision.duplicates[recipient.user_id] = same.ids[0]
            decision.replaced += self._keep_only(same, history) + self._cancel_waiting(others, same)
            return recipient.rows
        if newer or history.was_cancelled_after(wanted.written_at):
            self.successors |= dict.fromkeys(ids, newer.ids[0] if newer else None)
            decision.outdated += ids
            return [replace(row, replace_key=wanted.key, written_at=own_time) for row in recipient.rows]
        fingerprint = _hash_message(wanted, recipient) + wanted.details
        guest_name = recipient.named.guest_name
        latest = LatestRequest(ids, first.request_id, fingerprint, _due_at(recipient), written_at, guest_name)
        history.waiting += ids
        decision.replaced += self._keep_only(latest, history) + self._cancel_waiting(others, latest)
        return [
            replace(row, replace_key=wanted.key, replace_fingerprint=fingerprint, written_at=written_at)
            for row in recipient.rows
        ]

    def _keep_only(self, latest: LatestRequest, history: KeyHistory) -> list[UUID]:
        """Make a request the only one that counts in a history; returns the notifications to cancel."""
        replaced = [one for one in history.waiting if one not in latest.ids]
        self.successors |= dict.fromkeys(replaced, latest.ids[0])
        self.superseded += [one for other in history.latest if other is not latest for one in other.ids]
        history.latest = [latest]
        history.waiting = [one for one in history.waiting if one in latest.ids]
        return replaced

    def _cancel_waiting(self, histories: Sequence[KeyHistory], successor: LatestRequest) -> list[UUID]:
        """Cancel all that waits in other histories; returns the ids. Their latest requests keep that role."""
        replaced = [one for history in histories for one in history.waiting]
        self.successors |= dict.fromkeys(replaced, successor.ids[0])
        for history in histories:
            for one in history.latest:
                one.is_cancelled |= one.ids[0] in history.waiting
            history.waiting = []
        return replaced

    def _find_same(
        self, wanted: Replacement, recipient: ResolvedRecipient, history: KeyHistory, *, is_retry: bool
    ) -> LatestRequest | None:
        """The latest request, if the new one would only send it a second time.

        A retry has a used idempotency key, so it is not the next day's message, however late it comes.
        """
        message = _hash_message(wanted, recipient)
        at = recipient.rows[0].message.accepted_at
        is_due = recipient.rows[0].send_at is None
        guest_name = recipient.named.guest_name
        for one in history.latest:
            is_waiting = one.ids[0] in history.waiting
            # A local time moves with the user's time zone.
            has_moved = wanted.has_time and is_waiting and max(one.due_at, at) != _due_at(recipient)
            # A corrected name replaces a message that waits, but is no reason to send one again.
            is_renamed = is_waiting and bool(guest_name and one.guest_name) and guest_name != one.guest_name
            is_equal = one.fingerprint == message + wanted.details and not (has_moved or is_renamed)
            is_recent = is_retry or one.due_at > at - RERUN_WINDOW
            is_repeat = is_equal and (wanted.has_time or is_waiting or is_recent)
            is_rerun = is_due and is_recent and one.is_sent and one.fingerprint.startswith(message)
            if (is_repeat or is_rerun) and not one.is_cancelled:
                return one
        return None

    def _history_of(self, request: ResolvedRequest, recipient: ResolvedRecipient) -> KeyHistory:
        return self._histories[slot_of(request, recipient, self._persons)]


def slot_of(request: ResolvedRequest, recipient: ResolvedRecipient, persons: Mapping[str, str]) -> Slot:
    """The slot of a request's recipient. `persons` is as in `ReplacePlan`."""
    person = persons.get(recipient.user_id, recipient.user_id)
    return Slot(request.owner, request.first.sandbox, _replacement_of(request).key, person)


def receipt_of(
    request: ResolvedRequest, decision: ReplaceDecision, cancelled: Collection[UUID]
) -> StoredResult:
    """The result of a request, after the transaction has `cancelled` those notifications that it could."""
    stored = decision.to_store
    receipt = receipt_with_response(request, stored, decision.duplicates)
    response = receipt.response
    assert response is not None  # noqa: S101 - it was just built
    replaced = [one for one in decision.replaced if one in cancelled]
    warnings = [*response.warnings]
    warnings += [NEWER_EXISTS] if decision.outdated else []
    warnings += [NOT_CANCELLED] if len(replaced) < len(decision.replaced) else []
    warnings += [NOT_REPLACED_FOR_OTHER_KEY] if decision.other_key_waits else []
    response = replace(response, replaced=replaced[:MAX_IN_LIST], warnings=warnings)
    if response.id in decision.outdated:
        others = [replace(one, status=Status.CANCELLED) for one in response.others]
        response = replace(response, status=Status.CANCELLED, others=others)
    elif response.deduplicated and request.first_row.send_at:
        response = replace(response, status=Status.SCHEDULED)
    # Notifications that were cancelled in their own transaction must not be published.
    staying = [one for one in stored.recipients if one.rows[0].message.notification_id not in cancelled]
    return replace(
        receipt,
        response=response,
        stored=replace(stored, recipients=staying),
        cancelled=response.id in cancelled,
    )


def _replacement_of(request: ResolvedRequest) -> Replacement:
    assert request.replacement is not None  # noqa: S101 - only such requests get here
    return request.replacement


def _due_at(recipient: ResolvedRecipient) -> datetime:
    main = recipient.rows[0]
    return max(main.send_at or main.message.accepted_at, main.message.accepted_at)


def _hash_message(wanted: Replacement, recipient: ResolvedRecipient) -> bytes:
    """Hash what a request sends, together with the addresses that it names for one recipient."""
    # A new version of the template may choose more channels, or another order.
    addresses = sorted(row.message.address for row in recipient.rows if row.message.address)
    return sha256(wanted.fingerprint + msgspec.json.encode(addresses)).digest()
