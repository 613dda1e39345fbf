"""Applies rate limits to all authenticated requests, and adds headers with the remaining quotas."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from litestar import Request
from litestar.connection import ASGIConnection
from litestar.types import ASGIApp, Message, Receive, Scope, Send

from tidings.gateway.access.limits.counters import RateLimitCounters
from tidings.gateway.access.limits.rules import policies_of
from tidings.gateway.access.limits.usage import CallerLimits, RateLimitUsage
from tidings.gateway.settings import GatewaySettings
from tidings.kit.redis.cache import dedicated_connection, open_redis
from tidings.kit.security.auth import Principal

COUNTS_ITSELF = "counts_itself"
"""Option of routes that count the request together with its notifications, in one round trip."""


@asynccontextmanager
async def open_limits(settings: GatewaySettings) -> AsyncIterator[CallerLimits]:
    """Open the limits from the settings, counted in Redis. Without Redis, nothing is limited."""
    policies = policies_of(settings)
    if settings.cache_url is None:
        yield CallerLimits(None, policies)
        return
    async with open_redis(settings.cache_url) as pool, dedicated_connection(pool, like_pool=True) as redis:
        counters = RateLimitCounters(redis, timeout=settings.limit_patience)
        try:
            yield CallerLimits(counters, policies)
        finally:
            await counters.finish()


async def count_request(limits: CallerLimits, request: Request[Principal | None, Any, Any]) -> None:
    """Count an authenticated request. It runs in `before_request`: after the guards, before the body is read.

    Raises:
        TooManyRequests: the caller sends too many requests.
    """
    caller = request.scope.get("user")
    if caller is None:  # the route is open to everyone
        return
    usage = RateLimitUsage(limits, caller)
    request.scope["state"]["usage"] = usage
    if not request.route_handler.opt.get(COUNTS_ITSELF):
        await usage.count_request()


def usage_of(connection: ASGIConnection[Any, Any, Any, Any]) -> RateLimitUsage:
    """The object that charges the current request to its caller's rate limits."""
    usage: RateLimitUsage = connection.scope["state"]["usage"]
    return usage


def add_rate_limit_headers(app: ASGIApp) -> ASGIApp:
    """Middleware that adds the remaining quota of each counted limit to the response headers."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        async def send_with_limits(message: Message) -> None:
            # By now, the request may have been charged.
            if message["type"] == "http.response.start" and (usage := scope["state"].get("usage")):
                await usage.ensure_request_counted()
                message = {**message, "headers": [*message["headers"], *rate_limit_headers(usage)]}
            await send(message)

        await app(scope, receive, send_with_limits)

    return middleware


def rate_limit_headers(usage: RateLimitUsage) -> list[tuple[bytes, bytes]]:
    """The headers for all limits that were counted."""
    statuses = usage.statuses.values()
    if not statuses:
        return []
    policies = ", ".join([one.limit.policy for one in statuses])
    left = ", ".join([f'"{one.limit.name}";r={one.left};t={one.seconds}' for one in statuses])
    return [(b"ratelimit-policy", policies.encode()), (b"ratelimit", left.encode())]
