"""An httpx client for tests that send many requests over real connections."""

import io

import aiohttp
import httpx
import yarl

from support.timeouts import TIMEOUT


def http_client(base_url: str = "", **options: object) -> httpx.AsyncClient:
    """A client that needs half the CPU time of httpx's own, but reads each response to its end."""
    return httpx.AsyncClient(
        base_url=base_url, transport=_Aiohttp(), timeout=TIMEOUT, trust_env=False, **options
    )


class _Aiohttp(httpx.AsyncBaseTransport):
    def __init__(self) -> None:
        self._session = aiohttp.ClientSession(
            cookie_jar=aiohttp.DummyCookieJar(), auto_decompress=False, skip_auto_headers=["Content-Type"]
        )

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        sent = await request.aread()
        try:
            async with self._session.request(
                request.method,
                yarl.URL(str(request.url), encoded=True),
                headers=request.headers.multi_items(),
                data=io.BytesIO(sent) if sent else None,
                allow_redirects=False,
                timeout=aiohttp.ClientTimeout(sock_read=request.extensions["timeout"]["read"]),
            ) as response:
                received = httpx.ByteStream(await response.read())
                return httpx.Response(response.status, headers=response.raw_headers, stream=received)
        except aiohttp.ClientConnectorError as error:
            raise httpx.ConnectError(repr(error)) from error
        except aiohttp.ClientError as error:
            raise httpx.RemoteProtocolError(repr(error)) from error

    async def aclose(self) -> None:
        await self._session.close()
