"""A circuit breaker: after failures, calls are paused, then a single call probes the dependency."""

from time import monotonic


class CallBreaker:
    """Decides whether to call a dependency.

    The breaker opens after a number of `failures` in a row. While it is open, one call per `seconds` may
    probe the dependency, and the first success closes the breaker. A cancelled call is neither a success nor
    a failure, so do not report it.

    If calls have a `source`, the failures may be its own fault. So an open breaker only stops the sources
    that have failed since the last success.
    """

    def __init__(self, *, failures: int, seconds: float) -> None:
        self._limit = failures
        self._seconds = seconds
        self._failures = 0
        self._failed: set[str] = set()
        self._next_probe = 0.0

    @property
    def closed(self) -> bool:
        return self._failures < self._limit

    def admits(self, source: str = "") -> bool:
        """Whether to make a call now. After the call, report `succeeded` or `failed`."""
        if self.closed or source not in self._failed:
            return True
        if monotonic() < self._next_probe:
            return False
        # This call is the probe, so others must wait. If it never reports, that costs only one more pause.
        self._next_probe = monotonic() + self._seconds
        return True

    def succeeded(self) -> None:
        self._failures = 0
        self._failed.clear()

    def failed(self, source: str = "") -> None:
        """Report that the dependency did not respond, or could not handle the call."""
        self._failures += 1
        self._failed.add(source)
        self._next_probe = monotonic() + self._seconds
