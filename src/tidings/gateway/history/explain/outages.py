"""Why notifications are not sent: the broker, a channel's service or all its providers are down."""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, Priority, Reason
from tidings.contracts.providers import ChannelStates, ProviderHealth, ProviderState
from tidings.gateway.history.providers.client import ProviderReader
from tidings.kit.broker.port import Broker, BrokerUnavailable
from tidings.kit.ids import now

PING_SECONDS: Final = 1.0


@dataclass(frozen=True, slots=True)
class Outage:
    """The outage that holds up a notification, with its reason and the latest time of the next try.

    `remedy` replaces the advice for `reason`. `is_partial`: it only affects some senders or devices.
    """

    subject: str
    cause: str
    reason: Reason
    until: datetime | None = None
    remedy: str | None = None
    is_partial: bool = False


_BROKER: Final = Outage(
    "the message broker", "the message broker is not responding", Reason.SERVICE_UNAVAILABLE
)


@dataclass(frozen=True, slots=True)
class ChannelCondition:
    """A channel's current `outage` for one priority, if any, and its providers' throughput `per_second`.

    `known`: the gateway has the address of the channel's service. `failure` says why notifications fail
    instead of waiting.
    """

    outage: Outage | None = None
    per_second: float = 0.0
    known: bool = True
    failure: str | None = None


class OutageFinder:
    """Finds the outage that keeps notifications waiting."""

    def __init__(self, providers: ProviderReader, broker: Broker) -> None:
        self._providers = providers
        self._broker = broker

    async def broker(self) -> Outage | None:
        """The outage of the broker; None if it responds."""
        try:
            async with asyncio.timeout(PING_SECONDS):
                await self._broker.ping()
        except BrokerUnavailable, TimeoutError:
            return _BROKER
        return None

    async def channel(self, channel: Channel, priority: Priority) -> ChannelCondition:
        """Fetch a channel's current outage, if any, and its throughput from the channel's service."""
        states = await self._providers.of_channel(channel)
        if states is None:
            return ChannelCondition(known=False)
        recent = [one.recent for one in states.providers]
        speed = sum((one.calls - one.failures) / one.seconds for one in recent if one.seconds)
        providers = _providers_for_priority(states.providers, priority)
        rejecting = [one for one in providers if one.health is ProviderHealth.MESSAGES_REJECTED]
        return ChannelCondition(
            outage_of(states, priority), speed, failure=_describe_problems(rejecting) or None
        )


def outage_of(states: ChannelStates, priority: Priority) -> Outage | None:
    """The outage that holds up notifications of a priority; None if another provider takes them all."""
    if states.workers == 0:
        subject = f"the {states.channel} service"
        outage = Outage(subject, f"{subject} is not responding", Reason.SERVICE_UNAVAILABLE)
        return outage if states.gap else None
    providers = _providers_for_priority(states.providers, priority)
    blocked = [one for one in providers if one.reason and priority not in one.reserved_for]
    has_others = len(blocked) < len(providers)
    if has_others:  # they take over, unless a device or a destination needs its own provider
        is_replaced = CHANNELS[states.channel].single_kind
        blocked = [one for one in blocked if not is_replaced and (one.until or one.recent.calls)]
    if not blocked:
        return None
    until = [one.until for one in blocked if one.until and one.until > now()]
    names = " or ".join(one.name for one in blocked)
    of_sender = next((one for one in blocked if one.health is ProviderHealth.SENDER_REJECTED), None)
    return Outage(
        subject=f"the {states.channel} provider{'s' if len(blocked) > 1 else ''} {names}",
        cause=_describe_problems(blocked),
        reason=blocked[0].reason or Reason.PROVIDER_UNAVAILABLE,
        until=min(until, default=None),
        remedy=f"{of_sender.remedy}." if of_sender else None,
        is_partial=has_others or of_sender is not None,
    )


def _providers_for_priority(providers: Sequence[ProviderState], priority: Priority) -> list[ProviderState]:
    """The providers that are configured to send this priority, or all providers if none is."""
    return [one for one in providers if any(entry.lane == priority for entry in one.lanes)] or [*providers]


def _describe_problems(providers: Iterable[ProviderState]) -> str:
    return " and ".join(f"the {one.channel} provider {one.name} {one.problem}" for one in providers)
