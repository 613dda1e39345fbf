"""The results that providers read from responses and webhooks."""

from dataclasses import KW_ONLY, dataclass
from datetime import datetime
from typing import Annotated, Literal

from msgspec import Meta

Cause = Literal["recipient", "gone", "content", "sender", "account", "throttle", "outage"]
"""The cause of a rejection.

- `recipient`: the provider rejects this recipient. The notification fails.
- `gone`: the address or number does not exist. The notification fails, and the address is suppressed.
- `content`: the provider rejects this message. The notification fails, but if `request` returns this cause,
  the next provider is tried first.
- `sender`: the provider rejects this sender, but not others. The next provider is tried.
- `account`: the credentials or the account are not usable. The provider is paused, and the next one is tried.
- `throttle`: a rate limit or a quota is used up. The next provider is tried. If `outcome` returns this cause,
  the provider is paused for `wait`.
- `outage`: the provider is down. The next provider is tried, and several outages pause the provider.

If an email has copies, `recipient` and `gone` count as `content`, because they may be about a copy.

In chat, `gone` removes the destination, and `recipient` and `content` fail the message for that destination.
The other causes pause the destination.
"""
ReceiptKind = Literal[
    "accepted",
    "delivered",
    "deferred",
    "complaint",
    "unsubscribed",
    "resubscribed",
    "hard_bounce",
    "soft_bounce",
    "mailbox_bounce",
    "other_bounce",
    "blocked",
    "dropped",
    "dropped_after_bounce",
    "dropped_after_complaint",
    "dropped_after_unsubscribe",
]
"""The kind of a report.

- `accepted`: the provider has the message. This can prevent a duplicate after a lost response.
- `delivered`: the recipient's server or phone has the message.
- `deferred`: the provider will try again.
- `complaint`: the recipient has reported the message as spam.
- `unsubscribed`: the recipient has unsubscribed at the provider.
- `resubscribed`: the recipient has subscribed again.
- `hard_bounce`: the address or number does not exist, so it is suppressed.
- `soft_bounce`: the mailbox is unavailable for now. This bounce never counts as hard.
- `mailbox_bounce`: the mailbox is the cause, and may or may not exist. This bounce counts as soft, unless
  `reply` or `status` says more.
- `other_bounce`: the cause is unknown. This bounce does not count against the address, unless `reply` or
  `status` blames the mailbox.
- `blocked`: the server rejects you or this email. This bounce never counts as hard.
- `dropped`: the provider has not sent the message, and the address is not the cause.
- `dropped_after_bounce`: the address is on the provider's own list, because it has bounced.
- `dropped_after_complaint`: the address is on that list because of a complaint.
- `dropped_after_unsubscribe`: the address is on that list, because the recipient has unsubscribed.

For SMS, every bounce, block and drop makes the notification `bounced`. `complaint`, `unsubscribed` and
`dropped_after_unsubscribe` count as STOP, and `resubscribed` counts as START. These need `to`, and all other
kinds need `id`. A plug-in cannot pass on other replies.
"""


@dataclass(frozen=True)
class Accepted:
    """The provider has the message, under its own `id`. Timelines show the `detail`."""

    id: str | int | None = None
    detail: str | None = None


@dataclass(frozen=True)
class Rejected:
    """The provider has certainly not sent the message. The `cause` decides what happens next.

    If you are not certain, return None. Otherwise a retry could cause a duplicate that no timeline shows.
    """

    cause: Cause
    detail: str | None = None
    """The words for the timeline. The default is the body of the response. At most 500 characters stay."""
    _: KW_ONLY
    wait: float | None = None
    """The seconds until the next attempt, up to a day, or up to an hour for chat.

    For `throttle` and `outage`, the default is the response's `Retry-After`.
    """


@dataclass(frozen=True, kw_only=True)
class Receipt:
    """A later report on one recipient of a message."""

    event_id: Annotated[str, Meta(min_length=1)] | int
    """Identifies the report. A later report with the same id is ignored, so the message's id is not enough.

    If the provider has no such id, join the message's id, the kind and the address.
    """
    kind: ReceiptKind
    id: str | None = None
    """The `id` of the `Email` or the `Sms`; None if another application has sent the message."""
    to: str | None = None
    """The address. Without it, a bounce or a complaint suppresses nothing."""
    at: Annotated[datetime, Meta(tz=True)] | None = None
    """With its time zone. The default is now."""
    provider_id: str | int | None = None
    """The provider's own id for the message."""
    detail: str | None = None
    """The provider's own words."""
    reply: str | None = None
    """The words of the recipient's mail server. They can correct the `kind` of a bounce."""
    status: str | None = None
    """The mail server's status code, such as `5.1.1`."""
    message_id: str | None = None
    """The email's header `Message-ID`. It identifies an email from `mime` if the report has no `id`."""
    remedy: str | None = None
    """How to take the address off the provider's own suppression list, after a drop."""
