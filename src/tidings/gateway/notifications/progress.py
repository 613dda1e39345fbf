"""Decides which reports of workers and providers change a state, in whatever order they arrive."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent
from tidings.gateway.notifications.fallbacks import PrimaryNotification

REMARKS: Final = frozenset({Reason.DEFERRED, Reason.COMPLAINED, Reason.DISPLAYED, Reason.CLICKED})
"""Reports from providers that do not explain the notification's state."""
UNMARKED: Final = [Status.ACCEPTED, Status.SCHEDULED, Status.CANCELLED]
"""States in which a notification that was just queued may be before the gateway marks it."""
FROM_PROVIDERS: Final = frozenset({Status.SENT, Status.DELIVERED, Status.BOUNCED})
_TAKEN: Final = frozenset({Status.SENT, Status.DELIVERED})


class LockedNotification(msgspec.Struct, frozen=True, gc=False):
    """A notification's row as it was when a transaction locked it.

    `is_untouched`: no worker can have received its message. `stands_in_for`: the first notification, if this
    is a fallback with `unless: reached`.
    """

    id: UUID
    status: Status
    reason: Reason | None
    is_untouched: bool
    fallback_id: UUID | None
    is_redacted: bool
    shared_part: int | None
    request_id: str
    user_id: str
    broadcast_id: UUID | None
    channel: str
    due_at: datetime
    stands_in_for: UUID | None
    priority: str
    """Empty unless it was asked for."""


class StateTransitions:
    """Computes the state changes that a batch of status reports causes in locked notification rows.

    `events` are all reports about known notifications, to be added to their histories. `moves` are the
    reports that change a state, in the order in which to apply them.
    """

    def __init__(self, locked: Mapping[UUID, LockedNotification], reports: Sequence[StatusEvent]) -> None:
        self.locked = locked
        self.events = [
            _event_to_store(report, one) for report in reports if (one := locked.get(report.notification_id))
        ]
        self._without_receipt = {event.notification_id for event in self.events if event.expects_no_receipt}
        self.moves: list[StatusEvent] = []
        self._states = {one.id: (one.status, one.reason) for one in locked.values()}
        for event in sorted(self.events, key=_event_sort_key):
            if _moves_forward(*self._states[event.notification_id], event):
                self._states[event.notification_id] = event.status, reason_of(event)
                self.moves.append(event)

    def remarks(self) -> list[StatusEvent]:
        """The informational events of the batch: deferrals, complaints, displays and clicks."""
        return [event for event in self.events if event.reason in REMARKS]

    def primaries(self) -> list[PrimaryNotification]:
        """The notifications that have fallbacks, with their new states."""
        return [
            PrimaryNotification.of(
                one.fallback_id,
                *self._states[one.id],
                (event.reason for event in self.events if event.notification_id == one.id),
                expects_no_receipt=one.id in self._without_receipt,
            )
            for one in self.locked.values()
            if one.fallback_id
        ]

    def overtaken_primaries(self) -> list[UUID]:
        """The first notifications whose fallbacks with `unless: reached` have just been sent."""
        return [
            first
            for one in self.locked.values()
            if (first := one.stands_in_for) and one.status not in _TAKEN and self._states[one.id][0] in _TAKEN
        ]

    def digests_without_receipt(self) -> list[UUID]:
        """The digests that were sent through a provider that reports nothing further."""
        return [one for one in self._without_receipt if self.locked[one].request_id.startswith("digest-")]

    def quiet_primaries(self) -> list[StatusEvent]:
        """The reports that quiet hours hold a notification that has a fallback."""
        return [
            one for one in self.moves if one.quiet_channels and self.locked[one.notification_id].fallback_id
        ]


def reason_of(event: StatusEvent) -> Reason | None:
    """The reason code to store for a status report; None for an informational one, such as a click.

    Informational reports arrive in any order, so storing their codes would make the result depend on timing.
    """
    return None if event.reason in REMARKS else event.reason


def _is_receipt(event: StatusEvent) -> bool:
    """Whether an event comes from a provider or a device. Unlike a worker's report, it has no attempt."""
    return not event.attempt and event.status in FROM_PROVIDERS


def find_early_receipts(
    locked: Mapping[UUID, LockedNotification], events: Sequence[StatusEvent]
) -> set[UUID]:
    """The ids of notifications whose receipts have overtaken the worker's report of the send."""
    with_receipts = {event.notification_id for event in events if _is_receipt(event)}
    if not with_receipts:
        return set()
    reported = {event.notification_id for event in events if event.attempt and event.status.settled}
    return {one for one in with_receipts - reported if one in locked and not locked[one].status.settled}


def _event_to_store(report: StatusEvent, notification: LockedNotification) -> StatusEvent:
    if report.status is Status.CANCELLED and notification.status is Status.CANCELLED:
        # A worker does not know the reason, and without it the timeline would show a second cancellation.
        report = msgspec.structs.replace(report, reason=notification.reason)
    return _redact_event(report) if notification.is_redacted else report


def _redact_event(event: StatusEvent) -> StatusEvent:
    # Late reports of providers often quote the address, which would restore redacted data.
    return msgspec.structs.replace(event, detail=None, provider_ref=None, trace=[], recipient=None)


def _event_sort_key(event: StatusEvent) -> tuple[bool, int, datetime]:
    # Receipts are sorted after the send, which otherwise would not count as progress.
    return (_is_receipt(event), event.attempt, event.at)


def _moves_forward(current: Status, reason: Reason | None, event: StatusEvent) -> bool:
    """Whether an event may replace the notification's current state and reason."""
    if event.target is not None and (event.attempt or event.status is Status.BOUNCED):
        # The event is about one of several devices. The worker also reports the notification as a whole.
        return False
    if current is event.status:
        # Within one state, a later attempt has the newer reason, and a hard bounce is more certain.
        return not current.settled or event.reason is Reason.HARD_BOUNCE
    return current.can_become(event.status, reason)
