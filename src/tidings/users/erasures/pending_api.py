"""Routes with which the gateway completes the erasures that wait for a last notification."""

from uuid import UUID

from litestar.di import NamedDependency
from litestar.params import FromPath, FromQuery

from tidings.contracts.users.erasures import PendingErasure
from tidings.kit.http.requests import POLLED
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.database import Database
from tidings.kit.security.auth import only_services, requires
from tidings.users.erasures.pending_store import list_pending
from tidings.users.erasures.store import Eraser

routes = Routes(
    "/erasures/pending",
    guards=[requires("erasures:read"), only_services],
    write_guards=[requires("users:write"), only_services],
    include_in_schema=False,
)


@routes.get(opt={POLLED: True})
async def list_pending_erasures(
    database: NamedDependency[Database], after: FromQuery[UUID | None] = None
) -> list[PendingErasure]:
    """The waiting erasures after the one with this id. An empty page means that there are no more."""
    return await list_pending(database, after)


@routes.post("/{erasure_id:uuid}/completion", status_code=204)
async def complete_erasure(erasure_id: FromPath[UUID], eraser: NamedDependency[Eraser]) -> None:
    """Carries out an erasure, if it still waits."""
    await eraser.complete_pending(erasure_id)
