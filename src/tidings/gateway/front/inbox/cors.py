"""Lets pages of any website call these paths.

That is safe, because a browser adds no credential to such a request: there are no cookies.
"""

from http import HTTPStatus
from typing import Final

from litestar.enums import ScopeType
from litestar.types import ASGIApp, Message, Receive, Scope, Send

PATH: Final = "/v1/inbox"
_ANY_ORIGIN: Final = [
    (b"access-control-allow-origin", b"*"),
    (
        b"access-control-expose-headers",
        b"ETag, Retry-After, RateLimit, RateLimit-Policy, Tidings-Warning, X-Correlation-ID",
    ),
]
_PREFLIGHT: Final = [
    *_ANY_ORIGIN,
    (b"access-control-allow-methods", b"GET, PATCH, POST"),
    (b"access-control-allow-headers", b"Authorization, Content-Type, If-Match, If-None-Match, Traceparent"),
    (b"access-control-max-age", b"7200"),
    (b"content-length", b"0"),
]


def allow_any_origin(app: ASGIApp) -> ASGIApp:
    """Middleware that answers preflight requests, and allows every website to read the responses.

    Without the header, browsers would also hide the status of errors.
    """

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != ScopeType.HTTP or not _is_inbox_path(scope["path"]):
            await app(scope, receive, send)
        elif scope["method"] == "OPTIONS":
            await send(
                {"type": "http.response.start", "status": HTTPStatus.NO_CONTENT, "headers": _PREFLIGHT}
            )
            await send({"type": "http.response.body", "body": b"", "more_body": False})
        else:

            async def send_with_header(message: Message) -> None:
                if message["type"] == "http.response.start":
                    message = {**message, "headers": [*message["headers"], *_ANY_ORIGIN]}
                await send(message)

            await app(scope, receive, send_with_header)

    return middleware


def _is_inbox_path(path: str) -> bool:
    return path == PATH or path.startswith(f"{PATH}/")
