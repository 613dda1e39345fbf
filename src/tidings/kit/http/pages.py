"""Pagination: the start of a page, its length, and the cursor of the next one."""

from collections.abc import Callable, Sequence
from operator import attrgetter
from typing import Annotated
from uuid import UUID

from litestar.params import QueryParameter

from tidings.kit.errors import Malformed

Cursor = Annotated[str | None, QueryParameter(description="The `next_cursor` of the previous page")]
PageSize = Annotated[int, QueryParameter(ge=1, le=200, description="Maximum number of results")]


def position_of(cursor: str | None) -> UUID | None:
    """The id at the end of the previous page; None for the first page."""
    try:
        return UUID(cursor) if cursor is not None else None
    except ValueError as error:
        raise bad_cursor() from error


def page_of[Item](
    found: Sequence[Item], limit: int, cursor_of: Callable[[Item], object] = attrgetter("id")
) -> tuple[list[Item], str | None]:
    """A page of at most `limit` items, and the cursor of the next one.

    `found` should contain up to `limit` + 1 items. If the additional item exists, there is another page.
    """
    page = list(found[:limit])
    return page, str(cursor_of(page[-1])) if len(found) > limit else None


def bad_cursor() -> Malformed:
    """The error for an invalid cursor."""
    return Malformed("This cursor did not come from a page of this list. Start without it", code="bad_cursor")
