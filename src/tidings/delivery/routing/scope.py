"""Decides who waits after a rejection: the message, its sender, `bulk`, or all messages of the provider.

    Evidence     Cause              Who waits besides the message
    PROVIDER     any                all, by the rules of `Breaker`
    SENDER       any                after five users in a row, the sender (`RejectedSenders`)
    UNCLEAR      outage             after five users in a row, all
    UNCLEAR      credential         after five users in a row, `bulk`
    UNCLEAR      throttle           no other message
    DEFERRAL     outage, throttle   after five users in a row, `bulk`
    RECIPIENT    any                no other message

Only the first rejection of a message counts for a row.

A rejection often does not show whom it affects. `550 Unable to relay` can mean that the login is missing, or
just that one recipient is outside the company.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import lru_cache, partial
from time import monotonic, time
from typing import Final, TypeGuard

import structlog
from redis.asyncio import Redis

from tidings.contracts.codes import ErrorOwner, Reason
from tidings.delivery.outcome import MAX_WAIT_SECONDS, Evidence, ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.routing.breaker import Breaker
from tidings.delivery.routing.senders import REFUSALS_IN_A_ROW, RejectedSenders
from tidings.delivery.routing.streaks import RejectionStreak, StreakEntry
from tidings.delivery.routing.suspected_limit import SuspectedLimit
from tidings.kit.redis.servers import UNREACHABLE

BULK_HOLD_SECONDS: Final = 60.0
FIRST_THROTTLE_HOLD: Final = 1.0
"""Seconds for which a rate limit holds `bulk`. They double until the provider accepts a message."""
REJECTION_KEPT_SECONDS: Final = int(2 * MAX_WAIT_SECONDS)
KEPT_SENDERS: Final = 1_000
REJECTS_MANY: Final = f"it rejected {REFUSALS_IN_A_ROW} different recipients in a row"
DEFERS_MANY: Final = f"it deferred {REFUSALS_IN_A_ROW} different recipients in a row"

log = structlog.get_logger(__name__)


@dataclass(slots=True, eq=False)
class ScopedCall:
    """One call to a provider, with its entries in the streaks of the provider and of the sender."""

    sender: str
    sender_streak: RejectionStreak
    sender_entry: StreakEntry
    provider_entry: StreakEntry
    first_rejection: Refused | None = None
    """The response, if its scope is in doubt and the provider has not rejected the message before."""


def is_scope_in_doubt(response: ProviderResponse | None) -> TypeGuard[Refused]:
    """Whether only the responses to other messages can show whom a rejection affects.

    This includes a rejected sender, because the recipient's server also checks the sender.
    """
    if not isinstance(response, Refused) or response.of_batch:
        return False
    return response.evidence is Evidence.DEFERRAL or (
        response.evidence in {Evidence.UNCLEAR, Evidence.SENDER}
        and response.owner in {ErrorOwner.CREDENTIAL, ErrorOwner.OUTAGE}
    )


class RejectionScope:
    """Compares the rejections of one provider with its other responses, and starts the pauses that follow."""

    def __init__(
        self, name: str, redis: Redis, changed: Callable[[], None], clock: Callable[[], float] = monotonic
    ) -> None:
        self._name = name
        self._redis = redis
        self._changed = changed
        self._clock = clock
        self.breaker = Breaker(name, changed, clock)
        self.senders = RejectedSenders(name, changed, clock)
        self._streak = RejectionStreak(self._widen_scope)
        self._streak_of_sender = lru_cache(KEPT_SENDERS)(self._create_sender_streak)
        self._bulk_held_until = 0.0
        self._hold_seconds = 0.0
        self._limit = SuspectedLimit(clock)
        self.hold_reason = Reason.CREDENTIAL_REFUSED
        self.alert = ""
        """Why the provider seems to reject every recipient; empty once it accepts a message."""

    @property
    def needs_operator(self) -> bool:
        """Whether `bulk` is held for more than the short pauses of a rate limit."""
        return self._hold_seconds >= BULK_HOLD_SECONDS

    def seconds_until_bulk(self) -> float:
        """Seconds until `bulk` messages may try the provider again; 0 if they may now."""
        return max(0.0, self._bulk_held_until - self._clock()) if self.alert else 0.0

    def begin_call(self, user_id: str, sender: str) -> ScopedCall:
        """Note that a message goes to the provider. `end_call` must follow."""
        of_sender = self._streak_of_sender(sender)
        return ScopedCall(sender, of_sender, of_sender.begin_call(user_id), self._streak.begin_call(user_id))

    async def judge_rejection(self, call: ScopedCall, refused: Refused, send_id: str) -> Refused:
        """Decide whether a message is the cause of a rejection whose scope is in doubt.

        It is if the provider has accepted another message since it rejected this one. The result then has the
        evidence `RECIPIENT`, which uses up an attempt. Redis keeps the time of the rejection under `send_id`,
        because any worker may get the retry. Without Redis, each rejection counts as the first.
        """
        is_throttle = refused.owner is ErrorOwner.THROTTLE
        if refused.evidence is Evidence.DEFERRAL and self._limit.is_active:
            self._limit.record_deferral(call.provider_entry.user_id)
            refused = replace(refused, spares_attempt=True)
        streak = call.sender_streak if refused.sender_only else self._streak
        key = f"delivery-rejected:{self._name}:{send_id}"
        rejected_at = time()
        with suppress(*UNREACHABLE):
            earlier = await self._redis.getex(key, ex=REJECTION_KEPT_SECONDS)
            if earlier is not None and streak.accepted_at <= float(earlier):
                # The earlier time stays, because another worker may have had a message accepted since.
                return replace(refused, spares_attempt=refused.spares_attempt or streak.is_long)
            await self._redis.set(key, rejected_at, ex=REJECTION_KEPT_SECONDS)
            if earlier is not None:
                # A rate limit also lets some messages pass, so the next provider is still worth a try.
                return refused if is_throttle else replace(refused, evidence=Evidence.RECIPIENT)
        call.first_rejection = refused
        if streak.is_long and not refused.may_have_arrived:
            return replace(refused, spares_attempt=True)
        return refused

    def end_call(self, call: ScopedCall, response: ProviderResponse | None) -> None:
        """Count the result of a call. `response` is None if the call shows nothing about the provider."""
        if isinstance(response, ProviderAccepted):
            self._record_acceptance(call, response)
            return
        counted = call.first_rejection if response else None
        is_of_sender = counted is not None and counted.sender_only
        call.sender_streak.end_call(call.sender_entry, counted if is_of_sender else None)
        self._streak.end_call(call.provider_entry, None if is_of_sender else counted)
        if response is not None and not response.of_batch:
            self.senders.end_probe(call.sender)

    def _create_sender_streak(self, sender: str) -> RejectionStreak:
        return RejectionStreak(partial(self.senders.record_response, sender))

    def _record_acceptance(self, call: ScopedCall, accepted: ProviderAccepted) -> None:
        self.senders.record_response(call.sender, accepted)
        call.sender_streak.record_acceptance(call.sender_entry)
        self._streak.record_acceptance(call.provider_entry)
        self._limit.record_acceptance(call.provider_entry.user_id)
        if self.alert and not self._streak.is_long:
            self.alert = ""
            self._hold_seconds = 0.0
            log.info("provider_closed", provider=self._name)
            self._changed()

    def _widen_scope(self, last: Refused) -> None:
        """Pause the provider or hold `bulk`, if the streak that ends with `last` is long enough."""
        if not self._streak.is_long:
            return
        if last.evidence is Evidence.DEFERRAL:
            self._limit.record_sign()
        if all(map(_suggests_outage, self._streak.by_user.values())):
            self.breaker.open_for_outage(
                f"{REFUSALS_IN_A_ROW} failures in a row, the last one: {last.detail}"
            )
        elif last.owner is ErrorOwner.CREDENTIAL:
            self._hold_bulk(Reason.CREDENTIAL_REFUSED, last, BULK_HOLD_SECONDS)
        elif last.owner is ErrorOwner.THROTTLE:
            seconds = min(2 * self._hold_seconds or FIRST_THROTTLE_HOLD, BULK_HOLD_SECONDS)
            self._hold_bulk(Reason.PROVIDER_THROTTLED, last, seconds)
        elif last.evidence is Evidence.DEFERRAL:
            self._hold_bulk(Reason.PROVIDER_UNAVAILABLE, last, BULK_HOLD_SECONDS)

    def _hold_bulk(self, reason: Reason, last: Refused, seconds: float) -> None:
        """Make `bulk` wait. If it waits already, only the explanation changes."""
        is_held = self.seconds_until_bulk() > 0
        summary = DEFERS_MANY if last.evidence is Evidence.DEFERRAL else REJECTS_MANY
        self.alert = f"{summary}, the last one: {last.detail}"
        self.hold_reason = reason
        if is_held:
            return
        self._hold_seconds = seconds
        self._bulk_held_until = self._clock() + seconds
        level = log.error if self.needs_operator else log.warning
        level(
            "provider_left_alone",
            alert=self.needs_operator,
            provider=self._name,
            reason=reason,
            detail=self.alert,
            seconds=seconds,
        )
        self._changed()


def _suggests_outage(refused: Refused) -> bool:
    return refused.owner is ErrorOwner.OUTAGE and refused.evidence is not Evidence.DEFERRAL
