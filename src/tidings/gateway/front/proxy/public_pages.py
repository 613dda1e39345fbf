"""`/unsubscribe/…` and `/preferences/…`: pages of the user service for recipients, who hold no API key.

The path itself is the credential; the user service checks it.
"""

from typing import Any
from urllib.parse import quote, urlencode
from uuid import UUID

import aiohttp
import structlog
from litestar import Request, route
from litestar.di import NamedDependency
from litestar.handlers import HTTPRouteHandler
from litestar.params import FromPath
from litestar.response.base import ASGIResponse

from tidings.client.internal.links import UNSUBSCRIBED_FROM
from tidings.gateway.front.proxy.forwarding import Forwarder, ForwardingPolicy
from tidings.gateway.history.results.reactions import Unsubscriptions
from tidings.kit.errors import Unavailable
from tidings.kit.http.durability import FORWARDS
from tidings.kit.http.requests import UNLOGGED_PATH

TIMEOUT = aiohttp.ClientTimeout(total=10)
MAX_FORM_BYTES = 64 * 1024
QUERY_FLAGS = ("resume", "saved")
"""They tell a page what its form has just done. The rest of a query may come from a mail program."""
REQUEST_HEADERS = ("accept-language", "sec-fetch-mode")
RESPONSE_HEADERS = (
    "cache-control",
    "content-language",
    "content-security-policy",
    "content-type",
    "referrer-policy",
    "retry-after",
    "x-content-type-options",
    "x-robots-tag",
)

# Plain text, because the texts in the recipient's language are in the user service, which is down.
_UNAVAILABLE = b"This page is not available just now. Please try again in a few minutes.\n"

log = structlog.get_logger(__name__)


def public_page_route(page: str) -> HTTPRouteHandler:
    @route(
        f"/{page}/{{token:str}}",
        http_method=["GET", "POST"],
        status_code=200,
        include_in_schema=False,
        request_max_body_size=MAX_FORM_BYTES,
        opt={**FORWARDS, UNLOGGED_PATH: True},
    )
    async def show(
        token: FromPath[str],
        request: Request[Any, Any, Any],
        forwarder: NamedDependency[Forwarder],
        unsubscriptions: NamedDependency[Unsubscriptions],
    ) -> ASGIResponse:
        query = urlencode({name: 1 for name in QUERY_FLAGS if name in request.query_params})
        policy = ForwardingPolicy(
            service="users",
            path=f"/{page}/{quote(token, safe='')}{query and f'?{query}'}",
            headers={name: request.headers[name] for name in REQUEST_HEADERS if name in request.headers},
            response_headers=(*RESPONSE_HEADERS, "location", "set-cookie", UNSUBSCRIBED_FROM),
            timeout=TIMEOUT,
        )
        await request.body()  # slow callers do not count against the service's time limit
        try:
            response = await forwarder.forward(request, policy)
        except Unavailable as error:
            log.warning("public_page_unavailable", page=page, error=repr(error.__cause__))
            headers = {"Retry-After": "60", "Cache-Control": "no-store"}
            return ASGIResponse(body=_UNAVAILABLE, status_code=503, media_type="text/plain", headers=headers)
        if notification_id := response.headers.get(UNSUBSCRIBED_FROM):
            del response.headers[UNSUBSCRIBED_FROM]
            try:
                await unsubscriptions.add(UUID(notification_id))
            except Unavailable:  # the recipient has unsubscribed, and has to be told so
                log.warning("unsubscription_not_counted", notification_id=notification_id)
        return response

    return show


PUBLIC_PAGES = [public_page_route("unsubscribe"), public_page_route("preferences")]
