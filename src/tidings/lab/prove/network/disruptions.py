"""The events of a run that can hide the outcome of a send. Other faults excuse no loss and no duplicate."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from tidings.contracts.codes import Channel
from tidings.contracts.notifications import Notification
from tidings.lab.prove.kills import Kill

IN_FLIGHT_SECONDS = 1.0
"""How long after a kill the worker's last message may arrive."""
NOTICE_SECONDS = 3.0
"""How long a worker may need to notice that Valkey was emptied. It takes that moment as the time of loss."""


@dataclass(frozen=True, slots=True)
class Disruptions:
    """The `kills`, the times when Valkey was emptied, and the periods in which workers could not reach it."""

    kills: Sequence[Kill] = ()
    flushes: list[float] = field(default_factory=list)
    cache_silences: list[tuple[float, float]] = field(default_factory=list)

    def may_hide_outcome(self, notification: Notification) -> bool:
        """Whether its worker died, or Valkey was emptied, while a notification was unfinished."""
        deaths = [(kill.at, kill.at) for kill in self.kills if kill.component == notification.channel]
        losses = [(at, at + NOTICE_SECONDS) for at in self.flushes]
        return _was_unfinished_in(notification, deaths + losses)

    def may_hide_worker(self, notification: Notification) -> bool:
        """Whether a cancel may have taken a living worker for dead, because its lease was not renewed."""
        return _was_unfinished_in(notification, self.cache_silences)

    def may_cause_copies(self, worker: Channel, arrivals: Sequence[float]) -> bool:
        """Whether the worker was killed once for each copy. A living worker remembers its sends."""
        first, *copies = arrivals
        deaths = [kill.at for kill in self.kills if kill.component == worker]
        return sum(first - IN_FLIGHT_SECONDS <= at <= copies[-1] for at in deaths) >= len(copies)


def _was_unfinished_in(notification: Notification, periods: Sequence[tuple[float, float]]) -> bool:
    accepted_at = notification.accepted_at.timestamp()
    finished_at = notification.updated_at.timestamp()
    return any(accepted_at <= end and start <= finished_at for start, end in periods)
