"""Erasures over HTTP."""

from uuid import UUID

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import FromPath

from tidings.kit.http.examples import WithoutBody
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.users.erasures.store import Eraser
from tidings.users.people.api import UNKNOWN_USER, IncludePaired, Store, UserInPath

MAX_LINKS = 20
"""Proxies reject a response whose headers have more than a few KiB."""

routes = Routes("/users", guards=[requires("users:write")], tags=["users"])


@routes.delete(
    "/{user_id:str}", summary="Erase a user", operation_class=WithoutBody, errors={404: UNKNOWN_USER}
)
async def erase_user(
    user_id: UserInPath,
    store: Store,
    eraser: NamedDependency[Eraser],
    request: AuthenticatedRequest,
    *,
    include_paired: IncludePaired = False,
) -> Response[None]:
    """Erases all personal data immediately.

    The id remains, so that past notifications can still be read. The `external_id` can be used again. The
    suppression list does not change. The header `Link` names up to 20 paired or related users who remain.
    """
    return await _erase(await store.named(user_id), eraser, request, include_paired=include_paired)


@routes.delete(
    "/external/{external_id:str}",
    summary="Erase a user by your own id",
    operation_class=WithoutBody,
    errors={404: UNKNOWN_USER},
)
async def erase_external_user(
    external_id: FromPath[str],
    store: Store,
    eraser: NamedDependency[Eraser],
    request: AuthenticatedRequest,
    *,
    include_paired: IncludePaired = False,
) -> Response[None]:
    """Erases the user with this `external_id`, like `DELETE /v1/users/{user_id}`. The id is then unknown."""
    user_id = await store.named(external_id, only_external=True)
    return await _erase(user_id, eraser, request, include_paired=include_paired)


async def _erase(
    user_id: UUID, eraser: Eraser, request: AuthenticatedRequest, *, include_paired: bool
) -> Response[None]:
    left = await eraser.erase_user(user_id, actor=request.user.owner, include_paired=include_paired)
    links = ", ".join(f'</v1/users/{one}>; rel="related"' for one in left[:MAX_LINKS])
    return Response(None, headers={"Link": links} if links else {})
