"""Answers about how many notifications became what."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated

from msgspec import Meta

from tidings.contracts.base import Outgoing
from tidings.contracts.codes import Channel


class Interval(StrEnum):
    """The length of a period: an hour, or a day in the chosen time zone."""

    HOUR = "hour"
    DAY = "day"


class Split(StrEnum):
    """The field by which notifications are counted separately."""

    STATUS = "status"
    CHANNEL = "channel"
    TEMPLATE_ID = "template_id"
    PROVIDER = "provider"


class Period(Outgoing, frozen=True, kw_only=True):
    """The counts of one hour or day."""

    since: datetime
    until: datetime
    counts: dict[str, int]


class Statistics(Outgoing, frozen=True, kw_only=True):
    """The notifications accepted from `since` until `until`, counted by their current state.

    `counts` covers the whole time, grouped by `split`; `""` stands for notifications that no provider was
    asked to send. `more`: further names with smaller counts were left out. `periods` is only included if you
    ask for it. Events that went into a digest count as `digested`, and not as `suppressed`.
    """

    since: datetime
    until: datetime
    split: Split
    counts: dict[str, int]
    more: bool
    periods: list[Period] = []


class ChannelBacklog(Outgoing, frozen=True, kw_only=True):
    """The notifications of a channel that should have been sent, but are still waiting.

    Scheduled notifications and those held back by quiet hours are not counted until they are due. If `more`
    is true, even more are waiting than `waiting` says. `oldest_due_at` is when the first of them was due. If
    an outage holds them up, `cause` describes it, and `next_try_at` is the latest time of the next try. If a
    provider rejects every message, so that notifications fail instead of waiting, `failure` says so.
    """

    channel: Channel
    waiting: int
    more: bool = False
    oldest_due_at: datetime | None = None
    cause: Annotated[str | None, Meta(examples=["the email provider relay has been down"])] = None
    next_try_at: datetime | None = None
    failure: Annotated[str | None, Meta(examples=["the email provider relay has rejected every message"])] = (
        None
    )


class Backlog(Outgoing, frozen=True, kw_only=True):
    """The notifications that are waiting now, for each channel."""

    checked_at: datetime
    channels: list[ChannelBacklog]


class RejectionCause(Outgoing, frozen=True, kw_only=True):
    """A field that would be missing or invalid, in this number of requests.

    `suggestion` is a variable with a similar name, if no request has this one.
    """

    field: str
    count: int
    suggestion: str | None = None


class RejectedRequests(Outgoing, frozen=True, kw_only=True):
    """The number of recent notifications that were checked, and how many would be rejected."""

    checked: int
    rejected: int
    causes: list[RejectionCause]
