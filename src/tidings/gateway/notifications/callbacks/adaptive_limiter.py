"""Decides how many requests an endpoint gets at the same time, from its responses."""

from statistics import fmean, median_low
from typing import Final

from tidings.contracts.callbacks import CallbackAttempt

INITIAL_LIMIT: Final = 4
"""The limit at the start. Response times at this limit count as the endpoint's usual ones."""
SMALLEST_SAMPLE: Final = 8
JITTER_MS: Final = 10
"""A delay that says nothing about the endpoint, because a network or a busy gateway can cause it."""
FAILURE_WEIGHT: Final = 5
"""If a tenth of the requests fail, the limit is halved."""
CAUTIOUS_SAMPLES: Final = 10
"""For so many samples after timeouts, a slow endpoint is not tried with more requests."""
BUSY: Final = frozenset({429, 503})
HELD_SAMPLES: Final = 30
"""For so many samples, the limit does not rise after the endpoint was too busy for a quarter of one."""


class AdaptiveLimiter:
    """Adapts the number of concurrent requests to a callback endpoint to its response times.

    It seeks the `limit` at which responses take twice their usual time, up to `max_limit`.

    Requests beyond an endpoint's workers wait there, so its response time grows with their number. The limit
    therefore settles near twice the number of its workers. It stops rising when responses take half of the
    timeout, unless they are about as slow with few requests. Only timeouts take it below `INITIAL_LIMIT`.
    """

    def __init__(self, max_limit: int, timeout_seconds: float) -> None:
        self._max_limit = max_limit
        self._timeout_ms = 1000 * timeout_seconds
        self.limit = min(INITIAL_LIMIT, max_limit)
        self._min_limit = self.limit
        self._usual_ms = 0.0
        self._started = 0
        self._sample_from = 0
        self._peak = 0
        self._timeouts = 0
        self._cautious = 0
        self._held = 0
        self._sample: list[CallbackAttempt] = []

    def start(self, open_requests: int) -> int:
        """Record the start of a request; returns its sequence number. `open_requests` includes it."""
        self._peak = max(self._peak, open_requests)
        self._started += 1
        return self._started

    def finish(self, number: int, attempt: CallbackAttempt) -> None:
        """Record a request's result, and adjust the limit once the sample is complete.

        Requests from before the last adjustment are ignored: they say nothing about the present limit.
        """
        if number <= self._sample_from:
            return
        self._sample.append(attempt)
        # A timer can fire a little early.
        self._timeouts += attempt.error is not None and attempt.milliseconds > 0.9 * self._timeout_ms
        size = max(self.limit, SMALLEST_SAMPLE)
        # Timeouts end a sample early, because the endpoint would be paused before the sample is full.
        overloaded = self._timeouts >= size / 10
        if overloaded or len(self._sample) >= size:
            self._cautious = CAUTIOUS_SAMPLES if overloaded else max(self._cautious - 1, 0)
            is_full = sum(one.status_code in BUSY for one in self._sample) >= size / 4
            self._held = HELD_SAMPLES if is_full and self._peak > INITIAL_LIMIT else max(self._held - 1, 0)
            # A limit that was not used is not proven, so the next one follows from the peak.
            factor = max(0 if overloaded else self._scaling_factor(), 0.5)
            wanted = round(self._peak * min(factor, 1 if self._held else 2))
            if (
                overloaded or wanted > 2 * INITIAL_LIMIT
            ):  # The usual time must not include a wait for a worker.
                self._min_limit = min(max(wanted, 1), INITIAL_LIMIT)
            self.limit = min(max(wanted, self._min_limit), self._max_limit)
            self._sample = []
            self._sample_from = self._started
            self._peak = 0
            self._timeouts = 0

    def _scaling_factor(self) -> float:
        """The factor by which the concurrency can change, given the sample's response times and failures."""
        times = [one.milliseconds for one in self._sample if one.error is None]
        if not times:
            return 0
        # Half of the first sample may be slow, because it opens the connections.
        present_ms = max(median_low(times), 1)
        failed = 1 - len(times) / len(self._sample)
        self._usual_ms = present_ms if self._peak <= self._min_limit else min(self._usual_ms, present_ms)
        # Only more requests can show whether an endpoint that is always slow has more workers.
        longest_ms = max(self._timeout_ms / 2, self._usual_ms * (1 if self._cautious else 1.6))
        headroom = min(
            (2 * self._usual_ms + JITTER_MS) / present_ms, longest_ms / max(fmean(times), present_ms)
        )
        return min(headroom, 1 - FAILURE_WEIGHT * failed) if failed else headroom
