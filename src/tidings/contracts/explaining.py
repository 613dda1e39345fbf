"""The decisions about a notification: those that were made (`explain`) and those of dry runs."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated
from uuid import UUID

from msgspec import Meta

from tidings.contracts.base import Incoming, Outgoing
from tidings.contracts.codes import Channel, Reason, Status, Verdict
from tidings.contracts.messages import Decision, DeliveryMessage
from tidings.contracts.notifications import LeftOut
from tidings.contracts.users import Contact
from tidings.contracts.warnings import RequestWarning

StepName = Annotated[
    str,
    Meta(
        description="The decision, such as `suppression`, `category_preference`, `quiet_hours`, `render` or "
        "`provider`. A `status` step is also in the timeline",
        examples=["quiet_hours"],
    ),
]


class Would(StrEnum):
    """The result that a notification would have now."""

    SEND = "send"
    WAIT = "wait"
    NOT_SEND = "not_send"
    UNKNOWN = "unknown"
    """The channel's service, which decides, is not responding."""


class ExplainedStep(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """One decision about a notification.

    `attempt` is 0 before the first attempt, and for reports after the last. `status` and `reason` are
    included if the step is also in the timeline, and `target` if the step is about one of several devices.
    """

    step: StepName
    verdict: Verdict
    at: datetime | None = None
    attempt: int = 0
    detail: str | None = None
    status: Status | None = None
    reason: Reason | None = None
    provider: str | None = None
    until: datetime | None = None
    target: str | None = None


class Explanation(Outgoing, frozen=True, kw_only=True):
    """The decisions that led to a notification's state.

    `waits_for` and `until` are included while it is waiting. `replays` are the notifications that repeat it
    or one of its repeats. `group_id` is the id of the first notification of a request with several channels
    or people. `digest_id` is the digest that it went into; `summary` and `advice` then describe the outcome
    of that digest.
    """

    id: UUID
    status: Status
    settled: bool
    reason: Reason | None = None
    summary: Annotated[str, Meta(description="The state and its reason in one sentence")]
    advice: Annotated[str | None, Meta(description="What to do, if anything")] = None
    waits_for: str | None = None
    until: datetime | None = None
    dead_letter_id: UUID | None = None
    replay_of: UUID | None = None
    replays: list[UUID] = []
    group_id: UUID | None = None
    fallback_of: UUID | None = None
    fallback_id: UUID | None = None
    schedule_id: UUID | None = None
    digest_id: UUID | None = None
    steps: list[ExplainedStep]


class ChannelOutlook(Outgoing, frozen=True, kw_only=True):
    """The result on one channel. A `fallback` waits to see how far the first channel gets."""

    channel: Channel
    fallback: bool = False
    would: Would
    reason: Reason | None = None
    detail: str | None = None
    until: datetime | None = None
    steps: list[ExplainedStep]


class DryRun(Outgoing, frozen=True, kw_only=True):
    """The result that a request would have now. Nothing was sent, stored or counted as a notification.

    `code` is the error code that the request would get. `replay_of` is the notification of an earlier request
    with the same key. `warnings` are those that its response would have.

    With a list in `to`, a `topic` or an `actor`, `user_ids` lists up to 1,000 of the `recipients`.
    `would` and `channels` are those of the recipient with the best result, so `not_send` means that no one
    would get it. `left_out` lists up to 1,000 of the `left_out_count` other people.
    """

    would: Would
    code: str | None = None
    reason: Reason | None = None
    detail: str | None = None
    until: datetime | None = None
    replay_of: UUID | None = None
    steps: list[ExplainedStep]
    channels: list[ChannelOutlook] = []
    warnings: list[RequestWarning] = []
    recipients: int | None = None
    user_ids: list[str] = []
    left_out: list[LeftOut] = []
    left_out_count: int = 0


class NewChannelDryRun(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """The request for a dry run to a channel's service: this message, as if it arrived `at` that time.

    `contact` replaces the response of the user service.
    """

    message: DeliveryMessage
    at: datetime
    contact: Contact | None = None


class ChannelDryRun(Outgoing, frozen=True, kw_only=True):
    """The result of a channel's dry run."""

    would: Would
    reason: Reason | None = None
    detail: str | None = None
    until: datetime | None = None
    decisions: list[Decision]
