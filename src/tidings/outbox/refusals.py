"""Finds the rows whose change the application's constraints and triggers refuse.

A refused change is repeated for each half of its rows, so that one row never holds up the others.
"""

import random
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Sequence
from time import monotonic
from typing import Final, Literal
from uuid import UUID

import structlog

from tidings.outbox.database import Refused
from tidings.outbox.rules import LONGEST_RETRY_SECONDS, AttemptResult, Outcome

Step = Literal["claim", "record", "remove", "sort", "follow", "delete"]

REPORT_SECONDS: Final = 600.0
"""For how long the doctor reports a refusal, unless its row allows the change earlier."""
MAX_ATTEMPTS: Final = 40
"""If this many transactions fail before one succeeds, about 16 single rows have refused. So will the rest."""
MAX_ASIDE: Final = 2_000
_ASIDE_SECONDS: Final = {"claim": LONGEST_RETRY_SECONDS, "sort": 60, "follow": 600, "delete": 3600}


log = structlog.get_logger(__name__)


class Refusals:
    """The recent refusals of one table. They are kept in memory, because such a row may allow no mark."""

    def __init__(self) -> None:
        self._aside: defaultdict[Step, dict[UUID, float]] = defaultdict(dict)
        self._causes: defaultdict[Step, dict[UUID, tuple[str, float]]] = defaultdict(dict)

    def recent_cause(self, step: Step) -> str | None:
        cause, until = max(self._causes[step].values(), key=lambda one: one[1], default=("", 0))
        return cause if monotonic() < until else None

    def forget(self, step: Step, ids: Iterable[UUID]) -> None:
        """Stop reporting rows that have allowed the change."""
        for row in ids:
            self._causes[step].pop(row, None)

    async def in_halves[Item: UUID | AttemptResult | Outcome, Result](
        self, step: Step, change: Callable[[Sequence[Item]], Awaitable[list[Result]]], items: Sequence[Item]
    ) -> tuple[list[Result], list[Item]]:
        """Apply `change` to as many items as possible. Returns its results, and the refused items."""
        results: list[Result] = []
        refused: list[Item] = []
        causes: list[str] = []
        parts = [list(items)] if items else []
        has_succeeded = False
        while parts and (has_succeeded or len(causes) < MAX_ATTEMPTS):
            part = parts.pop()
            try:
                results += await change(part)
                has_succeeded = True
            except Refused as error:
                causes.append(error.cause)
                if half := len(part) // 2:
                    random.shuffle(part)  # so that a run of refused rows is not mistaken for all rows
                    parts += part[:half], part[half:]
                else:
                    refused += part
        refused += [item for part in parts for item in part]
        if refused:
            self.note(step, [one if isinstance(one, UUID) else one.id for one in refused], causes[-1])
        return results, refused

    def note(self, step: Step, ids: Sequence[UUID], cause: str) -> None:
        """Report rows, and keep them out of the step for a while, so that other rows are processed."""
        log.warning("change_refused", step=step, rows=len(ids), row=str(ids[0]), error=cause)
        causes = self._causes[step] | dict.fromkeys(ids, (cause, monotonic() + REPORT_SECONDS))
        self._causes[step] = dict(list(causes.items())[-MAX_ASIDE:])
        rows = self._aside[step] | dict.fromkeys(ids, monotonic() + _ASIDE_SECONDS.get(step, 0))
        self._aside[step] = dict(list(rows.items())[-MAX_ASIDE:])

    def aside(self, step: Step) -> list[UUID]:
        self._aside[step] = {row: until for row, until in self._aside[step].items() if monotonic() < until}
        return list(self._aside[step])
