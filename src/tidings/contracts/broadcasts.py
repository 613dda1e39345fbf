"""Broadcasts: one notification to everyone in an audience."""

from collections.abc import Mapping
from datetime import datetime
from enum import StrEnum
from typing import Annotated, ClassVar, Final, Literal
from uuid import UUID

from msgspec import UNSET, Meta, UnsetType

from tidings.contracts.base import Incoming, Outgoing, Slug
from tidings.contracts.codes import Channel, Status
from tidings.contracts.notifications import (
    Addressee,
    NotificationFields,
    RequestId,
    SendAt,
    SendAtLocal,
    UserId,
)
from tidings.contracts.users import TimeZone
from tidings.contracts.warm_up import WarmUp
from tidings.contracts.warnings import RequestWarning

MAX_PER_SECOND: Final = 10_000
USUAL_CATEGORY: Final = "marketing"
"""The category of a broadcast if neither the request nor its audience has one."""

# U+0000 cannot be stored.
BroadcastName = Annotated[
    str, Meta(min_length=1, max_length=200, pattern=r"^[^\x00]*$", examples=["New terms"])
]

PerSecond = Annotated[
    int,
    Meta(
        ge=1,
        le=MAX_PER_SECOND,
        description="Maximum number of notifications per second. By default, as many as the workers can send",
    ),
]


class BroadcastStatus(StrEnum):
    """The state of a broadcast.

    It is `finished` when all its notifications are. A `stopped` broadcast sends nothing more.
    """

    SCHEDULED = "scheduled"
    RUNNING = "running"
    PAUSED = "paused"
    STOPPED = "stopped"
    FINISHED = "finished"


class LateRecipients(StrEnum):
    """What to do if the `send_at_local` of a recipient has already passed when the broadcast starts.

    `next_day` sends the notification the next time that it is this time of day.
    """

    NOW = "now"
    NEXT_DAY = "next_day"
    SKIP = "skip"


class OncePer(StrEnum):
    """Whether users who share an address get one notification together, or one each."""

    ADDRESS = "address"
    PERSON = "person"


class BroadcastOutcome(StrEnum):
    """The outcome for a recipient. Notifications that are `on_hold` are retried automatically."""

    WAITING = "waiting"
    ON_HOLD = "on_hold"
    SENT = "sent"
    DELIVERED = "delivered"
    FAILED = "failed"
    SKIPPED = "skipped"


PAUSED_SUBJECT: Final = "broadcast "
"""The doctor's finding about a paused broadcast has this subject, followed by the id."""

OUTCOMES: Final[Mapping[Status, BroadcastOutcome]] = {
    Status.ACCEPTED: BroadcastOutcome.WAITING,
    Status.SCHEDULED: BroadcastOutcome.WAITING,
    Status.QUEUED: BroadcastOutcome.WAITING,
    Status.RETRYING: BroadcastOutcome.ON_HOLD,
    Status.PARKED: BroadcastOutcome.ON_HOLD,
    Status.SENT: BroadcastOutcome.SENT,
    Status.DELIVERED: BroadcastOutcome.DELIVERED,
    Status.FAILED: BroadcastOutcome.FAILED,
    Status.BOUNCED: BroadcastOutcome.FAILED,
    Status.DEAD_LETTERED: BroadcastOutcome.FAILED,
    Status.SUPPRESSED: BroadcastOutcome.SKIPPED,
    Status.EXPIRED: BroadcastOutcome.SKIPPED,
    Status.CANCELLED: BroadcastOutcome.SKIPPED,
}
"""The outcome for a recipient, by the state of the notification."""


class SkipReason(StrEnum):
    """The reason why no notification was created for a recipient."""

    NO_ADDRESS = "no_address"
    SAME_ADDRESS = "same_address"
    TOO_LATE = "too_late"
    OPTED_OUT = "opted_out"
    ERASED = "erased"
    STOPPED = "stopped"
    CANCELLED = "cancelled"


class BroadcastNotification(NotificationFields, frozen=True, kw_only=True):
    """The notification that everyone gets. Its priority is always `bulk`.

    If the template uses the variable `person`, it contains each recipient's `attributes`, `name`, `email`,
    `locale` and `external_id`. In `content`, exactly `{{ unsubscribe_url }}` becomes the recipient's link.
    Without a `category`, `content` has that of the audience's list, or else `marketing`.
    """

    needs_one_of: ClassVar = (("template_id", "content"),)

    channel: Channel
    priority: Literal["bulk"] = "bulk"  # type: ignore[assignment] # a Literal cannot name a member of an enum


class NewBroadcast(Incoming, frozen=True, kw_only=True):
    """A request to send a notification to everyone in an audience."""

    undescribed: ClassVar = ("dry_run",)

    request_id: RequestId | None = None
    name: BroadcastName | None = None
    audience: Annotated[
        Slug, Meta(description="Id of the audience. `everyone` means all users", examples=["everyone"])
    ]
    notification: BroadcastNotification
    send_at: SendAt | None = None
    send_at_local: SendAtLocal | None = None
    late: (
        Annotated[
            LateRecipients,
            Meta(
                description="Required with `send_at_local`: what to do if a recipient's time has already "
                "passed when the broadcast starts"
            ),
        ]
        | None
    ) = None
    per_second: PerSecond | None = None
    warm_up: WarmUp | None = None
    time_zone: (
        Annotated[
            TimeZone,
            Meta(
                description="With `send_at_local`: for users without one. By default, that of the "
                "installation"
            ),
        ]
        | None
    ) = None
    once_per: OncePer = OncePer.ADDRESS
    stop_if_refused_over: Annotated[
        float,
        Meta(
            ge=0,
            le=1,
            description="The broadcast is paused if more than this share of the notifications with an "
            "outcome bounce, are rejected, cannot be rendered or are reported as spam, among the first or "
            "the latest 1,000. At least 10 must fail, or more than this share of 1,000. 1 turns this off",
        ),
    ] = 0.05
    confirm_required: Annotated[
        bool,
        Meta(
            description="Must be true for a category that recipients cannot turn off. This confirms that "
            "the category is right"
        ),
    ] = False
    skip_one_off: Annotated[
        bool | None,
        Meta(
            description="One-off recipients are left out unless this is false. They never signed up or "
            "subscribed, and you have not added or imported them"
        ),
    ] = None
    dry_run: bool = False


class NewBroadcastTest(Incoming, frozen=True, kw_only=True):
    """A request to send the notification of a broadcast to one recipient first, such as yourself."""

    needs_one_of: ClassVar = (("to", "user_id"),)

    notification: BroadcastNotification
    to: Addressee = None
    user_id: UserId | None = None


class BroadcastPlan(Outgoing, frozen=True, kw_only=True):
    """The result of a dry run: how many users would get the notification, and why the others would not.

    If the numbers are not `exact`, the real numbers may be higher. `lacking` counts the recipients without a
    value, for each detail of `person` that the template reads.
    """

    recipients: int
    skipped: dict[str, int]
    exact: bool
    lacking: dict[str, int] = {}
    one_off: int | UnsetType = UNSET
    warnings: list[RequestWarning] = []


class BroadcastCount(Outgoing, frozen=True, kw_only=True):
    """The number of recipients with the same outcome and reason."""

    outcome: BroadcastOutcome
    reason: str | None = None
    count: int


class BroadcastProgress(Outgoing, frozen=True, kw_only=True):
    """The number of users in the audience, by outcome.

    Until it is `complete`, the audience is still being read, and `people` grows. `per_second` is the speed
    since the start, without pauses, and `ends_at` is the expected end at this speed, unless the broadcast is
    held up. `reasons` splits the numbers of `on_hold`, `failed` and `skipped`.
    """

    people: int = 0
    complete: bool = False
    waiting: int = 0
    on_hold: int = 0
    sent: int = 0
    delivered: int = 0
    failed: int = 0
    skipped: int = 0
    reasons: list[BroadcastCount] = []
    per_second: float | None = None
    ends_at: datetime | None = None


class BroadcastRevision(Outgoing, frozen=True, kw_only=True):
    """The notification that a broadcast sent from `created_at` until the next revision."""

    revision: int
    notification: BroadcastNotification
    template_version: int | None = None
    created_at: datetime


class BroadcastRecipient(Outgoing, frozen=True, kw_only=True):
    """A recipient with the outcome.

    `status` is the state of the notification with the `notification_id`. Recipients without a notification
    are waiting or were skipped. `id` is the id of the notification or, without one, of the user. `revision`
    is the one in the notification. It is null if you cancelled the notification, or the user was erased.
    `address` and `external_id` are null unless you ask for `addresses`.
    """

    id: UUID
    user_id: str
    outcome: BroadcastOutcome
    reason: str | None = None
    notification_id: UUID | None = None
    status: Status | None = None
    revision: int | None = None
    updated_at: datetime | None = None
    address: str | None = None
    external_id: str | None = None


class Broadcast(Outgoing, frozen=True, kw_only=True):
    """A broadcast with its progress. `status_because` says why it was paused or stopped.

    If an outage, a budget or `warm_up` holds up a running broadcast, `waiting_because` names it, and Tidings
    tries again by `next_try_at`. `template_version` is the version that the broadcast sends. Each correction
    of the notification is a new `revision`. `revisions` lists them, oldest first, if you read one broadcast.
    If you list the broadcasts of a user, `recipient` is that user.
    """

    id: UUID
    request_id: str
    name: str | None = None
    audience: str
    notification: BroadcastNotification
    template_version: int | None = None
    revision: int = 1
    revisions: list[BroadcastRevision] = []
    status: BroadcastStatus
    status_because: str | None = None
    waiting_because: str | None = None
    next_try_at: datetime | None = None
    send_at: datetime | None = None
    send_at_local: SendAtLocal | None = None
    late: LateRecipients | None = None
    per_second: int | None = None
    warm_up: WarmUp | None = None
    time_zone: str | None = None
    once_per: OncePer = OncePer.ADDRESS
    skip_one_off: bool = True
    stop_if_refused_over: float = 0.05
    progress: BroadcastProgress
    sandbox: bool = False
    created_at: datetime
    started_at: datetime | None = None
    finished_at: datetime | None = None
    warnings: list[RequestWarning] = []
    recipient: BroadcastRecipient | None = None


class Broadcasts(Outgoing, frozen=True, kw_only=True):
    """A page of broadcasts, newest first. `next_cursor` leads to the next page, if there is one."""

    broadcasts: list[Broadcast]
    next_cursor: str | None = None


class BroadcastRecipients(Outgoing, frozen=True, kw_only=True):
    """A page of recipients. `next_cursor` leads to the next page, if there is one."""

    recipients: list[BroadcastRecipient]
    next_cursor: str | None = None


EXPORTED: Final = (
    *("address", "external_id", "outcome", "reason", "revision", "status"),
    *("updated_at", "user_id", "notification_id"),
)
"""The fields of a recipient that are the columns of an export."""
EVERYONE: Final = "everyone"
"""The audience of all users."""
PERSON: Final = "person"
"""The template variable with the details of the recipient."""
