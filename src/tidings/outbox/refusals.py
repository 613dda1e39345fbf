"""Finds the rows whose change the application's constraints and triggers refuse."""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from time import monotonic
from typing import Final, TypeVar
from uuid import UUID

import structlog

from tidings.outbox.database import Refused

REPORT_SECONDS: Final = 600.0
"""For how long the doctor reports a refusal."""

Item = TypeVar("Item")
Result = TypeVar("Result")

log = structlog.get_logger(__name__)


class Refusals:
    """The recent refusals of one table. They are kept in memory, because such a row may allow no mark."""

    def __init__(self) -> None:
        self._aside: defaultdict[str, dict[UUID, float]] = defaultdict(dict)
        self._last = ("", 0.0)

    @property
    def recent_cause(self) -> str | None:
        cause, until = self._last
        return cause if monotonic() < until else None

    async def in_halves(
        self, change: Callable[[Sequence[Item]], Awaitable[list[Result]]], items: Sequence[Item]
    ) -> tuple[list[Result], list[Item]]:
        """Apply `change` to as many items as possible. Returns its results, and the refused items."""
        try:
            return await change(items) if items else [], []
        except Refused as error:
            if not (half := len(items) // 2):
                log.warning("change_refused", error=str(error))
                self._last = error.cause, monotonic() + REPORT_SECONDS
                return [], list(items)
        first, second = await self.in_halves(change, items[:half]), await self.in_halves(change, items[half:])
        return first[0] + second[0], first[1] + second[1]

    def set_aside(self, step: str, ids: Sequence[UUID], seconds: float) -> None:
        """Keep rows out of a step for a while. Otherwise they would always be its first rows."""
        self._aside[step] |= dict.fromkeys(ids, monotonic() + seconds)

    def aside(self, step: str) -> list[UUID]:
        self._aside[step] = {row: until for row, until in self._aside[step].items() if monotonic() < until}
        return list(self._aside[step])
