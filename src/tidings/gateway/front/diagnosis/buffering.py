"""Checks whether a proxy in front of the gateway holds back the inbox's stream.

The gateway requests a short stream of two parts from its own public address. A proxy that buffers delivers
both parts together.
"""

import asyncio
from collections.abc import AsyncGenerator, Iterable
from http import HTTPStatus
from typing import Final
from urllib.parse import urlsplit

import aiohttp
from litestar.response import Stream

from tidings.gateway.front.inbox.cors import PATH
from tidings.gateway.front.inbox.streams import EVENT_STREAM, HEADERS
from tidings.kit.diagnosis.check_runner import CHECK_TIMEOUT, DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.http.routes import Routes
from tidings.kit.production import is_reserved

PROBE_PATH: Final = f"{PATH}/stream/probe"
"""It is below the path of the stream, so that the same rules of a proxy apply."""
PAUSE_SECONDS: Final = 3.0

_FIRST: Final = b": first\n\n"
_LAST: Final = b": last\n\n"
_TIMEOUT: Final = aiohttp.ClientTimeout(total=CHECK_TIMEOUT - 0.5)
_SUBJECT: Final = Subject(Area.SERVICES, "inbox stream")


# There is no guard: the response contains nothing, and the gateway sends no credential to a public address.
routes = Routes(include_in_schema=False)


@routes.get(PROBE_PATH)
async def send_probe() -> Stream:
    """Stream two server-sent comments with a pause between them, to detect a proxy that buffers responses.

    The headers are those of the real inbox stream, so that a proxy treats both alike.
    """
    return Stream(_probe_chunks(), media_type=EVENT_STREAM, headers=HEADERS)


async def _probe_chunks() -> AsyncGenerator[bytes]:
    """Yield two chunks with a pause between them. A buffering proxy delivers both together."""
    yield _FIRST
    await asyncio.sleep(PAUSE_SECONDS)
    yield _LAST


def stream_buffering_check(session: aiohttp.ClientSession, public_url: str) -> DiagnosticCheck:
    """The diagnostic check that warns if a proxy at `public_url` buffers server-sent events.

    Reserved example domains are never called.
    """

    async def examine() -> Iterable[Finding]:
        if is_reserved(urlsplit(public_url).hostname or ""):
            return []
        url = public_url.rstrip("/") + PROBE_PATH
        try:
            async with session.get(url, timeout=_TIMEOUT, allow_redirects=False) as response:
                received = await response.content.readany() if response.status == HTTPStatus.OK else b""
        except (aiohttp.ClientError, TimeoutError) as error:
            return [
                _unchecked_finding(f"the gateway cannot reach TIDINGS_PUBLIC_URL ({type(error).__name__})")
            ]
        if not received.startswith(_FIRST):
            return [
                _unchecked_finding(f"TIDINGS_PUBLIC_URL did not return the stream (HTTP {response.status})")
            ]
        if _LAST not in received:
            return [_SUBJECT.ok("Events pass through TIDINGS_PUBLIC_URL without delay")]
        message = "A proxy at TIDINGS_PUBLIC_URL buffers the stream, so the bell shows new notifications late"
        remedy = "Turn off buffering for /v1/ in every proxy on the way (nginx: `proxy_buffering off`)"
        return [_SUBJECT.warning(message, remedy)]

    return DiagnosticCheck(_SUBJECT, examine)


def _unchecked_finding(reason: str) -> Finding:
    remedy = f"Run `curl -N` on {PROBE_PATH} at your public address. Its first line must appear immediately"
    return _SUBJECT.unknown(f"Buffering was not checked, because {reason}", remedy)
