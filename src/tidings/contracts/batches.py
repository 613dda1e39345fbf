"""Requests with many notifications, and the result for each."""

from datetime import datetime
from typing import Annotated, Any
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.codes import Priority, Status
from tidings.contracts.explaining import DryRun
from tidings.contracts.notifications import (
    AcceptedBeside,
    LeftOut,
    Metadata,
    TimedFields,
    Variables,
)
from tidings.contracts.warnings import RequestWarning

MAX_ITEMS = 1_000
MAX_TOGETHER = 100
"""How many notifications a batch with `all_or_nothing` can have."""

# For the description only: items are decoded one by one, so that a malformed one refuses only itself.
_ITEM = {
    "allOf": [{"$ref": "#/components/schemas/BatchDefaults"}],
    "properties": {"request_id": {"type": "string", "minLength": 1, "maxLength": 255}},
    "type": "object",
}


class BatchDefaults(TimedFields, frozen=True, kw_only=True, omit_defaults=True):
    """Fields that all notifications of a batch have in common: those of a notification, except `request_id`.

    They can have up to 64 KiB as JSON, because each notification gets a copy. With `all_or_nothing`, they can
    be larger and contain attachments.
    """

    priority: Priority | None = None  # type: ignore[assignment] # each notification may have its own
    variables: Variables | None = {}  # type: ignore[assignment] # null in a notification removes the default
    metadata: Metadata | None = {}  # type: ignore[assignment] # see above


class NewBatch(Incoming, frozen=True, kw_only=True):
    """A request to send many notifications.

    Fields of a notification override those of `defaults`; `variables` and `metadata` are merged by name,
    and `email` by field. Null removes a default. A notification with a template ignores the `content` and
    `category` of `defaults`. A notification with content ignores the template and the `variables`.
    """

    notifications: Annotated[
        list[Any],
        Meta(
            min_length=1,
            max_length=MAX_ITEMS,
            extra_json_schema={
                "description": "Notifications in the format of `POST /v1/notifications`. Leave out the "
                "fields that `defaults` contains",
                "extra": {"items": _ITEM},
            },
        ),
    ]
    defaults: BatchDefaults | None = None
    all_or_nothing: Annotated[
        bool,
        Meta(
            description="Accept all notifications together, or none. If one is rejected, the response is its "
            "error. Up to 100 notifications. Attachments in `defaults` are stored once"
        ),
    ] = False


class BatchFault(Outgoing, frozen=True, kw_only=True):
    """An invalid field of a notification. `field` is a JSONPath within it, such as `$.variables.name`."""

    field: str
    message: str


class BatchProblem(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """Why a notification was rejected: the error that `POST /v1/notifications` would return.

    `retry_after` is the number of seconds to wait before you send it again. `limit` names the rate limit that
    was reached.
    """

    status: int
    code: str
    detail: str
    errors: list[BatchFault] = []
    limit: str | None = None
    retry_after: int | None = None


class BatchItem(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """The result for the notification at `index`, counted from 0: an `id` or a `problem`.

    `replayed`: an earlier request or item had the same key and was accepted. The fields from `others` to
    `left_out_count` are as in the response to a single request.
    """

    index: int
    id: UUID | None = None
    request_id: str | None = None
    status: Status | None = None
    accepted_at: datetime | None = None
    replayed: bool = False
    others: list[AcceptedBeside] = []
    deduplicated: bool = False
    replaced: list[UUID] = []
    warnings: list[RequestWarning] = []
    group_id: UUID | None = None
    recipients: int | None = None
    left_out: list[LeftOut] = []
    left_out_count: int = 0
    problem: BatchProblem | None = None


class BatchAnswer(Outgoing, frozen=True, kw_only=True):
    """The result for each notification of a batch, in order. All `accepted` ones are committed."""

    accepted: int
    refused: int
    items: list[BatchItem]


class DryBatchItem(DryRun, frozen=True, kw_only=True):
    """The result that the notification at `index`, counted from 0, would have now."""

    index: int


class DryBatch(Outgoing, frozen=True, kw_only=True):
    """The results that the notifications of a batch would have now, in order, with their counts.

    Each notification is checked as if the others were not there. Nothing was sent, stored or counted as a
    notification.
    """

    send: int
    wait: int
    not_send: int
    unknown: int
    items: list[DryBatchItem]
