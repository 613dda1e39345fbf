"""Streams of server-sent events, for one notification or for all (WHATWG HTML, section 9.2)."""

import re
from collections.abc import AsyncGenerator
from contextlib import aclosing
from time import monotonic
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.codes import Status
from tidings.gateway.history.events.feed import (
    PAGE,
    Feed,
    Permission,
    StreamEnd,
    StreamSlot,
    StreamSubscription,
    Wants,
)
from tidings.gateway.history.events.store import EventStore, Position, TimelineSlice
from tidings.kit.errors import Malformed, Unavailable
from tidings.kit.ids import now

HEARTBEAT_SECONDS: Final = 15.0
QUEUED_SECONDS: Final = 1.0
"""How often to check whether a notification was queued, because there is no event for that."""
STREAM_SECONDS: Final = 900.0
"""Length of a stream. The client then connects again, and its credential is checked again."""
_HEARTBEAT: Final = b": still here\n\n"
_IN_LIFE = re.compile(r"([0-9]{1,18})(q?)", re.ASCII)
_IN_FEED = re.compile(r"([0-9]{1,18})-([0-9]{1,18})", re.ASCII)


class LifeCursor(msgspec.Struct):
    """The reader's position in one notification: the greatest event number, and whether it was queued."""

    number: int = -1
    queued: bool = False

    @property
    def text(self) -> str:
        """The position as the id of an event."""
        return f"{max(self.number, 0)}{'q' if self.queued else ''}"


def life_cursor_of(last_event_id: str | None) -> LifeCursor:
    """The position in an event id.

    Raises:
        Malformed: this stream has no such event id.
    """
    if last_event_id is None:
        return LifeCursor()
    found = _parse(_IN_LIFE, last_event_id)
    return LifeCursor(int(found[1]), bool(found[2]))


def position_in_feed(last_event_id: str | None) -> Position | None:
    """The position in an event id of the feed; None to start now.

    Raises:
        Malformed: this stream has no such event id.
    """
    if last_event_id is None:
        return None
    found = _parse(_IN_FEED, last_event_id)
    return Position(int(found[1]), int(found[2]))


async def follow_one(
    store: EventStore,
    feed: Feed,
    notification_id: UUID,
    cursor: LifeCursor,
    permission: Permission | None = None,
    *,
    to_the_end: bool,
) -> AsyncGenerator[bytes, None]:
    """Stream the events of an existing notification: first the past ones, then each new one.

    The stream ends when the notification is finished, or never if it is followed `to_the_end`.
    """
    deadline = monotonic() + STREAM_SECONDS
    with feed.subscribed(lambda step: step.notification_id == notification_id, permission) as subscription:
        await feed.present()
        while True:
            life = await store.life(notification_id, after=cursor.number)
            if life is None:  # erased meanwhile
                return
            for chunk in _news(life, cursor):
                yield chunk
            if life.status.settled and not to_the_end:
                yield _event("settled", {"status": life.status})
                return
            if not await subscription.take(within=_patience(life)):
                yield _HEARTBEAT
            if end := _end(subscription, deadline):
                yield _ended(end)
                return


async def follow_all(
    store: EventStore,
    feed: Feed,
    wants: Wants,
    position: Position | None,
    permission: Permission | None = None,
) -> AsyncGenerator[bytes, None]:
    """Stream the matching events after `position`, or from now on."""
    deadline = monotonic() + STREAM_SECONDS
    with feed.subscribed(wants, permission) as subscription:
        present = await feed.present()
        done = position or present
        yield _event("open", {}, _text(done))
        while position is not None:
            read = await store.after(done, limit=PAGE)
            for placed in read.steps:
                done = placed.position
                if wants(placed.step):
                    yield _event("step", placed.step, _text(done))
            if len(read.steps) < PAGE:
                break
        while True:
            taken = await subscription.take(within=HEARTBEAT_SECONDS)
            for placed in taken:
                if placed.position > done:
                    done = placed.position
                    yield _event("step", placed.step, _text(done))
            if not taken:
                yield _HEARTBEAT
            if end := _end(subscription, deadline):
                yield _ended(end)
                return


async def served(chunks: AsyncGenerator[bytes, None], slot: StreamSlot) -> AsyncGenerator[bytes, None]:
    """The response body of a stream.

    Its place is released at the end, and a database error ends it with an event.
    """
    try:
        async with aclosing(chunks):
            async for chunk in chunks:
                yield chunk
    except Unavailable:
        yield _ended(StreamEnd.DATABASE_DOWN)
    finally:
        slot.leave()


def _patience(life: TimelineSlice) -> float:
    """Seconds to wait for the next event before checking again."""
    if life.status is Status.SCHEDULED and life.send_at is not None:
        return min(HEARTBEAT_SECONDS, max(QUEUED_SECONDS, (life.send_at - now()).total_seconds()))
    return QUEUED_SECONDS if life.status is Status.ACCEPTED else HEARTBEAT_SECONDS


def _news(life: TimelineSlice, cursor: LifeCursor) -> list[bytes]:
    """The events that a reader does not have yet; moves the cursor past them."""
    chunks = []
    if cursor.number < 0:
        cursor.number = 0
        chunks.append(_event("step", life.accepted, cursor.text))
        if life.send_at is not None:
            scheduled = msgspec.structs.replace(
                life.accepted, status=Status.SCHEDULED, next_attempt_at=life.send_at
            )
            chunks.append(_event("step", scheduled, cursor.text))
    if life.queued_at is not None and not cursor.queued:
        cursor.queued = True
        queued = msgspec.structs.replace(life.accepted, status=Status.QUEUED, at=life.queued_at)
        chunks.append(_event("step", queued, cursor.text))
    for number, step in life.steps:
        cursor.number = number
        chunks.append(_event("step", step, cursor.text))
    return chunks


def _end(subscription: StreamSubscription, deadline: float) -> StreamEnd | None:
    return subscription.end or (StreamEnd.RENEW if monotonic() >= deadline else None)


_WORDS = {
    StreamEnd.TOO_SLOW: "You read events too slowly. Connect again to continue after the last event",
    StreamEnd.SHUTDOWN: "This gateway is stopping. Connect again to continue after the last event",
    StreamEnd.DATABASE_DOWN: "PostgreSQL is not responding. Connect again to continue after the last event",
    StreamEnd.CREDENTIAL_ENDED: "Your credential was revoked or has expired. Connect again with another one",
    StreamEnd.RENEW: "A stream ends after 15 minutes. Connect again to continue after the last event",
}


def _ended(end: StreamEnd) -> bytes:
    return _event("end", {"code": end, "detail": _WORDS[end]})


def _event(kind: str, data: object, event_id: str | None = None) -> bytes:
    id_line = b"" if event_id is None else b"id: %s\n" % event_id.encode()
    return b"%sevent: %s\ndata: %s\n\n" % (id_line, kind.encode(), msgspec.json.encode(data))


def _text(position: Position) -> str:
    return f"{position.transaction}-{position.number}"


def _parse(pattern: re.Pattern[str], last_event_id: str) -> re.Match[str]:
    if found := pattern.fullmatch(last_event_id):
        return found
    raise Malformed(
        f"Last-Event-ID: {last_event_id[:50]!r} did not come from this stream. Connect without it",
        code="bad_last_event_id",
    )
