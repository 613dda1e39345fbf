"""A limited memory of received messages, newest first. The oldest are deleted to make room."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Annotated, Any

import msgspec
from litestar.params import QueryParameter

Limit = Annotated[int, QueryParameter(ge=1, le=1000, description="How many at most")]
Cursor = Annotated[int | None, QueryParameter(ge=1, description="`next_cursor` of the page before")]
"""The query parameters of a page of entries."""


class JournalPage[T](msgspec.Struct, frozen=True):
    """Entries with their ids, newest first. On every page, `total` counts all matching entries."""

    entries: list[tuple[int, T]]
    total: int
    dropped: int
    next_cursor: int | None

    @property
    def counts(self) -> dict[str, Any]:
        """The fields that every list of the API has."""
        return {"total": self.total, "dropped": self.dropped, "next_cursor": self.next_cursor}


class Journal[T]:
    """Keeps at most `max_entries` entries with at most `max_bytes` bytes, measured by `size`.

    Ids count up from 1 and are never reused, not even after `clear`. An entry larger than `max_bytes` is kept
    alone. Without `size`, only the number of entries is limited.
    """

    def __init__(
        self, *, max_entries: int, max_bytes: int = 0, size: Callable[[T], int] = lambda _: 0
    ) -> None:
        self._max_entries = max_entries
        self._max_bytes = max_bytes
        self._size = size
        self._entries: dict[int, T] = {}
        self._bytes = 0
        self._last_id = 0
        self._arrival: asyncio.Event | None = None
        self.dropped = 0

    def __len__(self) -> int:
        return len(self._entries)

    def add(self, entry: T) -> int:
        """Store an entry and return its id. This wakes up all requests that wait for one."""
        if self._arrival is not None:
            self._arrival.set()
            self._arrival = None
        self._last_id += 1
        self._entries[self._last_id] = entry
        self._bytes += self._size(entry)
        while len(self._entries) > self._max_entries or (self._bytes > self._max_bytes and len(self) > 1):
            oldest = next(iter(self._entries))
            self._bytes -= self._size(self._entries.pop(oldest))
            self.dropped += 1
        return self._last_id

    def get(self, entry_id: int) -> T | None:
        """The entry; None if it is no longer stored."""
        return self._entries.get(entry_id)

    def newest(self, only: Callable[[T], bool]) -> tuple[int, T] | None:
        """The newest entry for which `only` returns true, with its id."""
        return next(iter(self.page(limit=1, only=only).entries), None)

    def page(
        self, *, limit: int, before: int | None = None, only: Callable[[T], bool] | None = None
    ) -> JournalPage[T]:
        """The newest `limit` entries with ids below `before`, if `only` returns true for them."""
        if only is None:
            older = self._older_than(before)
            total = len(self)
        else:
            matching = [(key, entry) for key, entry in reversed(self._entries.items()) if only(entry)]
            older = ((key, entry) for key, entry in matching if before is None or key < before)
            total = len(matching)
        entries = [entry for _, entry in zip(range(limit), older, strict=False)]
        more = len(entries) == limit and next(older, None) is not None
        return JournalPage(entries, total, self.dropped, entries[-1][0] if more else None)

    async def page_with(
        self, count: int, seconds: float, *, limit: int, before: int | None, only: Callable[[T], bool] | None
    ) -> JournalPage[T]:
        """A page, as soon as there are enough matching entries, or when the time is over."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while (page := self.page(limit=limit, before=before, only=only)).total < count:
                    self._arrival = self._arrival or asyncio.Event()
                    await self._arrival.wait()
        return page

    def clear(self) -> None:
        self._entries.clear()
        self._bytes = 0
        self.dropped = 0

    def _older_than(self, before: int | None) -> Iterator[tuple[int, T]]:
        # Ids have no gaps, so the newest matching one is found without a search.
        newest = self._last_id if before is None else min(self._last_id, before - 1)
        for key in range(newest, self._last_id - len(self._entries), -1):
            yield key, self._entries[key]
