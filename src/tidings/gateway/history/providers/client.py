"""Reads the state of providers from each channel's service. Any worker responds for all workers."""

import asyncio
from collections.abc import Mapping
from datetime import datetime

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.allowances import Forecast, NewForecast
from tidings.contracts.codes import Channel
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.providers import ChannelStates, ProviderStates
from tidings.contracts.warnings import RequestWarning
from tidings.kit.ids import now


class ProviderReader:
    """Fetches provider states and delay forecasts from the channels' services.

    `services` maps names to HTTP clients. Channels whose service has no address are left out.
    """

    def __init__(self, services: Mapping[str, ServiceHttp]) -> None:
        self._services = services

    async def read(self) -> ProviderStates:
        """Fetch the states of all channels' providers.

        If a service is not responding, its channel's `gap` field says so, and no error is raised.
        """
        asked = [
            _fetch_channel_states(channel, self._services[channel])
            for channel in Channel
            if channel in self._services
        ]
        return ProviderStates(checked_at=now(), channels=await asyncio.gather(*asked))

    async def of_channel(self, channel: Channel) -> ChannelStates | None:
        """The providers of a channel; None if the gateway does not know the address of its service."""
        service = self._services.get(channel)
        return await _fetch_channel_states(channel, service) if service is not None else None

    async def forecast_delays(
        self, message: DeliveryMessage, *, recipients: int, countries: Mapping[str, int], starts_at: datetime
    ) -> list[RequestWarning]:
        """Warn about each sending quota that is too small for sending `message` to `recipients` users.

        There are no warnings if the channel's service gives no forecast. Messages of test keys use no quota.
        """
        service = self._services.get(message.channel)
        if service is None or message.sandbox:
            return []
        wanted = NewForecast(
            priority=message.priority, recipients=recipients, countries=dict(countries), at=starts_at
        )
        try:
            return (await service.call("POST", "/forecasts", body=wanted)).read(Forecast).warnings
        except RemoteUnavailable, RemoteProblem:
            return []


async def _fetch_channel_states(channel: Channel, service: ServiceHttp) -> ChannelStates:
    try:
        return (await service.call("GET", "/providers")).read(ChannelStates)
    except RemoteUnavailable:
        gap = f"The {channel} service does not answer"
    except RemoteProblem as refused:
        gap = f"The {channel} service refuses the gateway: {refused.code}"
    return ChannelStates(channel=channel, workers=0, gap=gap)
