"""Decides which notifications go to a queue next, so that no source fills the queue for the others.

A source is what one API key sends with one template and sender. It has a window: only so many of its
notifications wait at the broker. The others wait in the table. A backlog only remembers their order, so
losing it loses nothing.

Progress is read from the states in the table. The length of the queue would not show it, because workers
take many messages ahead. A parked notification leaves its window, or one slow destination would stop its
whole source.
"""

from collections import OrderedDict, deque
from collections.abc import Container, Iterable, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from math import isqrt
from operator import attrgetter
from time import monotonic
from uuid import UUID

from cachetools import LRUCache

from tidings.gateway.notifications.dispatch.store import Dispatch
from tidings.kit.jobs import Wakeup

RESERVE_SECONDS = 1.5
"""A window grows by what workers have taken within this time, so that fast workers never run out of work."""
BACKLOG_BYTES = 64 * 1024 * 1024
"""The most bytes of messages in memory. One source gets half. Further messages are read from the table."""
MAX_QUEUE_LENGTH = 100_000
"""How many notifications of a source are remembered. A sweeper finds the others."""
MAX_WINDOWS = 1_000
"""How many windows are remembered while their sources have nothing to publish."""

SourceBatch = dict[UUID, Dispatch | None]
"""Notifications of one source, in order, with their messages if those are in memory."""


@dataclass(slots=True)
class PublishWindow:
    """A sliding window that limits how many notifications of one source wait at the broker.

    A source is a combination of API key, template and sender.
    """

    min_size: int
    published: list[UUID] = field(default_factory=list)
    _taken: deque[tuple[float, int]] = field(default_factory=deque)

    def free_slots(self) -> int:
        """How many more notifications the source can publish now."""
        while self._taken and self._taken[0][0] < monotonic() - RESERVE_SECONDS:
            self._taken.popleft()
        return max(0, self.min_size + sum(count for _, count in self._taken) - len(self.published))

    def samples(self) -> dict[UUID, int]:
        """Pick a few published notifications whose states will show how far workers have consumed the queue.

        Maps each id to its position in publishing order: 1, 4, 9, … and the last. The positions are dense at
        the front, so that even slow progress is detected.
        """
        length = len(self.published)
        positions = (min(root * root, length) for root in range(1, isqrt(length) + 2))
        return {self.published[position - 1]: position for position in positions if position}

    def advance(self, untried: Container[UUID]) -> int:
        """Stop counting consumed notifications against the publishing limit; returns how many there were.

        Only a sample is checked, and `untried` are the sampled ids that no worker has tried. Queues are FIFO,
        so everything up to the last tried sample counts as consumed, even a message that hangs or was lost.
        """
        count = max((position for one, position in self.samples().items() if one not in untried), default=0)
        if count:
            del self.published[:count]
            self._taken.append((monotonic(), count))
        return count

    def widen(self) -> None:
        """Temporarily raise the limit on published notifications, so that `min_size` more can be published.

        This ends a stall in which the broker's queue is empty but its messages still count against the limit,
        because workers' reports are late or messages were lost.
        """
        self._taken = deque([(monotonic(), len(self.published))])


@dataclass(slots=True)
class _SourceQueue:
    """The unpublished notifications of one source (API key, template and sender), in order.

    The first `swept` of them come from a sweep of the table. The messages in memory have `size` bytes.
    """

    window: PublishWindow | None
    waiting: OrderedDict[UUID, Dispatch | None] = field(default_factory=OrderedDict)
    swept: int = 0
    size: int = 0


class QueueBacklog:
    """Holds the notifications that are due for one broker queue, and releases them fairly by source.

    With a `window_size` of 0, a source can have any number of them at the broker.
    """

    def __init__(self, window_size: int) -> None:
        self._window_size = window_size
        self._queues: dict[str | None, _SourceQueue] = {}
        self._windows: LRUCache[str, PublishWindow] = LRUCache(MAX_WINDOWS)
        self._size = 0
        self.wakeup = Wakeup()

    def __bool__(self) -> bool:
        return bool(self._queues)

    def add(self, dispatch: Dispatch) -> None:
        """Add a notification that was just committed."""
        queue = self._queue_for(dispatch.source)
        if len(queue.waiting) < MAX_QUEUE_LENGTH and dispatch.notification_id not in queue.waiting:
            size = len(dispatch.body) if self._size + queue.size < BACKLOG_BYTES else 0
            queue.waiting[dispatch.notification_id] = dispatch if size else None
            queue.size += size
            self._size += size
            self.wakeup.wake()

    def add_first(self, source: str | None, ids: Sequence[UUID]) -> None:
        """Put notifications at the front of their source's queue, ahead of those that were just committed."""
        queue = self._queue_for(source)
        for one in reversed(ids):
            queue.waiting.setdefault(one, None)
            queue.waiting.move_to_end(one, last=False)
        queue.swept += len(ids)

    def swept_sources(self) -> list[str]:
        """The sources that the next database scan for due notifications can skip.

        A source is a combination of API key, template and sender. It is skipped while notifications that an
        earlier scan loaded for it are still unpublished.
        """
        return [source for source, queue in self._queues.items() if source and queue.swept]

    def full_windows(self) -> list[PublishWindow]:
        """The publish windows that hold back queued notifications until workers take published ones."""
        wanted = [(queue.window, len(queue.waiting)) for queue in self._queues.values()]
        return [
            window for window, count in wanted if window and window.published and window.free_slots() < count
        ]

    def take(self, limit: int) -> dict[str | None, SourceBatch]:
        """Dequeue about `limit` notifications, evenly from the sources whose windows have free slots."""
        slots = {
            source: queue.window.free_slots() if queue.window else limit
            for source, queue in self._queues.items()
        }
        taken: dict[str | None, SourceBatch] = {source: {} for source, free in slots.items() if free}
        for source, batch in taken.items():
            queue = self._queues[source]
            count = min(slots[source], len(queue.waiting), max(1, limit // len(taken)))
            batch.update(queue.waiting.popitem(last=False) for _ in range(count))
            size = sum(len(one.body) for one in batch.values() if one)
            queue.swept = max(0, queue.swept - count)
            queue.size -= size
            self._size -= size
            if not queue.waiting:
                del self._queues[source]
        return taken

    def note_published(self, published: Iterable[Dispatch]) -> None:
        """Count published notifications against the windows of their sources."""
        for source, same in groupby(published, attrgetter("source")):
            if window := self._window_for(source):
                window.published += (one.notification_id for one in same)

    def _queue_for(self, source: str | None) -> _SourceQueue:
        """Get or create the queue of a source."""
        return self._queues.get(source) or self._queues.setdefault(
            source, _SourceQueue(self._window_for(source))
        )

    def _window_for(self, source: str | None) -> PublishWindow | None:
        """Get or create the publish window of a source; None if it is not limited."""
        if source is None or not self._window_size:
            return None
        queue = self._queues.get(source)
        return queue.window if queue else self._windows.setdefault(source, PublishWindow(self._window_size))
