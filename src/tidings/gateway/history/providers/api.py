"""The HTTP side of how providers do."""

from datetime import UTC, datetime, timedelta

from litestar.di import NamedDependency

from tidings.contracts.codes import Channel, ErrorOwner, Priority, Reason
from tidings.contracts.providers import (
    BreakerState,
    BudgetLeft,
    ChannelStates,
    LanePlace,
    ProviderHealth,
    ProviderRefusal,
    ProviderState,
    ProviderStates,
    RecentCalls,
)
from tidings.gateway.history.providers.client import ProviderReader
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import requires

_AT = datetime(2026, 1, 31, 12, tzinfo=UTC)
_RESPONSE = "451 4.3.2 Please try again later"
_EXAMPLE = ProviderStates(
    checked_at=_AT,
    channels=[
        ChannelStates(
            channel=Channel.EMAIL,
            workers=3,
            providers=[
                ProviderState(
                    channel=Channel.EMAIL,
                    name="relay",
                    kind="smtp",
                    address="relay.example.com:587",
                    health=ProviderHealth.DOWN,
                    state=BreakerState.OPEN,
                    reason=Reason.PROVIDER_UNAVAILABLE,
                    detail=f"5 failures in a row, the last one: {_RESPONSE}",
                    remedy="Look at its status page, and check that this machine can connect to it",
                    since=_AT - timedelta(minutes=2),
                    until=_AT + timedelta(seconds=40),
                    workers=3,
                    resting=["email-1:7", "email-2:7"],
                    lanes=[LanePlace(lane=Priority.NORMAL, position=1, share=0.75)],
                    budget=BudgetLeft(per_day=50_000, left_today=12_345),
                    recent=RecentCalls(
                        seconds=300, calls=1_200, failures=31, share=0.75, median_latency=42, p95_latency=180
                    ),
                    last_refusal=ProviderRefusal(
                        at=_AT - timedelta(seconds=20), owner=ErrorOwner.OUTAGE, detail=_RESPONSE
                    ),
                )
            ],
        )
    ],
)


routes = Routes("/v1/providers", guards=[requires("metrics:read")], tags=["diagnosis"])


@routes.get(summary="Check the health of the providers", operation_class=example_of(response_body=_EXAMPLE))
async def read_providers(provider_reader: NamedDependency[ProviderReader]) -> ProviderStates:
    """Returns each provider's state, budget, failures and latency, as all workers see them.

    The data is at most five seconds old. Nothing is sent to a provider.
    """
    return await provider_reader.read()
