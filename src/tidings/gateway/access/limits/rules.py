"""The limits that exist."""

from dataclasses import dataclass
from functools import cached_property
from typing import Literal

from tidings.contracts.limits import LimitName
from tidings.gateway.settings import GatewaySettings

Basis = Literal["key", "recipient"]


@dataclass(frozen=True)
class Limit:
    """At most `quota` in `window` seconds, for each API key or for each recipient of a key.

    A rolling window always ends now. The others begin at multiples of `window` since 1970, so that a day is a
    day in UTC.
    """

    name: LimitName
    quota: int
    window: int
    words: str
    """The counted unit, for people: "requests in 10 s"."""
    per: Basis = "key"
    rolling: bool = True

    @cached_property
    def counter(self) -> str:
        """The prefix of the Redis keys that count usage for this rate limit.

        It contains the window's length, so counting restarts if that setting changes.
        """
        return f"{self.name}:{self.window}:"

    @cached_property
    def policy(self) -> str:
        """The item in `RateLimit-Policy` (draft-ietf-httpapi-ratelimit-headers-10)."""
        return f'"{self.name}";q={self.quota};w={self.window}'


@dataclass(frozen=True, slots=True)
class Policies:
    """The configured rate limits: on requests, on notifications, and on requests with a recipient's token."""

    request: tuple[Limit, ...]
    notification: tuple[Limit, ...]
    own: tuple[Limit, ...]


def policies_of(settings: GatewaySettings) -> Policies:
    """Build the rate limits from the settings; 0 turns a limit off."""
    burst = settings.limit_burst_seconds
    requests = settings.limit_requests_per_second * burst
    to_one = "notifications to one user on one channel in an hour"
    every = (
        Limit("requests", requests, burst, f"requests in {burst} s"),
        Limit("notifications", settings.limit_notifications_per_minute, 60, "notifications in a minute"),
        Limit("recipient", settings.limit_recipient_per_hour, 3_600, to_one, per="recipient"),
        Limit("day", settings.limit_notifications_per_day, 86_400, "notifications in a day", rolling=False),
    )
    chosen = [limit for limit in every if limit.quota]
    own = settings.limit_own_requests_per_minute
    return Policies(
        tuple(limit for limit in chosen if limit.name == "requests"),
        tuple(limit for limit in chosen if limit.name != "requests"),
        (Limit("own_requests", own, 60, "requests in a minute"),) if own else (),
    )
