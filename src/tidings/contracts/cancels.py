"""Cancelling notifications that no worker has begun to send."""

from typing import Annotated, ClassVar
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.codes import Status
from tidings.contracts.notifications import Notification, NotificationFilter
from tidings.contracts.warnings import RequestWarning

MAX_CANCELS = 1_000
MAX_LEFT = 10_000
"""The remaining notifications are counted up to this number."""

CancelReason = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=200,
        pattern=r"^[^\x00]*$",
        description="Reason, shown in the timeline",
        examples=["The order was withdrawn"],
    ),
]
RequestIds = Annotated[
    list[Annotated[str, Meta(min_length=1, max_length=255, pattern=r"^[^\x00]*$")]],
    Meta(min_length=1, max_length=MAX_CANCELS),
]


class NewCancel(Incoming, frozen=True, kw_only=True):
    """The reason for cancelling a notification."""

    reason: CancelReason | None = None


class CancelledNotification(Notification, frozen=True, kw_only=True):
    """A notification that is cancelled.

    `left` counts the other notifications of its request that are still waiting, up to 10,000. They are for
    other users or channels. `warnings` then says how to cancel them.
    """

    left: int = 0
    warnings: list[RequestWarning] = []


class NewCancels(Incoming, frozen=True, kw_only=True):
    """The notifications to cancel. Give one of `group_id`, `schedule_id`, `request_ids` and `filter`.

    A group contains the notifications that one request sent to several people or channels. A `filter` cancels
    matching notifications that are waiting, newest first; `before` continues after the notification with this
    id. `withdraw` also removes the matching messages from inboxes.
    """

    needs_one_of: ClassVar = (("group_id", "schedule_id", "request_ids", "filter"),)
    undescribed: ClassVar = ("dry_run",)

    group_id: UUID | None = None
    schedule_id: UUID | None = None
    request_ids: RequestIds | None = None
    reason: CancelReason | None = None
    filter: NotificationFilter | None = None
    before: UUID | None = None
    withdraw: bool = False
    dry_run: bool = False


class CancelProblem(Outgoing, frozen=True, kw_only=True):
    """Why a notification was not cancelled: the error that cancelling it alone would return."""

    status: int
    code: str
    detail: str


class CancelItem(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """The result for one notification. It is cancelled if there is no `problem`."""

    id: UUID
    request_id: str
    status: Status
    problem: CancelProblem | None = None


class CancelAnswer(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """The results for up to 1,000 notifications: first those that were waiting, then the oldest.

    `left` counts the notifications that are still waiting, up to 10,000. To cancel them, repeat the request;
    for a `filter`, set `before` to the last of `items`. `unknown` lists the `request_ids` that no
    notification of this API key has. With `withdraw`, `withdrawn` counts the messages that were removed from
    inboxes. Then repeat the same request, without `before`, while `left` is above 0.
    """

    cancelled: int
    refused: int
    left: int
    unknown: list[str]
    items: list[CancelItem]
    withdrawn: int | None = None
    warnings: list[RequestWarning] = []
