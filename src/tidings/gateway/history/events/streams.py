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
    EventFeed,
    EventFilter,
    Permission,
    StreamEnd,
    StreamSlot,
    StreamSubscription,
)
from tidings.gateway.history.events.store import EventStore, Position, TimelineSlice
from tidings.kit.errors import Malformed, Unavailable
from tidings.kit.ids import now
from tidings.kit.security.auth import Principal

HEARTBEAT_SECONDS: Final = 15.0
QUEUED_SECONDS: Final = 1.0
"""How often to check whether a notification was queued, because there is no event for that."""
STREAM_SECONDS: Final = 900.0
"""Length of a stream. The client then connects again, and its credential is checked again."""
_HEARTBEAT: Final = b": still here\n\n"
_IN_TIMELINE = re.compile(r"([0-9]{1,18})(q?)", re.ASCII)
_IN_FEED = re.compile(r"([0-9]{1,18})-([0-9]{1,18})", re.ASCII)


class TimelineCursor(msgspec.Struct):
    """How much of a notification's timeline a streaming client has received, so that it can resume.

    `number` is that of the last stored event it got. `queued` says whether it got the step "queued", which
    has no number.
    """

    number: int = -1
    queued: bool = False

    @property
    def text(self) -> str:
        """The position as the id of an event."""
        return f"{max(self.number, 0)}{'q' if self.queued else ''}"


def parse_timeline_cursor(last_event_id: str | None) -> TimelineCursor:
    """The position in an event id.

    Raises:
        Malformed: this stream has no such event id.
    """
    if last_event_id is None:
        return TimelineCursor()
    found = _match_event_id(_IN_TIMELINE, last_event_id)
    return TimelineCursor(int(found[1]), bool(found[2]))


def parse_feed_position(last_event_id: str | None) -> Position | None:
    """The position in an event id of the feed; None to start now.

    Raises:
        Malformed: this stream has no such event id.
    """
    if last_event_id is None:
        return None
    found = _match_event_id(_IN_FEED, last_event_id)
    return Position(int(found[1]), int(found[2]))


async def follow_one(
    store: EventStore,
    feed: EventFeed,
    notification_id: UUID,
    cursor: TimelineCursor,
    permission: Permission | None = None,
    *,
    reader: Principal,
    to_the_end: bool,
) -> AsyncGenerator[bytes]:
    """Stream a notification's timeline as server-sent events: first the past events, then each new one.

    The stream ends when the notification is finished. With `to_the_end`, it stays open until its time limit,
    for later events such as a bounce.
    """
    deadline = monotonic() + STREAM_SECONDS
    with feed.subscribed(lambda step: step.notification_id == notification_id, permission) as subscription:
        await feed.current_position()
        while True:
            timeline = await store.read_timeline(notification_id, after=cursor.number)
            if timeline is None:  # erased meanwhile
                return
            for chunk in _encode_first_steps(timeline, cursor):
                yield chunk
            for number, step in timeline.steps:
                cursor.number = number
                yield _encode_event("step", await store.show_step(step, reader), cursor.text)
            if timeline.status.settled and not to_the_end:
                yield _encode_event("settled", {"status": timeline.status})
                return
            if not await subscription.take(within=_poll_interval(timeline)):
                yield _HEARTBEAT
            if end := _end_reason(subscription, deadline):
                yield _encode_end_event(end)
                return


async def follow_all(
    store: EventStore,
    feed: EventFeed,
    wants: EventFilter,
    position: Position | None,
    permission: Permission | None = None,
    *,
    reader: Principal,
) -> AsyncGenerator[bytes]:
    """Stream the matching events after `position`, or from now on."""
    deadline = monotonic() + STREAM_SECONDS
    with feed.subscribed(wants, permission) as subscription:
        present = await feed.current_position()
        done = position or present
        yield _encode_event("open", {}, _format_position(done))
        while position is not None:
            read = await store.read_after(done, limit=PAGE)
            for event in read.steps:
                done = event.position
                if wants(event.step):
                    yield _encode_event(
                        "step", await store.show_step(event.step, reader), _format_position(done)
                    )
            if len(read.steps) < PAGE:
                break
        while True:
            taken = await subscription.take(within=HEARTBEAT_SECONDS)
            for event in taken:
                if event.position > done:
                    done = event.position
                    yield _encode_event(
                        "step", await store.show_step(event.step, reader), _format_position(done)
                    )
            if not taken:
                yield _HEARTBEAT
            if end := _end_reason(subscription, deadline):
                yield _encode_end_event(end)
                return


async def serve_stream(chunks: AsyncGenerator[bytes], slot: StreamSlot) -> AsyncGenerator[bytes]:
    """The response body of a stream.

    Its slot is released at the end, and a database error ends it with an event.
    """
    try:
        async with aclosing(chunks):
            async for chunk in chunks:
                yield chunk
    except Unavailable:
        yield _encode_end_event(StreamEnd.DATABASE_DOWN)
    finally:
        slot.release()


def _poll_interval(timeline: TimelineSlice) -> float:
    """Seconds to wait for the next event before checking again."""
    if timeline.status is Status.SCHEDULED and timeline.send_at is not None:
        return min(HEARTBEAT_SECONDS, max(QUEUED_SECONDS, (timeline.send_at - now()).total_seconds()))
    return QUEUED_SECONDS if timeline.status is Status.ACCEPTED else HEARTBEAT_SECONDS


def _encode_first_steps(timeline: TimelineSlice, cursor: TimelineCursor) -> list[bytes]:
    """The steps before the stored events that a reader does not have yet; moves the cursor past them."""
    chunks = []
    if cursor.number < 0:
        cursor.number = 0
        chunks.append(_encode_event("step", timeline.accepted, cursor.text))
        if timeline.send_at is not None:
            scheduled = msgspec.structs.replace(
                timeline.accepted, status=Status.SCHEDULED, next_attempt_at=timeline.send_at
            )
            chunks.append(_encode_event("step", scheduled, cursor.text))
    if timeline.queued_at is not None and not cursor.queued:
        cursor.queued = True
        queued = msgspec.structs.replace(timeline.accepted, status=Status.QUEUED, at=timeline.queued_at)
        chunks.append(_encode_event("step", queued, cursor.text))
    return chunks


def _end_reason(subscription: StreamSubscription, deadline: float) -> StreamEnd | None:
    return subscription.end or (StreamEnd.RENEW if monotonic() >= deadline else None)


_END_DETAILS = {
    StreamEnd.TOO_SLOW: "You read events too slowly. Connect again to continue after the last event",
    StreamEnd.SHUTDOWN: "This gateway is stopping. Connect again to continue after the last event",
    StreamEnd.DATABASE_DOWN: "PostgreSQL is not responding. Connect again to continue after the last event",
    StreamEnd.CREDENTIAL_ENDED: "Your credential has ended or lost its scope. Connect again with another one",
    StreamEnd.RENEW: "A stream ends after 15 minutes. Connect again to continue after the last event",
}


def _encode_end_event(end: StreamEnd) -> bytes:
    return _encode_event("end", {"code": end, "detail": _END_DETAILS[end]})


def _encode_event(kind: str, data: object, event_id: str | None = None) -> bytes:
    id_line = b"" if event_id is None else b"id: %s\n" % event_id.encode()
    return b"%sevent: %s\ndata: %s\n\n" % (id_line, kind.encode(), msgspec.json.encode(data))


def _format_position(position: Position) -> str:
    return f"{position.transaction}-{position.number}"


def _match_event_id(pattern: re.Pattern[str], last_event_id: str) -> re.Match[str]:
    if found := pattern.fullmatch(last_event_id):
        return found
    raise Malformed(
        f"Last-Event-ID: {last_event_id[:50]!r} did not come from this stream. Connect without it",
        code="bad_last_event_id",
    )
