"""Stores events for endpoints, in the transaction that changes the notification."""

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple
from uuid import UUID, uuid5

import asyncpg
import msgspec

from tidings.contracts.callbacks import (
    BroadcastCallback,
    BroadcastNews,
    DestinationCallback,
    EndpointCallback,
    EndpointNews,
    EventType,
    NotificationCallback,
    NotificationNews,
    ReplyCallback,
)
from tidings.contracts.changes import Changes
from tidings.contracts.channels import CHANNELS, channels_with
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.messages import RecordedRecipient, StatusEvent
from tidings.contracts.sms import PHONE_NUMBER
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.notifications.storage.recipients import RECIPIENT
from tidings.gateway.notifications.storage.short_rows import WHOLE_MESSAGE
from tidings.kit.ids import new_id, now
from tidings.kit.postgres.database import Connection

_STATES: Final = {status: EventType(f"notification.{status}") for status in Status if status.settled}
_BY_PHONE: Final = channels_with(PHONE_NUMBER)
_BY_DESTINATION: Final = [
    channel for channel, one in CHANNELS.items() if one.address and one.address.list_field == "destinations"
]
_REMARKS: Final = {
    Reason.DEFERRED: EventType.DEFERRED,
    Reason.COMPLAINED: EventType.COMPLAINED,
    Reason.DISPLAYED: EventType.DISPLAYED,
    Reason.CLICKED: EventType.CLICKED,
}


class PendingCallback(NamedTuple):
    """One event for one endpoint. The pair of ids is unique, so storing it twice changes nothing."""

    endpoint_id: UUID
    event_id: UUID
    type: EventType
    notification_id: UUID | None
    body: bytes


class _CallbackEvent(NamedTuple):
    """A status event with the type of its callback. A remark, such as a click, changes no state."""

    type: EventType
    event: StatusEvent
    is_remark: bool

    @property
    def id(self) -> UUID:
        """The same id for the same event, so that an event that is reported twice is stored once."""
        event = self.event
        parts = (self.type, event.attempt, event.reason, event.target)
        return uuid5(event.notification_id, ":".join(map(str, parts)))


class CallbackRecorder:
    """Records events for the endpoints that subscribe to them. Costs nothing if there are no endpoints."""

    def __init__(self, subscriptions: Subscriptions, wake: Callable[[], None]) -> None:
        self._subscriptions = subscriptions
        self._wake = wake
        self._written = False

    @property
    def has_endpoints(self) -> bool:
        """Whether any API key has a callback endpoint."""
        return bool(self._subscriptions.owners)

    async def record(
        self, connection: Connection, *, moves: Sequence[StatusEvent], remarks: Sequence[StatusEvent] = ()
    ) -> None:
        """Store callbacks for status events. The caller's transaction has changed and locked the states.

        Args:
            connection: inside the transaction.
            moves: each event that changed a state, in order.
            remarks: events that did not change a state. Only those with their own type of callback are
                stored.
        """
        if not self.has_endpoints:
            return
        changes: list[_CallbackEvent] = [
            *(
                _CallbackEvent(_STATES[one.status], one, is_remark=False)
                for one in moves
                if one.status in _STATES
            ),
            *(
                _CallbackEvent(_REMARKS[one.reason], one, is_remark=True)
                for one in remarks
                if one.reason in _REMARKS
            ),
        ]
        if changes:
            await self._record_events(connection, changes)

    async def record_broadcast(self, connection: Connection, owner: str, news: BroadcastNews) -> None:
        """Store the event that a broadcast was paused or has ended, in the caller's transaction."""
        event = EventType(f"broadcast.{news.status}")
        body = msgspec.json.encode(BroadcastCallback(type=event, timestamp=now(), data=news))
        event_id = new_id()
        # Such events are rare, so this also finds endpoints that were just added through another gateway.
        rows = await connection.fetch(_OF_BROADCASTS, owner, [EventType.EVERY, event], news.channel)
        await _insert_callbacks(
            connection, [PendingCallback(row["id"], event_id, event, None, body) for row in rows]
        )

    async def record_changes(self, connection: Connection, changes: Changes) -> None:
        """Store callbacks for users' replies and removed chat destinations, in the caller's transaction."""
        replies = [
            ReplyCallback(type=EventType.REPLY_RECEIVED, timestamp=one.received_at, data=one)
            for one in changes.replies
        ]
        removals = [
            DestinationCallback(type=EventType.DESTINATION_REMOVED, timestamp=one.removed_at, data=one)
            for one in changes.removed_destinations
        ]
        await self._record_user_events(connection, replies, _BY_PHONE)
        await self._record_user_events(connection, removals, _BY_DESTINATION)

    def wake_dispatcher(self) -> None:
        """Wake the dispatcher after the transaction that recorded events was committed."""
        if self._written:
            self._written = False
            self._wake()

    async def _record_user_events(
        self,
        connection: Connection,
        callbacks: Sequence[ReplyCallback | DestinationCallback],
        channels: list[Channel],
    ) -> None:
        """Store pending callbacks, all of one type, about users' replies or removed chat destinations.

        No API key has caused them, so they go to the subscribed endpoints of all keys that can read users.
        """
        if not callbacks:
            return
        endpoints = await connection.fetch(_OF_READERS, [EventType.EVERY, callbacks[0].type], channels, now())
        bodies = [(one, msgspec.json.encode(one)) for one in callbacks]
        pending = [
            PendingCallback(row["id"], one.data.id, one.type, None, body)
            for one, body in bodies
            for row in endpoints
        ]
        await _insert_callbacks(connection, pending)
        self._written = True

    async def _record_events(self, connection: Connection, changes: Sequence[_CallbackEvent]) -> None:
        """Store a pending callback for each event and each endpoint that subscribes to it."""
        ids = {one.event.notification_id for one in changes}
        found = await connection.fetch(_NOTIFICATIONS, *span_of(ids), self._subscriptions.owners)
        rows = {row["id"]: row for row in found}
        chosen = []
        for one in changes:
            row = rows.get(one.event.notification_id)
            if not row:
                continue
            endpoints = self._subscriptions.endpoints_for(row["owner"], one.type, row["channel"])
            if endpoints:
                chosen.append((one, row, endpoints))
        if not chosen:
            return
        numbers = [row["number"] for row in await connection.fetch(_NUMBERS, len(chosen))]
        pending = []
        for (one, row, endpoints), number in zip(chosen, numbers, strict=True):
            body = _notification_body(one, row, number)
            pending += [
                PendingCallback(endpoint_id, one.id, one.type, row["id"], body) for endpoint_id in endpoints
            ]
        await _insert_callbacks(connection, pending)
        self._written = True


async def record_endpoint_stopped(connection: Connection, row: asyncpg.Record, news: EndpointNews) -> None:
    """Tell the owner's other active endpoints that one of them was stopped. `row` has its id and owner."""
    event = EventType(f"callback_endpoint.{news.status}")
    found = await connection.fetch(_LISTENERS, row["owner"], row["id"], [EventType.EVERY, event])
    body = endpoint_body(event, news)
    event_id = new_id()
    await _insert_callbacks(
        connection, [PendingCallback(one["id"], event_id, event, None, body) for one in found]
    )


def endpoint_body(event: EventType, news: EndpointNews) -> bytes:
    """The body of a callback about an endpoint."""
    return msgspec.json.encode(EndpointCallback(type=event, timestamp=now(), data=news))


def _notification_body(change: _CallbackEvent, row: asyncpg.Record, number: int) -> bytes:
    """Encode the JSON body of a callback about a notification, with `number` as its sequence number.

    An event that changes no state, such as a click, reports the notification's current state. Such events are
    numbered after the state changes, so the callback with the greatest number always has the current state.
    """
    event = change.event
    news = NotificationNews(
        id=row["id"],
        request_id=row["request_id"],
        channel=row["channel"],
        user_id=row["user_id"],
        recipient=row["recipient"] and msgspec.convert(row["recipient"], RecordedRecipient),
        template_id=row["template_id"],
        template_version=row["template_version"],
        metadata=row["metadata"],
        sandbox=row["sandbox"],
        topic=row["topic"],
        actor_id=row["actor_id"],
        digest_id=row["digest_id"],
        status=Status(row["status"]) if change.is_remark else event.status,
        reason=row["reason"] if change.is_remark else event.reason,
        detail=event.detail,
        attempt=event.attempt,
        provider=event.provider,
        provider_ref=event.provider_ref,
        target=event.target,
        accepted_at=row["accepted_at"],
        sequence=number,
    )
    return msgspec.json.encode(NotificationCallback(type=change.type, timestamp=event.at, data=news))


async def _insert_callbacks(connection: Connection, pending: Sequence[PendingCallback]) -> None:
    """Insert callbacks, due immediately. Those for inactive endpoints are stored as `missed` instead."""
    if pending:
        await connection.execute(_INSERT, [new_id() for _ in pending], *zip(*pending, strict=True), now())


_NOTIFICATIONS = f"""
select id, owner, request_id, channel, user_id, template_id, status, reason, accepted_at,
    topic, actor_id, digest_id, (whole->>'template_version')::int as template_version,
    coalesce((message->>'sandbox')::boolean, false) as sandbox,
    coalesce(whole->'metadata', '{{}}') as metadata, {RECIPIENT.format(row="notifications")} as recipient
from notifications, {WHOLE_MESSAGE.format(row="notifications")} as whole
where id = any($1::uuid[]) and id between $2 and $3 and owner = any($4::text[])
"""  # noqa: S608 - a constant of ours
# Each new number is greater than all earlier ones.
_NUMBERS = "select nextval('callback_sequence') as number from generate_series(1, $1::int)"
_INSERT = """
insert into callback_deliveries
    (id, endpoint_id, event_id, type, notification_id, body, status, created_at, due_at)
select n.id, n.endpoint_id, n.event_id, n.type, n.notification_id, n.body,
    case when e.status = 'active' then 'pending' else 'missed' end, $7,
    case when e.status = 'active' then $7::timestamptz end
from unnest($1::uuid[], $2::uuid[], $3::uuid[], $4::text[], $5::uuid[], $6::bytea[])
    as n (id, endpoint_id, event_id, type, notification_id, body)
join callback_endpoints e on e.id = n.endpoint_id
on conflict (endpoint_id, event_id) do nothing
"""
_LISTENERS = """
select id from callback_endpoints
where owner = $1 and id <> $2 and status = 'active' and events && $3::text[]
"""
_OF_BROADCASTS = """
select id from callback_endpoints
where owner = $1 and events && $2::text[] and (channels = '{}' or $3 = any(channels))
"""
# Every role can read users.
_OF_READERS = """
select e.id from callback_endpoints e join api_keys k on k.id::text = e.owner
where e.events && $1::text[] and (e.channels = '{}' or e.channels && $2::text[])
    and (k.scopes && array['*', 'users:read'] or k.role is not null) and not k.sandbox
    and k.revoked_at is null and (k.expires_at is null or k.expires_at > $3)
"""
