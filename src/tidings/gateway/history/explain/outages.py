"""Why notifications are not sent: the broker, a channel's service or all its providers are down."""

import asyncio
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from tidings.contracts.codes import Channel, Priority, Reason
from tidings.contracts.providers import BreakerState, ChannelStates, ProviderState
from tidings.gateway.history.providers.client import ProviderReader
from tidings.kit.broker.port import Broker, BrokerUnavailable
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now

PING_SECONDS: Final = 1.0

_STATES: Final[Mapping[Reason, str]] = {
    Reason.CREDENTIAL_REFUSED: "has rejected our credentials since {since}",
    Reason.PROVIDER_UNAVAILABLE: "has been down since {since}",
    Reason.PROVIDER_THROTTLED: "asked for a pause at {since}",
    Reason.BUDGET_SPENT: "has used up its budget",
}


@dataclass(frozen=True, slots=True)
class Outage:
    """The outage that holds up a notification, with its reason and the latest time of the next try."""

    subject: str
    cause: str
    reason: Reason
    until: datetime | None = None


_BROKER: Final = Outage(
    "the message broker", "the message broker is not responding", Reason.SERVICE_UNAVAILABLE
)


@dataclass(frozen=True, slots=True)
class ChannelCondition:
    """A channel's current `outage` for one priority, if any, and its providers' throughput `per_second`.

    `known`: the gateway has the address of the channel's service.
    """

    outage: Outage | None = None
    per_second: float = 0.0
    known: bool = True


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
        recent = [one.recent for one in states.providers] if states else []
        speed = sum((one.calls - one.failures) / one.seconds for one in recent if one.seconds)
        return ChannelCondition(outage_of(states, priority), speed, known=states is not None)


def outage_of(states: ChannelStates | None, priority: Priority) -> Outage | None:
    """The outage that holds up a channel's queue for a priority; None while a provider is in use."""
    if states is None:
        return None
    if states.workers == 0:
        subject = f"the {states.channel} service"
        outage = Outage(subject, f"{subject} is not responding", Reason.SERVICE_UNAVAILABLE)
        return outage if states.gap else None
    providers = _providers_for_priority(states.providers, priority)
    reasons = [one.reason for one in providers if one.reason and priority not in one.reserved_for]
    if not providers or len(reasons) < len(providers):
        return None
    until = [one.until for one in providers if one.until and one.until > now()]
    names = " or ".join(one.name for one in providers)
    return Outage(
        subject=f"the {states.channel} provider{'s' if len(providers) > 1 else ''} {names}",
        cause=" and ".join(_describe_provider_outage(one) for one in providers),
        reason=reasons[0],
        until=min(until, default=None),
    )


def _providers_for_priority(providers: Iterable[ProviderState], priority: Priority) -> list[ProviderState]:
    """The providers that are configured to send this priority, or all providers if none is."""
    every = list(providers)
    return [one for one in every if any(entry.lane == priority for entry in one.lanes)] or every


def _describe_provider_outage(provider: ProviderState) -> str:
    name = f"the {provider.channel} provider {provider.name}"
    if provider.state is BreakerState.HALF_OPEN and provider.until is None:
        return f"{name} is recovering from an outage"
    state = _STATES.get(provider.reason) if provider.reason else None
    return f"{name} {(state or 'is paused').format(since=format_time(provider.since))}"
