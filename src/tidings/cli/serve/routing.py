"""Passes each request on the public port to its service (docs/design/storage-and-security.md)."""

import re
from collections.abc import Mapping
from http import HTTPStatus
from urllib.parse import urlsplit

import msgspec
from litestar import Litestar
from litestar.response.base import ASGIResponse
from litestar.types import Message, Receive, Scope, Send
from litestar.utils import normalize_path

from tidings.cli.installation.serve_listeners import PUBLIC
from tidings.kit.errors import Problem
from tidings.kit.http.monitoring import Health, check_readiness
from tidings.kit.telemetry.logs import current_service

_PUBLIC_PATHS = {
    "gateway": re.compile(
        r"/(v1|unsubscribe|preferences|e|webhooks|inbox)/|/(\.well-known/jwks\.json|metrics)\Z"
    ),
    "push": re.compile(r"/webpush/"),
}
_PRIVATE_PATHS = re.compile(r"/(health|internal|metrics|schema)(/|\Z)")
"""The console gets all other paths, but not these, which every service has."""
_HEALTH_PATHS = frozenset({"/health", "/health/live", "/health/ready"})
_NO_SCRIPTS = (b"content-security-policy", b"script-src 'none'")
_NO_SNIFFING = (b"x-content-type-options", b"nosniff")
_NOT_FOUND = Problem(
    title=HTTPStatus.NOT_FOUND.phrase,
    status=HTTPStatus.NOT_FOUND,
    code="no_such_path",
    detail="This path is not public here. The API is described in docs/reference/api",
)
_NO_CONSOLE = (
    "This path is not public here. TIDINGS_PUBLIC_URL has a path, below which the console cannot run. "
    "Remove that path, or set TIDINGS_CONSOLE_URL"
)


class PublicRouter:
    """The ASGI application of the public port. `apps` are the applications of the services, by name."""

    def __init__(self, apps: Mapping[str, Litestar], *, public_url: str, console_url: str) -> None:
        self._apps = apps
        self._has_console = "console" in apps and bool(console_url)
        self._console_host = _normalise_host(urlsplit(console_url).netloc)
        self._is_host_shared = self._console_host == _normalise_host(urlsplit(public_url).netloc)
        self._not_found = _NOT_FOUND
        if "console" in apps and not console_url and urlsplit(public_url).path.strip("/"):
            self._not_found = msgspec.structs.replace(_NOT_FOUND, detail=_NO_CONSOLE)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        path = normalize_path(scope["path"])  # as the services do before they look for a route
        service = self._choose_service(path, scope)
        if service is None:
            response = (
                await self._report_health(path) if path in _HEALTH_PATHS else _reject_path(self._not_found)
            )
            await response(scope, receive, send)
            return
        current_service.set(service)
        scope["client"] = None  # a proxy on this machine must not make its callers local
        if service == "gateway":
            # The console's session shares this origin. Only the console may see it, or run scripts.
            scope["headers"] = [header for header in scope["headers"] if header[0] != b"cookie"]
            send = _forbid_scripts(send)
        await self._apps[service](scope, receive, send)

    def _choose_service(self, path: str, scope: Scope) -> str | None:
        for service, paths in _PUBLIC_PATHS.items():
            if paths.match(path):
                return service
        if not self._has_console or _PRIVATE_PATHS.match(path):
            return None
        host = dict(scope["headers"]).get(b"host", b"").decode("latin-1")
        return "console" if self._is_host_shared or _normalise_host(host) == self._console_host else None

    async def _report_health(self, path: str) -> ASGIResponse:
        """The gateway's health without its checks, which name internal hosts and weak settings."""
        if path == "/health/live":
            return ASGIResponse(body=msgspec.json.encode(Health(status="pass", service=PUBLIC)))
        readiness = await check_readiness(self._apps["gateway"].state)
        health = Health(status=readiness.content.status, service=PUBLIC)
        return ASGIResponse(body=msgspec.json.encode(health), status_code=readiness.status_code)


def _normalise_host(host: str) -> str:
    return host.lower().removesuffix(":443").removesuffix(":80")


def _reject_path(problem: Problem) -> ASGIResponse:
    body = msgspec.json.encode(problem)
    return ASGIResponse(body=body, status_code=problem.status, media_type="application/problem+json")


def _forbid_scripts(send: Send) -> Send:
    """Add a policy to a response. Browsers apply it together with any policy that the response has."""

    async def send_with_policy(message: Message) -> None:
        if message["type"] == "http.response.start":
            others = [header for header in message["headers"] if header != _NO_SNIFFING]
            message = {**message, "headers": [*others, _NO_SCRIPTS, _NO_SNIFFING]}
        await send(message)

    return send_with_policy
