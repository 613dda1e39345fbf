"""Stores the reports of workers and providers in timelines, and updates states."""

from collections.abc import Callable, Iterable, Sequence
from uuid import UUID

import msgspec

from tidings.contracts.codes import Reason, Status
from tidings.contracts.messages import StatusEvent
from tidings.gateway.history.results.reactions import add_reactions, labels_to_store
from tidings.gateway.notifications.progress import UNMARKED, StateTransitions
from tidings.gateway.notifications.states import Locked, NotificationStates


class TimedSend(msgspec.Struct, frozen=True):
    """A notification that a provider accepted, with the seconds since it was due."""

    channel: str
    priority: str
    seconds: float


class TrackingStore:
    """Stores status events in timelines, and updates the states of their notifications.

    After a commit, `on_marked` gets the ids of the notifications whose time of queueing it has also stored,
    so that the dispatcher need not set them to `queued`.
    """

    def __init__(
        self, states: NotificationStates, on_marked: Callable[[Iterable[UUID]], None] = lambda _: None
    ) -> None:
        self._states = states
        self._on_marked = on_marked

    async def track(
        self, events: Sequence[StatusEvent], lock_seconds: float | None = None
    ) -> tuple[list[TimedSend], Locked]:
        """Store events in timelines and update states. Repeating it is harmless.

        Returns the notifications that were sent, except for those that had waited for quiet hours, and all
        whose events were stored. `lock_seconds` is explained at `NotificationStates.locking`.
        """
        ids = (event.notification_id for event in events)
        async with self._states.locking(ids, lock_seconds) as (connection, locked):
            progress = StateTransitions(locked, events)
            labels = labels_to_store(progress.events, progress.moves)
            await self._states.advance(connection, progress, labels)
            moved = {event.notification_id for event in progress.moves}
            unstored = {one: labels[one] for one in labels.keys() - moved}
            await add_reactions(connection, progress.remarks(), unstored)
        self._on_marked([one for one in moved if locked[one].status in UNMARKED])
        return _send_latencies(progress), locked


def _send_latencies(progress: StateTransitions) -> list[TimedSend]:
    sent = {event.notification_id: event.at for event in progress.moves if event.status is Status.SENT}
    return [
        TimedSend(one.channel, one.priority, (at - one.due_at).total_seconds())
        for one in progress.locked.values()
        if (at := sent.get(one.id)) and one.reason is not Reason.QUIET_HOURS
    ]
