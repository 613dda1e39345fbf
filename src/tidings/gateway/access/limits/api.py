"""Requests about a caller's own limits."""

from litestar import Request
from litestar.datastructures import State
from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.openapi.spec import Example

from tidings.contracts.limits import Limits, LimitState
from tidings.gateway.access.limits.counters import RateLimitStatus
from tidings.gateway.access.limits.middleware import COUNTS_ITSELF, usage_of
from tidings.gateway.access.limits.rules import Limit
from tidings.gateway.access.limits.usage import CallerLimits
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import Principal, authenticated

_EXAMPLE = Limits(
    enforced=True,
    limits=[
        LimitState(name="requests", per="key", quota=50_000, window=10, remaining=49_998, resets_in=3),
        LimitState(
            name="notifications", per="key", quota=300_000, window=60, remaining=299_999, resets_in=41
        ),
        LimitState(name="recipient", per="recipient", quota=10_000, window=3_600),
    ],
)


routes = Routes("/v1/limits", guards=[authenticated], tags=["limits"])


@routes.get(
    opt={COUNTS_ITSELF: True},
    summary="Read your limits",
    responses={
        200: ResponseSpec(Limits, description="Your current limits", examples=[Example(value=_EXAMPLE)])
    },
    errors={403: None},  # any credential will do
)
async def read_limits(
    request: Request[Principal, None, State], limits: NamedDependency[CallerLimits]
) -> Limits:
    """Returns your credential's limits and what is left of them. This request counts too.

    Responses also have the headers `RateLimit-Policy` and `RateLimit` (draft-ietf-httpapi-ratelimit-headers),
    such as `"requests";q=50000;w=10` and `"requests";r=49998;t=4`. `q` is the quota in a window of `w`
    seconds, `r` is what is left, and `t` is the number of seconds until the window ends.

    A request counts one notification for each recipient and channel, also for a fallback and in required
    categories. A rejected or repeated request counts none. Schedules and access tokens count for their API
    key. Test keys have the same limits, and gateways with the same Redis share the counts.
    """
    usage = usage_of(request)
    await usage.read_limits()
    every = (*limits.policies.request, *limits.policies.notification)
    return Limits(
        enforced=bool(usage.statuses),
        limits=[_to_limit_state(limit, usage.statuses.get(limit.name)) for limit in every],
    )


def _to_limit_state(limit: Limit, status: RateLimitStatus | None) -> LimitState:
    return LimitState(
        name=limit.name,
        per=limit.per,
        quota=limit.quota,
        window=limit.window,
        remaining=status.left if status else None,
        resets_in=status.seconds if status else None,
    )
