"""The health of providers, as reported by all workers of a channel."""

from datetime import datetime
from enum import StrEnum
from typing import Final

from tidings.contracts.base import Outgoing
from tidings.contracts.codes import Channel, ErrorOwner, Priority, Reason
from tidings.kit.formats.datetimes import format_time


class BreakerState(StrEnum):
    """The state of a provider's circuit breaker."""

    CLOSED = "closed"
    """All calls are made."""
    OPEN = "open"
    """No calls are made, because the provider failed or rejected our credentials."""
    HALF_OPEN = "half_open"
    """After a pause: one call at a time, and one more with each success."""
    PAUSED = "paused"
    """No calls are made, because the provider asked for a pause."""


class ProviderHealth(StrEnum):
    """What a provider's responses show, the worst first."""

    CREDENTIALS_REJECTED = "credentials_rejected"
    """It rejects the credentials, or an account that is suspended or out of funds."""
    DOWN = "down"
    """It keeps failing, cannot be reached, or does not respond."""
    MESSAGES_REJECTED = "messages_rejected"
    """It has permanently rejected the last five messages or more."""
    SENDER_REJECTED = "sender_rejected"
    RECIPIENTS_REJECTED = "recipients_rejected"
    """It keeps deferring recipients, or denying the permission to send to them."""
    THROTTLED = "throttled"
    BUDGET_SPENT = "budget_spent"
    FAILING = "failing"
    """Its last call has failed, or calls fail again and again."""
    LAST_REJECTED = "last_rejected"
    """It has rejected its last call in the last five minutes, but too few in a row to prove a problem."""
    HEALTHY = "healthy"
    """It has accepted a message in the last five minutes."""
    IDLE = "idle"
    """It has accepted no message in that time, and has no known problem."""

    @property
    def rank(self) -> int:
        """The position in this list."""
        return list(ProviderHealth).index(self)


_PROBLEMS: Final = {
    ProviderHealth.CREDENTIALS_REJECTED: "has rejected your account or credentials since {}",
    ProviderHealth.DOWN: "has been down since {}",
    ProviderHealth.MESSAGES_REJECTED: "has rejected every message since {}",
    ProviderHealth.SENDER_REJECTED: "has rejected a sender since {}",
    ProviderHealth.RECIPIENTS_REJECTED: "has rejected many recipients since {}",
    ProviderHealth.THROTTLED: "asked for a pause at {}",
    ProviderHealth.BUDGET_SPENT: "has used up its budget",
    ProviderHealth.FAILING: "has had failures since {}",
}


class LanePlace(Outgoing, frozen=True, kw_only=True):
    """The position of a provider in the lane of a priority.

    `position` is the step in which it is tried, starting with 1. `share` is its part of the messages that
    reach that step.
    """

    lane: Priority
    position: int
    share: float


class BudgetLeft(Outgoing, frozen=True, kw_only=True):
    """The remaining budget of a provider for all workers together: for the next second and today (UTC).

    `left_today_for` is the part of `left_today` that each priority can use.
    """

    per_second: float | None = None
    left_this_second: float | None = None
    per_day: int | None = None
    left_today: int | None = None
    left_today_for: dict[Priority, int] = {}


class RecentCalls(Outgoing, frozen=True, kw_only=True):
    """The calls of all workers to a provider during the last `seconds`.

    `failures` only counts problems of the provider, not of recipients or messages. `share` is the provider's
    part of the channel's calls. Latencies are in milliseconds.
    """

    seconds: int
    calls: int
    failures: int
    share: float | None = None
    median_latency: int | None = None
    p95_latency: int | None = None


class ProviderRefusal(Outgoing, frozen=True, kw_only=True):
    """A failed call with the provider's response, in which addresses are shortened."""

    at: datetime
    owner: ErrorOwner
    detail: str


class ProviderState(Outgoing, frozen=True, kw_only=True):
    """The health of one provider.

    `address` is its address, such as `smtp.example.com:587`, if the settings contain it. If workers differ,
    `health` is the worst one, and `resting` lists the workers that do not use the provider now. A problem
    began at `since`, `detail` has the provider's response, and `remedy` says what to do. If notifications
    wait because of it, `reason` is their code, and `until` the latest time of the next try. If only lower
    priorities wait, `reserved_for` lists the others.
    """

    channel: Channel
    name: str
    kind: str
    address: str | None = None
    health: ProviderHealth = ProviderHealth.IDLE
    state: BreakerState
    reason: Reason | None = None
    detail: str | None = None
    remedy: str | None = None
    since: datetime
    until: datetime | None = None
    workers: int
    resting: list[str] = []
    reserved_for: list[Priority] = []
    lanes: list[LanePlace] = []
    budget: BudgetLeft | None = None
    recent: RecentCalls
    last_refusal: ProviderRefusal | None = None
    status_page: str | None = None

    @property
    def problem(self) -> str:
        """The problem and its start, as the end of a sentence about the provider; empty if it has none."""
        return _PROBLEMS.get(self.health, "").format(format_time(self.since))

    @property
    def is_urgent(self) -> bool:
        """Whether the problem is an error. An outage may be over if nothing has tested it after a pause."""
        is_untested = self.health is ProviderHealth.DOWN and self.state is BreakerState.HALF_OPEN
        return self.health.rank < ProviderHealth.THROTTLED.rank and not is_untested


class ChannelStates(Outgoing, frozen=True, kw_only=True):
    """The providers of one channel, in the order of its providers file.

    `workers` is the number of workers that reported. `gap` says which data is missing, if any.
    """

    channel: Channel
    workers: int
    gap: str | None = None
    providers: list[ProviderState] = []


class ProviderStates(Outgoing, frozen=True, kw_only=True):
    """The current state of the providers of all channels."""

    checked_at: datetime
    channels: list[ChannelStates]
