"""The stream of a person's counts, over HTTP."""

from collections.abc import AsyncGenerator
from random import randint
from time import monotonic
from typing import Final

from litestar.response import Stream
from prometheus_client import Gauge

from tidings.contracts.inboxes import InboxPart
from tidings.gateway.front.inbox.feed import CountFeed, Permission
from tidings.kit.ids import now
from tidings.kit.security.auth import Principal

EVENT_STREAM: Final = "text/event-stream"
HEARTBEAT_SECONDS: Final = 20.0
RETRY_MS: Final = (1_000, 8_000)
"""The delay before a reader connects again. It is random, so that readers do not all return together."""
HEADERS: Final = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}  # nginx would collect events
_HEARTBEAT = b": still here\n\n"

STREAMS = Gauge("tidings_inbox_streams", "Open streams of inbox counts")


def open_count_stream(caller: Principal, part: InboxPart, feed: CountFeed, permission: Permission) -> Stream:
    """Stream a user's inbox counts as server-sent events, now and on each change, until their token expires.

    Raises:
        Unavailable: there is no inbox service.
        TooManyRequests: the user has too many open streams.
    """
    feed.admit(part.owner)
    left = (caller.ends_at - now()).total_seconds() if caller.ends_at else 0.0
    return Stream(_stream_counts(feed, part, permission, left), media_type=EVENT_STREAM, headers=HEADERS)


async def _stream_counts(
    feed: CountFeed, part: InboxPart, permission: Permission, left: float
) -> AsyncGenerator[bytes]:
    with feed.subscribed(part, permission) as stream, STREAMS.track_inprogress():
        yield f"retry: {randint(*RETRY_MS)}\n\n".encode()  # noqa: S311 - no secret
        deadline = monotonic() + left
        while not stream.ended and (left := deadline - monotonic()) > 0:
            yield await stream.take(within=min(HEARTBEAT_SECONDS, left)) or _HEARTBEAT
