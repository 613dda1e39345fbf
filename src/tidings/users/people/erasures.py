"""The list of erased users, for services that store data about users.

Erasures contain only ids, and grow by one row for each erased user.
"""

from typing import Annotated

import msgspec
from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.contracts.users import Erasure, Erasures
from tidings.kit.http.requests import POLLED
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.database import Connection, Database
from tidings.kit.security.auth import only_services, requires

PAGE = 200
After = Annotated[int, QueryParameter(ge=0, le=2**63 - 1, description="the number of the last one known")]

NO_ERASURES = "select pg_advisory_xact_lock_shared(hashtext(current_schema || '.erasures'))"
ADD_ERASURE = "insert into erasures (user_id, erased_at) values ($1, now())"
SELECT_ERASURES = """
select *, exists (select from pending_erasures) as has_pending
from (select coalesce(max(number), 0) as last_merge from merges) as newest left join (
    select number, user_id, erased_at from erasures where number > $1 order by number limit $2
) as page on true
order by number
"""


async def hold_erasures(connection: Connection) -> None:
    """Make erasures wait for this transaction. Their triggers then delete its members and followers, too."""
    await connection.execute(NO_ERASURES)


routes = Routes("/erasures", guards=[requires("erasures:read"), only_services], include_in_schema=False)


@routes.get(opt={POLLED: True})
async def list_erasures(database: NamedDependency[Database], after: After = 0) -> Erasures:
    """For Tidings' own services: erased users, oldest first, up to 200.

    An empty page means that there are no more.
    """
    rows = await database.fetch(SELECT_ERASURES, after, PAGE)
    return Erasures(
        erasures=[msgspec.convert(dict(row), Erasure) for row in rows if row["number"]],
        last_merge=rows[0]["last_merge"],
        has_pending=rows[0]["has_pending"],
    )
