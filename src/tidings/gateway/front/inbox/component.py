"""`/inbox/tidings-inbox.js`: the bell for web pages, forwarded from the inbox service."""

from typing import Any
from urllib.parse import quote

import aiohttp
from litestar import Request, get
from litestar.di import NamedDependency
from litestar.params import FromPath
from litestar.response.base import ASGIResponse

from tidings.gateway.access.credentials.recipient_tokens import INBOX
from tidings.gateway.front.proxy.forwarding import Forwarder, ForwardingPolicy

TIMEOUT = aiohttp.ClientTimeout(total=10)
RESPONSE_HEADERS = (
    "access-control-allow-origin",
    "cache-control",
    "content-type",
    "etag",
    "x-content-type-options",
)


@get("/inbox/{name:str}", include_in_schema=False)
async def forward_module(
    name: FromPath[str], request: Request[Any, Any, Any], forwarder: NamedDependency[Forwarder]
) -> ASGIResponse:
    """Forward a file that needs no credential."""
    known = request.headers.get("if-none-match")
    policy = ForwardingPolicy(
        service=INBOX,
        path=f"/inbox/{quote(name, safe='')}",
        headers={"If-None-Match": known} if known else {},
        response_headers=RESPONSE_HEADERS,
        timeout=TIMEOUT,
    )
    return await forwarder.forward(request, policy)
