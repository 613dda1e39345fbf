"""Bounds for statements on several notifications, so that PostgreSQL opens only the partitions between them.

The table is partitioned by id. With a cached plan, PostgreSQL can select the partitions from two bounds, but
not from a list of ids.
"""

from collections.abc import Iterable
from operator import attrgetter
from typing import NamedTuple
from uuid import UUID

_NIL = UUID(int=0)

GROUP_BITS = 0xFFFFF
"""The bits of an id that number all notifications of a request: 16 for each of up to 65,536 recipients."""

LOCK_SPAN = """
select from notifications where id = any($1::uuid[]) and id between $2 and $3 order by id for update
"""


class Span(NamedTuple):
    """Sorted, distinct ids with their bounds, as SQL parameters that let PostgreSQL skip other partitions."""

    ids: list[UUID]
    first: UUID
    last: UUID


def span_of(ids: Iterable[UUID]) -> Span:
    """Sort distinct ids and find their bounds, for partition pruning. An empty span matches no row."""
    ordered = sorted(set(ids), key=attrgetter("int"))  # ids compare themselves much more slowly
    return Span(ordered, ordered[0], ordered[-1]) if ordered else Span([], _NIL, _NIL)
