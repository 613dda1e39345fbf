"""The connections that each group of the gateway gets, and the parts that it returns."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

import aiohttp

from tidings.client.http import ServiceHttp
from tidings.gateway.settings import GatewaySettings
from tidings.kit.broker.port import Broker, Handler
from tidings.kit.jobs import Job
from tidings.kit.postgres.database import Database
from tidings.kit.security.auth import ServiceTokens
from tidings.kit.telemetry.gauges import GaugeRefresher
from tidings.rendering.bounded import BoundedRenderer

READ_TIMEOUT = 2.0
"""How long a reader waits for another service."""
LOOK_UPS_AT_ONCE = 8
"""How many look-ups a service gets at a time. More would only wait there, within their time limit."""


@dataclass(frozen=True, slots=True)
class Connections:
    """The gateway's connections to the database, the broker and other services.

    `look_up_session` is reserved for the HTTP look-ups that are needed to accept notifications.
    """

    settings: GatewaySettings
    tokens: ServiceTokens
    session: aiohttp.ClientSession
    look_up_session: aiohttp.ClientSession
    database: Database
    broker: Broker
    renderer: BoundedRenderer

    def services(self, seconds: float = READ_TIMEOUT) -> dict[str, ServiceHttp]:
        """The other services by name, without those that have no address.

        Each call returns new circuit breakers, so failed calls of one part never stop those of another.
        """
        settings = self.settings
        urls = {"users": settings.users_url, "templates": settings.templates_url, **settings.channel_urls}
        return {
            name: ServiceHttp(self.session, url, partial(self.tokens.sign, name), seconds=seconds)
            for name, url in urls.items()
        }

    def look_ups(self, name: str, url: str) -> ServiceHttp:
        """An HTTP client for the look-ups at another service that a request needs before it is accepted."""
        sign = partial(self.tokens.sign, name)
        seconds = self.settings.look_up_seconds
        return ServiceHttp(self.look_up_session, url, sign, seconds=seconds, at_once=LOOK_UPS_AT_ONCE)

    def front_ends(self, seconds: float) -> dict[str, ServiceHttp]:
        """HTTP clients for the console, the SMTP intake and the outbox relays, if they have an address.

        These services cannot check tokens, so they get none.
        """
        urls = self.settings.front_end_urls
        return {
            name: ServiceHttp(self.session, url, lambda: "none", seconds=seconds)
            for name, url in urls.items()
            if url
        }


@dataclass(frozen=True, slots=True)
class QueueConsumer:
    """A queue that the gateway consumes, with its handler and how many messages it handles at a time."""

    queue: str
    handler: Handler
    concurrency: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Parts:
    """The background jobs, queue consumers and route dependencies that one package adds to the gateway.

    A subclass adds the objects that the packages above it use.
    """

    jobs: Sequence[Job]
    provides: Sequence[object] = ()
    """The collaborators of route handlers, which get them by type."""
    consumers: Sequence[QueueConsumer] = ()
    readings: Sequence[GaugeRefresher] = ()
    on_stop: Sequence[Callable[[], None]] = ()
    """Functions that end endless responses when the process stops."""
