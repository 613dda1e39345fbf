"""Requests and responses about dead letters: reading, editing, replaying."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated, Any, ClassVar, Final, Self
from uuid import UUID

import msgspec
from msgspec import UNSET, Meta, UnsetType, convert

from tidings.contracts.base import Incoming, Locale, Outgoing, Slug
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.contents import InlineContent, MessageContent
from tidings.contracts.key_order import KEY_ORDER, in_order
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import TimelineEvent, ToCurrentAddress
from tidings.contracts.users.fields import OR_NUMBER
from tidings.contracts.warnings import RequestWarning

DEFAULT_RATE = 50.0
MAX_RATE = 1_000.0
ADDRESS_CHANGED: Final = "address_changed"
MAY_HAVE_ARRIVED: Final = "may_have_arrived"

# Python's `$` lets a line end pass, hence the look-ahead.
GroupId = Annotated[
    str,
    Meta(
        pattern=r"^[0-9a-f]{12}(?!\n)$", description="The `group` of a dead letter", examples=["5f0c2e9a41b7"]
    ),
]
ProviderName = Annotated[str, Meta(pattern=r"^[\w.-]{1,100}(?!\n)$", examples=["smtp"])]
UserId = Annotated[str, Meta(pattern=r"^[^\x00]{1,255}(?!\n)$"), OR_NUMBER]
TemplateVersion = Annotated[int, Meta(ge=1, le=2**31 - 1)]
Rate = Annotated[float, Meta(ge=0.01, le=MAX_RATE, description="Maximum number of replays per second")]


class DeadLetterFilter(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A filter for dead letters. All fields that you give must match.

    `ids` are the ids of dead letters. `provider` is the last provider that tried. `since` and `until` compare
    with `recorded_at`; `until` itself is not included.
    """

    ids: Annotated[list[UUID], Meta(max_length=1_000)] | None = None
    group: GroupId | None = None
    reason: Reason | None = None
    channel: Channel | None = None
    template_id: Slug | None = None
    provider: ProviderName | None = None
    user_id: UserId | None = None
    since: datetime | None = None
    until: datetime | None = None
    replayed: bool | None = None
    redacted: bool | None = None


class DeadLetter(Outgoing, frozen=True, kw_only=True):
    """A message that could not be processed.

    `cause` is the part of `detail` that similar messages share. `notification_id`, `channel`, `user_id` and
    `template_id` are missing if the message cannot be read. `expires_at` applies to a replay. `replayed_as`
    lists the notifications that replayed it, in order. If `redacted_at` is set, the content was deleted and
    cannot be replayed. A replay follows the broadcast with the `broadcast_id`.
    """

    id: UUID
    notification_id: UUID | None = None
    group: str
    reason: str
    cause: str
    detail: str
    queue: str
    channel: Channel | None = None
    user_id: str | None = None
    template_id: str | None = None
    provider: str | None = None
    recorded_at: datetime
    expires_at: datetime | None = None
    edited: bool
    replayed_as: list[UUID]
    redacted_at: datetime | None = None
    broadcast_id: UUID | None = None


class DeadLetters(Outgoing, frozen=True, kw_only=True):
    """A page of dead letters, newest first. `next_cursor` leads to the next page, if there is one."""

    dead_letters: list[DeadLetter]
    next_cursor: str | None = None


class DeadLetterGroup(Outgoing, frozen=True, kw_only=True):
    """Dead letters with the same cause.

    Use `group` in filters. `replayed` counts the dead letters that were replayed already.
    """

    group: str
    reason: str
    provider: str | None = None
    template_id: str | None = None
    cause: str
    count: int
    replayed: int
    first_at: datetime
    last_at: datetime
    example_id: UUID


class DeadLetterGroups(Outgoing, frozen=True, kw_only=True):
    """The largest groups first. If there are `more`, narrow the filter or raise the limit."""

    groups: list[DeadLetterGroup]
    more: bool


class DeadLetterEdits(Outgoing, frozen=True, kw_only=True):
    """Edits that a replay uses instead of the original values. Fields that are missing were not edited.

    `variables` contains all variables, not only the changed ones. `content` replaces the content of a
    notification without a template. `secrets` lists the paths of secret values, which are shown as dots, or
    as null once they are deleted.
    """

    variables: dict[str, Any] | UnsetType = UNSET
    template_version: TemplateVersion | UnsetType | None = UNSET
    locale: Locale | UnsetType | None = UNSET
    expires_at: datetime | UnsetType | None = UNSET
    content: MessageContent | UnsetType = UNSET
    secrets: list[list[str]] | UnsetType = UNSET

    @classmethod
    def from_stored(cls, stored: dict[str, Any]) -> Self:
        """The edits that `with_key_order` has stored."""
        if KEY_ORDER in stored:
            stored = stored | {"variables": in_order(stored["variables"], stored[KEY_ORDER])}
        return convert(stored, cls)


class DeadLetterPatch(Incoming, frozen=True, kw_only=True):
    """Changes to what a replay sends. Fields that you leave out do not change.

    In `variables`, null removes a variable. Null in `template_version` selects the newest version at the time
    of the replay, in `locale` the user's language, and in `expires_at` no expiry. If there is no template,
    `content` replaces the whole content, as in a request. Secret values are shown as dots; if you send the
    dots back, the values do not change. If you send the `revision` that you read, the change is rejected if
    the dead letter has changed since. Only callers who may read the text can change `variables`, `content`
    or `template_version`.
    """

    variables: dict[str, Any] | UnsetType = UNSET
    template_version: TemplateVersion | UnsetType | None = UNSET
    locale: Locale | UnsetType | None = UNSET
    expires_at: datetime | UnsetType | None = UNSET
    revision: Annotated[int, Meta(ge=0, le=2**31 - 1)] | UnsetType = UNSET
    content: InlineContent | UnsetType = UNSET


class ReplayedAs(Outgoing, frozen=True, kw_only=True):
    """A notification that replayed a dead letter, and its current state."""

    id: UUID
    status: Status
    settled: bool
    reason: Reason | None = None
    accepted_at: datetime


class DeadLetterDetail(DeadLetter, frozen=True, kw_only=True):
    """A dead letter with the original `message` (or an unreadable `body`), its attempts and its replays.

    `revision` grows with each edit and each replay. Secret values are shown as dots, and as null once they
    are deleted. With `text_hidden`, so are the variables and the content: another API key sent it, and you
    lack the scope `content:read`. The subject or title stays, except in the category `security`.
    """

    message: DeliveryMessage | None = None
    body: str | None = None
    edits: DeadLetterEdits | None = None
    attempts: list[TimelineEvent]
    replays: list[ReplayedAs]
    revision: int = 0
    text_hidden: bool = False


class NewReplay(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """Options for replaying one dead letter.

    With `again`, it is replayed even if it was replayed before, or has arrived.
    """

    again: bool = False
    to_current_address: ToCurrentAddress | UnsetType = UNSET


class Replayed(Outgoing, frozen=True, kw_only=True):
    """The response to a replay: a new notification was created."""

    dead_letter_id: UUID
    notification_id: UUID


class NewReplayJob(Incoming, frozen=True, kw_only=True):
    """A request to replay all dead letters that match a filter, at most `rate` per second.

    Without `skip_expired`, expired ones are sent without their expiry. If a user has another address than
    the request named, `to_current_address` chooses between them. Without it, the dead letter is skipped.
    """

    undescribed: ClassVar = ("dry_run",)

    filter: DeadLetterFilter
    rate: Rate = DEFAULT_RATE
    dry_run: bool = False
    skip_expired: bool = True
    again: bool = False
    to_current_address: bool | UnsetType = UNSET


class ReplayState(StrEnum):
    """The state of a replay job."""

    RUNNING = "running"
    COMPLETED = "completed"
    CANCELLED = "cancelled"


class ReplayJob(Outgoing, frozen=True, kw_only=True):
    """A running or finished replay job.

    `skipped` counts by reason, which is an error code (docs/errors.md).
    """

    id: UUID
    state: ReplayState
    filter: dict[str, Any]
    rate: float
    again: bool
    skip_expired: bool
    matched: int
    replayed: int
    skipped: dict[str, int]
    remaining: int
    created_at: datetime
    finished_at: datetime | None = None
    to_current_address: bool | UnsetType = UNSET
    warnings: list[RequestWarning] | UnsetType = UNSET


class ReplayJobs(Outgoing, frozen=True, kw_only=True):
    """A page of replay jobs, newest first. `next_cursor` leads to the next page, if there is one."""

    replays: list[ReplayJob]
    next_cursor: str | None = None


class ReplayItem(Outgoing, frozen=True, kw_only=True):
    """The result for one dead letter of a replay job; `id` is the dead letter's.

    `outcome` is `replayed`, or the error code for which it was skipped. It is missing while the dead letter
    is waiting. `status` and `reason` are those of the new notification.
    """

    id: UUID
    outcome: str | None = None
    notification_id: UUID | None = None
    user_id: str | None = None
    template_id: str | None = None
    status: Status | None = None
    reason: Reason | None = None


class ReplayItems(Outgoing, frozen=True, kw_only=True):
    """A page of a job's dead letters, oldest first. `next_cursor` leads to the next page, if there is one."""

    items: list[ReplayItem]
    next_cursor: str | None = None


class ReplayPlan(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """The result that a replay job would have now. Template and user problems only show when it runs.

    `broadcast_ids` lists the broadcasts that the dead letters come from, if there are any.
    """

    matched: int
    replayable: int
    skipped: dict[str, int]
    broadcast_ids: list[UUID] = []
    warnings: list[RequestWarning] = []


class Discarded(Outgoing, frozen=True, kw_only=True):
    """The number of dead letters that were deleted."""

    discarded: int


def is_narrow(wanted: DeadLetterFilter) -> bool:
    """Whether a filter has any condition."""
    return any(value is not None for value in msgspec.structs.astuple(wanted))
