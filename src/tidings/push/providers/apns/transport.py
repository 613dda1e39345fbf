"""Sends requests to one server over one connection, and classifies those without a response."""

import asyncio
import ssl
from collections.abc import Mapping
from urllib.parse import urlsplit

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Refused
from tidings.delivery.providers.http import MAX_CONNECT_TIMEOUT, ApiReply
from tidings.push.providers.apns.connection import Http2Connection, Lost, Unprocessed

TRIES = 2
"""A request that the server has certainly not processed is sent once more, on a new connection."""
QUIET_SECONDS = 15.0
PONG_SECONDS = 3.0


class Transport:
    """Posts to one server. Apple wants the connection to stay open, and accepts many parallel requests.

    If the server was silent for `quiet_seconds`, the connection is tested before the next request.
    """

    def __init__(
        self, provider: str, url: str, seconds: float, *, quiet_seconds: float = QUIET_SECONDS
    ) -> None:
        self._provider = provider
        self._seconds = seconds
        self._quiet_seconds = quiet_seconds
        parts = urlsplit(url)
        self._scheme = parts.scheme
        self._authority = parts.netloc
        self._host = parts.hostname or ""
        self._port = parts.port or (443 if parts.scheme == "https" else 80)
        self._tls = _create_tls_context() if parts.scheme == "https" else None
        self._connection: Http2Connection | None = None
        self._connecting = asyncio.Lock()

    async def post(self, path: str, *, body: bytes, headers: Mapping[str, str]) -> ApiReply | Refused:
        """Send one request.

        If it was certainly not processed, that is an outage; otherwise it is ambiguous.
        """
        unprocessed: Exception | None = None
        for _ in range(TRIES):
            try:
                connection = await self._ensure_connection()
            except (OSError, TimeoutError) as error:
                return Refused(self._provider, ErrorOwner.OUTAGE, f"APNs cannot be reached: {error!r}")
            try:
                return await connection.request(path, headers, body, seconds=self._seconds)
            except Unprocessed as error:
                unprocessed = error
            except Lost as error:
                return Refused(self._provider, ErrorOwner.AMBIGUOUS, f"The answer was lost: {error}")
        return Refused(self._provider, ErrorOwner.OUTAGE, f"APNs took no request: {unprocessed}")

    async def close(self) -> None:
        if self._connection is not None:
            await self._connection.close()

    async def _ensure_connection(self) -> Http2Connection:
        async with self._connecting:
            if self._connection is None or not await self._is_usable(self._connection):
                self._connection = await self._open_connection()
            return self._connection

    async def _is_usable(self, connection: Http2Connection) -> bool:
        quiet_for = asyncio.get_running_loop().time() - connection.heard_at
        if not connection.takes_more or quiet_for < self._quiet_seconds:
            return connection.takes_more
        if await connection.lives(seconds=min(PONG_SECONDS, self._seconds / 2)):
            return True
        connection.retire()
        return False

    async def _open_connection(self) -> Http2Connection:
        loop = asyncio.get_running_loop()
        async with asyncio.timeout(min(MAX_CONNECT_TIMEOUT, self._seconds)):
            transport, connection = await loop.create_connection(
                lambda: Http2Connection(self._scheme, self._authority), self._host, self._port, ssl=self._tls
            )
            try:
                await connection.ready
            except BaseException:
                transport.abort()
                raise
        return connection


def _create_tls_context() -> ssl.SSLContext:
    context = ssl.create_default_context()
    context.set_alpn_protocols(["h2"])
    return context
