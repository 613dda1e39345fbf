"""The providers of a channel, each with its circuit breaker and budget."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from math import inf
from typing import Any, Generic

from prometheus_client import Gauge
from redis.asyncio import Redis

from tidings.contracts.allowances import RANKED
from tidings.contracts.codes import Channel, Priority, Reason
from tidings.contracts.providers import BreakerState
from tidings.delivery.channel import Content, Provider, Target
from tidings.delivery.outcome import Answer, Held
from tidings.delivery.providers_file import Providers
from tidings.delivery.routing.breaker import Breaker, CallPermit
from tidings.delivery.routing.budget import Budget
from tidings.delivery.routing.calls import CallLog
from tidings.delivery.routing.senders import RejectedSenders
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now
from tidings.kit.jobs import Wakeup

SHORTEST_HOLD = 1.0
WORDS_CHARS = 300

STATE = Gauge(
    "tidings_provider_state", "1 for the state that a provider is in", ["channel", "provider", "state"]
)
CREDENTIAL_REFUSED = Gauge(
    "tidings_provider_credential_refused",
    "1 while a provider refuses our credentials or a sender: page an operator",
    ["channel", "provider"],
)


@dataclass(eq=False, repr=False)
class Route(Generic[Content, Target]):
    """One provider with its breaker, its budget, the senders that it rejects, and recent calls.

    Its answers are for messages of one `lane`, because lower priorities use up their budget sooner.
    """

    provider: Provider[Content, Target]
    breaker: Breaker
    budget: Budget
    senders: RejectedSenders
    calls: CallLog
    lane: Priority = Priority.CRITICAL

    def on(self, lane: Priority) -> "Route[Content, Target]":
        """The same provider for the messages of another lane."""
        return Route(self.provider, self.breaker, self.budget, self.senders, self.calls, lane=lane)

    def held_lane(self) -> "Route[Content, Target]":
        """The provider for the highest of its lanes that has to wait; for this lane if none has to."""
        return next((route for route in map(self.on, self.budget.lanes) if route.wait()), self)

    def wait(self) -> float:
        """Seconds until the provider may be tried; 0 if the message only has to wait for its turn."""
        return max(self.breaker.wait(), self.budget.wait(self.lane))

    def places(self) -> float:
        """How many sends the provider can take at the same time."""
        return 0 if self.budget.wait(self.lane) else self.breaker.places()

    @property
    def reason(self) -> Reason:
        """The reason why the provider cannot be tried."""
        if self.budget.wait(self.lane) > self.breaker.wait():
            return Reason.BUDGET_SPENT
        return self.breaker.reason or Reason.BUDGET_SPENT

    @property
    def words(self) -> str:
        """The reason for people, with the provider's response."""
        return self.budget.words[self.lane] if self.reason is Reason.BUDGET_SPENT else self.breaker.words

    def explain(self) -> str:
        """The reason and its end for people, with the provider's response."""
        return f"{self.provider.name} {self._until()} ({self.words[:WORDS_CHARS]})"

    def skipped(self) -> str:
        """The reason and its end, without the provider's response, which may name other recipients."""
        return f"{self.provider.name}: {self.reason} {self._until()}"

    def _until(self) -> str:
        return f"until {format_time(now() + timedelta(seconds=self.wait()))}"

    async def admit(
        self, patience: float, batch_size: int = 1, *, is_counted: bool = False
    ) -> CallPermit | None:
        """Get permission for a call, or None if the budget has no place within `patience` seconds.

        Up to `batch_size` messages share a place for one request. `is_counted`: its batch was admitted.
        """
        if not is_counted and self.budget.wait(self.lane):
            return None
        turn = self.breaker.enter()
        if turn is None:
            return None
        try:
            has_place = await self.budget.enter(patience, self.lane, batch_size, is_counted=is_counted)
        except BaseException:
            turn.end(None)
            raise
        if not has_place or turn.lapsed:
            turn.end(None)
            return None
        return turn

    async def would_admit(self, patience: float) -> bool:
        """Whether `admit` would give permission now. Nothing is reserved."""
        return self.places() >= 1 and await self.budget.reserve(patience, self.lane, dry_run=True) is not None

    def ended(self, answer: Answer, seconds: float) -> None:
        """Take note of the provider's response after this time."""
        self.calls.add(answer, seconds)

    async def check(self) -> None:
        """Raise, with a message for people, unless the provider is in use and can be reached."""
        state = self.breaker.state
        if state is not BreakerState.CLOSED:
            raise ConnectionError(f"{state}: {self.explain()}")
        await self.provider.ping()


class SenderRoute(Route[Content, Target]):
    """A provider for the messages of one sender. If it rejects the sender, only these messages wait."""

    def __init__(self, route: Route[Content, Target], sender: str) -> None:
        super().__init__(route.provider, route.breaker, route.budget, route.senders, route.calls, route.lane)
        self._sender = sender

    def wait(self) -> float:
        return max(super().wait(), self.senders.wait(self._sender))

    def places(self) -> float:
        return 0 if self.senders.wait(self._sender) else super().places()

    @property
    def reason(self) -> Reason:
        return Reason.CREDENTIAL_REFUSED if self._is_rejected else super().reason

    @property
    def words(self) -> str:
        return self.senders.words(self._sender) if self._is_rejected else super().words

    async def admit(
        self, patience: float, batch_size: int = 1, *, is_counted: bool = False
    ) -> CallPermit | None:
        if not is_counted and not self.senders.enter(self._sender):
            return None
        return await super().admit(patience, batch_size, is_counted=is_counted)

    def ended(self, answer: Answer, seconds: float) -> None:
        super().ended(answer, seconds)
        self.senders.ended(self._sender, answer)

    @property
    def _is_rejected(self) -> bool:
        paused = self.senders.is_paused(self._sender)
        return paused and self.senders.wait(self._sender) >= super().wait()


def rejected_senders(route: Route[Content, Target]) -> list[SenderRoute[Content, Target]]:
    """The provider for each sender that it rejects."""
    return [SenderRoute(route, sender) for sender in route.senders.paused()]


class Routes(Generic[Content, Target]):
    """All providers of a channel."""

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
        self.by_name = {
            provider.name: Route(
                provider,
                Breaker(f"{channel}/{provider.name}", self.wake),
                Budget(
                    redis, channel, provider.name, file.configs[provider.name], _lanes_of(provider.name, file)
                ),
                RejectedSenders(f"{channel}/{provider.name}", self.wake),
                CallLog(),
            )
            for provider in providers
        }
        self.by_lane = {
            lane: {name: route.on(lane) for name, route in self.by_name.items()} for lane in RANKED
        }
        for route in self.by_name.values():
            _show(channel, route)

    def places(self, lane: Priority) -> float:
        """How many messages of a lane may be in work at the same time, over all providers."""
        return sum(route.places() for route in self.by_lane[lane].values())

    def held(self, among: Iterable[Route[Content, Target]]) -> Held:
        """The reason why none of these routes can be tried, and when the first one can."""
        routes = list(among)
        soonest = min(routes, key=Route.wait)
        detail = ", ".join(route.explain() for route in routes)
        return Held(soonest.reason, f"No provider may be tried: {detail}", max(SHORTEST_HOLD, soonest.wait()))

    def next_end(self) -> float:
        """Seconds until the first pause ends; infinite if no provider is paused."""
        waits = (route.wait() for routes in self.by_lane.values() for route in routes.values())
        return min(filter(None, waits), default=inf)

    async def changed(self, within: float) -> None:
        """Return when a provider's state changes or its pause ends, after at most `within` seconds."""
        with suppress(TimeoutError):
            async with asyncio.timeout(min(within, self.next_end())):
                await self._changed.wait()

    def wake(self) -> None:
        """Make all waiting tasks check the state again."""
        self.wakeup.wake()
        self._changed.set()
        self._changed = asyncio.Event()

    def checks(self) -> dict[str, Callable[[], Awaitable[None]]]:
        """A health check for each provider. A paused provider is not called."""
        return {name: route.check for name, route in self.by_name.items()}


def _lanes_of(name: str, file: Providers) -> set[Priority]:
    return {lane for lane, steps in file.lanes.items() for step in steps for one, _ in step if one == name}


def _show(channel: Channel, route: Route[Any, Any]) -> None:
    """Set the gauges from the breaker, because a pause also ends without an event."""
    name, breaker, senders = route.provider.name, route.breaker, route.senders
    for state in BreakerState:
        STATE.labels(channel, name, state).set_function(partial(_is_in, breaker, state))
    refused = CREDENTIAL_REFUSED.labels(channel, name)
    refused.set_function(lambda: float(breaker.reason is Reason.CREDENTIAL_REFUSED or bool(senders.paused())))


def _is_in(breaker: Breaker, state: BreakerState) -> float:
    return float(breaker.state is state)
