"""Decides which due rows are sent next.

The table has no column for the priority, and reading it from all due rows would unpack every waiting
request. So a claim reads only the newest ones. If there may be more, it writes their ranks into
`check_at`, so that the index lists them by priority.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Final
from uuid import UUID

PRIORITIES: Final = 3
CRITICAL, NORMAL, BULK = range(PRIORITIES)
"""The priorities. The highest one has the lowest number."""
ROWS: Final = 500
"""A statement takes this many rows of each kind. A batch can have 1,000."""
BATCH_BYTES: Final = 1024 * 1024


@dataclass(frozen=True, slots=True)
class DueRow:
    """A row that can be claimed."""

    id: UUID
    size: int
    is_sorted: bool
    is_retry: bool
    priority: int


@dataclass(frozen=True, slots=True)
class RowSelection:
    """The rows to send next.

    The `best` rows have the highest `priority` found. They wait if a backlog may hide better ones.
    """

    best: list[UUID]
    priority: int
    must_wait: bool
    to_sort: list[DueRow]


def select_rows(due: Sequence[DueRow], above: int, *, has_unread: bool) -> RowSelection:
    """What to do with `due`, which is ordered by priority and age. Only priorities above `above` are sent."""
    priority = due[0].priority
    best: list[UUID] = []
    for is_retry in (True, False):  # Each kind has its own share, so that it cannot hold up the other.
        rows = [row for row in due if row.priority == priority < above and row.is_retry == is_retry][:ROWS]
        bytes_before = accumulate((row.size for row in rows), initial=0)
        best += [row.id for row, before in zip(rows, bytes_before, strict=False) if before < BATCH_BYTES]
    unsorted = [row for row in due if not row.is_sorted]
    if len(unsorted) < ROWS and not has_unread:
        return RowSelection(best, priority, must_wait=False, to_sort=[])
    # If a priority is common in a backlog, the rest of the backlog probably has older rows of it.
    must_wait = sum(row.priority == priority for row in unsorted) > len(unsorted) / 10
    sent = set() if must_wait else set(best)
    return RowSelection(best, priority, must_wait, [row for row in unsorted if row.id not in sent])
