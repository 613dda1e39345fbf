"""Stores who got the broadcasts that filters name. The gateway sends them, because only it knows."""

from uuid import UUID

from litestar.di import NamedDependency
from litestar.params import FromPath, JSONBody

from tidings.contracts.audiences import MAX_RECEIVERS, ReceiverChanges
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.database import Database
from tidings.kit.postgres.planner import BY_INDEX, PLAN_EACH_TIME, planned
from tidings.kit.security.auth import only_services, requires
from tidings.users.audiences.filters.nodes import conditions_in
from tidings.users.audiences.members import change_list
from tidings.users.audiences.store import AudienceStore
from tidings.users.people.erasures import hold_erasures

TIMEOUT = 10.0

_LIST = """
    insert into broadcast_lists (broadcast_id) values ($1)
    on conflict (broadcast_id) do update set updated_at = now() returning number
"""
# A week leaves time for broadcasts that still read an audience by its earlier filter.
_DELETE_UNUSED = """
    with unused as (
        delete from broadcast_lists where broadcast_id = any(array(
            select broadcast_id from broadcast_lists where updated_at < now() - interval '7 days'
                and not exists (select from audiences where strpos(filter::text, broadcast_id::text) > 0)
            for update skip locked
        ))
        returning number
    )
    insert into deleted_audiences select number from unused
"""

routes = Routes(guards=[requires("audiences:read"), only_services], include_in_schema=False)


@routes.post("/broadcast-receivers/{broadcast_id:uuid}", status_code=200)
async def change_receivers(
    broadcast_id: FromPath[UUID], data: JSONBody[ReceiverChanges], database: NamedDependency[Database]
) -> int:
    """Stores who got a broadcast and who did not, and returns the number of its list, which may be new."""
    async with database.transaction(timeout=TIMEOUT) as connection:
        number: int = await connection.fetchval(_LIST, broadcast_id)
        await hold_erasures(connection)
        async with planned(connection, BY_INDEX | PLAN_EACH_TIME):
            await change_list(connection, number, add=data.add, remove=data.remove)
        if len(data.add) + len(data.remove) < MAX_RECEIVERS:  # probably the last part
            await connection.execute(_DELETE_UNUSED)
    return number


@routes.get("/audience-broadcasts/{audience_id:str}")
async def read_named_broadcasts(
    audience_id: FromPath[str], audience_store: NamedDependency[AudienceStore]
) -> list[str]:
    """Returns the broadcasts that an audience depends on."""
    nodes = [one.node for one in (await audience_store.definitions(audience_id)).values() if one.node]
    return sorted({named for node in nodes for one in conditions_in(node) for named in one.broadcasts})
