"""What a process knows about a PostgreSQL server that has no connection left."""

from collections import defaultdict
from math import inf
from time import monotonic
from typing import Final, Protocol
from weakref import WeakSet

from tidings.kit.concurrency.pool_slots import FULL_SECONDS

NEED: Final = "One `tidings serve` needs 10 connections, and 20 during a deploy"
SHORTAGE_SECONDS: Final = 15.0
"""For so long, health reports work that got no connection. Consumers that wait fail more often."""


class ShrinkingPool(Protocol):
    """A pool that can make room for the other connections of its process."""

    def count_connections(self) -> int: ...

    def close_one_connection(self) -> None: ...


class ConnectionLimit:
    """The limit of connections behind one URL. We only learn of it when the server refuses a connection."""

    def __init__(self) -> None:
        self.pools = WeakSet[ShrinkingPool]()
        self.refusal = ""
        """The server's words when it last refused a connection."""
        self._refused_at = -inf
        self._failed_at = -inf

    def is_reached(self) -> bool:
        return monotonic() - self._refused_at < FULL_SECONDS

    @property
    def stops_work(self) -> bool:
        return monotonic() - self._failed_at < SHORTAGE_SECONDS

    def note_refusal(self, refusal: str) -> None:
        """Let the largest pool make room. Otherwise a busy pool could keep others from their first one."""
        self.refusal = refusal
        self._refused_at = monotonic()
        largest = max(self.pools, key=lambda pool: pool.count_connections(), default=None)
        if largest is not None and largest.count_connections() > 1:
            largest.close_one_connection()

    def note_failed_work(self) -> None:
        """Record that work has failed because of the limit, and not only waited."""
        self._failed_at = monotonic()


LIMITS: Final[defaultdict[str, ConnectionLimit]] = defaultdict(ConnectionLimit)
"""By URL. The services of `tidings serve` and its broker have the same one."""


def find_shortage() -> ConnectionLimit | None:
    """The limit because of which work of this process has just failed, if there is one."""
    return next((limit for limit in LIMITS.values() if limit.pools and limit.stops_work), None)
