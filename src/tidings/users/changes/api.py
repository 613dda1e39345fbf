"""The HTTP side of changes. Only gateways use these paths, and do not forward them."""

from litestar.di import NamedDependency
from litestar.params import JSONBody

from tidings.contracts.changes import AppliedChanges, Changes
from tidings.kit.auth import only_services, requires
from tidings.kit.database import Database
from tidings.kit.http.routes import Routes
from tidings.users.changes import store

routes = Routes("/changes", guards=[requires("users:write"), only_services], include_in_schema=False)


@routes.get()
async def list_changes(database: NamedDependency[Database]) -> Changes:
    """The changes that callbacks do not have yet."""
    return await store.pending(database)


@routes.post("/applied", status_code=204)
async def note_applied(data: JSONBody[AppliedChanges], database: NamedDependency[Database]) -> None:
    """These changes are not listed again."""
    await store.note_applied(database, data)
