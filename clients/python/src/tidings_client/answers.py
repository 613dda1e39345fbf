"""The gateway's responses. Unknown fields are ignored. `docs/states.md` lists every status."""

from collections.abc import Callable
from datetime import datetime
from typing import Any
from uuid import UUID

import msgspec

from tidings_client.errors import Problem


class RequestWarning(msgspec.Struct, frozen=True, kw_only=True):
    """Something in a request that works but is probably a mistake. `field` is a JSONPath into the request."""

    code: str
    field: str
    message: str


class LeftOut(msgspec.Struct, frozen=True, kw_only=True):
    """A user who does not get a notification, such as its `actor`. `index` is their position in `to`."""

    reason: str
    user_id: str | None = None
    index: int | None = None


class Other(msgspec.Struct, frozen=True, kw_only=True):
    """A notification that the same request sent on another channel, with `also` or `fallback`."""

    id: UUID
    channel: str
    status: str


class Accepted(msgspec.Struct, frozen=True, kw_only=True):
    """An accepted notification: it is committed, and will not be lost.

    If it is `deduplicated`, nothing new is sent, and `id` is the earlier notification with its `dedupe_key`
    or `replace_key`. `replaced` lists the notifications that its `replace_key` has cancelled.

    With a list of recipients, a `topic` or an `actor`, the notifications of all `recipients` have one
    `group_id`. `left_out` lists up to 1,000 of the `left_out_count` other users.
    """

    id: UUID
    request_id: str
    status: str
    accepted_at: datetime
    others: list[Other] = []
    deduplicated: bool = False
    replaced: list[UUID] = []
    warnings: list[RequestWarning] = []
    group_id: UUID | None = None
    recipients: int | None = None
    left_out: list[LeftOut] = []
    left_out_count: int = 0


class SentCount(int):
    """The number of emails that a Django backend has sent, which `erase` accepts as `after`."""

    id: UUID | None = None
    """The notification of the first recipient, if Tidings has accepted one."""
    is_waiting = False
    """Whether the emails are still in the application's own database."""
    send_now: Callable[[], None] | None = None
    """Hands the waiting emails to Tidings, if their backend can do that."""


class Step(msgspec.Struct, frozen=True, kw_only=True):
    """One step in a notification's life. `address` is the email address or phone number that it used."""

    status: str
    at: datetime
    reason: str | None = None
    detail: str | None = None
    provider: str | None = None
    address: str | None = None


class Recipient(msgspec.Struct, frozen=True, kw_only=True):
    """The recipient as recorded: the address that was used or named, and the user's id in your system."""

    address: str | None = None
    external_id: str | None = None


class Notification(msgspec.Struct, frozen=True, kw_only=True):
    """What became of a notification. Once it is `settled`, only a delivery report can change its status.

    An event that went into a digest is `suppressed`, with the reason `digested` and the `digest_id`.
    """

    id: UUID
    request_id: str
    channel: str
    user_id: str
    recipient: Recipient | None = None
    template_id: str
    status: str
    settled: bool
    reason: str | None = None
    metadata: dict[str, str] = {}
    group_id: UUID | None = None
    topic: str | None = None
    actor_id: str | None = None
    digest_id: UUID | None = None
    replace_key: str | None = None
    accepted_at: datetime
    updated_at: datetime
    timeline: list[Step] = []


class CancelledNotification(Notification, frozen=True, kw_only=True):
    """A notification that is cancelled. `left` counts the others of its request that are still waiting."""

    left: int = 0
    warnings: list[RequestWarning] = []


class Notifications(msgspec.Struct, frozen=True, kw_only=True):
    """A page of notifications. `next_cursor` leads to the next page, if there is one."""

    notifications: list[Notification]
    next_cursor: str | None = None


class Cancel(msgspec.Struct, frozen=True, kw_only=True):
    """The result for one notification. It is cancelled if there is no `problem`."""

    id: UUID
    problem: Problem | None = None


class Cancels(msgspec.Struct, frozen=True, kw_only=True):
    """The results for up to 1,000 notifications. `left` counts those that are still waiting."""

    cancelled: int
    refused: int
    left: int
    items: list[Cancel]
    warnings: list[RequestWarning] = []
    withdrawn: int = 0


class Withdrawal(msgspec.Struct, frozen=True, kw_only=True):
    """The numbers of cancelled notifications, and of messages that were removed from inboxes."""

    cancelled: int
    withdrawn: int


class InboxCounts(msgspec.Struct, frozen=True, kw_only=True):
    """The numbers of unseen and unread messages. 100 means 100 or more."""

    unseen: int
    unread: int


class MarkedInbox(msgspec.Struct, frozen=True, kw_only=True):
    """The counts after messages were marked."""

    counts: InboxCounts


class Sent(msgspec.Struct, frozen=True, kw_only=True):
    """What became of the notification at `index` in a batch: it has an `id`, or a `problem`."""

    index: int
    id: UUID | None = None
    request_id: str | None = None
    status: str | None = None
    others: list[Other] = []
    deduplicated: bool = False
    replaced: list[UUID] = []
    warnings: list[RequestWarning] = []
    group_id: UUID | None = None
    recipients: int | None = None
    left_out: list[LeftOut] = []
    left_out_count: int = 0
    problem: Problem | None = None


class Batch(msgspec.Struct, frozen=True, kw_only=True):
    """How many notifications were accepted and refused, and what became of each, in order."""

    accepted: int
    refused: int
    items: list[Sent]


class BroadcastProgress(msgspec.Struct, frozen=True, kw_only=True):
    """The number of recipients by outcome. Until it is `complete`, the audience is still being read."""

    people: int
    complete: bool
    waiting: int
    on_hold: int
    sent: int
    delivered: int
    failed: int
    skipped: int
    ends_at: datetime | None = None


class Broadcast(msgspec.Struct, frozen=True, kw_only=True):
    """One notification to everyone in an audience. It is `finished` when all notifications are."""

    id: UUID
    request_id: str
    status: str
    status_because: str | None = None
    progress: BroadcastProgress
    warnings: list[RequestWarning] = []


class User(msgspec.Struct, frozen=True, kw_only=True):
    """A user. `send` takes the `id` as well."""

    id: UUID
    external_id: str | None = None
    name: str | None = None
    email: str | None = None
    phone: str | None = None
    locale: str | None = None
    time_zone: str | None = None
    attributes: dict[str, Any] = {}
    confirmed: dict[str, bool] = {}
    merged_ids: list[UUID] = []


class UnmergedGuest(msgspec.Struct, frozen=True, kw_only=True):
    """A guest at a confirmed address who may be another person. If not, pass the `id` to `merge`."""

    id: UUID
    reason: str


class IdentifiedUser(User, frozen=True, kw_only=True):
    """An account after `identify`."""

    unmerged_guests: list[UnmergedGuest] = []


class MergeResult(msgspec.Struct, frozen=True, kw_only=True):
    """The remaining user and their lists. `discarded` names the merged user's details that gave way."""

    user: User
    merged_id: UUID
    discarded: list[str] = []
    audiences: list[str] = []


class ErasureResult(msgspec.Struct, frozen=True, kw_only=True):
    """The users whom an erasure covers. `erase_by` is only set while it waits for a notification."""

    erased: list[UUID]
    erase_by: datetime | None = None


class Obstacle(msgspec.Struct, frozen=True, kw_only=True):
    """The reason why a subscriber gets nothing, such as a spam complaint."""

    reason: str
    message: str


class Subscription(msgspec.Struct, frozen=True, kw_only=True):
    """A person's subscription to a list. With an `obstacle`, its notifications do not arrive."""

    user_id: UUID | None = None
    audience: str
    category: str
    channel: str
    subscribed: bool
    obstacle: Obstacle | None = None


class Users(msgspec.Struct, frozen=True, kw_only=True):
    """A page of users."""

    users: list[User]


class Preferences(msgspec.Struct, frozen=True, kw_only=True):
    """A user's preferences. Categories that are not listed have their defaults."""

    email: bool = True
    push: bool = True
    inbox: bool = True
    sms: bool = True
    chat: bool = True
    categories: dict[str, dict[str, Any]] = {}
    quiet_hours: list[dict[str, Any]] = []
    frequency_caps: list[dict[str, Any]] = []


class Category(msgspec.Struct, frozen=True, kw_only=True):
    """A kind of notification. Users cannot turn it off if it is `required`."""

    id: str
    name: str
    description: str = ""
    required: bool = False
    email: bool = True
    push: bool = True
    inbox: bool = True
    sms: bool = True
    chat: bool = True


class CategoryObstacle(Obstacle, frozen=True, kw_only=True):
    """A category that a user does not get on a channel, and the reason."""

    category: str
    channel: str


class Choices(msgspec.Struct, frozen=True, kw_only=True):
    """A user's preferences, with the names of the channels and the categories in the user's language."""

    preferences: Preferences
    channels: dict[str, str]
    categories: list[Category]
    obstacles: list[CategoryObstacle] = []
    newsletters: list[str] = []
    other_newsletters: list[str] = []


class Sender(msgspec.Struct, frozen=True, kw_only=True):
    """A sender of emails. `send` takes its `id`."""

    id: str
    address: str
    name: str


class Senders(msgspec.Struct, frozen=True, kw_only=True):
    """A page of senders."""

    senders: list[Sender]


class Audience(msgspec.Struct, frozen=True, kw_only=True):
    """A group of users. Without a `filter`, it is a list."""

    id: str
    name: str
    filter: dict[str, Any] | None = None
    category: str | None = None


class ChangedMembers(msgspec.Struct, frozen=True, kw_only=True):
    """How many users were added to a list and removed. `unknown` lists the ids that no user has."""

    added: int
    removed: int
    unknown: list[str] = []


class ChangedFollowers(ChangedMembers, frozen=True, kw_only=True):
    """The same for followers. `cancelled` counts the notifications that were waiting for removed users."""

    cancelled: int = 0


class Follower(msgspec.Struct, frozen=True, kw_only=True):
    """A user who follows a topic, and whether they have muted it."""

    user_id: UUID
    external_id: str | None = None
    name: str | None = None
    since: datetime
    muted: bool = False


class Followers(msgspec.Struct, frozen=True, kw_only=True):
    """A page of followers."""

    followers: list[Follower]
    next_cursor: str | None = None


class FollowedTopic(msgspec.Struct, frozen=True, kw_only=True):
    """A topic that a user follows, and whether they have muted it."""

    topic: str
    since: datetime
    muted: bool = False


class FollowedTopics(msgspec.Struct, frozen=True, kw_only=True):
    """A page of a user's topics."""

    topics: list[FollowedTopic]
    next_cursor: str | None = None


class Mute(msgspec.Struct, frozen=True, kw_only=True):
    """A topic or a prefix that a user has muted: altogether, or only for a `category` or a `channel`."""

    topic: str
    category: str | None = None
    channel: str | None = None


class Mutes(msgspec.Struct, frozen=True, kw_only=True):
    """A page of a user's mutes."""

    mutes: list[Mute]
    next_cursor: str | None = None


class CallbackEndpoint(msgspec.Struct, frozen=True, kw_only=True):
    """Where events are posted. `secret` is there if it was made up now, and is not shown again."""

    id: UUID
    name: str
    url: str
    events: list[str]
    status: str
    secret: str | None = None


class Destination(msgspec.Struct, frozen=True, kw_only=True):
    """A room or a webhook that gets a user's chat messages. `secret` is only set when it was generated."""

    id: UUID
    provider: str
    name: str | None = None
    shown: str
    secret: str | None = None


class Destinations(msgspec.Struct, frozen=True, kw_only=True):
    """A user's destinations."""

    destinations: list[Destination]


class Device(msgspec.Struct, frozen=True, kw_only=True):
    """A device that gets a user's push notifications."""

    id: UUID
    provider: str
