"""Sentences and badges for the states of providers."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from tidings.console.layout.words import StateLabel, listed
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import ErrorOwner, Priority
from tidings.contracts.providers import ChannelStates, ProviderHealth, ProviderState

MAX_NAMED = 3


@dataclass(frozen=True, slots=True)
class ProviderMark(StateLabel):
    """A provider's state as a badge. `whose` says who has to fix the problem."""

    whose: str = ""


OURS, THEIRS = "The problem is on your side", "The problem is at the provider"
_MARKS: Final = {
    ProviderHealth.CREDENTIALS_REJECTED: ProviderMark("Account rejected", "✕", "bad", OURS),
    ProviderHealth.DOWN: ProviderMark("Unavailable", "✕", "bad", THEIRS),
    ProviderHealth.MESSAGES_REJECTED: ProviderMark("Messages rejected", "✕", "bad", OURS),
    ProviderHealth.SENDER_REJECTED: ProviderMark("Sender rejected", "✕", "bad", OURS),
    ProviderHealth.RECIPIENTS_REJECTED: ProviderMark("Recipients rejected", "✕", "bad", OURS),
    ProviderHealth.THROTTLED: ProviderMark("Rate limited", "‖", "late", THEIRS),
    ProviderHealth.BUDGET_SPENT: ProviderMark("Budget used up", "‖", "late", OURS),
    ProviderHealth.FAILING: ProviderMark("Calls fail", "!", "late", THEIRS),
    ProviderHealth.LAST_REJECTED: ProviderMark("Last call rejected", "○", "off"),
    ProviderHealth.HEALTHY: ProviderMark("Healthy", "✓", "good"),
    ProviderHealth.IDLE: ProviderMark("Idle", "○", "off"),
}


def provider_mark(provider: ProviderState) -> ProviderMark:
    """The badge of a provider's health."""
    mark = _MARKS[provider.health]
    last = provider.last_refusal
    if provider.health is ProviderHealth.FAILING and last and last.owner is ErrorOwner.CREDENTIAL:
        return replace(mark, whose=OURS)
    if provider.health is ProviderHealth.IDLE and provider.recent.calls:
        return replace(mark, word="Nothing accepted")
    return mark


def summarise_providers(channels: Sequence[ChannelStates]) -> str:
    """Who has to fix the worst problem, and its effect on notifications. The other problems follow."""
    every = [(provider_mark(one), one, channel) for channel in channels for one in channel.providers]
    ill = sorted((one for one in every if one[1].problem), key=lambda one: one[1].health.rank)
    problems = [f"{provider.name} {provider.problem}" for _, provider, _ in ill]
    if away := [one.gap[0].lower() + one.gap[1:] for one in channels if one.workers == 0 and one.gap]:
        lead = f"{OURS}: {away[0]}, so the state of its providers is unknown."
        return lead + _describe_others([*away[1:], *problems])
    if not ill:
        return _describe_successes([provider for _, provider, _ in every])
    worst = [one for one in ill if one[0].tone == ill[0][0].tone]
    whose = {standing.whose for standing, _, _ in worst}
    lead = whose.pop() if len(whose) == 1 else "There are problems on both sides"
    named = _list_problems(problems[: len(worst)])
    return f"{lead}: {named}. {_describe_impact(*worst[0][1:])}{_describe_others(problems[len(worst) :])}"


def _list_problems(problems: Sequence[str]) -> str:
    more = f"; {len(problems) - MAX_NAMED} more have problems" if len(problems) > MAX_NAMED else ""
    return "; ".join(problems[:MAX_NAMED]) + more


def _describe_others(problems: Sequence[str]) -> str:
    return f" Also, {_list_problems(problems)}." if problems else ""


def _describe_successes(providers: Sequence[ProviderState]) -> str:
    """The providers that are known to work, and those whose last call was rejected."""
    names = [one.name for one in providers if one.health is ProviderHealth.HEALTHY]
    sentences = []
    if names:
        have = "have" if names[1:] else "has"
        sentences.append(f"In the last five minutes, {listed(names)} {have} accepted messages.")
    sentences += [
        f"At {one.name}, {one.detail}." for one in providers if one.health is ProviderHealth.LAST_REJECTED
    ]
    return " ".join(sentences) or "No provider has accepted a message in the last five minutes."


def _describe_impact(provider: ProviderState, channel: ChannelStates) -> str:
    """The effect on notifications. A device or a destination can only be reached through its provider."""
    if provider.reason is None:
        is_final = provider.health is ProviderHealth.MESSAGES_REJECTED
        return "Rejected messages are not retried." if is_final else "Failed calls are retried automatically."
    if provider.health is ProviderHealth.SENDER_REJECTED or provider.reserved_for:
        return f"{'Higher priorities' if provider.reserved_for else 'Other senders'} can still use it."
    if 0 < len(provider.resting) < provider.workers:
        return "Other workers can still use it."
    definition = CHANNELS[channel.channel]
    notifications = definition.plural.capitalize()
    if definition.address and not definition.address.is_single:
        return f"{notifications} that need this provider wait, which does not count as a failed attempt."
    if stand_in := next((one.name for one in channel.providers if _takes_over(one)), None):
        return f"{notifications} go to {stand_in} instead."
    return f"{notifications} wait, which does not count as a failed attempt."


def _takes_over(provider: ProviderState) -> bool:
    in_use = any(place.lane is Priority.NORMAL for place in provider.lanes)
    return in_use and provider.reason is None and not provider.is_urgent
