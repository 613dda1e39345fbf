"""Tries the providers for one message, in the order of its lane, and skips those that are unavailable."""

import random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from math import inf
from time import monotonic
from typing import Any, Generic, TypeGuard

from msgspec import structs
from prometheus_client import Counter, Histogram

from tidings.contracts.codes import ErrorOwner, Priority, Reason, Step, Verdict, WhenAmbiguous
from tidings.contracts.secrets import without_secrets
from tidings.contracts.tracing import Trace
from tidings.delivery.channel import (
    BundleProvider,
    Content,
    DeliveryChannel,
    OutboundMessage,
    Provider,
    Target,
)
from tidings.delivery.outcome import Answer, Held, ProviderAccepted, Refused
from tidings.delivery.providers_file import Lane, Providers
from tidings.delivery.routing.breaker import CallPermit
from tidings.delivery.routing.budget import LONGEST_PATIENCE
from tidings.delivery.routing.routes import Route, Routes, SenderRoute
from tidings.delivery.routing.shares import shares
from tidings.kit.tracing.spans import SpanKind, span

TURN_SECONDS = 2.0
"""How long a message waits for its turn at a provider that is being probed."""
PATIENCE_SECONDS = 2.0
"""How long a message waits for a place in a budget if there is another provider."""
SILENT_HOLD = 5.0
"""How long a message waits in the broker if its provider does not respond."""
DETAIL_CHARS = 1_000
TRIED_FIRST = "it would be tried first"
NO_WAY = "it does not reach this address or device"
SILENT = "it is not responding, and cannot get more messages until it does"
NOT_FOR_SENDER = "the settings do not allow it for the sender's domain"

ATTEMPTS = Counter(
    "tidings_provider_attempts_total",
    "Responses of providers: accepted, or the owner of the error",
    ["channel", "provider", "outcome"],
)
SECONDS = Histogram(
    "tidings_provider_send_seconds",
    "Response time of providers",
    ["channel", "provider"],
    buckets=(0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300),
)

# Looking up a metric by its labels costs more than counting.
_attempts = cache(ATTEMPTS.labels)
_seconds = cache(SECONDS.labels)

Claim = Callable[[Provider[Any, Any]], Awaitable[None]]
"""Called just before a body is sent to this provider, and perhaps again for the next provider."""


class FailoverRouter(Generic[Content, Target]):
    """Sends messages through a channel's providers. For each priority, `places` sends may run at a time."""

    def __init__(
        self,
        channel: DeliveryChannel[Content, Target],
        file: Providers,
        routes: Routes[Content, Target],
        places: Mapping[Priority, int],
    ) -> None:
        self._channel = channel
        self._file = file
        self._routes = routes
        self._shares = {lane: shares(routes.by_name, most) for lane, most in places.items()}

    async def send(
        self,
        outbound: OutboundMessage[Content, Target],
        claim: Claim,
        *,
        trace: Trace,
        when_ambiguous: WhenAmbiguous,
        prefer: str | None = None,
    ) -> Answer | Held:
        """Try providers until one accepts the message, or no other may be tried.

        The next provider is tried after a throttle, an outage, rejected credentials, or if only this provider
        cannot send the message; never after other errors of the recipient or the content. If the response of
        an idempotent provider is lost, it gets the same request once more with the same key. After that, only
        the policy `FAIL_OVER` tries the next one. `prefer` names the provider of an earlier attempt whose
        outcome is unknown. If it is idempotent, only that provider can avoid a duplicate, so it is tried
        first, and alone unless the policy is `FAIL_OVER`.
        """
        if self._is_sandboxed(outbound):
            sandboxed = await self._channel.sandbox.send(outbound, partial(claim, self._channel.sandbox))
            trace.note(Step.PROVIDER, Verdict.TRIED, short_result(sandboxed))
            return sandboxed
        order = self._order(outbound, when_ambiguous, prefer, trace)
        if not order:
            return _nobody_reaches(outbound)
        turns_end = monotonic() + TURN_SECONDS
        unsuited: list[Refused] = []
        while True:
            before = len(trace.decisions)
            answer = await self._once_through(
                order, outbound, claim, trace, when_ambiguous, unsuited=unsuited
            )
            if answer is not None:
                return answer
            names = {refused.provider for refused in unsuited}
            order = [route for route in order if route.provider.name not in names]
            responding = [route for route in order if not self._is_silent(route, outbound)]
            if not responding:
                detail = ", ".join(f"{route.provider.name}: {SILENT}" for route in order)
                return Held(Reason.PROVIDER_UNAVAILABLE, detail, SILENT_HOLD)
            remaining = turns_end - monotonic()
            if min(route.wait() for route in responding) >= remaining:
                return self._routes.held(responding)
            await self._routes.changed(remaining)
            # The next round would skip these providers for the same reason.
            tried = [one for one in trace.decisions[before:] if one.verdict == Verdict.TRIED]
            trace.decisions[before:] = tried

    async def dry_run(
        self, outbound: OutboundMessage[Content, Target], trace: Trace
    ) -> Held | Refused | None:
        """The reason why `send` would call no provider now; None if it would.

        `trace` then names the first one.

        Nothing is sent or reserved. If a step has several providers, the next random choice may differ.
        """
        if self._is_sandboxed(outbound):
            trace.note(Step.PROVIDER, Verdict.PASSED, f"{self._channel.sandbox.name}: {TRIED_FIRST}")
            return None
        order = self._order(outbound, WhenAmbiguous.RETRY, None, trace)
        for index, route in enumerate(order):
            if await route.would_admit(_patience(order, index)):
                trace.note(Step.PROVIDER, Verdict.PASSED, f"{route.provider.name}: {TRIED_FIRST}")
                return None
            trace.note(Step.PROVIDER, Verdict.SKIPPED, route.skipped())
        return self._routes.held(order) if order else _nobody_reaches(outbound)

    def bundle_route(self, lane: Priority) -> Route[Content, Target] | None:
        """The provider for messages that are sent together; None if each message needs its own decision.

        That is if a lane has several providers, or if its provider is paused, limited or slow.
        """
        names = {name for step in self._file.lanes[lane] for name, _ in step}
        if len(names) != 1:
            return None
        route = self._routes.by_name[names.pop()]
        is_free = route.places() == inf and not route.budget.is_limited
        is_silent = self._shares[lane][route.provider.name].is_silent
        takes_bundles = isinstance(route.provider, BundleProvider) and route.provider.takes_bundles(lane)
        return route if is_free and not is_silent and takes_bundles else None

    def route_in_bundle(
        self, route: Route[Content, Target], outbound: OutboundMessage[Content, Target]
    ) -> Route[Content, Target] | None:
        """The route for a message that can be sent together with others over `route`."""
        own = None if self._is_sandboxed(outbound) else self._route(route.provider.name, outbound)
        return own if isinstance(own, Route) and own.places() == inf else None

    def note_answer(
        self,
        route: Route[Content, Target],
        outbound: OutboundMessage[Content, Target],
        answer: Answer,
        seconds: float,
    ) -> None:
        """Take note of a provider's answer after this time."""
        labels = (self._channel.name, route.provider.name)
        _attempts(*labels, "taken" if isinstance(answer, ProviderAccepted) else answer.owner).inc()
        _seconds(*labels).observe(seconds)
        route.ended(answer, seconds)
        self._shares[outbound.message.priority][route.provider.name].note_answer(answer, seconds)

    def _is_sandboxed(self, outbound: OutboundMessage[Content, Target]) -> bool:
        return outbound.message.sandbox or self._channel.is_magic(outbound.target)

    async def _once_through(
        self,
        order: Sequence[Route[Content, Target]],
        outbound: OutboundMessage[Content, Target],
        claim: Claim,
        trace: Trace,
        when_ambiguous: WhenAmbiguous,
        *,
        unsuited: list[Refused],
    ) -> Answer | None:
        """The response of the first provider that decides, or all rejections.

        None if the remaining providers are unavailable now. `unsuited` collects the responses of providers
        that can never send this message, from earlier rounds and this one.
        """
        deadline = monotonic() + self._file.message_seconds
        refusals, skipped = [*unsuited], False
        for index, route in enumerate(order):
            if monotonic() >= deadline and not _only_unsuited(refusals):
                break
            answer = await self._try(route, _patience(order, index), outbound, claim)
            if isinstance(answer, str):
                trace.note(Step.PROVIDER, Verdict.SKIPPED, answer)
                skipped = True
                continue
            trace.note(Step.PROVIDER, Verdict.TRIED, short_result(answer))
            if isinstance(answer, ProviderAccepted):
                return _with_detours(answer, refusals)
            refusals.append(answer)
            if not _moves_on(answer, when_ambiguous):
                break
        if skipped and _only_unsuited(refusals):
            unsuited[:] = refusals
            return None
        return summary(refusals)

    async def _try(
        self,
        route: Route[Content, Target],
        patience: float,
        outbound: OutboundMessage[Content, Target],
        claim: Claim,
    ) -> Answer | str:
        """The provider's response, or the reason why it cannot be asked now."""
        share = self._shares[outbound.message.priority][route.provider.name]
        if not await share.enter():
            return f"{route.provider.name}: {SILENT}"
        try:
            turn = await route.admit(patience)
            if turn is None:
                return route.skipped()
            share.call_begins()
            try:
                return await self._ask(route, turn, outbound, claim)
            finally:
                share.call_ends()
        finally:
            share.leave()

    def _is_silent(self, route: Route[Content, Target], outbound: OutboundMessage[Content, Target]) -> bool:
        return self._shares[outbound.message.priority][route.provider.name].is_silent

    async def _ask(
        self,
        route: Route[Content, Target],
        turn: CallPermit,
        outbound: OutboundMessage[Content, Target],
        claim: Claim,
    ) -> Answer:
        answer: Answer | None = None
        try:
            answer = await self._ask_once(route, outbound, claim)
            if _is_ambiguous(answer) and route.provider.idempotent:
                answer = more_certain_answer(answer, await self._ask_once(route, outbound, claim))
            return answer
        finally:
            turn.end(answer)

    async def _ask_once(
        self, route: Route[Content, Target], outbound: OutboundMessage[Content, Target], claim: Claim
    ) -> Answer:
        started, provider = monotonic(), route.provider
        with span("ask provider", SpanKind.CLIENT, {"tidings.provider": provider.name}) as asked:
            answer = with_hidden_secrets(await provider.send(outbound, partial(claim, provider)), outbound)
            if isinstance(answer, Refused):
                asked.fail(answer.owner)
        self.note_answer(route, outbound, answer, monotonic() - started)
        return answer

    def _order(
        self,
        outbound: OutboundMessage[Content, Target],
        when_ambiguous: WhenAmbiguous,
        prefer: str | None,
        trace: Trace,
    ) -> list[Route[Content, Target]]:
        order = []
        for name in dict.fromkeys(drawn(self._file.lanes[outbound.message.priority])):
            route = self._route(name, outbound)
            if isinstance(route, str):
                trace.note(Step.PROVIDER, Verdict.SKIPPED, f"{name}: {route}")
            else:
                order.append(route)
        preferred = self._route(prefer, outbound) if prefer and prefer in self._routes.by_name else None
        if not isinstance(preferred, Route) or not preferred.provider.idempotent:
            return order
        others = [route for route in order if route.provider is not preferred.provider]
        return [preferred, *others] if when_ambiguous is WhenAmbiguous.FAIL_OVER else [preferred]

    def _route(self, name: str, outbound: OutboundMessage[Content, Target]) -> Route[Content, Target] | str:
        """The provider, or the reason why it can never send this message."""
        route = self._routes.by_lane[outbound.message.priority][name]
        sender = self._channel.sender(outbound.content)
        if sender is not None and not sender.allows(name):
            return NOT_FOR_SENDER
        if not route.provider.takes(outbound.target) or outbound.only_provider not in {None, name}:
            return NO_WAY
        return route if sender is None else SenderRoute(route, sender.address)


def drawn(lane: Lane) -> list[str]:
    """A random order of the lane's providers for one message: by steps, and by weight within a step."""
    # Each provider gets the key u^(1/weight), and the largest key wins (Efraimidis and Spirakis, 2006).
    return [
        name
        for step in lane
        for name, _ in sorted(step, key=lambda one: random.random() ** (1 / one[1]), reverse=True)  # noqa: S311 - shares out load, guards nothing
    ]


def _patience(order: Sequence[Route[Any, Any]], index: int) -> float:
    """How long to wait for a place in the budget of one route, given the routes after it."""
    others = any(other.places() for other in order[index + 1 :])
    return PATIENCE_SECONDS if others else LONGEST_PATIENCE


def _nobody_reaches(outbound: OutboundMessage[Any, Any]) -> Refused:
    detail = f"No provider of the lane `{outbound.message.priority}` reaches this address or device"
    return Refused("none", ErrorOwner.CONTENT, detail)


def short_result(answer: Answer) -> str:
    """The result without the provider's text, which often repeats the address.

    The timeline contains that text.
    """
    return f"{answer.provider}: {'taken' if isinstance(answer, ProviderAccepted) else answer.owner}"


def with_hidden_secrets(answer: Answer, outbound: OutboundMessage[Any, Any]) -> Answer:
    """A response that everyone may read. Providers quote codes and links in their errors."""
    message = outbound.message
    if not message.secrets or not answer.detail:
        return answer
    detail = without_secrets(answer.detail, message)
    if isinstance(answer, ProviderAccepted):
        return structs.replace(answer, detail=detail)
    return replace(answer, detail=detail)


def more_certain_answer(lost: Refused, second: Answer) -> Answer:
    """The more certain one of a lost response and the response to a second request with the same key."""
    if isinstance(second, ProviderAccepted) or second.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}:
        return second
    # If the second request did not get through, it says nothing about the first.
    return replace(lost, detail=f"{lost.detail}; asked again: {second.detail}"[:DETAIL_CHARS])


def summary(refusals: Sequence[Refused]) -> Refused:
    """Combine several rejections. The decisive reason comes first, and the detail contains all responses."""
    suited = [refused for refused in refusals if not refused.elsewhere] or refusals
    last = suited[-1]
    if len(refusals) == 1:
        return last
    details = "; ".join(f"{refused.provider}: {refused.detail}" for refused in refusals)[:DETAIL_CHARS]
    waits = [refused.retry_after for refused in refusals if refused.retry_after is not None]
    if last.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}:
        return replace(last, detail=details)
    rank = (ErrorOwner.AMBIGUOUS, ErrorOwner.OUTAGE, ErrorOwner.THROTTLE, ErrorOwner.CREDENTIAL)
    chosen = min(suited, key=lambda refused: rank.index(refused.owner))
    return replace(chosen, detail=details, retry_after=min(waits, default=None))


def _only_unsuited(refusals: Sequence[Refused]) -> bool:
    return all(refused.elsewhere for refused in refusals)


def _with_detours(taken: ProviderAccepted, refusals: Sequence[Refused]) -> ProviderAccepted:
    """Add the responses of the providers that were tried before, for the timeline."""
    if not refusals:
        return taken
    details = "; ".join(f"{refused.provider}: {refused.detail}" for refused in refusals)
    return structs.replace(taken, detail=f"{taken.detail or ''} [after {details}]".strip()[:DETAIL_CHARS])


def _is_ambiguous(answer: Answer) -> TypeGuard[Refused]:
    return isinstance(answer, Refused) and answer.owner is ErrorOwner.AMBIGUOUS


def _moves_on(refused: Refused, when_ambiguous: WhenAmbiguous) -> bool:
    match refused.owner:
        case ErrorOwner.RECIPIENT | ErrorOwner.CONTENT:
            return refused.elsewhere
        case ErrorOwner.AMBIGUOUS:
            return when_ambiguous is WhenAmbiguous.FAIL_OVER
        case ErrorOwner.THROTTLE:
            return refused.provider_wide
        case ErrorOwner.OUTAGE | ErrorOwner.CREDENTIAL:
            return True
