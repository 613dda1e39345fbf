"""Lists of the public API: filters as query parameters, and pagination."""

from collections import deque
from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Protocol
from uuid import UUID

from tidings.client.http import ServiceHttp

PAGE = 200
"""Items per request: the most that the services return."""

Word = str | int | bool | datetime | UUID
Filter = Word | Collection[str] | None


class Page(Protocol):
    """A part of a list."""

    @property
    def next_cursor(self) -> str | None:
        """The cursor of the next page; None on the last page."""


@dataclass(eq=False, repr=False)
class Listing[T, P: Page](AsyncIterator[T]):
    """Iterates over all matching items and requests pages as needed. `page` returns a single page."""

    _http: ServiceHttp
    _page_kind: type[P]
    _path: str
    _items: Callable[[P], Sequence[T]]
    _filters: Mapping[str, Filter]
    _taken: deque[T] = field(default_factory=deque)
    _cursor: str | None = None
    _ended: bool = False

    async def page(self, *, cursor: str | None = None, limit: int = 50) -> P:
        """At most `limit` items (up to 200), from the start or after the page with this `next_cursor`.

        Raises:
            RemoteProblem: rejected, perhaps because of a filter.
            RemoteUnavailable: no response in three attempts.
        """
        params = query(limit=limit, cursor=cursor, **self._filters)
        return await self._http.read(self._page_kind, self._path, params=params)

    async def __anext__(self) -> T:
        """The next item. Raises the same errors as `page`."""
        while not self._taken:
            if self._ended:
                raise StopAsyncIteration
            page = await self.page(cursor=self._cursor, limit=PAGE)
            self._taken.extend(self._items(page))
            self._cursor, self._ended = page.next_cursor, page.next_cursor is None
        return self._taken.popleft()


def each[P: Page, T](
    http: ServiceHttp,
    page_kind: type[P],
    path: str,
    items: Callable[[P], Sequence[T]],
    **filters: Filter,
) -> Listing[T, P]:
    """The items of a list that match all filters."""
    return Listing(http, page_kind, path, items, filters)


def query(**filters: Filter) -> Mapping[str, str | Sequence[str]]:
    """Query parameters. None is left out, and a filter with several values is repeated."""
    return {
        name: _format_query_value(value)
        if isinstance(value, Word)
        else [_format_query_value(one) for one in value]
        for name, value in filters.items()
        if value is not None
    }


def _format_query_value(value: Word) -> str:
    match value:
        case bool():
            return str(value).lower()
        case datetime():
            return value.isoformat()
    return str(value)
