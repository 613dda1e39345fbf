"""Tries the providers for one message, in the order of its lane, and skips those that are unavailable."""

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, lru_cache, partial
from math import inf
from time import monotonic
from typing import Any, Generic, TypeGuard

import msgspec
from prometheus_client import Counter, Histogram

from tidings.contracts.codes import ErrorOwner, Priority, Reason, Step, Verdict, WhenAmbiguous
from tidings.contracts.tracing import Trace
from tidings.delivery.channel import Content, DeliveryChannel, OutboundMessage, Provider, Target
from tidings.delivery.ledger.claims import ALLOW_DUPLICATES, SendClaim
from tidings.delivery.outcome import Answer, Held, Outcome, ProviderAccepted, Refused, more_certain_answer
from tidings.delivery.providers_file import Lane, Providers
from tidings.delivery.routing.breaker import CallPermit
from tidings.delivery.routing.budget import LONGEST_PATIENCE
from tidings.delivery.routing.bulkhead import shares
from tidings.delivery.routing.dispatch import Dispatcher
from tidings.delivery.routing.ledger_batcher import OpenSend
from tidings.delivery.routing.responses import short_result, summary, with_detours, with_hidden_secrets
from tidings.delivery.routing.routes import SHORTEST_HOLD, Route, Routes, SenderRoute
from tidings.kit.telemetry.tracing.spans import SpanKind, span

TURN_SECONDS = 2.0
"""How long a message waits for its turn at a provider that is being probed."""
PATIENCE_SECONDS = 2.0
"""How long a message waits for a place in a budget if there is another provider."""
SILENT_HOLD = 5.0
"""How long a message waits in the broker if its provider does not respond."""
KEPT_SENDER_ROUTES = 1_000
TRIED_FIRST = "it would be tried first"
NO_WAY = "it does not reach this address or device"
SILENT = "it is not responding, and cannot get more messages until it does"
BUSY = "it has more messages than it can take now"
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


class Stopped(Exception):
    """The claim of a message does not allow it to be sent."""

    def __init__(self, outcome: Outcome) -> None:
        super().__init__(outcome)
        self.outcome = outcome


class _Routed(msgspec.Struct, Generic[Content, Target]):
    """A message that looks for a provider. `refusals` are the responses of those that were tried."""

    outbound: OutboundMessage[Content, Target]
    claim: SendClaim | None
    trace: Trace
    when_ambiguous: WhenAmbiguous
    refusals: list[Refused] = []

    def shown(self, answer: Answer) -> Answer:
        """The answer for the ledger and the timeline."""
        answer = with_hidden_secrets(answer, self.outbound)
        return with_detours(answer, self.refusals) if isinstance(answer, ProviderAccepted) else answer


@dataclass(eq=False, repr=False)
class FailoverRouter(Generic[Content, Target]):
    """Sends messages through a channel's providers, which share the `places` of each priority."""

    channel: DeliveryChannel[Content, Target]
    file: Providers
    routes: Routes[Content, Target]
    places: Mapping[Priority, int]
    dispatcher: Dispatcher

    def __post_init__(self) -> None:
        self._for_sender: Callable[[Route[Content, Target], str], Route[Content, Target]]
        self._for_sender = lru_cache(KEPT_SENDER_ROUTES)(SenderRoute)
        self._shares = {lane: shares(self.routes.by_name, most) for lane, most in self.places.items()}

    async def send(
        self,
        outbound: OutboundMessage[Content, Target],
        claim: SendClaim | None,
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

        Raises:
            Stopped: the `claim` does not allow the send.
        """
        routed = _Routed(outbound, claim, trace, when_ambiguous)
        if self._is_sandboxed(outbound):
            send = self._send_to(self.channel.sandbox, routed, None)
            sandboxed = _answer_to(send, await self.dispatcher.ask(send), trace)
            assert sandboxed is not None  # noqa: S101 - only a send with a permit can lose it
            trace.note(Step.PROVIDER, Verdict.TRIED, short_result(sandboxed))
            return sandboxed
        order = self._order(outbound, when_ambiguous, prefer, trace)
        if not order:
            return _nobody_reaches(outbound)
        if self.channel.pacer is None:
            return await self._in_order(order, routed)
        answer = await self.channel.pacer.send(outbound, partial(self._in_order, order, routed))
        if isinstance(answer, Held) and answer.is_turn:
            trace.note(Step.LIMITS, Verdict.WAITS, answer.reason)
        return answer

    async def _in_order(
        self, order: Sequence[Route[Content, Target]], routed: _Routed[Content, Target]
    ) -> Answer | Held:
        trace, turns_end = routed.trace, monotonic() + TURN_SECONDS
        own = self._shares[routed.outbound.message.priority]
        while True:
            before = len(trace.decisions)
            answer = await self._once_through(order, routed)
            if answer is not None:
                return answer
            names = {refused.provider for refused in routed.refusals}
            order = [route for route in order if route.provider.name not in names]
            responding = [route for route in order if not own[route.provider.name].is_silent]
            if not responding:
                detail = ", ".join(f"{route.provider.name}: {SILENT}" for route in order)
                return Held(Reason.PROVIDER_UNAVAILABLE, detail, SILENT_HOLD)
            if self._gives_way(order) and order[0].places() == inf:
                return self._parked(order[0])
            remaining = turns_end - monotonic()
            if min(route.wait() for route in responding) >= remaining:
                return self.routes.held(responding)
            await self.routes.changed(remaining)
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
            trace.note(Step.PROVIDER, Verdict.PASSED, f"{self.channel.sandbox.name}: {TRIED_FIRST}")
            return None
        order = self._order(outbound, WhenAmbiguous.RETRY, None, trace)
        if order and self.channel.pacer and (held := await self.channel.pacer.dry_run(outbound)):
            trace.note(Step.LIMITS, Verdict.WAITS, held.reason)
            return held
        for index, route in enumerate(order):
            if await route.would_admit(self._patience(order, index)):
                trace.note(Step.PROVIDER, Verdict.PASSED, f"{route.provider.name}: {TRIED_FIRST}")
                return None
            trace.note(Step.PROVIDER, Verdict.SKIPPED, route.skipped())
        return self.routes.held(order) if order else _nobody_reaches(outbound)

    def _is_sandboxed(self, outbound: OutboundMessage[Content, Target]) -> bool:
        return outbound.message.sandbox or self.channel.is_magic(outbound.target)

    def _gives_way(self, order: Sequence[Route[Content, Target]]) -> bool:
        """Whether a message can only use one of several providers. Those behind it may need another one."""
        return len(order) == 1 and sum(map(len, self.file.lanes[order[0].lane])) > 1

    def _patience(self, order: Sequence[Route[Content, Target]], index: int) -> float:
        """How long to wait for a place in the budget of one route, given the routes after it."""
        has_choice = any(other.places() for other in order[index + 1 :])
        return PATIENCE_SECONDS if has_choice or self._gives_way(order) else LONGEST_PATIENCE

    def _parked(self, route: Route[Content, Target]) -> Held:
        """A turn at a provider that works, for which the message waits in the broker."""
        name = route.provider.name
        after = SHORTEST_HOLD + self._shares[route.lane][name].book_turn(route.budget.interval)
        return Held(Reason.PACED, f"{name}: {BUSY}", after, name, is_turn=True)

    async def _once_through(
        self, order: Sequence[Route[Content, Target]], routed: _Routed[Content, Target]
    ) -> Answer | None:
        """The response of the first provider that decides, or all rejections.

        None if the remaining providers are unavailable now, and the others can never send this message.
        """
        deadline = monotonic() + self.file.message_seconds
        refusals, skipped = routed.refusals, False
        for index in range(len(order)):
            if refusals and monotonic() >= deadline and not _only_unsuited(refusals):
                break
            answer = await self._try(order, index, routed)
            if isinstance(answer, str):
                routed.trace.note(Step.PROVIDER, Verdict.SKIPPED, answer)
                skipped = True
                continue
            routed.trace.note(Step.PROVIDER, Verdict.TRIED, short_result(answer))
            if isinstance(answer, ProviderAccepted):
                return answer
            refusals.append(answer)
            if not _moves_on(answer, routed.when_ambiguous):
                break
        return None if skipped and _only_unsuited(refusals) else summary(refusals)

    async def _try(
        self, order: Sequence[Route[Content, Target]], index: int, routed: _Routed[Content, Target]
    ) -> Answer | str:
        """The response of one provider in the order, or the reason why it cannot be asked now."""
        route, patience = order[index], self._patience(order, index)
        share = self._shares[route.lane][route.provider.name]
        if not await share.enter(gives_way=self._gives_way(order)):
            return f"{route.provider.name}: {SILENT if share.is_silent else BUSY}"
        try:
            claim = routed.claim
            size = min(route.provider.batch_size(routed.outbound), share.places)
            if claim is None or not claim.may_join_batch:
                size = 1
            answer = await self._call(route, await route.admit(patience, size), routed, in_batch=size > 1)
            if isinstance(answer, Refused) and answer.of_batch:
                permit = await route.admit(patience, is_counted=True)
                answer = await self._call(route, permit, routed, in_batch=False)
            return answer or route.skipped()
        finally:
            share.leave()

    async def _call(
        self,
        route: Route[Content, Target],
        permit: CallPermit | None,
        routed: _Routed[Content, Target],
        *,
        in_batch: bool,
    ) -> Answer | None:
        """The provider's response; None if its breaker, its budget or the sender allows no call."""
        if permit is None:
            return None
        share, answer = self._shares[route.lane][route.provider.name], None
        share.call_begins()
        try:
            answer, in_batch = await self._ask(route, routed, permit, in_batch=in_batch)
            # Only the provider can repeat a batch with the same key.
            if _is_ambiguous(answer) and route.provider.idempotent and not in_batch:
                second, _ = await self._ask(route, routed, None, in_batch=False)
                answer = more_certain_answer(answer, second or answer)
            return answer
        finally:
            permit.end(answer if _counts(answer) else None)
            share.call_ends()

    async def _ask(
        self,
        route: Route[Content, Target],
        routed: _Routed[Content, Target],
        permit: CallPermit | None,
        *,
        in_batch: bool,
    ) -> tuple[Answer | None, bool]:
        """The provider's response, and whether it was for a batch. A repeated request has no `permit`."""
        name = route.provider.name
        with span("ask provider", SpanKind.CLIENT, {"tidings.provider": name}) as asked:
            send = self._send_to(route.provider, routed, permit)
            send.in_batch, send.budget = in_batch, route.budget
            answer = _answer_to(send, await self.dispatcher.ask(send), routed.trace)
            if isinstance(answer, Refused):
                asked.fail(answer.owner)
        if _counts(answer):
            result = "taken" if isinstance(answer, ProviderAccepted) else answer.owner
            _attempts(self.channel.name, name, result).inc()
            _seconds(self.channel.name, name).observe(send.seconds)
            route.ended(answer, send.seconds)
            self._shares[route.lane][name].note_answer(answer, send.seconds)
        return answer, send.in_batch

    def _send_to(
        self, provider: Provider[Content, Target], routed: _Routed[Content, Target], permit: CallPermit | None
    ) -> OpenSend:
        claim, result = routed.claim, self.dispatcher.loop.create_future()
        return OpenSend(
            routed.outbound, provider=provider, claim=claim, permit=permit, shown=routed.shown, result=result
        )

    def _order(
        self,
        outbound: OutboundMessage[Content, Target],
        when_ambiguous: WhenAmbiguous,
        prefer: str | None,
        trace: Trace,
    ) -> list[Route[Content, Target]]:
        order = []
        for name in dict.fromkeys(drawn(self.file.lanes[outbound.message.priority])):
            route = self._route(name, outbound)
            if isinstance(route, str):
                trace.note(Step.PROVIDER, Verdict.SKIPPED, f"{name}: {route}")
            else:
                order.append(route)
        preferred = self._route(prefer, outbound) if prefer and prefer in self.routes.by_name else None
        if not isinstance(preferred, Route) or not preferred.provider.idempotent:
            return order
        others = [route for route in order if route.provider is not preferred.provider]
        return [preferred, *others] if when_ambiguous is WhenAmbiguous.FAIL_OVER else [preferred]

    def _route(self, name: str, outbound: OutboundMessage[Content, Target]) -> Route[Content, Target] | str:
        """The provider, or the reason why it can never send this message."""
        route = self.routes.by_lane[outbound.message.priority][name]
        sender = self.channel.sender(outbound.content)
        if sender is not None and not sender.allows(name):
            return NOT_FOR_SENDER
        if not route.provider.takes(outbound.target):
            return NO_WAY
        return route if sender is None else self._for_sender(route, sender.address)


def _answer_to(send: OpenSend, result: Answer | Outcome | None, trace: Trace) -> Answer | None:
    """The answer in the result of a send. There is none if the provider was paused before its turn."""
    if send.is_claimed:
        trace.note(Step.CLAIM, Verdict.PASSED, send.provider.name)
    if isinstance(result, Refused) and send.claim is not None:
        send.claim.note_provider_error(result)
    if isinstance(result, (ProviderAccepted, Refused)) or result is None:
        return result
    raise Stopped(result)


def drawn(lane: Lane) -> list[str]:
    """A random order of the lane's providers for one message: by steps, and by weight within a step."""
    return [name for step in lane for name, _ in (sorted(step, key=_lot, reverse=True) if step[1:] else step)]


def _lot(provider: tuple[str, float]) -> float:
    # Each provider gets the key u^(1/weight), and the largest key wins (Efraimidis and Spirakis, 2006).
    return float(random.random() ** (1 / provider[1]))  # noqa: S311 - shares out load, guards nothing


def _nobody_reaches(outbound: OutboundMessage[Any, Any]) -> Refused:
    detail = f"No provider of the lane `{outbound.message.priority}` reaches this address or device"
    return Refused("none", ErrorOwner.CONTENT, detail)


def _only_unsuited(refusals: Sequence[Refused]) -> bool:
    return all(refused.elsewhere for refused in refusals)


def _counts(answer: Answer | None) -> TypeGuard[Answer]:
    """Whether there is an answer that is about this message."""
    return isinstance(answer, ProviderAccepted) or (answer is not None and not answer.of_batch)


def _is_ambiguous(answer: Answer | None) -> TypeGuard[Refused]:
    return isinstance(answer, Refused) and answer.owner is ErrorOwner.AMBIGUOUS


def _moves_on(refused: Refused, when_ambiguous: WhenAmbiguous) -> bool:
    match refused.owner:
        case ErrorOwner.RECIPIENT | ErrorOwner.CONTENT:
            return refused.elsewhere
        case ErrorOwner.AMBIGUOUS:
            return when_ambiguous is WhenAmbiguous.FAIL_OVER
        case ErrorOwner.THROTTLE:
            return refused.provider_wide or refused.may_be_wide
        case ErrorOwner.OUTAGE | ErrorOwner.CREDENTIAL:
            return not refused.may_have_arrived or when_ambiguous in ALLOW_DUPLICATES
