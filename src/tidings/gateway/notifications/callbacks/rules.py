"""Rules for endpoints: who can see them, which URLs are allowed, and how long events are retried."""

import random
from dataclasses import dataclass
from datetime import timedelta

from tidings.contracts.callbacks import CallbackEndpoint, NewCallbackEndpoint
from tidings.gateway.access.credentials.visibility import owner_filter_for
from tidings.gateway.notifications.callbacks.store import ENDPOINT, EndpointStore
from tidings.gateway.settings import GatewaySettings
from tidings.kit.errors import Unprocessable, invalid_field
from tidings.kit.http.resources import Resource
from tidings.kit.security.auth import Principal
from tidings.kit.security.outbound import ForbiddenAddress, checked_url

DELIVERY = Resource("callback delivery", code="unknown_callback_delivery")
JITTER = 0.2
_random = random.SystemRandom()


@dataclass(frozen=True, slots=True)
class CallbackPolicy:
    """Limits and delays of callbacks.

    `retry_delays` are the seconds after the first, second, … failure of an event. After `breaker_failures`
    failed attempts in a row, an endpoint is paused for up to `cooldown`, and then tried with one event at a
    time. After `suspend_after` without a success, it is suspended.
    """

    hosts: frozenset[str]
    retry_delays: tuple[float, ...]
    seconds: float
    cooldown: timedelta
    suspend_after: timedelta
    concurrency: int
    """The most open requests to one endpoint, over all gateways."""
    breaker_failures: int = 5
    overlap: timedelta = timedelta(hours=24)
    """How long a replaced secret continues to sign beside the new one."""

    def delay_after(self, attempt: int, retry_after: float | None) -> float | None:
        """Seconds until the attempt after the `attempt`-th; None if that was the last one.

        An endpoint may ask for up to twice the usual delay (`retry_after`, seconds), but not for a shorter or
        longer one: a single response must not hold an event back permanently. Without `retry_after`, the
        delay varies by 20 %.
        """
        if attempt > len(self.retry_delays):
            return None
        usual = self.retry_delays[attempt - 1]
        if retry_after is not None:
            return min(max(usual, retry_after), 2 * usual)
        return usual * _random.uniform(1 - JITTER, 1 + JITTER)


def policy_of(settings: GatewaySettings) -> CallbackPolicy:
    """Build the limits and retry delays of callbacks from the settings."""
    return CallbackPolicy(
        hosts=frozenset(settings.callback_hosts),
        retry_delays=settings.callback_retry_delays,
        seconds=settings.callback_seconds,
        cooldown=timedelta(seconds=settings.callback_rest_seconds),
        suspend_after=timedelta(hours=settings.callback_suspend_hours),
        concurrency=settings.callback_concurrency,
    )


def owner_of(new: NewCallbackEndpoint, caller: Principal) -> str:
    """The API key whose notifications a new endpoint receives events about.

    Raises:
        Unprocessable: the endpoint is for another API key, and the caller lacks the scope `*` or uses a test
            key.
    """
    if new.owner is None or str(new.owner) == caller.owner:
        return caller.owner
    if owner_filter_for(caller) is not None:
        message = "Only a live API key with the scope `*` can add an endpoint for another API key"
        raise invalid_field("$.owner", message)
    return str(new.owner)


EXEMPTION = "To allow a receiver in your own network, add its host:port to TIDINGS_CALLBACK_HOSTS"


def check_address(url: str, hosts: frozenset[str]) -> None:
    """Check that a callback URL is safe to post to.

    `hosts` lists trusted `host:port` values, which may have private addresses and use plain http.

    Raises:
        Unprocessable: the address is not public, uses http and is not in `hosts`, or contains a password.
    """
    try:
        parsed = checked_url(url, hosts)
    except ForbiddenAddress as error:
        raise _forbidden_url_error(f"{error}. {EXEMPTION}") from error
    if parsed.user is not None or parsed.password is not None:
        raise _forbidden_url_error(
            "Remove the user name and password from the URL, because everyone who can list "
            "endpoints would see them"
        )
    if parsed.scheme != "https" and f"{parsed.host_subcomponent}:{parsed.port}" not in hosts:
        raise _forbidden_url_error(
            f"Use https for {parsed.host_subcomponent}:{parsed.port}, because callbacks contain "
            f"personal data. {EXEMPTION}"
        )


def _forbidden_url_error(message: str) -> Unprocessable:
    return invalid_field(
        "$.url", f"This URL cannot be a callback endpoint. {message}", code="forbidden_address"
    )


async def find_endpoint(principal: Principal, store: EndpointStore, endpoint_id: str) -> CallbackEndpoint:
    """Find the endpoint with the id in the path.

    Raises:
        NotFound: there is no such endpoint, or it belongs to another API key.
    """
    found = await store.find(ENDPOINT.id_of(endpoint_id), owner_filter_for(principal))
    return ENDPOINT.found(found, endpoint_id)
