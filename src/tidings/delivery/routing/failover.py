"""Tries the providers for one message, in the order of its lane, and skips those that are unavailable.

`send`                 orders the providers, and asks the channel's pacer
`_send_or_hold`        repeats the round of providers, and waits briefly between rounds
`_try_each_provider`   each provider: fails over, if that is safe
`_try_provider`        waits for the bulkhead, the circuit breaker and the budget
`_call_with_permit`    repeats a request whose response was lost, and reports to the circuit breaker
`_send_request`        each request: hands it to the `Dispatcher`, and records its metrics
"""

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, lru_cache, partial
from math import inf
from time import monotonic
from typing import Any, TypeGuard

import msgspec
from prometheus_client import Counter, Histogram

from tidings.contracts.codes import ErrorOwner, Priority, Reason, Step, Verdict, WhenAmbiguous
from tidings.contracts.stored_details import CANNOT_REACH, describe_call
from tidings.contracts.tracing import Trace
from tidings.delivery.channel import DeliveryChannel, OutboundMessage, Provider
from tidings.delivery.ledger.claims import ALLOW_DUPLICATES, SendClaim
from tidings.delivery.outcome import (
    Evidence,
    Held,
    Outcome,
    ProviderAccepted,
    ProviderResponse,
    Refused,
    more_certain_response,
)
from tidings.delivery.providers_file import Lane, Providers
from tidings.delivery.routing.breaker import CallPermit, is_provider_throttle
from tidings.delivery.routing.budget import MAX_BUDGET_WAIT
from tidings.delivery.routing.bulkhead import ProviderBulkhead, create_bulkheads
from tidings.delivery.routing.dispatch import Dispatcher
from tidings.delivery.routing.ledger_batcher import InFlightSend
from tidings.delivery.routing.responses import (
    combine_refusals,
    short_result,
    with_earlier_refusals,
    with_hidden_secrets,
)
from tidings.delivery.routing.routes import SHORTEST_HOLD, Route, Routes, SenderRoute
from tidings.delivery.routing.scope import ScopedCall, is_scope_in_doubt
from tidings.kit.telemetry.tracing.spans import SpanKind, span

PROBE_WAIT_SECONDS = 2.0
"""How long a message waits for a slot at a provider that is being probed."""
SHORT_BUDGET_WAIT = 2.0
"""How long a message waits for a slot in a budget if there is another provider."""
UNRESPONSIVE_HOLD = 5.0
"""How long a message waits in the broker if its provider does not respond."""
KEPT_SENDER_ROUTES = 1_000
TRIED_FIRST = "it would be tried first"
UNRESPONSIVE = "it is not responding, and cannot get more messages until it does"
BUSY = "it has more messages than it can take now"
NOT_SET_UP = "it is not in this worker's providers file"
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


class SendStopped(Exception):
    """Raised if the ledger claim forbids a send, for example after a cancellation. `outcome` says why."""

    def __init__(self, outcome: Outcome) -> None:
        super().__init__(outcome)
        self.outcome = outcome


class _RoutedMessage[Content, Target](msgspec.Struct):
    """The state of one message during failover. `refusals` are from the providers that were tried."""

    outbound: OutboundMessage[Content, Target]
    claim: SendClaim | None
    trace: Trace
    when_ambiguous: WhenAmbiguous
    refusals: list[Refused] = []
    passed_on: list[tuple[Route[Content, Target], ScopedCall, Refused]] = []
    """Rejections that only count against their provider if no other one can send the message."""

    def end_passed_on_calls(self, final: ProviderResponse | None) -> None:
        """Count the rejections in `passed_on` if the `final` response agrees with them."""
        while self.passed_on:
            route, call, refused = self.passed_on.pop()
            if isinstance(final, Refused) and final.elsewhere and final.owner is refused.owner:
                route.scope.end_call(call, refused)
            else:
                route.scope.end_call(call, None)
                route.calls.discount_rejection()

    async def prepare_wait(self, route: Route[Content, Target]) -> None:
        """Release the claim of an earlier request, if the message has to queue at a throttling provider."""
        if self.claim is not None and route.queue.rate.is_active:
            await self.claim.release_until_next_request()

    def prepare_record(self, response: ProviderResponse) -> ProviderResponse:
        """Prepare a response for the ledger and the timeline: hide secrets, and add earlier rejections."""
        response = with_hidden_secrets(response, self.outbound)
        return (
            with_earlier_refusals(response, self.refusals)
            if isinstance(response, ProviderAccepted)
            else response
        )


@dataclass(eq=False, repr=False)
class FailoverRouter[Content, Target]:
    """Sends each message through the first provider that accepts it.

    `slots` is the worker's concurrency for each priority, which the providers share.
    """

    channel: DeliveryChannel[Content, Target]
    file: Providers
    routes: Routes[Content, Target]
    slots: Mapping[Priority, int]
    dispatcher: Dispatcher

    def __post_init__(self) -> None:
        self._for_sender: Callable[[Route[Content, Target], str], Route[Content, Target]]
        self._for_sender = lru_cache(KEPT_SENDER_ROUTES)(SenderRoute)
        self._bulkheads = {
            priority: create_bulkheads(self.routes.by_name, slots) for priority, slots in self.slots.items()
        }

    async def send(
        self,
        outbound: OutboundMessage[Content, Target],
        claim: SendClaim | None,
        *,
        trace: Trace,
        when_ambiguous: WhenAmbiguous,
        prefer: str | None = None,
    ) -> ProviderResponse | Held:
        """Try providers until one accepts the message, or no other may be tried.

        The next provider is tried after a throttle, an outage, rejected credentials, or if only this provider
        cannot send the message; never after other errors of the recipient or the content.

        If a response is lost, an idempotent provider gets the request once more with the same idempotency
        key. If the outcome stays unknown, another provider could send a duplicate, so it is only tried if
        `when_ambiguous` is `FAIL_OVER`. `prefer` names the provider of an earlier attempt with an unknown
        outcome. If it is idempotent, it is tried first, and others again only with `FAIL_OVER`.

        Raises:
            SendStopped: the delivery ledger forbids the send, for example after a cancellation.
        """
        routed = _RoutedMessage(outbound, claim, trace, when_ambiguous)
        if self._is_sandboxed(outbound):
            return await self._send_directly(self.channel.sandbox, routed)
        if outbound.message.provider_under_test:
            return await self._send_test(outbound.message.provider_under_test, routed)
        order = self._order_routes(outbound, when_ambiguous, prefer, trace)
        if not order:
            return _no_provider_refusal(outbound)
        if self.channel.pacer is None:
            response = await self._send_or_hold(order, routed)
            return await self._ask_remaining_providers(routed) if _is_unknown_target(response) else response
        response = await self.channel.pacer.send(outbound, partial(self._send_or_hold, order, routed))
        if isinstance(response, Held) and response.is_turn:
            trace.note(Step.LIMITS, Verdict.WAITS, response.reason)
        return response

    async def _ask_remaining_providers(
        self, routed: _RoutedMessage[Content, Target]
    ) -> ProviderResponse | Held:
        """Finish a message whose device the providers so far do not know, as it may be another app's.

        The lane still has providers to ask if only the preferred one was tried. The device is only dead if
        every provider of its kind says so, including those of other lanes.
        """
        asked = {refused.provider for refused in routed.refusals}
        lane = self._order_routes(routed.outbound, routed.when_ambiguous, None, Trace())
        remaining = [route for route in lane if route.provider.name not in asked]
        if remaining:
            response = await self._send_or_hold(remaining, routed)
            if not _is_unknown_target(response):
                return response
        reaching = {one.name for one in self.channel.providers if one.can_reach(routed.outbound.target)}
        agreeing = {refused.provider for refused in routed.refusals if refused.dead}
        return replace(combine_refusals(routed.refusals), dead=reaching <= agreeing)

    async def _send_test(self, name: str, routed: _RoutedMessage[Content, Target]) -> ProviderResponse:
        """Send a message of `tidings providers verify` through the provider `name`."""
        route = self._find_route(name, routed.outbound) if name in self.routes.by_name else NOT_SET_UP
        if isinstance(route, str):
            return Refused("none", ErrorOwner.CONTENT, f"{name}: {route}")
        return await self._send_directly(route.provider, routed)

    async def _send_directly(
        self, provider: Provider[Content, Target], routed: _RoutedMessage[Content, Target]
    ) -> ProviderResponse:
        """Call one provider once, without its circuit breaker, budget and statistics."""
        send = self._create_send(provider, routed, None)
        response = _unwrap_response(send, await self.dispatcher.submit(send), routed.trace)
        assert response is not None  # noqa: S101 - only a send with a permit can lose it
        routed.trace.note(Step.PROVIDER, Verdict.TRIED, short_result(response))
        return response

    async def _send_or_hold(
        self, order: Sequence[Route[Content, Target]], routed: _RoutedMessage[Content, Target]
    ) -> ProviderResponse | Held:
        """Try the providers in order. If none is available, wait briefly for one, and then return `Held`."""
        trace = routed.trace
        deadline = monotonic() + PROBE_WAIT_SECONDS
        response = None
        try:
            while True:
                before = len(trace.decisions)
                response = await self._try_each_provider(order, routed)
                if response is not None:
                    return response
                names = {refused.provider for refused in routed.refusals}
                order = [route for route in order if route.provider.name not in names]
                held = await self._wait_for_provider(order, deadline)
                if held is not None:
                    return held
                # The next round would skip these providers for the same reason.
                tried = [one for one in trace.decisions[before:] if one.verdict == Verdict.TRIED]
                trace.decisions[before:] = tried
        finally:
            routed.end_passed_on_calls(response)

    async def _wait_for_provider(
        self, order: Sequence[Route[Content, Target]], deadline: float
    ) -> Held | None:
        """Wait for a provider that may be ready before the `deadline`. If there is none, return `Held`."""
        responding = [route for route in order if not self._bulkhead_of(route).is_unresponsive]
        if not responding:
            detail = ", ".join(f"{route.provider.name}: {UNRESPONSIVE}" for route in order)
            return Held(Reason.PROVIDER_UNAVAILABLE, detail, UNRESPONSIVE_HOLD)
        if self._can_park(order) and order[0].capacity() == inf:
            return self._park_message(order[0])
        remaining = deadline - monotonic()
        if min(route.seconds_until_ready() for route in responding) >= remaining:
            return self.routes.hold_outcome(responding)
        await self.routes.wait_for_change(remaining)
        return None

    async def dry_run(
        self, outbound: OutboundMessage[Content, Target], trace: Trace
    ) -> Held | Refused | None:
        """Predict, without sending or reserving anything, why a message would be held or rejected now.

        Returns None if a provider would be called, and adds its name to `trace`. If providers share traffic
        by weight, a real send may choose another one.
        """
        if self._is_sandboxed(outbound):
            trace.note(Step.PROVIDER, Verdict.PASSED, describe_call(self.channel.sandbox.name, TRIED_FIRST))
            return None
        order = self._order_routes(outbound, WhenAmbiguous.RETRY, None, trace)
        if order and self.channel.pacer and (held := await self.channel.pacer.dry_run(outbound)):
            trace.note(Step.LIMITS, Verdict.WAITS, held.reason)
            return held
        for index, route in enumerate(order):
            if await route.would_admit(self._max_budget_wait(order, index)):
                trace.note(Step.PROVIDER, Verdict.PASSED, describe_call(route.provider.name, TRIED_FIRST))
                return None
            trace.note(Step.PROVIDER, Verdict.SKIPPED, route.skip_reason())
        return self.routes.hold_outcome(order) if order else _no_provider_refusal(outbound)

    def _bulkhead_of(self, route: Route[Content, Target]) -> ProviderBulkhead:
        return self._bulkheads[route.priority][route.provider.name]

    def _is_sandboxed(self, outbound: OutboundMessage[Content, Target]) -> bool:
        return outbound.message.sandbox or self.channel.is_magic(outbound.target)

    def _can_park(self, order: Sequence[Route[Content, Target]]) -> bool:
        """Whether a message should wait in the broker, and not in the worker, if its provider is busy.

        True if several providers are configured, but this message can only use one. Waiting in the worker
        would then block messages that the other providers could send.
        """
        return len(order) == 1 and sum(map(len, self.file.lanes[order[0].priority])) > 1

    def _max_budget_wait(self, order: Sequence[Route[Content, Target]], index: int) -> float:
        """Seconds to wait for one provider's rate limit. The wait is short if there is an alternative."""
        has_choice = any(other.capacity() for other in order[index + 1 :])
        return SHORT_BUDGET_WAIT if has_choice or self._can_park(order) else MAX_BUDGET_WAIT

    def _park_message(self, route: Route[Content, Target]) -> Held:
        """Reserve a send time at a busy provider, and park the message until then."""
        name = route.provider.name
        after = SHORTEST_HOLD + self._bulkhead_of(route).reserve_return_time(route.interval)
        return Held(Reason.PACED, f"{name}: {BUSY}", after, name, is_turn=True)

    async def _try_each_provider(
        self, order: Sequence[Route[Content, Target]], routed: _RoutedMessage[Content, Target]
    ) -> ProviderResponse | None:
        """Try each provider once. Returns the first final response, or all rejections combined.

        None if the remaining providers are unavailable now, and the others can never send this message.
        """
        deadline = monotonic() + self.file.message_seconds
        refusals = routed.refusals
        skipped = False
        for index in range(len(order)):
            if refusals and monotonic() >= deadline and not _all_providers_unsuited(refusals):
                break
            response = await self._try_provider(order, index, routed)
            if isinstance(response, str):
                routed.trace.note(Step.PROVIDER, Verdict.SKIPPED, response)
                skipped = True
                continue
            routed.trace.note(Step.PROVIDER, Verdict.TRIED, short_result(response))
            if isinstance(response, ProviderAccepted):
                return response
            refusals.append(response)
            if not _should_fail_over(response, routed.when_ambiguous):
                break
        if skipped and _all_providers_unsuited(refusals):
            return None
        combined = combine_refusals(refusals)
        if skipped and combined.owner is ErrorOwner.CREDENTIAL:  # the paused provider may accept it later
            return replace(combined, spares_attempt=True)
        return combined

    async def _try_provider(
        self, order: Sequence[Route[Content, Target]], index: int, routed: _RoutedMessage[Content, Target]
    ) -> ProviderResponse | str:
        """Send through one provider, within its limits. Returns its response, or why it was skipped."""
        route = order[index]
        max_wait = self._max_budget_wait(order, index)
        bulkhead = self._bulkhead_of(route)
        if not await bulkhead.enter(can_park=self._can_park(order)):
            return f"{route.provider.name}: {UNRESPONSIVE if bulkhead.is_unresponsive else BUSY}"
        try:
            claim = routed.claim
            size = min(route.provider.batch_size(routed.outbound), bulkhead.slots)
            if claim is None or not claim.may_join_batch:
                size = 1
            await routed.prepare_wait(route)
            response = await self._call_with_permit(
                route, await route.admit(max_wait, size), routed, in_batch=size > 1
            )
            if isinstance(response, Refused) and response.of_batch:
                await routed.prepare_wait(route)
                permit = await route.admit(max_wait, is_counted=True)
                response = await self._call_with_permit(route, permit, routed, in_batch=False)
            if size == 1 and response and _should_resend(response, route, order[index + 1 :]):
                response = await self._resend_after_pause(route, routed, response)
            return response or route.skip_reason()
        finally:
            bulkhead.leave()

    async def _resend_after_pause(
        self,
        route: Route[Content, Target],
        routed: _RoutedMessage[Content, Target],
        throttle: ProviderResponse,
    ) -> ProviderResponse:
        """Send a throttled message once more. If the pause is long, this returns the `throttle` instead."""
        await routed.prepare_wait(route)
        permit = await route.admit(MAX_BUDGET_WAIT, is_counted=True)
        response = await self._call_with_permit(route, permit, routed, in_batch=False)
        if response is None:
            return throttle
        routed.trace.note(Step.PROVIDER, Verdict.TRIED, short_result(throttle))
        return response

    async def _call_with_permit(
        self,
        route: Route[Content, Target],
        permit: CallPermit | None,
        routed: _RoutedMessage[Content, Target],
        *,
        in_batch: bool,
    ) -> ProviderResponse | None:
        """Call the provider, and report to its circuit breaker. Retry a lost response where that is safe.

        `permit` is the breaker's permission for the call. Returns None without one, or if the provider or the
        sender's address is paused before the message is sent.
        """
        if permit is None:
            return None
        bulkhead = self._bulkhead_of(route)
        response = None
        bulkhead.record_call_start()
        route.calls.begin_call()
        call = route.scope.begin_call(routed.outbound.message.user_id, route.sender)
        try:
            response, in_batch = await self._send_request(route, routed, permit, in_batch=in_batch)
            # Only the provider can repeat a batch with the same key.
            if _is_ambiguous(response) and route.provider.idempotent and not in_batch:
                second, _ = await self._send_request(route, routed, None, in_batch=False)
                response = more_certain_response(response, second or response)
            if routed.claim is not None and is_scope_in_doubt(response):
                response = await route.scope.judge_rejection(call, response, routed.claim.send_id)
            if _is_known_outage(response, route):
                response = replace(response, spares_attempt=True)
            return response
        finally:
            permit.end(response if _counts_for_breaker(response, routed.claim) else None)
            bulkhead.record_call_end()
            route.calls.end_call()
            if isinstance(response, Refused) and response.elsewhere and not response.of_batch:
                routed.passed_on.append((route, call, response))
            else:
                route.scope.end_call(call, response)

    async def _send_request(
        self,
        route: Route[Content, Target],
        routed: _RoutedMessage[Content, Target],
        permit: CallPermit | None,
        *,
        in_batch: bool,
    ) -> tuple[ProviderResponse | None, bool]:
        """Send one request to the provider, and record its metrics.

        `permit` is the circuit breaker's permission; the retry after a lost response has none. Returns the
        response (None if the provider was paused meanwhile), and whether the message was sent in a batch.
        """
        name = route.provider.name
        with span("ask provider", SpanKind.CLIENT, {"tidings.provider": name}) as request_span:
            send = self._create_send(route.provider, routed, permit)
            send.in_batch = in_batch
            send.budget = route.budget
            response = _unwrap_response(send, await self.dispatcher.submit(send), routed.trace)
            if isinstance(response, Refused):
                request_span.fail(response.owner)
        if _is_own_response(response):
            result = "taken" if isinstance(response, ProviderAccepted) else response.owner
            _attempts(self.channel.name, name, result).inc()
            _seconds(self.channel.name, name).observe(send.seconds)
            route.record_response(response, send.seconds, routed.outbound.message.user_id)
            self._bulkhead_of(route).record_response(response, send.seconds)
        return response, send.in_batch

    def _create_send(
        self,
        provider: Provider[Content, Target],
        routed: _RoutedMessage[Content, Target],
        permit: CallPermit | None,
    ) -> InFlightSend:
        """Create the `InFlightSend` of a message for one provider."""
        claim = routed.claim
        result = self.dispatcher.loop.create_future()
        return InFlightSend(
            routed.outbound,
            provider=provider,
            claim=claim,
            permit=permit,
            prepare_record=routed.prepare_record,
            result=result,
        )

    def _order_routes(
        self,
        outbound: OutboundMessage[Content, Target],
        when_ambiguous: WhenAmbiguous,
        prefer: str | None,
        trace: Trace,
    ) -> list[Route[Content, Target]]:
        """List the providers that can send the message, in the order in which to try them."""
        order = []
        for name in dict.fromkeys(shuffle_by_weight(self.file.lanes[outbound.message.priority])):
            route = self._find_route(name, outbound)
            if isinstance(route, Route):
                order.append(route)
            elif self.routes.by_name[name].provider.is_listed_as_skipped:
                trace.note(Step.PROVIDER, Verdict.SKIPPED, f"{name}: {route}")
        preferred = self._find_route(prefer, outbound) if prefer and prefer in self.routes.by_name else None
        if not isinstance(preferred, Route) or not preferred.provider.idempotent:
            return order
        others = [route for route in order if route.provider is not preferred.provider]
        return [preferred, *others] if when_ambiguous is WhenAmbiguous.FAIL_OVER else [preferred]

    def _find_route(
        self, name: str, outbound: OutboundMessage[Content, Target]
    ) -> Route[Content, Target] | str:
        """The route of the provider `name`, or the reason why it can never send this message."""
        route = self.routes.by_lane[outbound.message.priority][name]
        sender = self.channel.sender(outbound.content)
        if sender is not None and not sender.allows(name):
            return NOT_FOR_SENDER
        if not route.provider.can_reach(outbound.target):
            return CANNOT_REACH
        return route if sender is None else self._for_sender(route, sender.address)


def _unwrap_response(
    send: InFlightSend, result: ProviderResponse | Outcome | None, trace: Trace
) -> ProviderResponse | None:
    """Extract the provider's response from a send's result; None if the provider was paused before sending.

    Raises `SendStopped` if the delivery ledger forbade the send, for example after a cancellation.
    """
    if send.is_claimed:
        trace.note(Step.CLAIM, Verdict.PASSED, send.provider.name)
    if isinstance(result, Refused) and send.claim is not None:
        send.claim.note_provider_error(result)
    if isinstance(result, (ProviderAccepted, Refused)) or result is None:
        return result
    raise SendStopped(result)


def shuffle_by_weight(lane: Lane) -> list[str]:
    """Choose the order in which one message tries providers.

    `lane` lists groups of providers in failover order. Each group is shuffled, so that its providers share
    the traffic according to their weights.
    """
    names: list[str] = []
    for step in lane:
        providers = sorted(step, key=_random_sort_key, reverse=True) if len(step) > 1 else step
        names += [name for name, _ in providers]
    return names


def _random_sort_key(provider: tuple[str, float]) -> float:
    # Each provider gets the key u^(1/weight), and the largest key wins (Efraimidis and Spirakis, 2006).
    return float(random.random() ** (1 / provider[1]))  # noqa: S311 - shares out load, guards nothing


def _no_provider_refusal(outbound: OutboundMessage[Any, Any]) -> Refused:
    """The rejection of a message whose address or device no provider can reach."""
    detail = f"No provider of the lane `{outbound.message.priority}` reaches this address or device"
    return Refused("none", ErrorOwner.CONTENT, detail)


def _all_providers_unsuited(refusals: Sequence[Refused]) -> bool:
    """Whether each rejection only means that its provider cannot send such a message, but another may."""
    return all(refused.elsewhere for refused in refusals)


def _is_unknown_target(response: ProviderResponse | Held) -> bool:
    """Whether the response rejects an address or device that another provider may reach."""
    return isinstance(response, Refused) and response.owner is ErrorOwner.RECIPIENT and response.elsewhere


def _is_own_response(response: ProviderResponse | None) -> TypeGuard[ProviderResponse]:
    """Whether there is a response, and it is about this message instead of another one in its batch."""
    return isinstance(response, ProviderAccepted) or (response is not None and not response.of_batch)


def _counts_for_breaker(response: ProviderResponse | None, claim: SendClaim | None) -> bool:
    """Whether a response shows the provider's state. A message that times out again may be the cause."""
    if claim is not None and _is_ambiguous(response) and claim.was_unconfirmed_at(response.provider):
        return False
    return _is_own_response(response)


def _is_known_outage(response: ProviderResponse | None, route: Route[Any, Any]) -> TypeGuard[Refused]:
    """Whether a call failed at a provider whose circuit breaker had already opened."""
    return (
        isinstance(response, Refused)
        and response.owner is ErrorOwner.OUTAGE
        and response.provider_wide
        and not response.may_have_arrived
        and route.breaker.reason is not None
    )


def _is_ambiguous(response: ProviderResponse | None) -> TypeGuard[Refused]:
    return isinstance(response, Refused) and response.owner is ErrorOwner.AMBIGUOUS


def _should_resend(
    response: ProviderResponse, route: Route[Any, Any], alternatives: Sequence[Route[Any, Any]]
) -> bool:
    """Whether a throttled message waits in the worker. In the broker, lower priorities would pass it."""
    return (
        isinstance(response, Refused)
        and is_provider_throttle(response)
        and (route.priority is Priority.CRITICAL or route.queue.rate.limit is not None)
        and not any(other.capacity() for other in alternatives)
    )


def _should_fail_over(refused: Refused, when_ambiguous: WhenAmbiguous) -> bool:
    """Whether to try the next provider after this rejection."""
    match refused.owner:
        case ErrorOwner.RECIPIENT | ErrorOwner.CONTENT:
            return refused.elsewhere
        case ErrorOwner.AMBIGUOUS:
            return when_ambiguous is WhenAmbiguous.FAIL_OVER
        case ErrorOwner.THROTTLE:
            return refused.evidence is not Evidence.RECIPIENT
        case ErrorOwner.OUTAGE | ErrorOwner.CREDENTIAL:
            return not refused.may_have_arrived or when_ambiguous in ALLOW_DUPLICATES
