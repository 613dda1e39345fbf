"""Limits the rate of each destination, and pauses one that fails. Other destinations are not affected.

Each destination has its own limits and outages, and anyone can register one, so a provider's breaker and
budget do not fit.

A 429 pauses the destination for as long as it asks, and uses no attempt. A 5xx, a redirect, a missing
response, and a 401, 403, 404 or 410 that its provider does not know pause it too, but use an attempt.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from math import inf
from time import monotonic
from typing import Final

from cachetools import LRUCache

from tidings.chat.providers.http import ChatProvider, OutboundChat
from tidings.chat.queues import MAX_SLEEP_SECONDS, RECHECK_SECONDS, DestinationQueues, Ending, QueueDecision
from tidings.chat.targets import Pace
from tidings.contracts.codes import ErrorOwner, Reason
from tidings.delivery.outcome import Held, ProviderResponse, Refused
from tidings.kit.ids import new_id, now
from tidings.kit.redis.outages import log_redis_failure
from tidings.kit.redis.servers import UNREACHABLE

REMEMBERED: Final = 10_000
LONGEST_HOLD_SECONDS: Final = 3600.0
"""A hold cannot be ended early, so a destination that asks for a longer one is tried again after this."""
TOTAL_SLEEP_SECONDS: Final = 2 * MAX_SLEEP_SECONDS
"""The limit for a message's waits in its worker. Parking it just too early would idle the destination."""
LAST_RECHECK_SECONDS: Final = 5.0
_WAITS: Final = {
    "": (Reason.PACED, "gets messages at its own pace"),
    "throttled": (Reason.PROVIDER_THROTTLED, "asked for a pause"),
    "failed": (Reason.PROVIDER_UNAVAILABLE, "is paused, because its last request failed"),
}


class DestinationPacer:
    """The `Pacer` of the channel. Without Redis, each worker spaces its own requests evenly."""

    def __init__(self, queues: DestinationQueues, providers: Mapping[str, ChatProvider]) -> None:
        self._queues = queues
        self._providers = providers
        self._free_at: LRUCache[str, float] = LRUCache(REMEMBERED)
        """The time of the next request to each destination, in case Redis does not respond."""

    async def send(
        self, outbound: OutboundChat, send: Callable[[], Awaitable[ProviderResponse | Held]]
    ) -> ProviderResponse | Held:
        """Call `send` if this message is next, and its destination is free. A throttle uses up no attempt."""
        request = str(new_id())
        leaves_at = monotonic() + TOTAL_SLEEP_SECONDS
        decision = await self._start_request(outbound, request, leaves_at - monotonic())
        while decision.verdict == "nap":  # this polls, because another worker may free the destination
            await asyncio.sleep(decision.seconds)
            decision = await self._start_request(outbound, request, leaves_at - monotonic())
        if decision.verdict == "park":
            wait = _seconds_until_recheck(outbound, decision.seconds)
            return _park_message(outbound, decision._replace(seconds=wait))
        ending: Ending = "unused"
        retry_after = None
        try:
            response = await send()
            ending = _classify_response(response)
            if isinstance(response, Refused) and response.retry_after:
                retry_after = min(response.retry_after, LONGEST_HOLD_SECONDS)
                response = replace(response, retry_after=retry_after)
        except asyncio.CancelledError:
            ending = "answered"  # the worker stops, and the request may have arrived
            raise
        finally:
            hold = await self._end_request(outbound, request, ending, retry_after)
        if isinstance(response, Held) and response.is_turn:
            await self.keep_position(outbound, response.after)
        if isinstance(response, Refused) and ending == "throttled":
            await self.keep_position(outbound, hold)
            wait = _seconds_until_recheck(outbound, hold)
            return Held(Reason.PROVIDER_THROTTLED, response.detail, wait, response.provider, is_turn=True)
        if isinstance(response, Refused) and retry_after and hold:
            return replace(
                response, retry_after=_seconds_until_recheck(outbound, retry_after)
            )  # the hold keeps the rest
        return response

    async def keep_position(self, outbound: OutboundChat, seconds: float) -> None:
        """Let later messages wait for a retry, if there is one. Without Redis, there is no order."""
        if seconds < inf:
            with suppress(*UNREACHABLE):
                await self._queues.keep_position(outbound.target.key, outbound.message, seconds)

    async def dry_run(self, outbound: OutboundChat) -> Held | None:
        """The reason why the message would have to wait now."""
        decision = await self._start_request(outbound, None, MAX_SLEEP_SECONDS)
        return _park_message(outbound, decision) if decision.verdict == "park" else None

    async def _start_request(
        self, outbound: OutboundChat, request: str | None, max_wait: float
    ) -> QueueDecision:
        key = outbound.target.key
        max_wait = min(max_wait, MAX_SLEEP_SECONDS)
        try:
            decision = await self._queues.start_request(
                key, outbound.message, self._list_paces(outbound), request, max_wait
            )
        except UNREACHABLE as error:
            log_redis_failure("pace_not_shared", error)
            wait = self._free_at.get(key, 0.0) - monotonic()
            decision = (
                QueueDecision("park", max(wait, MAX_SLEEP_SECONDS)) if wait > 0 else QueueDecision("go", 0)
            )
        if request and decision.verdict == "go":
            self._free_at[key] = monotonic() + self._queues.seconds
        return decision

    async def _end_request(
        self, outbound: OutboundChat, request: str, ending: Ending, retry_after: float | None
    ) -> float:
        """Record how a request ended. Returns the seconds for which the destination is paused."""
        key = outbound.target.key
        try:
            hold = await self._queues.end_request(key, request, ending, retry_after)
        except UNREACHABLE:
            hold = (retry_after or self._queues.hold) if ending in _WAITS else 0.0
        even = max(pace.seconds / pace.messages for pace in self._list_paces(outbound))
        self._free_at[key] = monotonic() + max(hold, even)
        return hold

    def _list_paces(self, outbound: OutboundChat) -> Sequence[Pace]:
        return self._providers[outbound.target.provider].paces(outbound.target)


def _classify_response(response: ProviderResponse | Held) -> Ending:
    """The meaning of a response for its destination. The breaker is for errors of the whole provider."""
    if isinstance(response, Held):
        return "unused"
    if not isinstance(response, Refused) or response.provider_wide:
        return "answered"
    if response.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}:
        return "answered"
    return "throttled" if response.owner is ErrorOwner.THROTTLE else "failed"


def _seconds_until_recheck(outbound: OutboundChat, seconds: float) -> float:
    """Shorten a wait, so that the user's destinations are checked again, also before the message expires."""
    expires_at = outbound.message.expires_at
    left = (expires_at - now()).total_seconds() if expires_at else inf
    return min(seconds, RECHECK_SECONDS, max(left / 2, LAST_RECHECK_SECONDS))


def _park_message(outbound: OutboundChat, decision: QueueDecision) -> Held:
    reason, words = _WAITS[decision.hold]
    ahead = f". Messages before this one: {decision.ahead:,}" if decision.ahead else ""
    detail = f"The destination {outbound.target.shown} {words}{ahead}"
    return Held(reason, detail, decision.seconds, outbound.target.provider, is_turn=True)
