"""The state of this worker's providers, as metrics for the alerts."""

from functools import partial
from typing import Any, Final

from prometheus_client import Gauge

from tidings.contracts.codes import Channel
from tidings.contracts.providers import BreakerState, ProviderHealth
from tidings.delivery.health.conditions import judge_provider
from tidings.delivery.routing.routes import Route

STATE = Gauge(
    "tidings_provider_state", "1 for the state that a provider is in", ["channel", "provider", "state"]
)
CREDENTIAL_REFUSED = Gauge(
    "tidings_provider_credential_refused",
    "1 while a provider refuses our credentials, a sender or many recipients: page an operator",
    ["channel", "provider"],
)
_NEED_OPERATOR: Final = frozenset(
    {ProviderHealth.CREDENTIALS_REJECTED, ProviderHealth.SENDER_REJECTED, ProviderHealth.RECIPIENTS_REJECTED}
)


def register_gauges(channel: Channel, route: Route[Any, Any]) -> None:
    """Register a provider's gauges. They are read at each scrape, because a pause ends without an event."""
    name = route.provider.name
    for state in BreakerState:
        STATE.labels(channel, name, state).set_function(partial(_is_in_state, route, state))
    CREDENTIAL_REFUSED.labels(channel, name).set_function(partial(_needs_operator, route))


def _is_in_state(route: Route[Any, Any], state: BreakerState) -> bool:
    return route.breaker.state is state


def _needs_operator(route: Route[Any, Any]) -> bool:
    return judge_provider(route).health in _NEED_OPERATOR
