"""A circuit breaker for each provider: it opens after failures, is then probed, and closes gradually.

Circuit breaker libraries just count exceptions, so a few full mailboxes would stop all email. That is why
Tidings has its own breaker.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from math import inf
from time import monotonic

import structlog

from tidings.contracts.codes import ErrorOwner, Reason
from tidings.contracts.providers import BreakerState
from tidings.delivery.outcome import ProviderAccepted, ProviderResponse, Refused

FAILURES_IN_A_ROW = 5
RECENT_CALLS = 20
RECENT_SECONDS = 30.0
MIN_CALLS = 10
FULL_CAPACITY = 64
RAMP_SECONDS = 30.0
LONGEST_PAUSE = 3600.0
"""If a provider asks for a longer pause, for example because a daily quota is used up, it is still probed
once an hour."""

_COOLDOWN_SECONDS = {
    Reason.PROVIDER_UNAVAILABLE: (5.0, 60.0),
    Reason.CREDENTIAL_REFUSED: (60.0, 600.0),
    Reason.PROVIDER_THROTTLED: (1.0, 60.0),
}
"""Seconds of the first pause, which doubles each time, and of the longest."""

log = structlog.get_logger(__name__)


@dataclass(slots=True)
class _Cooldown:
    """A pause in which the provider is not called: its reason, and when it ends."""

    reason: Reason
    detail: str
    until: float


class CallPermit:
    """A circuit breaker's permission to make one call. `end` must be called once."""

    def __init__(self, breaker: Breaker, generation: int) -> None:
        self._breaker = breaker
        self._generation = generation

    @property
    def is_revoked(self) -> bool:
        """Whether the breaker has opened since it gave the permit, so that the call should not be made."""
        return self._breaker.generation != self._generation

    def record_response(self, response: ProviderResponse) -> None:
        """Report the result of one request, while the call continues."""
        if not self.is_revoked:
            self._breaker.record_response(response)

    def end(self, response: ProviderResponse | None) -> None:
        """Report the result of the call; None if it was not made, or was cancelled."""
        self._breaker.release_permit(self, response)


class Breaker:
    """The circuit breaker of one provider.

    It opens after 5 failures in a row, or if half of the last 20 calls failed (of at least 10 in the last 30
    s). If credentials are rejected, it opens immediately and for longer. Outages and unknown outcomes are
    failures. Errors of recipients or content are not, and neither is an error that may depend on the
    message. A throttle pauses the provider for as long as it asks. A rejected sender counts as a success,
    because the provider works for others (`RejectionScope`).
    """

    def __init__(
        self, name: str, changed: Callable[[], None], clock: Callable[[], float] = monotonic
    ) -> None:
        self._name = name
        self._changed = changed
        self._clock = clock
        self._cooldown: _Cooldown | None = None
        self._last_cooldowns: dict[Reason, float] = {}
        self._failures_in_a_row = 0
        self._recent: deque[tuple[float, bool]] = deque(maxlen=RECENT_CALLS)
        self._probe_slots = 1
        self._in_flight = 0
        self._since = clock()
        self.generation = 0
        """Grows with each pause. Results of calls from an earlier generation are ignored."""

    @property
    def state(self) -> BreakerState:
        if self._cooldown is None:
            return BreakerState.CLOSED
        if self.seconds_until_ready() == 0:
            return BreakerState.HALF_OPEN
        return (
            BreakerState.PAUSED if self._cooldown.reason is Reason.PROVIDER_THROTTLED else BreakerState.OPEN
        )

    @property
    def reason(self) -> Reason | None:
        """The reason why the breaker is not closed."""
        return self._cooldown.reason if self._cooldown else None

    @property
    def detail(self) -> str:
        """A readable explanation of why the breaker is not closed."""
        return self._cooldown.detail if self._cooldown else ""

    @property
    def is_recovering(self) -> bool:
        """Whether a call has succeeded since the pause, but the breaker has not closed yet."""
        return self._cooldown is not None and self._probe_slots > 1

    def age(self) -> float:
        """Seconds since the breaker closed or opened."""
        return self._clock() - self._since

    def seconds_until_ready(self) -> float:
        """Seconds until a call may be made; 0 if closed or half-open."""
        return max(0.0, self._cooldown.until - self._clock()) if self._cooldown else 0.0

    def capacity(self) -> float:
        """How many calls may run at the same time; infinite if closed."""
        if self._cooldown is None:
            return inf
        return self._probe_slots if self.seconds_until_ready() == 0 else 0

    @property
    def is_full(self) -> bool:
        """Whether the provider is being probed, and the next call has to wait for the end of another."""
        return 0 < self.capacity() <= self._in_flight

    def acquire_permit(self) -> CallPermit | None:
        """Get permission for a call now; None if the breaker is open, or enough probes are running."""
        if self._cooldown is not None:
            if self._in_flight >= self.capacity():
                return None
            self._in_flight += 1
        return CallPermit(self, self.generation)

    def release_permit(self, permit: CallPermit, response: ProviderResponse | None) -> None:
        """End a provider call that the breaker permitted, and count its response as a success or a failure.

        If the breaker has opened since the call began, the response is outdated and does not count. A rate
        limit's `retry_after` in it can still keep the breaker open for longer.
        """
        if permit.is_revoked:
            if (
                isinstance(response, Refused)
                and response.retry_after
                and is_provider_throttle(response)
                and self._cooldown
            ):
                self._cooldown.until = max(
                    self._cooldown.until, self._clock() + _cap_pause(response.retry_after)
                )
            return
        if self._cooldown is not None:
            self._in_flight = max(0, self._in_flight - 1)
        if response is not None:
            self.record_response(response)
        if self._cooldown is not None:
            self._changed()

    def record_response(self, response: ProviderResponse) -> None:
        """Count a response as a success or a failure, which may open or close the breaker."""
        if isinstance(response, ProviderAccepted) or _shows_provider_works(response):
            self._record_success()
        elif response.is_echo:
            return
        elif not response.provider_wide:
            if self._cooldown is not None:
                self._cooldown.detail = f"a probe was rejected: {response.detail}"
        elif response.owner is ErrorOwner.THROTTLE:
            detail = f"it asked for a pause: {response.detail}"
            self._start_cooldown(Reason.PROVIDER_THROTTLED, detail, response.retry_after)
        elif response.owner is ErrorOwner.CREDENTIAL:
            detail = f"it denies access: {response.detail}"
            self._start_cooldown(Reason.CREDENTIAL_REFUSED, detail, response.retry_after)
        else:
            self._record_failure(response)

    def open_for_outage(self, detail: str) -> None:
        """Pause the provider, unless it is paused already."""
        if not self.seconds_until_ready():
            self._start_cooldown(Reason.PROVIDER_UNAVAILABLE, detail, None)

    def _record_success(self) -> None:
        """Count a success. A half-open breaker allows one more concurrent call, and finally closes."""
        self._failures_in_a_row = 0
        self._recent.append((self._clock(), True))
        self._last_cooldowns.pop(Reason.PROVIDER_THROTTLED, None)
        if self._cooldown is None:
            return
        self._probe_slots += 1
        is_ramp_over = self._clock() - self._cooldown.until >= RAMP_SECONDS
        # Rejected credentials are not a sign of overload, so one success is enough.
        if self._probe_slots >= FULL_CAPACITY or is_ramp_over or self.reason is Reason.CREDENTIAL_REFUSED:
            self._cooldown = None
            self._since = self._clock()
            self._last_cooldowns.clear()
            log.info("provider_closed", provider=self._name)
            self._changed()

    def _record_failure(self, refused: Refused) -> None:
        """Count a failure, and open the breaker if the provider needs a pause."""
        self._failures_in_a_row += 1
        self._recent.append((self._clock(), False))
        failed, total = self._recent_failures()
        if refused.retry_after is not None:
            detail = f"it asked to be left alone: {refused.detail}"
        elif self._cooldown is not None:
            detail = f"a probe failed: {refused.detail}"
        elif self._failures_in_a_row >= FAILURES_IN_A_ROW:
            detail = f"{self._failures_in_a_row} failures in a row, the last one: {refused.detail}"
        elif total >= MIN_CALLS and failed * 2 >= total:
            detail = f"{failed} of the last {total} calls failed, the last one: {refused.detail}"
        else:
            return
        self._start_cooldown(Reason.PROVIDER_UNAVAILABLE, detail, refused.retry_after)

    def _recent_failures(self) -> tuple[int, int]:
        """How many recent calls have failed, and how many there were."""
        since = self._clock() - RECENT_SECONDS
        recent = [success for at, success in self._recent if at >= since]
        return recent.count(False), len(recent)

    def _start_cooldown(self, reason: Reason, detail: str, retry_after: float | None) -> None:
        """Open the breaker for `retry_after` seconds, or for twice the previous cooldown."""
        first, longest = _COOLDOWN_SECONDS[reason]
        cooldown = min(self._last_cooldowns.get(reason, first / 2) * 2, longest)
        self._last_cooldowns[reason] = cooldown
        seconds = cooldown if retry_after is None else _cap_pause(retry_after)
        if self._cooldown is None:
            self._since = self._clock()
        self._cooldown = _Cooldown(reason, detail, self._clock() + seconds)
        self.generation += 1
        self._probe_slots = 1
        self._in_flight = 0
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


def _shows_provider_works(refused: Refused) -> bool:
    """Whether the provider rejected only this message, recipient or sender."""
    return refused.sender_only or refused.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}


def is_provider_throttle(refused: Refused) -> bool:
    """Whether a rate limit applies to the whole provider, and not only to one recipient."""
    return refused.owner is ErrorOwner.THROTTLE and refused.provider_wide


def _cap_pause(retry_after: float) -> float:
    return min(retry_after, LONGEST_PAUSE)
