"""Tracks the limit of connections to PostgreSQL, and the refusals that this process has met."""

from collections import defaultdict
from math import inf
from time import monotonic
from typing import Final, Protocol
from weakref import WeakSet

from tidings.kit.concurrency.pool_slots import FULL_SECONDS

CONNECTIONS_NEEDED: Final = "One `tidings serve` needs 10 connections, and 20 during a deploy"
MORE_CONNECTIONS: Final = f"{CONNECTIONS_NEEDED}. Raise the limit, or let other programs use fewer"
SHORTAGE_SECONDS: Final = 15.0
"""How long health reports work that got no connection. A consumer tries again sooner, so this has no gaps."""
SHORTAGE_SUBJECT: Final = "postgresql connections"
READ_LIMIT: Final = """
select least(
    (select nullif(rolconnlimit, -1) from pg_roles where rolname = session_user),
    (select nullif(datconnlimit, -1) from pg_database where datname = current_database()),
    current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
        - coalesce(current_setting('reserved_connections', true)::int, 0)
)
"""


class ShrinkingPool(Protocol):
    """A pool that can make room for other connections. It always keeps its last one."""

    def count_connections(self) -> int: ...

    def close_idle_connection(self) -> bool: ...

    def close_next_returned(self) -> None: ...


class ConnectionLimit:
    """The limit of connections behind one URL, which other programs may share."""

    def __init__(self) -> None:
        self.pools = WeakSet[ShrinkingPool]()
        self.allowed = inf
        """The limit of the role, when a service last opened a connection."""
        self.refusal = ""
        """The server's words when it last refused a connection."""
        self._refused_at = -inf
        self._failed_at = -inf

    def is_reached(self) -> bool:
        return monotonic() - self._refused_at < FULL_SECONDS

    def is_tight(self) -> bool:
        """Whether pools should only grow if they must. Half of the limit is left for a deploy or a backup."""
        return self.is_reached() or 2 * sum(pool.count_connections() for pool in self.pools) >= self.allowed

    @property
    def stops_work(self) -> bool:
        return monotonic() - self._failed_at < SHORTAGE_SECONDS

    def note_refusal(self, refusal: str, asker: ShrinkingPool | None) -> None:
        """Make room for the pool that has asked, or for a single connection.

        An idle spare connection goes first. Otherwise the largest pool gives one up, if the asker has clearly
        fewer. It also does so after a first refusal, because another process may need room too.
        """
        is_first = not self.is_reached()
        self.refusal = refusal
        self._refused_at = monotonic()
        if any(pool.close_idle_connection() for pool in self.pools if pool is not asker):
            return
        largest = max(self.pools, key=lambda pool: pool.count_connections(), default=None)
        has = asker.count_connections() if asker else 0
        if largest and (is_first or largest.count_connections() > has + 1):
            largest.close_next_returned()

    def note_failed_work(self) -> None:
        """Record that work has failed because of the limit, and not only waited."""
        self._failed_at = monotonic()


LIMITS: Final[defaultdict[str, ConnectionLimit]] = defaultdict(ConnectionLimit)
"""By URL. The services of `tidings serve` and its broker have the same one."""


def find_shortage() -> ConnectionLimit | None:
    """The limit because of which work of this process has just failed, if there is one."""
    return next((limit for limit in LIMITS.values() if limit.pools and limit.stops_work), None)
