"""Streams of events over HTTP."""

import weakref
from collections.abc import AsyncGenerator
from typing import Annotated, Any

from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Example
from litestar.params import HeaderParameter, QueryParameter
from litestar.response import Stream

from tidings.contracts.events import NotificationStep
from tidings.contracts.scopes import Scope
from tidings.contracts.topics import covers
from tidings.gateway.history.events.feed import EventFeed, Permission, StreamSlot
from tidings.gateway.history.events.store import EventStore
from tidings.gateway.history.events.streams import (
    follow_all,
    follow_one,
    parse_feed_position,
    parse_timeline_cursor,
    serve_stream,
)
from tidings.gateway.history.search import examples
from tidings.gateway.history.search.filters import ChannelName, DigestId, States, Template, TopicName, User
from tidings.gateway.history.search.store import NOTIFICATION
from tidings.gateway.history.search.user_ids import UNAVAILABLE, UserIdResolver
from tidings.kit.errors import Unauthenticated
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.ids import normalize_id
from tidings.kit.security.auth import AuthenticatedRequest, Authenticator, requires

EVENT_STREAM = "text/event-stream"
_HEADERS = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}  # nginx would collect events

Steps = NamedDependency[EventStore]
Events = NamedDependency[EventFeed]
LastEventId = Annotated[
    str | None,
    HeaderParameter(
        name="Last-Event-ID", max_length=50, description="Continue after the event with this `id`"
    ),
]
Follow = Annotated[
    bool,
    QueryParameter(
        description="Keep the stream open after the notification has finished, because receipts may follow"
    ),
]

_STEP = (
    'event: step\ndata: {"status":"sent","at":"2026-01-31T12:00:00.240000Z","attempt":1,"reason":null,'
    '"detail":null,"provider":"smtp","provider_ref":null,"next_attempt_at":null,"target":null,'
    f'"notification_id":"{examples.ID}","request_id":"order-17","channel":"email",'
    f'"user_id":"{examples.USER_ID}","template_id":"welcome","sandbox":false,"topic":null,'
    '"actor_id":null,"digest_id":null}\n\n'
)


def _stream_response_spec(stream: str) -> ResponseSpec:
    return ResponseSpec(
        str, description="Server-sent events", media_type=EVENT_STREAM, examples=[Example(value=stream)]
    )


routes = Routes(
    guards=[requires("notifications:read")],
    tags=["notifications"],
    errors={400: "`malformed_request` or `bad_last_event_id`", 422: "`invalid_request`"},
)


@routes.get(
    "/v1/notifications/{notification_id:str}/events",
    media_type=EVENT_STREAM,
    summary="Track one notification",
    responses={200: _stream_response_spec(f'id: 57q\n{_STEP}event: settled\ndata: {{"status":"sent"}}\n\n')},
    errors={404: "`unknown_notification`", 503: "`database_unavailable`"},
)
async def follow_notification(
    notification_id: IdInPath,
    request: AuthenticatedRequest,
    steps: Steps,
    feed: Events,
    last_event_id: LastEventId = None,
    *,
    follow: Follow = False,
) -> Stream:
    """Streams each past and new step as server-sent events, until the notification has finished.

    Each is an event `step`, and the last event is `settled`. Steps can arrive out of order, but the
    notification's timeline has the right order.
    """
    cursor = parse_timeline_cursor(last_event_id)
    known = NOTIFICATION.id_of(notification_id)
    timeline = await steps.read_timeline(known, after=cursor.number)
    if timeline is None or (request.user.sandbox and not timeline.accepted.sandbox):
        raise NOTIFICATION.missing(notification_id)
    slot = feed.take_slot(request.user.owner)
    return _stream_response(
        follow_one(
            steps,
            feed,
            known,
            cursor,
            _build_permission_check(request),
            reader=request.user,
            to_the_end=follow,
        ),
        slot,
    )


@routes.get(
    "/v1/events",
    media_type=EVENT_STREAM,
    summary="Track many notifications",
    responses={200: _stream_response_spec(f"id: 80017-0\nevent: open\ndata: {{}}\n\nid: 80022-57\n{_STEP}")},
    errors={422: "`invalid_request`", 503: UNAVAILABLE},
)
async def follow_notifications(
    request: AuthenticatedRequest,
    steps: Steps,
    feed: Events,
    last_event_id: LastEventId = None,
    *,
    user_ids: NamedDependency[UserIdResolver],
    status: States = None,
    channel: ChannelName = None,
    user_id: User = None,
    template_id: Template = None,
    topic: TopicName = None,
    digest_id: DigestId = None,
) -> Stream:
    """Streams each new step of the notifications that match all filters, as server-sent events.

    After the event `open`, each report of a worker or provider is one event `step`. `accepted` and `queued`
    are not included. A comment line at least every 15 s shows that the connection is alive.
    """
    position = parse_feed_position(last_event_id)
    wanted_users = await _resolve_user_filter(user_id, user_ids) if user_id else []
    asked: dict[str, Any] = {
        "channel": channel,
        "template_id": template_id,
        "digest_id": digest_id,
    }
    given = {name: value for name, value in asked.items() if value is not None}

    def matches_filter(step: NotificationStep) -> bool:
        if (status and step.status not in status) or (request.user.sandbox and not step.sandbox):
            return False
        if wanted_users and step.user_id not in wanted_users:
            return False
        if topic and not covers(topic, step.topic or ""):
            return False
        return all(getattr(step, name) == value for name, value in given.items())

    slot = feed.take_slot(request.user.owner)
    return _stream_response(
        follow_all(
            steps, feed, matches_filter, position, _build_permission_check(request), reader=request.user
        ),
        slot,
    )


async def _resolve_user_filter(name: str, user_ids: UserIdResolver) -> list[str]:
    """Resolve the `user_id` of a stream's filter to its ids in events. An unknown id matches no event."""
    user_id = await user_ids.find_for_filter(name) or normalize_id(name)
    return await user_ids.merged_users.with_other_ids([user_id])


def _build_permission_check(request: AuthenticatedRequest) -> Permission:
    """A function that checks whether the request's credential still allows reading notifications."""
    authenticator: Authenticator = request.app.state.authenticator
    header = request.headers.get("authorization")

    async def permission() -> bool:
        try:
            return (await authenticator.authenticate(header)).may(Scope.NOTIFICATIONS_READ)
        except Unauthenticated:
            return False

    return permission


def _stream_response(chunks: AsyncGenerator[bytes], slot: StreamSlot) -> Stream:
    stream = serve_stream(chunks, slot)
    # A caller may leave before the first event, and then nothing of the stream ever runs.
    weakref.finalize(stream, slot.release)
    return Stream(stream, media_type=EVENT_STREAM, headers=_HEADERS)
