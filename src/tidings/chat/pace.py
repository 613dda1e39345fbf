"""Keeps the pace of each destination, and holds one that fails. No other destination notices either."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from math import inf
from time import monotonic
from typing import Final

import structlog
from cachetools import LRUCache

from tidings.chat.line import LOOK_SECONDS, NAP_SECONDS, Ending, Lines, Place
from tidings.chat.providers.http import ChatProvider, OutboundChat
from tidings.chat.targets import Pace
from tidings.contracts.codes import ErrorOwner, Reason
from tidings.delivery.outcome import Answer, Held, Refused
from tidings.kit.ids import new_id, now
from tidings.kit.redis.servers import UNREACHABLE, redis_reason

REMEMBERED: Final = 10_000
LONGEST_HOLD_SECONDS: Final = 3600.0
"""A hold cannot be ended early, so a destination that asks for a longer one is tried again after this."""
STAY_SECONDS: Final = 2 * NAP_SECONDS
"""The limit for all naps of a message. If it left just before its turn, the destination would stay idle."""
LAST_LOOK_SECONDS: Final = 5.0
_WAITS: Final = {
    "": (Reason.PACED, "gets messages at its own pace"),
    "throttled": (Reason.PROVIDER_THROTTLED, "asked for a pause"),
    "failed": (Reason.PROVIDER_UNAVAILABLE, "is paused, because its last request failed"),
}

log = structlog.get_logger(__name__)


class DestinationPacer:
    """The `Pacer` of the channel. Without Redis, each worker spaces its own requests evenly."""

    def __init__(self, lines: Lines, providers: Mapping[str, ChatProvider]) -> None:
        self._lines = lines
        self._providers = providers
        self._free_at: LRUCache[str, float] = LRUCache(REMEMBERED)
        """The time of the next request to each destination, in case Redis does not respond."""

    async def send(
        self, outbound: OutboundChat, send: Callable[[], Awaitable[Answer | Held]]
    ) -> Answer | Held:
        """Call `send` if it is the turn of this message. A throttle uses up no attempt."""
        request, leaves_at = str(new_id()), monotonic() + STAY_SECONDS
        while (place := await self._ask(outbound, request, leaves_at - monotonic())).verdict == "nap":  # noqa: ASYNC110 - the turn may come from another worker
            await asyncio.sleep(place.seconds)
        if place.verdict == "park":
            return _parked(outbound, place._replace(seconds=_next_look(outbound, place.seconds)))
        ending: Ending = "unused"
        asked = None
        try:
            answer = await send()
            ending = _ending(answer)
            if isinstance(answer, Refused) and answer.retry_after:
                asked = min(answer.retry_after, LONGEST_HOLD_SECONDS)
                answer = replace(answer, retry_after=asked)
        except asyncio.CancelledError:
            ending = "answered"  # the worker stops, and the request may have arrived
            raise
        finally:
            hold = await self._end(outbound, request, ending, asked)
        if isinstance(answer, Held) and answer.is_turn:
            await self.keep_place(outbound, answer.after)
        if isinstance(answer, Refused) and ending == "throttled":
            await self.keep_place(outbound, hold)
            wait = _next_look(outbound, hold)
            return Held(Reason.PROVIDER_THROTTLED, answer.detail, wait, answer.provider, is_turn=True)
        if isinstance(answer, Refused) and asked and hold:
            return replace(answer, retry_after=_next_look(outbound, asked))  # the hold keeps the rest
        return answer

    async def keep_place(self, outbound: OutboundChat, seconds: float) -> None:
        """Let later messages wait for a retry, if there is one. Without Redis, there is no order."""
        if seconds < inf:
            with suppress(*UNREACHABLE):
                await self._lines.keep(outbound.target.key, outbound.message, seconds)

    async def dry_run(self, outbound: OutboundChat) -> Held | None:
        """The reason why the message would have to wait now."""
        place = await self._ask(outbound, None, NAP_SECONDS)
        return _parked(outbound, place) if place.verdict == "park" else None

    async def _ask(self, outbound: OutboundChat, request: str | None, patience: float) -> Place:
        key, patience = outbound.target.key, min(patience, NAP_SECONDS)
        try:
            place = await self._lines.ask(key, outbound.message, self._paces(outbound), request, patience)
        except UNREACHABLE as error:
            log.warning("pace_not_shared", error=redis_reason(error))
            wait = self._free_at.get(key, 0.0) - monotonic()
            place = Place("park", max(wait, NAP_SECONDS)) if wait > 0 else Place("go", 0)
        if request and place.verdict == "go":
            self._free_at[key] = monotonic() + self._lines.seconds
        return place

    async def _end(self, outbound: OutboundChat, request: str, ending: Ending, asked: float | None) -> float:
        """Take note of the answer. Returns the seconds for which the destination is held."""
        key = outbound.target.key
        try:
            hold = await self._lines.end(key, request, ending, asked)
        except UNREACHABLE:
            hold = (asked or self._lines.hold) if ending in _WAITS else 0.0
        even = max(pace.seconds / pace.messages for pace in self._paces(outbound))
        self._free_at[key] = monotonic() + max(hold, even)
        return hold

    def _paces(self, outbound: OutboundChat) -> Sequence[Pace]:
        return self._providers[outbound.target.provider].paces(outbound.target)


def _ending(answer: Answer | Held) -> Ending:
    """The meaning of an answer for its destination. The breaker is for errors of the whole provider."""
    if isinstance(answer, Held):
        return "unused"
    if not isinstance(answer, Refused) or answer.provider_wide:
        return "answered"
    if answer.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}:
        return "answered"
    return "throttled" if answer.owner is ErrorOwner.THROTTLE else "failed"


def _next_look(outbound: OutboundChat, seconds: float) -> float:
    """The part of a wait after which the message looks at the user's destinations, also before it expires."""
    expires_at = outbound.message.expires_at
    left = (expires_at - now()).total_seconds() if expires_at else inf
    return min(seconds, LOOK_SECONDS, max(left / 2, LAST_LOOK_SECONDS))


def _parked(outbound: OutboundChat, place: Place) -> Held:
    reason, words = _WAITS[place.hold]
    ahead = f". Messages before this one: {place.ahead:,}" if place.ahead else ""
    detail = f"The destination {outbound.target.shown} {words}{ahead}"
    return Held(reason, detail, place.seconds, outbound.target.provider, is_turn=True)
