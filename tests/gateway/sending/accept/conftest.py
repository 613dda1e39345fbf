"""Gateways on real ports, so that requests take the same way as in production, with the fast path."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from io import BytesIO

import aiohttp
import httpx
import msgspec
import pytest
from litestar import Litestar
from yarl import URL

from gateway.conftest import API_KEY, TEST_API_KEY, Gateway, OpenGateway
from support.ports import free_port
from support.serving import serving
from tidings.gateway.app import open_app
from tidings.gateway.settings import GatewaySettings


class _Connections(httpx.AsyncBaseTransport):
    """Sends with aiohttp, because the CPU time of httpx's pool grows with the square of its requests."""

    def __init__(self) -> None:
        self._session = aiohttp.ClientSession(skip_auto_headers=["Content-Type"])

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        url, headers = URL(str(request.url), encoded=True), request.headers.multi_items()
        body = aiohttp.BytesIOPayload(BytesIO(request.content)) if request.content else None
        async with self._session.request(request.method, url, headers=headers, data=body) as response:
            return httpx.Response(
                response.status, headers=response.raw_headers, content=await response.read()
            )

    async def aclose(self) -> None:
        await self._session.close()


def _client(app: Litestar, url: str, key: str = API_KEY) -> Gateway:
    return Gateway(app, key, url=url, transport=_Connections())


@pytest.fixture(scope="module")
async def gateway_url(gateway_app: Litestar) -> AsyncIterator[str]:
    """The address of the shared gateway."""
    async with serving(gateway_app, free_port()) as url:
        yield url


@pytest.fixture(scope="module")
async def gateway(gateway_app: Litestar, gateway_url: str) -> AsyncIterator[Gateway]:
    """A client of the shared gateway with an API key."""
    async with _client(gateway_app, gateway_url) as client:
        yield client


@pytest.fixture(scope="module")
async def trying(gateway_app: Litestar, gateway_url: str) -> AsyncIterator[Gateway]:
    """A client of the shared gateway with a test key."""
    async with _client(gateway_app, gateway_url, TEST_API_KEY) as client:
        yield client


@pytest.fixture(scope="module")
def open_gateway(settings: GatewaySettings) -> OpenGateway:
    """Opens another gateway, by default without `background` work; yields a client with the API key."""

    @asynccontextmanager
    async def open_it(*, background: bool = False, **changed: object) -> AsyncIterator[Gateway]:
        async with (
            open_app(msgspec.structs.replace(settings, **changed), background=background) as app,
            serving(app, free_port()) as url,
            _client(app, url) as client,
        ):
            yield client

    return open_it
