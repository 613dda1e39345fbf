"""`/webhooks/…`: delivery reports of providers, forwarded unchanged to the service of their channel.

Providers have no API key. They sign their requests, and the service checks the signature. So all headers and
the body must arrive unchanged.
"""

from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import asynccontextmanager
from http import HTTPStatus
from typing import Any
from urllib.parse import quote

import aiohttp
import structlog
from litestar import HttpMethod, Request
from litestar.di import NamedDependency
from litestar.params import FromPath
from litestar.response.base import ASGIResponse
from multidict import CIMultiDict

from tidings.client.http import open_session
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.gateway.front.proxy.forwarding import Forwarder, ForwardingPolicy, query_of
from tidings.kit.concurrency.breaker import CallBreaker
from tidings.kit.errors import NotFound, Unavailable
from tidings.kit.http.durability import FORWARDS
from tidings.kit.http.routes import Routes

TIMEOUT = aiohttp.ClientTimeout(total=5)
"""Providers wait at least ten seconds for a response, and repeat the request without one."""
CONNECTIONS = 20
MAX_BODY_BYTES = 5 * 1024 * 1024
FAILURES = 5
COOLDOWN_SECONDS = 2.0
RESPONSE_HEADERS = ("content-type", "retry-after")

# Headers that belong to a single connection (RFC 9110, section 7.6.1), or that the gateway sets itself.
_HOP_BY_HOP = frozenset(
    {
        "connection",
        "content-length",
        "expect",
        "host",
        "keep-alive",
        "proxy-authenticate",
        "proxy-authorization",
        "proxy-connection",
        "te",
        "trailer",
        "transfer-encoding",
        "upgrade",
    }
)

log = structlog.get_logger(__name__)


class WebhookForwarder:
    """Forwards webhooks to the channels' services at `urls`; while one is down, its providers get a 503."""

    def __init__(self, session: aiohttp.ClientSession, urls: Mapping[str, str]) -> None:
        self._forwarder = Forwarder(session, urls)
        self._breakers = {name: CallBreaker(failures=FAILURES, seconds=COOLDOWN_SECONDS) for name in urls}

    async def forward(self, channel: str, provider: str, request: Request[Any, Any, Any]) -> ASGIResponse:
        """The response of the channel's service.

        Raises:
            NotFound: the channel has no webhooks, or this installation does not have the channel.
            Unavailable: the service is not responding. Providers repeat requests without a 2xx response.
        """
        breaker = self._breakers.get(channel)
        if breaker is None:
            raise NotFound(f"There are no webhooks for {channel}", code="no_such_path")
        policy = ForwardingPolicy(
            service=channel,
            path=f"/webhooks/{quote(provider, safe='')}{query_of(request)}",
            headers=_end_to_end_headers(request.scope["headers"]),
            response_headers=RESPONSE_HEADERS,
            timeout=TIMEOUT,
        )
        await request.body()  # slow providers do not count against the service's time limit
        if not breaker.admits():
            raise _unavailable_error(channel)
        try:
            response = await self._forwarder.forward(request, policy)
        except Unavailable as error:
            breaker.failed()
            log.warning("webhook_not_handed_on", provider=provider, error=repr(error.__cause__))
            raise _unavailable_error(channel) from error
        # Any response shows that the service works: one provider's problem must not stop the others.
        breaker.succeeded()
        return response


@asynccontextmanager
async def open_webhooks(channel_urls: Mapping[str, str]) -> AsyncIterator[WebhookForwarder]:
    """The forwarder of webhooks.

    It has its own connections, so a flood of webhooks does not delay new notifications.
    """
    urls = {name: url for name, url in channel_urls.items() if CHANNELS[Channel(name)].has_webhooks}
    async with open_session(connections=CONNECTIONS) as session:
        yield WebhookForwarder(session, urls)


routes = Routes("/webhooks", include_in_schema=False, request_max_body_size=MAX_BODY_BYTES, opt=FORWARDS)


@routes.route(
    "/{channel:str}/{provider:str}", http_method=[HttpMethod.GET, HttpMethod.POST], status_code=HTTPStatus.OK
)
async def take_webhook(
    channel: FromPath[str],
    provider: FromPath[str],
    request: Request[Any, Any, Any],
    webhooks: NamedDependency[WebhookForwarder],
) -> ASGIResponse:
    """Forward a provider's webhook to the service of its channel. Some providers use GET instead of POST."""
    return await webhooks.forward(channel, provider, request)


@routes.post("/{provider:str}", status_code=HTTPStatus.OK)
async def take_email_webhook(
    provider: FromPath[str], request: Request[Any, Any, Any], webhooks: NamedDependency[WebhookForwarder]
) -> ASGIResponse:
    """Forward a webhook of an email provider."""
    return await webhooks.forward(Channel.EMAIL, provider, request)


def _end_to_end_headers(raw: Iterable[tuple[bytes, bytes]]) -> CIMultiDict[str]:
    pairs = ((name.decode("latin-1"), value.decode("utf-8", "surrogateescape")) for name, value in raw)
    return CIMultiDict(pair for pair in pairs if pair[0] not in _HOP_BY_HOP)


def _unavailable_error(channel: str) -> Unavailable:
    message = f"The {channel} service is not responding. Send the webhook again"
    return Unavailable(message, code=f"{channel}_unavailable", retry_after=5)
