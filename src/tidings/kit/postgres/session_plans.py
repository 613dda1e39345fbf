"""Keeps the plans of frequent look-ups good while their tables grow.

A session keeps a plan until the next `analyze`, which can be a minute away. A plan for a small table reads
the whole table, and one for an empty table may read the whole of any index.
"""

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from time import monotonic
from typing import Final

from tidings.kit.postgres.planner import BY_KEY, PLAN_ONCE, planner_sql

FIRST_SECONDS: Final = 0.1
LAST_SECONDS: Final = 1.0
"""Look-ups are planned again after they have run for so long. The time doubles from the first to the last."""

_SETTINGS: Final = BY_KEY | PLAN_ONCE
_KEYS_ONLY: Final = planner_sql(_SETTINGS, local=False)
_ANY_PLAN: Final = planner_sql(dict.fromkeys(_SETTINGS, "default"), local=False)


class SessionPlans:
    """Keeps a PostgreSQL session's cached query plans fast while tables grow.

    It forces look-ups by key to use indexes, and discards cached plans after a total running time. So a plan
    that has become slow is replaced sooner.
    """

    def __init__(self) -> None:
        self._by_key: bool | None = False
        self._seconds_left = FIRST_SECONDS
        self._seconds = FIRST_SECONDS

    async def choose(self, execute: Callable[[str], Awaitable[object]], *, by_key: bool) -> None:
        """Restrict the query planner to index look-ups if `by_key`, and otherwise allow all plans.

        Only a change, or discarding old plans, costs a round trip.
        """
        if by_key is not self._by_key:
            self._by_key = None  # unknown if the statement is interrupted
            await execute(_KEYS_ONLY if by_key else _ANY_PLAN)
            self._by_key = by_key
        if by_key and self._seconds_left < 0:
            self._seconds = min(2 * self._seconds, LAST_SECONDS)
            self._seconds_left = self._seconds
            await execute("discard plans")

    @contextmanager
    def in_use(self) -> Iterator[None]:
        """Time the block's queries if they are look-ups by key, to decide when to discard cached query plans.

        Plans are discarded after a total running time, so a plan that has become slow is replaced sooner.
        """
        began = monotonic()
        try:
            yield
        finally:
            self._seconds_left -= monotonic() - began if self._by_key else 0
