"""Callbacks: the events that are sent to callers' endpoints, and the settings of endpoints."""

from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Annotated, Any, Final
from urllib.parse import urlsplit
from uuid import UUID

from msgspec import UNSET, Meta, UnsetType, field

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.broadcasts import BroadcastProgress, BroadcastStatus
from tidings.contracts.changes import DestinationNews
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.messages import RecordedRecipient
from tidings.contracts.replies import Reply
from tidings.contracts.stored_details import ENDPOINT_GONE

ENDPOINT_SUBJECT: Final = "callback endpoint "
"""The doctor's finding about a failing endpoint has this subject, followed by the host."""


class EventType(StrEnum):
    """An event that a callback reports.

    It is a notification's new state, an error, a reply, or a change to a broadcast, a destination or an
    endpoint.
    """

    SENT = "notification.sent"
    DELIVERED = "notification.delivered"
    BOUNCED = "notification.bounced"
    FAILED = "notification.failed"
    SUPPRESSED = "notification.suppressed"
    EXPIRED = "notification.expired"
    CANCELLED = "notification.cancelled"
    DEAD_LETTERED = "notification.dead_lettered"
    DEFERRED = "notification.deferred"
    COMPLAINED = "notification.complained"
    DISPLAYED = "notification.displayed"
    CLICKED = "notification.clicked"
    BROADCAST_PAUSED = "broadcast.paused"
    BROADCAST_STOPPED = "broadcast.stopped"
    BROADCAST_FINISHED = "broadcast.finished"
    REPLY_RECEIVED = "reply.received"
    DESTINATION_REMOVED = "destination.removed"
    ENDPOINT_SUSPENDED = "callback_endpoint.suspended"
    ENDPOINT_DISABLED = "callback_endpoint.disabled"
    TEST = "callback_endpoint.test"
    EVERY = "*"
    """Not an event. Endpoints that want all events have this value."""


class EndpointStatus(StrEnum):
    """The state of an endpoint. Events that happen while it is not active are kept as `missed`."""

    ACTIVE = "active"
    DISABLED = "disabled"
    """By its owner, or because the endpoint responded with 410 Gone."""
    SUSPENDED = "suspended"
    """Because it has been failing for days."""


class EndpointState(StrEnum):
    """Whether events reach an endpoint."""

    HEALTHY = "healthy"
    """It has accepted an event since it was last changed, and that was the last attempt."""
    UNCONFIRMED = "unconfirmed"
    FAILING = "failing"
    STOPPED = "stopped"
    """Tidings has suspended or disabled it because of its responses."""
    OFF = "off"
    """A person has disabled it, or revoked its API key."""


@dataclass(frozen=True, slots=True)
class EndpointHealth:
    """The verdict on an endpoint. Only a problem, `failing` or `stopped`, has a start in `since`."""

    state: EndpointState
    cause: str | None = None
    since: datetime | None = None


class DeliveryStatus(StrEnum):
    """The state of one event at one endpoint."""

    PENDING = "pending"
    DELIVERED = "delivered"
    FAILED = "failed"
    """Every attempt failed."""
    MISSED = "missed"
    """The endpoint was disabled or suspended when it happened."""


# Python's `$` lets a line end pass, hence the look-ahead.
CallbackUrl = Annotated[
    str,
    Meta(
        pattern=r"^https?://[^\s\x00-\x1f\x7f]+(?!\n)$",
        max_length=2_000,
        description="An https URL on the public Internet. Other hosts need `TIDINGS_CALLBACK_HOSTS`",
        examples=["https://shop.example.com/tidings"],
    ),
]
Events = Annotated[
    list[EventType], Meta(min_length=1, max_length=50, description="Events to send. `*` means all events")
]
Channels = Annotated[
    list[Channel],
    Meta(max_length=10, description="Channels whose events are sent. An empty list means all channels"),
]
EndpointName = Annotated[
    str,
    Meta(
        pattern=r"^[a-z0-9][a-z0-9_.-]{0,99}(?!\n)$", description="A name that you choose", examples=["shop"]
    ),
]
CallbackSecret = Annotated[
    str,
    Meta(
        pattern=r"^whsec_([A-Za-z0-9+/]{4}){8,21}([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?(?!\n)$",
        examples=["whsec_c2VjcmV0IHNlY3JldCBzZWNyZXQgc2VjcmV0ISE="],
    ),
]
Description = Annotated[str, Meta(pattern=r"^[^\x00]*$", max_length=500, examples=["The shop's orders"])]


class CallbackAttempt(Outgoing, frozen=True, kw_only=True):
    """One request to the endpoint, with up to 500 characters of the response, or the error."""

    at: datetime
    milliseconds: int
    status_code: int | None = None
    answer: str | None = None
    error: str | None = None


class NewCallbackEndpoint(Incoming, frozen=True, kw_only=True):
    """A URL, and the events about your notifications that are sent to it.

    With the scope `*`, `owner` can name another API key. The endpoint then gets the events about that key's
    notifications.
    """

    url: CallbackUrl
    events: Events = field(default_factory=lambda: [EventType.EVERY])
    channels: Channels = []
    description: Description | None = None
    enabled: bool = True
    owner: UUID | None = None


class NamedCallbackEndpoint(Incoming, frozen=True, kw_only=True):
    """The settings of a named endpoint, which an application sends whenever it starts.

    You can choose the `secret`, so that all your processes know it. Without one, a new endpoint gets a
    generated secret. If you change the secret, the old and the new one both sign for 24 hours. Without
    `enabled`, a disabled or suspended endpoint does not change.
    """

    url: CallbackUrl
    events: Events = field(default_factory=lambda: [EventType.EVERY])
    channels: Channels = []
    description: Description | None = None
    enabled: bool | UnsetType = UNSET
    secret: CallbackSecret | None = None


class CallbackEndpointPatch(Incoming, frozen=True, kw_only=True):
    """Changes to an endpoint (RFC 7396).

    Fields that you leave out do not change. `enabled: true` also ends a suspension.
    """

    url: CallbackUrl | UnsetType = UNSET
    events: Events | UnsetType = UNSET
    channels: Channels | UnsetType = UNSET
    description: Description | UnsetType | None = UNSET
    enabled: bool | UnsetType = UNSET


class CallbackEndpoint(Outgoing, frozen=True, kw_only=True):
    """A callback endpoint without its secret.

    `failures` counts the failed attempts in a row. `failing_since` is the time of the first, until an event
    is delivered. `owner` is the API key whose notifications the events are about. `last_attempt` is the last
    attempt to send the newest event.
    """

    id: UUID
    owner: str
    name: str | None = None
    url: str
    events: list[str]
    channels: list[Channel]
    description: str | None = None
    status: EndpointStatus
    status_because: str | None = None
    failures: int
    failing_since: datetime | None = None
    old_secret_until: datetime | None = None
    last_attempt: CallbackAttempt | None = None
    created_at: datetime
    updated_at: datetime

    @property
    def host(self) -> str:
        """The name of the endpoint in messages. The rest of its URL may contain a token."""
        return urlsplit(self.url).netloc

    @property
    def health(self) -> EndpointHealth:
        """The state, cause and start that the console, the doctor and the metrics all show."""
        if self.status is EndpointStatus.SUSPENDED or self.status_because == ENDPOINT_GONE:
            since = self.failing_since or self.updated_at
            return EndpointHealth(EndpointState.STOPPED, self.status_because, since)
        if self.status is EndpointStatus.DISABLED:
            return EndpointHealth(EndpointState.OFF, self.status_because)
        last = self.last_attempt
        if self.failing_since:
            cause = (last and last.error) or "It does not accept its events"
            if last and last.at < self.updated_at:
                cause += ", before it was last changed or resumed"
            return EndpointHealth(EndpointState.FAILING, cause, self.failing_since)
        if last is None or last.at < self.updated_at:
            return EndpointHealth(EndpointState.UNCONFIRMED)
        return EndpointHealth(EndpointState.UNCONFIRMED if last.error else EndpointState.HEALTHY, last.error)


class CallbackEndpointWithSecret(CallbackEndpoint, frozen=True, kw_only=True):
    """An endpoint with the secret that signs its events, which is not shown again."""

    secret: Annotated[str, Meta(description="`whsec_` followed by 32 bytes as base64")]


class PutCallbackEndpoint(CallbackEndpoint, frozen=True, kw_only=True):
    """A named endpoint. `secret` is only included if this request generated it, and is not shown again."""

    secret: str | None = None


class CallbackEndpoints(Outgoing, frozen=True, kw_only=True):
    """A page of endpoints, newest first. `next_cursor` leads to the next page, if there is one."""

    endpoints: list[CallbackEndpoint]
    next_cursor: str | None = None


class CallbackDelivery(Outgoing, frozen=True, kw_only=True):
    """One event for one endpoint, with its last 20 attempts. Its `webhook-id` header is `event_id`."""

    id: UUID
    event_id: UUID
    type: EventType
    notification_id: UUID | None = None
    status: DeliveryStatus
    created_at: datetime
    next_attempt_at: datetime | None = None
    attempts: list[CallbackAttempt] = []


class CallbackDeliveryDetail(CallbackDelivery, frozen=True, kw_only=True):
    """A delivery with the `body` that is sent."""

    body: dict[str, Any]


class CallbackBacklog(Outgoing, frozen=True, kw_only=True):
    """Undelivered events since a time, counted up to 5,000 for each state.

    Of the `pending` events, those that are `waiting` have failed and will be retried. `recover` sends them
    now, together with the `failed` and `missed` ones.
    """

    pending: int
    waiting: int
    failed: int
    missed: int


class CallbackDeliveries(Outgoing, frozen=True, kw_only=True):
    """A page of deliveries, newest first. `next_cursor` leads to the next page, if there is one."""

    deliveries: list[CallbackDelivery]
    next_cursor: str | None = None


class CallbackTest(Outgoing, frozen=True, kw_only=True):
    """The endpoint's response to a test event. `taken` is true for a status from 200 to 299."""

    taken: bool
    event_id: UUID
    attempt: CallbackAttempt


class Recovery(Incoming, frozen=True, kw_only=True):
    """The time from which failed and missed events are sent again."""

    since: datetime


class Recovered(Outgoing, frozen=True, kw_only=True):
    """The number of events that are being sent again. If there are `more`, repeat the request."""

    recovered: int
    more: bool


class NotificationNews(Outgoing, frozen=True, kw_only=True):
    """The `data` of a callback about a notification.

    `sequence` grows with each event of a notification, so the highest is the newest. `attempt` is 0 for later
    reports from a provider. `target` is the device, copy or button, if there is one. `recipient` contains the
    address that was used; it is null if none is recorded. `digest_id` is the digest that it went into.
    """

    id: UUID
    request_id: str
    channel: Channel
    user_id: str
    recipient: RecordedRecipient | None = None
    template_id: str
    template_version: int | None = None
    metadata: dict[str, str]
    sandbox: bool
    topic: str | None = None
    actor_id: str | None = None
    digest_id: UUID | None = None
    status: Status
    reason: Reason | None = None
    detail: str | None = None
    attempt: int
    provider: str | None = None
    provider_ref: str | None = None
    target: str | None = None
    accepted_at: datetime
    sequence: int


class EndpointNews(Outgoing, frozen=True, kw_only=True):
    """The `data` of a callback about an endpoint."""

    id: UUID
    url: str
    status: EndpointStatus
    because: str | None = None


class BroadcastNews(Outgoing, frozen=True, kw_only=True):
    """The `data` of a callback about a broadcast. `status_because` says why it was paused."""

    id: UUID
    request_id: str
    name: str | None = None
    audience: str
    channel: Channel
    status: BroadcastStatus
    status_because: str | None = None
    progress: BroadcastProgress
    sandbox: bool


class _Callback(Outgoing, frozen=True, kw_only=True):
    type: EventType
    timestamp: datetime


class NotificationCallback(_Callback, frozen=True, kw_only=True):
    """The body of a callback about a notification (Standard Webhooks). `timestamp` is the event's time."""

    data: NotificationNews


class BroadcastCallback(_Callback, frozen=True, kw_only=True):
    """The body of a callback about a broadcast that was paused or has ended."""

    data: BroadcastNews


class ReplyCallback(_Callback, frozen=True, kw_only=True):
    """The body of a callback about a reply from a phone. After its deletion, `phone` and `text` are empty."""

    data: Reply


class DestinationCallback(_Callback, frozen=True, kw_only=True):
    """The body of a callback about a destination that is gone. It never contains the destination's URL."""

    data: DestinationNews


class EndpointCallback(_Callback, frozen=True, kw_only=True):
    """The body of a callback about an endpoint: a test, or the suspension of another of your endpoints."""

    data: EndpointNews
