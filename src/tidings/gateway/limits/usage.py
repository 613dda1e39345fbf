"""Charges a request to its caller's limits."""

from asyncio import Future
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

import msgspec
from msgspec.structs import replace
from prometheus_client import Counter

from tidings.contracts.codes import Channel
from tidings.gateway.limits.counters import Charge, Counters, LimitVerdict, Standing
from tidings.gateway.limits.rules import Policies
from tidings.kit.auth import Principal
from tidings.kit.errors import TooManyRequests
from tidings.kit.http.service import Check

REFUSED = Counter("tidings_limits_refused_total", "Requests rejected because a limit was used up", ["limit"])


@dataclass(frozen=True, slots=True)
class CallerLimits:
    """The limits of all callers. Without Redis there are no `counters`, and nothing is limited."""

    counters: Counters | None
    policies: Policies

    @property
    def checks(self) -> dict[str, Check]:
        """The dependencies that `/health/ready` checks."""
        return {} if self.counters is None else {"redis": self.counters.ping}


@dataclass(slots=True)
class RateLimitUsage:
    """Charges a request, and each notification in it, to the caller's limits.

    If `request_counted` is set, only notifications are left to count. `standings` maps the names of limits to
    their state at the last check. Requests from Tidings' own services are not limited.
    """

    limits: CallerLimits
    caller: Principal
    request_counted: bool = False
    standings: dict[str, Standing] = field(default_factory=dict)

    async def count_request(self) -> None:
        """Count the request, unless it was counted before.

        Raises:
            TooManyRequests: a limit is used up.
        """
        await self._count(self._for_request())

    async def settle(self) -> None:
        """Count the request if it was rejected before it was counted, because it could not be read."""
        if not self.request_counted:
            with suppress(TooManyRequests):  # the response says what is wrong with it
                await self.count_request()

    async def look(self) -> None:
        """Count the request, and read the caller's other limits."""
        limits = [limit for limit in self.limits.policies.notification if limit.per == "key"]
        await self._count([*self._for_request(), *(Charge(limit, self.caller.owner, 0) for limit in limits)])

    async def look_for(self, user_id: str, channels: Sequence[Channel]) -> Standing | None:
        """The limit that would reject notifications to a user on these channels. Only the request is counted.

        Raises:
            TooManyRequests: a limit on requests is used up.
        """
        requests = self._for_request()
        charges = self._for_notifications(user_id, channels)
        verdict = await self._count([*requests, *(replace(charge, amount=0) for charge in charges)])
        if verdict is None:  # nothing is limited at the moment
            return None
        standings = zip(charges, verdict.standings[len(requests) :], strict=True)
        return next((standing for charge, standing in standings if standing.left < charge.amount), None)

    async def count_notifications(self, user_id: str, channels: Sequence[Channel]) -> "CountedNotifications":
        """Count the request and a notification on each channel to one user: all of them, or none.

        Raises:
            TooManyRequests: a limit is used up.
        """
        return await self.start_count(user_id, channels).finish()

    def start_count(self, user_id: str | None, channels: Sequence[Channel]) -> "RunningCount":
        """Start to count notifications, so that several requests can share a round trip to Redis.

        Without a user, only the request is counted.
        """
        notifications = [] if user_id is None else self._for_notifications(user_id, channels)
        return RunningCount(self, notifications, self._start([*self._for_request(), *notifications]))

    async def _count(self, charges: Sequence[Charge]) -> LimitVerdict | None:
        return await self.finish(self._start(charges))

    def _start(self, charges: Sequence[Charge]) -> Future[LimitVerdict | None] | None:
        self.request_counted = True
        counters = None if self.caller.kind == "service" else self.limits.counters
        return counters.count(charges) if counters and charges else None

    async def finish(self, count: Future[LimitVerdict | None] | None) -> LimitVerdict | None:
        """Wait for a count, and note the state of each limit.

        Raises:
            TooManyRequests: a limit is used up.
        """
        verdict = None if count is None else await count
        if verdict:
            self.standings |= {standing.limit.name: standing for standing in verdict.standings}
            if verdict.refused:
                raise _refusal(verdict.refused)
        return verdict

    def _for_request(self) -> list[Charge]:
        if self.request_counted:
            return []
        policies = self.limits.policies
        limits = policies.own if self.caller.kind == "recipient" else policies.request
        return [Charge(limit, self.caller.owner, 1, alone=True) for limit in limits]

    def _for_notifications(self, user_id: str, channels: Sequence[Channel]) -> list[Charge]:
        owner, charges = self.caller.owner, []
        for limit in self.limits.policies.notification:
            if limit.per == "key":
                charges.append(Charge(limit, owner, len(channels)))
            else:
                charges += [Charge(limit, f"{owner}:{channel}:{user_id}", 1) for channel in channels]
        return charges


class RunningCount(msgspec.Struct, frozen=True):
    """A request and its notifications that are being counted."""

    usage: RateLimitUsage
    notifications: Sequence[Charge]
    verdict: Future[LimitVerdict | None] | None

    async def finish(self) -> "CountedNotifications":
        """The counted notifications.

        Raises:
            TooManyRequests: a limit is used up.
        """
        verdict = await self.usage.finish(self.verdict)
        return CountedNotifications(self.usage.limits.counters, self.notifications if verdict else [])


class CountedNotifications(msgspec.Struct, frozen=True):
    """Notifications that were counted."""

    counters: Counters | None
    charges: Sequence[Charge]

    def refund(self) -> None:
        """Refund the notifications of a repeated request, in the background."""
        if self.counters and self.charges:
            self.counters.count_later([replace(charge, amount=-charge.amount) for charge in self.charges])


def _refusal(refused: Standing) -> TooManyRequests:
    limit = refused.limit
    REFUSED.labels(limit.name).inc()
    seconds = max(1, refused.seconds)
    return TooManyRequests(
        f"The limit `{limit.name}` is used up: {limit.quota:,} {limit.words}. Try again in {seconds:,} s",
        code="rate_limited",
        limit=limit.name,
        retry_after=seconds,
    )


async def count_together(
    requests: Iterable[tuple[RateLimitUsage, str | None, Sequence[Channel]]],
) -> list[CountedNotifications | TooManyRequests]:
    """Count several requests, each with its notifications to one user, in one round trip to Redis.

    Without a user, only the request is counted. A request whose limit is used up gets its own error.
    """
    results: list[CountedNotifications | TooManyRequests] = []
    for count in [usage.start_count(user_id, channels) for usage, user_id, channels in requests]:
        try:
            results.append(await count.finish())
        except TooManyRequests as error:
            results.append(error)
    return results
