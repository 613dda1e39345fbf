"""Users whose time zone or `every` changed, for services that send at the times of each user."""

from typing import Annotated
from uuid import UUID

from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.contracts.users import Moves
from tidings.kit.auth import only_services, requires
from tidings.kit.database import Database
from tidings.kit.http.routes import Routes

PAGE = 500
After = Annotated[int, QueryParameter(ge=0, le=2**63 - 1, description="the number of the last one known")]

# A trigger writes these rows, so that no code that changes a user can forget it.
SELECT_MOVES = "select number, user_id from moves where number > $1 order by number limit $2"


class TimeZoneStore:
    """Users by the last change of their time zone, or of the frequency of a digest."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def after(self, number: int, *, limit: int) -> Moves:
        """Changes with greater numbers, oldest first."""
        rows = await self._database.fetch(SELECT_MOVES, number, limit)
        user_ids: list[UUID] = [row["user_id"] for row in rows]
        return Moves(user_ids=user_ids, up_to=rows[-1]["number"] if rows else number)


routes = Routes("/moves", guards=[requires("users:read"), only_services], include_in_schema=False)


@routes.get()
async def list_moves(time_zone_store: NamedDependency[TimeZoneStore], after: After = 0) -> Moves:
    """For Tidings' own services: the users who changed, up to 500.

    An empty page means that there are no more.
    """
    return await time_zone_store.after(after, limit=PAGE)
