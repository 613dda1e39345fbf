"""Files that browsers load from an installation and cache, such as scripts. They need no credential."""

import gzip
from collections.abc import Mapping
from hashlib import sha256
from http import HTTPStatus
from typing import Any

from litestar import Request, Response, get
from litestar.handlers import HTTPRouteHandler

from tidings.kit.http.entity_tags import tags_in
from tidings.kit.http.negotiation import list_accepted

JAVASCRIPT = "text/javascript"
SCRIPT_SECONDS = 3600
ANY_ORIGIN: Mapping[str, str] = {"Access-Control-Allow-Origin": "*"}
"""Browsers load modules, and data for scripts, from another origin only with this header."""


def public_file(
    path: str,
    content: bytes,
    media_type: str = JAVASCRIPT,
    *,
    seconds: int = SCRIPT_SECONDS,
    headers: Mapping[str, str] = ANY_ORIGIN,
) -> HTTPRouteHandler:
    """A route for a file that browsers may keep for this many `seconds`, compressed if they accept gzip."""
    compressed = gzip.compress(content, mtime=0)  # without the time, every process has the same ETag
    etags = {body: f'"{sha256(body).hexdigest()[:32]}"' for body in (content, compressed)}

    @get(path, include_in_schema=False)
    async def show(request: Request[Any, Any, Any]) -> Response[bytes]:
        accepts_gzip = "gzip" in list_accepted(request.headers.get("accept-encoding", ""))
        body = compressed if accepts_gzip else content
        sent = {
            "Cache-Control": f"public, max-age={seconds}",
            "ETag": etags[body],
            "Vary": "Accept-Encoding",
            "X-Content-Type-Options": "nosniff",
            **headers,
        }
        if etags[body] in tags_in(request.headers.get("if-none-match", "")):
            return Response(b"", status_code=HTTPStatus.NOT_MODIFIED, headers=sent)
        if accepts_gzip:
            sent["Content-Encoding"] = "gzip"
        return Response(body, media_type=media_type, headers=sent)

    return show
