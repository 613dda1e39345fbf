"""Stores the reports of workers and providers in timelines, and updates states."""

from collections.abc import Callable, Iterable, Sequence
from uuid import UUID

import msgspec

from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent
from tidings.gateway.history.results.reactions import add_reactions, labels_to_store
from tidings.gateway.history.texts import hide_text_in_receipts
from tidings.gateway.notifications.progress import UNMARKED, StateTransitions, find_early_receipts
from tidings.gateway.notifications.states import Locked, NotificationStates
from tidings.gateway.notifications.unneeded_fallbacks import explain_cancellations


class TimedSend(msgspec.Struct, frozen=True):
    """A notification that a provider accepted, with the seconds since it was due."""

    channel: str
    priority: str
    seconds: float


class TrackingResult(msgspec.Struct, frozen=True):
    """The notifications that were newly sent, whose events were stored, and whose receipts came too early."""

    sends: list[TimedSend]
    stored: Locked
    early: set[UUID]


class TrackingStore:
    """Stores status events in the timelines of their notifications, and updates the notifications' states.

    A worker's event can arrive before the publisher has marked its notification as `queued`. This store then
    records the time of queueing itself, and passes the ids to `on_marked` after the commit, so that the
    publisher can skip its own update.
    """

    def __init__(
        self, states: NotificationStates, on_marked: Callable[[Iterable[UUID]], None] = lambda _: None
    ) -> None:
        self._states = states
        self._on_marked = on_marked

    async def track(
        self, events: Sequence[StatusEvent], lock_seconds: float | None = None, *, skips_early: bool = False
    ) -> TrackingResult:
        """Store status events in timelines, and update the notifications' states. Repeating it is harmless.

        Sends that waited for quiet hours report no latency, because their delay was intended.

        `lock_seconds` limits the wait for row locks. With 0, notifications locked by others are skipped.
        `skips_early` also skips those whose receipts have overtaken the worker's report, if callbacks
        are in use.
        """
        ids = (event.notification_id for event in events)
        async with self._states.locking(ids, lock_seconds) as (connection, locked):
            may_skip = skips_early and self._states.causes_callbacks
            early = find_early_receipts(locked, events) if may_skip else set()
            for one in early:
                del locked[one]
            events = await hide_text_in_receipts(connection, events)
            progress = StateTransitions(locked, await explain_cancellations(connection, events))
            labels = labels_to_store(progress.events, progress.moves)
            await self._states.advance(connection, progress, labels)
            moved = {event.notification_id for event in progress.moves}
            unstored = {one: labels[one] for one in labels.keys() - moved}
            await add_reactions(connection, progress.remarks(), unstored)
        self._on_marked([one for one in moved if locked[one].status in UNMARKED])
        return TrackingResult(_send_latencies(progress), locked, early)


def _send_latencies(progress: StateTransitions) -> list[TimedSend]:
    sent = {event.notification_id: event.at for event in progress.moves if event.status is Status.SENT}
    return [
        TimedSend(one.channel, one.priority, (at - one.due_at).total_seconds())
        for one in progress.locked.values()
        if (at := sent.get(one.id)) and one.reason is not Reason.QUIET_HOURS
    ]
