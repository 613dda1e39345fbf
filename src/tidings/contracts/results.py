"""Results: how many notifications arrived, bounced and were reported as spam, with their shares."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated, Final

from msgspec import Meta

from tidings.contracts.base import Outgoing


class MailboxProvider(StrEnum):
    """The operator of a mailbox, by the domain of its address. Companies' own domains are `other`."""

    GMAIL = "gmail"
    YAHOO = "yahoo"
    MICROSOFT = "microsoft"
    APPLE = "apple"
    GMX = "gmx"
    PROTON = "proton"
    YANDEX = "yandex"
    OTHER = "other"


class Reaction(StrEnum):
    """A recipient's reaction to a notification. Each is a field of the counts and the shares."""

    COMPLAINED = "complained"
    UNSUBSCRIBED = "unsubscribed"
    SEEN = "seen"
    CLICKED = "clicked"


class ResultSplit(StrEnum):
    """The field by which results are grouped. Each is also a filter."""

    TEMPLATE_ID = "template_id"
    BROADCAST_ID = "broadcast_id"
    CATEGORY = "category"
    SENDER = "sender"
    CHANNEL = "channel"
    MAILBOX_PROVIDER = "mailbox_provider"
    COUNTRY = "country"


class ResultCounts(Outgoing, frozen=True, kw_only=True):
    """Numbers of notifications. `total` is `attempted` + `waiting` + `skipped`.

    Notifications that wait for their first attempt are not counted.
    """

    total: int = 0
    waiting: Annotated[int, Meta(description="`retrying` or `parked`")] = 0
    skipped: Annotated[
        int, Meta(description="`suppressed`, `expired` or `cancelled`, but not `digested`")
    ] = 0
    digested: Annotated[int, Meta(description="Went into a digest. `total` counts the digest instead")] = 0
    attempted: Annotated[int, Meta(description="Sent, bounced or failed")] = 0
    sent: Annotated[int, Meta(description="Accepted by a provider, and not bounced since")] = 0
    delivered: Annotated[int, Meta(description="Arrived, according to a receipt")] = 0
    bounced: Annotated[int, Meta(description="`bounced`, or `failed` with `recipient_refused`")] = 0
    failed: Annotated[int, Meta(description="`dead_lettered`, or `failed` for another reason")] = 0
    complained: Annotated[int, Meta(description="Reported as spam")] = 0
    unsubscribed: Annotated[int, Meta(description="Their link or header was used to unsubscribe")] = 0
    seen: Annotated[int, Meta(description="Displayed or clicked, in an app or a browser")] = 0
    clicked: int = 0
    parts: Annotated[int, Meta(description="Paid parts of messages, also of those that bounced later")] = 0


class ResultShares(Outgoing, frozen=True, kw_only=True):
    """Shares from 0 to 1; null if there is nothing to divide by.

    `sent`, `delivered`, `bounced` and `failed` are shares of `attempted`. The others are shares of the
    `sent` notifications on the channels that can report them. Push notifications only count if one of them
    was seen, because only browsers report that.
    """

    sent: float | None = None
    delivered: float | None = None
    bounced: float | None = None
    failed: float | None = None
    complained: float | None = None
    unsubscribed: float | None = None
    seen: float | None = None
    clicked: float | None = None


class ResultPeriod(Outgoing, frozen=True, kw_only=True):
    """The results of the notifications accepted in one hour or day."""

    since: datetime
    until: datetime
    counts: ResultCounts
    shares: ResultShares


class ResultGroup(Outgoing, frozen=True, kw_only=True):
    """The results of one template, sender or other value of `split`.

    The `name` is empty for notifications without a value, such as those outside broadcasts.
    """

    name: str
    counts: ResultCounts
    shares: ResultShares
    periods: list[ResultPeriod] = []


class ComplaintLimits(Outgoing, frozen=True, kw_only=True):
    """Shares of spam reports. Gmail asks for less than `warning`. Gmail and Yahoo filter from `critical`."""

    warning: float
    critical: float


COMPLAINT_LIMITS: Final = ComplaintLimits(warning=0.001, critical=0.003)


class Results(Outgoing, frozen=True, kw_only=True):
    """The results of the notifications accepted from `since` until `until`.

    `periods` needs `by`, and `groups` needs `split`. The largest groups come first. `more`: smaller groups
    were left out, but `counts` includes them.
    """

    since: datetime
    until: datetime
    counts: ResultCounts
    shares: ResultShares
    complaint_limits: ComplaintLimits
    periods: list[ResultPeriod] = []
    split: ResultSplit | None = None
    groups: list[ResultGroup] = []
    more: bool = False
