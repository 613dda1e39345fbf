"""Decides which due rows are sent next. docs/design/outbox.md explains how a backlog is sorted."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Final
from uuid import UUID

CRITICAL, NORMAL, BULK = range(3)
"""The priorities. The highest one has the lowest number."""
ROWS: Final = 500
"""A statement takes this many rows of each kind. A batch can have 1,000."""
BATCH_BYTES: Final = 1024 * 1024


@dataclass(frozen=True, slots=True)
class DueRow:
    """A row that can be claimed. `rank` is twice its priority, and one more if it was tried before."""

    id: UUID
    size: int
    is_sorted: bool
    rank: int


@dataclass(frozen=True, slots=True)
class Turn:
    """The `best` rows have the highest `priority` found. They wait if a backlog may hide better ones."""

    best: list[UUID]
    priority: int
    must_wait: bool
    to_sort: list[DueRow]


def next_turn(due: Sequence[DueRow], above: int, *, has_unread: bool) -> Turn:
    """What to do with `due`, which is in the order of ranks. Only priorities higher than `above` are sent."""
    priority = due[0].rank // 2
    rows = [row for row in due if row.rank // 2 == priority < above][:ROWS]
    bytes_before = accumulate((row.size for row in rows), initial=0)
    best = [row.id for row, before in zip(rows, bytes_before, strict=False) if before < BATCH_BYTES]
    unsorted = [row for row in due if not row.is_sorted]
    if len(unsorted) < ROWS and not has_unread:
        return Turn(best, priority, must_wait=False, to_sort=[])
    must_wait = priority != CRITICAL and priority == unsorted[-1].rank // 2
    sent = set() if must_wait else set(best)
    return Turn(best, priority, must_wait, [row for row in unsorted if row.id not in sent])
