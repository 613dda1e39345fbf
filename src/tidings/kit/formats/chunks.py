"""Cuts lists into chunks, for calls and statements that take a limited number of items."""

from collections.abc import Iterator, Sequence
from typing import cast


def in_chunks[S: Sequence[object]](items: S, size: int) -> Iterator[S]:
    """Yield consecutive slices of `size` items. The last may be shorter, and no items give no slice."""
    for start in range(0, len(items), size):
        yield cast("S", items[start : start + size])
