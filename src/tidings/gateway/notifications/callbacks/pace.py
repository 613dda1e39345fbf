"""Decides how many requests an endpoint gets at the same time, from its responses."""

from statistics import median_low
from typing import Final

from tidings.contracts.callbacks import CallbackAttempt

FEWEST: Final = 4
"""The limit at the start. Response times at this limit count as the endpoint's usual ones."""
SMALLEST_SAMPLE: Final = 8
JITTER_MS: Final = 10
"""A delay that says nothing about the endpoint, because a network or a busy gateway can cause it."""
FAILURE_WEIGHT: Final = 5
"""If a tenth of the requests fail, the limit is halved."""


class Pace:
    """Seeks the `limit` at which responses take twice their usual time, up to `most`.

    Requests beyond an endpoint's workers wait there, so its response time grows with their number. The limit
    therefore settles near twice the number of its workers.
    """

    def __init__(self, most: int) -> None:
        self._most = most
        self.limit = self._fewest = min(FEWEST, most)
        self._usual_ms = 0.0
        self._started = self._sample_from = self._peak = 0
        self._sample: list[CallbackAttempt] = []

    def start(self, open_requests: int) -> int:
        """Note a request, with which so many are open; returns its number."""
        self._peak = max(self._peak, open_requests)
        self._started += 1
        return self._started

    def finish(self, number: int, attempt: CallbackAttempt) -> None:
        """Note a result. Requests from before the last change say nothing about the present limit."""
        if number <= self._sample_from:
            return
        self._sample.append(attempt)
        if len(self._sample) >= max(self.limit, SMALLEST_SAMPLE):
            # A limit that was not used is not proven, so the next one follows from the peak.
            wanted = round(self._peak * min(max(self._factor(), 0.5), 2))
            self.limit = min(max(wanted, self._fewest), self._most)
            self._sample, self._sample_from, self._peak = [], self._started, 0

    def _factor(self) -> float:
        times = [one.milliseconds for one in self._sample if one.error is None]
        if not times:
            return 0
        # Half of the first sample may be slow, because it opens the connections.
        present_ms, failed = median_low(times), 1 - len(times) / len(self._sample)
        self._usual_ms = present_ms if self._peak <= self._fewest else min(self._usual_ms, present_ms)
        room = (2 * self._usual_ms + JITTER_MS) / max(present_ms, 1)
        return min(room, 1 - FAILURE_WEIGHT * failed) if failed else room
