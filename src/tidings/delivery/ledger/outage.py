"""Decides how the ledger treats a Redis that has failed: skip it, or wait for it."""

from time import monotonic

from redis.exceptions import ConnectionError as RedisConnectionError
from redis.exceptions import TimeoutError as RedisTimeoutError

REDIS_TIMEOUT = 3.0
"""How long Redis may block, for example for a snapshot, or be down, before sends continue without it."""
FAILOVER_SECONDS = 40.0
"""How long sends wait for a replica to take over. By default, that takes Sentinel 30 s and a cluster 15 s."""
_TIMEOUT_ERRORS = (RedisTimeoutError, TimeoutError)
CONNECTION_ERRORS = (RedisConnectionError, OSError)


class RedisOutageTracker:
    """Tracks Redis outages, so that sends can wait out a short one of up to `timeout` seconds.

    Sends need Redis to prevent duplicates. `can_fail_over`: a replica can take over, as with Sentinel or a
    cluster. The default `timeout` then allows for a failover; otherwise it is that of one Redis call.
    """

    def __init__(self, timeout: float | None, *, can_fail_over: bool) -> None:
        self._timeout = timeout or (FAILOVER_SECONDS if can_fail_over else REDIS_TIMEOUT)
        self._can_fail_over = can_fail_over
        self._down_since: float | None = None
        self.is_unresponsive = False
        """Whether calls fail without trying Redis, until `reset`."""

    @property
    def may_end_soon(self) -> bool:
        """Whether Redis has been down only for a moment, for example because it restarts."""
        return self._down_since is not None and monotonic() - self._down_since < self._timeout

    def record_failure(self, error: BaseException) -> None:
        """Update the outage state after a Redis call has failed.

        The kind of error decides whether later calls fail without trying Redis, and whether sends wait for
        Redis to return.
        """
        is_timeout = isinstance(error, _TIMEOUT_ERRORS)
        # A full Redis rejects writes for a long time, but still responds to reads. Do not wait for it.
        is_down = self._can_fail_over if is_timeout else isinstance(error, CONNECTION_ERRORS)
        self.is_unresponsive = is_timeout or (is_down and self._can_fail_over)
        self._down_since = (self._down_since or monotonic()) if is_down else None

    def record_success(self) -> None:
        """End the outage after a successful call, unless another node of a cluster has failed meanwhile."""
        if not self.is_unresponsive:
            self._down_since = None

    def reset(self) -> None:
        """End the outage, so that Redis is called again."""
        self.is_unresponsive = False
        self._down_since = None
