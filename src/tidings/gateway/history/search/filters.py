"""Reads the filter for notifications from a query."""

from dataclasses import dataclass
from datetime import datetime
from typing import Annotated, Any
from uuid import UUID

from litestar.di import NamedDependency, Provide
from litestar.params import QueryParameter

from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.notifications import NotificationFilter
from tidings.gateway.history.search.user_ids import UserIdResolver
from tidings.kit.errors import invalid_field
from tidings.kit.formats.datetimes import storable_time


def validate_time_range(
    since: datetime | None, until: datetime | None
) -> tuple[datetime | None, datetime | None]:
    """Check the bounds of a time filter, and convert both to UTC.

    Raises:
        Unprocessable: one has no UTC offset, or the first is not before the second.
    """
    since = storable_time("since", since) if since else None
    until = storable_time("until", until) if until else None
    if since and until and since >= until:
        raise invalid_field("$.until", "`until` must be later than `since`")
    return since, until


INVALID = "`invalid_request` or `naive_time`: `errors` lists each invalid field"
"""The errors of an invalid filter or period, for the API description."""
TEXT = r"^[^\x00]{1,255}(?!\n)$"

User = Annotated[
    str | None,
    QueryParameter(
        pattern=TEXT,
        description="Only notifications to the user with this `id`, `external_id` or address. In a URL, "
        "write `+` as `%2B`",
    ),
]
States = Annotated[
    list[Status] | None,
    QueryParameter(max_items=len(Status), description="Only notifications in this state. Can be repeated"),
]
ChannelName = Annotated[Channel | None, QueryParameter(description="Only notifications on this channel")]
Template = Annotated[
    str | None,
    QueryParameter(pattern=r"^[\w.-]{1,100}(?!\n)$", description="Only notifications with this template"),
]
Since = Annotated[
    datetime | None,
    QueryParameter(
        description="Only notifications accepted at or after this time. The time needs a UTC offset"
    ),
]
Until = Annotated[
    datetime | None,
    QueryParameter(description="Only notifications accepted before this time. The time needs a UTC offset"),
]
TopicName = Annotated[
    str | None,
    QueryParameter(
        pattern=r"^[^\x00-\x1f\x7f]{1,200}(?<!/\*)(?!\n)$",
        description="Only notifications with this topic. With `/` at the end, also all topics below it",
    ),
]
DigestId = Annotated[UUID | None, QueryParameter(description="Only the events that went into this digest")]


@dataclass(frozen=True, kw_only=True)
class NotificationQuery:
    """The query parameters for the fields of a `NotificationFilter`."""

    request_id: Annotated[
        str | None, QueryParameter(pattern=TEXT, description="Only notifications with this `request_id`")
    ] = None
    user_id: User = None
    status: States = None
    channel: ChannelName = None
    template_id: Template = None
    reason: Annotated[
        Reason | None, QueryParameter(description="Only notifications with this reason for their state")
    ] = None
    bounced: Annotated[
        bool | None,
        QueryParameter(
            description="With `true` only notifications that bounced: immediately (`failed` with "
            "`recipient_refused`) or later (`bounced`). With `false` only the others"
        ),
    ] = None
    digested: Annotated[
        bool | None,
        QueryParameter(
            description="With `true` only events that went into a digest. With `false` only the others"
        ),
    ] = None
    since: Since = None
    until: Until = None
    sandbox: Annotated[
        bool | None,
        QueryParameter(
            description="With `true` only notifications sent with test keys, with `false` only the others"
        ),
    ] = None
    replay_of: Annotated[
        UUID | None, QueryParameter(description="Only notifications that repeat this one")
    ] = None
    schedule_id: Annotated[UUID | None, QueryParameter(description="Only notifications of this schedule")] = (
        None
    )
    group_id: Annotated[
        UUID | None,
        QueryParameter(
            description="Only notifications with this `group_id`: those of one request, to all users on all "
            "channels"
        ),
    ] = None
    broadcast_id: Annotated[
        UUID | None, QueryParameter(description="Only notifications of this broadcast")
    ] = None
    topic: TopicName = None
    digest_id: DigestId = None
    replace_key: Annotated[
        str | None, QueryParameter(pattern=TEXT, description="Only notifications with this `replace_key`")
    ] = None


async def filter_in_query(
    asked: NamedDependency[NotificationQuery], user_ids: NamedDependency[UserIdResolver]
) -> NotificationFilter:
    """The filter in a query.

    Raises:
        Unprocessable: a time has no UTC offset, or the first is not before the second.
        Unavailable: the user cannot be looked up.
    """
    since, until = validate_time_range(asked.since, asked.until)
    fields: dict[str, Any] = vars(asked) | {"since": since, "until": until}
    return await user_ids.in_filter(NotificationFilter(**fields))


BY_QUERY = {"asked": Provide(NotificationQuery, sync_to_thread=False), "wanted": Provide(filter_in_query)}
"""Gives a route the parameter `wanted` with the filter."""
