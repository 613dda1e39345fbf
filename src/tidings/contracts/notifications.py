"""Requests and responses about notifications."""

from datetime import datetime
from typing import Annotated, Any, ClassVar, Final, Literal, Self
from uuid import UUID

from msgspec import UNSET, Meta, UnsetType, structs

from tidings.contracts.base import WALL_CLOCK, Incoming, Locale, Outgoing, Slug, as_written
from tidings.contracts.codes import Channel, Priority, Reached, Reason, Status
from tidings.contracts.contents import InlineContent
from tidings.contracts.email import EmailOptions
from tidings.contracts.messages import RecordedRecipient
from tidings.contracts.recipients import Recipient, To
from tidings.contracts.topics import Topic, TopicOrPrefix
from tidings.contracts.users.consent import SECURITY
from tidings.contracts.users.fields import OR_NUMBER, EitherId
from tidings.contracts.warnings import RequestWarning
from tidings.kit.ids import may_be_ours

SendAt = Annotated[
    datetime,
    Meta(
        description="Time to send it, with a UTC offset. The default is now",
        examples=["2027-01-31T09:00:00+01:00"],
    ),
]
SendAtLocal = Annotated[
    datetime,
    Meta(
        tz=False,
        extra_json_schema={
            "description": "Time to send it in the recipient's time zone, without an offset",
            "examples": ["2027-01-31T09:00:00"],
            "extra": WALL_CLOCK,
        },
    ),
]
ExpiresAt = Annotated[
    datetime, Meta(description="Time after which the notification is not sent, with a UTC offset")
]
Metadata = Annotated[
    dict[str, str],
    Meta(
        description="Your own texts, such as an order number, for responses and callbacks. Up to 256 KiB",
        extra={"longest": 256 * 1024},  # a page of a list contains 200 of them
    ),
]
EmailOnly = Annotated[
    EmailOptions, Meta(description="Attachments, copies and other options, only for the channel `email`")
]
Also = Annotated[
    list[Channel],
    Meta(
        min_length=1,
        max_length=len(Channel) - 1,
        description="Further channels on which the notification is sent at the same time",
    ),
]
DedupeSeconds = Annotated[
    int, Meta(ge=1, le=30 * 86_400, description="How long the `dedupe_key` applies. The default is 3,600")
]
UserId = Annotated[
    EitherId,
    Meta(
        description="A stored user, instead of `to`: the `id` from Tidings, or your own `external_id`. If"
        " your own ids are UUIDs of version 7 too, give them as `external_id` in `to`. Here, they would be"
        " accepted while the user service is down, and fail later",
        examples=["01990c3e-5b10-7a55-9c0e-0d5b1f2a3c4d"],
    ),
]
Addressee = Annotated[
    To | None,
    Meta(
        title="Addressee",
        description="Recipient: an email address, your own id of a user, or a device. New recipients are"
        " stored as users. Required unless you give a `user_id`",
    ),
]
MAX_IN_LIST: Final = 1_000
"""The length of a list in `to`, and of the lists of people in responses."""
Addressees = Annotated[
    To | Annotated[list[To], Meta(max_length=MAX_IN_LIST)] | None,
    Meta(
        title="Addressees",
        description="Recipient, or a list of up to 1,000: an email address, your own id of a user, or a"
        " device. New recipients are stored as users. Other strings and whole numbers are the `id` or"
        " `external_id` of a stored user. You can give a `user_id` instead. With `followers`, the"
        " followers of the `topic` get the notification",
    ),
]
WrittenAt = Annotated[
    datetime,
    Meta(
        tz=True,
        description="Time at which you wrote the request, with a UTC offset, if it has waited since then."
        " Details of the user that were set later stay, and so does a later request with its `replace_key`."
        " Without a send time, the `expires_after` of the template counts from it",
    ),
]
OwnChannel = Annotated[
    Channel,
    Meta(
        description="Channel to send on. You can leave it out if `content` has only one channel, or with a"
        " template. A template is then sent on its `channels`. If it sets none, it is sent by email, unless"
        " it has text for only one other channel"
    ),
]
TemplateId = Annotated[Slug, Meta(description="Template to send. Required unless you give `content`")]
Variables = Annotated[dict[str, Any], Meta(description="Values for the variables of the template, by name")]
Content = Annotated[
    InlineContent | None, Meta(description="Your own text, instead of a template. It is sent unchanged")
]
RequestId = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=255,
        description="Idempotency key, such as the number of an order. Required unless you send an"
        " `Idempotency-Key` header, which then is the key. If you send the same request again, nothing is"
        " sent twice. The key is kept for 24 hours unless the installation sets another time, or as long as"
        " its broadcast is stored",
        examples=["order-17"],
    ),
]
ContentCategory = Annotated[
    Slug,
    Meta(
        description="Category of the `content`, which requires it. Users always get `security` (password"
        " resets, sign-in codes) and `transactional` (receipts). They can turn off `general` (comments,"
        " reminders) and `marketing`. You can also name a category of your own. With a template, leave it"
        " out or name the template's category",
        examples=["transactional"],
    ),
]
Confidential = Annotated[
    bool,
    Meta(
        description="Only the recipient can read the `content`. It is deleted after sending. The default is"
        " true in the category `security`, and otherwise false"
    ),
]
DedupeKey = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=255,
        description="Each recipient only gets the first notification with this key within `dedupe_seconds`",
        examples=["order-17-shipped"],
    ),
]
ReplaceKey = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=255,
        pattern=r"^\s*[^\s\x00][^\x00]*$",
        description="Cancels waiting notifications with this key, such as the reminder of a booking that has"
        " moved. It only does so for the same recipient; otherwise cancel by the key first."
        " With the scope `notifications:read`, it also cancels those of other API keys."
        " If the latest request with the key was the same, nothing new is sent",
        examples=["table-17-reminder"],
    ),
]
Actor = Annotated[
    EitherId,
    Meta(
        description="User who caused it and gets nothing: your own id of the user, or the `id` from Tidings",
        examples=["customer-9"],
    ),
]
ToCurrentAddress = Annotated[
    bool,
    Meta(
        description="Send to the user's current email address or phone number, even if the request named "
        "another one. Not allowed for notifications with secret values. If the user has another address "
        "than the request named, you have to choose: false keeps the request's"
    ),
]

MAIN_FIELDS: Final = ("to", "channel", "template_id", "variables", "content", "request_id")
"""The fields that most requests need: the API description shows them first."""
ORDERED_FIELDS: Final = (
    *("request_id", "channel", "user_id", "template_id", "variables", "locale", "priority", "expires_at"),
    *("metadata", "email", "send_at", "send_at_local", "also", "fallback", "dedupe_key", "dedupe_seconds"),
    *("content", "category", "to", "confidential"),
)
"""The order of these fields in stored fingerprints and in the API description. Never add a new field."""
MAX_OF_SUBJECT: Final = 300
"""The maximum number of characters of a subject in lists."""
CONTENT_OPTIONS: Final = ("category", "confidential")
"""The fields that a template decides itself."""


class AllFollowers(Recipient, frozen=True, kw_only=True):
    """All followers of the `topic`. It is the whole of `to`, and cannot be an entry of a list."""

    undescribed: ClassVar = Recipient.__struct_fields__

    followers: Literal[True]


FOLLOWERS: Final = AllFollowers(followers=True)
"""The value of `to` that sends to all followers of the `topic`."""


class Fallback(Incoming, frozen=True, kw_only=True):
    """Another channel, used if the first one does not get as far as `unless` within `after_seconds`.

    The fallback is sent immediately if the first channel fails, and not at all if the first channel got far
    enough.
    """

    channel: Channel
    after_seconds: Annotated[
        int,
        Meta(
            ge=10,
            le=7 * 86_400,
            description="Time that the first channel has, counted from the acceptance, or from `send_at`. If"
            " Tidings queues the first notification late, as in a backlog, it counts from then",
        ),
    ] = 600
    unless: Reached = Reached.REACHED


OwnFallback = Annotated[
    Fallback,
    Meta(description="Another channel, used if the first one fails or does not arrive in time"),
]


class NotificationFields(Incoming, frozen=True, kw_only=True):
    """The fields of a notification in every way to send. Broadcasts have only these."""

    shown_first: ClassVar = (*MAIN_FIELDS, *ORDERED_FIELDS)

    channel: OwnChannel | None = None
    template_id: TemplateId | None = None
    variables: Variables = {}
    locale: Locale | None = None
    priority: Priority = Priority.NORMAL
    metadata: Metadata = {}
    email: EmailOnly | None = None
    content: Content = None
    category: ContentCategory | None = None
    topic: Topic | None = None

    def without_template_category(self) -> Self:
        """The fields as they are stored for later, when their template may have another category."""
        return self if self.template_id is None else structs.replace(self, category=None)


class AddressedFields(NotificationFields, frozen=True, kw_only=True):
    """The fields of a notification that names its recipient. Schedules have these, and `to`."""

    user_id: UserId | None = None
    also: Also | None = None
    fallback: OwnFallback | None = None
    confidential: Confidential | None = None

    @property
    def is_confidential(self) -> bool:
        """Whether only the recipient may read its `content`."""
        if self.content is None:
            return False
        return self.category == SECURITY.id if self.confidential is None else self.confidential


class TimedFields(AddressedFields, frozen=True, kw_only=True):
    """The fields of a notification that is sent once. The defaults of batches have these."""

    # msgspec allows one struct in a union. The gateway takes `AllFollowers` out before it reads the rest.
    also_takes: ClassVar = {"to": AllFollowers}

    to: Addressees = None
    written_at: WrittenAt | None = None
    actor: Actor | None = None
    expires_at: ExpiresAt | None = None
    send_at: SendAt | None = None
    send_at_local: SendAtLocal | None = None
    dedupe_seconds: DedupeSeconds | None = None
    replace_key: ReplaceKey | None = None


@as_written
class NewNotification(TimedFields, frozen=True, kw_only=True):
    """A request to send a notification to one recipient or several.

    Name them with either `to` or `user_id`. Give either a `template_id` with its `variables`, or your own
    `content` with its `category`.
    """

    needs_one_of: ClassVar = (("to", "user_id"), ("template_id", ("content", "category")))

    request_id: RequestId | None = None
    dedupe_key: DedupeKey | None = None

    @property
    def channels(self) -> list[Channel]:
        """The channels that it names: its own channel is first, and a fallback is last."""
        own = [] if self.channel is None else [self.channel]
        fallback = [] if self.fallback is None else [self.fallback.channel]
        return [*own, *(self.also or ()), *fallback]

    def with_content_channel(self) -> Self:
        """The request with the only channel of its `content`, if it names no channel itself."""
        if self.content is None or self.channels:
            return self
        parts = [channel for channel in Channel if self.content.on(channel)]
        return structs.replace(self, channel=parts[0]) if len(parts) == 1 else self

    @property
    def is_event(self) -> bool:
        """Whether it has a list in `to`, a `topic` or an `actor`, so that people may be left out."""
        return self.topic is not None or self.actor is not None or isinstance(self.to, list)

    @property
    def is_explicit(self) -> bool:
        """Whether it tells without a look-up who gets it on which channels."""
        return self.channel is not None and self.is_for_one_id

    @property
    def is_for_one_id(self) -> bool:
        """Whether it tells without a look-up who gets it."""
        user_id = self.user_id
        return user_id is not None and self.topic is None and self.actor is None and may_be_ours(user_id)

    @property
    def is_for_several(self) -> bool:
        """Whether it goes to a list, or to the followers of its topic."""
        return isinstance(self.to, list | AllFollowers)


class AcceptedBeside(Outgoing, frozen=True, kw_only=True):
    """A notification that the same request sent on another channel."""

    id: UUID
    channel: Channel
    status: Status


class LeftOut(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """A person who does not get the notification. `index` is their position in `to`."""

    reason: Literal["actor", "muted", "repeated", "deduplicated", "unknown_user", "rate_limited"]
    user_id: str | None = None
    index: int | None = None


class Accepted(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """The response to an accepted request. The notification is committed and will not be lost.

    `others` lists the notifications on further channels; a fallback waits as `scheduled`. `deduplicated`: an
    earlier request to this recipient had the same `dedupe_key`, or was the same and had the same
    `replace_key`; `id` is its notification. `replaced` lists the notifications that the `replace_key` has
    cancelled. `warnings` names probable mistakes in the request.

    A request with a list in `to`, a `topic` or an `actor` also gets the number of `recipients`, and the
    `group_id` of their notifications. `id`, `status` and `others` are those of the first recipient.
    `left_out` lists up to 1,000 of the `left_out_count` other people.
    """

    id: UUID
    request_id: str
    status: Status
    accepted_at: datetime
    others: list[AcceptedBeside] = []
    deduplicated: bool = False
    replaced: list[UUID] = []
    warnings: list[RequestWarning] = []
    group_id: UUID | None = None
    recipients: int | None = None
    left_out: list[LeftOut] = []
    left_out_count: int = 0


class TimelineEvent(Outgoing, frozen=True, kw_only=True):
    """One step of a notification. `target` is a device, a copy (`cc[0]`) or a button (`button:yes`).

    Reports that a provider sends after it has accepted the message have the attempt 0. `address` is the
    email address or phone number that an attempt used. Event streams leave it out.
    """

    status: Status
    at: datetime
    attempt: int = 0
    reason: Reason | None = None
    detail: str | None = None
    provider: str | None = None
    provider_ref: str | None = None
    next_attempt_at: datetime | None = None
    target: str | None = None
    address: str | None = None


class Notification(Outgoing, frozen=True, kw_only=True):
    """A notification and its current state. `timeline` is only included if you read a single notification.

    `sandbox`: it was sent with a test key, and reaches no real provider. `replay_of` is the notification that
    it repeats, and `note` the reason. `send_at` is the time to send it, if that was later than its
    acceptance. `schedule_id` or `broadcast_id` names what created it. Notifications of one request on several
    channels share a `group_id`, which is the id of the first. A fallback has `fallback_of`, and the first
    notification has the matching `fallback_id`. Without a template, the `template_id` is `inline-content` and
    the version 0. `subject` is the subject or title, with dots for secret values, as soon as a worker has
    rendered it. `redacted_at` is the time at which the content was deleted. `deleted_secrets` lists the
    secret values that you need to send it again, such as `$.variables.code`; it is only included if you read
    a single notification.

    `recipient` contains the address that was used, or the one that the request named. It is null if none is
    recorded, or if it was deleted. With `fixed_address`, a repeat goes there whatever the user's address is.

    `expected_subject` is the subject of an email that no worker has rendered, if the request or the template
    shows it. It has `…` for values that are not known yet, and ignores the user's language.
    """

    id: UUID
    request_id: str
    channel: Channel
    user_id: str
    template_id: str
    template_version: int | None = None
    priority: Priority
    locale: str | None = None
    metadata: dict[str, str] = {}
    status: Status
    settled: bool
    reason: Reason | None = None
    accepted_at: datetime
    updated_at: datetime
    expires_at: datetime | None = None
    sandbox: bool = False
    replay_of: UUID | None = None
    send_at: datetime | None = None
    schedule_id: UUID | None = None
    broadcast_id: UUID | None = None
    group_id: UUID | None = None
    fallback_of: UUID | None = None
    fallback_id: UUID | None = None
    topic: str | None = None
    actor_id: str | None = None
    digest_id: UUID | None = None
    replace_key: str | UnsetType = UNSET
    redacted_at: datetime | None = None
    note: str | None = None
    subject: str | None = None
    expected_subject: str | None = None
    recipient: RecordedRecipient | None = None
    fixed_address: bool = False
    deleted_secrets: list[str] = []
    timeline: list[TimelineEvent] = []


_TEXT = Meta(pattern=r"^[^\x00]{1,255}(?!\n)$")


class NotificationFilter(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A filter for notifications. All fields that you give must match.

    `status` lists the allowed states. `bounced`: whether a provider rejected the recipient, immediately or
    later. `since` and `until` compare with `accepted_at`; `until` itself is not included. `sandbox`: whether
    a test key sent them.
    """

    request_id: Annotated[str, _TEXT] | None = None
    user_id: Annotated[str, _TEXT, OR_NUMBER] | None = None
    status: Annotated[list[Status], Meta(min_length=1, max_length=len(Status))] | None = None
    channel: Channel | None = None
    template_id: Annotated[str, Meta(pattern=r"^[\w.-]{1,100}(?!\n)$")] | None = None
    reason: Reason | None = None
    bounced: bool | None = None
    digested: bool | None = None
    since: datetime | None = None
    until: datetime | None = None
    sandbox: bool | None = None
    replay_of: UUID | None = None
    schedule_id: UUID | None = None
    group_id: UUID | None = None
    broadcast_id: UUID | None = None
    topic: TopicOrPrefix | None = None
    digest_id: UUID | None = None
    replace_key: Annotated[str, _TEXT] | None = None


class Notifications(Outgoing, frozen=True, kw_only=True):
    """A page of notifications, newest first. `next_cursor` leads to the next page, if there is one."""

    notifications: list[Notification]
    next_cursor: str | None = None


class NewRepeat(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """Options for sending a notification again. With `ignore_expiry`, it is sent even if it has expired.

    Secret values are deleted after sending, so you must give them again: in `variables`, or in `content` if
    that was confidential. The notification's `deleted_secrets` lists them. With `again`, it is sent even if
    the user may get its broadcast twice.
    """

    reason: (
        Annotated[
            str,
            Meta(
                min_length=1,
                max_length=200,
                pattern=r"^[^\x00]*$",
                description="Reason, stored with the new notification",
                examples=["She deleted the first one"],
            ),
        ]
        | None
    ) = None
    ignore_expiry: bool = False
    again: bool = False
    variables: dict[str, Any] = {}
    content: InlineContent | None = None
    to_current_address: ToCurrentAddress | UnsetType = UNSET


class Repeated(Outgoing, frozen=True, kw_only=True):
    """The response to sending a notification again: `id` is the new one, `replay_of` the original."""

    id: UUID
    replay_of: UUID
