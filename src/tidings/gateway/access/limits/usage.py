"""Charges a request to its caller's limits."""

from asyncio import Future, gather
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

import msgspec
from msgspec.structs import replace
from prometheus_client import Counter

from tidings.contracts.codes import Channel
from tidings.gateway.access.limits.counters import (
    COUNT_BATCH_SIZE,
    Charge,
    LimitVerdict,
    RateLimitCounters,
    RateLimitStatus,
)
from tidings.gateway.access.limits.rules import Policies
from tidings.kit.errors import ContentTooLarge, TooManyRequests
from tidings.kit.formats.chunks import in_chunks
from tidings.kit.http.service import Check
from tidings.kit.security.auth import Principal

FAR_FROM_LIMIT = 10_000
"""More requests than an API key makes while the recipient of one of them is looked up."""

REFUSED = Counter("tidings_limits_refused_total", "Requests rejected because a limit was used up", ["limit"])


@dataclass(frozen=True, slots=True)
class CallerLimits:
    """The limits of all callers. Without Redis there are no `counters`, and nothing is limited.

    `requests_left` is the rest of each API key's limit on requests, at its last count in this process.
    """

    counters: RateLimitCounters | None
    policies: Policies
    requests_left: dict[str, int] = field(default_factory=dict)

    @property
    def checks(self) -> dict[str, Check]:
        """The readiness checks that rate limits add to `/health/ready`: a ping of Redis, if it is used."""
        return {} if self.counters is None else {"redis": self.counters.ping}


@dataclass(slots=True)
class RateLimitUsage:
    """Charges a request, and each notification in it, to the caller's limits.

    If `request_counted` is set, only notifications are left to count. `statuses` maps the names of limits to
    their state at the last check. Requests from Tidings' own services are not limited.
    """

    limits: CallerLimits
    caller: Principal
    request_counted: bool = False
    statuses: dict[str, RateLimitStatus] = field(default_factory=dict)

    async def count_request(self) -> None:
        """Count the request, unless it was counted before.

        Raises:
            TooManyRequests: a limit is used up.
        """
        await self._count_charges(self._request_charges())

    @property
    def is_far_from_limit(self) -> bool:
        """Whether so many requests are left that this one can be counted later, with its notifications.

        Otherwise it must be counted first, so that a rejected request causes no other work.
        """
        return self.limits.requests_left.get(self.caller.owner, 0) >= FAR_FROM_LIMIT

    async def ensure_request_counted(self) -> None:
        """Charge the request to the rate limits if that has not happened yet, without rejecting it.

        This covers requests that have no notifications to count: they were rejected early, or are repeated.
        """
        if not self.request_counted:
            with suppress(TooManyRequests):  # the response says what is wrong with it
                await self.count_request()

    async def read_limits(self) -> None:
        """Count the request, and read the caller's other limits."""
        await self._count_charges([*self._request_charges(), *self._key_charges(0)])

    async def find_exhausted_limit(self, user_id: str, channels: Sequence[Channel]) -> RateLimitStatus | None:
        """Find a rate limit that would reject notifications to a user on `channels`, if there is one.

        The request is charged, but the notifications are not.

        Raises:
            TooManyRequests: a limit on requests is used up.
        """
        requests = self._request_charges()
        charges = self._notification_charges(user_id, channels)
        verdict = await self._count_charges([*requests, *(replace(charge, amount=0) for charge in charges)])
        if verdict is None:  # nothing is limited at the moment
            return None
        statuses = zip(charges, verdict.statuses[len(requests) :], strict=True)
        return next((status for charge, status in statuses if status.left < charge.amount), None)

    async def count_notifications(self, user_id: str, channels: Sequence[Channel]) -> CountedNotifications:
        """Count the request and a notification on each channel to one user: all of them, or none.

        Raises:
            TooManyRequests: a limit is used up.
        """
        return await self.start_count(user_id, channels).finish()

    async def count_fan_out(
        self, user_ids: Sequence[str], channels: Sequence[Channel], *, dry_run: bool = False
    ) -> CountedFanOut:
        """Charge a request with several recipients to the rate limits, once per user and channel.

        Users whose own limit is used up are not charged, and are listed in the result.

        A `dry_run` only counts the request.

        Raises:
            ContentTooLarge: `event_too_large`: they are more than a limit of the API key ever permits.
            TooManyRequests: a limit of the API key is used up, or those of all users are.
        """
        of_key = self._key_charges(len(user_ids) * len(channels))
        for charge in of_key if self.counters else ():
            if charge.amount > charge.limit.quota:
                raise _event_too_large_error(charge)
        await self.count_request()
        fan_out = CountedFanOut(self, channels)
        verdict = await self._count_charges([replace(one, amount=0) for one in of_key] if dry_run else of_key)
        for charge, status in zip(of_key, verdict.statuses, strict=True) if verdict and dry_run else ():
            if status.left < charge.amount:
                raise _rate_limited_error(status)
        fan_out.for_key = verdict is not None and not dry_run
        for user_id, own in (await self.count_per_user(user_ids, channels, 0 if dry_run else 1)).items():
            used_up = next((one for one in own.statuses if one.left < 1), None) if dry_run else own.refused
            if used_up:
                fan_out.limited[user_id] = used_up
            elif not dry_run:
                fan_out.for_users.add(user_id)
        await fan_out.refund(fan_out.limited)
        if len(fan_out.limited) == len(user_ids):
            raise _rate_limited_error(fan_out.limited[user_ids[0]])
        return fan_out

    async def count_per_user(
        self, user_ids: Sequence[str], channels: Sequence[Channel], amount: int
    ) -> dict[str, LimitVerdict]:
        """Charge `amount` notifications per channel to each user's rate limits; returns verdicts by user.

        Users go to Redis in batches, so that a long list does not block other requests.
        """
        verdicts: dict[str, LimitVerdict] = {}
        for chunk in in_chunks(user_ids, COUNT_BATCH_SIZE):
            counts = {
                user_id: count
                for user_id in chunk
                if (count := self._submit_charges(self._user_charges(user_id, channels, amount)))
            }
            found = await gather(*counts.values())
            verdicts |= {user_id: one for user_id, one in zip(counts, found, strict=True) if one}
        return verdicts

    def refund_key(self, count: int) -> None:
        """Refund notifications to the limits of the API key, in the background."""
        if count:
            CountedNotifications(self.counters, self._key_charges(count)).refund()

    @property
    def counters(self) -> RateLimitCounters | None:
        """The rate limit counters in Redis; None if the caller is not limited."""
        return None if self.caller.kind == "service" else self.limits.counters

    def start_count(self, user_id: str | None, channels: Sequence[Channel]) -> RunningCount:
        """Start to count notifications, so that several requests can share a round trip to Redis.

        Without a user, only the request is counted.
        """
        notifications = [] if user_id is None else self._notification_charges(user_id, channels)
        return RunningCount(
            self, notifications, self._submit_charges([*self._request_charges(), *notifications])
        )

    async def _count_charges(self, charges: Sequence[Charge]) -> LimitVerdict | None:
        return await self.finish(self._submit_charges(charges))

    def _submit_charges(self, charges: Sequence[Charge]) -> Future[LimitVerdict | None] | None:
        self.request_counted = True
        counters = self.counters
        return counters.count(charges) if counters and charges else None

    async def finish(self, count: Future[LimitVerdict | None] | None) -> LimitVerdict | None:
        """Wait for a pending rate limit check, and record each limit's remaining quota in `statuses`.

        Raises:
            TooManyRequests: a limit is used up.
        """
        verdict = None if count is None else await count
        if verdict:
            self.statuses |= {status.limit.name: status for status in verdict.statuses}
            if (first := verdict.statuses[0]).limit.name == "requests":
                self.limits.requests_left[self.caller.owner] = first.left
            if verdict.refused:
                raise _rate_limited_error(verdict.refused)
        return verdict

    def _request_charges(self) -> list[Charge]:
        """The rate limit charges for the request itself; empty if it was counted before."""
        if self.request_counted:
            return []
        policies = self.limits.policies
        limits = policies.own if self.caller.kind == "recipient" else policies.request
        return [Charge(limit, self.caller.owner, 1, alone=True) for limit in limits]

    def _notification_charges(self, user_id: str, channels: Sequence[Channel]) -> list[Charge]:
        """The charges for one user's notifications, to the limits of both the API key and the user."""
        owner = self.caller.owner
        charges = []
        for limit in self.limits.policies.notification:
            if limit.per == "key":
                charges.append(Charge(limit, owner, len(channels)))
            else:
                charges += [Charge(limit, f"{owner}:{channel}:{user_id}", 1) for channel in channels]
        return charges

    def _key_charges(self, count: int) -> list[Charge]:
        """The charges for `count` notifications to the API key's limits."""
        limits = self.limits.policies.notification
        return [Charge(limit, self.caller.owner, count) for limit in limits if limit.per == "key"]

    def _user_charges(self, user_id: str, channels: Sequence[Channel], amount: int) -> list[Charge]:
        """The charges to one user's limits, with `amount` on each channel."""
        charges = self._notification_charges(user_id, channels)
        return [Charge(one.limit, one.key, amount) for one in charges if one.limit.per != "key"]


@dataclass(slots=True)
class CountedFanOut:
    """The rate limit charges of a request with several recipients, kept so that they can be refunded.

    `for_key`: the API key was charged. `for_users` were charged too. `limited` users are over their limit.
    """

    usage: RateLimitUsage
    channels: Sequence[Channel]
    for_key: bool = False
    for_users: set[str] = field(default_factory=set)
    limited: dict[str, RateLimitStatus] = field(default_factory=dict)

    async def refund(self, user_ids: Collection[str]) -> None:
        """Refund the rate limit charges for the notifications to `user_ids`."""
        self.usage.refund_key(len(user_ids) * len(self.channels) if self.for_key else 0)
        await self.usage.count_per_user([one for one in user_ids if one in self.for_users], self.channels, -1)


class RunningCount(msgspec.Struct, frozen=True):
    """A rate limit check for a request and its notifications, whose Redis call is still pending."""

    usage: RateLimitUsage
    notifications: Sequence[Charge]
    verdict: Future[LimitVerdict | None] | None

    async def finish(self) -> CountedNotifications:
        """Wait for the result of the rate limit check, and return the charges.

        Raises:
            TooManyRequests: a limit is used up.
        """
        verdict = await self.usage.finish(self.verdict)
        return CountedNotifications(self.usage.limits.counters, self.notifications if verdict else [])


class CountedNotifications(msgspec.Struct, frozen=True):
    """The rate limit charges for a request's notifications, kept so that they can be refunded."""

    counters: RateLimitCounters | None
    charges: Sequence[Charge]

    def refund(self) -> None:
        """Refund the notifications of a repeated request, in the background."""
        if self.counters and self.charges:
            self.counters.count_later([replace(charge, amount=-charge.amount) for charge in self.charges])


def _event_too_large_error(charge: Charge) -> ContentTooLarge:
    limit = charge.limit
    error = ContentTooLarge(
        f"The request would create {charge.amount:,} notifications, but the limit `{limit.name}` is "
        f"{limit.quota:,} {limit.words}. Send it to fewer users at a time, or have the limit raised",
        code="event_too_large",
    )
    error.limit = limit.name
    return error


def _rate_limited_error(refused: RateLimitStatus) -> TooManyRequests:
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
