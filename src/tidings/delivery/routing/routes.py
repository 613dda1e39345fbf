"""The providers of a channel, each with its circuit breaker and budget."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from math import inf

from redis.asyncio import Redis

from tidings.contracts.allowances import RANKED
from tidings.contracts.codes import Channel, Priority, Reason
from tidings.contracts.providers import BreakerState
from tidings.delivery.channel import Provider
from tidings.delivery.outcome import Held, ProviderResponse, Refused
from tidings.delivery.providers_file import Providers
from tidings.delivery.routing.breaker import LONGEST_PAUSE, CallPermit, is_provider_throttle
from tidings.delivery.routing.budget import MAX_BUDGET_WAIT, Budget
from tidings.delivery.routing.calls import CallLog
from tidings.delivery.routing.pings import CachedPing
from tidings.delivery.routing.scope import RejectionScope
from tidings.delivery.routing.throttle_queue import MAX_QUEUE_WAIT, ThrottleQueue
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now
from tidings.kit.jobs import Wakeup

SHORTEST_HOLD = 1.0
LONGEST_CREDENTIAL_HOLD = 60.0
"""A restart with the right password ends a pause, but cannot bring parked messages back sooner."""
DETAIL_CHARS = 300
AT_RATE_LIMIT = "it already gets as many messages as its rate limit allows"


@dataclass(eq=False, repr=False)
class Route[Content, Target]:
    """One provider with its breaker, its budget, the senders that it rejects, and recent calls.

    A route applies to messages of one `priority`, because lower priorities use up their budget sooner.
    """

    provider: Provider[Content, Target]
    scope: RejectionScope
    budget: Budget
    calls: CallLog
    queue: ThrottleQueue
    priority: Priority = Priority.CRITICAL
    sender: str = ""
    """The sender's address, in a `SenderRoute`."""

    def __post_init__(self) -> None:
        self.breaker = self.scope.breaker
        self.senders = self.scope.senders

    def for_lane(self, priority: Priority) -> Route[Content, Target]:
        """A copy of this route for another priority. Both share the provider, breaker and budget."""
        return Route(self.provider, self.scope, self.budget, self.calls, self.queue, priority=priority)

    def first_waiting_lane(self) -> Route[Content, Target]:
        """This provider's route for the highest priority that cannot send now; `self` if all can."""
        return next(
            (route for route in map(self.for_lane, self.budget.lanes) if route.seconds_until_ready()), self
        )

    def seconds_until_ready(self) -> float:
        """Seconds until the breaker and the budget let the provider be tried; 0 if it is not paused."""
        return max(self.breaker.seconds_until_ready(), self._seconds_until_lane_ready())

    def _seconds_until_lane_ready(self) -> float:
        """Seconds for which this priority waits, even if higher ones can use the provider."""
        held = self.scope.seconds_until_bulk() if self.priority is Priority.BULK else 0.0
        return max(held, self.budget.seconds_until_ready(self.priority))

    @property
    def _is_held_as_bulk(self) -> bool:
        """Whether this is the route of `bulk` at a provider that seems to reject every recipient."""
        return self.priority is Priority.BULK and bool(self.scope.alert)

    def capacity(self) -> float:
        """How many sends the provider can take at the same time."""
        return 0 if self._seconds_until_lane_ready() else self.breaker.capacity()

    @property
    def reason(self) -> Reason:
        """The reason why the provider cannot be tried."""
        if self._is_held_as_bulk:
            return self.scope.hold_reason
        if self.budget.seconds_until_ready(self.priority) > self.breaker.seconds_until_ready():
            return Reason.BUDGET_SPENT
        if self.breaker.reason is None and self.queue.rate.limit is not None:
            return Reason.PROVIDER_THROTTLED
        return self.breaker.reason or Reason.BUDGET_SPENT

    @property
    def detail(self) -> str:
        """A readable explanation of why the provider cannot be tried, with its response."""
        if self._is_held_as_bulk:
            return self.scope.alert
        if self.reason is Reason.BUDGET_SPENT:
            return self.budget.detail[self.priority]
        return self.breaker.detail or AT_RATE_LIMIT

    @property
    def interval(self) -> float:
        """Seconds between two requests that the budget and the adaptive rate allow."""
        return max(self.budget.interval, self.queue.rate.interval)

    def explain(self) -> str:
        """Describe until when the provider is paused, and quote the error or limit that caused the pause."""
        return f"{self.provider.name} {self._format_pause_end()} ({self.detail[:DETAIL_CHARS]})"

    def skip_reason(self) -> str:
        """Describe why and until when the provider is skipped.

        The provider's response is left out, because it may name other recipients.
        """
        return f"{self.provider.name}: {self.reason} {self._format_pause_end()}"

    def _format_pause_end(self) -> str:
        return f"until {format_time(now() + timedelta(seconds=self.seconds_until_ready()))}"

    async def admit(
        self, max_wait: float, batch_size: int = 1, *, is_counted: bool = False
    ) -> CallPermit | None:
        """Get permission to call the provider from its circuit breaker and its rate limiter.

        Returns None if the breaker refuses, or the rate limiter allows no send within `max_wait` seconds. Up
        to `batch_size` messages count as one request for the limit per second. `is_counted` means that the
        message was already charged to the daily limit, as part of a batch.
        """
        if not is_counted and self._seconds_until_lane_ready():
            return None
        is_queued = batch_size == 1 and self.queue.rate.is_active
        if is_queued and not await self._wait_in_queue(max_wait):
            return None
        permit = self.breaker.acquire_permit()
        if permit is None:
            return None
        try:
            has_slot = await self.budget.acquire_slot(
                max_wait, self.priority, batch_size, is_counted=is_counted
            )
        except BaseException:
            permit.end(None)
            raise
        if not has_slot or permit.is_revoked:
            permit.end(None)
            return None
        return permit

    async def _wait_in_queue(self, max_wait: float) -> bool:
        """Wait for a throttling provider. A short `max_wait` means that the message has an alternative."""
        if max_wait >= MAX_BUDGET_WAIT:
            return await self.queue.wait_for_slot(self.priority, MAX_QUEUE_WAIT)
        return not self.breaker.seconds_until_ready() and await self.queue.wait_for_slot(
            self.priority, max_wait
        )

    async def would_admit(self, max_wait: float) -> bool:
        """Whether `admit` would give permission now. Nothing is reserved."""
        return (
            self.capacity() >= 1
            and await self.budget.reserve(max_wait, self.priority, dry_run=True) is not None
        )

    def record_response(self, response: ProviderResponse, seconds: float, user_id: str) -> None:
        """Add a response and its latency to the provider's statistics and its adaptive rate."""
        self.calls.add(response, seconds, user_id)
        if isinstance(response, Refused) and is_provider_throttle(response):
            self.queue.rate.record_throttle(seconds, min(response.retry_after or 1.0, LONGEST_PAUSE))


class SenderRoute[Content, Target](Route[Content, Target]):
    """A provider for the messages of one sender. If it rejects the sender, only these messages wait."""

    def __init__(self, route: Route[Content, Target], sender: str) -> None:
        super().__init__(
            route.provider, route.scope, route.budget, route.calls, route.queue, route.priority, sender
        )

    def seconds_until_ready(self) -> float:
        return max(super().seconds_until_ready(), self.senders.seconds_until_ready(self.sender))

    def capacity(self) -> float:
        return 0 if self.senders.seconds_until_ready(self.sender) else super().capacity()

    @property
    def reason(self) -> Reason:
        return Reason.CREDENTIAL_REFUSED if self._is_rejected else super().reason

    @property
    def detail(self) -> str:
        return self.senders.detail(self.sender) if self._is_rejected else super().detail

    async def admit(
        self, max_wait: float, batch_size: int = 1, *, is_counted: bool = False
    ) -> CallPermit | None:
        if not is_counted and not self.senders.admit(self.sender):
            return None
        return await super().admit(max_wait, batch_size, is_counted=is_counted)

    @property
    def _is_rejected(self) -> bool:
        """Whether messages wait because the provider has rejected their sender, such as a From address.

        False if the whole provider is paused for even longer, because that is then the reason to report.
        """
        paused = self.senders.is_paused(self.sender)
        return paused and self.senders.seconds_until_ready(self.sender) >= super().seconds_until_ready()


def rejected_senders[Content, Target](route: Route[Content, Target]) -> list[SenderRoute[Content, Target]]:
    """A route for each sender that is paused because this provider rejects it."""
    return [SenderRoute(route, sender) for sender in route.senders.paused()]


class Routes[Content, Target]:
    """The routes of all providers of a channel, by name and by lane."""

    def __init__(
        self,
        channel: Channel,
        providers: Sequence[Provider[Content, Target]],
        file: Providers,
        redis: Redis,
    ) -> None:
        self._changed = asyncio.Event()
        self.wakeup = Wakeup()
        """Starts the job that reports each change to other workers."""
        self.by_name = {one.name: self._create_route(channel, one, file, redis) for one in providers}
        self.by_lane = {
            priority: {name: route.for_lane(priority) for name, route in self.by_name.items()}
            for priority in RANKED
        }
        self._pings = {one.name: CachedPing(one.ping) for one in providers}

    def _create_route(
        self, channel: Channel, provider: Provider[Content, Target], file: Providers, redis: Redis
    ) -> Route[Content, Target]:
        name = provider.name
        scope = RejectionScope(f"{channel}/{name}", redis, self.wake)
        queue = ThrottleQueue(scope.breaker)
        lanes = _lanes_of(name, file)
        budget = Budget(redis, channel, name, file.configs[name], lanes, pace_batch=queue.pace_batch)
        return Route(provider, scope, budget, CallLog(changed=self.wakeup.wake), queue)

    def capacity(self, priority: Priority) -> float:
        """How many messages of a priority may be in progress at the same time, over all providers."""
        return sum(route.capacity() for route in self.by_lane[priority].values())

    def hold_outcome(self, among: Iterable[Route[Content, Target]]) -> Held:
        """Build the `Held` outcome that says why none of these routes can be tried, and for how long."""
        routes = list(among)
        soonest = min(routes, key=Route.seconds_until_ready)
        detail = ", ".join(route.explain() for route in routes)
        seconds = max(SHORTEST_HOLD, soonest.seconds_until_ready())
        if any(route.breaker.reason is Reason.CREDENTIAL_REFUSED for route in routes):
            seconds = min(seconds, LONGEST_CREDENTIAL_HOLD)
        return Held(soonest.reason, f"No provider may be tried: {detail}", seconds)

    def next_pause_end(self) -> float:
        """Seconds until the first pause ends; infinite if no provider is paused."""
        waits = (route.seconds_until_ready() for routes in self.by_lane.values() for route in routes.values())
        return min(filter(None, waits), default=inf)

    async def wait_for_change(self, within: float) -> None:
        """Return when a provider's state changes or its pause ends, after at most `within` seconds."""
        with suppress(TimeoutError):
            async with asyncio.timeout(min(within, self.next_pause_end())):
                await self._changed.wait()

    def wake(self) -> None:
        """Make all waiting tasks check the state again."""
        self.wakeup.wake()
        for route in self.by_name.values():
            route.queue.wake()
        self._changed.set()
        self._changed = asyncio.Event()

    def checks(self) -> dict[str, Callable[[], Awaitable[None]]]:
        """A health check for each provider. A paused provider is not called."""
        return {name: partial(self._check_provider, name) for name in self.by_name}

    async def close(self) -> None:
        """End the health checks that are still running."""
        for ping in self._pings.values():
            await ping.close()

    async def _check_provider(self, name: str) -> None:
        """Raise, with a message for people, unless the provider is in use and can be reached."""
        route = self.by_name[name]
        state = route.breaker.state
        if state is not BreakerState.CLOSED:
            raise ConnectionError(f"{state}: {route.explain()}")
        await self._pings[name].check()


def _lanes_of(name: str, file: Providers) -> set[Priority]:
    """The priorities that use the provider `name`."""
    return {
        priority for priority, steps in file.lanes.items() for step in steps for one, _ in step if one == name
    }
