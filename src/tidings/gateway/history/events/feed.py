"""Reads new events once in each gateway, and distributes them to the open streams."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from enum import StrEnum
from typing import Final

from tidings.contracts.events import NotificationStep
from tidings.gateway.history.events.store import EventStore, Position, PositionedEvent
from tidings.kit.concurrency.timeouts import is_set_within
from tidings.kit.errors import TooManyRequests
from tidings.kit.jobs import Wakeup

CHANNEL: Final = "tidings_events"
BUFFER: Final = 1_000
"""Number of events that may wait for a slow reader before its stream ends."""

EventFilter = Callable[[NotificationStep], bool]
Permission = Callable[[], Awaitable[bool]]
"""Checks whether the reader's credential is still valid."""


class StreamEnd(StrEnum):
    """The reason why a stream ends early. The reader can reconnect and continue where it was."""

    TOO_SLOW = "too_slow"
    SHUTDOWN = "shutdown"
    RENEW = "renew"
    DATABASE_DOWN = "database_unavailable"
    CREDENTIAL_ENDED = "credential_ended"


class StreamSubscription:
    """The events of one stream, as they arrive."""

    def __init__(self, wants: EventFilter, permission: Permission | None) -> None:
        self._wants = wants
        self._permission = permission
        self._waiting: asyncio.Queue[PositionedEvent] = asyncio.Queue(BUFFER)
        self._woken = asyncio.Event()
        self.end: StreamEnd | None = None
        """Set once no more steps come."""

    def offer(self, event: PositionedEvent) -> None:
        """Add an event if the stream wants it. If the reader is too slow, the stream ends."""
        if self.end is not None or not self._wants(event.step):
            return
        try:
            self._waiting.put_nowait(event)
        except asyncio.QueueFull:
            self.finish(StreamEnd.TOO_SLOW)
        self._woken.set()

    def finish(self, end: StreamEnd) -> None:
        """Add no more events. The waiting ones are still delivered."""
        self.end = self.end or end
        self._woken.set()

    async def check(self) -> None:
        """Finish the stream if the reader's credential is no longer valid."""
        if self._permission is not None and not await self._permission():
            self.finish(StreamEnd.CREDENTIAL_ENDED)

    async def take(self, *, within: float) -> list[PositionedEvent]:
        """Wait for events, and return all since the last call; empty if none arrives in `within` seconds."""
        if not await is_set_within(self._woken, within):
            return []
        if self.end is None:
            self._woken.clear()
        return [self._waiting.get_nowait() for _ in range(self._waiting.qsize())]


PAGE: Final = 500
POLL_SECONDS: Final = 5.0
"""How often to poll for events without a notification from PostgreSQL."""
UNCERTAIN_SECONDS: Final = 0.02
"""When to poll again for events whose order was uncertain: about as long as a transaction takes."""


class StreamSlot:
    """One of the streams that an API key may have open. Releasing it twice counts once."""

    def __init__(self, open_streams: Counter[str], owner: str) -> None:
        self._open = open_streams
        self._owner = owner
        self._taken = True
        open_streams[owner] += 1

    def release(self) -> None:
        """Remove the stream from the count, because it has ended or never began."""
        if self._taken:
            self._taken = False
            self._open -= Counter([self._owner])


class EventFeed:
    """Reads new events once for all streams of this gateway. Without streams, it reads nothing.

    `max_streams` is the maximum number of open streams of one owner in this process.
    """

    def __init__(self, store: EventStore, *, max_streams: int) -> None:
        self._store = store
        self._max_streams = max_streams
        self._streams: set[StreamSubscription] = set()
        self._open: Counter[str] = Counter()
        self._position: Position | None = None
        self._stopped = False
        self.wakeup = Wakeup()
        self.listener = Wakeup()
        """A gateway only listens to PostgreSQL while it has streams."""

    def has_streams(self) -> bool:
        return bool(self._streams)

    def take_slot(self, owner: str) -> StreamSlot:
        """Count a new stream against the limit of `owner`, until its slot is released.

        Raises:
            TooManyRequests: the owner has reached the limit of open streams in this process.
        """
        if self._open[owner] >= self._max_streams:
            raise TooManyRequests(
                f"This API key already has {self._max_streams} event streams open. Close one, or share "
                "one between several readers",
                code="too_many_streams",
                limit="event_streams",
                retry_after=10,
            )
        return StreamSlot(self._open, owner)

    @contextmanager
    def subscribed(
        self, wants: EventFilter, permission: Permission | None = None
    ) -> Iterator[StreamSubscription]:
        """Receive matching events that are committed from now on, until the block or `permission` ends."""
        subscription = StreamSubscription(wants, permission)
        if self._stopped:
            subscription.finish(StreamEnd.SHUTDOWN)
        self._streams.add(subscription)
        self.listener.wake()
        try:
            yield subscription
        finally:
            self._streams.discard(subscription)

    async def current_position(self) -> Position:
        """The feed's position in the order of events. An existing subscription receives all later events."""
        present = self._position or await self._store.current_position()
        if self._position is None:
            self._position = present
            self.wakeup.wake()
        return self._position

    def end_streams(self) -> None:
        """End all streams, so that they do not delay the end of the process."""
        self._stopped = True
        for stream in self._streams:
            stream.finish(StreamEnd.SHUTDOWN)

    async def check_readers(self) -> None:
        """End the streams of readers whose credentials are no longer valid."""
        for stream in tuple(self._streams):
            await stream.check()

    async def distribute_events(self) -> bool:
        """Read a page of new events, and offer it to the open streams; returns whether there may be more."""
        if not self._streams:
            self._position = None  # the next stream starts at the current position
        if self._position is None:
            return False
        read = await self._store.read_after(self._position, limit=PAGE)
        for event in read.steps:
            for stream in self._streams:
                stream.offer(event)
            self._position = event.position
        self.wakeup.wake_in(UNCERTAIN_SECONDS if read.behind else POLL_SECONDS)
        return len(read.steps) == PAGE
