"""The resources that every provider of text messages gets."""

from collections.abc import Collection
from dataclasses import dataclass

import aiohttp
from redis.asyncio import Redis

from tidings.kit.security.outbound import Outbound


@dataclass(frozen=True, slots=True)
class SmsResources:
    """`public_url` is the gateway's, to which providers send delivery reports (`webhook_url`).

    `outbound` fetches Amazon's certificates. `countries` are those without a daily limit. `redis` keeps
    the ids of gateways whose reports contain nothing else.
    """

    session: aiohttp.ClientSession
    public_url: str
    outbound: Outbound
    countries: Collection[str] = ()
    redis: Redis | None = None

    def webhook_url(self, provider: str) -> str:
        """The address for the delivery reports of the provider with this name in the providers file."""
        return f"{self.public_url.rstrip('/')}/webhooks/sms/{provider}"
