"""Recent calls to a provider, counted in slices of time. This costs the same at any rate."""

from collections import Counter, deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from math import inf, log
from time import monotonic

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.providers import ProviderRefusal
from tidings.delivery.outcome import Evidence, ProviderResponse, Refused
from tidings.kit.ids import now
from tidings.kit.telemetry.logs import mask_address

RECENT_SECONDS = 300
_SLICE_SECONDS = 15
_STEP = 1.1
"""The ratio between latency classes. It makes latencies accurate to a twentieth."""
DETAIL_CHARS = 500
MANY_REJECTED = 5
"""If this many calls in a row are rejected, the recipients are probably not the reason."""
DENIAL_SECONDS = 1800.0
"""How long a missing permission or a single failure is reported. A waiting message is retried sooner."""
UNSTEADY_STREAKS = 3
"""After so many separate failures, a provider counts as unsteady, unless they are few among its calls."""
UNSTEADY_SHARE = 0.05
STEADY_SECONDS = 60.0
"""After this time without a failure, a provider counts as steady again."""
_OUTAGES = frozenset({ErrorOwner.OUTAGE, ErrorOwner.AMBIGUOUS})
_PERMANENT = frozenset({ErrorOwner.RECIPIENT, ErrorOwner.CONTENT})


@dataclass(slots=True)
class _TimeSlice:
    """One time bucket of a provider's statistics: the calls, failures and latencies in `_SLICE_SECONDS`."""

    number: int
    calls: int = 0
    failures: int = 0
    latencies: Counter[int] = field(default_factory=Counter)


@dataclass(frozen=True, slots=True)
class CallCounts:
    """The numbers of calls and failures, and a latency histogram. Those of several workers can be added."""

    calls: int = 0
    failures: int = 0
    latencies: Mapping[int, int] = field(default_factory=dict)


class CallLog:
    """One worker's recent calls to one provider. `changed` is called if its health may have changed."""

    def __init__(
        self, clock: Callable[[], float] = monotonic, changed: Callable[[], None] = lambda: None
    ) -> None:
        self._clock = clock
        self._changed = changed
        self._slices: deque[_TimeSlice] = deque(maxlen=RECENT_SECONDS // _SLICE_SECONDS)
        self.last_refusal: ProviderRefusal | None = None
        """The last error that counts as a failure."""
        self.last_accepted_at: datetime | None = None
        self.rejected = 0
        """How many calls in a row the provider has rejected. A user's wrong addresses count once."""
        self.last_rejection: Refused | None = None
        """The response to the last of these calls."""
        self._rejected_at = -inf
        self._rejected_users: deque[str] = deque(maxlen=MANY_REJECTED)
        self._streak_began_at: float | None = None
        self._accepted_at = -inf
        self._login: Refused | None = None
        self._login_at = -inf
        self._outage_starts: deque[float] = deque(maxlen=UNSTEADY_STREAKS)
        self._unsteady_since = 0.0
        self._open_calls = 0
        self._waiting_since = 0.0

    @property
    def has_accepted_recently(self) -> bool:
        return self._clock() < self._accepted_at + RECENT_SECONDS

    @property
    def has_rejected_recently(self) -> bool:
        """Whether the last of the `rejected` calls was within `RECENT_SECONDS`."""
        return self.rejected > 0 and self._clock() < self._rejected_at + RECENT_SECONDS

    @property
    def recent_rejection(self) -> Refused | None:
        """`last_rejection`, unless it is older than `DENIAL_SECONDS`."""
        return self.last_rejection if self._clock() < self._rejected_at + DENIAL_SECONDS else None

    @property
    def lacks_permission(self) -> bool:
        """Whether the last of the `rejected` calls was recent, and failed for a missing permission."""
        last = self.recent_rejection
        return last is not None and last.owner is ErrorOwner.CREDENTIAL

    @property
    def is_failing(self) -> bool:
        """Whether the last of the `rejected` calls was recent, and probably not its message's fault."""
        last = self.recent_rejection
        if last is None:
            return False
        is_outage = last.owner in _OUTAGES and (last.provider_wide or self.rejected >= MANY_REJECTED)
        return is_outage or last.owner is ErrorOwner.CREDENTIAL

    @property
    def failed_login(self) -> Refused | None:
        """The error of a recent test of the login, unless the provider has accepted a message since."""
        return self._login if self._clock() < self._login_at + RECENT_SECONDS else None

    def streak_seconds(self) -> float:
        """Seconds since the first of the present failures or rejections; 0 if there are none."""
        return 0.0 if self._streak_began_at is None else self._clock() - self._streak_began_at

    def silent_seconds(self) -> float:
        """Seconds for which calls have waited without any response."""
        return self._clock() - self._waiting_since if self._open_calls else 0.0

    def unsteady_seconds(self) -> float:
        """Seconds for which outages and accepted messages have alternated; 0 if they do not."""
        starts = self._outage_starts
        if len(starts) < UNSTEADY_STREAKS or self._clock() >= starts[-1] + STEADY_SECONDS:
            return 0.0
        counts = self.counts()
        return (
            self._clock() - self._unsteady_since if counts.failures >= UNSTEADY_SHARE * counts.calls else 0.0
        )

    def begin_call(self) -> None:
        """Note that a call waits for its response. `end_call` must follow."""
        if not self._open_calls:
            self._waiting_since = self._clock()
        self._open_calls += 1

    def end_call(self) -> None:
        self._open_calls -= 1

    def add(self, response: ProviderResponse, seconds: float, user_id: str) -> None:
        """Add a call, its duration, and the user to whom it was to send."""
        at = self._waiting_since = self._clock()
        number = int(at // _SLICE_SECONDS)
        if not self._slices or self._slices[-1].number != number:
            self._slices.append(_TimeSlice(number))
        current = self._slices[-1]
        current.calls += 1
        current.latencies[round(log(max(1.0, seconds * 1000), _STEP))] += 1
        if not isinstance(response, Refused):
            if self._streak_began_at is not None or at >= self._accepted_at + RECENT_SECONDS:
                self._login = None
                self._reset_streak(began_at=None)
            self._accepted_at = at
            self.last_accepted_at = response.at
            return
        is_deferral = response.owner is ErrorOwner.THROTTLE and not response.provider_wide
        is_gone = response.dead and self.has_accepted_recently  # a list can have many old devices
        is_of_recipient = response.owner is ErrorOwner.RECIPIENT
        is_repeated = is_of_recipient and user_id in self._rejected_users
        if response.evidence is Evidence.RECIPIENT or is_deferral or is_gone or is_repeated:
            return
        self._add_rejection(response, began_at=at - seconds)
        if is_of_recipient:
            self._rejected_users.append(user_id)
        # A rejected recipient only counts once there are so many in a row that they are not the reason.
        if not response.elsewhere and (not is_of_recipient or self.rejected >= MANY_REJECTED):
            current.failures += 1
            detail = mask_address(response.detail)[:DETAIL_CHARS]
            self.last_refusal = ProviderRefusal(at=now(), owner=response.owner, detail=detail)

    def add_login(self, error: Refused | None) -> None:
        """Add a test of the login, which sends nothing. `error` is None if it has passed."""
        if error is not None and not self.failed_login and not self.is_failing:
            self._reset_streak(began_at=self._clock())
        self._login = error
        self._login_at = self._clock()
        if error is None and not self.rejected:
            self._streak_began_at = None
        self._changed()

    def _add_rejection(self, refused: Refused, began_at: float) -> None:
        """Continue the streak, or begin another one after an old failure, or one with another cause."""
        last = self.last_rejection
        is_current = last and (last.owner in _PERMANENT or began_at < self._rejected_at + DENIAL_SECONDS)
        earlier = last if is_current else self.failed_login
        if earlier is None or not _have_same_cause(earlier, refused):
            self._reset_streak(began_at)
        if last is None and refused.owner in _OUTAGES:
            if not self._outage_starts or began_at >= self._outage_starts[-1] + STEADY_SECONDS:
                self._outage_starts.clear()
                self._unsteady_since = began_at
            self._outage_starts.append(began_at)
        self.rejected += 1
        self.last_rejection = refused
        self._rejected_at = self._clock()
        if self.rejected <= MANY_REJECTED:
            self._changed()

    def _reset_streak(self, began_at: float | None) -> None:
        """Forget the rejections in a row. `began_at` is the start of the next streak, if there is one."""
        self.rejected = 0
        self.last_rejection = None
        self._rejected_users.clear()
        self._streak_began_at = began_at
        self._changed()

    def discount_rejection(self) -> None:
        """Take back one of the `rejected` calls, because its message was for another provider."""
        self.rejected = max(0, self.rejected - 1)
        self._rejected_at = -inf

    def counts(self) -> CallCounts:
        """The calls of the last `RECENT_SECONDS`."""
        oldest = int(self._clock() // _SLICE_SECONDS) - (self._slices.maxlen or 0)
        return sum_counts([one for one in self._slices if one.number > oldest])


def _have_same_cause(first: Refused, second: Refused) -> bool:
    owners = {first.owner, second.owner}
    return len(owners) == 1 or owners in {_OUTAGES, _PERMANENT}


def sum_counts(counts: Sequence[CallCounts | _TimeSlice]) -> CallCounts:
    latencies: Counter[int] = Counter()
    for one in counts:
        latencies.update(one.latencies)
    return CallCounts(sum(one.calls for one in counts), sum(one.failures for one in counts), latencies)


def latency_percentile(latencies: Mapping[int, int], share: float) -> int | None:
    """The latency that this share of the calls did not exceed; None if there were no calls."""
    wanted = share * sum(latencies.values())
    for latency in sorted(latencies):
        wanted -= latencies[latency]
        if wanted <= 0:
            return round(_STEP**latency)
    return None
