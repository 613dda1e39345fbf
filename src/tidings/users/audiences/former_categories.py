"""The categories that a list had before, so that the links in its earlier emails still leave it."""

from datetime import datetime
from uuid import UUID

from tidings.kit.ids import now
from tidings.kit.postgres.database import Connection
from tidings.kit.postgres.stores import SqlStore

_NOTE = """
    update audiences
    set former_categories = coalesce(former_categories, '{}') || jsonb_build_object($2::text, $3::timestamptz)
    where number = $1
"""
_SUCCESSORS = """
    select category from audiences
    where (former_categories ->> $2)::timestamptz > coalesce($3::timestamptz, '-infinity') and category <> $2
        and exists (select from audience_members where audience = number and user_id = $1)
"""


async def note_former_category(connection: Connection, number: int, category_id: str) -> None:
    """Store that a list has had this category until now."""
    await connection.execute(_NOTE, number, category_id, now())


class FormerCategoryStore(SqlStore):
    """Finds what has replaced a category."""

    async def find_successors(self, user_id: UUID, category_id: str, since: datetime | None) -> set[str]:
        """The present categories of the user's lists that have left this category `since` then, or ever."""
        return {
            row["category"] for row in await self._database.fetch(_SUCCESSORS, user_id, category_id, since)
        }
