"""Delays of a channel: how long notifications wait at the moment, and why."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import timedelta
from typing import Final

from tidings.contracts.codes import Channel
from tidings.contracts.statistics import Backlog, ChannelBacklog

USUAL: Final = timedelta(minutes=1)
"""Retries of single notifications, or a short time in the queue, are not a delay of the channel."""
MANY: Final = 20


@dataclass(frozen=True, slots=True)
class WaitingTotal:
    """The notifications of all channels that are due, but not sent. `late`: something holds them up."""

    count: int
    more: bool
    length: str
    late: bool


def waiting_in(backlog: Backlog) -> WaitingTotal:
    """The sum of all channels, and how long the oldest notification has waited."""
    each = backlog.channels
    oldest = min((one.oldest_due_at for one in each if one.oldest_due_at), default=None)
    return WaitingTotal(
        count=sum(one.waiting for one in each),
        more=any(one.more for one in each),
        length=in_units(backlog.checked_at - oldest) if oldest else "",
        late=any(not delay.failure for delay in delays_in(backlog, [one.channel for one in each])),
    )


def delays_in(backlog: Backlog, channels: Iterable[Channel]) -> Iterable[ChannelBacklog]:
    """The channels on which notifications are sent late at the moment, or fail."""
    wanted = set(channels)
    for one in backlog.channels:
        slow = one.waiting >= MANY and one.oldest_due_at and backlog.checked_at - one.oldest_due_at > USUAL
        if one.channel in wanted and (one.cause or one.failure or slow):
            yield one


def in_units(length: timedelta) -> str:
    """A length of time in its largest unit, such as "5 min"."""
    seconds = max(0, round(length.total_seconds()))
    for size, unit in ((86_400, "day"), (3_600, "hour"), (60, "min")):
        if seconds >= size:
            count = seconds // size
            return f"{count} {unit}{'s' if count > 1 and unit != 'min' else ''}"
    return f"{seconds} s"
