"""Sentences and badges for the states of providers."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from tidings.console.layout.words import StateLabel
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.providers import BreakerState, ChannelStates, ProviderState

FEW = 3
"""Up to this number, failures can be chance."""
MANY = 0.05
MAX_NAMED = 3


@dataclass(frozen=True, slots=True)
class ProviderMark(StateLabel):
    """A provider's state as a badge. `whose` says who has to fix the problem."""

    whose: str = ""
    does: str = ""


OURS, THEIRS = "The problem is on your side", "The problem is at the provider"
GOOD: Final = ProviderMark("Healthy", "✓", "good")
UNUSED: Final = ProviderMark("Idle", "○", "off")
SHAKY: Final = ProviderMark("Some calls fail", "!", "late", THEIRS, "sometimes fails")
PROBED: Final = ProviderMark("Recovering", "↻", "late", THEIRS, "is recovering")
BY_REASON: Final = {
    Reason.CREDENTIAL_REFUSED: ProviderMark(
        "Credentials rejected", "✕", "bad", OURS, "rejects your credentials"
    ),
    Reason.PROVIDER_UNAVAILABLE: ProviderMark("Unavailable", "✕", "bad", THEIRS, "is down"),
    Reason.PROVIDER_THROTTLED: ProviderMark("Rate limited", "‖", "late", THEIRS, "asked for a pause"),
    Reason.BUDGET_SPENT: ProviderMark("Budget used up", "‖", "late", OURS, "has used up its budget"),
}
"""The states, the worst first."""
NO_SENDER: Final = ProviderMark("Sender rejected", "✕", "bad", OURS, "rejects a sender")
NO_RECIPIENTS: Final = ProviderMark("Recipients rejected", "✕", "bad", OURS, "rejects many recipients")
_WORST_FIRST: Final = [*BY_REASON.values(), NO_RECIPIENTS, NO_SENDER, PROBED, SHAKY, UNUSED, GOOD]


def provider_mark(provider: ProviderState) -> ProviderMark:
    """The state of a provider."""
    if provider.reason is not None and provider.until is None and provider.state is BreakerState.HALF_OPEN:
        return PROBED
    if provider.reason is Reason.CREDENTIAL_REFUSED and provider.state is BreakerState.CLOSED:
        return NO_RECIPIENTS if provider.reserved_for else NO_SENDER
    if provider.reason is Reason.PROVIDER_UNAVAILABLE and provider.reserved_for:
        return NO_RECIPIENTS
    if provider.reason in BY_REASON:
        return BY_REASON[provider.reason]
    recent = provider.recent
    if recent.failures >= FEW and recent.failures >= MANY * recent.calls:
        return SHAKY
    return GOOD if recent.calls else UNUSED


def summarise_providers(channels: Sequence[ChannelStates]) -> str:
    """One sentence about the worst problem: who has to fix it, and the effect on notifications."""
    if away := [channel.gap for channel in channels if channel.workers == 0 and channel.gap]:
        gap = f"{away[0][0].lower()}{away[0][1:]}"
        return f"The problem is on your side: {gap}, so the state of its providers is unknown."
    every = [(provider_mark(one), one, channel) for channel in channels for one in channel.providers]
    ill = sorted((one for one in every if one[0].whose), key=lambda one: _WORST_FIRST.index(one[0]))
    if not ill:
        return "All providers are healthy."
    worst = [one for one in ill if one[0].tone == ill[0][0].tone]
    whose = {standing.whose for standing, _, _ in worst}
    named = "; ".join(f"{provider.name} {standing.does}" for standing, provider, _ in worst[:MAX_NAMED])
    more = f"; {len(worst) - MAX_NAMED} more have problems" if len(worst) > MAX_NAMED else ""
    lead = whose.pop() if len(whose) == 1 else "There are problems on both sides"
    return f"{lead}: {named}{more}. {_describe_impact(*worst[0])}"


def _describe_impact(standing: ProviderMark, provider: ProviderState, channel: ChannelStates) -> str:
    """The effect on notifications. A device or a destination can only be reached through its provider."""
    if standing in {PROBED, SHAKY}:
        return "Failed calls are retried automatically."
    if standing is NO_SENDER or provider.reserved_for:
        return f"{'Higher priorities' if provider.reserved_for else 'Other senders'} can still use it."
    if len(provider.resting) < provider.workers:
        return "Other workers can still use it."
    definition = CHANNELS[channel.channel]
    notifications = definition.plural.capitalize()
    if definition.address and not definition.address.is_single:
        return f"{notifications} that need this provider wait, which does not count as a failed attempt."
    if stand_in := next((one.name for one in channel.providers if _takes_over(one)), None):
        return f"{notifications} are sent through {stand_in} instead."
    return f"{notifications} wait, which does not count as a failed attempt."


def _takes_over(provider: ProviderState) -> bool:
    in_use = any(place.lane is Priority.NORMAL for place in provider.lanes)
    return in_use and provider_mark(provider) in {GOOD, UNUSED, SHAKY}
