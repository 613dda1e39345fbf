"""Sends the new counts of an inbox to all open streams of its owner.

The inbox service says whose inbox has changed. The gateway reads the counts of those who have a stream here,
many with one request.
"""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import aclosing, contextmanager
from typing import Final

import msgspec

from tidings.client.internal.inboxes import InboxesClient
from tidings.contracts.inboxes import MAX_OWNERS, InboxOwner, InboxPart
from tidings.gateway.access.credentials.recipient_tokens import INBOX
from tidings.gateway.front.proxy.forwarding import missing_service_error
from tidings.kit.concurrency.timeouts import is_set_within
from tidings.kit.errors import TooManyRequests
from tidings.kit.jobs import Wakeup

MAX_STREAMS: Final = 20
"""Open streams of one person at one gateway."""
DOWN_SECONDS: Final = 1.0

Permission = Callable[[], Awaitable[bool]]


class CountStream:
    """Holds the newest inbox counts for one open stream. A slow reader skips older ones."""

    __slots__ = ("_newest", "_permission", "_woken", "ended", "part")

    def __init__(self, part: InboxPart, permission: Permission) -> None:
        self.part = part
        self._newest: bytes | None = None
        self._permission = permission
        self._woken = asyncio.Event()
        self.ended = False

    def offer(self, event: bytes) -> None:
        """Set the next event to send, replacing one that the reader has not taken yet."""
        self._newest = event
        self._woken.set()

    def finish(self) -> None:
        """End the stream of inbox counts."""
        self.ended = True
        self._woken.set()

    async def check(self) -> None:
        """End the stream if its reader's token is no longer valid."""
        if not await self._permission():
            self.finish()

    async def take(self, *, within: float) -> bytes | None:
        """Wait for the newest inbox counts; None after `within` seconds, or if the stream has ended."""
        await is_set_within(self._woken, within)
        self._woken.clear()
        event = self._newest
        self._newest = None
        return event


class CountFeed:
    """Pushes changed inbox counts to all open streams of this gateway."""

    def __init__(self, inboxes: InboxesClient | None) -> None:
        self._inboxes = inboxes
        self._streams: defaultdict[InboxOwner, set[CountStream]] = defaultdict(set)
        self._due: set[InboxPart] = set()
        self._stopped = False
        self.wakeup = Wakeup()
        self.follower = Wakeup()
        """A gateway only contacts the inbox service while it has streams."""

    def admit(self, owner: InboxOwner) -> None:
        """Check that the person can open another stream.

        Raises:
            Unavailable: there is no inbox service.
            TooManyRequests: the person has too many streams.
        """
        if self._inboxes is None:
            raise missing_service_error(INBOX)
        if len(self._streams.get(owner, ())) >= MAX_STREAMS:
            raise TooManyRequests(
                f"This user already has {MAX_STREAMS} streams open. Share one among all tabs of a browser",
                code="too_many_streams",
                limit="event_streams",
                retry_after=10,
            )

    @contextmanager
    def subscribed(self, part: InboxPart, permission: Permission) -> Iterator[CountStream]:
        """A stream that gets the present counts, and each change until the block ends."""
        owner = part.owner
        stream = CountStream(part, permission)
        if self._stopped:
            stream.finish()
        self._streams[owner].add(stream)
        self.follower.wake()
        self._mark_due([owner])
        try:
            yield stream
        finally:
            self._streams[owner].discard(stream)
            if not self._streams[owner]:
                del self._streams[owner]

    def end_streams(self) -> None:
        """End all streams, so that they do not delay the end of the process."""
        self._stopped = True
        for stream in self._every_stream():
            stream.finish()

    async def check_readers(self) -> None:
        """End the streams whose tokens were withdrawn."""
        for stream in self._every_stream():
            await stream.check()

    async def follow(self) -> None:
        """Listen to the inbox service for changed inboxes, and schedule new counts for their streams.

        Returns when the connection ends, or when a change arrives while no stream is open.
        """
        if self._inboxes is not None and self._streams:
            async with aclosing(self._inboxes.changes()) as changes:
                async for changed in changes:
                    if not self._streams:
                        return
                    self._mark_due(list(self._streams) if changed.all else changed.owners)
            self.follower.wake_in(DOWN_SECONDS)

    async def send_due_counts(self) -> bool:
        """Fetch the counts of a batch of changed inboxes for their streams; returns whether more are due."""
        if self._inboxes is None or not self._due:
            return False
        parts = [self._due.pop() for _ in range(min(MAX_OWNERS, len(self._due)))]
        try:
            found = await self._inboxes.counts(parts)
        except Exception:
            self._mark_due(part.owner for part in parts)
            raise
        for part, counts in zip(parts, found, strict=True):
            event = b"event: counts\ndata: " + msgspec.json.encode(counts) + b"\n\n"
            for stream in self._streams.get(part.owner, ()):
                if stream.part == part:
                    stream.offer(event)
        return bool(self._due)

    def _every_stream(self) -> list[CountStream]:
        return [stream for streams in self._streams.values() for stream in streams]

    def _mark_due(self, owners: Iterable[InboxOwner]) -> None:
        """Schedule new counts for the open streams of these users."""
        here = [one.part for owner in owners for one in self._streams.get(owner, ()) if not one.ended]
        if here:
            self._due.update(here)
            self.wakeup.wake()
