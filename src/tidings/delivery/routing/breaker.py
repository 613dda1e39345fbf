"""A circuit breaker for each provider: it opens after failures, is then probed, and closes gradually."""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from math import inf
from time import monotonic

import structlog

from tidings.contracts.codes import ErrorOwner, Reason
from tidings.contracts.providers import BreakerState
from tidings.delivery.outcome import Answer, ProviderAccepted, Refused

FAILURES_IN_A_ROW = 5
RECENT_CALLS = 20
RECENT_SECONDS = 30.0
MIN_CALLS = 10
FULL_WIDTH = 64
RAMP_SECONDS = 30.0
LONGEST_PAUSE = 3600.0
"""If a provider asks for a longer pause, for example because a daily quota is used up, it is still probed
once an hour."""

_RESTS = {
    Reason.PROVIDER_UNAVAILABLE: (5.0, 60.0),
    Reason.CREDENTIAL_REFUSED: (60.0, 600.0),
    Reason.PROVIDER_THROTTLED: (5.0, 60.0),
}
"""Seconds of the first pause, which doubles each time, and of the longest."""

log = structlog.get_logger(__name__)


@dataclass(slots=True)
class _Rest:
    reason: Reason
    words: str
    until: float


class CallPermit:
    """Permission to make one call. `end` must be called once."""

    def __init__(self, breaker: "Breaker", generation: int) -> None:
        self._breaker = breaker
        self._generation = generation

    @property
    def lapsed(self) -> bool:
        """Whether the breaker has opened since then, so that the call should not be made."""
        return self._breaker.generation != self._generation

    def note(self, answer: Answer) -> None:
        """Report the result of one request, while the call continues."""
        if not self.lapsed:
            self._breaker.take_note(answer)

    def end(self, answer: Answer | None) -> None:
        """Report the result of the call; None if it was not made, or was cancelled."""
        self._breaker.ended(self, answer)


class Breaker:
    """Decides whether a provider may be tried.

    It opens after 5 failures in a row, or if half of the last 20 calls failed (of at least 10 in the last 30
    s). If credentials are rejected, it opens immediately and for longer. Outages and unknown outcomes are
    failures. Errors of recipients or content are not, and neither is a problem with a single mailbox or
    device. A throttle pauses the provider for as long as it asks. A rejected sender counts as a success,
    because the provider works for others (`RejectedSenders`).
    """

    def __init__(
        self, name: str, changed: Callable[[], None], clock: Callable[[], float] = monotonic
    ) -> None:
        self._name = name
        self._changed = changed
        self._clock = clock
        self._rest: _Rest | None = None
        self._rests: dict[Reason, float] = {}
        self._in_a_row = 0
        self._recent: deque[tuple[float, bool]] = deque(maxlen=RECENT_CALLS)
        self._width = 1
        self._under_way = 0
        self._since = clock()
        self.generation = 0
        """Grows with each pause. Results of calls from an earlier generation are ignored."""

    @property
    def state(self) -> BreakerState:
        if self._rest is None:
            return BreakerState.CLOSED
        if self.wait() == 0:
            return BreakerState.HALF_OPEN
        return BreakerState.PAUSED if self._rest.reason is Reason.PROVIDER_THROTTLED else BreakerState.OPEN

    @property
    def reason(self) -> Reason | None:
        """The reason why the breaker is not closed."""
        return self._rest.reason if self._rest else None

    @property
    def words(self) -> str:
        """The reason why the breaker is not closed, for people."""
        return self._rest.words if self._rest else ""

    def age(self) -> float:
        """Seconds since the breaker closed or opened."""
        return self._clock() - self._since

    def wait(self) -> float:
        """Seconds until a call may be made; 0 if closed or half-open."""
        return max(0.0, self._rest.until - self._clock()) if self._rest else 0.0

    def places(self) -> float:
        """How many calls may run at the same time; infinite if closed."""
        if self._rest is None:
            return inf
        return self._width if self.wait() == 0 else 0

    def enter(self) -> CallPermit | None:
        """Get permission for a call now; None if there is none."""
        if self._rest is not None:
            if self._under_way >= self.places():
                return None
            self._under_way += 1
        return CallPermit(self, self.generation)

    def ended(self, turn: CallPermit, answer: Answer | None) -> None:
        """For `CallPermit.end`."""
        if turn.lapsed:
            if isinstance(answer, Refused) and answer.retry_after and _pauses(answer) and self._rest:
                self._rest.until = max(self._rest.until, self._clock() + _pause(answer.retry_after))
            return
        if self._rest is not None:
            self._under_way = max(0, self._under_way - 1)
        if answer is not None:
            self.take_note(answer)
        if self._rest is not None:
            self._changed()

    def take_note(self, answer: Answer) -> None:
        """For `CallPermit.note`."""
        if isinstance(answer, ProviderAccepted) or _shows_that_it_works(answer):
            self._succeeded()
        elif not answer.provider_wide or answer.is_echo:
            return
        elif answer.owner is ErrorOwner.THROTTLE:
            detail = f"it asked for a pause: {answer.detail}"
            self._begin_rest(Reason.PROVIDER_THROTTLED, detail, answer.retry_after)
        elif answer.owner is ErrorOwner.CREDENTIAL:
            detail = f"its credentials do not work: {answer.detail}"
            self._begin_rest(Reason.CREDENTIAL_REFUSED, detail, answer.retry_after)
        else:
            self._failed(answer)

    def _succeeded(self) -> None:
        self._in_a_row = 0
        self._recent.append((self._clock(), True))
        self._rests.pop(Reason.PROVIDER_THROTTLED, None)
        if self._rest is None:
            return
        self._width += 1
        if self._width >= FULL_WIDTH or self._clock() - self._rest.until >= RAMP_SECONDS:
            self._rest = None
            self._since = self._clock()
            self._rests.clear()
            log.info("provider_closed", provider=self._name)
            self._changed()

    def _failed(self, refused: Refused) -> None:
        self._in_a_row += 1
        self._recent.append((self._clock(), False))
        since = self._clock() - RECENT_SECONDS
        recent = [success for at, success in self._recent if at >= since]
        failed, of = recent.count(False), len(recent)
        if refused.retry_after is not None:
            detail = f"it asked to be left alone: {refused.detail}"
        elif self._rest is not None:
            detail = f"a probe failed: {refused.detail}"
        elif self._in_a_row >= FAILURES_IN_A_ROW:
            detail = f"{self._in_a_row} failures in a row, the last one: {refused.detail}"
        elif of >= MIN_CALLS and failed * 2 >= of:
            detail = f"{failed} of the last {of} calls failed, the last one: {refused.detail}"
        else:
            return
        self._begin_rest(Reason.PROVIDER_UNAVAILABLE, detail, refused.retry_after)

    def _begin_rest(self, reason: Reason, detail: str, asked: float | None) -> None:
        first, longest = _RESTS[reason]
        rest = min(self._rests.get(reason, first / 2) * 2, longest)
        self._rests[reason] = rest
        seconds = rest if asked is None else _pause(asked)
        if self._rest is None:
            self._since = self._clock()
        self._rest = _Rest(reason, detail, self._clock() + seconds)
        self.generation += 1
        self._width, self._under_way = 1, 0
        self._recent.clear()
        # Rejected credentials are the only state that does not pass without an operator.
        level = log.error if reason is Reason.CREDENTIAL_REFUSED else log.warning
        level(
            "provider_left_alone",
            alert=reason is Reason.CREDENTIAL_REFUSED,
            provider=self._name,
            reason=reason,
            detail=detail,
            seconds=round(seconds, 1),
        )
        self._changed()


def _shows_that_it_works(refused: Refused) -> bool:
    """Whether the provider rejected only this message, recipient or sender."""
    return refused.sender_only or refused.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}


def _pauses(refused: Refused) -> bool:
    return refused.owner is ErrorOwner.THROTTLE and refused.provider_wide


def _pause(asked: float) -> float:
    return min(asked, LONGEST_PAUSE)
