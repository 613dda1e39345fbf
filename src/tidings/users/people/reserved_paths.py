"""Keeps users reachable whose external id is also the name of an operation, such as `identify`."""

import re

from litestar.enums import ScopeType
from litestar.types import ASGIApp, Receive, Scope, Send

from tidings.kit.http.slashes import route_as_parameter

_RESERVED = re.compile(r"(/v1)?/users/(identify|erase|confirm)(?=/|$)")


def route_reserved_ids(app: ASGIApp) -> ASGIApp:
    """Middleware that treats such a name as an id, except in the `POST` of its operation."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == ScopeType.HTTP and (found := _RESERVED.match(scope["path"])):
            rest = scope["path"][found.end() :].rstrip("/")
            if rest != "/dry-run" and (rest or scope["method"] != "POST"):
                route_as_parameter(scope, found[0])
        await app(scope, receive, send)

    return middleware
