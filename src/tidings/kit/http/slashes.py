"""Supports slashes in ids that callers chose.

In a path, they are written as `%2F`, which does not end a segment (RFC 3986, section 3.3). But servers decode
a path before routing, and lose the difference.
"""

from typing import Any
from urllib.parse import quote, unquote

from litestar.enums import ScopeType
from litestar.types import ASGIApp, Receive, Scope, Send

_SLASH = "\ufdd0"
"""Replaces an encoded slash during routing. Unicode reserves this code point for such uses."""
_PARAMETER = "\ufdd1"
"""Ends a segment during routing, so that it matches no fixed segment of a route."""
_RESTORED = str.maketrans({_SLASH: "/", _PARAMETER: ""})


def keep_slashes(app: ASGIApp) -> ASGIApp:
    """Middleware around the router, so that an encoded slash does not end a segment."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == ScopeType.HTTP and b"%2f" in scope["raw_path"].lower():
            path = scope["raw_path"].replace(b"%2f", b"%2F").split(b"%2F")
            scope["path"] = _SLASH.join(unquote(part.decode("latin-1")) for part in path)
        await app(scope, receive, send)

    return middleware


def route_as_parameter(scope: Scope, prefix: str) -> None:
    """Make the last segment of a path's prefix match a parameter, although a route has it as a fixed one."""
    scope["path"] = scope["path"].replace(prefix, prefix + _PARAMETER, 1)
    scope["raw_path"] = scope["raw_path"].replace(prefix.encode(), quote(prefix + _PARAMETER).encode(), 1)


def restore_parameter(value: str) -> str:
    """A decoded segment of a path, as its handler gets it."""
    return value.translate(_RESTORED)


def restore_slashes(scope: Scope) -> None:
    """After routing, restore the slashes in the path's parameters."""
    if _SLASH in scope["path"] or _PARAMETER in scope["path"]:
        scope["path"] = scope["path"].translate(_RESTORED)
        routed: dict[str, Any] = scope["path_params"]  # a parameter for the rest of a path is not a str
        scope["path_params"] = {
            name: restore_parameter(value) if isinstance(value, str) else value
            for name, value in routed.items()
        }
