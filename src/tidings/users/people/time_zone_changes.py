"""Users whose time zone or `every` changed, for services that send at the times of each user."""

from litestar.di import NamedDependency

from tidings.contracts.users import Moves
from tidings.kit.http.requests import POLLED
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.database import Database
from tidings.kit.security.auth import only_services, requires
from tidings.users.people.erasures import After

PAGE = 500

# A trigger writes these rows, so that no code that changes a user can forget it.
SELECT_MOVES = "select number, user_id from moves where number > $1 order by number limit $2"

routes = Routes("/moves", guards=[requires("users:read"), only_services], include_in_schema=False)


@routes.get(opt={POLLED: True})
async def list_moves(database: NamedDependency[Database], after: After = 0) -> Moves:
    """For Tidings' own services: the users who changed, oldest change first, up to 500.

    An empty page means that there are no more.
    """
    rows = await database.fetch(SELECT_MOVES, after, PAGE)
    return Moves(user_ids=[row["user_id"] for row in rows], up_to=rows[-1]["number"] if rows else after)
