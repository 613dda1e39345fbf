"""Lets callers write the slashes of a topic in a path as they are."""

import re

from litestar.enums import ScopeType
from litestar.types import ASGIApp, Receive, Scope, Send

_TOPIC = re.compile(rb"(?<=^/topics/).+(?=/followers/?$)")


def whole_topics(app: ASGIApp) -> ASGIApp:
    """Middleware that encodes the slashes of a topic, so that the router sees one segment."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == ScopeType.HTTP:
            scope["raw_path"] = _TOPIC.sub(lambda topic: topic[0].replace(b"/", b"%2F"), scope["raw_path"])
        await app(scope, receive, send)

    return middleware
